//! Writing, changing and marking posts.

pub(crate) mod delete;
pub(crate) mod dm;
pub(crate) mod edit;
pub(crate) mod poll;
pub(crate) mod post;
pub(crate) mod quote;
pub(crate) mod reply;
pub(crate) mod switches;
