//! The data types of the microblog: what entries hold, what clients ask for, and what they get back.
//!
//! Nothing here reads a table. These types may gain fields and variants, because they travel with tagged optional
//! fields ([`tagged`]).

pub mod activity_id;
pub mod blocklist;
pub mod cluster;
pub mod collection;
pub mod consent;
pub mod delivery;
pub mod federation;
pub mod former;
pub mod job;
mod key;
pub mod media;
pub mod numbered;
mod operator_record;
pub mod payload;
pub mod posts;
pub mod record;
pub mod references;
pub mod relay;
pub mod remote;
pub mod requests;
pub mod tagged;
pub mod text;
pub(crate) mod time_range;
pub mod users;
