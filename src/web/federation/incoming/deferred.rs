//! Stores the verified activities that wait for a host, as replicated records. A long one takes several.

use std::collections::BTreeMap;

use tokio::time::Instant;

use crate::error::ApiResult;
use crate::federation::accounts::Remote;
use crate::federation::site::Site;
use crate::server::quotas::deferred_quota::{Intent, Usage};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_client::v2::delivery_model::{DeferredActivity, DeferredPart};
use gaggle_client::v2::{Collection, Operation, RecordKey, Value, key_of};
use gaggle_client::{LocalStatus, Reached};
use gaggle_federation::{Activity, Document, Kind};
use gaggle_protocol::model::tagged;
use gaggle_protocol::wire::health::DEFERRED_OVERFLOW;

/// The gauge of the activities that a gateway has deferred. It saves the gateway that replays them from polling the store.
pub(crate) const ADDED: &str = "deferred_added";

/// An activity that waits.
pub(crate) struct Deferred {
    pub(crate) arrived: Hlc,
    /// `None` if a part is missing, because storing or removing it is under way or was interrupted.
    pub(crate) content: Option<DeferredActivity>,
    pub(crate) keys: Vec<UserId>,
}

fn set(key: UserId, value: Value) -> Operation {
    Operation::set(Collection::Deferred, RecordKey::Id(key), value)
}

pub(crate) async fn remove(site: &Site, keys: Vec<UserId>) -> ApiResult<()> {
    Ok(site.client.write_in_batches(keys.into_iter().map(|key| set(key, Value::Off)).collect()).await?)
}

/// Stores an activity for the missing hosts. Returns `false` if its sender has no space left.
pub(crate) async fn try_store(
    site: &Site,
    signer: &Remote,
    activity: &Activity,
    document: &[u8],
    reached: &Reached,
) -> ApiResult<bool> {
    let uri = &signer.actor.uri;
    let hosts = reached.missing().map(|host| host.to_string()).collect();
    let body = tagged::encode(&DeferredActivity { signer: uri.clone(), hosts, document: document.to_vec() });
    let intent = if matches!(activity.kind, Kind::Undo(_) | Kind::Delete(_)) { Intent::Retract } else { Intent::Add };
    if !try_reserve(site, uri, document.len(), intent).await? {
        LocalStatus::get().count(DEFERRED_OVERFLOW);
        return Ok(false);
    }
    let activity = key_of(&body);
    for (index, bytes) in (0..).zip(body.chunks(limits::DEFERRED_PART_BYTES)) {
        let part = DeferredPart { activity, index, bytes: bytes.to_vec() };
        site.client.write_all(vec![set(key_of(format!("{activity} {index}")), Value::of(&part))]).await?;
    }
    LocalStatus::get().count(ADDED);
    Ok(true)
}

/// Takes space in the queue. Between two reads of it, each gateway knows only its own additions.
async fn try_reserve(site: &Site, signer: &str, bytes: usize, intent: Intent) -> ApiResult<bool> {
    let mut known = site.federation.deferred.lock().await;
    let current = match known.take().filter(|(read_at, usage)| read_at.elapsed() < usage.lifetime()) {
        Some(current) => current,
        None => (Instant::now(), usage(&all(site).await?)),
    };
    let (_, usage) = known.insert(current);
    Ok(usage.has_space(signer, bytes, intent).then(|| usage.add(signer, bytes)).is_some())
}

pub(crate) fn usage(waiting: &[Deferred]) -> Usage {
    let mut usage = Usage::default();
    for Deferred { content, keys, .. } in waiting {
        match content {
            Some(content) => usage.add(&content.signer, content.document.len()),
            None => usage.add("", keys.len() * limits::DEFERRED_PART_BYTES),
        }
    }
    usage
}

/// All activities that wait, the oldest first.
pub(crate) async fn all(site: &Site) -> ApiResult<Vec<Deferred>> {
    let mut parts = site.client.records::<DeferredPart>().await?;
    parts.sort_by_key(|part| part.value.index);
    let mut activities = BTreeMap::<UserId, (Hlc, Vec<u8>, Vec<UserId>)>::new();
    for part in parts {
        let (arrived, body, keys) = activities.entry(part.value.activity).or_default();
        *arrived = part.written.max(*arrived);
        body.extend(part.value.bytes);
        keys.push(part.key);
    }
    let mut all = Vec::from_iter(activities.into_iter().map(|(hash, (arrived, body, keys))| Deferred {
        arrived,
        content: (key_of(&body) == hash).then_some(body).and_then(decode),
        keys,
    }));
    all.sort_by_key(|one| one.arrived);
    Ok(all)
}

/// Version 14 stores a bare document, which its actor has signed, and which names no hosts.
fn decode(body: Vec<u8>) -> Option<DeferredActivity> {
    // JSON is never a CBOR map, so no sender can pass a document off as the newer form.
    tagged::decode(&body).ok().or_else(|| {
        let Ok(Document::Activity(activity)) = gaggle_federation::parse(&body) else { return None };
        Some(DeferredActivity { signer: activity.actor.to_string(), hosts: Vec::new(), document: body })
    })
}
