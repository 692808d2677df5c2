//! Moves a Mastodon or GoToSocial server into an empty cluster, with the identities that apps and other servers know.
//!
//! | module | job |
//! |---|---|
//! | `source` | reads a database in pages of rows, and checks its schema |
//! | [`gotosocial`], [`mastodon`] | say which rows to read, and convert each into `items`, without side effects |
//! | `writer` | turns items into the requests of an import, without side effects |
//! | `journal` | remembers which requests the cluster has, so that a later pass sends only the differences |
//! | `memo` | lets that pass skip a row that has not changed |
//! | `queue` | holds those differences on disk, until the whole source is read |
//! | `media` | reads the files from a folder or a bucket |
//! | `cluster` | sends requests in batches, and erases those of earlier passes |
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
mod journal;
mod keys;
pub mod mastodon;
mod media;
mod memo;
mod needs;
mod queue;
mod records;
mod report;
mod run;
mod source;
mod writer;

pub use media::Media;
pub use report::Tally;
pub use run::{Changes, Estimate, Outcome, Pass, Summary, Takeover, check};
pub use source::{Reading, Source};
