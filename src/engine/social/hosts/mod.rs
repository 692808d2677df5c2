//! Cluster membership for machines that `gaggle init` set up.
//!
//! Members and removals are records that only accumulate ([`roster`]). Every machine derives its topology file and its
//! trusted keys from them with the same pure function ([`render`]), so machines with the same records agree. A new machine
//! writes its own record, with a token ([`enrolment`]). `ops::hosts` does the I/O.

pub(crate) mod collections;
pub(super) mod enrolment;
mod rewrite;
mod roster;
#[cfg(test)]
mod tests;

pub use super::model::layout::{MARKER, render, settings_of};
pub use rewrite::{Rewrite, typed_settings};
pub use roster::{Conflict, Membership, Roster};

pub use super::model::host::{ConfigurationPart, Grant, Machine, Member, PROCESSES, Relocation, Removal};
pub use super::model::record::key_of;
pub use super::model::tagged::{decode, encode};
