//! What the test suites share: the deterministic simulator ([`sim`]), and clusters of real [`processes`].

#![expect(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "test code: a failure here fails the test")]
#![expect(missing_docs, reason = "test code: only this repository's tests use it")]

pub mod processes;
pub mod sim;
