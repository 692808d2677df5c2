//! PostgreSQL's password file, `~/.pgpass`: lines of `host:port:database:user:password`.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use super::parameters::unusable;
use crate::error::Error;
use gaggle_base::convert::text::read_file;
use gaggle_base::limits::CONFIGURATION_BYTES_MAX;

/// The password for a host, port, database and user, if the file exists and has one.
pub(super) fn look_up(file: &Path, wanted: [&str; 4]) -> Result<Option<String>, Error> {
    let Ok(metadata) = file.metadata() else { return Ok(None) };
    if metadata.mode() & 0o077 != 0 {
        return Err(unusable(file, "other users can access it; run chmod 600 on it"));
    }
    let text = read_file(file, CONFIGURATION_BYTES_MAX).map_err(|error| unusable(file, error))?;
    Ok(text.lines().find_map(|line| password_in(line, wanted)))
}

fn password_in(mut line: &str, wanted: [&str; 4]) -> Option<String> {
    for wanted in wanted {
        let (found, rest) = field(line);
        if found != wanted && !line.starts_with("*:") {
            return None;
        }
        line = rest?;
    }
    Some(field(line).0)
}

/// The unescaped text before the first colon, and the text after it.
fn field(text: &str) -> (String, Option<&str>) {
    let mut chars = text.chars();
    let mut field = String::new();
    while let Some(char) = chars.next() {
        match char {
            ':' => return (field, Some(chars.as_str())),
            '\\' => field.push(chars.next().unwrap_or('\\')),
            other => field.push(other),
        }
    }
    (field, None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_match_exactly_or_by_wildcard() {
        for (line, password) in [
            (r"\:\:1:5432:shop:ann:a\:b\\c :comment", Some(r"a:b\c ")),
            ("*:*:*:*:any", Some("any")),
            (r"\*:*:*:*:escaped", None),
            ("*:5433:*:*:other port", None),
            ("#*:*:*:*:comment", None),
            ("*:*:*:ann", None),
        ] {
            assert_eq!(password_in(line, ["::1", "5432", "shop", "ann"]).as_deref(), password, "{line}");
        }
    }
}
