//! Decides what becomes of an activity that refers to something which this host does not know (P14).
//!
//! Both sides of a partition deliver, and the other server may respond to either. So the host first catches up with the
//! hosts that it reaches, and then handles the activity as if those were all. If that drops the activity while a host is
//! missing, it is [deferred]: no user sees it, and nothing more is fetched for it, until that host returns.

use std::time::Duration;

use url::Url;

use super::activities::{self, Applied, Knowledge};
use super::{deferred, third_party};
use crate::error::ApiResult;
use crate::federation::accounts::{self, Remote};
use crate::federation::fetch::Fetcher;
use crate::federation::site::{Site, unavailable, unless_permanent};
use crate::federation::{consent, forwarding};
use gaggle_base::limits;
use gaggle_client::Barrier;
use gaggle_client::v2::federation_model::Object;
use gaggle_client::v2::reads;
use gaggle_federation::{Activity, Document, Kind};

/// How long a write of another host may take to arrive, if an activity responds to it at once.
const REPLICATION_WAIT: Duration = Duration::from_millis(500);

/// Applies an activity that has just arrived.
pub(crate) async fn apply(
    fetcher: &mut Fetcher<'_>,
    signer: Remote,
    activity: &Activity,
    body: &[u8],
) -> ApiResult<()> {
    let site = fetcher.site;
    let is_post = matches!(activity.kind, Kind::Create(_) | Kind::Update(_));
    let is_forwarded = signer.actor.uri != activity.actor.as_str() || third_party::announced_change(activity).is_some();
    let barrier = if is_forwarded {
        // A first attempt would fetch its object in vain.
        Barrier::HERE
    } else if is_post && lacks_target(site, &signer, activity).await? {
        // The post could be stored without its quote or a recipient, but neither can be added later.
        Barrier::CURRENT
    } else if attempt(fetcher, &signer, activity, body, Knowledge::Unchecked).await? == Applied::Done {
        return Ok(());
    } else if lacks_target(site, &signer, activity).await? {
        Barrier::CURRENT
    } else {
        Barrier::HERE.after(REPLICATION_WAIT)
    };
    let reached = site.client.wait_at(barrier).await?;
    let knowledge = if reached.is_complete() { Knowledge::Complete } else { Knowledge::Partial };
    let signer = accounts::stored(site, &signer.actor.uri).await?.unwrap_or(signer);
    if attempt(fetcher, &signer, activity, body, knowledge).await? == Applied::Done
        || reached.is_complete()
        || deferred::try_store(site, &signer, activity, body, &reached).await?
    {
        return Ok(());
    }
    // An error makes the server hold back all its activities. That is worth it only if a retry may reach most hosts.
    match reached.missing().count() > reached.hosts.len() {
        true => Err(unavailable("This host cannot reach most other hosts. Try again later")),
        false => Ok(()),
    }
}

/// Applies an activity with what this host knows now.
pub(crate) async fn attempt(
    fetcher: &mut Fetcher<'_>,
    signer: &Remote,
    activity: &Activity,
    body: &[u8],
    knowledge: Knowledge,
) -> ApiResult<Applied> {
    let result = if signer.actor.uri != activity.actor.as_str() {
        Box::pin(third_party::apply(fetcher, activity, knowledge)).await
    } else if let Some(change) = third_party::announced_change(activity) {
        Box::pin(third_party::apply_announced(fetcher, change, knowledge)).await
    } else {
        match Box::pin(activities::apply(fetcher, signer, activity, knowledge)).await {
            Ok(Applied::Done) => {
                Box::pin(forwarding::queue(fetcher.site, signer, activity, body)).await.map(|()| Applied::Done)
            }
            unfinished => unfinished,
        }
    };
    match result {
        // A lookup has not found something that the activity names.
        Err(error) if error.is_not_found() => Ok(Applied::Unknown),
        result => unless_permanent(result).map(|applied| applied.unwrap_or(Applied::Done)),
    }
}

/// Whether an activity needs a local post or account that only another host can have. A post that the sender may not know
/// of counts too, so that the response does not reveal it (P12).
async fn lacks_target(site: &Site, sender: &Remote, activity: &Activity) -> ApiResult<bool> {
    let Targets { post, accounts } = Targets::of(activity);
    let local = |uri: &str| Object::of_local_uri(site.base(), uri);
    let accounts = accounts.into_iter().filter(|uri| matches!(local(uri.as_str()), Some(Object::Account(_))));
    let accounts = Vec::from_iter(accounts.take(limits::ANSWER_PEOPLE_MAX).map(Url::to_string));
    let mut is_lacking =
        !accounts.is_empty() && site.client.read(reads::federation::lookup(accounts)).await?.contains(&None);
    if let Some(Object::Post(post)) = post.and_then(local) {
        is_lacking |= !site.client.read(reads::federation::knows_post(sender.user, post)).await?;
    }
    Ok(is_lacking)
}

/// The URIs of what an activity needs. A reply does not need its parent, which it joins later, nor a report its posts.
#[derive(Default)]
struct Targets<'a> {
    post: Option<&'a str>,
    accounts: Vec<&'a Url>,
}

impl<'a> Targets<'a> {
    fn of(activity: &'a Activity) -> Self {
        let post = |post| Self { post, accounts: Vec::new() };
        match &activity.kind {
            Kind::Follow(uri) | Kind::Block(uri) => Self { post: None, accounts: vec![uri] },
            Kind::Flag { objects, .. } => Self { post: None, accounts: objects.iter().collect() },
            Kind::Like(uri) | Kind::QuoteRequest { object: uri, .. } | Kind::ReplyRequest { object: uri, .. } => {
                post(Some(uri.as_str()))
            }
            Kind::Announce(_) => post(activities::boosted(activity).map(Url::as_str)),
            Kind::Accept(object) | Kind::Reject(object) => post(object.id().map(|id| consent::subject(id.as_str()).0)),
            Kind::Undo(object) => {
                let Some(Document::Activity(undone)) = object.embedded() else { return Self::default() };
                Self::of(undone)
            }
            Kind::Create(object) | Kind::Update(object) => {
                let Some(Document::Object(note)) = object.embedded() else { return Self::default() };
                let post = if note.vote().is_some() { &note.in_reply_to } else { &note.quote };
                let accounts = note.mentions.iter().map(|mention| &mention.href).chain(&note.recipients);
                Self { post: post.as_ref().map(Url::as_str), accounts: accounts.collect() }
            }
            Kind::Delete(_) | Kind::Add { .. } | Kind::Remove { .. } | Kind::Move { .. } | Kind::Unsupported(_) => {
                Self::default()
            }
        }
    }
}
