//! Cluster membership for machines that `gaggle init` set up.
//!
//! Members and removals are records that only accumulate ([`roster`]). Every machine derives its topology file and its
//! trusted keys from them with the same pure function ([`render`]), so machines with the same records agree. A new machine
//! writes its own record, with a token ([`enrolment`]). `ops::hosts` does the I/O.

pub(crate) mod collections;
pub(crate) mod enrolment;
mod rewrite;
mod roster;
#[cfg(test)]
mod tests;

pub use gaggle_protocol::model::cluster::layout::{MARKER, render, settings_of};
pub use rewrite::{Rewrite, typed_settings};
pub use roster::{Conflict, Membership, Roster};

pub use gaggle_protocol::model::cluster::host::{
    ConfigurationPart, Grant, Machine, Member, PROCESSES, Relocation, Removal,
};
pub use gaggle_protocol::model::record::key_of;
pub use gaggle_protocol::model::tagged::{decode, encode};
