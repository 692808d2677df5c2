//! Converts another server's `Flag` into a report.

use std::collections::BTreeSet;

use url::Url;

use crate::error::{ApiError, ApiResult};
use crate::federation::accounts::{Remote, cut};
use crate::federation::site::Site;
use gaggle_base::limits;
use gaggle_client::Barrier;
use gaggle_client::v2::admin_model::{Classification, Report};
use gaggle_client::v2::federation_model::Object;
use gaggle_client::v2::reads;
use gaggle_federation::authority;

/// A report about a local account, or about remote posts that address one. It has the posts that any account
/// of the reporter's server may read.
pub(crate) async fn of(site: &Site, sender: &Remote, objects: &[Url], comment: &str) -> ApiResult<Option<Report>> {
    let origin = sender.actor.uri.parse().ok();
    if origin.and_then(|uri| site.rules.of(authority(&uri))).is_some_and(|rule| rule.rejects_reports) {
        return Ok(None);
    }
    let mut uris = Vec::from_iter(objects);
    uris.sort_by_key(|uri| !site.is_local(uri));
    let is_local = uris.first().is_some_and(|uri| site.is_local(uri));
    let uris: Vec<String> = uris
        .into_iter()
        .filter(|uri| site.is_local(uri) == is_local)
        .take(limits::REPORT_POSTS_MAX)
        .map(Url::to_string)
        .collect();
    let lookup = || site.client.read(reads::federation::lookup(uris.clone()));
    let is_partial = lookup().await?.contains(&None) && !site.passes(Barrier::HERE).await?;
    let found = lookup().await?;
    let account = match found.iter().flatten().next().ok_or_else(ApiError::not_found)? {
        Object::Account(user) => *user,
        Object::Post(post) => post.author,
    };
    let mut posts = Vec::new();
    let mut addressed = BTreeSet::new();
    for post in found.iter().flatten().cloned().filter_map(Object::into_post).filter(|post| post.author == account) {
        let reader = site.client.read(reads::federation::reader_at_server(sender.user, post.clone())).await?;
        let Some(view) = site.client.federated_post(reader.unwrap_or(sender.user), post.clone()).await? else {
            continue;
        };
        addressed
            .extend(view.details.mentioned_ids().chain(view.details.reply_to.as_ref().map(|parent| parent.author)));
        posts.push(post);
    }
    if !is_local {
        let accounts = addressed.into_iter().take(limits::ANSWER_PEOPLE_MAX).map(Object::Account).collect();
        let uris = site.client.read(reads::federation::uris(accounts)).await?;
        if !uris.iter().flatten().any(|uri| Object::of_local_uri(site.base(), uri).is_some()) {
            return Ok(None);
        }
    }
    let comment = cut(comment, limits::POST_CHARS_MAX, limits::REMOTE_TEXT_BYTES_MAX).map(String::from);
    let report =
        Report { account, posts, comment: comment.unwrap_or_default(), classification: Classification::default() };
    let unknown = uris.iter().zip(found).filter(|(_, object)| is_partial && object.is_none());
    Ok(Some(unknown.fold(report, |report, (uri, _)| add_link(site, report, uri))))
}

/// Adds the URI of a post that only another host may have to the comment, if it fits.
///
/// Moderators must not wait for that host. Attaching the post unchecked would show them a private one.
fn add_link(site: &Site, report: Report, uri: &str) -> Report {
    let post = Object::of_local_uri(site.base(), uri).and_then(Object::into_post);
    let longer = Report { comment: format!("{}\n{uri}", report.comment).trim_start().to_owned(), ..report.clone() };
    if post.is_some_and(|post| post.author == report.account) && longer.check_length().is_ok() {
        longer
    } else {
        report
    }
}
