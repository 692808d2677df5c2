//! Keeps the site reachable, and tells its operators when it is not.

pub(super) mod acme;
pub(super) mod alarms;
pub(super) mod dns;
pub(super) mod gateway_status;
pub(super) mod operators;
pub(super) mod systemd;
pub(super) mod topology;
