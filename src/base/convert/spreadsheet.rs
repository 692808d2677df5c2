//! How spreadsheets write the CSV files that users and admins import.

/// The characters that may separate cells, the most usual first.
pub const DELIMITERS: [u8; 4] = *b",;\t|";
/// Truth values, in the languages that translate them.
const TRUE: [&str; 12] =
    ["true", "t", "1", "yes", "wahr", "vrai", "verdadero", "vero", "verdadeiro", "waar", "sant", "prawda"];
const FALSE: [&str; 10] = ["false", "f", "0", "no", "falsch", "faux", "falso", "onwaar", "falskt", "fałsz"];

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
