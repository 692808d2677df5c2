//! How spreadsheets write the CSV files that users and admins import.

use csv::{ReaderBuilder, StringRecord, Trim};

/// The characters that may separate cells, the most usual first.
const DELIMITERS: [u8; 4] = *b",;\t|";
/// Truth values, in the languages that translate them.
const TRUE: [&str; 12] =
    ["true", "t", "1", "yes", "wahr", "vrai", "verdadero", "vero", "verdadeiro", "waar", "sant", "prawda"];
const FALSE: [&str; 10] = ["false", "f", "0", "no", "falsch", "faux", "falso", "onwaar", "falskt", "fałsz"];

/// The rows of a table that have any text, split at the delimiter for which `score` is highest.
pub fn rows(text: &str, score: impl Fn(&[StringRecord]) -> usize) -> Vec<StringRecord> {
    let split = |delimiter| {
        let mut reader = ReaderBuilder::new();
        reader.has_headers(false).flexible(true).trim(Trim::All).delimiter(delimiter);
        // With valid UTF-8 in memory and rows of any length, the reader has no errors.
        let rows = reader.from_reader(text.as_bytes()).into_records().flatten();
        Vec::from_iter(rows.filter(|row| !row.as_slice().is_empty() && !row.as_slice().starts_with("sep=")))
    };

    // Of equally good delimiters, the last one wins.
    DELIMITERS.into_iter().rev().map(split).max_by_key(|rows| score(rows)).unwrap_or_default()
}

/// The truth value in a cell, if it has one.
pub fn truth(cell: &str) -> Option<bool> {
    let word = cell.to_lowercase();
    let is_true = TRUE.contains(&word.as_str());
    (is_true || FALSE.contains(&word.as_str())).then_some(is_true)
}

/// A column's title without case, spaces and punctuation.
pub fn title(cell: &str) -> String {
    cell.chars().filter(char::is_ascii_alphabetic).map(|letter| letter.to_ascii_lowercase()).collect()
}
