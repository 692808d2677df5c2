//! Reads the text of a fetched list, so that a damaged one lifts no block.

use std::collections::{BTreeMap, BTreeSet};

use gaggle_base::limits;
use gaggle_federation::domain_list::{self, DomainBlock, SkipReason};

/// What a list says.
pub(super) struct Contents {
    /// Its readable rows, by domain.
    pub(super) blocks: BTreeMap<String, DomainBlock>,
    pub(super) unread: Unread,
}

/// The domains that the other rows of a list may stand for.
pub(super) struct Unread {
    named: BTreeSet<String>,
    /// With a `*` for each hidden character.
    obfuscated: Vec<String>,
}

impl Contents {
    /// An error page must not pass for a short list, because that would lift the other blocks.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        if text.trim_start().starts_with('<') {
            return Err("it is a web page: use the URL of the plain file".to_owned());
        }
        let mut list = domain_list::parse(text);
        // One word, such as "Unauthorized.", would be a valid domain.
        let words = list.blocks.extract_if(.., |block| !block.domain.contains('.')).count();
        let unreadable =
            list.skipped.iter().filter(|row| !matches!(row.reason, SkipReason::Obfuscated | SkipReason::Title));
        match (list.problem(), list.blocks.len()) {
            (Some(problem), _) => Err(problem),
            (None, 0) => Err("it is empty".to_owned()),
            (None, rows) if words + unreadable.count() >= rows => {
                Err("half of its rows or more are not domains".to_owned())
            }
            (None, rows) if rows > limits::DOMAIN_RULES_MAX => {
                Err(format!("it has {rows} rows, and the limit is {}", limits::DOMAIN_RULES_MAX))
            }
            (None, _) => Ok(Self {
                unread: Unread::of(text, &list.skipped),
                blocks: list.blocks.into_iter().map(|block| (block.domain.clone(), block)).collect(),
            }),
        }
    }
}

impl Unread {
    fn of(text: &str, skipped: &[domain_list::Skipped]) -> Self {
        // After a quotation mark that is not closed, the following rows are read as one comment.
        let first_domains = text
            .lines()
            .filter(|line| !line.starts_with('#'))
            .filter_map(|line| line.split([',', ';', '\t', '|']).find(|cell| cell.contains('.')));
        let cells = skipped.iter().map(|row| row.domain.as_str()).chain(first_domains);
        let named = BTreeSet::from_iter(cells.map(|cell| cell.trim_matches([' ', '"']).to_ascii_lowercase()));
        let obfuscated =
            named.iter().filter(|name| name.contains('*')).take(limits::DOMAIN_RULES_MAX).cloned().collect();
        Self { named, obfuscated }
    }

    pub(super) fn contains(&self, domain: &str) -> bool {
        let hides = |pattern: &String| {
            pattern.len() == domain.len()
                && pattern.bytes().zip(domain.bytes()).all(|(shown, real)| shown == real || shown == b'*')
        };
        let is_named = ["", ".", "*."].iter().any(|wildcard| self.named.contains(&format!("{wildcard}{domain}")));
        is_named || self.obfuscated.iter().any(hides)
    }
}
