//! Subscriptions to lists of blocked domains.
//!
//! A list's rows are stored apart from the rules that admins have made, so no fetch can overwrite one of those, not even on
//! the other side of a partition. [`in_effect`] combines both.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};

use super::federation::{DomainRule, Severity};
use super::key::key_of;
use gaggle_base::id::UserId;
use gaggle_base::time::Wall;

/// A subscription. It is written after its rows, so that a reader of the rows need only watch this record.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Blocklist {
    #[n(0)]
    pub url: String,
    /// The admin who has chosen it; `None` for an operator, who may choose a private address.
    #[n(1)]
    pub admin: Option<UserId>,
    /// When it was last fetched with success.
    #[n(2)]
    pub fetched: Wall,
    /// The number of its rows.
    #[n(3)]
    pub domains: usize,
    /// When and why a later attempt has failed.
    #[n(4)]
    pub failure: Option<(Wall, String)>,
    #[n(5)]
    pub subscribed: Wall,
}

impl Blocklist {
    /// The key of its record.
    pub fn key(&self) -> UserId {
        key_of(&self.url)
    }

    /// Its URL without the query, which may hold a token.
    pub fn label(&self) -> &str {
        self.url.split('?').next().unwrap_or_default()
    }
}

/// A row of a list.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct ListedBlock {
    /// The key of its list.
    #[n(0)]
    pub list: UserId,
    /// What applies. While the row is held, that is what the list said before, if anything.
    #[n(1)]
    pub rule: DomainRule,
    /// The number of follows that the list's suspension would cut, if it therefore waits for an admin.
    #[n(2)]
    pub held_follows: Option<u64>,
}

impl ListedBlock {
    /// The key of its record.
    pub fn key(&self) -> UserId {
        key_of(format!("{} {}", self.list, self.rule.domain))
    }

    fn has_effect(&self) -> bool {
        self.rule.severity > Severity::Noop || self.rule.rejects_media || self.rule.rejects_reports
    }
}

/// A rule, and what causes it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CausedRule {
    pub rule: DomainRule,
    /// The keys of the lists that have its domain. If there are none, an admin has made it.
    pub lists: Vec<UserId>,
}

/// The rules in effect, by domain. An admin's rule replaces what lists say of its domain, and an allowed domain keeps its
/// subdomains too. Of several lists, the strictest counts.
pub fn in_effect(own: impl IntoIterator<Item = DomainRule>, listed: &[ListedBlock]) -> BTreeMap<String, CausedRule> {
    let of_admin = |rule: DomainRule| (rule.domain.clone(), CausedRule { rule, lists: Vec::new() });
    let mut rules = BTreeMap::from_iter(own.into_iter().map(of_admin));

    let mut rows = Vec::from_iter(listed.iter().filter(|row| row.has_effect()));
    // A parent has a shorter name, and its measures pass on to its subdomains.
    rows.sort_by_key(|row| row.rule.domain.len());
    for ListedBlock { list, rule, .. } in rows {
        let applied = DomainRule::covering(&rule.domain).find_map(|name| rules.get(name));
        let same = applied.filter(|applied| applied.rule.domain == rule.domain);
        if same.is_some_and(|same| same.lists.is_empty())
            || applied.is_some_and(|one| one.rule.severity == Severity::Allow)
        {
            continue;
        }
        let lists = same.iter().flat_map(|same| &same.lists).chain([list]).copied().collect();
        if let Some(rule) = rule.clone().imported_over(applied.map(|applied| &applied.rule)) {
            rules.insert(rule.domain.clone(), CausedRule { rule, lists });
        }
    }
    rules
}

/// Whether a list's suspension of a domain needs no decision, given the rules in effect.
pub fn is_decided(rules: &BTreeMap<String, CausedRule>, domain: &str) -> bool {
    DomainRule::covering(domain).find_map(|name| rules.get(name)).is_some_and(|CausedRule { rule, lists }| {
        matches!(rule.severity, Severity::Allow | Severity::Suspend) || (lists.is_empty() && rule.domain == domain)
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use Severity::{Allow, Noop, Silence, Suspend};

    fn severity_of(domain: &str, own: &[(&str, Severity)], listed: &[(&str, Severity)]) -> Option<Severity> {
        let rule = |(domain, severity): &(&str, Severity)| DomainRule::new((*domain).to_owned(), *severity);
        let row = |(list, one)| ListedBlock { list: UserId([list; 16]), rule: rule(one), held_follows: None };
        let rules = in_effect(own.iter().map(rule), &Vec::from_iter((0..).zip(listed).map(row)));
        DomainRule::covering(domain).find_map(|name| rules.get(name)).map(|found| found.rule.severity)
    }

    #[test]
    fn an_admin_wins_over_lists_and_the_strictest_list_over_others() {
        let [parent, child] = ["far.test", "a.far.test"];
        for (own, listed, expected) in [
            (&[][..], &[(child, Silence), (child, Suspend), (child, Silence)][..], Some(Suspend)),
            (&[], &[(child, Silence), (parent, Suspend)], Some(Suspend)),
            (&[], &[(child, Noop)], None),
            (&[(child, Silence)], &[(child, Suspend)], Some(Silence)),
            (&[(child, Allow)], &[(parent, Suspend)], Some(Allow)),
            (&[(parent, Allow)], &[(child, Suspend)], Some(Allow)),
            (&[(parent, Suspend)], &[(child, Silence)], Some(Suspend)),
            (&[(parent, Silence)], &[(child, Suspend)], Some(Suspend)),
        ] {
            assert_eq!(severity_of(child, own, listed), expected, "{own:?} {listed:?}");
        }
    }
}
