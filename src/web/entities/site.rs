//! The entities of what admins write: rules, documents and announcements.

use serde_json::{Value, json};

use crate::entities::content::Renderer;
use crate::entities::dates::{day, time};
use crate::entities::{emoji, markdown};
use crate::ids;
use gaggle_base::time::Hlc;
use gaggle_client::text::Syntax;
use gaggle_client::v2::SitePictures;
use gaggle_client::v2::admin_model::{Announcement, Rule, SiteInfo};

/// The `Rule` entity.
pub(super) fn rule(rule: Rule<'_>) -> Value {
    json!({"id": rule.id.to_string(), "text": rule.text, "hint": "", "translations": {}})
}

/// All rules of the site.
pub fn rules(info: &SiteInfo) -> Vec<Value> {
    info.rules().map(rule).collect()
}

fn html(text: &str, base: &str) -> String {
    Renderer::new(base, Syntax::Second, &|_| None).paragraphs(text)
}

/// The `ExtendedDescription` or `PrivacyPolicy` entity of a setting, or of `default` if that is not set.
pub fn document(info: &SiteInfo, setting: &str, default: &str, base: &str) -> Value {
    let (at, text) = info.settings.get(setting).map_or((Hlc::ZERO, default), |(at, text)| (*at, text.as_str()));
    json!({"updated_at": time(at), "content": markdown::render(text, base)})
}

/// The `TermsOfService` entity, if the site has terms. They take effect when they are saved.
pub fn terms(info: &SiteInfo, base: &str) -> Option<Value> {
    let (at, text) = info.settings.get("terms_of_service")?;
    Some(
        json!({"effective_date": day(at.wall()), "effective": true, "content": markdown::render(text, base), "succeeded_by": null}),
    )
}

/// The `Reaction` entity.
pub fn reaction(name: &str, count: u32, site: &SitePictures, base: &str) -> Value {
    let mut reaction = json!({"name": name, "count": count, "me": false});
    if let Some(custom) = emoji::used_in([format!(":{name}:").as_str()], site, base).pop() {
        reaction["url"] = custom["url"].clone();
        reaction["static_url"] = custom["static_url"].clone();
    }
    reaction
}

/// The `Announcement` entity. `has_reacted` says whether the user has reacted with an emoji.
pub fn announcement(
    announcement: &Announcement,
    has_reacted: impl Fn(&str) -> bool,
    site: &SitePictures,
    base: &str,
) -> Value {
    let Announcement { id, updated, text, reactions } = announcement;
    let reactions = reactions.iter().map(|(name, count)| {
        let mut entity = reaction(name, *count, site, base);
        entity["me"] = has_reacted(name).into();
        entity
    });
    json!({
        "id": ids::of_timestamp(*id),
        "content": html(text, base),
        "text": text,
        "starts_at": null,
        "ends_at": null,
        "published": true,
        "all_day": false,
        "published_at": time(*id),
        "updated_at": time(*updated),
        "read": false,
        "mentions": [],
        "statuses": [],
        "tags": [],
        "emojis": emoji::used_in([text.as_str()], site, base),
        "reactions": reactions.collect::<Vec<_>>(),
    })
}
