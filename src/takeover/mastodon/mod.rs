//! Reads the PostgreSQL database of a Mastodon, or of its forks glitch-soc and Hometown.

mod accounts;
mod environment;
mod forks;
mod history;
mod logins;
mod media;
mod ostatus;
mod personal;
mod posts;
mod secrets;
mod site;
mod staff;

pub use site::open;
