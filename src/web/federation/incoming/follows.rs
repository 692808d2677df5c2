//! Corrects another server whose activity shows that it believes in a follow which this site does not have.
//!
//! Activities cross, and a late one can end a newer follow or begin an ended one. Both servers then settle on no follow,
//! which reveals nothing and which the user can see. Like any activity, a correction is sent only while it still holds.

use crate::error::{ApiError, ApiResult};
use crate::federation::accounts::Remote;
use crate::federation::site::{Site, known_elsewhere};
use gaggle_base::id::UserId;
use gaggle_client::v2::federation_model::{Activity, Outgoing, Received, Toggle, is_of_gaggle};
use gaggle_client::v2::{Collection, RecordKey, Value, reads};
use gaggle_client::{Barrier, ClientError, ErrorCode, LocalStatus};
use gaggle_federation::Reference;

/// Stores an activity. If a follow is refused, or ends without an undo of its own, its server gets a `Reject`.
pub(crate) async fn receive(site: &Site, sender: &Remote, received: Received) -> ApiResult<()> {
    if let Received::Reject(follower) = received {
        return reject(site, sender, follower).await;
    }
    let (Received::Toggle(uri, Toggle::Follow(user) | Toggle::Block(user))
    | Received::Undo(uri, Some(Toggle::Follow(user)))) = received.clone()
    else {
        return Ok(sender.client.receive(received).await?);
    };
    let record = |collection| site.client.account_record(sender.user, collection, RecordKey::Account(user));
    let may_expect_follow = matches!(received, Received::Toggle(_, Toggle::Follow(_)))
        || (record(Collection::Follow).await? == Value::On
            && record(Collection::FollowActivity).await? != Value::of(&uri));
    match sender.client.receive(received).await {
        Err(ClientError::Refused(error)) if error.code == ErrorCode::Blocked => {}
        result => result?,
    }
    if may_expect_follow && record(Collection::Follow).await? == Value::Off {
        site.client.queue_repair(&Outgoing::new(user, Activity::Reject, vec![sender.user], site.now())).await?;
    }
    Ok(())
}

/// Applies a `Reject`. If this host knows no such follow, it first catches up with the others. If one of them is down,
/// the engine stores the `Reject` all the same, up to a limit.
async fn reject(site: &Site, sender: &Remote, follower: UserId) -> ApiResult<()> {
    let follow = site.client.account_record(follower, Collection::Follow, RecordKey::Account(sender.user)).await?;
    if follow != Value::On
        && !site.passes(Barrier::HERE).await?
        && site.client.status().await?.hosts.iter().all(|host| host.up)
    {
        return Err(known_elsewhere("follow"));
    }
    match sender.client.receive(Received::Reject(follower)).await {
        Err(ClientError::Refused(error)) if error.code == ErrorCode::NotJoined => Err(known_elsewhere("follow")),
        result => Ok(result?),
    }
}

/// The id of a local account's follow, from its URI.
fn id_of(follow: &Reference) -> Option<UserId> {
    follow.id()?.as_str().split_once("/follows/")?.1.parse().ok()
}

/// Applies an `Accept`. Fails with 404 if this host knows no such request.
pub(crate) async fn accept(site: &Site, sender: &Remote, follower: UserId, follow: &Reference) -> ApiResult<()> {
    // A late approval of an ended follow does not cover a new request. Other programs may name an old id for a new one.
    if let Some(id) = id_of(follow).filter(|_| is_of_gaggle(&sender.actor.uri)) {
        let named = Outgoing::new(follower, Activity::Toggle(id, Toggle::Follow(sender.user)), Vec::new(), site.now());
        if site.client.read(reads::federation::current(Box::new(named))).await?.is_empty() {
            let follow = site.client.account_record(follower, Collection::Follow, RecordKey::Account(sender.user));
            return match follow.await? == Value::On {
                true => queue_undo(site, sender, follower, id).await,
                false => Err(ApiError::not_found()),
            };
        }
    }
    match sender.client.receive(Received::Accept(follower)).await {
        Err(ClientError::Refused(error)) if error.code == ErrorCode::NotJoined => Err(ApiError::not_found()),
        result => Ok(result?),
    }
}

/// Responds to the `Accept` of a follow that this host does not know with an `Undo`, unless another host may know it.
pub(crate) async fn disown(site: &Site, sender: &Remote, follower: UserId, follow: &Reference) -> ApiResult<()> {
    let is_local = site.client.account_state(follower).await?.is_some_and(|state| state.actor.is_none());
    let Some(id) = id_of(follow).filter(|_| is_local) else { return Ok(()) };
    if site.client.status().await?.hosts.iter().any(|host| !host.up || host.lag > 0) {
        return Err(known_elsewhere("follow"));
    }
    queue_undo(site, sender, follower, id).await
}

/// If the account follows again, another Gaggle gets that follow instead, and responds to it. A suspect store may
/// have lost the follow, and undoes none.
async fn queue_undo(site: &Site, sender: &Remote, follower: UserId, id: UserId) -> ApiResult<()> {
    if !LocalStatus::get().is_store_confirmed().await {
        return Err(known_elsewhere("follow"));
    }
    let undo = Activity::Undo(id, Toggle::Follow(sender.user));
    Ok(site.client.queue_repair(&Outgoing::new(follower, undo, vec![sender.user], site.now())).await?)
}
