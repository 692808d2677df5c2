//! Reads a list of e-mail addresses, as people type it or a spreadsheet saves it.

use crate::oauth::mail::read_address;
use gaggle_base::convert::{plain, spreadsheet};

/// The most addresses of one list, and its largest size.
const ADDRESSES_MAX: usize = 5_000;
pub const BYTES_MAX: usize = 1 << 20;

/// The distinct addresses of a list. A first row without one is a title, and other cells may hold names. Any other mistake
/// rejects the whole list, so that nobody is left out unnoticed.
pub fn parse(text: &str) -> Result<Vec<String>, String> {
    let valid = |cell: &str| {
        let inner = cell.rsplit_once('<').and_then(|(_, rest)| rest.strip_suffix('>')).unwrap_or(cell);
        read_address(inner.trim_start_matches("mailto:")).ok()
    };
    let rows = spreadsheet::rows(text, |rows| rows.iter().flatten().filter_map(valid).count());
    let mut rows = rows.iter().filter(|row| !row.as_slice().starts_with('#')).peekable();
    let may_be_address = |cell: &str| cell.contains('@') || (cell.contains('.') && !cell.contains(' '));
    let is_title = |row: &&csv::StringRecord| !row.iter().any(may_be_address);
    // A title may stand above the names of the columns.
    if rows.next_if(is_title).is_some_and(|title| title.iter().filter(|cell| !cell.is_empty()).count() == 1) {
        rows.next_if(|row| is_title(row) && row.as_slice().to_lowercase().contains("mail"));
    }

    let mut addresses = Vec::<String>::new();
    for row in rows {
        let invalid =
            |cell: &str| format!("\"{}\" is not an e-mail address", String::from_iter(plain(cell).chars().take(100)));
        let (found, others): (Vec<_>, Vec<_>) =
            row.iter().filter(|cell| !cell.is_empty()).partition(|cell| cell.contains('@'));
        if found.is_empty() {
            return Err(invalid(row.as_slice()));
        }
        if found.len() > 1 && !others.is_empty() {
            return Err(format!("the row of {} has several addresses: keep only one column of them", plain(found[0])));
        }
        for cell in found {
            addresses.push(valid(cell).ok_or_else(|| invalid(cell))?);
        }
        if addresses.len() > ADDRESSES_MAX {
            return Err(format!("a list can have at most {ADDRESSES_MAX} addresses"));
        }
    }

    let mut seen = std::collections::BTreeSet::new();
    addresses.retain(|address| seen.insert(address.to_lowercase()));
    if addresses.is_empty() { Err("the list has no e-mail address".to_owned()) } else { Ok(addresses) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_may_be_typed_or_saved_by_a_spreadsheet() {
        for text in [
            "ann@a.test\nbob@b.test\n",
            "Staff\r\n\r\n ann@a.test \r\nbob@b.test\r\nANN@a.test",
            "Name;E-mail\nAnn;ann@a.test\n\"B; B\";bob@b.test",
            "Our staff\nName,E-mail\nAnn,ann@a.test\nBob,bob@b.test",
            "Ann <ann@a.test>, bob@b.test",
        ] {
            assert_eq!(parse(text).unwrap(), ["ann@a.test", "bob@b.test"], "{text}");
        }
        for invalid in [
            "",
            "Staff",
            "ann@a.test\nbob.b.test",
            "ann@a.test\nbob@@b.test",
            "ann.a.test\nbob@b.test",
            "name,email\nAnn,\nBob,bob@b.test",
            "Ann,ann@a.test,boss@a.test",
        ] {
            assert!(parse(invalid).is_err(), "{invalid}");
        }
    }
}
