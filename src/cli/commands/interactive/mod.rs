//! The prompt and the chat, and the commands that they accept.

pub(crate) mod chat;
pub(crate) mod in_session;
pub(crate) mod prompt;
