//! Lists of blocked domains, in Mastodon's CSV format or with one domain per line.

use csv::{ReaderBuilder, StringRecord, Trim};

use crate::discovery::parse_domain;
use crate::html;
use crate::limits::DESCRIPTION_CHARS_MAX;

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
}

/// Parses a list. A header may reorder or omit columns; other lines that start with `#` are comments.
pub fn parse(bytes: &[u8]) -> DomainList {
    let text = String::from_utf8_lossy(bytes);
    let mut reader =
        ReaderBuilder::new().has_headers(false).flexible(true).trim(Trim::All).from_reader(text.as_bytes());
    let (mut list, mut columns) = (DomainList::default(), COLUMNS.map(String::from).to_vec());
    // With valid UTF-8 in memory and rows of any length, the reader has no errors.
    for row in reader.records().flatten() {
        let names: Vec<String> = row.iter().map(|name| name.trim_start_matches('#').to_ascii_lowercase()).collect();
        if list.blocks.is_empty() && names.iter().any(|name| name == "domain") && !names[0].contains('.') {
            columns = names;
        } else if !row.as_slice().is_empty() && !row.as_slice().starts_with('#') {
            match block(&row, &columns) {
                Ok(block) => list.blocks.push(block),
                Err(skipped) => list.skipped.push(skipped),
            }
        }
    }
    list
}

fn block(row: &StringRecord, columns: &[String]) -> Result<DomainBlock, Skipped> {
    let cell = |name| columns.iter().zip(row).find(|(column, _)| *column == name).map_or("", |(_, cell)| cell);
    let flag = |name| matches!(cell(name).to_ascii_lowercase().as_str(), "true" | "t" | "yes" | "1");
    let skipped = |reason| Skipped { domain: html::line(cell("domain"), DESCRIPTION_CHARS_MAX), reason };
    if cell("domain").contains('*') {
        return Err(skipped(SkipReason::Obfuscated));
    }
    Ok(DomainBlock {
        domain: parse_domain(cell("domain")).ok_or_else(|| skipped(SkipReason::InvalidDomain))?,
        severity: match cell("severity").to_ascii_lowercase().as_str() {
            "suspend" | "" => Severity::Suspend,
            "silence" | "limit" => Severity::Silence,
            "noop" => Severity::Noop,
            _ => return Err(skipped(SkipReason::InvalidSeverity)),
        },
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
        parse(text.as_bytes()).blocks.into_iter().map(|block| (block.domain, block.severity)).collect()
    }

    #[test]
    fn an_export_round_trips() {
        let text = "#domain,#severity,#reject_media,#reject_reports,#public_comment,#obfuscate\n\
                    a.example,silence,true,false,\"spam, \"\"ads\"\"\nand more\",false\nb.example,noop,false,true,,true\n";
        let list = parse(text.as_bytes());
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
    fn unusable_rows_are_reported() {
        let list = parse(b"ba*.example\nnot a domain\nc.example,ban\nd.example");
        let reasons: Vec<_> = list.skipped.iter().map(|row| (row.domain.as_str(), row.reason)).collect();
        let expected = [
            ("ba*.example", SkipReason::Obfuscated),
            ("not a domain", SkipReason::InvalidDomain),
            ("c.example", SkipReason::InvalidSeverity),
        ];
        assert_eq!((reasons, list.blocks.len()), (expected.to_vec(), 1));
    }
}
