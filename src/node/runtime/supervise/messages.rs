//! Messages from a child to its supervisor: JSON objects on its standard output, one in each line.

use std::io::Write;

use serde::{Deserialize, Serialize};

use gaggle_base::id::ProcessId;

/// Environment variable: the pid of the supervisor, which reads the standard output, and with which the child ends.
pub(crate) const PARENT: &str = "GAGGLE_PARENT";

/// A message from a child.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum ChildMessage {
    /// The topology does not have the child any more.
    Removed {
        /// The child.
        removed: ProcessId,
    },
    /// The child has its port and its store. If it fails from now on, it is restarted.
    Ready {
        /// The child.
        ready: ProcessId,
    },
}

impl ChildMessage {
    /// Sends the message if this process has a supervisor.
    pub(crate) fn send(&self) {
        if std::env::var_os(PARENT).is_none() {
            return;
        }
        let mut stdout = std::io::stdout().lock();
        let sent = serde_json::to_writer(&mut stdout, self).map_err(std::io::Error::from);
        if let Err(error) = sent.and_then(|()| writeln!(stdout)).and_then(|()| stdout.flush()) {
            tracing::warn!(%error, "cannot notify the supervisor");
        }
    }

    /// Parses a line. Other lines are ignored.
    pub(crate) fn parse(line: &str) -> Option<Self> {
        serde_json::from_str(line).ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_is_a_line_of_json() {
        let ready = ChildMessage::Ready { ready: "W5".parse().unwrap() };
        assert_eq!(serde_json::to_string(&ready).unwrap(), r#"{"ready":"W5"}"#);
        assert_eq!(ChildMessage::parse(r#"{"ready":"W5"}"#), Some(ready));
        assert_eq!(ChildMessage::parse("hello"), None);
    }
}
