//! Search: people, posts and hashtags in one answer.

use serde_json::{Value as Json, json};

use crate::client::{Part, PostList, Profile, ShownPost, parts};
use crate::convert::to_usize;
use crate::limits;
use crate::web::accounts::{self, local_name};
use crate::web::caller::{self, Caller};
use crate::web::error::{ApiError, ApiResult};
use crate::web::page::{self, Page};
use crate::web::params::Params;
use crate::web::{entities, ids, statuses, tags};

/// `GET /api/v2/search`
pub(super) async fn all(caller: Caller, params: Params) -> ApiResult {
    let text = params.required("q")?.trim().to_owned();
    let is_wanted = |kind| params.filled("type").is_none_or(|wanted| wanted == kind);
    let skipped = offset(&params);
    let limit = page::limit(&params, 20, 40);
    let (mut people, mut posts, mut found_tags) = (Vec::new(), Vec::new(), Vec::new());
    if let Some((name, id)) = address(&caller, &text) {
        let looked = match id {
            Some(id) => statuses::find(&caller.client, &id).await.map(|post| posts.push(post)),
            None => caller.client.profile(Some(name)).await.map(|person| people.push(person)).map_err(ApiError::from),
        };
        // An outage does not mean that there is nothing.
        looked.or_else(|error| if error.is_refusal() && !error.is_too_many() { Ok(()) } else { Err(error) })?;
    } else if !is_link_to_open(&text, &params) {
        if is_wanted("accounts") && !text.starts_with('#') {
            people = find_people(&caller, &text, skipped, limit).await?;
        }
        if is_wanted("statuses") && (!text.starts_with('@') || text.contains(char::is_whitespace)) {
            posts = find_posts(&caller, &text, &params, skipped, limit).await?;
        }
        if is_wanted("hashtags") && !text.starts_with('@') {
            found_tags = find_tags(&caller, &text, skipped, limit).await?;
        }
    }
    let names = caller.people(entities::names(&posts)).await?;
    let accounts: Vec<Json> = people.iter().map(|profile| entities::account(profile, &caller.base)).collect();
    let shown: Vec<_> = posts.iter().filter_map(|post| entities::status(post, &names, &caller.base)).collect();
    caller::json(&json!({"accounts": accounts, "statuses": shown, "hashtags": found_tags}))
}

/// `GET /api/v1/accounts/search`
pub(super) async fn accounts(caller: Caller, params: Params) -> ApiResult {
    let skipped = offset(&params);
    let people = find_people(&caller, params.required("q")?.trim(), skipped, page::limit(&params, 40, 80)).await?;
    accounts::shown(&caller, people)
}

/// `GET /api/v1/directory`: everybody, by name.
pub(super) async fn directory(caller: Caller, params: Params) -> ApiResult {
    let skipped = offset(&params);
    let limit = to_usize(page::limit(&params, 40, 80));
    let is_wanted = |profile: &Profile| entities::Preferences::of(profile).discoverable;
    accounts::shown(&caller, people(&caller, "", (skipped, limit), is_wanted).await?)
}

/// How many of the first results are left out.
fn offset(params: &Params) -> usize {
    to_usize(u32::try_from(params.number("offset").unwrap_or(0)).unwrap_or(u32::MAX))
}

/// Whether an app asks what is behind a link. It would open a post that only has the link in its text.
fn is_link_to_open(text: &str, params: &Params) -> bool {
    params.flag("resolve") == Some(true) && matches!(parts(text)[..], [Part::Link(_)])
}

/// The name and the post in an address of this service.
fn address(caller: &Caller, text: &str) -> Option<(String, Option<String>)> {
    let path = text.strip_prefix(&*caller.base)?.strip_prefix("/@")?;
    let (name, id) = path.split_once('/').map_or((path, None), |(name, id)| (name, Some(id.to_owned())));
    Some((name.to_owned(), id))
}

/// So many of those whose name holds this text, by name, after so many that are left out.
async fn people(
    caller: &Caller,
    text: &str,
    (mut skipped, limit): (usize, usize),
    is_wanted: impl Fn(&Profile) -> bool,
) -> ApiResult<Vec<Profile>> {
    let (mut found, mut after) = (Vec::new(), Some(String::new()));
    while let Some(last) = after.filter(|_| found.len() < limit) {
        if !last.is_empty() {
            // Each further answer costs as much as another request.
            caller.door.budgets.request(caller.payer)?;
        }
        let (mut people, next) = caller.client.people(text.to_owned(), last).await?;
        people.retain(&is_wanted);
        let left_out = skipped.min(people.len());
        skipped -= left_out;
        found.extend(people.into_iter().skip(left_out));
        after = next;
    }
    found.truncate(limit);
    Ok(found)
}

async fn find_people(caller: &Caller, text: &str, skipped: usize, limit: u32) -> ApiResult<Vec<Profile>> {
    let Some(name) = local_name(caller, text) else { return Ok(Vec::new()) };
    // Whoever is called exactly so comes first.
    let exact = caller.client.profile(Some(name.clone())).await.ok();
    let is_other = |profile: &Profile| exact.as_ref().is_none_or(|exact| exact.user != profile.user);
    let before = skipped.saturating_sub(usize::from(exact.is_some()));
    let others = people(caller, &name, (before, to_usize(limit)), is_other).await?;
    Ok(exact.into_iter().filter(|_| skipped == 0).chain(others).take(to_usize(limit)).collect())
}

/// Posts by this account, or by anybody. Only its author finds an unlisted one.
async fn find_posts(
    caller: &Caller,
    text: &str,
    params: &Params,
    skipped: usize,
    limit: u32,
) -> ApiResult<Vec<ShownPost>> {
    // All that is skipped is read.
    if skipped >= to_usize(limits::ANSWER_POSTS_MAX) {
        return Ok(Vec::new());
    }
    let (mut page, author) = (Page::of(params).downwards(), params.filled("account_id"));
    page.limit = limit.saturating_add(u32::try_from(skipped).unwrap_or(u32::MAX));
    let me = caller.me().ok().map(|me| me.user);
    let is_wanted = |post: &ShownPost| {
        let by = post.post_id().author;
        (entities::is_listed(post) || me == Some(by)) && author.is_none_or(|id| ids::of_person(by) == id)
    };
    let (posts, _) = page.read(caller, &[PostList::searched(text)], is_wanted).await?;
    Ok(posts.into_iter().skip(skipped).take(to_usize(limit)).collect())
}

async fn find_tags(caller: &Caller, text: &str, skipped: usize, limit: u32) -> ApiResult<Vec<Json>> {
    let take = |answer| if let crate::client::Answer::Names { names, .. } = answer { Some(names) } else { None };
    let names = caller.client.ask(crate::client::Question::Hashtags(text.to_owned()), take).await?;
    let followed = if caller.me().is_ok() { caller.client.followed_tags().await? } else { Vec::new() };
    let names = names.iter().skip(skipped).take(to_usize(limit));
    Ok(names.map(|name| tags::entity(name, &caller.base, &followed)).collect())
}
