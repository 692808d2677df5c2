//! The entry of the audit log that describes the removal of a post.

use super::response::PostView;
use crate::model::record::Value;
use crate::model::users::admin::Event;

impl Event {
    /// The entry for writing a value to a post's removal. Every moderator reads the log, so it names no restricted post.
    pub fn of_removal(value: &Value, post: Option<&PostView>) -> Self {
        let event = Self::new(if *value == Value::Off { "restore_post" } else { "remove_post" });
        match post.filter(|post| !post.visibility().is_restricted()) {
            Some(post) => event.account(post.details.user).detail(post.details.created.0.to_string()),
            None => event,
        }
    }
}
