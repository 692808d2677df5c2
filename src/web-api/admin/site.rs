//! What admins set for the whole site: its texts, its icon, custom emoji and announcements.

use std::collections::BTreeMap;

use axum::extract::{Path, Request};
use serde::Deserialize;

use crate::admin::listing;
use crate::common::users::local_name;
use crate::site::published_blocks;
use gaggle_base::time::Hlc;
use gaggle_base::{convert, limits};
use gaggle_client::text::graphemes;
use gaggle_client::v2::admin_model::DOCUMENTS;
use gaggle_client::v2::admin_model::HIDE_TIMELINES;
use gaggle_client::v2::admin_model::{AccountView, Announcement, SiteInfo, Text};
use gaggle_client::v2::{Attachment, Collection, Operation, RecordKey, Value, reads, shortcode};
use gaggle_media::Purpose;
use gaggle_web::entities::account::handle;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::ids;
use gaggle_web::media::{form, uploads};
use gaggle_web::params::{Params, Verbatim};
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::staff::{Admin, Event, Staff};

/// The setting that names an account. It holds the account's id, because a name can change.
const CONTACT_ACCOUNT: &str = "contact_account";

/// Each setting, with the most characters if it is a single line.
const SETTINGS: [(&str, Option<usize>); 10] = [
    ("name", Some(60)),
    ("description", Some(300)),
    ("about", None),
    ("rules", None),
    ("privacy_policy", None),
    ("terms_of_service", None),
    ("contact_email", Some(200)),
    (CONTACT_ACCOUNT, Some(200)),
    (published_blocks::SETTING, None),
    (HIDE_TIMELINES, None),
];

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/gaggle/admin/site", Scope("admin:read"), show)
        .patch("/api/gaggle/admin/site", Scope("admin:write"), update)
        .put("/api/gaggle/admin/pictures/icon", Scope("admin:write"), set_icon)
        .without_body_limit()
        .delete("/api/gaggle/admin/pictures/icon", Scope("admin:write"), remove_icon)
        .put("/api/gaggle/admin/pictures/emoji/{name}", Scope("admin:write"), set_emoji)
        .without_body_limit()
        .delete("/api/gaggle/admin/pictures/emoji/{name}", Scope("admin:write"), remove_emoji)
        .put("/api/gaggle/admin/emoji_categories", Scope("admin:write"), sort_emoji)
        .post("/api/gaggle/admin/announcements", Scope("admin:write"), announce)
        .put("/api/gaggle/admin/announcements/{id}", Scope("admin:write"), edit_announcement)
        .delete("/api/gaggle/admin/announcements/{id}", Scope("admin:write"), delete_announcement)
}

async fn current(staff: &Staff) -> ApiResult<SiteInfo> {
    staff.read(reads::admin::site()).await
}

/// Writes a record of the site, and makes this gateway show it at once.
async fn set(staff: &Staff, event: Event, (collection, key): Place, value: Value) -> ApiResult {
    staff.act(event, Operation::set(collection, key, value)).await?;
    staff.caller.gateway.forget_site().await;
    Ok(empty_object())
}

/// The collection and the key of a record.
type Place = (Collection, RecordKey<String>);

async fn find_account(staff: &Staff, name: String) -> ApiResult<Option<AccountView>> {
    match staff.read(reads::admin::account(name)).await {
        Err(error) if error.is_not_found() => Ok(None),
        found => found.map(Some),
    }
}

async fn show(Admin(staff): Admin) -> ApiResult {
    let info = current(&staff).await?;
    let mut settings = BTreeMap::from(SETTINGS.map(|(name, _)| (name, info.get(name).unwrap_or_default().to_owned())));
    if let Some(id) = info.get(CONTACT_ACCOUNT) {
        let account = find_account(&staff, id.to_owned()).await?;
        settings.insert(CONTACT_ACCOUNT, account.map(|found| handle(&found.profile.name)).unwrap_or_default());
    }
    json(&settings)
}

/// Validates a text, and returns it as it is stored.
fn clean(name: &str, text: &str, line_chars_max: Option<usize>) -> ApiResult<String> {
    let label = name.replace('_', " ");
    let mut text = convert::plain(text).trim().to_owned();
    if [published_blocks::SETTING, HIDE_TIMELINES].contains(&name) {
        return match text.as_str() {
            "true" | "1" => Ok("true".to_owned()),
            "false" | "0" | "" => Ok(String::new()),
            _ => Err(ApiError::invalid(format!("{name} must be true or false"))),
        };
    }
    if name == "rules" {
        let mut rules: Vec<&str> = Vec::new();
        for rule in text.lines().map(str::trim) {
            if !rule.is_empty() && !rules.contains(&rule) {
                rules.push(rule);
            }
        }
        text = rules.join("\n");
    }
    if let Some(max) = line_chars_max.filter(|max| text.contains('\n') || graphemes(&text) > *max) {
        return Err(ApiError::invalid(format!("The {label} must be one line of at most {max} characters")));
    }
    let max = if DOCUMENTS.contains(&name) { limits::LONG_TEXT_BYTES_MAX } else { limits::SITE_TEXT_BYTES_MAX };
    if text.len() > max {
        return Err(ApiError::invalid(format!("The {label} can have at most {max} bytes")));
    }
    let is_address = |text: &str| text.contains('@') && !text.contains(char::is_whitespace);
    if name == "contact_email" && !text.is_empty() && !is_address(&text) {
        return Err(ApiError::invalid("The contact email is not an address"));
    }
    Ok(text)
}

/// Changes the settings that the request names. An empty text restores the default.
async fn update(Admin(staff): Admin, Params(params): Params<BTreeMap<String, Verbatim>>) -> ApiResult {
    let info = current(&staff).await?;
    let mut events = Vec::new();
    let mut ops = Vec::new();
    let mut documents = Vec::new();
    for (name, line_chars_max) in SETTINGS {
        let Some(Verbatim(Some(text))) = params.get(name) else { continue };
        let mut text = clean(name, text, line_chars_max)?;
        if name == CONTACT_ACCOUNT && !text.is_empty() {
            let account = find_account(&staff, local_name(&staff.caller, &text).unwrap_or_default()).await?;
            let account = account.ok_or_else(|| ApiError::invalid(format!("There is no account {text}")))?;
            text = format!("~{}", account.profile.user);
        }
        if text != info.get(name).unwrap_or_default() {
            let key = RecordKey::Tag(name.parse().map_err(ApiError::internal)?);
            let is_long = text.len() > limits::SITE_TEXT_BYTES_MAX;
            let value = if text.is_empty() { Value::Off } else { Value::of(&Text { text }) };
            let event = Event::new("change_setting").detail(name.replace('_', " "));
            let op = Operation::set(Collection::SiteSetting, key, value);
            if is_long {
                documents.push((event, op));
            } else {
                events.push(event);
                ops.push(op);
            }
        }
    }
    // A long document can fill a request.
    for (event, op) in documents {
        staff.act(event, op).await?;
    }
    staff.act_all(events, ops).await?;
    staff.caller.gateway.forget_site().await;
    show(Admin(staff)).await
}

/// Processes and stores the picture in the parameter `file`.
async fn picture(staff: &Staff, request: Request, purpose: Purpose) -> ApiResult<Value> {
    let caller = &staff.caller;
    let (_, [file]) = form::read::<BTreeMap<String, Verbatim>, 1>(caller, request, [("file", purpose)]).await?;
    let file = file.ok_or_else(|| ApiError::unprocessable("file is missing"))?;
    let stored = file.process(caller).await?.store(caller, uploads::id_for(caller)?).await?;
    Ok(Value::of(&Attachment::new(stored.files)))
}

async fn set_icon(Admin(staff): Admin, request: Request) -> ApiResult {
    let value = picture(&staff, request, Purpose::Icon).await?;
    set(&staff, Event::new("change_icon"), (Collection::SiteIcon, RecordKey::Own), value).await
}

async fn remove_icon(Admin(staff): Admin) -> ApiResult {
    set(&staff, Event::new("remove_icon"), (Collection::SiteIcon, RecordKey::Own), Value::Off).await
}

fn emoji_place(name: &str) -> ApiResult<Place> {
    Ok((Collection::Emoji, RecordKey::Tag(shortcode(name).map_err(ApiError::invalid)?)))
}

async fn set_emoji(Admin(staff): Admin, Path(name): Path<String>, request: Request) -> ApiResult {
    let place = emoji_place(&name)?;
    let value = picture(&staff, request, Purpose::Emoji).await?;
    set(&staff, Event::new("add_emoji").detail(&name), place, value).await
}

#[derive(Deserialize)]
struct CategoryParams {
    shortcodes: Vec<String>,
    /// Without one, the emoji are in no category.
    category: Option<String>,
}

async fn sort_emoji(Admin(staff): Admin, Params(params): Params<CategoryParams>) -> ApiResult {
    let names = params.shortcodes.iter().map(|name| shortcode(name)).collect::<Result<Vec<_>, _>>();
    let category = params.category.unwrap_or_default();
    staff.operator().sort_emoji(&names.map_err(ApiError::invalid)?, &category, Some(staff.user)).await?;
    staff.caller.gateway.forget_site().await;
    Ok(empty_object())
}

async fn remove_emoji(Admin(staff): Admin, Path(name): Path<String>) -> ApiResult {
    set(&staff, Event::new("remove_emoji").detail(&name), emoji_place(&name)?, Value::Off).await
}

#[derive(Deserialize)]
struct AnnouncementParams {
    text: String,
}

impl AnnouncementParams {
    fn text(&self) -> ApiResult<String> {
        let text = clean("announcement", &self.text, None)?;
        if text.is_empty() { Err(ApiError::unprocessable("text is missing")) } else { Ok(text) }
    }
}

fn announcement_place(id: Hlc) -> Place {
    (Collection::Announcement, RecordKey::Id(Announcement::key(id)))
}

async fn find_announcement(staff: &Staff, id: &str) -> ApiResult<Announcement> {
    let id = listing::timestamp(id)?;
    current(staff).await?.announcements.into_iter().find(|known| known.id == id).ok_or_else(ApiError::not_found)
}

/// Publishes an announcement. A retry finds the one with the same text.
async fn announce(Admin(staff): Admin, Params(params): Params<AnnouncementParams>) -> ApiResult {
    let text = params.text()?;
    let all = current(&staff).await?.announcements;
    if let Some(known) = all.iter().find(|known| known.text == text) {
        return json(&serde_json::json!({"id": ids::of_timestamp(known.id)}));
    }
    let id = listing::now();
    let event = Event::new("create_announcement").detail(&text);
    set(&staff, event, announcement_place(id), Value::of(&Text { text })).await?;
    json(&serde_json::json!({"id": ids::of_timestamp(id)}))
}

async fn edit_announcement(
    Admin(staff): Admin,
    Path(id): Path<String>,
    Params(params): Params<AnnouncementParams>,
) -> ApiResult {
    let text = params.text()?;
    let known = find_announcement(&staff, &id).await?;
    if text == known.text {
        return Ok(empty_object());
    }
    let event = Event::new("edit_announcement").detail(&text);
    set(&staff, event, announcement_place(known.id), Value::of(&Text { text })).await
}

async fn delete_announcement(Admin(staff): Admin, Path(id): Path<String>) -> ApiResult {
    let known = find_announcement(&staff, &id).await?;
    set(&staff, Event::new("delete_announcement").detail(&known.text), announcement_place(known.id), Value::Off).await
}
