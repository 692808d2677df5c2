//! Decides what the site sends to other servers, and to which.

pub(crate) mod corrections;
pub(super) mod forwarding;
pub(crate) mod outbox;
pub(crate) mod present;
pub(crate) mod reach;
pub(crate) mod rejections;
