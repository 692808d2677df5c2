//! Reads the database of a GoToSocial, which is in SQLite or PostgreSQL.

mod accounts;
mod config;
mod domains;
mod media;
mod personal;
mod policies;
mod posts;
mod site;
mod staff;

pub use site::open;
