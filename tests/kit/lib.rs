//! What the test suites share: the deterministic simulator ([`sim`]), engines in [`memory`], clusters of real
//! [`processes`], [`http`] clients for both, and [`samples`] of input.

#![expect(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "test code: a failure here fails the test")]
#![expect(missing_docs, reason = "test code: only this repository's tests use it")]

pub mod http;
pub mod memory;
pub mod processes;
pub mod samples;
pub mod sim;
