//! Reads the PostgreSQL database of a Mastodon.

mod accounts;
mod environment;
mod logins;
mod media;
mod personal;
mod posts;
mod secrets;
mod site;
mod staff;

pub use site::open;
