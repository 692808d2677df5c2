//! Escapes text of other people: a post must not move the cursor, recolour the screen, or reverse the reading order of
//! what follows.

/// Whether a terminal may obey this character instead of showing it.
fn is_control(character: char) -> bool {
    character.is_control()
        || matches!(
            character,
            // Marks, embeddings, overrides and isolates of the bidirectional algorithm; line and paragraph separators.
            '\u{061c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
        )
}

/// For people: each control character becomes a visible escape. Marks of direction are left out, which are common in Hebrew and Arabic:
/// alone, they turn nothing but a space or a sign beside them.
pub(crate) fn escape(text: &str) -> String {
    let mut shown = String::with_capacity(text.len());
    for character in text.chars() {
        if matches!(character, '\u{61c}' | '\u{200e}' | '\u{200f}') {
            continue;
        }
        if is_control(character) {
            shown.extend(character.escape_unicode());
        } else {
            shown.push(character);
        }
    }
    shown
}

/// For people: as [`escape`], but line breaks stay, of empty lines one at a time. Further lines are indented, so that none can pass for a
/// line of ours.
pub(crate) fn escape_lines(text: &str) -> String {
    let mut lines: Vec<&str> = text.trim_end().trim_start_matches('\n').split('\n').collect();
    lines.dedup_by(|line, before| line.trim().is_empty() && before.trim().is_empty());
    lines.into_iter().map(escape).collect::<Vec<_>>().join("\n    ")
}

/// For programs: one line of JSON. Control characters can only stand inside its strings, and become JSON's own escapes, so
/// that nothing is lost.
pub(crate) fn json_line(json: &impl ToString) -> String {
    let plain = json.to_string();
    let mut shown = String::with_capacity(plain.len());
    for character in plain.chars() {
        if is_control(character) {
            // All of them are below U+10000, where one escape is enough.
            shown.push_str(&format!("\\u{:04x}", u32::from(character)));
        } else {
            shown.push(character);
        }
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn escapes_become_visible() {
        assert_eq!(escape("a\u{1b}[31mb\u{7f}\u{9b}"), "a\\u{1b}[31mb\\u{7f}\\u{9b}");
        assert_eq!(escape("\u{202e}evil\u{2066}"), "\\u{202e}evil\\u{2066}");
        assert_eq!(escape("añ → 日本 🦢\u{200d}"), "añ → 日本 🦢\u{200d}");
        assert_eq!(escape("25$\u{200f} ל-10"), "25$ ל-10");
        assert_eq!(escape("two\nlines\u{2028}"), "two\\u{a}lines\\u{2028}");
    }

    #[test]
    fn empty_lines_push_nothing_off_the_screen() {
        assert_eq!(escape_lines("\na\n\n \n\nb\nc\n\n"), "a\n    \n    b\n    c");
    }

    #[test]
    fn json_loses_nothing() {
        let value = serde_json::json!({"v": 1, "text": "x\u{202e}\u{9b}\n\"y"});
        let line = json_line(&value);
        assert!(line.chars().all(|character| !is_control(character)));
        assert_eq!(serde_json::from_str::<serde_json::Value>(&line).unwrap(), value);
    }
}
