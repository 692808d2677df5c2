//! The `Account` and `CredentialAccount` entities, and the preferences stored with a profile.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::Serialize;
use serde_json::value::RawValue;
use serde_json::{Value, json};

use crate::entities::approval::Approval;
use crate::entities::attachment::{ORIGINAL, PREVIEW, original_url, preview_url};
use crate::entities::content::Renderer;
use crate::entities::dates::{day, wall_time};
use crate::entities::{emoji, remote, role};
use crate::error::{ApiError, ApiResult};
use crate::former::{self, account_uri};
use crate::ids;
use gaggle_base::convert;
pub use gaggle_base::limits::{FIELD_CHARS_MAX, FIELDS_MAX};
use gaggle_client::text::Format;
use gaggle_client::text::{Part, Syntax};
pub use gaggle_client::v2::Preferences;
use gaggle_client::v2::remote::{RemoteProfile, VerifiedLink, without_markup};
use gaggle_client::v2::{MediaFiles, Profile, SitePictures, Visibility};
use gaggle_federation::{html, http_url};

/// A profile with its entity serialized once, because every status of the user embeds it.
#[derive(Debug)]
pub struct Account {
    pub profile: Profile,
    /// The profile as a primary sends it, by which an unchanged one is recognised without decoding it.
    pub(crate) encoded: Box<[u8]>,
    pub json: Box<RawValue>,
    /// The emoji that the entity was made with. The user's statuses take theirs from here too.
    pub site: Arc<SitePictures>,
}

impl Account {
    pub fn new(profile: Profile, base: &str, site: Arc<SitePictures>) -> ApiResult<Self> {
        let json = serde_json::value::to_raw_value(&entity(&profile, base, &site)).map_err(ApiError::internal)?;
        Ok(Self { encoded: gaggle_client::v2::tagged::encode(&profile).into(), profile, json, site })
    }

    pub fn id(&self) -> String {
        ids::of_user(self.profile.user)
    }
}

/// Accounts by lowercase name. `None` marks a name that does not exist.
pub type Accounts = BTreeMap<String, Option<Arc<Account>>>;

/// The account with this name, in any case.
pub fn named<'a>(accounts: &'a Accounts, name: &str) -> Option<&'a Account> {
    accounts.get(name).or_else(|| accounts.get(&name.to_lowercase()))?.as_deref()
}

/// A name as apps show it. It is lowercase, so that `Iena` with a capital i cannot pass for `lena`.
pub fn handle(name: &str) -> String {
    name.to_ascii_lowercase()
}

/// The visibility of the user's posts if an app names none. Until the user sets it in the cluster, the older value in
/// the preferences applies.
pub fn default_visibility(profile: &Profile) -> Visibility {
    profile.default_visibility.unwrap_or_else(|| Preferences::of(profile).visibility())
}

/// The name without a remote account's domain.
pub(super) fn username(profile: &Profile) -> String {
    let name = profile.name.split('@').next().unwrap_or_default();
    let spelled = profile.remote.as_ref().and_then(|remote| remote.username.clone());
    let spelled = spelled.filter(|spelled| spelled.to_lowercase() == name);
    spelled.or_else(|| former::spelling(profile.user, name)).unwrap_or_else(|| handle(name))
}

/// The name with that domain.
pub fn acct(profile: &Profile) -> String {
    username(profile) + profile.name.find('@').map_or("", |at| &profile.name[at..])
}

/// The value of a field, if it is only a link.
fn link_in(value: &str) -> Option<String> {
    let [Part::Link(link)] = Syntax::Second.parts(value.trim())[..] else { return None };
    http_url(link).map(String::from)
}

/// The same for a remote field. Its label must start with the link's own domain, or that could pass for verified.
pub(crate) fn link_in_html(value: &str) -> Option<String> {
    let link = link_in(&html::to_text(value))?;
    let bare = |url: &str| {
        url.trim()
            .trim_start_matches("https://")
            .trim_start_matches("http://")
            .trim_start_matches("www.")
            .split('/')
            .next()
            .map(str::to_owned)
    };
    (bare(&without_markup(value)) == bare(&link)).then_some(link)
}

/// The links that the fields of a local profile consist of.
pub(crate) fn field_links(profile: &Profile) -> Vec<String> {
    Preferences::of(profile).fields.iter().filter_map(|(_, value)| link_in(value)).collect()
}

fn verified_at(verified: &[VerifiedLink], link: impl FnOnce() -> Option<String>) -> Option<String> {
    let link = verified.first().and_then(|_| link())?;
    verified.iter().find(|(known, _)| *known == link).map(|(_, since)| wall_time(*since))
}

/// The URL of a profile's page, which for a remote account is on its server.
pub(crate) fn page_url(profile: &Profile, base: &str) -> String {
    match &profile.remote {
        Some(remote) => remote.url.as_ref().unwrap_or(&remote.uri).clone(),
        None => format!("{base}/@{}", handle(&profile.name)),
    }
}

/// The `Account` entity.
#[derive(Serialize)]
#[expect(clippy::struct_excessive_bools, reason = "as the API has them")]
struct Entity<'a> {
    id: String,
    username: String,
    acct: String,
    display_name: &'a str,
    locked: bool,
    bot: bool,
    discoverable: bool,
    indexable: bool,
    group: bool,
    created_at: String,
    note: String,
    url: String,
    uri: String,
    avatar: String,
    avatar_static: String,
    avatar_description: String,
    header: String,
    header_static: String,
    header_description: String,
    followers_count: u32,
    following_count: u32,
    statuses_count: u32,
    last_status_at: Option<String>,
    hide_collections: bool,
    show_media: bool,
    show_media_replies: bool,
    show_featured: bool,
    feature_approval: Approval,
    noindex: bool,
    emojis: Vec<Value>,
    roles: Vec<Value>,
    fields: Vec<Value>,
    moved: Option<Box<Self>>,
    suspended: bool,
    limited: bool,
    memorial: bool,
}

/// The `Account` entity as a value, to which other entities add fields.
pub fn account(profile: &Profile, base: &str, site: &SitePictures) -> Value {
    json!(entity(profile, base, site))
}

fn entity<'a>(profile: &'a Profile, base: &str, site: &SitePictures) -> Entity<'a> {
    let local = as_local(profile, base, site);
    match &profile.remote {
        Some(remote) => with_remote_fields(local, profile, remote, base),
        None => local,
    }
}

/// Replaces the fields that another server defines.
fn with_remote_fields<'a>(local: Entity<'a>, profile: &Profile, of: &RemoteProfile, base: &str) -> Entity<'a> {
    let owner = profile.user.to_string();
    let verified = of.details.as_ref().map_or(&[][..], |details| &details.verified_links);
    let field = |(name, value): &(String, String)| {
        let verified_at = verified_at(verified, || link_in_html(value));
        json!({"name": name, "value": value, "verified_at": verified_at})
    };
    let picture = |url: &Option<String>, variant| url.as_ref().map(|url| remote::url(base, &owner, url, variant));
    Entity {
        username: username(profile),
        acct: acct(profile),
        url: page_url(profile, base),
        uri: of.uri.clone(),
        note: of.note.clone(),
        bot: of.bot,
        group: of.group,
        discoverable: of.discoverable,
        noindex: true,
        hide_collections: of.hides_follows() == Some(true),
        emojis: remote::emojis(&of.emojis, &owner, base),
        fields: of.fields.iter().map(field).collect(),
        created_at: of.published.map_or(local.created_at, |date| format!("{}T00:00:00.000Z", day(date))),
        avatar: picture(&of.avatar, ORIGINAL).unwrap_or(local.avatar),
        avatar_static: picture(&of.avatar, PREVIEW).unwrap_or(local.avatar_static),
        header: picture(&of.header, ORIGINAL).unwrap_or(local.header),
        header_static: picture(&of.header, PREVIEW).unwrap_or(local.header_static),
        ..local
    }
}

fn as_local<'a>(profile: &'a Profile, base: &str, site: &SitePictures) -> Entity<'a> {
    let Profile { user, name, display_name, about, last_post, posts, following, followers, locked, .. } = profile;
    let id = ids::of_user(*user);
    let name = former::spelling(*user, name).unwrap_or_else(|| handle(name));
    let url = format!("{base}/@{name}");
    let uploaded = |picture: Option<&MediaFiles>| original_url(picture?, *user, base);
    // Only an animation has a preview.
    let still = |picture: Option<&MediaFiles>| preview_url(picture?, *user, base);
    let avatar =
        uploaded(profile.avatar.as_deref()).unwrap_or_else(|| format!("{base}/avatars/{}.png", ids::short(*user)));
    let header = uploaded(profile.header.as_deref()).unwrap_or_else(|| format!("{base}/header.png"));
    let preferences = Preferences::of(profile);
    let extras = profile.extras.as_deref().cloned().unwrap_or_default();
    let texts = preferences.fields.iter().flat_map(|(name, value)| [name, value]).chain([display_name, about]);
    let emojis = emoji::used_in(texts.map(String::as_str), site, base);
    Entity {
        id,
        username: name.clone(),
        acct: name,
        display_name,
        locked: *locked,
        bot: preferences.bot,
        discoverable: preferences.discoverable,
        indexable: profile.search_opt_out.is_none(),
        group: false,
        created_at: format!("{}T00:00:00.000Z", day(profile.created_at())),
        note: Renderer::new(base, Syntax::Second, &|name| mentioned(profile, name)).paragraphs(about),
        url,
        uri: account_uri(base, *user),
        avatar: avatar.clone(),
        avatar_static: still(profile.avatar.as_deref()).unwrap_or(avatar),
        avatar_description: convert::plain(&extras.avatar_description),
        header: header.clone(),
        header_static: still(profile.header.as_deref()).unwrap_or(header),
        header_description: convert::plain(&extras.header_description),
        followers_count: *followers,
        following_count: *following,
        statuses_count: *posts,
        last_status_at: last_post.map(|at| day(at.wall())),
        hide_collections: profile.hides_follows.is_some(),
        show_media: true,
        show_media_replies: true,
        show_featured: false,
        feature_approval: Approval::DENIED,
        noindex: is_unindexed(profile),
        emojis,
        roles: role::badges(profile.role),
        fields: fields(profile, &preferences, base),
        moved: profile.moved.as_ref().map(|successor| Box::new(entity(successor, base, site))),
        suspended: profile.suspended.is_some(),
        limited: profile.silenced.is_some(),
        memorial: false,
    }
}

/// The handle for a mention in a profile, if that account exists.
fn mentioned(profile: &Profile, name: &str) -> Option<String> {
    profile.mentions.iter().flatten().find(|known| known.eq_ignore_ascii_case(name)).cloned()
}

fn fields(profile: &Profile, preferences: &Preferences, base: &str) -> Vec<Value> {
    let field = |(name, value): &(String, String)| {
        let verified_at = verified_at(profile.verified_links.as_deref().unwrap_or_default(), || link_in(value));
        let value = Renderer::new(base, Syntax::Second, &|name| mentioned(profile, name))
            .for_field()
            .inline(value)
            .into_string();
        json!({"name": name, "value": value, "verified_at": verified_at})
    };
    preferences.fields.iter().map(field).collect()
}

/// The `Profile` entity, from which apps fill in their editor. It has the texts as they were written, and no default pictures.
pub fn editable_profile(profile: &Profile, base: &str, site: &SitePictures) -> Value {
    let shown = entity(profile, base, site);
    let field = |((name, value), shown): (&(String, String), &Value)| json!({"name": name, "value": value, "verified_at": shown["verified_at"]});
    json!({
        "id": shown.id,
        "display_name": shown.display_name,
        "note": profile.about,
        "fields": Vec::from_iter(Preferences::of(profile).fields.iter().zip(&shown.fields).map(field)),
        "formatted_note": shown.note,
        "formatted_fields": shown.fields,
        "avatar": profile.avatar.as_ref().map(|_| shown.avatar),
        "avatar_static": profile.avatar.as_ref().map(|_| shown.avatar_static),
        "avatar_description": shown.avatar_description,
        "header": profile.header.as_ref().map(|_| shown.header),
        "header_static": profile.header.as_ref().map(|_| shown.header_static),
        "header_description": shown.header_description,
        "locked": shown.locked,
        "bot": shown.bot,
        "hide_collections": shown.hide_collections,
        "discoverable": shown.discoverable,
        "indexable": shown.indexable,
        "show_media": shown.show_media,
        "show_media_replies": shown.show_media_replies,
        "show_featured": shown.show_featured,
        "attribution_domains": Vec::from_iter(profile.extras.iter().flat_map(|extras| &extras.attribution_domains)),
    })
}

/// Whether search engines must not index an account's pages.
pub(crate) fn is_unindexed(profile: &Profile) -> bool {
    profile.noindex.is_some() || !Preferences::of(profile).discoverable
}

/// The `CredentialAccount` entity: an account with the settings that only its owner sees.
pub fn own_account(profile: &Profile, base: &str, site: &SitePictures) -> Value {
    let preferences = Preferences::of(profile);
    let fields =
        preferences.fields.iter().map(|(name, value)| json!({"name": name, "value": value, "verified_at": null}));
    let source = json!({
        "privacy": default_visibility(profile),
        "sensitive": preferences.sensitive,
        // Some apps crash at login if this is `null`.
        "language": preferences.language.unwrap_or_default(),
        "quote_policy": preferences.quote_policy.unwrap_or_default(),
        "attribution_domains": Vec::from_iter(profile.extras.iter().flat_map(|extras| &extras.attribution_domains)),
        "status_content_type": Format::of(preferences.markdown).media_type(),
        "web_visibility": profile.web_visibility.unwrap_or_default(),
        "noindex": profile.noindex.is_some(),
        "members_only": preferences.members_only == Some(true),
        "enable_rss": preferences.feed != Some(false),
        "note": profile.about,
        "fields": fields.collect::<Vec<_>>(),
        "follow_requests_count": profile.follow_requests,
        "hide_collections": profile.hides_follows.is_some(),
        "discoverable": preferences.discoverable,
        "indexable": profile.search_opt_out.is_none(),
    });
    let mut account = account(profile, base, site);
    if let Value::Object(account) = &mut account {
        account.insert("source".to_owned(), source);
        account.insert("role".to_owned(), role::role(profile.role));
        account.extend(profile.admin_offer.map(|offer| ("admin_offer".to_owned(), Value::Bool(offer))));
    }
    account
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn handles_are_lowercase() {
        let profile = Profile { name: "Iena".to_owned(), ..Profile::default() };
        let account = account(&profile, "http://g", &SitePictures::default());
        assert_eq!([&account["acct"], &account["username"], &account["url"]], ["iena", "iena", "http://g/@iena"]);
    }

    #[test]
    fn a_default_visibility_in_the_preferences_applies_until_the_cluster_has_one() {
        let stored = |preferences: &str| Profile { preferences: preferences.to_owned(), ..Profile::default() };
        let unlisted = stored(r#"{"privacy": "unlisted"}"#);
        assert_eq!(default_visibility(&stored("")), Visibility::Public);
        assert_eq!(default_visibility(&unlisted), Visibility::Unlisted);
        assert_eq!(default_visibility(&stored(r#"{"privacy": "friends"}"#)), Visibility::Private);
        let replaced = Profile { default_visibility: Some(Visibility::Public), ..unlisted };
        assert_eq!(default_visibility(&replaced), Visibility::Public);
    }
}
