//! People: profiles, who follows whom, mutes and blocks.

use axum::extract::Path;
use axum::http::{HeaderMap, Uri};
use serde_json::Value as Json;

use crate::client::{Client, PostList, Profile, Question, Related, Setting, Value, WriteOp};
use crate::convert;
use crate::id::Hashtag;
use crate::limits;
use crate::web::caller::{self, Caller};
use crate::web::entities::{self, Preferences};
use crate::web::error::{ApiError, ApiResult, FILES};
use crate::web::page;
use crate::web::params::Params;
use crate::web::{ids, instance, statuses, timelines};

/// People of a page, unless asked otherwise, and at most.
const LIMIT: u64 = 40;
const LIMIT_MAX: u64 = 80;
/// Names and values of a profile.
pub(super) const FIELDS_MAX: usize = 4;
/// Characters of each, so that all of them have room.
pub(super) const FIELD_CHARS_MAX: usize = 100;

/// The person of an account's id.
async fn find(caller: &Caller, id: &str) -> ApiResult<Profile> {
    let name = ids::person(id).ok_or_else(ApiError::not_found)?;
    Ok(caller.client.profile(Some(name)).await?)
}

/// The name in `ann`, `@ann` or `ann@social.example`, if that is here.
pub(super) fn local_name(caller: &Caller, acct: &str) -> Option<String> {
    let acct = acct.trim_start_matches('@');
    let (name, host) = acct.split_once('@').unwrap_or((acct, ""));
    let here = caller.base.split_once("://").map_or("", |(_, host)| host);
    let is_here = host.is_empty() || host == here || Some(host) == here.split(':').next();
    (is_here && !name.is_empty()).then(|| name.to_owned())
}

/// `GET /api/v1/accounts/:id`
pub(super) async fn read(caller: Caller, Path(id): Path<String>) -> ApiResult {
    caller::json(&entities::account(&find(&caller, &id).await?, &caller.base))
}

/// `GET /api/v1/accounts?id[]=...`
pub(super) async fn read_several(caller: Caller, params: Params) -> ApiResult {
    let wanted = params.list("id");
    let names = wanted.iter().take(limits::ANSWER_PEOPLE_MAX).filter_map(|id| ids::person(id)).collect();
    shown(&caller, caller.client.profiles(Question::Profiles(names)).await?)
}

/// `GET /api/v1/accounts/lookup?acct=...`
pub(super) async fn lookup(caller: Caller, params: Params) -> ApiResult {
    let name = local_name(&caller, params.required("acct")?).ok_or_else(ApiError::not_found)?;
    caller::json(&entities::account(&caller.client.profile(Some(name)).await?, &caller.base))
}

/// `GET /api/v1/accounts/verify_credentials`
pub(super) async fn verify(caller: Caller, headers: HeaderMap) -> ApiResult {
    caller.me()?;
    let mut response = own(&caller).await?;
    // The page asks this whenever it is opened. A cookie ends after a year, and somebody without a password has nothing else.
    if let Some(token) = caller.token.as_ref().filter(|token| caller::cookie(&headers).as_deref() == Some(token.text()))
    {
        caller::set_cookie(&mut response, &caller.base, Some(token));
    }
    Ok(response)
}

/// The caller's own account, as it is now.
async fn own(caller: &Caller) -> ApiResult {
    caller::json(&entities::own_account(&caller.client.profile(None).await?, &caller.base))
}

/// The answer to whoever asks for people.
pub(super) fn shown(caller: &Caller, people: Vec<Profile>) -> ApiResult {
    caller::json(&people.iter().map(|profile| entities::account(profile, &caller.base)).collect::<Vec<_>>())
}

/// One page of people, by what there is between them and somebody or something.
pub(super) async fn related(caller: &Caller, uri: &Uri, params: &Params, people: Related) -> ApiResult {
    // They are listed by their ids, which do not grow with time: nothing new comes before the first one.
    if params.filled("since_id").or(params.filled("min_id")).is_some() {
        return shown(caller, Vec::new());
    }
    let limit = page::limit(params, LIMIT, LIMIT_MAX);
    let before = params.filled("max_id").and_then(ids::first_person);
    let found = caller.client.profiles(Question::Related { people, before, limit }).await?;
    let is_full = found.len() >= crate::convert::to_usize(limit);
    let last = found.last().filter(|_| is_full).map(|last| ids::of_person(last.user));
    // Some libraries fail if a page has no links.
    let first = found.first().map(|first| ids::of_person(first.user));
    Ok(page::with_links(shown(caller, found)?, caller, uri, (first, last)))
}

/// `GET /api/v1/accounts/:id/followers`
pub(super) async fn followers(caller: Caller, Path(id): Path<String>, uri: Uri, params: Params) -> ApiResult {
    let name = ids::person(&id).ok_or_else(ApiError::not_found)?;
    related(&caller, &uri, &params, Related::To(name, Setting::Join)).await
}

/// `GET /api/v1/accounts/:id/following`
pub(super) async fn following(caller: Caller, Path(id): Path<String>, uri: Uri, params: Params) -> ApiResult {
    let name = ids::person(&id).ok_or_else(ApiError::not_found)?;
    related(&caller, &uri, &params, Related::Of(Some(name), Setting::Join)).await
}

/// `GET /api/v1/mutes`
pub(super) async fn mutes(caller: Caller, uri: Uri, params: Params) -> ApiResult {
    caller.me()?;
    related(&caller, &uri, &params, Related::Of(None, Setting::Mute)).await
}

/// `GET /api/v1/blocks`
pub(super) async fn blocks(caller: Caller, uri: Uri, params: Params) -> ApiResult {
    caller.me()?;
    related(&caller, &uri, &params, Related::Of(None, Setting::Block)).await
}

/// `GET /api/v1/accounts/:id/statuses`
pub(super) async fn statuses(caller: Caller, Path(id): Path<String>, uri: Uri, params: Params) -> ApiResult {
    let name = ids::person(&id).ok_or_else(ApiError::not_found)?;
    let is_on = |name| params.flag(name) == Some(true);
    let of = if is_on("pinned") { PostList::PinnedBy(name) } else { PostList::Profile(name) };
    if is_on("only_media") {
        return instance::nothing().await;
    }
    let (no_replies, no_boosts) = (is_on("exclude_replies"), is_on("exclude_reblogs"));
    let tag = params.filled("tagged").map(Hashtag::fold);
    timelines::filtered(&caller, &uri, &params, &[of], |post| {
        let is_boost = post.details.boosted_by.is_some();
        let is_tagged = tag.as_ref().is_none_or(|tag| super::tags::of_text(&post.text).contains(tag));
        is_tagged && if is_boost { !no_boosts } else { !(no_replies && entities::is_answer(post)) }
    })
    .await
}

/// `GET /api/v1/accounts/relationships?id[]=...`
pub(super) async fn relationships(caller: Caller, params: Params) -> ApiResult {
    caller.me()?;
    let wanted = params.list("id");
    let names = wanted.iter().take(limits::ANSWER_PEOPLE_MAX).filter_map(|id| ids::person(id)).collect();
    caller::json(&relations(&caller.client, names).await?)
}

async fn relations(client: &Client, names: Vec<String>) -> ApiResult<Vec<Json>> {
    Ok(client.relations(names).await?.iter().map(entities::relationship).collect())
}

/// `GET /api/v1/accounts/:id/featured_tags` and its like: what people have elsewhere.
pub(super) async fn about(caller: Caller, Path((id, what)): Path<(String, String)>) -> ApiResult {
    match what.as_str() {
        "endorsements" | "featured_tags" | "identity_proofs" | "lists" => {
            find(&caller, &id).await?;
            instance::nothing().await
        }
        _ => Err(ApiError::not_found()),
    }
}

/// Apps would say that they have done these.
fn check_options(params: &Params) -> ApiResult<()> {
    for (name, usual, what) in [
        ("notifications", true, "people of whom only the notifications are shown"),
        ("notify", false, "notifications of each post of a person"),
        ("reblogs", true, "people without their boosts"),
    ] {
        if params.flag(name).is_some_and(|flag| flag != usual) {
            return Err(ApiError::lacking(what));
        }
    }
    if params.number("duration").is_some_and(|seconds| seconds > 0) {
        return Err(ApiError::lacking("mutes that end by themselves"));
    }
    Ok(())
}

/// `POST /api/v1/accounts/:id/follow` and its like: answers with what there is now.
pub(super) async fn act(caller: Caller, Path((id, action)): Path<(String, String)>, params: Params) -> ApiResult {
    caller.me()?;
    check_options(&params)?;
    let name = ids::person(&id).ok_or_else(ApiError::not_found)?;
    let set = |setting, value| vec![WriteOp::set_person(setting, name.clone(), value)];
    let changes = match action.as_str() {
        "follow" => set(Setting::Join, Value::On),
        "unfollow" => set(Setting::Join, Value::Off),
        "mute" => set(Setting::Mute, Value::On),
        "unmute" => set(Setting::Mute, Value::Off),
        "block" => WriteOp::block(name.clone()).into(),
        "unblock" => set(Setting::Block, Value::Off),
        "remove_from_followers" => {
            return Err(ApiError::lacking(
                "a way to remove followers: somebody whom you block does not follow you until you unblock them",
            ));
        }
        "pin" | "unpin" | "endorse" | "unendorse" => return Err(ApiError::lacking("featured people")),
        "note" => return Err(ApiError::lacking("notes on people")),
        _ => return Err(ApiError::not_found()),
    };
    for change in changes {
        statuses::switch(&caller.client, change).await?;
    }
    caller.door.forget(&caller.me()?.name);
    let relation = relations(&caller.client, vec![name]).await?.pop().ok_or_else(ApiError::not_found)?;
    caller::json(&relation)
}

/// `PATCH /api/v1/accounts/update_credentials`
pub(super) async fn update(caller: Caller, params: Params) -> ApiResult {
    let me = caller.me()?;
    if params.filled("avatar").or(params.filled("header")).is_some() {
        return Err(ApiError::lacking(FILES));
    }
    if params.flag("locked") == Some(true) {
        return Err(ApiError::lacking("requests to follow: everybody may follow you"));
    }
    if params.flag("hide_collections") == Some(true) {
        return Err(ApiError::lacking("hidden lists of followers"));
    }
    if params.flag("indexable") == Some(false) {
        return Err(ApiError::lacking("accounts that searches leave out: post unlisted instead"));
    }
    params.filled("source[privacy]").map(statuses::is_unlisted).transpose()?;
    let before = Preferences::of(me);
    let now = preferences(&params, before.clone())?;
    // Nothing is written before all is checked. Only the cluster checks a display name, so that comes first.
    let mut ops = Vec::new();
    for (name, setting) in [("display_name", Setting::DisplayName), ("note", Setting::About)] {
        ops.extend(params.text(name).map(|text| text_op(setting, &convert::plain(text))).transpose()?);
    }
    let text = |preferences: &Preferences| serde_json::to_string(preferences).map_err(entities::failed);
    if text(&before)? != text(&now)? {
        ops.push(text_op(Setting::Preferences, &text(&now)?)?);
    }
    for op in ops {
        statuses::switch(&caller.client, op).await?;
    }
    caller.door.forget(&me.name);
    own(&caller).await
}

fn preferences(params: &Params, before: Preferences) -> ApiResult<Preferences> {
    let mut fields = before.fields;
    if params.mentions("fields_attributes") {
        let records = params.records("fields_attributes", ["name", "value"]).into_iter();
        let filled = records.filter(|parts| *parts != ["", ""]).take(FIELDS_MAX);
        fields = filled.map(|[name, value]| (name.to_owned(), value.to_owned())).collect();
        if fields.iter().any(|(name, _)| name.is_empty()) {
            return Err(ApiError::unprocessable("Validation failed: each field needs a label"));
        }
        if fields.iter().any(|(name, value)| [name, value].iter().any(|part| part.chars().count() > FIELD_CHARS_MAX)) {
            let message = format!("Validation failed: a field has up to {FIELD_CHARS_MAX} characters");
            return Err(ApiError::unprocessable(message));
        }
    }
    Ok(Preferences {
        bot: params.flag("bot").unwrap_or(before.bot),
        discoverable: params.flag("discoverable").unwrap_or(before.discoverable),
        privacy: params.filled("source[privacy]").map_or(before.privacy, str::to_owned),
        sensitive: params.flag("source[sensitive]").unwrap_or(before.sensitive),
        language: params.filled("source[language]").map(str::to_owned).or(before.language),
        fields,
    })
}

/// Fills in a setting of one's own, or empties it.
pub(super) async fn set_text(client: &Client, setting: Setting, text: &str) -> ApiResult<()> {
    statuses::switch(client, text_op(setting, text)?).await.map(drop)
}

fn text_op(setting: Setting, text: &str) -> ApiResult<WriteOp> {
    let value = match text {
        "" => Value::Off,
        text => {
            Value::Text(text.parse().map_err(|error| ApiError::unprocessable(format!("Validation failed: {error}")))?)
        }
    };
    Ok(WriteOp::set_own(setting, value))
}
