//! Passes a remote author's reply, edit or delete on, byte for byte, so that its embedded signature stays valid.
//!
//! The engine decides who gets it. Nothing circulates, because only what its author has delivered here is forwarded, and
//! each version of a post only once.

use minicbor::bytes::ByteVec;

use super::accounts::Remote;
use super::site::Site;
use crate::error::ApiResult;
use crate::server::federation::Work;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_client::v2::federation_model::{self, Forward, Outgoing, remote_post_id};
use gaggle_client::v2::{Collection, Operation, RecordKey, Value, key_of, reads};
use gaggle_federation::{Activity, Document, Kind, Note, authority};
use gaggle_protocol::model::record::operator_id;

/// Queues an activity that has just been applied, if others need it. After an error its sender repeats both steps.
pub(super) async fn queue(site: &Site, sender: &Remote, activity: &Activity, body: &[u8]) -> ApiResult<()> {
    if !activity.is_signed || body.len() > limits::FORWARDED_BYTES_MAX {
        return Ok(());
    }
    let Some((forward, note)) = subject(site, sender, activity) else { return Ok(()) };
    if !forward.is_delete && site.check(&activity.actor).is_err() {
        return Ok(());
    }

    let Some(signer) = site.client.read(reads::federation::forwarder(forward.clone())).await? else { return Ok(()) };
    if let Some(note) = note {
        // A repeat with another text is not stored.
        let stored = site.client.federated_post(UserId::NOBODY, forward.post.clone()).await?;
        if !stored.is_some_and(|post| post.details.remote().is_some_and(|own| own.html.starts_with(&note.html))) {
            return Ok(());
        }
    }
    if !take_budget(site, activity, &forward) {
        return Ok(());
    }
    let hash = key_of(body);
    let mut keys = Vec::new();
    for bytes in body.chunks(limits::REMOTE_PART_BYTES) {
        let key = key_of(format!("{hash} {}", keys.len()));
        site.client.write_all(vec![put(key, bytes)]).await?;
        keys.push(key);
    }
    let marker = put(forward.marker(), &[]);
    let mut outgoing =
        Outgoing::new(signer, federation_model::Activity::Forward(forward, keys), Vec::new(), site.now());
    outgoing.to_followers = true;
    let queued = Operation::set(Collection::Outbox, RecordKey::Id(outgoing.repair_key()), Value::of(&outgoing));
    Ok(site.client.write_all(vec![queued, marker]).await?)
}

/// What an activity does, and the post that it holds, if it is of a kind that is forwarded.
fn subject<'a>(site: &Site, sender: &Remote, activity: &'a Activity) -> Option<(Forward, Option<&'a Note>)> {
    if let Kind::Delete(uri) = &activity.kind {
        return Some((
            Forward { post: remote_post_id(sender.user, uri.as_str()), is_delete: true, updated: None },
            None,
        ));
    }
    let (Kind::Create(object) | Kind::Update(object)) = &activity.kind else { return None };
    let Document::Object(note) = activity.trusted(object)? else { return None };
    let is_needed = match matches!(activity.kind, Kind::Update(_)) {
        true => note.updated.is_some(),
        false => note.in_reply_to.as_ref().is_some_and(|parent| site.is_local(parent)),
    };
    let post = remote_post_id(sender.user, note.id.as_str());
    let forward = Forward { post, is_delete: false, updated: note.updated.map(Wall) };
    (is_needed && note.public != gaggle_federation::PublicIn::Neither).then_some((forward, Some(note)))
}

/// Counts an activity against the budgets of its sender. New posts cannot use up that of the deletes.
fn take_budget(site: &Site, activity: &Activity, forward: &Forward) -> bool {
    let take = |work, name: &str| site.federation.take(work, name).is_ok();
    let server = authority(&activity.actor);
    match forward.is_delete {
        true => take(Work::ForwardOfServer, &format!("deletes of {server}")),
        false => take(Work::ForwardOfAccount, activity.actor.as_str()) && take(Work::ForwardOfServer, server),
    }
}

fn put(key: UserId, bytes: &[u8]) -> Operation {
    Operation::set(Collection::Forwarded, RecordKey::Id(key), Value::of(&ByteVec::from(bytes.to_vec())))
}

/// The bytes of a queued activity, unless they have been removed.
pub(super) async fn load(site: &Site, keys: &[UserId]) -> ApiResult<Option<Vec<u8>>> {
    let mut body = Vec::new();
    for key in keys {
        let part = site.client.account_record(operator_id(), Collection::Forwarded, RecordKey::Id(*key)).await?;
        let Some(bytes) = part.get::<ByteVec>() else { return Ok(None) };
        body.extend_from_slice(&bytes);
    }
    Ok(Some(body))
}

/// The writes that remove the bytes of a finished activity. If the gateway dies before, compaction does that.
pub(super) fn removals(outgoing: &Outgoing) -> Vec<Operation> {
    let federation_model::Activity::Forward(_, keys) = &outgoing.activity else { return Vec::new() };
    keys.iter().map(|key| Operation::set(Collection::Forwarded, RecordKey::Id(*key), Value::Off)).collect()
}
