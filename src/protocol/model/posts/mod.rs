//! A post, and what it can contain.

pub mod app;
pub(crate) mod audience;
pub(crate) mod conversation;
pub mod evidence;
pub mod exclusion;
pub mod poll;
pub mod post;
pub mod preview;
pub mod quote;
pub mod reply_policy;
