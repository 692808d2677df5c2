//! The vocabulary that all other crates of Gaggle share: ids, time, errors, limits and the parsed topology.
//!
//! This crate is internal. Programs use it through `gaggle` or `gaggle-client`.

pub mod capability;
pub mod convert;
pub mod error;
pub mod id;
pub mod limits;
mod macros;
pub mod rate_limit;
pub mod steady;
pub mod time;
pub mod topology;
