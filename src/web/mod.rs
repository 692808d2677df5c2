//! The front door for browsers and apps: HTTP on one side, the mesh on the other.
//!
//! It speaks the client API of Mastodon, which dozens of apps know. It holds no state that counts: access tokens, passwords and
//! registered apps are entries like everything else, so each door honours what another one granted, and nothing is lost with
//! a process that has one. One [`Client`](crate::client::Client) carries the requests of all people to a primary, and moves
//! to another one when that dies.
//!
//! Each kind of thing has a file: what is asked about posts in `statuses`, about people in `accounts`, and so on. They read what
//! the app sent from [`params::Params`], ask the cluster through [`caller::Caller`], and answer with what `entities` makes.

mod access;
mod accounts;
mod avatars;
mod budgets;
mod caller;
mod certificate;
mod door;
mod entities;
mod error;
mod files;
mod grouped;
mod ids;
mod instance;
mod mesh;
mod notifications;
mod oauth;
mod page;
mod params;
mod people;
mod routes;
mod search;
mod statuses;
mod streams;
mod tags;
mod timelines;
mod tokens;

pub use certificate::Certificate;
pub use door::{DoorOptions, check, run};
