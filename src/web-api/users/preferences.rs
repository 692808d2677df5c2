//! A user's defaults for posting and reading.

use axum::http::{HeaderMap, header};
use serde::Deserialize;
use serde_json::json;

use gaggle_base::id::Language;
use gaggle_client::v2::personal::{MediaDisplay, ReadingPreferences};
use gaggle_client::v2::{Collection, RecordKey, Value};
use gaggle_web::entities::account::{Preferences, default_visibility};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::locale::Locale;
use gaggle_web::params::Params;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/gaggle/languages", Scope("read:accounts"), languages)
        .patch("/api/gaggle/languages", Scope("write:accounts"), set_languages)
        .get("/api/v1/preferences", Scope("read:accounts"), read)
        .patch("/api/gaggle/preferences", Scope("write:accounts"), update)
}

async fn read(User(caller): User, headers: HeaderMap) -> ApiResult {
    respond(&caller, &headers, stored(&caller).await?)
}

#[derive(Deserialize)]
struct UpdateParams {
    #[serde(rename = "reading:expand:media")]
    media: Option<MediaDisplay>,
    #[serde(rename = "reading:expand:spoilers")]
    expands_warnings: Option<bool>,
}

/// Changes the preferences for reading, for which Mastodon's API has no endpoint.
async fn update(User(caller): User, headers: HeaderMap, Params(params): Params<UpdateParams>) -> ApiResult {
    let before = stored(&caller).await?;
    let reading = ReadingPreferences {
        media: params.media.unwrap_or(before.media),
        expands_warnings: params.expands_warnings.unwrap_or(before.expands_warnings),
    };
    caller.client.put(Collection::ReadingPreferences, RecordKey::Own, Value::of(&reading)).await?;
    respond(&caller, &headers, reading)
}

async fn stored(caller: &Caller) -> ApiResult<ReadingPreferences> {
    let records = caller.client.own_records(Collection::ReadingPreferences).await?;
    Ok(records.first().and_then(|(.., value)| value.get()).unwrap_or_default())
}

fn respond(caller: &Caller, headers: &HeaderMap, reading: ReadingPreferences) -> ApiResult {
    let preferences = Preferences::of(caller.me()?);
    // Some apps crash without a language.
    let language = preferences.language.as_deref().unwrap_or(accepted_language(headers));
    json(&json!({
        "posting:default:visibility": default_visibility(caller.me()?),
        "posting:default:sensitive": preferences.sensitive,
        "posting:default:language": language,
        "posting:default:quote_policy": preferences.quote_policy.unwrap_or_default(),
        "reading:expand:media": reading.media,
        "reading:expand:spoilers": reading.expands_warnings,
        "reading:autoplay:gifs": false,
    }))
}

/// The language of the user's e-mails, and those that the public timelines show.
async fn languages(User(caller): User) -> ApiResult {
    let operator = caller.gateway.client();
    let user = caller.me()?.user;
    let chosen = operator.account_record(user, Collection::ReadingLanguages, RecordKey::Own).await?.into_text();
    let chosen = Vec::from_iter(chosen.iter().flat_map(|codes| codes.as_str().split_whitespace()));
    json(&json!({"locale": Locale::of_account(&operator, user).await?.code(), "chosen_languages": chosen}))
}

#[derive(Deserialize)]
struct LanguageParams {
    locale: Option<String>,
    /// One empty code stands for all languages.
    #[serde(default)]
    chosen_languages: Vec<String>,
}

async fn set_languages(User(caller): User, Params(params): Params<LanguageParams>) -> ApiResult {
    const CHOSEN_MAX: usize = 100;
    let known = |code: String| Locale::preferred_in(&code).ok_or_else(|| ApiError::unsupported("this locale"));
    let locale = params.locale.map(known).transpose()?;
    if params.chosen_languages.len() > CHOSEN_MAX {
        return Err(ApiError::invalid(format!("Choose at most {CHOSEN_MAX} languages")));
    }
    if !params.chosen_languages.is_empty() {
        let codes = Vec::from_iter(params.chosen_languages.into_iter().filter(|code| !code.is_empty()));
        codes.iter().try_for_each(|code| code.parse::<Language>().map(drop)).map_err(ApiError::invalid)?;
        let value = if codes.is_empty() {
            Value::Off
        } else {
            Value::Text(codes.join(" ").parse().map_err(ApiError::invalid)?)
        };
        caller.client.put(Collection::ReadingLanguages, RecordKey::Own, value).await?;
    }
    if let Some(locale) = locale {
        locale.store(&caller.client).await?;
    }
    languages(User(caller)).await
}

/// The first language in `Accept-Language`, without its region. The default is English.
fn accepted_language(headers: &HeaderMap) -> &str {
    let languages = headers.get(header::ACCEPT_LANGUAGE).and_then(|languages| languages.to_str().ok());
    let first = languages.and_then(|languages| languages.split([',', ';', '-']).next());
    first.filter(|first| first.parse::<Language>().is_ok()).unwrap_or("en")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_language_is_found_for_everybody() {
        for (asked, expected) in [("de-AT,de;q=0.9,en;q=0.8", "de"), ("fr;q=0.5", "fr"), ("*", "en"), ("", "en")] {
            let headers = HeaderMap::from_iter([(header::ACCEPT_LANGUAGE, asked.parse().unwrap())]);
            assert_eq!(accepted_language(&headers), expected, "{asked}");
        }
    }
}
