//! The version of the running program.
//!
//! The binary sets it at its start. Compiled into this crate, it would make every commit rebuild all the others.

use std::sync::OnceLock;

static VERSION: OnceLock<&str> = OnceLock::new();

/// Sets the version. Only the first call counts.
pub fn set(version: &'static str) {
    VERSION.get_or_init(|| version);
}

/// The version with its build, such as `0.1.0+20261231051200.4b32804b`. A program that embeds Gaggle has no build.
pub fn get() -> &'static str {
    VERSION.get().copied().unwrap_or(env!("CARGO_PKG_VERSION"))
}
