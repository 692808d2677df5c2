//! Accounts to follow.

use axum::extract::Path;
use serde_json::json;

use crate::common::paging::{PageParams, PageSize};
use crate::common::users::{self, accounts_response};
use crate::common::writes::toggle;
use gaggle_client::v2::{Collection, Operation, Profile, Value, reads};
use gaggle_web::entities::account::named;
use gaggle_web::error::ApiResult;
use gaggle_web::params::Params;
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/gaggle/inviter", Scope("read:accounts"), inviter)
        .get("/api/v1/suggestions", Scope("read:accounts"), version_1)
        .delete("/api/v1/suggestions/{id}", Scope("write:accounts"), dismiss)
        .get("/api/v2/suggestions", Scope("read:accounts"), version_2)
}

/// The accounts, each with the number of the caller's followees who follow it.
async fn read(caller: &Caller, page: &PageParams) -> ApiResult<Vec<(u32, Profile)>> {
    Ok(caller.client.read(reads::accounts::suggestions(page.limit(PageSize::ACCOUNTS))).await?)
}

async fn version_1(User(caller): User, Params(page): Params<PageParams>) -> ApiResult {
    let profiles: Vec<Profile> = read(&caller, &page).await?.into_iter().map(|(_, profile)| profile).collect();
    accounts_response(&caller, &profiles).await
}

async fn version_2(User(caller): User, Params(page): Params<PageParams>) -> ApiResult {
    let found = read(&caller, &page).await?;
    let accounts = caller.accounts(found.iter().map(|(_, profile)| profile.name.clone()).collect()).await?;
    let suggestion = |(friends, profile): &(u32, Profile)| {
        let reason = if *friends > 0 { "friends_of_friends" } else { "most_followed" };
        Some(json!({"source": "global", "sources": [reason], "account": named(&accounts, &profile.name)?.json}))
    };
    json(&Vec::from_iter(found.iter().filter_map(suggestion)))
}

/// The account whose invite the caller registered with. An operator's invite has none.
async fn inviter(User(caller): User) -> ApiResult {
    let name = caller.client.read(reads::accounts::inviter()).await?;
    let accounts = caller.accounts(name.iter().cloned().collect()).await?;
    json(&json!({"account": name.as_deref().and_then(|name| named(&accounts, name)).map(|account| &account.json)}))
}

/// As in Mastodon, an unknown id is no error.
async fn dismiss(User(caller): User, Path(id): Path<String>) -> ApiResult {
    match users::find(&caller, &id).await {
        Ok(profile) if profile.user != caller.me()?.user => {
            let name = format!("~{}", profile.user);
            toggle(&caller.client, Operation::set_account(Collection::SuggestionDismissal, name, Value::On)).await?;
        }
        Err(error) if !error.is_not_found() => return Err(error),
        Ok(_) | Err(_) => {}
    }
    Ok(empty_object())
}
