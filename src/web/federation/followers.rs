//! Synchronises followers with other servers (FEP-8fcf). That repairs what a restore or an expired queue has left.
//!
//! A followers-only post carries a digest of its author's followers at the receiving server. If the receiver computes
//! another, it fetches the list and adopts it.
//!
//! A wrong list ends follows for good, so both directions are cautious:
//!
//! - A list is served or adopted only while all hosts are up and hold each other's writes, and the store is not
//!   suspect.
//! - A follow ends only if all pages were fetched, and together have the digest of the header.
//! - A follow that changes during the fetch is left alone.

use std::collections::{BTreeMap, BTreeSet};

use axum::http::request::Parts;
use serde_json::Value as Json;
use url::Url;

use super::accounts::Remote;
use super::fetch::{Bounds, Fetcher};
use super::site::{Site, unavailable, unless_permanent};
use crate::error::{ApiError, ApiResult};
use crate::server::federation::Work;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_client::v2::delivery_model::Follower;
use gaggle_client::v2::federation_model::{Activity, Object, Outgoing, Received, ServerId, Toggle};
use gaggle_client::v2::{Client, key_of, reads};
use gaggle_client::{Barrier, LocalStatus};
use gaggle_federation::followers::{Digest, HEADER, Listing, Summary};
use gaggle_federation::signature::Signature;
use gaggle_federation::{MEDIA_TYPE, authority, outgoing, same_origin};

/// The last segment of the URL at which a server reads its own part of an account's followers.
pub(super) const PARTIAL: &str = "followers_synchronization";

/// An account's followers on other servers than its own, by their URIs.
async fn stored(site: &Site, user: UserId) -> ApiResult<BTreeMap<String, Follower>> {
    let mut all = BTreeMap::new();
    let mut after = None;
    loop {
        let page = site.client.read(reads::federation::followers(user, after)).await?;
        all.extend(page.items.into_iter().map(|follower| (follower.uri.clone(), follower)));
        after = page.next;
        if after.is_none() {
            return Ok(all);
        }
    }
}

fn approved(followers: &BTreeMap<String, Follower>) -> impl Iterator<Item = &str> {
    followers.values().filter(|follower| !follower.is_pending).map(|follower| follower.uri.as_str())
}

fn server_of(uri: &str) -> Option<ServerId> {
    Some(ServerId::of(&Url::parse(uri).ok()?.origin().ascii_serialization()))
}

/// [`stored`], once this host holds what any host held at the start. Otherwise a follow may be missing here.
async fn agreed(site: &Site, user: UserId) -> ApiResult<BTreeMap<String, Follower>> {
    if LocalStatus::get().is_store_confirmed().await && site.passes(Barrier::HERE).await? {
        return stored(site, user).await;
    }
    Err(unavailable("This site may have further followers. Try again later"))
}

/// The digest of a local account's followers at each server that has some; `None` if the list may be wrong.
pub(super) async fn digests(site: &Site, user: UserId) -> ApiResult<Option<BTreeMap<ServerId, Digest>>> {
    if !LocalStatus::get().is_store_confirmed().await {
        return Ok(None);
    }
    let followers = stored(site, user).await?;
    let mut all = BTreeMap::<ServerId, Digest>::new();
    for (server, uri) in approved(&followers).filter_map(|uri| Some((server_of(uri)?, uri))) {
        all.entry(server).or_default().insert(uri);
    }
    Ok(Some(all))
}

/// What a delivery of a local account says about its followers.
pub(super) fn summary(site: &Site, user: UserId, digest: Digest) -> Option<Summary> {
    Some(Summary {
        collection: site.collection(user, "followers"),
        url: site.collection(user, PARTIAL).parse().ok()?,
        digest,
    })
}

/// A local account's followers at the server of `reader`. It is one page, because older Mastodon reads no second one.
pub(super) async fn partial(site: &Site, user: UserId, reader: &Remote) -> ApiResult<Json> {
    let followers = agreed(site, user).await?;
    let server = server_of(&reader.actor.uri);
    let items = approved(&followers).filter(|uri| server_of(uri) == server).map(Json::from).collect();
    Ok(outgoing::inline_collection(&site.collection(user, PARTIAL), items))
}

/// Starts to compare the sender's local followers with the digest in a verified request, if that has one.
pub(super) fn compare(site: &Site, sender: &Remote, parts: &Parts, signature: &Signature) {
    let header = parts.headers.get(HEADER).filter(|_| signature.covers(HEADER));
    let is_its_own = |summary: &Summary| {
        sender.actor.followers.as_ref() == Some(&summary.collection)
            && server_of(summary.url.as_str()) == server_of(&sender.actor.uri)
    };
    if let Some(summary) = header.and_then(|value| Summary::parse(value.to_str().ok()?)).filter(is_its_own) {
        site.follow_up(
            "cannot synchronise followers",
            adopt(site.clone(), sender.user, sender.client.clone(), summary),
        );
    }
}

/// Makes the local followers of a remote account agree with its server. `client` acts as that account.
async fn adopt(site: Site, followee: UserId, client: Client, summary: Summary) -> ApiResult<()> {
    let before = stored(&site, followee).await?;
    if Digest::of(approved(&before)) == summary.digest
        || site.federation.take(Work::Refresh, &followee.to_string()).is_err()
    {
        return Ok(());
    }
    let listed = fetch(&site, &summary.url).await?;
    let is_whole = Digest::of(&listed) == summary.digest;
    let now = agreed(&site, followee).await?;
    for (uri, follower) in &now {
        let received = match (follower.is_pending, listed.contains(uri)) {
            _ if before.get(uri) != Some(follower) => continue,
            (false, false) if is_whole => Received::Reject(follower.user),
            (true, true) => Received::Accept(follower.user),
            (_, _) => continue,
        };
        unless_permanent(client.receive(received).await.map_err(ApiError::from))?;
    }
    let is_unknown = |uri: &String| {
        !before.contains_key(uri) && !now.contains_key(uri) && Object::of_local_uri(site.base(), uri).is_some()
    };
    // The next post continues with the others.
    let unknown = Vec::from_iter(listed.into_iter().filter(is_unknown).take(limits::ANSWER_PEOPLE_MAX));
    for found in site.client.read(reads::federation::lookup(unknown)).await? {
        // Each costs a write and a delivery, as an activity of that server does.
        if let Some(Object::Account(user)) = found
            && site.federation.take(Work::Activity, authority(&summary.url)).is_ok()
        {
            let undo = Activity::Undo(key_of(site.client.new_request_id().as_str()), Toggle::Follow(followee));
            site.client.queue_repair(&Outgoing::new(user, undo, vec![followee], site.now())).await?;
        }
    }
    Ok(())
}

/// The items of all pages of a list. The bounds of the fetcher end one that is endless.
async fn fetch(site: &Site, first: &Url) -> ApiResult<BTreeSet<String>> {
    let mut fetcher = Fetcher::within(site, Bounds::SINGLE);
    let mut all = BTreeSet::new();
    let mut next = Some(first.clone());
    let invalid = || ApiError::unprocessable(format!("{first} is not a list of that server's followers"));
    while let Some(url) = next {
        if !same_origin(&url, first) {
            return Err(invalid());
        }
        let response = fetcher.get(&url, MEDIA_TYPE).await?;
        let page = Listing::parse(&response.body).filter(|_| same_origin(&response.url, first)).ok_or_else(invalid)?;
        all.extend(page.uris.into_iter().filter(|uri| uri.starts_with(site.base())));
        next = page.next;
    }
    Ok(all)
}
