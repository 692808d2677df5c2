//! What the live area shows: posts on their way, what is typed, and a line about the place.

use unicode_width::UnicodeWidthStr;

use crate::chat::completion::Completion;
use crate::chat::{Chat, Place};
use crate::display::escape::escape;
use crate::display::wrap::{cut, painted_rows, width, wrapped_row};
use crate::output::{Output, Paint, minutes_text};
use gaggle_base::time::Wall;

/// A post is shown as being on its way after so long: usually the feed is faster.
const PENDING_AFTER_MICROS: u64 = 250_000;
/// Posts on their way that are shown.
const PENDING_ROWS: usize = 3;
/// Rows of the input that are shown.
const INPUT_ROWS: usize = 8;
/// Characters are counted once only so many are left.
const COUNTED: usize = 100;

/// The live area.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct View {
    /// Its rows, painted. None is wider than the terminal for which they were made.
    pub(crate) rows: Vec<String>,
    /// The row of the cursor, and its column. There is a character at this place, if only a blank: a terminal that wraps the
    /// row takes the cursor along with it.
    pub(crate) cursor: (usize, usize),
}

impl View {
    /// The part around the cursor that fits into so many rows: what is higher than the terminal could not be cleared.
    pub(super) fn fit(mut self, rows: usize) -> Self {
        let above = self.rows.len().saturating_sub(rows).min(self.cursor.0);
        self.rows.drain(..above);
        self.rows.truncate(rows);
        self.cursor.0 -= above;
        self
    }

    /// The rows above the cursor, on a terminal that has this width now, and has wrapped what is wider.
    pub(super) fn rows_above_cursor(&self, columns: usize) -> usize {
        let (row, column) = self.cursor;
        let above = self.rows.iter().take(row).map(|row| wrapped_row(row, usize::MAX, columns) + 1).sum::<usize>();
        above + self.rows.get(row).map_or(0, |row| wrapped_row(row, column, columns))
    }
}

impl Chat {
    /// What the live area shows now.
    pub(crate) fn view(&self, now: Wall) -> View {
        let mut rows = self.pending_rows(now);
        let (typed, row, column) = self.input.rows(self.input_columns());
        let top = (row + 1).saturating_sub(INPUT_ROWS);
        let mark = self.mark();
        let cursor = (rows.len() + row - top, mark.len() + column);
        for (number, text) in typed.iter().enumerate().skip(top).take(INPUT_ROWS) {
            let mark = if number == 0 { self.output.paint(Paint::Strong, mark) } else { " ".repeat(mark.len()) };
            // The cursor may stand behind the text.
            rows.push(format!("{mark}{text} "));
        }
        if let Some(question) = self.question() {
            rows.extend(painted_rows(&question, self.columns));
        }
        rows.push(self.status());
        View { rows: rows.iter().map(|row| cut(row, self.columns)).collect(), cursor }
    }

    /// When the view changes by itself.
    pub(crate) fn poll_timeout(&self, now: Wall) -> Option<std::time::Duration> {
        let times = self.pending.iter().map(|pending| pending.since.0 + PENDING_AFTER_MICROS);
        times.filter(|at| *at > now.0).min().map(|at| std::time::Duration::from_micros(at - now.0))
    }

    fn mark(&self) -> &'static str {
        match self.place {
            Place::Prompt => "gaggle> ",
            Place::Chat => "> ",
        }
    }

    /// The columns of the input: the cursor needs one behind the text.
    pub(super) fn input_columns(&self) -> usize {
        self.columns.saturating_sub(self.mark().len() + 1)
    }

    fn pending_rows(&self, now: Wall) -> Vec<String> {
        let late = self.pending.iter().filter(|pending| now.0 >= pending.since.0 + PENDING_AFTER_MICROS);
        let late: Vec<&str> = late.map(|pending| pending.typed.as_str()).collect();
        let mut rows: Vec<String> =
            late.iter().take(PENDING_ROWS).map(|typed| format!("sending: {}", escape(typed))).collect();
        if late.len() > PENDING_ROWS {
            rows.push(format!("and {} more", late.len() - PENDING_ROWS));
        }
        rows.iter().map(|row| self.output.paint(Paint::Dim, row)).collect()
    }

    /// What the person should know before typing on.
    fn question(&self) -> Option<String> {
        if let Some(pasted) = &self.pasted {
            let count = pasted.lines().filter(|line| !line.trim().is_empty()).count();
            let choice = match self.place {
                Place::Chat => "Enter keeps them as one post, Tab posts each",
                Place::Prompt => "Enter keeps them as one command, Tab runs each",
            };
            let text = format!("{count} lines pasted: {choice}, Esc discards them");
            return Some(self.output.paint(Paint::Attention, &text));
        }
        self.refusal.as_ref().map(|reason| self.output.paint(Paint::Bad, reason))
    }

    /// The last row: on the left what Tab offers, or who is there; on the right who serves.
    fn status(&self) -> String {
        let mut right = match self.served_by {
            Some((host, process)) => format!("{process} on {host}"),
            None => "reconnecting".to_owned(),
        };
        let count = gaggle_client::text::length(self.input.text());
        if count + COUNTED >= self.limit.chars {
            right = format!("{count} of {} characters  {right}", self.limit.chars);
        }
        let room = self.columns.saturating_sub(right.width() + 2);
        let left = match &self.completion {
            Some(completion) => offered(completion, room, self.output),
            None => self.output.paint(Paint::Dim, &self.who_is_there(room)),
        };
        let gap = " ".repeat(self.columns.saturating_sub(right.width() + width(&left)));
        let is_urgent = self.served_by.is_none() || count > self.limit.chars;
        let right = self.output.paint(if is_urgent { Paint::Strong } else { Paint::Dim }, &right);
        format!("{left}{gap}{right}")
    }

    /// The recent authors and the hint about help, or only one of them on a narrow terminal.
    fn who_is_there(&self, room: usize) -> String {
        let help = format!("{}help lists the commands", self.prefix());
        let beside_help = self.recent_authors(room.saturating_sub("; ".len() + help.width()));
        if !beside_help.is_empty() {
            return format!("{beside_help}; {help}");
        }
        let recent_authors = self.recent_authors(room);
        let text = if recent_authors.is_empty() { help } else { recent_authors };
        if text.width() > room { String::new() } else { text }
    }

    /// Lists as many recent authors as fit into `room` columns.
    fn recent_authors(&self, room: usize) -> String {
        let mut text = String::new();
        for (name, at) in &self.recent_authors {
            let more = format!("{} {}", escape(name), minutes_text(*at));
            let longer = if text.is_empty() { format!("active: {more}") } else { format!("{text}, {more}") };
            if longer.width() > room {
                break;
            }
            text = longer;
        }
        text
    }
}

/// What Tab offers, from the one that was taken on, as far as there is room.
fn offered(completion: &Completion, room: usize, output: Output) -> String {
    let taken = completion.taken;
    let candidates = &completion.candidates;
    let first = &candidates[taken];
    let about = if first.about.is_empty() { String::new() } else { format!(" ({})", first.about) };
    // What a post says may be long.
    let first = cut(&format!("{}{about}", first.text), room);
    let mut used = first.width();
    let mut others = String::new();
    for candidate in candidates[taken + 1..].iter().chain(&candidates[..taken]) {
        let text = format!("  {}", candidate.text);
        used += text.width();
        if used > room {
            break;
        }
        others.push_str(&text);
    }
    format!("{}{}", output.paint(Paint::Strong, &first), output.paint(Paint::Dim, &others))
}
