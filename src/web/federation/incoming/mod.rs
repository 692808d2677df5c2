//! Receives the activities of other servers, and applies them.

pub(crate) mod account_updates;
pub(super) mod activities;
pub(super) mod deferred;
pub(super) mod follows;
pub(super) mod inbox;
pub mod moves;
pub(super) mod relays;
pub(super) mod replay;
pub(super) mod reports;
pub(crate) mod third_party;
pub(super) mod unknown;
