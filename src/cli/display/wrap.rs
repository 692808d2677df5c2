//! The size of a terminal, and how text is divided into its rows: by words, with characters that take two columns, or none.

use std::io::IsTerminal;
use std::ops::Range;

use rustix::termios::tcgetwinsize;
use unicode_segmentation::UnicodeSegmentation;
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};

/// Columns by which the further rows of a line are indented, so that none can pass for a line of ours.
const INDENT: usize = 4;

/// The width of the terminal of standard output; none if it is no terminal.
pub(crate) fn columns() -> Option<usize> {
    std::io::stdout().is_terminal().then(|| size().1)
}

/// Rows and columns. If the kernel does not know them, the smallest usual ones.
pub(crate) fn size() -> (usize, usize) {
    match tcgetwinsize(std::io::stdout()) {
        Ok(size) if size.ws_row > 1 && size.ws_col > 1 => (usize::from(size.ws_row), usize::from(size.ws_col)),
        Ok(_) | Err(_) => (24, 80),
    }
}

/// The columns that a character takes at most. Where it has several parts, some terminals add them up. A row that is wider than thought
/// would be wrapped by the terminal, and its end could pass for a line of ours.
pub(crate) fn columns_of(grapheme: &str) -> usize {
    let apart = |part: char| match part {
        ' '..='~' => 1,
        // Not assigned, and only kept for characters without a width.
        '\u{2065}' | '\u{fff0}'..='\u{fff8}' => 1,
        '\u{e0000}' | '\u{e0002}'..='\u{e001f}' | '\u{e0080}'..='\u{e00ff}' | '\u{e01f0}'..='\u{e0fff}' => 1,
        _ if NARROW.contains(part) => 1,
        _ if WIDE.contains(part) => 2,
        _ => part.width().unwrap_or(0),
    };
    grapheme.width().max(grapheme.chars().map(apart).sum())
}

/// Characters to which `wcwidth` of glibc gives one column, and `unicode_width` none: most are signs that stand beside their letter.
const NARROW: &str = "\u{ad}\u{605}\u{70f}\u{890}\u{891}\u{8e2}\u{9be}\u{9d7}\u{b3e}\u{b57}\u{bbe}\u{bd7}\u{cc0}\
    \u{cc2}\u{cc7}\u{cc8}\u{cca}\u{ccb}\u{cd5}\u{cd6}\u{d3e}\u{d4e}\u{d57}\u{dcf}\u{ddf}\u{1715}\
    \u{1734}\u{1b35}\u{1b3b}\u{1b3d}\u{1b43}\u{1b44}\u{1baa}\u{1bf2}\u{1bf3}\u{a8fa}\u{a953}\u{a9c0}\u{ffa0}\
    \u{111c0}\u{111c2}\u{111c3}\u{11235}\u{1133e}\u{1134d}\u{11357}\u{114b0}\u{114bd}\u{115af}\u{116b6}\u{11930}\u{1193d}\
    \u{1193f}\u{11941}\u{11a84}\u{11a85}\u{11a86}\u{11a87}\u{11a88}\u{11a89}\u{11d46}\u{1d165}\u{1d166}\u{1d16d}\u{1d16e}\
    \u{1d16f}\u{1d170}\u{1d171}\u{1d172}";
/// Those to which it gives two, and `unicode_width` fewer.
const WIDE: &str =
    "\u{302e}\u{302f}\u{3164}\u{3248}\u{3249}\u{324a}\u{324b}\u{324c}\u{324d}\u{324e}\u{324f}\u{16ff0}\u{16ff1}";

/// The rows of a text, as ranges of its bytes. A row ends at a line break, or else behind the last word that fits. A word
/// that is longer than a row is cut. Spaces at the end of a row may stand out.
pub(crate) fn wrap(text: &str, first_columns: usize, columns: usize) -> Vec<Range<usize>> {
    rows(text, first_columns, columns, first_row)
}

fn rows(
    text: &str,
    first_columns: usize,
    columns: usize,
    first_row: impl Fn(&str, usize) -> (usize, Option<usize>),
) -> Vec<Range<usize>> {
    let mut rows = Vec::new();
    let mut start = 0;
    let mut room = first_columns;
    loop {
        let (length, next) = first_row(&text[start..], room);
        rows.push(start..start + length);
        let Some(next) = next else { return rows };
        start += next;
        room = columns;
    }
}

/// The length of the first row in bytes, and where the next one begins, if there is one.
fn first_row(text: &str, columns: usize) -> (usize, Option<usize>) {
    // A row does not end behind the spaces that it begins with.
    let begun = text.len() - text.trim_start_matches(' ').len();
    let mut used = 0;
    let mut word = 0;
    for (at, grapheme) in text.grapheme_indices(true) {
        match grapheme {
            "\n" => return (at, Some(at + 1)),
            " " => {
                used += 1;
                word = if at < begun { 0 } else { at + 1 };
            }
            _ => {
                used += columns_of(grapheme);
                // A row has one character at least, or there would be no end.
                if used > columns && at > 0 {
                    let end = if word > 0 { word } else { at };
                    return (end, Some(end));
                }
            }
        }
    }
    (text.len(), None)
}

/// As `first_row`, but a link that is longer than a row is not cut: the terminal divides it, and can still open it.
fn first_row_or_link(text: &str, columns: usize) -> (usize, Option<usize>) {
    let begun = text.len() - text.trim_start_matches(' ').len();
    let word = text[begun..].split(' ').next().unwrap_or_default();
    let end = begun + word.len();
    // Other characters could make a row that passes for a line of ours.
    let is_link = word.contains("://") && word.bytes().all(|byte| byte.is_ascii_graphic());
    if !is_link || end <= columns || begun > INDENT {
        return first_row(text, columns);
    }
    (end, (end + 1 < text.len()).then_some(end + 1))
}

/// The rows of a text that was painted by [`Output::paint`](crate::output::Output::paint).
pub(crate) fn painted_rows(text: &str, columns: usize) -> Vec<String> {
    let painted = Painted::read(text);
    let mut rows = Vec::new();
    let mut start = 0;
    for line in painted.plain.split('\n') {
        let rows_of_line = self::rows(line, columns, columns.saturating_sub(INDENT), first_row_or_link);
        for (number, row) in rows_of_line.into_iter().enumerate() {
            let indent = if number == 0 { "" } else { &" ".repeat(INDENT) };
            let end = row.start + line[row.clone()].trim_end_matches(' ').len();
            rows.push(format!("{indent}{}", painted.part(start + row.start..start + end)));
        }
        start += line.len() + 1;
    }
    rows
}

/// As much of a painted row as so many columns show.
pub(crate) fn cut(row: &str, columns: usize) -> String {
    let painted = Painted::read(row);
    let mut used = 0;
    let too_far = painted.plain.grapheme_indices(true).find(|(_, grapheme)| {
        used += columns_of(grapheme);
        used > columns
    });
    painted.part(0..too_far.map_or(painted.plain.len(), |(at, _)| at))
}

/// The columns that a painted row takes.
pub(crate) fn width(row: &str) -> usize {
    Painted::read(row).plain.graphemes(true).map(columns_of).sum()
}

/// The row in which a terminal shows this column of a painted row, after it became so narrow that it had to wrap it.
pub(crate) fn wrapped_row(row: &str, column: usize, columns: usize) -> usize {
    let mut wrapped = 0;
    let mut used = 0;
    let mut passed = 0;
    for grapheme in Painted::read(row).plain.graphemes(true) {
        // Not the most that it may take: with a row too many, what was printed above would be cleared.
        let width = grapheme.width();
        if used + width > columns {
            wrapped += 1;
            used = 0;
        }
        passed += width;
        if passed > column {
            break;
        }
        used += width;
    }
    wrapped
}

/// A text apart from its colours. All other control characters were escaped.
struct Painted<'a> {
    plain: String,
    /// The code that holds from each byte on.
    colours: Vec<(usize, &'a str)>,
}

impl<'a> Painted<'a> {
    fn read(text: &'a str) -> Self {
        let mut plain = String::with_capacity(text.len());
        let mut colours = vec![(0, "0")];
        let mut pieces = text.split("\u{1b}[");
        plain.push_str(pieces.next().unwrap_or_default());
        for piece in pieces {
            let (colour, text) = piece.split_once('m').unwrap_or(("0", piece));
            colours.push((plain.len(), colour));
            plain.push_str(text);
        }
        Self { plain, colours }
    }

    /// A part of the plain text in its colours.
    fn part(&self, part: Range<usize>) -> String {
        let ends = self.colours.iter().skip(1).map(|(from, _)| *from).chain([self.plain.len()]);
        let mut text = String::new();
        for ((from, colour), end) in self.colours.iter().zip(ends) {
            let clipped = part.start.max(*from)..part.end.min(end);
            if clipped.start >= clipped.end {
                continue;
            }
            let plain = &self.plain[clipped];
            match *colour {
                "0" => text.push_str(plain),
                colour => text.push_str(&format!("\u{1b}[{colour}m{plain}\u{1b}[0m")),
            }
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(text: &str, columns: usize) -> Vec<&str> {
        wrap(text, columns, columns).into_iter().map(|row| &text[row]).collect()
    }

    #[test]
    fn rows_end_behind_words() {
        assert_eq!(rows("", 5), [""]);
        assert_eq!(rows("one two three", 7), ["one two ", "three"]);
        assert_eq!(rows("one\n\ntwo\n", 9), ["one", "", "two", ""]);
        assert_eq!(rows("a longword b", 5), ["a ", "longw", "ord b"]);
        assert_eq!(rows("abc", 0), ["a", "b", "c"]);
        assert_eq!(rows("  longword", 5), ["  lon", "gword"]);
    }

    #[test]
    fn wide_characters_take_two_columns_and_marks_none() {
        assert_eq!(rows("日本語", 5), ["日本", "語"]);
        assert_eq!(rows("e\u{301}e\u{301}e", 2), ["e\u{301}e\u{301}", "e"]);
        assert_eq!(rows("🦢🦢", 3), ["🦢", "🦢"]);
    }

    /// A terminal that gives them more columns than thought would wrap the row itself.
    #[test]
    fn characters_of_several_parts_take_as_many_columns_as_they_may() {
        assert_eq!(rows("কাকাকা", 4), ["কাকা", "কা"]);
        assert_eq!(rows("a\u{3164}\u{ad}b", 4), ["a\u{3164}\u{ad}", "b"]);
        assert_eq!(rows("a\u{2065}\u{fff0}\u{e0080}b", 4), ["a\u{2065}\u{fff0}\u{e0080}", "b"]);
        assert_eq!(rows("👍🏽👍🏽", 4), ["👍🏽", "👍🏽"]);
    }

    #[test]
    fn colours_take_no_room_and_go_on_in_the_next_row() {
        let rows = painted_rows("\u{1b}[1;36mann\u{1b}[0m: \u{1b}[2mone two three\u{1b}[0m\nx", 11);
        let dim = |text: &str| format!("\u{1b}[2m{text}\u{1b}[0m");
        let first = format!("\u{1b}[1;36mann\u{1b}[0m: {}", dim("one"));
        assert_eq!(rows, [first, format!("    {}", dim("two")), format!("    {}", dim("three")), "x".into()]);
        assert_eq!((width(&rows[0]), cut(&rows[0], 4)), (8, "\u{1b}[1;36mann\u{1b}[0m:".into()));
    }

    #[test]
    fn a_long_link_stays_whole() {
        let link = "https://example.org/geese";
        let rows = painted_rows(&format!("ann: look at {link} today, a-very-long-word"), 14);
        assert_eq!(rows, ["ann: look at", &format!("    {link}"), "    today,", "    a-very-lon", "    g-word"]);
        assert_eq!(painted_rows(&format!("    {link}"), 14), [format!("    {link}")]);
    }

    #[test]
    fn a_terminal_that_became_narrower_wraps_between_characters() {
        assert_eq!([0, 3, 4, 9, 99].map(|column| wrapped_row("one two th", column, 4)), [0, 0, 1, 2, 2]);
        assert_eq!([3, 4, 5].map(|column| wrapped_row("a日本語", column, 4)), [1, 1, 1]);
        assert_eq!(wrapped_row("\u{1b}[2mabcd\u{1b}[0m", 99, 4), 0);
        assert_eq!(wrapped_row("", 0, 4), 0);
    }
}
