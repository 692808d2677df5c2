//! The form on which a newcomer chooses a name. It works without scripts.

use axum::response::{IntoResponse, Response};
use maud::html;
use serde::Deserialize;

use super::cookie::{Newcomer, State, Step};
use super::login::{NAMING_PATH, config, enter, error_page, expired};
use super::members;
use crate::entities::site;
use crate::error::{ApiError, ApiResult};
use crate::locale::Locale;
use crate::oauth::{mail, pages};
use crate::params::Params;
use crate::server::browser::is_cross_origin;
use crate::server::caller::Visitor;
use crate::server::routing::{get, post};
use crate::server::staff;
use crate::server::state::Routes;
use gaggle_base::id::{UserId, UserName};
use gaggle_client::v2::access::EmailAddress;
use gaggle_client::v2::{Client, Collection, Operation, Value};
use gaggle_client::{ClientError, ErrorCode};

pub(super) fn routes() -> Routes {
    Routes::new().route(NAMING_PATH, get(show).merge(post(submit)))
}

/// The newcomer of this browser, and where the login ends.
async fn newcomer(visitor: &Visitor) -> ApiResult<(Newcomer, String)> {
    config(&visitor.gateway).await?;
    match State::of(visitor).await? {
        Some(State { step: Step::Naming(newcomer), next, .. }) => Ok((newcomer, next)),
        Some(_) | None => Err(expired()),
    }
}

async fn form(visitor: &Visitor, name: &str, error: Option<&ApiError>) -> Response {
    let locale = visitor.locale();
    let has_rules = !site::rules(&*visitor.gateway.info().await).is_empty();
    let body = html! {
        p { (locale.text("This is your first login here. Others will see and mention you by this name, and it cannot be changed.")) }
        @if let Some(error) = error { p role="alert" { (locale.translate(error.message().trim_start_matches("Validation failed: "))) } }
        form method="post" action=(NAMING_PATH) {
            label {
                (locale.text("Username")) " "
                input name="username" value=(name) dir="ltr" autocapitalize="none" spellcheck="false" required autofocus;
            }
            @if has_rules { p { a href="/about" target="_blank" { (locale.text("Read the rules of this site")) } } }
            button { (locale.text("Create account")) }
        }
        p { (locale.text("Do you have an account here already? Then log in to that one, and link it in its settings.")) }
        p { a href="/" { (locale.text("Back to the login page")) } }
    };
    pages::page(locale, "Choose a username", &body)
}

async fn show(visitor: Visitor) -> Response {
    match newcomer(&visitor).await {
        Ok((newcomer, _)) => form(&visitor, &newcomer.suggested_name, None).await,
        Err(error) => error_page(&visitor, &error, "/auth/sso"),
    }
}

#[derive(Deserialize)]
struct NameParams {
    username: Option<String>,
}

async fn submit(visitor: Visitor, Params(params): Params<NameParams>) -> ApiResult {
    if is_cross_origin(&visitor.headers, &visitor.base) {
        return Err(ApiError::cross_origin(&visitor.base));
    }
    let (newcomer, next) = match newcomer(&visitor).await {
        Ok(found) => found,
        Err(error) => return Ok(error_page(&visitor, &error, "/auth/sso")),
    };
    let name = params.username.unwrap_or_default();
    Ok(match Box::pin(create(&visitor, &newcomer, name.trim().trim_start_matches('@'), &next)).await {
        Ok(response) => response,
        Err(error) => {
            (error.clone().into_response().status(), form(&visitor, &name, Some(&error)).await).into_response()
        }
    })
}

/// Creates the account and its first session. After a failure, it can be repeated at any gateway.
async fn create(visitor: &Visitor, newcomer: &Newcomer, name: &str, next: &str) -> ApiResult {
    let gateway = &visitor.gateway;
    let operator = gateway.client();
    let user = UserId::of(&newcomer.key);
    members::member(&operator, user).await?.ok_or_else(expired)?;
    if mail::account(&operator, user).await?.is_some() {
        return enter(visitor, user, next).await.map(|(_, response)| response);
    }

    let name: UserName = name.parse().map_err(ApiError::invalid)?;
    let is_first = staff::is_new_site(gateway).await;
    match operator.on_behalf_of(newcomer.key).write(Operation::register(name.clone())).await {
        Err(ClientError::Refused(error)) if error.code == ErrorCode::NameTaken => {
            return Err(ApiError::invalid(format!("Username {name} is not available")));
        }
        registered => drop(registered?),
    }
    if newcomer.role.is_some() {
        members::set_role(&operator, user, newcomer.role).await?;
    } else if is_first && config(gateway).await?.admin_groups.is_empty() {
        staff::offer_admin(gateway, user).await;
    }

    let (client, response) = enter(visitor, user, next).await?;
    if let Err(error) = furnish(&client, newcomer, visitor.locale()).await {
        tracing::warn!(%error, "cannot store the profile of a new account");
    }
    Ok(response)
}

/// Stores what the provider knows, and revokes the key of the registration, which would be listed as a device.
async fn furnish(client: &Client, newcomer: &Newcomer, locale: Locale) -> Result<(), ClientError> {
    let name = newcomer.display_name.as_ref().and_then(|name| name.parse().ok());
    let email = newcomer.email.clone().map(|address| EmailAddress { address, confirmation: None });
    let ops = [
        Some(Operation::revoke_device(UserId::of(&newcomer.key))),
        name.map(|name| Operation::set_own(Collection::DisplayName, Value::Text(name))),
        email.map(|email| Operation::set_own(Collection::EmailAddress, Value::of(&email))),
    ];
    client.write_all(ops.into_iter().flatten().collect()).await?;
    if locale == Locale::default() { Ok(()) } else { locale.store(client).await }
}
