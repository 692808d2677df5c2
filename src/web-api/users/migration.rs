//! Moving between accounts. The new account lists the old one as an alias, and then the old one moves its followers.

use serde::Deserialize;
use serde_json::json;

use crate::auth::access::confirm_password;
use gaggle_base::id::UserId;
use gaggle_client::v2::federation_model::Object;
use gaggle_client::v2::remote::Migration;
use gaggle_client::v2::{Collection, Operation, RecordKey, Value};
use gaggle_federation::discovery::Handle;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::federation::incoming::moves;
use gaggle_web::federation::resolve;
use gaggle_web::federation::site::Site;
use gaggle_web::former::account_uri;
use gaggle_web::params::Params;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

/// The most aliases of an account. Each may cost a fetch.
const ALIASES_MAX: usize = 10;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/gaggle/migration", Scope("read:accounts"), show)
        .delete("/api/gaggle/migration", Scope("write:accounts"), cancel)
        .post("/api/v1/accounts/alias", Scope("write:accounts"), set_aliases)
        .post("/api/v1/accounts/move", Scope("write:accounts"), move_account)
}

async fn of_account(site: &Site, user: UserId) -> ApiResult<Migration> {
    Ok(site.client.account_record(user, Collection::Migration, RecordKey::Own).await?.get().unwrap_or_default())
}

async fn federating(caller: &Caller) -> ApiResult<Site> {
    let error = || ApiError::unsupported("moving accounts, because it does not federate");
    Site::when_ready(&caller.gateway).await.ok_or_else(error)
}

fn respond(migration: &Migration) -> ApiResult {
    json(&json!({"aliases": migration.aliases, "moved_to": migration.moved_to}))
}

/// Stores the caller's aliases and successor. The change is also delivered to the servers of the account's followers.
async fn save(caller: &Caller, migration: &Migration) -> ApiResult<()> {
    Ok(caller.client.write_all(vec![Operation::set_own(Collection::Migration, Value::of(migration))]).await?)
}

async fn show(User(caller): User) -> ApiResult {
    match Site::when_ready(&caller.gateway).await {
        Some(site) => respond(&of_account(&site, caller.me()?.user).await?),
        None => respond(&Migration::default()),
    }
}

/// Resolves a handle or URL to an account's id and URI. The caller's own account is rejected.
async fn find(caller: &Caller, site: &Site, text: &str) -> ApiResult<(UserId, String)> {
    let found = match Handle::parse(text).filter(|handle| caller.gateway.is_own_domain(&handle.domain)) {
        Some(handle) => {
            caller.client.profile(Some(handle.username)).await.map(|one| Some(one.user)).map_err(ApiError::from)
        }
        None => resolve::any(site, text).await.map(Object::into_account),
    };
    let unknown = || ApiError::invalid(format!("There is no account {text}. Write it as name@example.org"));
    let user = found.map_err(|error| if error.is_not_found() { unknown() } else { error })?.ok_or_else(unknown)?;
    if user == caller.me()?.user {
        return Err(ApiError::invalid(format!("{text} is this account. Name your other one")));
    }
    Ok((user, site.client.uri_of(Object::Account(user)).await?.ok_or_else(unknown)?))
}

#[derive(Deserialize)]
struct AliasParams {
    #[serde(default)]
    also_known_as_uris: Vec<String>,
}

/// Replaces all aliases.
async fn set_aliases(User(caller): User, Params(params): Params<AliasParams>) -> ApiResult {
    let site = federating(&caller).await?;
    if params.also_known_as_uris.len() > ALIASES_MAX {
        return Err(ApiError::invalid(format!("An account can have at most {ALIASES_MAX} aliases")));
    }
    let before = of_account(&site, caller.me()?.user).await?;
    let mut aliases = Vec::new();
    for text in &params.also_known_as_uris {
        let uri = match text.trim() {
            "" => continue,
            // An existing alias is not resolved again, because its server may be gone.
            text if before.aliases.iter().any(|known| known == text) => text.to_owned(),
            text => find(&caller, &site, text).await?.1,
        };
        if !aliases.contains(&uri) {
            aliases.push(uri);
        }
    }
    let migration = Migration { aliases, ..before };
    save(&caller, &migration).await?;
    respond(&migration)
}

#[derive(Deserialize)]
struct MoveParams {
    moved_to_uri: String,
    password: Option<String>,
}

/// Moves the caller's followers to the new account. If the request is interrupted, repeating it moves the remaining
/// local followers.
async fn move_account(User(caller): User, Params(params): Params<MoveParams>) -> ApiResult {
    let site = federating(&caller).await?;
    let me = caller.me()?.user;
    let target = params.moved_to_uri.trim();
    confirm_password(&caller, params.password.clone()).await?;
    let (user, uri) = find(&caller, &site, target).await?;
    let successor = Box::pin(moves::current_state(&site, user)).await?;
    if successor.is_suspended || successor.migration.moved_to.is_some() {
        return Err(ApiError::invalid(format!("{target} is suspended, or has moved itself")));
    }
    if !successor.migration.aliases.contains(&account_uri(site.base(), me)) {
        return Err(ApiError::invalid(format!(
            "{target} does not list this account as an alias. Add that there first"
        )));
    }
    let migration = Migration { moved_to: Some(uri), ..of_account(&site, me).await? };
    save(&caller, &migration).await?;
    moves::carry_over(&site, me, user).await?;
    respond(&migration)
}

/// Removes the redirect to the new account. Followers who have already moved stay there.
async fn cancel(User(caller): User) -> ApiResult {
    let site = federating(&caller).await?;
    let migration = Migration { moved_to: None, ..of_account(&site, caller.me()?.user).await? };
    save(&caller, &migration).await?;
    respond(&migration)
}
