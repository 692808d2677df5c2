//! How a running tool informs its caller.

/// Receives the messages of a running tool. They are not part of its result.
pub trait Reporter: Sync {
    /// Reports an event. `code` is a stable identifier for programs.
    fn notice(&self, code: &str, message: &str);

    /// Replaces the current progress message. An empty text clears it.
    fn progress(&self, text: &str);
}
