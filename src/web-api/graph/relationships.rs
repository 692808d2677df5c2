//! Relationships between the user and other accounts: follows, mutes and blocks. Following a locked account
//! creates a follow request, and unfollowing withdraws it.

use axum::extract::Path;
use axum::http::Uri;
use serde::Deserialize;

use crate::common::expiry::after_seconds;
use crate::common::paging::PageParams;
use crate::common::users::{
    account_options, related_response, relationship_response, relationship_with, user_ref, user_refs,
};
use gaggle_base::id::Language;
use gaggle_client::v2::personal::{AccountOptions, FollowOptions, MuteOptions, Note};
use gaggle_client::v2::{Action, Collection, FollowState, Operation, RecordKey, Related, Value};
use gaggle_web::entities::relationship::relationship;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::params::{Params, Verbatim};
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::User;

pub(crate) fn routes() -> ApiRoutes {
    let set = |collection: Collection, value: Value| {
        move |user, id| {
            change(user, id, move |name| Action::Operations(vec![Operation::set_account(collection, name, value)]))
        }
    };
    ApiRoutes::new()
        .get("/api/v1/accounts/relationships", Scope("read:follows"), read)
        .post("/api/v1/accounts/{id}/follow", Scope("write:follows"), follow)
        .post("/api/v1/accounts/{id}/unfollow", Scope("write:follows"), set(Collection::Follow, Value::Off))
        .post("/api/v1/accounts/{id}/mute", Scope("write:mutes"), mute)
        .post("/api/v1/accounts/{id}/endorse", Scope("write:accounts"), set(Collection::FeaturedAccount, Value::On))
        .post("/api/v1/accounts/{id}/pin", Scope("write:accounts"), set(Collection::FeaturedAccount, Value::On))
        .post("/api/v1/accounts/{id}/unendorse", Scope("write:accounts"), set(Collection::FeaturedAccount, Value::Off))
        .post("/api/v1/accounts/{id}/unpin", Scope("write:accounts"), set(Collection::FeaturedAccount, Value::Off))
        .post("/api/v1/accounts/{id}/note", Scope("write:accounts"), note)
        .post("/api/v1/accounts/{id}/unmute", Scope("write:mutes"), set(Collection::Mute, Value::Off))
        .post("/api/v1/accounts/{id}/block", Scope("write:blocks"), |user, id| change(user, id, Action::Block))
        .post("/api/v1/accounts/{id}/unblock", Scope("write:blocks"), set(Collection::Block, Value::Off))
        .post("/api/v1/accounts/{id}/remove_from_followers", Scope("write:follows"), |user, id| {
            change(user, id, |name| Action::Operations(vec![Operation::RemoveFollower(name)]))
        })
        .get("/api/v1/mutes", Scope("read:mutes"), |user, uri, page| list(user, uri, page, Collection::Mute))
        .get("/api/v1/blocks", Scope("read:blocks"), |user, uri, page| list(user, uri, page, Collection::Block))
}

#[derive(Deserialize)]
struct Ids {
    #[serde(default)]
    id: Vec<String>,
    with_suspended: Option<bool>,
}

async fn read(User(caller): User, Params(Ids { id, with_suspended }): Params<Ids>) -> ApiResult {
    let mut found = Vec::new();
    for names in user_refs(&caller, &id)? {
        let mut batch = caller.client.relationships(names).await?;
        batch.retain(|one| with_suspended == Some(true) || one.suspended != Some(true));
        let options = account_options(&caller, &batch).await?;
        found.extend(batch.iter().zip(&options).map(|(one, options)| relationship(one, options)));
    }
    json(&found)
}

/// The accounts that the user has muted or blocked.
async fn list(User(caller): User, uri: Uri, Params(page): Params<PageParams>, collection: Collection) -> ApiResult {
    related_response(&caller, &uri, &page, Related::Of(None, collection)).await
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct FollowParams {
    reblogs: Option<bool>,
    notify: Option<bool>,
    languages: Vec<String>,
}

/// Follows an account, or changes the options of a follow. A new follow starts from the defaults.
async fn follow(User(caller): User, Path(id): Path<String>, Params(params): Params<FollowParams>) -> ApiResult {
    let name = user_ref(&id)?;
    let before = relationship_with(&caller, &name).await?;
    let stored = account_options(&caller, &[before]).await?.pop().unwrap_or_default();
    let kept = if before.outgoing == FollowState::None { AccountOptions::default() } else { stored.clone() };
    // A locale such as `en_US` stands for its language, which is what posts name.
    let language = |code: &String| code.split('_').next().unwrap_or_default().to_owned();
    let languages: Vec<String> = params.languages.iter().filter(|code| !code.is_empty()).map(language).collect();
    languages.iter().try_for_each(|code| code.parse::<Language>().map(drop)).map_err(ApiError::invalid)?;
    let options = FollowOptions {
        hides_boosts: params.reblogs.map_or(kept.follow.hides_boosts, |shows| !shows),
        languages: if params.languages.is_empty() { kept.follow.languages } else { languages },
    };
    let set = |of, value| Operation::set_account(of, &name, value);
    let notifies = params.notify.unwrap_or(kept.notifies);
    let ops = [
        Some(Operation::follow(&name)),
        (options != stored.follow).then(|| set(Collection::FollowOptions, Value::of(&options))),
        (notifies != stored.notifies)
            .then(|| set(Collection::NotifyOfPosts, if notifies { Value::On } else { Value::Off })),
        (kept.featured != stored.featured).then(|| set(Collection::FeaturedAccount, Value::Off)),
    ];
    caller.client.write_all(ops.into_iter().flatten().collect()).await?;
    caller.gateway.forget(&caller.me()?.name);
    let mut after = relationship_with(&caller, &name).await?;
    // The server of an unlocked account accepts in a moment. Apps do not ask again, and would keep showing a request.
    if after.outgoing == FollowState::Requested {
        let followee = caller.client.profile(Some(name)).await?;
        if followee.remote.is_some() && !followee.locked {
            after.outgoing = FollowState::Following;
        }
    }
    json(&relationship(&after, &account_options(&caller, &[after]).await?[0]))
}

#[derive(Deserialize)]
struct MuteParams {
    notifications: Option<bool>,
    duration: Option<String>,
}

async fn mute(User(caller): User, Path(id): Path<String>, Params(params): Params<MuteParams>) -> ApiResult {
    let name = user_ref(&id)?;
    let expires = after_seconds("duration", &params.duration.unwrap_or_default())?;
    caller
        .client
        .mute(&name, MuteOptions { keeps_notifications: params.notifications == Some(false), expires })
        .await?;
    relationship_response(&caller, &name).await
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct NoteParams {
    comment: Verbatim,
}

/// Sets the private note on an account. A blank one clears it.
async fn note(User(caller): User, Path(id): Path<String>, Params(params): Params<NoteParams>) -> ApiResult {
    let name = user_ref(&id)?;
    let text = params.comment.0.unwrap_or_default();
    let value = if text.trim().is_empty() { Value::Off } else { Value::of(&Note { text }) };
    caller.client.put(Collection::AccountNote, RecordKey::Account(name.clone()), value).await?;
    relationship_response(&caller, &name).await
}

/// Sends a command about an account, and responds with the new relationship.
async fn change(User(caller): User, Path(id): Path<String>, action: impl FnOnce(String) -> Action) -> ApiResult {
    let name = user_ref(&id)?;
    caller.client.perform(action(name.clone())).await?;
    caller.gateway.forget(&caller.me()?.name);
    relationship_response(&caller, &name).await
}
