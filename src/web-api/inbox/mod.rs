//! Notifications and conversations.

pub(crate) mod conversations;
pub(crate) mod notification_groups;
pub(crate) mod notification_policy;
pub(crate) mod notifications;
pub(crate) mod push;
