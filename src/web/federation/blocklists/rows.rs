//! Stores the rows of a list, and holds back those that would cut follows.

use std::collections::BTreeMap;

use super::contents::Contents;
use gaggle_base::id::UserId;
use gaggle_client::ClientError;
use gaggle_client::v2::admin_model::Event;
use gaggle_client::v2::blocklist::{Blocklist, ListedBlock};
use gaggle_client::v2::federation_model::{DomainRule, Severity};
use gaggle_client::v2::{Client, Collection, Operation, RecordKey, Value, reads};
use gaggle_federation::domain_list::{self, DomainBlock};

/// The most characters of a row's comment that are kept.
const COMMENT_CHARS_MAX: usize = 200;

/// What a fetch has changed.
#[derive(Debug, Default, serde::Serialize)]
pub struct Changes {
    pub added: usize,
    pub changed: usize,
    pub removed: usize,
}

/// The stored rows of a list by domain, also those of a subscription that was interrupted.
async fn stored(operator: &Client, list: UserId) -> Result<BTreeMap<String, ListedBlock>, ClientError> {
    let rows = operator.values::<ListedBlock>().await?.into_iter().filter(|row| row.list == list);
    Ok(rows.map(|row| (row.rule.domain.clone(), row)).collect())
}

fn rule_of(block: &DomainBlock) -> DomainRule {
    let severity = match block.severity {
        domain_list::Severity::Noop => Severity::Noop,
        domain_list::Severity::Silence => Severity::Silence,
        domain_list::Severity::Suspend => Severity::Suspend,
    };
    DomainRule {
        rejects_media: block.reject_media,
        rejects_reports: block.reject_reports,
        public_comment: block.public_comment.chars().take(COMMENT_CHARS_MAX).collect(),
        is_obfuscated: block.obfuscate.then_some(true),
        ..DomainRule::new(block.domain.clone(), severity)
    }
}

fn write(row: &ListedBlock, value: Value) -> Operation {
    Operation::set(Collection::ListedBlock, RecordKey::Id(row.key()), value)
}

pub(super) async fn remove(operator: &Client, list: UserId) -> Result<(), ClientError> {
    operator.write_in_batches(stored(operator, list).await?.values().map(|row| write(row, Value::Off)).collect()).await
}

/// Makes these the rows of a list, and then stores the list itself. A row that has become unreadable stays as it was.
pub(super) async fn replace(
    operator: &Client,
    list: Blocklist,
    Contents { blocks, unread }: Contents,
    event: Option<Event>,
) -> Result<Changes, ClientError> {
    let rules = operator.domain_rules(None).await?;
    let mut before = stored(operator, list.key()).await?;
    // An admin's milder rule may be removed at any time, so it spares no row its hold.
    let is_suspended = |domain: &str| {
        let applied = DomainRule::covering(domain).find_map(|name| rules.in_effect.get(name));
        applied.is_some_and(|applied| applied.rule.severity == Severity::Suspend)
    };
    let is_new_suspension = |rule: &DomainRule| rule.severity == Severity::Suspend && !is_suspended(&rule.domain);
    let listed = Vec::from_iter(blocks.into_values().map(|block| rule_of(&block)));
    let follows = follows_by_domain(operator, listed.iter().filter(|rule| is_new_suspension(rule))).await?;

    let mut changes = Changes::default();
    let mut ops = Vec::new();
    let mut domains = listed.len();
    for mut rule in listed {
        let earlier = before.remove(&rule.domain);
        let held_follows = follows.get(&rule.domain).copied();
        if held_follows.is_some() {
            let earlier =
                earlier.as_ref().map(|row| row.rule.clone()).filter(|rule| rule.severity != Severity::Suspend);
            rule = earlier.unwrap_or_else(|| DomainRule::new(rule.domain, Severity::Noop));
        }
        let row = ListedBlock { list: list.key(), rule, held_follows };
        changes.added += usize::from(earlier.is_none());
        changes.changed += usize::from(earlier.as_ref().is_some_and(|earlier| earlier.rule != row.rule));
        ops.extend((earlier.as_ref() != Some(&row)).then(|| write(&row, Value::of(&row))));
    }
    domains += before.extract_if(.., |domain, _| unread.contains(domain)).count();
    changes.removed = before.len();
    ops.extend(before.values().map(|row| write(row, Value::Off)));
    operator.write_in_batches(ops).await?;

    let Changes { added, changed, removed } = changes;
    let update =
        || Event::new("update_blocklist").detail(format!("{}: +{added}, ~{changed}, -{removed}", list.label()));
    let event = event.or_else(|| (added + changed + removed > 0).then(update));
    let list = Blocklist { fetched: operator.cluster_time(), domains, failure: None, ..list };
    let op = Operation::set(Collection::Blocklist, RecordKey::Id(list.key()), Value::of(&list));
    operator.moderate(Vec::from_iter(event), vec![op]).await?;
    Ok(changes)
}

/// The number of follows that each of these rules would cut, if it would cut any.
async fn follows_by_domain<'a>(
    operator: &Client,
    rules: impl Iterator<Item = &'a DomainRule>,
) -> Result<BTreeMap<String, u64>, ClientError> {
    let mut accounts = BTreeMap::from_iter(rules.map(|rule| (rule.domain.as_str(), Vec::new())));
    let mut after = None;
    while !accounts.is_empty() {
        let page = operator.read(reads::federation::remote_accounts(after)).await?;
        for account in &page.items {
            let domains = account.uri.split('/').nth(2).into_iter().chain(account.handle.rsplit('@').next());
            for name in domains.flat_map(DomainRule::covering) {
                if let Some(covered) = accounts.get_mut(name).filter(|covered| covered.last() != Some(&account.user)) {
                    covered.push(account.user);
                }
            }
        }
        let Some(next) = page.next else { break };
        after = Some(next);
    }

    let mut found = BTreeMap::new();
    for (domain, covered) in accounts {
        let counts = operator.count_follows(&covered).await?;
        found.extend(
            Some(counts.following + counts.followers).filter(|sum| *sum > 0).map(|sum| (domain.to_owned(), sum)),
        );
    }
    Ok(found)
}
