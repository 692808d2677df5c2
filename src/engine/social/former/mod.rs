//! The identities and aliases of a site that has [taken a server over](gaggle_protocol::model::former).

use crate::replica::fork::Conflict;
use crate::replica::keys::Timestamp;
use crate::replica::requests::RequestRow;
use crate::replica::rows::Rows;
use crate::social::dates;
use crate::social::declaration::prelude::*;
use crate::social::tables::{posts, remote};
use gaggle_base::id::RequestId;
use gaggle_protocol::model::former::{FormerAccount, FormerKey, Takeover};
use gaggle_protocol::model::payload::{Kind, Payload};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::operator_id;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::takeover::{FormerRequest, is_replaceable};

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(
        Collection::FormerAccount,
        Id,
        typed::<FormerAccount>(),
        Operators,
        Cluster,
        Always("other servers need it to verify the deletion"),
    )
    .flags(&[ConfiguresHosts]),
    declare(
        Collection::FormerKey,
        Id,
        typed::<FormerKey>(),
        Operators,
        Cluster,
        Always("other servers need it to verify the deletion"),
    )
    .flags(&[ConfiguresHosts]),
    declare(
        Collection::Alias,
        Id,
        typed::<String>(),
        Operators,
        Cluster,
        Always("other servers need it to verify the deletion"),
    )
    .flags(&[ConfiguresHosts]),
];

/// The text of the alias with this key. That of a post is its timestamp, which is its id in the API.
pub(crate) fn alias(rows: &dyn Rows, key: UserId) -> Option<String> {
    let stored = remote::value(rows, operator_id(), Collection::Alias, &RecordKey::Id(key)).get();
    stored.or_else(|| Some(remote::item_by_key(rows, key)?.timestamp.hlc.0.to_string()))
}

/// Whether a takeover has begun and not finished. A job would then act on a part of the data.
pub fn is_unfinished(rows: &dyn Rows) -> bool {
    remote::site(rows).and_then(|site| site.takeover).is_some_and(|takeover| takeover.finished.is_none())
}

/// Tells the writes of a site's takeover from later ones. A host may receive them long after the takeover has finished.
pub(crate) struct Era(Takeover);

impl Era {
    /// `None` on a site that has taken nothing over.
    pub(crate) fn load(rows: &dyn Rows) -> Option<Self> {
        remote::site(rows)?.takeover.map(Self)
    }

    /// Whether the takeover has written the record or the registration with this id and timestamp.
    pub(crate) fn has(&self, rows: &dyn Rows, id: &RequestId, at: Timestamp) -> bool {
        is_replaceable(id) || self.0.finished.is_none_or(|end| dates::of(rows, at.hlc) <= end)
    }
}

/// Removes the takeover's writes from those that a merge must check. They have old dates and arrive in any order, so they
/// look like concurrent writes. But the former server has decided on them, and told other servers.
pub(crate) fn spare(rows: &dyn Rows, conflicts: &mut Vec<Conflict>) {
    let Some(era) = conflicts.first().and_then(|_| Era::load(rows)) else { return };
    conflicts.retain(|one| {
        let row = RequestRow::<Payload>::get(rows, one.user, &one.request);
        let Some((kind, at)) = row.and_then(|row| Some((row.kind, row.entries.first()?.timestamp()))) else {
            return false;
        };
        // A remote post that arrives later has an old date too.
        (kind == Kind::Post && era.0.finished.is_some()) || !era.has(rows, &one.request, at)
    });
}

/// Rejects a batch unless its pass is the latest one of an unfinished takeover.
pub(crate) fn check_pass(rows: &dyn Rows, pass: UserId) -> Result<(), Refusal> {
    match remote::site(rows).and_then(|site| site.takeover) {
        Some(takeover) if takeover.pass == pass && takeover.finished.is_none() => Ok(()),
        Some(_) | None => Err(bad_request("this pass of the takeover is not the latest one")),
    }
}

/// Fails unless the tables show the post or the record of an accepted request.
pub(crate) fn check_effect(rows: &dyn Rows, FormerRequest { key, id, op }: &FormerRequest) -> Result<(), Refusal> {
    let user = UserId::of(key);
    let is_shown = if matches!(op, Operation::Post(_)) {
        posts::find(rows, &PostId { author: user, request: id.clone() }).is_some()
    } else {
        let row = RequestRow::<Payload>::get(rows, user, id).filter(|row| row.kind == Kind::Record);
        row.is_none_or(|row| row.with_payload(rows, user).payload.is_some())
    };
    if is_shown { Ok(()) } else { Err(bad_request(format!("the cluster has accepted {id}, but does not show it"))) }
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
