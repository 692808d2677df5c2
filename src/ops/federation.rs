//! Reads the state of federation, and changes the rules for domains.

use std::collections::BTreeMap;

use crate::error::Error;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::topology::shared::{Key, Layers, SettingError};
use gaggle_client::v2::admin_model::Event;
use gaggle_client::v2::federation_model::{DomainRule, FederationSite, Outgoing, Page, ServerStatus, Severity};
use gaggle_client::v2::{
    Client, Collection, DomainRules, Operation, RecordKey, Value, blocklist, key_of, operator_id, reads,
};
use gaggle_federation::domain_list::{self, DomainBlock};

/// The most characters in a rule's comment. Two such comments and a domain fit in a record.
pub const COMMENT_CHARS_MAX: usize = 400;
/// The rules of a block list that one command writes, with one entry in the audit log.
const BATCH: usize = limits::COMMAND_ITEMS_MAX / 2;

/// The notice that an operator sees when turning federation on.
pub fn disclosure(url: &str) -> String {
    format!(
        "federation is on: other servers will see the users' profiles and the posts written from now on, even if \
         anonymous clients may not read this site. Followers-only and direct posts go only to their audience's servers, \
         and earlier and local-only posts stay here. Other servers know the site as {url} for good: its domain cannot \
         be changed"
    )
}

/// The base of the site's URIs, once a gateway has pinned it. The same record holds the site's private key.
pub(crate) async fn pinned_url(client: &Client) -> Result<Option<String>, Error> {
    Ok(client.values::<FederationSite>().await?.pop().map(|site| site.url))
}

/// The domain in the site's handles, once a gateway has pinned it.
pub(crate) async fn pinned_handle_domain(client: &Client) -> Result<Option<String>, Error> {
    let site = client.values::<FederationSite>().await?.pop();
    Ok(site.map(|site| handle_domain(&site.url, site.handle_domain.as_deref())))
}

/// The domain in the handles of a site with this URL and this setting.
pub(crate) fn handle_domain(url: &str, setting: Option<&str>) -> String {
    setting.or(url.split('/').nth(2)).unwrap_or_default().to_owned()
}

/// Whether the site federates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum State {
    Off,
    /// It is turned on, but this cluster is a drill.
    Drill,
    /// It is turned on, but `web.url` is not the pinned URL.
    OtherUrl,
    /// It is turned on, and no gateway has set it up yet.
    Starting,
    Ready,
}

/// The state of federation.
#[derive(Debug)]
pub struct Status {
    pub state: State,
    pub pinned_url: Option<String>,
    /// The activities that are new.
    pub outbox: usize,
    /// The activities that wait for a retry to some server.
    pub delayed: usize,
    /// Sorted by origin.
    pub servers: Vec<ServerStatus>,
    pub rules: Rules,
}

impl Status {
    /// Reads the state. `client` must have an operator's key.
    pub async fn read(layers: &Layers, client: &Client) -> Result<Self, Error> {
        let settings = layers.resolve("").map_err(SettingError::from)?.settings;
        let pinned_url = pinned_url(client).await?;
        let mut is_federating = false;
        let mut outbox = 0;
        let mut delayed = 0;
        // A cluster without a pinned URL has never federated.
        if pinned_url.is_some() {
            is_federating =
                client.account_record(operator_id(), Collection::Federating, RecordKey::Own).await? == Value::On;
            outbox = count(client, reads::federation::outbox).await?;
            delayed = count(client, reads::federation::delayed).await?;
        }
        let state = match settings.federation {
            None => State::Off,
            Some(_) if settings.is_drill => State::Drill,
            Some(config) if pinned_url.as_ref().is_some_and(|pinned| *pinned != config.url) => State::OtherUrl,
            Some(_) if is_federating => State::Ready,
            Some(_) => State::Starting,
        };
        let mut servers = client.values::<ServerStatus>().await?;
        servers.sort_by(|one, other| one.origin.cmp(&other.origin));
        Ok(Self { state, pinned_url, outbox, delayed, servers, rules: Rules::read(layers, client).await? })
    }
}

async fn count(
    client: &Client,
    query: fn(Option<UserId>) -> reads::Read<reads::federation::Queue>,
) -> Result<usize, Error> {
    let mut count = 0;
    let mut after = None;
    loop {
        let page: Page<(UserId, Outgoing)> = client.read(query(after)).await?;
        count += page.items.len();
        after = page.next;
        if after.is_none() {
            return Ok(count);
        }
    }
}

/// The rules for domains, as they were read.
#[derive(Debug, Default)]
pub struct Rules {
    /// Those that admins and operators have made.
    pub by_domain: BTreeMap<String, DomainRule>,
    /// Those with the ones that subscribed lists cause.
    pub all: DomainRules,
    /// Whether only the allowed domains federate.
    pub is_allow_list: bool,
}

/// What the import of a block list did.
#[derive(Debug, Default)]
pub struct Imported {
    pub added: usize,
    pub changed: usize,
    pub unchanged: usize,
    /// The domain of each row that was not used, and the reason.
    pub skipped: Vec<(String, String)>,
    /// The domains that stay blocked more strictly than the list says, by their own rule or that of a parent.
    pub kept: Vec<String>,
    /// The titles of the columns that were not understood.
    pub ignored_columns: Vec<String>,
}

impl Rules {
    /// Reads the rules. `client` must have an operator's key.
    pub async fn read(layers: &Layers, client: &Client) -> Result<Self, Error> {
        let all = client.domain_rules(None).await?;
        let own = all.in_effect.iter().filter(|(_, caused)| caused.lists.is_empty());
        let by_domain = own.map(|(domain, caused)| (domain.clone(), caused.rule.clone())).collect();
        // The key counts even while federation is off, so that the list can be prepared.
        let mode = layers.shown(Key::find("federation.allow_list")?, &layers.resolve("").map_err(SettingError::from)?);
        Ok(Self { by_domain, all, is_allow_list: mode.is_some_and(|flag| flag == "true") })
    }

    /// The domain's rule with another severity. Its comments and its treatment of reports stay.
    pub fn with_severity(&self, domain: &str, severity: Severity) -> DomainRule {
        let kept =
            self.by_domain.get(domain).filter(|rule| rule.severity != Severity::Allow && severity != Severity::Allow);
        DomainRule {
            domain: domain.to_owned(),
            severity,
            rejects_media: false,
            rejects_reports: kept.is_some_and(|rule| rule.rejects_reports),
            public_comment: kept.map(|rule| rule.public_comment.clone()).unwrap_or_default(),
            private_comment: kept.map(|rule| rule.private_comment.clone()).unwrap_or_default(),
            is_obfuscated: kept.and_then(|rule| rule.is_obfuscated),
        }
    }

    /// The rule with which a domain federates fully; `None` if it does so without one.
    pub fn allowing(&self, domain: &str) -> Option<DomainRule> {
        let own = self.by_domain.get(domain).filter(|rule| rule.severity == Severity::Allow).cloned();
        // A list may name the domain now or later.
        let is_needed = self.is_allow_list
            || !self.all.lists.is_empty()
            || self.inherited(domain).is_some_and(|rule| rule.severity != Severity::Allow);
        own.or_else(|| is_needed.then(|| self.with_severity(domain, Severity::Allow)))
    }

    /// The rule that applies to a domain if it has none of its own: that of its host without the port, or of its nearest
    /// parent.
    pub fn inherited(&self, domain: &str) -> Option<&DomainRule> {
        DomainRule::covering(domain).filter(|name| *name != domain).find_map(|name| self.by_domain.get(name))
    }

    /// The rule in effect for a domain if it has this one of its own, or none.
    pub fn applied(&self, domain: &str, own: Option<&DomainRule>) -> Option<DomainRule> {
        let others = self.by_domain.values().filter(|rule| rule.domain != domain);
        let mut all = blocklist::in_effect(others.chain(own).cloned(), &self.all.rows);
        DomainRule::covering(domain).find_map(|name| all.remove(name)).map(|caused| caused.rule)
    }

    /// Stores or removes the rule of a domain. Returns whether that changed anything.
    pub async fn set(&self, client: &Client, domain: &str, rule: Option<&DomainRule>) -> Result<bool, Error> {
        let before = self.by_domain.get(domain);
        let kind = |rule: &DomainRule| if rule.severity == Severity::Allow { "allow" } else { "block" };
        let action = match (before.map(kind), rule.map(kind)) {
            (None, None) => return Ok(false),
            _ if before == rule => return Ok(false),
            (Some(old), Some(new)) if old == new => format!("update_domain_{new}"),
            (_, Some(new)) => format!("create_domain_{new}"),
            (Some(old), None) => format!("destroy_domain_{old}"),
        };
        self.check_capacity(usize::from(before.is_none()))?;
        Ok(client.moderate(vec![Event::new(&action).detail(domain)], vec![write(domain, rule)]).await?)
    }

    /// Adds the rules of a block list. It weakens none, and leaves allowed domains alone.
    pub async fn import(&self, client: &Client, list: &str) -> Result<Imported, Error> {
        let list = domain_list::parse(list);
        if let Some(problem) = list.problem() {
            return Err(Error::invalid(problem));
        }
        let skipped = list.skipped.into_iter().map(|row| (row.domain, row.reason.to_string())).collect();
        let mut imported = Imported { skipped, ignored_columns: list.ignored_columns, ..Imported::default() };
        let mut changes = Vec::new();
        let blocks: BTreeMap<&String, &DomainBlock> = list.blocks.iter().map(|block| (&block.domain, block)).collect();
        for (domain, block) in blocks {
            let before = self.by_domain.get(domain);
            if before.is_some_and(|rule| rule.severity == Severity::Allow) {
                imported.skipped.push((domain.clone(), "the domain is allowed".to_owned()));
                continue;
            }
            let rule = self.rule_of(block);
            let applied = before.or_else(|| self.inherited(domain));
            if applied.is_some_and(|applied| rule.is_milder_than(applied)) {
                imported.kept.push(domain.clone());
            }
            let Some(rule) = rule.imported_over(applied) else {
                imported.unchanged += 1;
                continue;
            };
            match before {
                Some(before) if *before == rule => imported.unchanged += 1,
                Some(_) => imported.changed += 1,
                None => imported.added += 1,
            }
            changes.extend((before != Some(&rule)).then_some(rule));
        }
        self.check_capacity(imported.added)?;
        for batch in changes.chunks(BATCH) {
            let domains = Vec::from_iter(batch.iter().map(|rule| rule.domain.as_str())).join(", ");
            let ops = batch.iter().map(|rule| write(&rule.domain, Some(rule))).collect();
            let stored = client.moderate(vec![Event::new("import_domain_blocks").detail(domains)], ops).await;
            stored.map_err(|error| Error::from(error).hint("run the same command again to continue"))?;
        }
        Ok(imported)
    }

    fn check_capacity(&self, added: usize) -> Result<(), Error> {
        let count = self.by_domain.len() + added;
        let max = limits::DOMAIN_RULES_MAX;
        if added > 0 && count > max {
            return Err(Error::invalid(format!(
                "this would make {count} rules, and the limit is {max}: nothing was changed"
            )));
        }
        Ok(())
    }

    fn rule_of(&self, block: &DomainBlock) -> DomainRule {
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
            ..self.with_severity(&block.domain, severity)
        }
    }
}

/// The operation that stores or removes the rule of a domain.
fn write(domain: &str, rule: Option<&DomainRule>) -> Operation {
    Operation::set(Collection::DomainRule, RecordKey::Id(key_of(domain)), rule.map_or(Value::Off, Value::of))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_domain_needs_an_allow_rule_only_below_a_block_or_in_allow_list_mode() {
        let mut rules = Rules::default();
        for (domain, severity) in [("spam.example", Severity::Suspend), ("good.spam.example", Severity::Allow)] {
            rules.by_domain.insert(domain.to_owned(), rules.with_severity(domain, severity));
        }
        let domains = ["spam.example", "spam.example:8443", "a.spam.example", "a.good.spam.example", "notspam.example"];
        assert_eq!(domains.map(|domain| rules.allowing(domain).is_some()), [false, true, true, false, false]);
        rules.is_allow_list = true;
        assert_eq!(domains.map(|domain| rules.allowing(domain).is_some()), [true; 5]);
    }
}
