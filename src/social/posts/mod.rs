//! Posts: publishing, editing and deleting them, and reading their threads and versions.

pub(crate) mod history;
pub(crate) mod publish;
pub(crate) mod revise;
pub(crate) mod thread;
