//! Reading announcements, dismissing them and reacting to them.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::Path;

use crate::common::writes::toggle;
use gaggle_base::time::Hlc;
use gaggle_client::text::graphemes;
use gaggle_client::v2::admin_model::{Announcement, Text};
use gaggle_client::v2::{Collection, Operation, Profile, RecordKey, Value, reads};
use gaggle_web::entities::site;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::response::{empty_if_denied, empty_list, empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::caller::{Caller, User};

/// The most bytes of a Unicode emoji. The longest sequences have 35.
const EMOJI_BYTES_MAX: usize = 40;

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v1/announcements", Scope("read profile read:accounts read:statuses"), list)
        .map_responses(empty_if_denied)
        .post("/api/v1/announcements/{id}/dismiss", Scope("write:accounts"), dismiss)
        .put("/api/v1/announcements/{id}/reactions/{name}", Scope("write:favourites"), react)
        .delete("/api/v1/announcements/{id}/reactions/{name}", Scope("write:favourites"), unreact)
}

/// The announcements, bypassing the cache: the user may have reacted through another gateway just now.
async fn all(caller: &Caller) -> ApiResult<Vec<Announcement>> {
    let of_site = caller.gateway.client().read(reads::admin::site()).await?.announcements;
    Ok(of_site.into_iter().chain(new_name(caller.me()?)).collect())
}

/// The personal announcement for a user whose name has got a suffix. Apps have no other way to show a message from the site.
fn new_name(me: &Profile) -> Option<Announcement> {
    let (old, _) = me.name.split_once('~')?;
    let new = &me.name;
    let id = Hlc::at(me.created_at());
    let text = format!(
        "Your username is now {new}. Another user registered {old} first, while this site's servers could not reach each \
         other. You keep your posts and followers, and can still log in as {old}."
    );
    Some(Announcement { id, updated: id, text, reactions: BTreeMap::new() })
}

async fn find(caller: &Caller, id: &str) -> ApiResult<Announcement> {
    all(caller).await?.into_iter().find(|known| ids::of_timestamp(known.id) == id).ok_or_else(ApiError::not_found)
}

async fn own_keys(caller: &Caller, collection: Collection) -> ApiResult<BTreeSet<RecordKey>> {
    Ok(caller.client.own_records(collection).await?.into_iter().map(|(key, ..)| key).collect())
}

async fn list(User(caller): User) -> ApiResult {
    let all = all(&caller).await?;
    if all.is_empty() {
        return Ok(empty_list());
    }
    let dismissed = own_keys(&caller, Collection::AnnouncementDismissal).await?;
    let reacted = own_keys(&caller, Collection::AnnouncementReaction).await?;
    let pictures = caller.gateway.site().await;
    let entity = |known: &Announcement| {
        let has_reacted = |name: &str| reacted.contains(&RecordKey::Id(Announcement::reaction_key(known.id, name)));
        let mut entity = site::announcement(known, has_reacted, &pictures, &caller.base);
        entity["read"] = dismissed.contains(&RecordKey::Id(Announcement::key(known.id))).into();
        entity
    };
    json(&all.iter().map(entity).collect::<Vec<_>>())
}

async fn dismiss(User(caller): User, Path(id): Path<String>) -> ApiResult {
    let key = RecordKey::Id(Announcement::key(find(&caller, &id).await?.id));
    toggle(&caller.client, Operation::set(Collection::AnnouncementDismissal, key, Value::On)).await?;
    Ok(empty_object())
}

/// Whether a text is one pictograph, with its modifiers.
fn is_emoji(text: &str) -> bool {
    let is_pictograph =
        |char| matches!(char, '\u{20e3}' | '\u{2190}'..='\u{2bff}' | '\u{fe0f}' | '\u{1f000}'..='\u{1faff}');
    text.len() <= EMOJI_BYTES_MAX && graphemes(text) == 1 && text.contains(is_pictograph)
}

async fn react(User(caller): User, Path((id, name)): Path<(String, String)>) -> ApiResult {
    let known = find(&caller, &id).await?;
    let is_new = !known.reactions.contains_key(&name);
    if is_new && !is_emoji(&name) && !caller.gateway.site().await.emoji.contains_key(&name) {
        return Err(ApiError::invalid("Name is not a recognized emoji"));
    }
    let key = RecordKey::Id(Announcement::reaction_key(known.id, &name));
    // The user's write comes first, so that the user's quota bounds the operators' records too.
    toggle(&caller.client, Operation::set(Collection::AnnouncementReaction, key.clone(), Value::On)).await?;
    if is_new {
        let op = Operation::set(Collection::ReactionName, key, Value::of(&Text { text: name }));
        toggle(&caller.gateway.client(), op).await?;
    }
    Ok(empty_object())
}

async fn unreact(User(caller): User, Path((id, name)): Path<(String, String)>) -> ApiResult {
    let key = RecordKey::Id(Announcement::reaction_key(find(&caller, &id).await?.id, &name));
    toggle(&caller.client, Operation::set(Collection::AnnouncementReaction, key, Value::Off)).await?;
    Ok(empty_object())
}
