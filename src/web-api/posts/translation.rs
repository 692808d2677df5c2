//! The translation of a status, and the languages that are on offer.

use axum::extract::Path;
use axum::http::HeaderMap;
use serde::Deserialize;

use crate::common::posts::find;
use gaggle_client::v2::Collection;
use gaggle_web::error::ApiResult;
use gaggle_web::params::Params;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, NO_USER, Scope};
use gaggle_web::server::browser;
use gaggle_web::server::caller::{User, Visitor};
use gaggle_web::translation;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new().get("/api/v1/instance/translation_languages", NO_USER, languages).post(
        "/api/v1/statuses/{id}/translate",
        Scope("read:statuses"),
        translate,
    )
}

async fn languages(visitor: Visitor) -> ApiResult {
    json(&translation::offered(&visitor.gateway).await?)
}

#[derive(Deserialize)]
struct TranslateParams {
    /// The target. The default is the language of the account, or else of the request.
    lang: Option<String>,
    /// The language of the status, or `auto`, if it states the wrong one.
    source: Option<String>,
}

async fn translate(
    User(caller): User,
    Path(id): Path<String>,
    headers: HeaderMap,
    Params(params): Params<TranslateParams>,
) -> ApiResult {
    let post = find(&caller.client, &id).await?;
    let target = match params.lang {
        Some(lang) => lang,
        None => {
            let own = caller.client.own_text(Collection::Locale).await?;
            if own.is_empty() { browser::locale(&headers).code().to_owned() } else { own }
        }
    };
    json(&Box::pin(translation::translate(&caller, &post, params.source.as_deref(), &target)).await?)
}
