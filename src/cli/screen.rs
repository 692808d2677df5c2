//! Redraws a full-screen view in a terminal. The view is cut to the terminal's height so that its top does not scroll
//! away, and it overwrites the previous one without clearing the screen, to avoid flicker.

use crate::display::wrap::{cut, painted_rows, size};
use crate::failure::Failure;
use crate::output::Output;

/// Moves the cursor to the first row and column.
const HOME: &str = "\u{1b}[H";
/// Clears the rest of the row.
const END_ROW: &str = "\u{1b}[K";
/// Clears all rows below.
const END_SCREEN: &str = "\u{1b}[J";

/// A terminal that a view fills.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Screen {
    output: Output,
}

impl Screen {
    /// Returns the screen if standard output is an interactive terminal.
    pub(crate) fn of(output: Output) -> Option<Self> {
        output.is_screen().then_some(Self { output })
    }

    /// Draws `view`, and below it as much of the end of `last` as fits.
    pub(crate) fn draw(self, view: &str, last: &[String]) -> Result<(), Failure> {
        let (rows, columns) = size();
        // The cursor needs the last row.
        let lines = fit(view, last, rows - 1, columns);
        let text: String = lines.iter().map(|line| format!("{line}{END_ROW}\n")).collect();
        self.output.raw(&format!("{HOME}{text}{END_SCREEN}"))
    }
}

fn fit(view: &str, last: &[String], rows: usize, columns: usize) -> Vec<String> {
    let mut lines: Vec<String> = rows_of(view.trim_end_matches('\n'), columns).into_iter().take(rows).collect();
    let last: Vec<String> = last.iter().flat_map(|line| rows_of(line, columns)).collect();
    // One row stays empty between them.
    let room = rows.saturating_sub(lines.len() + 1).min(last.len());
    if room > 0 {
        lines.push(String::new());
        lines.extend_from_slice(&last[last.len() - room..]);
    }
    lines
}

/// Wraps coloured text into rows. A link that is wider than the terminal is truncated, so that it takes only one row.
fn rows_of(text: &str, columns: usize) -> Vec<String> {
    painted_rows(text, columns).iter().map(|row| cut(row, columns)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_view_is_never_larger_than_the_terminal() {
        let last: Vec<String> = (1..=9).map(|n| format!("line {n}")).collect();
        assert_eq!(fit("a\nb", &last, 5, 80), ["a", "b", "", "line 8", "line 9"]);
        assert_eq!(fit("a\nb", &last, 3, 80), ["a", "b"]);
        assert_eq!(fit("a\nb\nc", &[], 2, 80), ["a", "b"]);
        assert_eq!(fit("a", &last[..1], 5, 80), ["a", "", "line 1"]);
    }

    #[test]
    fn long_lines_wrap_and_long_links_are_truncated() {
        let last = ["1234567890".into(), "https://example.org/".into()];
        assert_eq!(fit("abc", &last, 9, 9), ["abc", "", "123456789", "    0", "https://e"]);
    }
}
