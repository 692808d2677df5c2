//! Decides what becomes of an activity that refers to something which this host does not know (P14).
//!
//! Both sides of a partition deliver, and the other server may respond to either. So such an activity is ignored only if
//! no other host can know more.
//!
//! | this host | a post that nobody here wants | an activity that needs an unknown local post or account |
//! |---|---|---|
//! | has caught up with all others | is ignored | is applied without that, or ignored |
//! | reaches most hosts, but one is down or lags | is stored | is [deferred] |
//! | is cut off from most hosts | gets 503 | gets 503; a post is deferred |

use std::time::Duration;

use url::Url;

use super::accounts::{self, Remote};
use super::activities::{self, Applied, Knowledge};
use super::fetch::Fetcher;
use super::site::Site;
use super::{consent, deferred};
use crate::error::ApiResult;
use crate::server::unknown_tokens::REPORT_WAIT;
use gaggle_base::limits;
use gaggle_client::v2::federation_model::Object;
use gaggle_client::v2::reads;
use gaggle_federation::{Activity, Document, Kind};

/// How long a write of another host may take to arrive, if an activity responds to it at once.
const REPLICATION_WAIT: Duration = Duration::from_millis(500);

/// Applies an activity that its actor has signed. If this host lacks something for that, it tries to catch up first.
pub(super) async fn apply(
    fetcher: &mut Fetcher<'_>,
    sender: Remote,
    activity: &Activity,
    body: &[u8],
) -> ApiResult<()> {
    let site = fetcher.site;
    // A post could be stored without its quote or a recipient, but neither can be added later.
    let is_post = matches!(activity.kind, Kind::Create(_) | Kind::Update(_));
    let must_wait = is_post && lacks_target(site, &sender, activity).await?;
    if !must_wait && activities::apply(fetcher, &sender, activity, Knowledge::Unchecked).await? == Applied::Done {
        return Ok(());
    }
    let is_lacking = must_wait || lacks_target(site, &sender, activity).await?;
    // A host that has just been cut off still counts the others as up.
    tokio::time::sleep(if is_lacking { REPORT_WAIT } else { REPLICATION_WAIT }).await;
    let error = site.not_found().await;
    let knowledge = match error.is_not_found() {
        false => Knowledge::Unchecked,
        true if site.hosts_catch_up().await? => Knowledge::Complete,
        true => Knowledge::Partial,
    };
    if knowledge != Knowledge::Complete && lacks_target(site, &sender, activity).await? {
        return if is_post || knowledge == Knowledge::Partial { deferred::store(site, body).await } else { Err(error) };
    }
    let sender = accounts::stored(site, &sender.actor.uri).await?.unwrap_or(sender);
    let applied = activities::apply(fetcher, &sender, activity, knowledge).await?;
    if applied == Applied::Unknown && knowledge == Knowledge::Unchecked { Err(error) } else { Ok(()) }
}

/// Whether an activity needs a local post or account that only another host can have. A post that the sender may not know
/// of counts too, so that the response does not reveal it (P12).
pub(super) async fn lacks_target(site: &Site, sender: &Remote, activity: &Activity) -> ApiResult<bool> {
    // An older cluster cannot defer it.
    if !sender.has_recovery() {
        return Ok(false);
    }
    let Targets { post, accounts } = Targets::of(activity);
    let local = |uri: &str| Object::of_local_uri(site.base(), uri);
    let accounts = accounts.into_iter().filter(|uri| matches!(local(uri.as_str()), Some(Object::Account(_))));
    let accounts = Vec::from_iter(accounts.take(limits::ANSWER_PEOPLE_MAX).map(Url::to_string));
    let mut is_lacking =
        !accounts.is_empty() && site.client.read(reads::federation::lookup(accounts)).await?.contains(&None);
    if let Some(Object::Post(post)) = post.and_then(local) {
        is_lacking |= !site.client.read(reads::federation::knows_post(sender.user, post)).await?;
    }
    Ok(is_lacking && site.client.status().await?.hosts.len() > 1)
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
            Kind::Like(uri) | Kind::QuoteRequest { object: uri, .. } => post(Some(uri.as_str())),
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
