//! The cluster's everyday settings. Those that can delete users' data, send it elsewhere or take the site down are for
//! operators.

use std::collections::BTreeMap;
use std::net::IpAddr;

use serde::Deserialize;
use serde_json::json;
use url::Url;

use gaggle_base::topology::shared::{Change, Key, Layers, Origin, Resolved, SettingError};
use gaggle_net::tasks::spawn_blocking;
use gaggle_node::files::disk;
use gaggle_node::settings::{local, records};
use gaggle_web::Channels;
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::oauth::mail;
use gaggle_web::params::{Params, Verbatim};
use gaggle_web::response::{empty_object, json};
use gaggle_web::server::api_routes::{ApiRoutes, Scope};
use gaggle_web::server::staff::{Admin, Staff};

const SMTP: &str = "email.smtp";
const PASSWORD: &str = "email.password";

/// The keys that admins may read and change.
const EVERYDAY: [&str; 21] = [
    "people.registration",
    "people.public",
    "people.confirm_email",
    "posts.max_characters",
    "posts.max_attachments",
    "moderation.hold_waves",
    "outbound.link_previews",
    "email.from",
    SMTP,
    "email.username",
    PASSWORD,
    "alerts.after",
    "alerts.webhook",
    "alerts.ping",
    "media.picture_megabytes",
    "media.video_megabytes",
    "media.quota_megabytes",
    "federation.allow_list",
    "federation.signed_fetches",
    "federation.reject_words",
    "federation.post_max_age",
];

pub(super) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/gaggle/admin/config", Scope("admin:read"), show)
        .patch("/api/gaggle/admin/config", Scope("admin:write"), update)
        .post("/api/gaggle/admin/config/test_email", Scope("admin:write"), test_email)
        .post("/api/gaggle/admin/config/test_alerts", Scope("admin:write"), test_alerts)
}

/// The newest settings, which this gateway may not run with yet. Saving them creates the file of a new password.
async fn current(staff: &Staff) -> ApiResult<Layers> {
    let file = staff.caller.gateway.topology_file.clone();
    let settings = records::fetch(&staff.operator()).await?;
    let read = spawn_blocking(move || {
        let layers = Layers::read(&file)?;
        // An invalid file may name another folder.
        if layers.resolve("").is_ok() {
            local::merge(layers.location(), settings)?;
        }
        Layers::read(&file)
    });
    read.await.map_err(ApiError::internal)?.map_err(ApiError::internal)
}

fn resolve(layers: &Layers) -> ApiResult<Resolved> {
    layers
        .resolve("")
        .map_err(|_| ApiError::unprocessable("This host's topology file is invalid. An operator must fix it"))
}

fn render(layers: &Layers) -> ApiResult {
    let resolved = resolve(layers)?;
    let entry = |key: &Key| {
        let value = layers.shown(key, &resolved);
        let source = layers.origin(key);
        (
            key.name,
            json!({"value": value, "source": source, "secret": key.is_secret(), "needs": layers.missing_for(key)}),
        )
    };
    json(&EVERYDAY.into_iter().filter_map(Key::named).map(entry).collect::<BTreeMap<_, _>>())
}

async fn show(Admin(staff): Admin) -> ApiResult {
    render(&current(&staff).await?)
}

/// Changes the settings that the request names, all or none. An empty text unsets one.
async fn update(Admin(staff): Admin, Params(mut params): Params<BTreeMap<String, Verbatim>>) -> ApiResult {
    params.remove("access_token");
    let mut changes = Vec::new();
    for (name, Verbatim(text)) in &params {
        let key = Key::named(name).filter(|key| EVERYDAY.contains(&key.name));
        let key = key.ok_or_else(|| ApiError::invalid(format!("{name} is not a setting that admins can change")))?;
        let text = text.as_deref().filter(|text| !text.trim().is_empty());
        let change = text.map_or(Ok(Change::unset(key)), |text| Change::set(key, text)).map_err(ApiError::invalid)?;
        changes.push(change.by(staff.user));
    }
    let before = current(&staff).await?;
    resolve(&before)?;
    let (after, settings) = before.changed(&changes, disk::now()).map_err(ApiError::invalid)?;
    // Names are checked at each call, when they are resolved.
    let urls =
        settings.iter().filter(|setting| matches!(setting.key.as_str(), "alerts.webhook" | "alerts.ping" | SMTP));
    for ip in urls.filter_map(|setting| address_in(setting.value.as_deref()?)) {
        staff.caller.gateway.outbound.check_address(ip).map_err(ApiError::invalid)?;
    }
    let has_password = settings.iter().any(|setting| setting.key == PASSWORD && setting.value.is_some());
    if !has_password && redirects_password(&before, &after).map_err(ApiError::internal)? {
        return Err(ApiError::invalid("Enter the password again to use it with this SMTP server"));
    }
    if !settings.is_empty() {
        records::store(&staff.delegate(), &settings, Some(staff.user)).await?;
    }
    render(&after)
}

/// The IP address in a URL, unless that has a name.
fn address_in(url: &str) -> Option<IpAddr> {
    Url::parse(url).ok()?.host_str()?.trim_matches(['[', ']']).parse().ok()
}

/// Whether a stored password would go to a server that it was not given for. An admin could read it there.
fn redirects_password(before: &Layers, after: &Layers) -> Result<bool, SettingError> {
    let smtp = Key::find(SMTP)?;
    let password = Key::find(PASSWORD)?;
    Ok(match after.origin(password) {
        Origin::Default => false,
        Origin::File if before.origin(password) != Origin::File => after.origin(smtp) == Origin::Cluster,
        Origin::File | Origin::Cluster => after.value(smtp).is_some() && after.value(smtp) != before.value(smtp),
    })
}

#[derive(Deserialize)]
struct TestParams {
    #[serde(default)]
    to: String,
}

async fn test_email(Admin(staff): Admin, Params(params): Params<TestParams>) -> ApiResult {
    let to = mail::read_address(&params.to)?;
    let settings = resolve(&current(&staff).await?)?.settings;
    if settings.is_drill {
        return Err(ApiError::unprocessable("This cluster is a practice restore, and sends no e-mail"));
    }
    let config = settings.email.ok_or_else(|| ApiError::unprocessable("Save a sender and an SMTP server first"))?;
    mail::send_test(&staff.caller.gateway, &config, &staff.caller.base, &to).await?;
    Ok(empty_object())
}

/// Sends a test through each channel of the saved settings, and returns the results.
async fn test_alerts(Admin(staff): Admin) -> ApiResult {
    let settings = resolve(&current(&staff).await?)?.settings;
    json(&Channels { settings: &settings, ..Channels::of(&staff.caller.gateway) }.test().await?)
}
