//! Priorities for systemd's journal, which takes them from the beginning of each line on standard error.

use serde_json::Value;
use tracing::Level;

/// Whether systemd reads standard error. Programs that a service starts inherit the variable, so it is compared with the file.
pub(crate) fn is_journal() -> bool {
    let named = std::env::var("JOURNAL_STREAM").ok();
    let file = || rustix::fs::fstat(std::io::stderr()).ok();
    named.is_some() && named == file().map(|file| format!("{}:{}", file.st_dev, file.st_ino))
}

/// What a line of this level starts with. It is empty unless the journal reads the line, and removes it.
pub(crate) fn priority(level: Level) -> &'static str {
    match level {
        _ if !is_journal() => "",
        Level::ERROR => "<3>",
        Level::WARN => "<4>",
        Level::INFO => "<6>",
        Level::DEBUG | Level::TRACE => "<7>",
    }
}

/// The level of a line that a child has logged as text or JSON. Any other line is its final error, or a panic.
pub(crate) fn level_of(line: &str) -> Level {
    let object = serde_json::from_str::<Value>(line).unwrap_or_default();
    let name = object["level"].as_str().or_else(|| line.split_whitespace().nth(1));
    let levels = [Level::WARN, Level::INFO, Level::DEBUG, Level::TRACE];
    levels.into_iter().find(|level| Some(level.as_str()) == name).unwrap_or(Level::ERROR)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_level_is_read_from_its_place_in_both_formats() {
        assert_eq!(level_of("2026-01-01T00:00:00.000000Z  WARN the INFO is late"), Level::WARN);
        assert_eq!(level_of(r#"{"level":"INFO","message":"no WARN here"}"#), Level::INFO);
        assert_eq!(level_of("gaggle: 3 files are missing"), Level::ERROR);
    }
}
