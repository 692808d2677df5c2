//! Reads the SQLite database of a GoToSocial.

mod accounts;
mod config;
mod media;
mod personal;
mod posts;
mod site;
mod staff;

pub use site::open;
