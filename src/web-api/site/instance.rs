//! The server's description and capabilities, which apps use to hide unsupported features.

use axum::extract::Path;
use serde_json::{Value, json};

use crate::common::domain;
use gaggle_base::limits;
use gaggle_base::topology::{Readers, Registration};
use gaggle_client::text::Format;
use gaggle_client::v2::admin_model::SiteInfo;
use gaggle_client::v2::{Query, operator_id, reads};
use gaggle_media as media;
use gaggle_web::entities::account::{FIELDS_MAX, account};
use gaggle_web::entities::attachment::original_url;
use gaggle_web::entities::{emoji, site};
use gaggle_web::error::{ApiError, ApiResult};
use gaggle_web::oauth::login::registration_notice;
use gaggle_web::oauth::sign_up_guards::requires_confirmation;
use gaggle_web::oauth::sign_ups::is_approval_required;
use gaggle_web::response::json;
use gaggle_web::server::api_routes::{ApiRoutes, NO_USER};
use gaggle_web::server::caller::Visitor;

/// Apps detect features by the Mastodon version, so that comes first.
const VERSION: &str = concat!("4.3.0 (compatible; Gaggle ", env!("CARGO_PKG_VERSION"), ")");
/// Apps offer quotes from API version 7 on. Version 8 would need `/api/v1/profile`.
const API_VERSION: u32 = 7;
const DESCRIPTION: &str = "A microblog that does not go down. It supports posts of up to 1,000 characters, replies, boosts, \
     hashtags, pictures, video, polls, quotes, followers-only posts and direct messages.";
const PRIVACY: &str = "can see your public and unlisted posts, follows, likes and boosts. Followers-only posts are shown \
     to your followers and the accounts that they mention, and direct messages only to the accounts that they mention. Only \
     you can see your bookmarks, mutes and blocks. Nothing is end-to-end encrypted: the operators of this server can read \
     everything, including direct messages. Moderators can read a post that one of its readers reports.";

const PRIVACY_FEDERATED: &str = " Unless a post is local-only, it is also sent to the servers of its readers, whose \
     operators can read it and may keep it. Other servers can see your profile, and learn when you block one of their accounts.";

pub(crate) fn routes() -> ApiRoutes {
    ApiRoutes::new()
        .get("/api/v1/instance", NO_USER, version_1)
        .get("/api/v2/instance", NO_USER, version_2)
        .get("/api/v1/instance/extended_description", NO_USER, extended_description)
        .get("/api/v1/instance/privacy_policy", NO_USER, privacy_policy)
        .get("/api/v1/instance/rules", NO_USER, rules)
        .get("/api/v1/instance/terms_of_service", NO_USER, terms)
        .get("/api/v1/instance/terms_of_service/{date}", NO_USER, terms_of_date)
        .get("/api/gaggle/site", NO_USER, summary)
        .get("/api/v1/custom_emojis", NO_USER, custom_emojis)
        .get("/nodeinfo/2.0", NO_USER, node_info)
        .get("/health", NO_USER, async || "OK")
}

async fn configuration(visitor: &Visitor, info: &SiteInfo) -> Value {
    let base = &*visitor.base;
    let about = format!("{base}/about");
    let terms = info.get("terms_of_service").map(|_| &about);
    let local = match visitor.gateway.topology.readers {
        Readers::Everybody => "public",
        Readers::People => "authenticated",
    };
    let federation = visitor.gateway.federation.as_ref();
    let remote = if federation.is_some() { local } else { "disabled" };
    let push_key = visitor.gateway.push_key().await;
    let files = visitor.gateway.files.config();
    let post_limit = visitor.gateway.post_limit();
    json!({
        "urls": {"streaming": stream_url(base), "status": null, "about": about, "privacy_policy": about, "terms_of_service": terms},
        "vapid": {"public_key": push_key},
        "accounts": {
            "max_display_name_length": limits::WIDE_DISPLAY_NAME_CHARS_MAX,
            "max_note_length": limits::WIDE_ABOUT_CHARS_MAX,
            "max_avatar_description_length": limits::DESCRIPTION_CHARS_MAX,
            "max_header_description_length": limits::DESCRIPTION_CHARS_MAX,
            "max_featured_tags": gaggle_base::limits::FEATURED_TAGS_MAX,
            "max_pinned_statuses": limits::PINNED_MAX,
            "max_profile_fields": FIELDS_MAX,
            "profile_field_name_limit": limits::FIELD_CHARS_MAX,
            "profile_field_value_limit": limits::FIELD_CHARS_MAX,
        },
        "statuses": {
            "max_characters": post_limit.chars,
            "max_media_attachments": visitor.gateway.attachments_max(),
            "supported_mime_types": Format::ALL.map(Format::media_type),
            "characters_reserved_per_url": limits::LINK_CHARS,
        },
        "media_attachments": {
            "supported_mime_types": media::ACCEPTED_TYPES,
            "description_limit": limits::WIDE_DESCRIPTION_CHARS_MAX,
            // Android apps read these as 32-bit integers, and cannot log in if one is larger.
            "image_size_limit": i32::try_from(files.picture_bytes).unwrap_or(i32::MAX),
            "image_matrix_limit": i32::try_from(files.picture_pixels).unwrap_or(i32::MAX),
            "video_size_limit": i32::try_from(files.video_bytes).unwrap_or(i32::MAX),
            // There is no limit, but apps need a number.
            "video_frame_rate_limit": 1_000,
            "video_matrix_limit": media::VIDEO_PIXELS_MAX,
        },
        "polls": {
            "max_options": limits::POLL_OPTIONS_MAX,
            "max_characters_per_option": limits::POLL_OPTION_CHARS_MAX,
            // Shorter polls are accepted too, but some apps preselect this duration.
            "min_expiration": 300,
            "max_expiration": limits::POLL_SECONDS_MAX,
        },
        "translation": {"enabled": visitor.gateway.settings.translation.is_some()},
        "timelines_access": {
            "live_feeds": {"local": local, "remote": remote},
            "hashtag_feeds": {"local": local, "remote": remote},
            "trending_link_feeds": {"local": local, "remote": remote},
        },
        "limited_federation": federation.is_none_or(|federation| federation.config.is_allow_list),
    })
}

fn stream_url(base: &str) -> String {
    base.replacen("http", "ws", 1)
}

fn contact<'a>(visitor: &'a Visitor, info: &'a SiteInfo) -> &'a str {
    info.get("contact_email").or(visitor.gateway.topology.web.contact.as_deref()).unwrap_or_default()
}

/// The account that admins have named as the contact.
async fn contact_account(visitor: &Visitor, info: &SiteInfo) -> ApiResult<Option<Value>> {
    let Some(name) = info.get("contact_account") else { return Ok(None) };
    let profile = visitor.gateway.client().profiles(Query::Profiles(vec![name.to_owned()])).await?.pop();
    let pictures = visitor.gateway.site().await;
    Ok(profile.map(|profile| account(&profile, &visitor.base, &pictures)))
}

fn description(info: &SiteInfo) -> &str {
    info.get("description").unwrap_or(DESCRIPTION)
}

/// The number of active users, and of posts.
async fn totals(visitor: &Visitor) -> ApiResult<(u64, u64)> {
    let (accounts, posts) = visitor.gateway.client().read(reads::site::totals()).await?;
    Ok((accounts.saturating_sub(visitor.gateway.inactive_accounts().await), posts))
}

/// The URL of the site's icon, and its description.
async fn icon(visitor: &Visitor) -> (String, &str) {
    let own =
        visitor.gateway.site().await.icon.as_ref().and_then(|icon| original_url(icon, operator_id(), &visitor.base));
    own.map_or_else(
        || (format!("{}/icon.png", visitor.base), "Birds in flight"),
        |url| (url, &*visitor.gateway.topology.cluster),
    )
}

async fn custom_emojis(visitor: Visitor) -> ApiResult {
    json(&emoji::all(&*visitor.gateway.site().await, &visitor.base))
}

async fn version_1(visitor: Visitor) -> ApiResult {
    let (users, posts) = totals(&visitor).await?;
    let base = &*visitor.base;
    let registration = visitor.gateway.registration();
    let needs_approval = is_approval_required(&visitor.gateway).await?;
    let (icon, _) = icon(&visitor).await;
    let info = visitor.gateway.info().await;
    let contact_account = contact_account(&visitor, &info).await?;
    json(&json!({
        "uri": domain::own(&visitor.gateway, base),
        "title": visitor.gateway.site_name(&info),
        "short_description": description(&info),
        "description": description(&info),
        "email": contact(&visitor, &info),
        "version": VERSION,
        "urls": {"streaming_api": stream_url(base)},
        "stats": {"user_count": users, "status_count": posts, "domain_count": visitor.gateway.servers().await},
        "thumbnail": icon,
        "languages": *visitor.gateway.languages().await,
        "registrations": registration == Registration::Open || needs_approval,
        "approval_required": needs_approval,
        "invites_enabled": registration == Registration::Invite,
        "configuration": configuration(&visitor, &info).await,
        "contact_account": contact_account,
        "rules": site::rules(&info),
    }))
}

async fn version_2(visitor: Visitor) -> ApiResult {
    let (users, _) = totals(&visitor).await?;
    let base = &*visitor.base;
    let registration = visitor.gateway.registration();
    let needs_approval = is_approval_required(&visitor.gateway).await?;
    let (icon, icon_description) = icon(&visitor).await;
    let info = visitor.gateway.info().await;
    let contact_account = contact_account(&visitor, &info).await?;
    json(&json!({
        "domain": domain::own(&visitor.gateway, base),
        "title": visitor.gateway.site_name(&info),
        "version": VERSION,
        // Apps that expect a URL here fail on an empty string.
        "source_url": base,
        "description": description(&info),
        "usage": {"users": {"active_month": users}},
        "thumbnail": {"url": icon, "description": icon_description, "versions": {}},
        "icon": [{"src": icon, "size": format!("{0}x{0}", media::ICON_SIDE)}],
        "languages": *visitor.gateway.languages().await,
        "configuration": configuration(&visitor, &info).await,
        "registrations": {
            "enabled": registration == Registration::Open || needs_approval,
            "invites_enabled": registration == Registration::Invite,
            "approval_required": needs_approval,
            "reason_required": null,
            "message": registration_notice(&visitor.gateway).filter(|_| !needs_approval),
            "email_enabled": visitor.gateway.settings.email.is_some(),
            "email_required": requires_confirmation(&visitor.gateway),
            "min_age": null,
            "url": visitor.gateway.settings.sso.as_ref().filter(|sso| sso.is_only).map(|_| format!("{base}/auth/sso")),
        },
        "api_versions": {"mastodon": API_VERSION},
        "federation": {"enabled": visitor.gateway.federation.is_some()},
        "wrapstodon": null,
        "contact": {"email": contact(&visitor, &info), "account": contact_account},
        "rules": site::rules(&info),
    }))
}

async fn privacy_policy(visitor: Visitor) -> ApiResult {
    let readers = match visitor.gateway.topology.readers {
        Readers::Everybody => "Anyone",
        Readers::People => "Every user of this server",
    };
    let info = visitor.gateway.info().await;
    let federated = if visitor.gateway.federation.is_some() { PRIVACY_FEDERATED } else { "" };
    json(&site::document(&info, "privacy_policy", &format!("{readers} {PRIVACY}{federated}"), &visitor.base))
}

async fn extended_description(visitor: Visitor) -> ApiResult {
    let info = visitor.gateway.info().await;
    json(&site::document(&info, "about", description(&info), &visitor.base))
}

async fn rules(visitor: Visitor) -> ApiResult {
    json(&site::rules(&*visitor.gateway.info().await))
}

async fn terms(visitor: Visitor) -> ApiResult {
    json(&site::terms(&*visitor.gateway.info().await, &visitor.base).ok_or_else(ApiError::not_found)?)
}

/// Earlier terms are not served.
async fn terms_of_date(visitor: Visitor, Path(date): Path<String>) -> ApiResult {
    let terms = site::terms(&*visitor.gateway.info().await, &visitor.base);
    json(&terms.filter(|terms| terms["effective_date"] == date).ok_or_else(ApiError::not_found)?)
}

/// What the web UI shows everywhere. Unlike in `instance`, a setting that is not set is `null`.
async fn summary(visitor: Visitor) -> ApiResult {
    let info = visitor.gateway.info().await;
    let pictures = visitor.gateway.site().await;
    let icon = pictures.icon.as_ref().and_then(|icon| original_url(icon, operator_id(), ""));
    let limit = visitor.gateway.post_limit();
    let mut summary = json!({
        "max_attachments": visitor.gateway.attachments_max(),
        // The web UI of 0.1.17 offers these audiences only if this is set.
        "narrow_audiences": true,
        "post_limit": {"chars": limit.chars, "bytes": limit.bytes},
        "name": info.name(),
        "description": info.get("description"),
        "icon": icon,
        "rules": site::rules(&info),
        "federation": visitor.gateway.federation.is_some(),
        "domain": visitor.gateway.federation.as_ref().map(|_| domain::own(&visitor.gateway, &visitor.base)),
    });
    if let Some(sso) = &visitor.gateway.settings.sso {
        summary["sso"] = json!({"name": sso.name, "only": sso.is_only});
    }
    if let Some(translation) = &visitor.gateway.settings.translation {
        summary["translation"] = json!({"members_only": translation.gets_members_only});
    }
    json(&summary)
}

async fn node_info(visitor: Visitor) -> ApiResult {
    let (users, posts) = totals(&visitor).await?;
    json(&json!({
        "version": "2.0",
        "software": {"name": "gaggle", "version": gaggle_net::version::get()},
        "protocols": Vec::from_iter(visitor.gateway.federation.as_ref().map(|_| "activitypub")),
        "services": {"inbound": [], "outbound": []},
        "openRegistrations": visitor.gateway.registration() == Registration::Open,
        "usage": {"users": {"total": users}, "localPosts": posts},
        // Programs that complete threads use the client API of a site that has this feature.
        "metadata": {"features": Vec::from_iter((visitor.gateway.topology.readers == Readers::Everybody).then_some("mastodon_api"))},
    }))
}
