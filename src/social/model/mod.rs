//! The data types of the microblog: what entries hold, what clients ask for, and what they get back.
//!
//! Nothing here reads a table. These types may gain fields and variants, because they travel with tagged optional
//! fields ([`tagged`]). The frozen types of the version 1 protocol are in `wire::v1` and convert to and from these.

pub(crate) mod access;
pub(crate) mod account;
pub(crate) mod acme;
pub(crate) mod admin;
pub(crate) mod admin_views;
pub(crate) mod attachment;
pub(crate) mod collection;
pub(crate) mod command;
pub(crate) mod dated;
pub(crate) mod evidence;
pub(crate) mod export;
pub(crate) mod files;
pub(crate) mod host;
pub(crate) mod job;
pub(crate) mod numbered;
pub(crate) mod operation;
pub(crate) mod payload;
pub(crate) mod personal;
pub(crate) mod poll;
pub(crate) mod post;
pub(crate) mod preferences;
pub(crate) mod preview;
pub(crate) mod query;
pub(crate) mod quote;
pub(crate) mod record;
pub(crate) mod references;
pub(crate) mod response;
pub(crate) mod site;
pub(crate) mod tagged;
pub mod text;
pub(crate) mod trend;
