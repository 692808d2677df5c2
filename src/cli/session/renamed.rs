//! The notice for a user whose name has got a suffix.

use super::Session;

impl Session {
    /// Explains the suffix of the user's own name, once for each profile.
    pub(super) fn explain_suffix(&self, name: &str) {
        let Some(((old, _), profile)) = name.split_once('~').zip(self.0.profile.as_ref()) else { return };
        let path = profile.newest_path().with_extension("name");
        if std::fs::read_to_string(&path).is_ok_and(|explained| explained == name) {
            return;
        }
        let message = format!(
            "your name is now {name}, because another user registered {old} first while some hosts were unreachable; \
             you can still log in as {old}"
        );
        self.0.output.notice("renamed", &message);
        // If this fails, the notice is repeated.
        let _ = std::fs::write(path, name);
    }
}
