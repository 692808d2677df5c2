//! Moves a Mastodon or GoToSocial server into an empty cluster, with the identities that apps and other servers know.
//!
//! | module | job |
//! |---|---|
//! | `source` | reads a database in pages of rows, and checks its schema |
//! | [`gotosocial`], [`mastodon`] | say which rows to read, and convert each into `items`, without side effects |
//! | `writer` | turns items into the requests of an import, without side effects |
//! | `cluster` | sends those requests, and reads their effects back |
//! | `run` | the order of a takeover |
//! | `report` | counts the rows, and lists each exception |
//!
//! The rest of Gaggle knows the old identities only through [`gaggle_protocol::model::former`]. The tests are in
//! `tests/it/federation/takeover`.

#![expect(missing_docs, reason = "public only for the other members of the workspace")]

mod cluster;
mod documents;
pub mod gotosocial;
mod items;
mod keys;
pub mod mastodon;
mod records;
mod report;
mod run;
mod source;
mod writer;

pub use report::{Summary, Tally};
pub use run::{Outcome, Takeover};
pub use source::Source;
