//! Reads the rules for domains, with the lists that cause some of them. Only for operators and processes of the cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::capability;
use gaggle_base::id::UserId;
use gaggle_protocol::model::blocklist::{Blocklist, CausedRule, ListedBlock, in_effect, is_decided};
use gaggle_protocol::model::federation::DomainRule;
use gaggle_protocol::model::record::Stored;

/// The rules in effect, and the subscribed lists.
#[derive(Debug, Default)]
pub struct DomainRules {
    /// The rules by domain.
    pub in_effect: BTreeMap<String, CausedRule>,
    /// The subscriptions.
    pub lists: Vec<Stored<Blocklist>>,
    /// Their rows.
    pub rows: Arc<[ListedBlock]>,
}

impl DomainRules {
    /// The subscription with this key.
    pub fn list(&self, key: UserId) -> Option<&Stored<Blocklist>> {
        self.lists.iter().find(|list| list.key == key)
    }

    /// The URLs of the lists that cause a domain's rule.
    pub fn sources(&self, domain: &str) -> Vec<&str> {
        let keys = self.in_effect.get(domain).into_iter().flat_map(|caused| &caused.lists);
        keys.filter_map(|key| Some(self.list(*key)?.value.url.as_str())).collect()
    }

    /// The domains whose suspension by a list waits for an admin, with the follows that each would cut.
    pub fn held(&self, list: UserId) -> BTreeMap<&str, u64> {
        let rows = self.rows.iter().filter(|row| row.list == list);
        let held = rows.filter_map(|row| Some((row.rule.domain.as_str(), row.held_follows?)));
        held.filter(|(domain, _)| !is_decided(&self.in_effect, domain)).collect()
    }
}

#[doc(hidden)]
impl Client {
    /// The subscribed lists.
    pub async fn blocklists(&self) -> Result<Vec<Stored<Blocklist>>, ClientError> {
        if self.supports(capability::BLOCKLISTS).await? { self.records().await } else { Ok(Vec::new()) }
    }

    /// The rules for domains. The rows of lists are taken from an `earlier` result if no list has changed since.
    pub async fn domain_rules(&self, earlier: Option<&DomainRules>) -> Result<DomainRules, ClientError> {
        let lists = self.blocklists().await?;
        let is_subscribed = |row: &ListedBlock| lists.iter().any(|list| list.key == row.list);
        let rows = match earlier.filter(|earlier| earlier.lists == lists) {
            Some(earlier) => Arc::clone(&earlier.rows),
            None if lists.is_empty() => Arc::default(),
            None => self.values::<ListedBlock>().await?.into_iter().filter(is_subscribed).collect(),
        };
        Ok(DomainRules { in_effect: in_effect(self.values::<DomainRule>().await?, &rows), lists, rows })
    }
}
