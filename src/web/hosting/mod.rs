//! Keeps the site reachable, and tells its operators when it is not.

pub(super) mod acme;
pub(super) mod alerts;
pub(super) mod dns;
pub(super) mod floating_address;
pub mod host_links;
pub(super) mod reachability;
pub(super) mod readiness;
pub(super) mod services;
