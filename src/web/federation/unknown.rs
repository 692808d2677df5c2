//! Decides what becomes of an activity that refers to something which this host does not know (P14).
//!
//! Both sides of a partition deliver, and the other server may respond to either. So such an activity is ignored only if
//! no other host can know more.
//!
//! | this host | a post that nobody here wants | an activity about an unknown local post or account |
//! |---|---|---|
//! | has caught up with all others | is ignored | is ignored |
//! | reaches most hosts, but one is down or lags | is stored | gets 500 |
//! | is cut off from most hosts | gets 503 | gets 503 |

use std::time::Duration;

use url::Url;

use super::accounts::{self, Remote};
use super::activities::{self, Applied, Knowledge};
use super::consent;
use super::fetch::Fetcher;
use super::site::{Site, known_elsewhere};
use crate::error::ApiResult;
use crate::server::unknown_tokens::REPORT_WAIT;
use gaggle_client::v2::federation_model::Object;
use gaggle_client::v2::reads;
use gaggle_federation::{Activity, Document, Kind};

/// How long a write of another host may take to arrive, if an activity responds to it at once.
const REPLICATION_WAIT: Duration = Duration::from_millis(500);

/// Applies an activity again, after this host has tried to catch up.
pub(super) async fn apply_again(fetcher: &mut Fetcher<'_>, sender: Remote, activity: &Activity) -> ApiResult<()> {
    let site = fetcher.site;
    let may_exist = site.client.status().await?.hosts.len() > 1 && lacks_target(site, &sender, activity).await?;
    // A host that has just been cut off still counts the others as up.
    tokio::time::sleep(if may_exist { REPORT_WAIT } else { REPLICATION_WAIT }).await;
    let error = site.not_found().await;
    let knowledge = match error.is_not_found() {
        false => Knowledge::Unchecked,
        true if site.hosts_catch_up().await? => Knowledge::Complete,
        true => Knowledge::Partial,
    };
    let sender = accounts::stored(site, &sender.actor.uri).await?.unwrap_or(sender);
    match (activities::apply(fetcher, &sender, activity, knowledge).await?, knowledge) {
        (Applied::Unknown, Knowledge::Unchecked) => Err(error),
        (Applied::Unknown, Knowledge::Partial) if may_exist => Err(known_elsewhere("post or account")),
        (Applied::Unknown, Knowledge::Partial | Knowledge::Complete) | (Applied::Done, _) => Ok(()),
    }
}

/// Whether an activity is about a local post or account that this host has never had. A post that the sender may not know
/// of counts too, so that the response does not reveal it (P12).
async fn lacks_target(site: &Site, sender: &Remote, activity: &Activity) -> ApiResult<bool> {
    Ok(match target(activity).and_then(|uri| Object::of_local_uri(site.base(), uri)) {
        Some(Object::Account(user)) => site.client.account_state(user).await?.is_none(),
        Some(Object::Post(post)) if sender.has_recovery() => {
            !site.client.read(reads::federation::knows_post(sender.user, post)).await?
        }
        Some(Object::Post(_)) | None => false,
    })
}

/// The URI of what an activity responds to.
fn target(activity: &Activity) -> Option<&str> {
    match &activity.kind {
        Kind::Follow(uri) | Kind::Block(uri) | Kind::Like(uri) | Kind::QuoteRequest { object: uri, .. } => {
            Some(uri.as_str())
        }
        Kind::Announce(_) => activities::boosted(activity).map(Url::as_str),
        Kind::Flag { objects, .. } => objects.first().map(Url::as_str),
        Kind::Accept(object) | Kind::Reject(object) => Some(consent::subject(object.id()?.as_str()).0),
        Kind::Undo(object) => {
            let Document::Activity(undone) = object.embedded()? else { return None };
            target(undone)
        }
        Kind::Create(object) | Kind::Update(object) => {
            let Document::Object(note) = object.embedded()? else { return None };
            note.in_reply_to.as_ref().map(Url::as_str)
        }
        Kind::Delete(_) | Kind::Add { .. } | Kind::Remove { .. } | Kind::Move { .. } | Kind::Unsupported(_) => None,
    }
}
