//! Finds the accounts and posts of other servers. A primary knows only those that are stored, and a gateway fetches the rest.

use std::sync::atomic::Ordering;

use futures_util::future::join_all;
use serde_json::Value as Json;

use super::Session;
use super::gateway::{self, LOOKUP_PAUSE, LOOKUPS, Uploader};
use crate::failure::{Failure, Kind};
use crate::posts;
use gaggle_base::error::ErrorCode;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_client::text::Format;
use gaggle_client::v2::Extent;
use gaggle_client::v2::federation_model::Object;
use gaggle_client::v2::{
    Collection, NewPost, Operation, PostId, PostView, Query, RecordKey, Timeline, Value, Visibility,
};
use gaggle_federation::discovery::Handle;
use gaggle_federation::{authority, http_url};

/// Whether the site federates.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Federates {
    Yes,
    No,
    /// No gateway has responded, and this machine's settings do not turn it on.
    Unknown,
}

impl Session {
    /// The name by which the cluster knows an account. A remote one is fetched if necessary.
    pub(crate) async fn account_name(&self, name: &str) -> Result<String, Failure> {
        let name = self.known_name(name);
        if Handle::parse(&name).is_some() && !self.is_stored(&name).await? {
            self.fetch_all(std::slice::from_ref(&name), self.federates().await).await.into_iter().try_for_each(Err)?;
        }
        Ok(self.known_name(&name))
    }

    /// Whether a mention of this name or handle may address an account.
    pub(crate) async fn may_reach(&self, name: &str) -> Result<bool, Failure> {
        Ok(!name.contains('@') || self.is_stored(name).await? || self.federates().await == Federates::Yes)
    }

    /// The post at a URL of another server, which is fetched if necessary. `None` for any other text.
    pub(crate) async fn remote_post(&self, text: &str) -> Result<Option<PostId>, Failure> {
        let Some(url) = http_url(text).filter(|url| !self.is_local(authority(url))) else { return Ok(None) };
        let is_operator = self.0.profile.is_none();
        if is_operator && let Ok(Some(object)) = self.0.client.lookup_uri(url.as_str()).await {
            return Ok(object.into_post());
        }
        // A stored post is found even if its server is down, or does not serve it.
        let is_meant = |post: &&PostView| {
            post.details.remote().is_some_and(|remote| remote.uri == text || remote.url.as_deref() == Some(text))
        };
        for list in [Timeline::Readable].into_iter().chain(is_operator.then_some(Timeline::Marked(Collection::Remove)))
        {
            if let Some(post) = self.timeline(list, posts::ASKED_MAX, None).await?.posts.iter().find(is_meant) {
                return Ok(Some(post.post_id()));
            }
        }
        if is_operator || self.federates().await != Federates::Yes {
            return Ok(None);
        }
        let Some(found) = self.resolve(&[text.to_owned()]).await?.pop().transpose()? else { return Ok(None) };
        self.wait_for_post(&found).await
    }

    /// Whether the site is known to federate.
    pub(crate) async fn is_federating(&self) -> bool {
        self.federates().await == Federates::Yes
    }

    /// Whether a text is a handle or a URL of another server.
    pub(crate) fn is_remote(&self, address: &str) -> bool {
        match http_url(address) {
            Some(url) => !self.is_local(authority(&url)),
            None => Handle::parse(address).is_some_and(|handle| !self.is_local(&handle.domain)),
        }
    }

    /// Fetches the account with a handle or the post at a URL, with a login that the caller keeps for many of them.
    pub(crate) async fn fetch_object(&self, login: &Uploader<'_>, address: &str) -> Result<Option<Object>, Failure> {
        if http_url(address).is_some() {
            let found = login.resolve(address).await?;
            return Ok(self.wait_for_post(&found).await?.map(Object::Post));
        }
        let handle = self.known_name(address);
        if !self.is_stored(&handle).await? {
            self.wait_for_account(&handle, &login.resolve(&handle).await?).await?;
        }
        Ok(self.0.client.relationships(vec![handle]).await?.pop().map(|other| Object::Account(other.user)))
    }

    /// Waits until the session's host has the post that a gateway has found.
    async fn wait_for_post(&self, found: &Json) -> Result<Option<PostId>, Failure> {
        let Some(at) = found["statuses"][0]["id"].as_str().and_then(|id| id.parse().ok()) else { return Ok(None) };
        for _ in 0..LOOKUPS {
            if let Some(post) = self.timeline(Timeline::At(Hlc(at)), 1, None).await?.posts.pop() {
                return Ok(Some(post.post_id()));
            }
            tokio::time::sleep(LOOKUP_PAUSE).await;
        }
        Err(Failure::failed("the post has not reached the host that serves this command").hint("run it again"))
    }

    /// Fetches the remote accounts that a write names.
    pub(super) async fn fetch_accounts(&self, op: &Operation) -> Result<(), Failure> {
        match op {
            Operation::Post(post) => {
                let _turn = self.0.post_turn.lock().await;
                let fetched = self.fetch_recipients(post).await;
                // `last` must not mean the post before.
                self.0.has_post_failed.fetch_or(fetched.is_err(), Ordering::Relaxed);
                fetched
            }
            Operation::Revision(revision) => {
                let text = revision.change.text.as_ref().map_or("", |text| text.as_str());
                let (missing, federates) =
                    self.fetch_missing(mentions(text, Format::of(revision.change.is_markdown))).await?;
                if federates == Federates::Yes {
                    self.warn_of(&missing);
                }
                Ok(())
            }
            Operation::Record(record) => match &record.key {
                RecordKey::Account(name) if record.value != Value::Off => self.account_name(name).await.map(drop),
                RecordKey::Account(_) | RecordKey::Own | RecordKey::Post(_) | RecordKey::Id(_) | RecordKey::Tag(_) => {
                    Ok(())
                }
            },
            Operation::Register(_) | Operation::RemoveFollower(_) | Operation::Dated(_) => Ok(()),
        }
    }

    /// Fails if a restricted post would not reach an account that it names.
    async fn fetch_recipients(&self, post: &NewPost) -> Result<(), Failure> {
        let handles = post.to.iter().filter(|name| Handle::parse(name).is_some()).cloned().collect();
        self.fetch_missing(handles).await?.0.into_iter().try_for_each(Err)?;
        let handles = mentions(post.text.as_str(), Format::of(post.is_markdown));
        if post.extent() == Extent::Members {
            // It reaches no other server, but may mention a member by the site's own domain.
            if !handles.is_empty() {
                self.learn_handle_domain().await;
            }
            return Ok(());
        }
        let (missing, federates) = self.fetch_missing(handles).await?;
        // On a site that does not federate, a handle is only text.
        let Some(first) = missing.first().filter(|_| federates != Federates::No) else { return Ok(()) };
        match (federates == Federates::Yes, self.is_restricted(post).await?) {
            (true, true) => return Err(Failure { message: format!("not posted: {}", first.message), ..first.clone() }),
            (false, false) => {}
            (true, false) | (false, true) => self.warn_of(&missing),
        }
        Ok(())
    }

    fn warn_of(&self, missing: &[Failure]) {
        for failure in missing {
            self.0.output.notice("mention-not-found", &format!("a mention reaches nobody: {}", failure.message));
        }
    }

    /// Whether only followers or recipients will be able to read a post.
    async fn is_restricted(&self, post: &NewPost) -> Result<bool, Failure> {
        if let Some(visibility) = post.visibility {
            return Ok(visibility.is_restricted());
        }
        if self.0.client.profile(None).await?.default_visibility.is_some_and(Visibility::is_restricted) {
            return Ok(true);
        }
        let Some(parent) = post.reply_to.clone() else { return Ok(false) };
        let parents = self.timeline(Timeline::One(parent), 1, None).await?.posts;
        Ok(parents.iter().any(|parent| parent.visibility().is_restricted()))
    }

    /// Fetches the accounts that the user cannot see yet. Returns a failure for each that is still missing.
    async fn fetch_missing(&self, handles: Vec<String>) -> Result<(Vec<Failure>, Federates), Failure> {
        let mut missing = Vec::new();
        for handle in handles {
            if !self.is_visible(&handle).await? {
                missing.push(handle);
            }
        }
        if missing.is_empty() {
            return Ok((Vec::new(), Federates::Unknown));
        }
        let federates = self.federates().await;
        Ok((self.fetch_all(&missing, federates).await, federates))
    }

    /// Fetches accounts by their lowercase handles. Returns a failure for each that is not found.
    async fn fetch_all(&self, handles: &[String], federates: Federates) -> Vec<Failure> {
        // Only now may a gateway have named the domain of the site's own handles.
        let handles = &Vec::from_iter(handles.iter().filter(|handle| self.known_name(handle).contains('@')).cloned());
        if handles.is_empty() {
            return Vec::new();
        }
        let all_unknown = |reason| handles.iter().map(|handle| unknown(handle, reason)).collect();
        let results = match federates {
            Federates::No => return all_unknown("this site does not federate"),
            Federates::Unknown => return all_unknown("no gateway is available to look it up"),
            Federates::Yes => self.resolve(handles).await,
        };
        let mut failures = Vec::new();
        let results = results.unwrap_or_else(|failure| vec![Err(failure); handles.len()]);
        for (handle, result) in handles.iter().zip(results) {
            failures.extend(async { self.wait_for_account(handle, &result?).await }.await.err());
        }
        failures
    }

    /// Waits until the session's host has the account that a gateway has found.
    async fn wait_for_account(&self, handle: &str, found: &Json) -> Result<(), Failure> {
        // A search also returns accounts that only have a similar name.
        let is_meant = found["accounts"][0]["acct"].as_str().is_some_and(|acct| acct.to_lowercase() == handle);
        for _ in 0..if is_meant { LOOKUPS } else { 0 } {
            if self.is_visible(handle).await? {
                return Ok(());
            }
            tokio::time::sleep(LOOKUP_PAUSE).await;
        }
        Err(unknown(handle, "its server does not know the name, or this site has blocked it"))
    }

    /// Searches for handles or URLs at a gateway, with one login.
    async fn resolve(&self, texts: &[String]) -> Result<Vec<Result<Json, Failure>>, Failure> {
        let login = Uploader::open(self, &[]).await?;
        let results = join_all(texts.iter().map(|text| login.resolve(text))).await;
        let explain = |(text, result): (&String, Result<Json, Failure>)| {
            result.map_err(|why| {
                Failure::failed(format!("cannot look up {text}: {}", why.message)).hint("try again later")
            })
        };
        login.close(Ok(texts.iter().zip(results).map(explain).collect())).await
    }

    /// Asks a gateway for the domain of the site's handles, unless that is known.
    pub(super) async fn learn_handle_domain(&self) {
        if self.0.handle_domain.get().is_none() {
            self.federates().await;
        }
    }

    async fn federates(&self) -> Federates {
        match gateway::federates(self.gateways(), &self.0.handle_domain).await {
            Some(true) => Federates::Yes,
            Some(false) => Federates::No,
            None if self.0.is_set_to_federate => Federates::Yes,
            None => Federates::Unknown,
        }
    }

    /// Whether the cluster has an account, even a suspended one.
    async fn is_stored(&self, handle: &str) -> Result<bool, Failure> {
        Ok(!self.0.client.relationships(vec![handle.to_owned()]).await?.is_empty())
    }

    async fn is_visible(&self, handle: &str) -> Result<bool, Failure> {
        Ok(!self.0.client.profiles(Query::Profiles(vec![handle.to_owned()])).await?.is_empty())
    }
}

/// The lowercase handles that a text mentions, as far as admission reads them.
fn mentions(text: &str, format: Format) -> Vec<String> {
    let handles = format.remote_mentions(text).into_iter().take(limits::POST_TOPICS_MAX);
    handles.map(|handle| text[handle.start + 1..handle.end].to_lowercase()).collect()
}

fn unknown(handle: &str, reason: &str) -> Failure {
    Failure::new(Kind::Refused(ErrorCode::UnknownUser), format!("there is no user {handle}: {reason}"))
        .hint("check the name and the domain")
}
