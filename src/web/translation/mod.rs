//! Translates posts through a LibreTranslate server.
//!
//! | module | job |
//! |---|---|
//! | [`server`] | the requests to that server |
//! | [`languages`] | maps its codes of languages to those of apps |
//! | [`markup`] | protects links and emoji on the way there, and trusts nothing on the way back |

mod languages;
mod markup;
mod server;

use std::collections::BTreeMap;

use axum::http::StatusCode;
use serde_json::{Value, json};

use crate::entities::status;
use crate::error::{ApiError, ApiResult};
use crate::server::caller::Caller;
use crate::server::state::Gateway;
use gaggle_client::v2::PostView;
use gaggle_federation::html;
use languages::AUTO;
use server::Server;

/// Who has translated, as readers are told.
const PROVIDER: &str = "LibreTranslate";

/// The targets of each source language, and under `und` those of a post without a language.
pub async fn offered(gateway: &Gateway) -> ApiResult<BTreeMap<String, Vec<String>>> {
    match Server::of(gateway) {
        Some(server) => Ok(languages::for_apps(&*server.languages().await?)),
        None => Ok(BTreeMap::new()),
    }
}

/// The `Translation` entity of a post that the caller has read. `source` overrules the language that the post states.
pub async fn translate(caller: &Caller, post: &PostView, source: Option<&str>, target: &str) -> ApiResult<Value> {
    let server = Server::of(&caller.gateway).ok_or_else(|| ApiError::unsupported("translations"))?;
    let forbidden = |message: String| ApiError::new(StatusCode::FORBIDDEN, message);
    if post.visibility().is_restricted() {
        return Err(forbidden("Only public and unlisted posts can be translated".to_owned()));
    }
    if post.details.members_only.is_some() && !server.config.gets_members_only {
        return Err(forbidden("A post for members only is not sent away for translation".to_owned()));
    }

    let known = server.languages().await?;
    let stated = post.details.presentation.as_ref().and_then(|options| options.language.as_ref());
    let (from, to) = languages::pair(&known, source.or(stated.map(|language| language.as_str())), target)
        .ok_or_else(|| forbidden("This site cannot translate into that language".to_owned()))?;

    let accounts = caller.accounts(status::names([post])).await?;
    let entity = status::original(post, &accounts, &caller.base).ok_or_else(ApiError::not_found)?;
    let entity = serde_json::to_value(entity).map_err(ApiError::internal)?;
    let mut translation = untranslated(&entity);
    let shortcodes = Vec::from_iter(items(&entity["emojis"]).filter_map(|emoji| emoji["shortcode"].as_str()));

    let mut texts = texts_in(&mut translation);
    let protect = |(text, is_html): &(&mut String, bool)| match is_html {
        true => markup::protect(text, &shortcodes),
        false => markup::protect(&html::escape(text), &shortcodes),
    };
    let sent = Vec::from_iter(texts.iter().map(protect));
    let translated = server.translate(caller, sent, from, to).await?;
    for ((text, is_html), new) in texts.iter_mut().zip(&translated.texts) {
        **text = if *is_html { markup::restore(new, text) } else { markup::restore_text(new) };
    }

    let detected = if from == AUTO { translated.detected.as_deref() } else { Some(from) };
    let detected = detected.filter(|code| known.contains_key(*code)).map_or("und", languages::code_for_apps);
    translation["detected_source_language"] = detected.into();
    translation["language"] = languages::code_for_apps(to).into();
    translation["provider"] = PROVIDER.into();
    Ok(translation)
}

fn items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// The parts of a status that a translation has.
fn untranslated(status: &Value) -> Value {
    let poll = status["poll"].as_object().map(|_| {
        let options = items(&status["poll"]["options"]).map(|option| json!({"title": option["title"]}));
        json!({"id": status["poll"]["id"], "options": Value::from_iter(options)})
    });
    let attachment =
        |one: &Value| json!({"id": one["id"], "description": one["description"].as_str().unwrap_or_default()});
    json!({
        "content": status["content"],
        "spoiler_text": status["spoiler_text"],
        "poll": poll,
        "media_attachments": Value::from_iter(items(&status["media_attachments"]).map(attachment)),
    })
}

/// The texts of a translation that are not empty, each with whether it is HTML.
fn texts_in(translation: &mut Value) -> Vec<(&mut String, bool)> {
    let mut found = Vec::new();
    let mut pending = vec![("", translation)];
    while let Some((name, value)) = pending.pop() {
        match value {
            Value::Object(fields) => pending.extend(fields.iter_mut().rev().map(|(name, one)| (name.as_str(), one))),
            Value::Array(list) => pending.extend(list.iter_mut().rev().map(|one| (name, one))),
            Value::String(text) if name != "id" && !text.is_empty() => found.push((text, name == "content")),
            Value::String(_) | Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
    found
}
