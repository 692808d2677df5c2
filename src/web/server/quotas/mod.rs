//! Limits what one client or sender may use of a gateway.

pub(crate) mod deferred_quota;
pub(super) mod rate_headers;
pub(crate) mod rate_limits;
pub(crate) mod upload_slots;
