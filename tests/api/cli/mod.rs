//! The `gaggle` binary as a client of a site in memory.

mod chat;
mod errors;
mod operators;
mod posts;
mod private_posts;
mod terminal;
