//! Sets machines up as hosts, and keeps their files in step with the cluster's membership.
//!
//! `social::hosts` decides who is a member. This module moves its records between the cluster and each machine's files. The
//! processes notice changed files and restart one at a time, as they do when an operator edits them. The tests are in
//! `tests/it/setup.rs`.

pub mod address;
pub mod admin;
pub mod agent;
mod configuration;
mod files;
pub mod init;
mod records;
pub mod restore;
mod token;

pub use configuration::{Https, NewCluster};
pub use files::write_file;
pub use token::Token;
