//! The input history, which the arrow keys browse. It is stored in a file of the profile, one entry per line, with line
//! breaks escaped as `\n`.

use std::fs;
use std::path::Path;

use crate::chat::editor::Way;
use crate::posts;

/// The number of entries that are kept when the file is trimmed, which happens once it has more than twice as many.
const KEPT: usize = 1_000;

/// The entries, oldest first, and the user's position among them.
#[derive(Debug, Default)]
pub(crate) struct History {
    texts: Vec<String>,
    /// The index of the entry in the input, or `None` while the user edits a new line.
    at: Option<usize>,
    /// The unsent line, which is saved while the user browses older entries.
    draft: String,
}

impl History {
    /// Reads the history file. A missing or unreadable file gives an empty history, because chat works without one.
    pub(crate) fn read(path: &Path) -> Self {
        let text = fs::read_to_string(path).unwrap_or_default();
        let mut texts: Vec<String> = text.lines().map(unescape).collect();
        if texts.len() > 2 * KEPT {
            texts.drain(..texts.len() - KEPT);
            let _ = fs::write(path, texts.iter().map(|text| line(text)).collect::<String>());
        }
        Self { texts, ..Self::default() }
    }

    /// Adds a text to the file.
    pub(crate) fn append(path: &Path, text: &str) {
        posts::append(path, &line(text));
    }

    /// Adds an entry unless it repeats the last one, and returns whether it was added.
    pub(super) fn add(&mut self, text: &str) -> bool {
        self.at = None;
        let is_new = self.texts.last().is_none_or(|last| last != text);
        if is_new {
            self.texts.push(text.to_owned());
        }
        is_new
    }

    /// Takes the unsent line that the user left to browse the history, if there is one.
    pub(super) fn take_draft(&mut self) -> Option<String> {
        Some(std::mem::take(&mut self.draft)).filter(|draft| !draft.trim().is_empty())
    }

    /// Moves to the previous or next entry and returns it. The current input, `shown`, is saved if it is a new line.
    pub(super) fn step(&mut self, way: Way, shown: &str) -> Option<String> {
        let at = match way {
            Way::Up => self.at.unwrap_or(self.texts.len()).checked_sub(1)?,
            Way::Down => self.at? + 1,
        };
        // An old entry that the user has edited also becomes the draft, unless there already is one.
        if self.at.is_none_or(|at| self.draft.is_empty() && self.texts.get(at).is_some_and(|old| old != shown)) {
            shown.clone_into(&mut self.draft);
        }
        self.at = Some(at).filter(|at| *at < self.texts.len());
        Some(self.at.map_or_else(|| std::mem::take(&mut self.draft), |at| self.texts[at].clone()))
    }
}

fn line(text: &str) -> String {
    format!("{}\n", text.replace('\\', "\\\\").replace('\n', "\\n"))
}

fn unescape(line: &str) -> String {
    let mut text = String::with_capacity(line.len());
    let mut characters = line.chars();
    while let Some(character) = characters.next() {
        text.extend(match character {
            '\\' => characters.next().map(|next| if next == 'n' { '\n' } else { next }),
            _ => Some(character),
        });
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_file_round_trips_and_is_trimmed() {
        let home = tempfile::tempdir().unwrap();
        let path = home.path().join("history");
        let texts = ["one", "two\nlines \\n", "\\"];
        texts.iter().for_each(|text| History::append(&path, text));
        assert_eq!(History::read(&path).texts, texts);
        (0..2 * KEPT).for_each(|number| History::append(&path, &number.to_string()));
        assert_eq!(History::read(&path).texts.len(), KEPT);
        assert_eq!(fs::read_to_string(&path).unwrap().lines().count(), KEPT);
    }

    #[test]
    fn browsing_preserves_the_draft() {
        let mut history = History::default();
        assert_eq!(history.step(Way::Up, "new"), None);
        assert!(history.add("one") && history.add("two") && !history.add("two"));
        assert_eq!(history.step(Way::Down, "new"), None);
        assert_eq!(history.step(Way::Up, "new").as_deref(), Some("two"));
        assert_eq!(history.step(Way::Up, "two").as_deref(), Some("one"));
        assert_eq!(history.step(Way::Up, "one"), None);
        assert_eq!(history.step(Way::Down, "one").as_deref(), Some("two"));
        assert_eq!(history.step(Way::Down, "two").as_deref(), Some("new"));
        assert_eq!(history.step(Way::Down, "new"), None);
        assert_eq!(history.step(Way::Up, "").as_deref(), Some("two"));
        assert_eq!(history.step(Way::Down, "over it").as_deref(), Some("over it"));
    }
}
