//! Real processes on this machine: the real binary, real QUIC, real LMDB, real signals. Tests without faults are in
//! `tests/api`. `.ci/run` also runs the ignored tests, which are slow or need other programs.
//!
//! Each test has a cluster of its own, on free ports and in a temporary folder, and leaves no process behind, even if it
//! is killed (`tests/kit/processes/keeper.rs`). Nothing is timed: every condition is waited for, and pauses are only printed.
//! Set `GAGGLE_IT_KEEP` to keep the folder of a test that fails, and `GAGGLE_LOG` to choose what the processes log.
//!
//! These tests import the members, not the `gaggle` facade: through that, they would link the gateway and the command line
//! again after every edit of either.

#![expect(clippy::unwrap_used, reason = "test code: the harness makes these values itself")]
#![expect(clippy::expect_used, reason = "test code: what fails here fails the test")]
#![expect(clippy::panic, reason = "test code: what fails here fails the test")]

mod access;
mod apps;
mod bench;
mod browser;
mod conditions;
mod data;
mod faults;
mod federation;
mod first_requests;
mod handling;
mod hosting;
mod inputs;
mod jobs;
mod media;
mod organisation;
mod refusals;
mod services;
mod setup;
mod streams;
mod terminal;
mod tutorial;
mod upgrade;
mod waves;
mod web;
