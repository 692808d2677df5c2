//! A user's defaults for posting and reading.

use axum::http::{HeaderMap, header};
use serde_json::json;

use gaggle_base::id::Language;
use gaggle_web::entities::account::{Preferences, default_visibility};
use gaggle_web::error::ApiResult;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::User;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new().get("/api/v1/preferences", Scope("read:accounts"), read)
}

async fn read(User(caller): User, headers: HeaderMap) -> ApiResult {
    let preferences = Preferences::of(caller.me()?);
    // Some apps crash without a language.
    let language = preferences.language.as_deref().unwrap_or(accepted_language(&headers));
    json(&json!({
        "posting:default:visibility": default_visibility(caller.me()?),
        "posting:default:sensitive": preferences.sensitive,
        "posting:default:language": language,
        "posting:default:quote_policy": preferences.quote_policy.unwrap_or_default(),
        "reading:expand:media": "default",
        "reading:expand:spoilers": false,
        "reading:autoplay:gifs": false,
    }))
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
