//! The identities and aliases of a site that has [taken a server over](gaggle_protocol::model::former).

use crate::replica::rows::Rows;
use crate::social::declaration::prelude::*;
use crate::social::tables::remote;
use gaggle_protocol::model::former::{FormerAccount, FormerKey, Takeover};
use gaggle_protocol::model::record::operator_id;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::FormerAccount, Id, typed::<FormerAccount>(), Operators, Cluster).flags(&[ConfiguresHosts]),
    declare(Collection::FormerKey, Id, typed::<FormerKey>(), Operators, Cluster).flags(&[ConfiguresHosts]),
    declare(Collection::Alias, Id, typed::<String>(), Operators, Cluster).flags(&[ConfiguresHosts]),
];

/// The text of the alias with this key. That of a post is its timestamp, which is its id in the API.
pub(crate) fn alias(rows: &dyn Rows, key: UserId) -> Option<String> {
    let stored = remote::value(rows, operator_id(), Collection::Alias, &RecordKey::Id(key)).get();
    stored.or_else(|| Some(remote::item_by_key(rows, key)?.timestamp.hlc.0.to_string()))
}

/// Whether a takeover has begun and not finished. A job would then act on a part of the data.
pub(crate) fn is_unfinished(rows: &dyn Rows) -> bool {
    remote::site(rows).and_then(|site| site.takeover).is_some_and(|takeover| takeover.finished.is_none())
}

/// Rejects a second takeover, which a command that was paused may try after another one has begun.
pub(crate) fn check_progress(rows: &dyn Rows, next: &Takeover) -> Result<(), Refusal> {
    match remote::site(rows).and_then(|site| site.takeover) {
        Some(stored) if stored.finished.is_some() || stored.began != next.began => {
            Err(bad_request("another run has begun a takeover"))
        }
        Some(_) | None => Ok(()),
    }
}

#[cfg(test)]
mod tests;
