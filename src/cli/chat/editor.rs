//! The text that is being typed, and what keys do to it.

use std::ops::Range;

use crossterm::event::{KeyCode, KeyEvent, KeyModifiers};
use unicode_segmentation::{GraphemeCursor, UnicodeSegmentation};

use crate::display::wrap::{columns_of, wrap};

/// A text of several lines with a cursor.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Editor {
    text: String,
    /// The byte before which the cursor stands.
    cursor: usize,
    /// What was cut last, for Ctrl-Y.
    cut: String,
}

impl Editor {
    pub(super) fn text(&self) -> &str {
        &self.text
    }

    pub(super) fn cursor(&self) -> usize {
        self.cursor
    }

    /// Replaces the text, and sets the cursor behind it.
    pub(super) fn set(&mut self, text: impl Into<String>) {
        self.text = text.into();
        self.cursor = self.text.len();
    }

    /// Takes the text, and leaves none.
    pub(super) fn take(&mut self) -> String {
        self.cursor = 0;
        std::mem::take(&mut self.text)
    }

    pub(super) fn insert(&mut self, text: &str) {
        self.text.insert_str(self.cursor, text);
        self.cursor += text.len();
    }

    /// Replaces a part of the text, and sets the cursor behind the new one.
    pub(super) fn replace(&mut self, part: Range<usize>, text: &str) {
        self.text.replace_range(part.clone(), text);
        self.cursor = part.start + text.len();
    }

    /// Does what a key says. The keys are those of readline.
    #[expect(clippy::wildcard_enum_match_arm, reason = "most keys do nothing")]
    pub(super) fn handle_key(&mut self, key: KeyEvent) {
        let is_word = key.modifiers.intersects(KeyModifiers::ALT | KeyModifiers::CONTROL);
        let is_control = key.modifiers.contains(KeyModifiers::CONTROL);
        match key.code {
            KeyCode::Left if is_word => self.cursor = self.word_before(),
            KeyCode::Right if is_word => self.cursor = self.word_after(),
            KeyCode::Left => self.cursor = self.before(),
            KeyCode::Right => self.cursor = self.after(),
            KeyCode::Home => self.cursor = self.line().start,
            KeyCode::End => self.cursor = self.line().end,
            KeyCode::Backspace if is_word => self.cut(self.word_before()..self.cursor),
            KeyCode::Backspace => self.remove(self.before()..self.cursor),
            KeyCode::Delete => self.remove(self.cursor..self.after()),
            KeyCode::Char(character) if is_control => self.handle_control(character),
            KeyCode::Char(character) if is_word => match character {
                'b' => self.cursor = self.word_before(),
                'f' => self.cursor = self.word_after(),
                'd' => self.cut(self.cursor..self.word_after()),
                _ => {}
            },
            KeyCode::Char(character) => self.insert(character.encode_utf8(&mut [0; 4])),
            _ => {}
        }
    }

    fn handle_control(&mut self, character: char) {
        let line = self.line();
        match character {
            'a' => self.cursor = line.start,
            'e' => self.cursor = line.end,
            'b' => self.cursor = self.before(),
            'f' => self.cursor = self.after(),
            'd' => self.remove(self.cursor..self.after()),
            'h' => self.remove(self.before()..self.cursor),
            'j' => self.insert("\n"),
            'k' => self.cut(self.cursor..line.end),
            'u' => self.cut(line.start..self.cursor),
            'w' => self.cut(self.space_before()..self.cursor),
            'y' => self.insert(&self.cut.clone()),
            _ => {}
        }
    }

    fn remove(&mut self, part: Range<usize>) {
        self.replace(part, "");
    }

    fn cut(&mut self, part: Range<usize>) {
        if !part.is_empty() {
            self.cut = self.text[part.clone()].to_owned();
        }
        self.remove(part);
    }

    /// Where the character before the cursor begins: people know letters with their accents, not code points.
    fn before(&self) -> usize {
        let mut cursor = GraphemeCursor::new(self.cursor, self.text.len(), true);
        cursor.prev_boundary(&self.text, 0).ok().flatten().unwrap_or(0)
    }

    fn after(&self) -> usize {
        let mut cursor = GraphemeCursor::new(self.cursor, self.text.len(), true);
        cursor.next_boundary(&self.text, 0).ok().flatten().unwrap_or(self.text.len())
    }

    fn word_before(&self) -> usize {
        let mut words = self.text[..self.cursor].split_word_bound_indices();
        words.rfind(|(_, word)| is_word(word)).map_or(0, |(at, _)| at)
    }

    fn word_after(&self) -> usize {
        let mut words = self.text[self.cursor..].split_word_bound_indices();
        words.find(|(_, word)| is_word(word)).map_or(self.text.len(), |(at, word)| self.cursor + at + word.len())
    }

    /// Where what stands between spaces begins. Letters that are neither small nor large may be of a script without spaces: there, a word.
    fn space_before(&self) -> usize {
        let before = self.text[..self.cursor].trim_end();
        if before.ends_with(|last: char| last.is_alphabetic() && !last.is_lowercase() && !last.is_uppercase()) {
            return self.word_before();
        }
        before.char_indices().rfind(|(_, char)| char.is_whitespace()).map_or(0, |(at, space)| at + space.len_utf8())
    }

    /// The line of the cursor, without its break.
    fn line(&self) -> Range<usize> {
        let start = self.text[..self.cursor].rfind('\n').map_or(0, |at| at + 1);
        let end = self.text[self.cursor..].find('\n').map_or(self.text.len(), |at| self.cursor + at);
        start..end
    }

    /// The rows of the text, and the cursor's row and column.
    pub(super) fn rows(&self, columns: usize) -> (Vec<&str>, usize, usize) {
        let rows = wrap(&self.text, columns, columns);
        // Where one row ends and the next begins, the cursor stands in the next.
        let row = rows.iter().rposition(|row| row.start <= self.cursor).unwrap_or(0);
        let before = self.text[rows[row].start..self.cursor].graphemes(true);
        let column = before.map(columns_of).sum::<usize>().min(columns);
        (rows.into_iter().map(|row| &self.text[row]).collect(), row, column)
    }

    /// Moves the cursor a row up or down. Returns whether there was one.
    pub(super) fn move_row(&mut self, way: Way, columns: usize) -> bool {
        let rows = wrap(&self.text, columns, columns);
        let (_, row, column) = self.rows(columns);
        let target = match way {
            Way::Up => row.checked_sub(1),
            Way::Down => Some(row + 1),
        };
        let Some(target) = target.filter(|row| *row < rows.len()) else { return false };
        let next = rows.get(target + 1);
        let target = &rows[target];
        let mut used = 0;
        let characters = self.text[target.clone()].grapheme_indices(true);
        let before = characters.take_while(|(_, character)| {
            used += columns_of(character);
            used <= column
        });
        self.cursor = target.start + before.map(|(at, character)| at + character.len()).last().unwrap_or(0);
        if next.is_some_and(|next| next.start == self.cursor) {
            // Behind the last character of this row, the cursor would stand in the next one.
            self.cursor = self.before();
        }
        true
    }
}

/// Whether a part of a text is a word, or an emoji.
fn is_word(part: &str) -> bool {
    part.chars().any(|char| char.is_alphanumeric() || !char.is_ascii() && !char.is_whitespace())
}

/// Towards the beginning or the end.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Way {
    Up,
    Down,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Types this; `^x` is Ctrl-X, `<` and `>` are the arrows.
    fn typed(keys: &str) -> Editor {
        let mut editor = Editor::default();
        let mut characters = keys.chars();
        while let Some(character) = characters.next() {
            let key = match character {
                '^' => KeyEvent::new(KeyCode::Char(characters.next().unwrap()), KeyModifiers::CONTROL),
                '<' => KeyCode::Left.into(),
                '>' => KeyCode::Right.into(),
                _ => KeyCode::Char(character).into(),
            };
            editor.handle_key(key);
        }
        editor
    }

    fn shown(keys: &str) -> String {
        let editor = typed(keys);
        let (before, behind) = editor.text.split_at(editor.cursor);
        format!("{before}|{behind}")
    }

    #[test]
    fn keys_are_those_of_readline() {
        assert_eq!(shown("helo<l"), "hell|o");
        assert_eq!(shown("one two^w"), "one |");
        assert_eq!(shown("one two^w^a^y^e."), "twoone .|");
        assert_eq!(shown("ok, great 👍 👍🏽 ^w"), "ok, great 👍 |");
        assert_ne!(shown("今日は雨です^w"), "|");
        assert_eq!(shown("one two^a^k"), "|");
        assert_eq!(shown("one two^u^u^y"), "one two|");
        assert_eq!(shown("one^jtwo^u"), "one\n|");
        assert_eq!(shown("one^jtwo^a<^ax"), "x|one\ntwo");
        assert_eq!(shown("ab<^d^d^h"), "|");
    }

    #[test]
    fn a_letter_with_its_accent_is_one_character() {
        assert_eq!(shown("ae\u{301}^h"), "a|");
        assert_eq!(shown("👩\u{200d}🚀x<<"), "|👩\u{200d}🚀x");
    }

    #[test]
    fn the_cursor_moves_by_rows() {
        let mut editor = typed("one two three");
        assert_eq!(editor.rows(8), (vec!["one two ", "three"], 1, 5));
        assert!(editor.move_row(Way::Up, 8));
        assert_eq!((editor.cursor, editor.move_row(Way::Up, 8)), (5, false));
        assert!(editor.move_row(Way::Down, 8));
        assert_eq!((editor.cursor, editor.move_row(Way::Down, 8)), (13, false));
        editor.set("日本\nab");
        editor.handle_key(KeyCode::Left.into());
        assert!(editor.move_row(Way::Up, 8));
        assert_eq!(editor.cursor, 0, "the column is in the middle of a wide character");
    }
}
