//! The data types of the microblog: what entries hold, what clients ask for, and what they get back.
//!
//! Nothing here reads a table. These types may gain fields and variants, because they travel with tagged optional
//! fields ([`tagged`]). The frozen types of the version 1 protocol are in `wire::v1` and convert to and from these.

pub mod accepted;
pub mod access;
pub mod account;
pub mod acme;
pub mod act;
pub mod activity_id;
pub mod admin;
pub mod admin_views;
pub mod alert;
pub mod attachment;
mod audience;
mod audit;
pub mod calendar;
pub mod collection;
pub mod command;
pub mod consent;
mod conversation;
pub mod credentials;
pub mod dated;
pub mod evidence;
pub mod exclusion;
pub mod export;
pub mod federation;
pub mod files;
pub mod host;
pub mod inbox;
pub mod job;
mod key;
pub mod layout;
pub mod numbered;
pub mod operation;
mod operator_record;
pub mod payload;
pub mod personal;
pub mod poll;
pub mod post;
pub mod preferences;
pub mod preview;
pub mod query;
pub mod quote;
pub mod record;
pub mod references;
pub mod relay;
pub mod remote;
pub mod response;
pub mod site;
pub mod tagged;
pub mod text;
mod time_range;
mod totp;
pub mod trend;
