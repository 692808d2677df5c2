//! Parses Mastodon's CSV lists, also as a spreadsheet saves them.

use std::io::{Read, Seek};

use csv::StringRecord;
use unicode_normalization::UnicodeNormalization;

use super::options::{ListKind, Options};
use super::report::Error;
use gaggle_base::convert::spreadsheet::{self, title, truth};
use gaggle_base::convert::text;
use gaggle_base::id::{Language, UserName};
use gaggle_base::limits;

/// One row of a list.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Row {
    /// The name of an account, with its domain if the row has one, a blocked domain, or the URL of a bookmark.
    pub(super) target: String,
    /// The list that the account is in.
    pub(super) title: String,
    pub(super) show_boosts: Option<bool>,
    pub(super) notify: Option<bool>,
    pub(super) hide_notifications: Option<bool>,
    pub(super) languages: Vec<String>,
}

/// A parsed list.
#[derive(Debug)]
pub(super) struct ListFile {
    pub(super) kind: ListKind,
    /// How each row is named in the report, and the row or what is wrong with it.
    pub(super) rows: Vec<(String, Result<Row, &'static str>)>,
}

/// The cells of each line that has any, with its number.
type Table = Vec<(u64, Vec<String>)>;

/// Reads a list.
pub(super) fn read(mut file: impl Read + Seek, options: &Options) -> Result<ListFile, Error> {
    let content = file.rewind().and_then(|()| text::read(file, limits::LIST_FILE_BYTES_MAX));
    let content =
        content.map_err(|error| Error::Invalid(format!("this is neither an archive nor a CSV list: {error}")))?;
    parse(&content, &options.name, options.list)
}

fn parse(content: &str, name: &str, kind: Option<ListKind>) -> Result<ListFile, Error> {
    if content.trim().is_empty() {
        return Err(Error::Invalid("the file is empty".to_owned()));
    }
    let rows = spreadsheet::rows(content, |rows| rows.iter().map(likeness).sum());
    let numbered =
        |row: &StringRecord| (row.position().map_or(0, csv::Position::line), cells(row).map(String::from).collect());
    let mut table: Table = rows.iter().take(limits::LIST_FILE_ROWS_MAX + 1).map(numbered).collect();
    if table.len() > limits::LIST_FILE_ROWS_MAX {
        return Err(Error::Invalid(format!("the list has more than the limit of {} rows", limits::LIST_FILE_ROWS_MAX)));
    }
    let header_at = table.iter().position(|(_, cells)| cells.iter().any(|cell| is_address_title(cell)));
    let header: Vec<String> = header_at.map_or(Vec::new(), |at| table[at].1.iter().map(|cell| title(cell)).collect());
    table.drain(..header_at.map_or(0, |at| at + 1));
    table.retain(|(_, cells)| !cells.iter().any(|cell| is_address_title(cell)));
    let has = |column: &str| header.iter().any(|title| title == column);
    let is_follows = has("showboosts") || has("notifyonnewposts");
    let stated = is_follows.then_some(ListKind::Follows).or(has("hidenotifications").then_some(ListKind::Mutes));
    if let Some((chosen, stated)) = kind.zip(stated).filter(|(chosen, stated)| chosen != stated) {
        let chosen = chosen.name();
        let stated = stated.name();
        return Err(Error::Invalid(format!(
            "the header of the file says that it lists {stated}, not {chosen}: nothing was imported"
        )));
    }
    let kind = kind.or(stated).or_else(|| ListKind::of_file(name)).ok_or(Error::UnknownList)?;
    let describe = |number, cells: &[String]| format!("line {number}: {}", cells.join(" ").trim());
    let rows = table.iter().map(|(number, cells)| (describe(number, cells), row(kind, &header, cells))).collect();
    Ok(ListFile { kind, rows })
}

/// How much a row looks like one of a list. Any word can be a name, so a name alone is the weakest sign.
fn likeness(row: &StringRecord) -> usize {
    let is_address = |cell| is_address_title(cell) || is_url(cell) || has_domain(cell);
    cells(row).map(|cell| if is_address(cell) { 2 } else { usize::from(account(cell).is_some()) }).max().unwrap_or(0)
}

fn cells(row: &StringRecord) -> impl Iterator<Item = &str> {
    // A space after a delimiter keeps the parser from seeing quotes.
    row.iter().take(16).map(|cell| cell.strip_prefix('"').and_then(|cell| cell.strip_suffix('"')).unwrap_or(cell))
}

fn row(kind: ListKind, header: &[String], cells: &[String]) -> Result<Row, &'static str> {
    let column = |name: &str| cells.get(header.iter().position(|title| title == name)?).map(String::as_str);
    let flag = |name: &str| match column(name) {
        None | Some("") => Ok(None),
        Some(word) => truth(word).map(Some).ok_or("an option is neither true nor false"),
    };
    let address = column("accountaddress").or_else(|| cells.iter().map(String::as_str).rfind(|cell| has_domain(cell)));
    let mut others = cells.iter().map(String::as_str).filter(|cell| !cell.is_empty() && Some(*cell) != address);
    let title = if kind == ListKind::Lists { others.next().unwrap_or_default() } else { "" };
    let target = address.or_else(|| others.next()).unwrap_or_default();
    let target = match kind {
        ListKind::Domains => return domain_row(target, cells),
        ListKind::Bookmarks => is_url(target).then_some(target).ok_or("not the URL of a post")?,
        ListKind::Follows | ListKind::Blocks | ListKind::Mutes | ListKind::Lists => {
            account(target).ok_or("not the address of an account")?
        }
    };
    let languages =
        column("languages").unwrap_or_default().split(|char: char| char.is_whitespace() || ",;".contains(char));
    let languages: Vec<String> =
        languages.filter(|code| !code.is_empty()).map(|code| code.to_lowercase().replace('_', "-")).collect();
    if kind == ListKind::Follows && languages.iter().any(|code| code.parse::<Language>().is_err()) {
        return Err("a language is not a code such as en or pt-BR");
    }
    let title: String = title.split_whitespace().collect::<Vec<_>>().join(" ").nfc().collect();
    if kind == ListKind::Lists && !(1..=limits::TITLE_CHARS_MAX).contains(&title.chars().count()) {
        return Err("the title of the list is missing or too long");
    }
    Ok(Row {
        target: target.to_owned(),
        title,
        show_boosts: flag("showboosts")?,
        notify: flag("notifyonnewposts")?,
        hide_notifications: flag("hidenotifications")?,
        languages,
    })
}

/// A user's block ends follows, so a milder row of an admin's list must not become one.
fn domain_row(cell: &str, cells: &[String]) -> Result<Row, &'static str> {
    if cells.iter().any(|cell| ["silence", "limit", "noop"].contains(&title(cell).as_str())) {
        return Err("a user can only block a domain, not limit it");
    }
    let is_domain = cell.contains('.') && cell.chars().all(|char| char.is_alphanumeric() || "._-:".contains(char));
    let url = url::Url::parse(&format!("https://{cell}")).ok().filter(|_| is_domain).ok_or("not a domain")?;
    Ok(Row { target: url.authority().trim_matches('.').to_owned(), ..Row::default() })
}

fn is_address_title(cell: &str) -> bool {
    !cell.contains('@') && title(cell) == "accountaddress"
}

fn is_url(cell: &str) -> bool {
    (cell.starts_with("https://") || cell.starts_with("http://")) && !cell.contains([',', ';', '\t', '|', ' '])
}

fn has_domain(cell: &str) -> bool {
    cell.trim_start_matches(['\'', '@']).contains('@') && account(cell).is_some()
}

/// `ann` or `ann@social.example`, without a leading `@`. Spreadsheets put an apostrophe before `@`.
fn account(cell: &str) -> Option<&str> {
    let address = cell.trim_start_matches(['\'', '@']);
    let (name, domain) = address.split_once('@').unwrap_or((address, ""));
    let is_domain = domain.chars().all(|char| char.is_alphanumeric() || ".-:".contains(char));
    // Other servers allow more names.
    let is_remote_name = !name.is_empty() && name.chars().all(|char| char.is_alphanumeric() || "_.-".contains(char));
    let is_name = UserName::of_shown(name).is_ok() || (is_remote_name && !domain.is_empty());
    (is_domain && is_name).then(|| address.trim_end_matches('@'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rows(content: &str, name: &str) -> (ListKind, Vec<Result<Row, &'static str>>) {
        let file = parse(content, name, None).unwrap();
        (file.kind, file.rows.into_iter().map(|(_, row)| row).collect())
    }

    #[test]
    fn follows_are_the_same_as_any_spreadsheet_saves_them() {
        let languages = vec!["en".to_owned(), "de".to_owned()];
        let ben = Row {
            target: "ben@old.example".into(),
            show_boosts: Some(false),
            notify: Some(true),
            languages,
            ..Row::default()
        };
        let expected = (ListKind::Follows, vec![Ok(ben)]);
        for content in [
            "Account address,Show boosts,Notify on new posts,Languages\nben@old.example,false,true,\"en, de\"\n",
            "sep=;\nAccount address;Show boosts;Notify on new posts;Languages\nben@old.example;FALSCH;WAHR;en, de\n;;;\n",
            "My follows\n\nLanguages\tSHOW BOOSTS\tNotify on new posts\t\"Account address\"\nen, de\t0\t1\t'@ben@old.example\n",
        ] {
            assert_eq!(rows(content, "a.csv"), expected, "{content}");
        }
    }

    #[test]
    fn a_list_without_a_header_is_known_by_its_name() {
        let member = Row { target: "ben@old.example".into(), title: "Near, dear".into(), ..Row::default() };
        let expected = (ListKind::Lists, vec![Ok(member), Err("not the address of an account")]);
        assert_eq!(rows("Near, dear;ben@old.example\nFar;\n", "lists.csv"), expected);
        assert_eq!(rows("ben@old.example\tNear,\u{a0}dear\nFar\n", "lists.csv"), expected);
        assert!(parse("\n", "lists.csv", None).is_err());
        assert_eq!(rows("ben@old.example\n", "blocked_accounts (1).csv").0, ListKind::Blocks);
        for name in ["people.csv", "follows and blocks.csv", "followers.csv", "allowed_domains.csv"] {
            assert!(parse("ben@old.example\n", name, None).is_err(), "{name}");
        }
    }
}
