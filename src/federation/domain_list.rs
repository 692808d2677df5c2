//! Lists of blocked domains, as Mastodon's CSV, GoToSocial's JSON, or one domain per line.

use csv::StringRecord;
use serde_json::Value;

use crate::discovery::parse_domain;
use crate::html;
use crate::limits::DESCRIPTION_CHARS_MAX;
use gaggle_base::convert::spreadsheet::{self, title};
use gaggle_base::convert::text::BYTE_ORDER_MARK;

/// The columns, in the order of a file without a header.
const COLUMNS: [&str; 6] = ["domain", "severity", "reject_media", "reject_reports", "public_comment", "obfuscate"];

/// How strictly a domain is blocked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Severity {
    /// Only `reject_media` and `reject_reports` apply.
    Noop,
    /// Its posts are shown only to followers.
    Silence,
    /// Nothing is exchanged with it. This is the default.
    Suspend,
}

impl Severity {
    /// The name that Mastodon uses.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Noop => "noop",
            Self::Silence => "silence",
            Self::Suspend => "suspend",
        }
    }
}

/// One row of a list.
#[derive(Clone, Debug, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "the format's columns are independent")]
pub struct DomainBlock {
    /// The domain in lowercase ASCII.
    pub domain: String,
    /// How strictly it is blocked.
    pub severity: Severity,
    /// Whether its media is ignored.
    pub reject_media: bool,
    /// Whether its reports are ignored.
    pub reject_reports: bool,
    /// The published reason.
    pub public_comment: String,
    /// Whether the published list hides part of the domain.
    pub obfuscate: bool,
}

/// Why a row was skipped.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum SkipReason {
    /// The publisher replaced part of the domain with `*`.
    #[error("the domain is obfuscated")]
    Obfuscated,
    /// The domain is malformed.
    #[error("the domain is invalid")]
    InvalidDomain,
    /// The severity is not one of Mastodon's.
    #[error("the severity is not suspend, silence or noop")]
    InvalidSeverity,

    /// The first row is one word, which as a rule would block a whole top-level domain.
    #[error("this looks like a title; to block a top-level domain, give its severity too")]
    Title,
}

impl SkipReason {
    /// Its name in the API.
    pub fn name(self) -> &'static str {
        match self {
            Self::Obfuscated => "obfuscated",
            Self::InvalidDomain => "invalid_domain",
            Self::InvalidSeverity => "invalid_severity",
            Self::Title => "title",
        }
    }
}

/// A row that could not be used.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Skipped {
    /// The domain as written, without control characters.
    pub domain: String,
    /// What is wrong with the row.
    pub reason: SkipReason,
}

/// A parsed list, in the order of its rows.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DomainList {
    /// The usable rows.
    pub blocks: Vec<DomainBlock>,
    /// The other rows.
    pub skipped: Vec<Skipped>,
    /// The titles of the columns that were not understood.
    pub ignored_columns: Vec<String>,
}

impl DomainList {
    fn push(&mut self, row: Result<DomainBlock, Skipped>) {
        match row {
            Ok(block) => self.blocks.push(block),
            Err(skipped) => self.skipped.push(skipped),
        }
    }

    /// Why the list is of no use, if it has rows and none is usable. An export without rules is a valid list.
    pub fn problem(&self) -> Option<String> {
        let Skipped { domain, reason } = self.skipped.first().filter(|_| self.blocks.is_empty())?;
        Some(format!("the list has no usable row. The first is \"{domain}\": {reason}"))
    }
}

/// Parses a list. A header may reorder or omit columns; other lines that start with `#` are comments.
pub fn parse(text: &str) -> DomainList {
    // A browser keeps the mark when it sends a file's text as a field.
    let text = text.trim_start_matches(BYTE_ORDER_MARK);
    if let Ok(Value::Array(items)) = serde_json::from_str(text) {
        return of_json(&items);
    }
    of_table(&spreadsheet::rows(text, |rows| of_table(rows).blocks.len()))
}

fn of_json(items: &[Value]) -> DomainList {
    let mut list = DomainList::default();
    for item in items {
        let cell = |name: &str| {
            let value = match name {
                "domain" if item.is_string() => item,
                "public_comment" => item.get(name).unwrap_or(&item["comment"]),
                _ => &item[name],
            };
            if value.is_null() { String::new() } else { value.as_str().map_or_else(|| value.to_string(), String::from) }
        };
        list.push(block(&StringRecord::from(COLUMNS.map(cell).to_vec()), &COLUMNS.map(title)));
    }
    list
}

fn of_table(rows: &[StringRecord]) -> DomainList {
    let known = COLUMNS.map(title);
    let mut list = DomainList::default();
    let mut header = None;
    for row in rows {
        let line = row.as_slice();
        // A file that joins several lists has further headers. One title is not enough for those.
        let titles_min = if header.is_none() && list.blocks.is_empty() { 1 } else { 2 };
        if is_header(row) && row.iter().filter(|cell| known.contains(&title(cell))).count() >= titles_min {
            let unknown = row.iter().filter(|cell| !cell.is_empty() && !known.contains(&title(cell)));
            list.ignored_columns = unknown.map(|cell| html::line(cell, DESCRIPTION_CHARS_MAX)).collect();
            header = Some(Vec::from_iter(row.iter().map(title)));
        } else if header.is_none() && list.blocks.is_empty() && is_title(row) {
            list.push(Err(Skipped { domain: html::line(line, DESCRIPTION_CHARS_MAX), reason: SkipReason::Title }));
        } else if !line.starts_with('#') {
            list.push(block(row, header.as_deref().unwrap_or(&known)));
        }
    }
    list
}

fn is_header(row: &StringRecord) -> bool {
    let is_severity = |cell: &str| !cell.is_empty() && severity(cell).is_some();
    row.iter().any(|cell| title(cell) == "domain") && !row.as_slice().contains('.') && !row.iter().any(is_severity)
}

fn severity(cell: &str) -> Option<Severity> {
    match cell.to_ascii_lowercase().as_str() {
        "suspend" | "" => Some(Severity::Suspend),
        "silence" | "limit" => Some(Severity::Silence),
        "noop" => Some(Severity::Noop),
        _ => None,
    }
}

fn is_title(row: &StringRecord) -> bool {
    let line = row.as_slice();
    row.get(0) == Some(line) && !line.contains(['.', ':']) && parse_domain(line).is_some()
}

fn block(row: &StringRecord, columns: &[String]) -> Result<DomainBlock, Skipped> {
    let cell = |name| {
        let name = title(name);
        columns.iter().zip(row).find(|(column, _)| **column == name).map_or("", |(_, cell)| cell)
    };
    let skipped = |reason| Skipped { domain: html::line(cell("domain"), DESCRIPTION_CHARS_MAX), reason };
    let flag = |name| spreadsheet::truth(cell(name)) == Some(true);
    // A rule covers its subdomains in any case. `*.org` may be an obfuscated `x.org`, and must not block all of `.org`.
    let parent = ["*.", "."].iter().find_map(|wildcard| cell("domain").strip_prefix(wildcard));
    let domain = parent.filter(|parent| parent.contains('.')).unwrap_or(cell("domain"));
    if domain.contains('*') {
        return Err(skipped(SkipReason::Obfuscated));
    }
    Ok(DomainBlock {
        // A site that has imported a header as a row exports a block of `domain`.
        domain: parse_domain(domain)
            .filter(|domain| domain != "domain")
            .ok_or_else(|| skipped(SkipReason::InvalidDomain))?,
        severity: severity(cell("severity")).ok_or_else(|| skipped(SkipReason::InvalidSeverity))?,
        reject_media: flag("reject_media"),
        reject_reports: flag("reject_reports"),
        public_comment: html::plain(cell("public_comment"), DESCRIPTION_CHARS_MAX),
        obfuscate: flag("obfuscate"),
    })
}

/// Writes a list as Mastodon exports it.
#[expect(clippy::expect_used, reason = "rows of equal length are written to memory, which cannot fail")]
pub fn write(blocks: &[DomainBlock]) -> String {
    let flag = |value| if value { "true" } else { "false" };
    let mut writer = csv::Writer::from_writer(Vec::new());
    writer.write_record(COLUMNS.map(|name| format!("#{name}"))).expect("the header is written");
    for DomainBlock { domain, severity, reject_media, reject_reports, public_comment, obfuscate } in blocks {
        let row =
            [domain, severity.as_str(), flag(*reject_media), flag(*reject_reports), public_comment, flag(*obfuscate)];
        writer.write_record(row).expect("the row is written");
    }
    String::from_utf8_lossy(&writer.into_inner().expect("the buffer is flushed")).into_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn summary(text: &str) -> Vec<(String, Severity)> {
        parse(text).blocks.into_iter().map(|block| (block.domain, block.severity)).collect()
    }

    #[test]
    fn an_export_round_trips() {
        let text = "#domain,#severity,#reject_media,#reject_reports,#public_comment,#obfuscate\n\
                    a.example,silence,true,false,\"spam, \"\"ads\"\"\nand more\",false\nb.example,noop,false,true,,true\n";
        let list = parse(text);
        assert_eq!(list.blocks[0].public_comment, "spam, \"ads\"\nand more");
        assert_eq!((write(&list.blocks).as_str(), list.skipped), (text, vec![]));
    }

    #[test]
    fn other_layouts_are_read() {
        let expected = [("a.example".into(), Severity::Suspend), ("b.example".into(), Severity::Silence)];
        assert_eq!(summary("\u{feff}A.example\r\n\r\n# a comment\r\n b.example ,silence,,,domain\r\n"), expected);
        assert_eq!(summary("\u{feff}severity,domain\nsuspend,a.example\nsilence,b.example"), expected);
    }

    #[test]
    fn a_block_of_the_word_domain_is_no_header() {
        let header = "#domain,#severity,#reject_media,#reject_reports,#public_comment,#obfuscate\n";
        let [a, b] = ["a", "b"].map(|name| format!("{name}.example,silence,true,false,loud,false\n"));
        for row in ["domain,suspend,false,false,,false\n", "domain\n"] {
            for parts in [[header, &a, row, &b], [header, row, &a, &b], ["", &a, row, &b]] {
                let list = parse(&parts.concat());
                assert_eq!(write(&list.blocks), [header, &a, &b].concat());
                assert_eq!((list.skipped.len(), list.ignored_columns.len()), (1, 0));
            }
        }
        assert_eq!(summary(&format!("{header}{a}severity,domain\nnoop,b.example"))[1].1, Severity::Noop);
    }

    #[test]
    fn unusable_rows_are_reported() {
        let list = parse("ba*.example\nnot a domain\nc.example,ban\nd.example");
        let reasons: Vec<_> = list.skipped.iter().map(|row| (row.domain.as_str(), row.reason)).collect();
        let expected = [
            ("ba*.example", SkipReason::Obfuscated),
            ("not a domain", SkipReason::InvalidDomain),
            ("c.example", SkipReason::InvalidSeverity),
        ];
        assert_eq!((reasons, list.blocks.len()), (expected.to_vec(), 1));
    }

    #[test]
    fn a_list_is_the_same_however_it_was_saved() {
        let expected = parse("ads.example,silence,true").blocks;
        for text in [
            "sep=;\n#domain;#severity;#reject_media\nads.example;silence;WAHR\n;;\n",
            "Online\n\nDomain\tSeverity\tReject media\nads.example\tSilence\tyes\n",
            "Online,,\n*.ads.example,limit,1",
            r#"[{"domain": "ads.example", "severity": "silence", "reject_media": true, "comment": null}]"#,
        ] {
            assert_eq!(parse(text).blocks, expected, "{text}");
        }
        assert_eq!(parse("domain,No pictures\na.example,true").ignored_columns, ["No pictures"]);
        for useless in ["*.org", "{\"domains\": 3}", "[7]", "<html>"] {
            assert!(parse(useless).problem().is_some(), "{useless}");
        }
    }
}
