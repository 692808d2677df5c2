//! Stores the verified activities that wait for a host, as replicated records. A long one takes several.

use std::collections::BTreeMap;

use super::site::{Site, known_elsewhere};
use crate::error::ApiResult;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_client::v2::delivery_model::DeferredPart;
use gaggle_client::v2::{Collection, Operation, RecordKey, Value, if_upgraded, key_of};

/// An activity that waits.
pub(super) struct Deferred {
    pub(super) arrived: Hlc,
    /// `None` if a part is missing, because storing or removing it is under way or was interrupted.
    pub(super) body: Option<Vec<u8>>,
    keys: Vec<UserId>,
}

impl Deferred {
    pub(super) async fn remove(self, site: &Site) -> ApiResult<()> {
        Ok(site.client.write_in_batches(self.keys.into_iter().map(|key| set(key, Value::Off)).collect()).await?)
    }
}

fn set(key: UserId, value: Value) -> Operation {
    Operation::set(Collection::Deferred, RecordKey::Id(key), value)
}

/// Stores an activity. If too many wait already, its server must retry.
pub(super) async fn store(site: &Site, body: &[u8]) -> ApiResult<()> {
    let (activity, parts) = (key_of(body), body.chunks(limits::DEFERRED_PART_BYTES));
    if site.client.records::<DeferredPart>().await?.len() + parts.len() > limits::DEFERRED_PARTS_MAX {
        return Err(known_elsewhere("post or account"));
    }
    for (index, bytes) in (0..).zip(parts) {
        let part = DeferredPart { activity, index, bytes: bytes.to_vec() };
        site.client.write_all(vec![set(key_of(format!("{activity} {index}")), Value::of(&part))]).await?;
    }
    Ok(())
}

/// All activities that wait, the oldest first.
pub(super) async fn all(site: &Site) -> ApiResult<Vec<Deferred>> {
    let mut activities = BTreeMap::<_, BTreeMap<_, _>>::new();
    for part in if_upgraded(site.client.records::<DeferredPart>().await)?.unwrap_or_default() {
        activities.entry(part.value.activity).or_default().insert(part.value.index, part);
    }
    let mut all = Vec::from_iter(activities.into_iter().map(|(hash, parts)| {
        let body = Vec::from_iter(parts.values().flat_map(|part| &part.value.bytes).copied());
        Deferred {
            arrived: parts.values().map(|part| part.written).max().unwrap_or(Hlc::ZERO),
            body: (key_of(&body) == hash).then_some(body),
            keys: parts.values().map(|part| part.key).collect(),
        }
    }));
    all.sort_by_key(|one| one.arrived);
    Ok(all)
}
