//! Converts local and remote accounts.

use std::rc::Rc;

use serde_json::json;

use super::environment::{Environment, SERVER_ACCOUNT};
use super::{forks, logins, media, ostatus};
use crate::items::{Act, Item, Member, Profile, Target};
use crate::source::row::{Converted, Fault, Row};
use crate::source::table::Table;
use crate::{documents, keys, records};
use gaggle_client::v2::former::FormerAccount;
use gaggle_client::v2::personal::{MediaDisplay, NotificationPolicy, PostingDefaults, ReadingPreferences, Verdict};
use gaggle_client::v2::remote::Migration;
use gaggle_client::v2::{Collection, Preferences, ProfileExtras, QuotePolicy, Role, Value, Visibility};
use gaggle_web::locale::Locale;

/// The permissions of a role that includes all others.
const ADMINISTRATOR: u64 = 1;
/// Those to manage reports and users.
const MODERATION: u64 = 1 << 4 | 1 << 10;
/// Those, and the ones to manage federation, settings and roles.
const ADMINISTRATION: u64 = MODERATION | 1 << 5 | 1 << 6 | 1 << 17;
/// The permission to invite, which every member has by default. In Gaggle only the staff have it.
const INVITES: u64 = 1 << 16;

/// What applies to a member who has not chosen.
#[derive(Clone, Copy)]
pub(super) struct Defaults {
    pub(super) hides_pages: bool,
}

pub(super) fn members(environment: &Rc<Environment>, defaults: Defaults) -> Table {
    let environment = Rc::clone(environment);
    Table::new("members", "accounts", move |row| member(&environment, defaults, row))
        .only(&format!("t.domain IS NULL AND t.id <> {SERVER_ACCOUNT}"))
        .owned_by("id")
        .with("keys", "id", "keypairs", "account_id")
        .with("user", "id", "users", "account_id")
        .with("role", "user.role_id", "user_roles", "id")
        .with("request", "user.id", "user_invite_requests", "user_id")
        .with("identities", "user.id", "identities", "user_id")
        .with("security_keys", "user.id", "webauthn_credentials", "user_id")
        .with("moved_to", "moved_to_account_id", "accounts", "id")
}

pub(super) fn remote(environment: &Rc<Environment>) -> Table {
    let environment = Rc::clone(environment);
    let emoji =
        media::emoji_query("accounts t JOIN accounts a ON a.id = t.id", "concat(t.display_name, t.note, t.fields)");
    Table::new("remote accounts", "accounts", move |row| remote_account(&environment, row))
        .only("t.domain IS NOT NULL AND t.id IN ({ids})")
        .tracked()
        .with("keys", "id", "keypairs", "account_id")
        .with("moved_to", "moved_to_account_id", "accounts", "id")
        .with_query("emoji", "id", "custom_emojis", &emoji)
}

/// The RSA keys of an account that are in force, the oldest first.
fn rsa_keys(account: &Row) -> Vec<Row> {
    let is_in_force = |key: &Row| key.string("type") == "0" && !key.flag("revoked") && !key.has("expires_at");
    account.rows("keys").into_iter().filter(is_in_force).collect()
}

/// How a local account is published, and its private key if that can be read. Recent versions have moved and encrypted it.
pub(super) fn identity(environment: &Environment, row: &Row) -> Result<(FormerAccount, Option<Vec<u8>>), Fault> {
    let uri = environment.actor_uri(row)?;
    let pair = rsa_keys(row).into_iter().find(|key| key.has("private_key") || key.has("local_fragment"));
    let (fragment, pem) = match pair {
        Some(pair) => (pair.text("local_fragment"), environment.secrets.decrypt(&pair, "private_key")),
        None => (None, row.text("private_key")),
    };
    let key_id = format!("{uri}{}", fragment.as_deref().unwrap_or("#main-key"));
    let account = FormerAccount { uri, id: row.required("id")?, name: row.required("username")?, key_id };
    Ok((account, pem.and_then(|pem| keys::private_of_pem(&pem))))
}

fn fields(row: &Row) -> Vec<(String, String)> {
    let all = row.rows("fields").into_iter().map(|field| (field.string("name"), field.string("value")));
    all.filter(|(name, value)| !name.is_empty() || !value.is_empty()).collect()
}

fn profile(row: &Row, settings: &Row) -> Result<Profile, Fault> {
    let policies =
        [("public", QuotePolicy::Public), ("followers", QuotePolicy::Followers), ("nobody", QuotePolicy::Nobody)];
    let quote_policy = settings.has("default_quote_policy").then(|| settings.choice("default_quote_policy", &policies));
    let preferences = Preferences {
        bot: matches!(row.string("actor_type").as_str(), "Application" | "Service"),
        discoverable: row.flag("discoverable"),
        sensitive: settings.flag("default_sensitive"),
        language: settings.text("default_language"),
        quote_policy: quote_policy.transpose()?,
        markdown: (settings.string("default_content_type") == "text/markdown").then_some(true),
        members_only: forks::posts_locally(settings).then_some(true),
        feed: settings.flag("norss").then_some(false),
        fields: fields(row),
        ..Preferences::default()
    };
    let extras = ProfileExtras {
        avatar_description: row.string("avatar_description"),
        header_description: row.string("header_description"),
        attribution_domains: row.list("attribution_domains"),
        fields: Vec::new(),
    };
    Ok(Profile { display_name: row.string("display_name"), bio: row.string("note"), preferences, extras })
}

fn member(environment: &Environment, defaults: Defaults, row: &Row) -> Converted {
    let (account, key) = identity(environment, row)?;
    let id = account.id.clone();
    let user = row.first("user").unwrap_or_default();
    if user.has("id") && !user.has("confirmed_at") {
        return Fault::omitted("its e-mail address was never confirmed");
    }
    let is_applicant = user.has("id") && !user.flag("approved");
    let settings = user.object("settings");

    let (login, narrowing) = logins::login(environment, row, &user);
    let member = Member {
        account,
        key,
        created: row.required_created()?,
        application: is_applicant.then(|| row.first("request").unwrap_or_default().string("text")),
        is_locked: row.toggle("locked").unwrap_or(true),
        login,
        profile: profile(row, &settings)?,
    };
    let mut items = vec![Item::Member(Box::new(member))];
    items.extend(narrowing.map(|reason| Item::Narrowed(reason.to_owned())));
    if is_applicant {
        return Ok(items);
    }

    let toggles = [
        (Collection::NoIndex, settings.toggle("noindex").unwrap_or(defaults.hides_pages)),
        (Collection::SearchOptOut, !row.flag("indexable")),
        (Collection::HiddenFollows, row.flag("hide_collections")),
    ];
    items.extend(records::toggles(&id, toggles));
    items.extend(choices(environment, &id, row, &user)?);
    items.extend(role(&id, row));
    let hides_tabs = ["show_media", "show_featured"].iter().any(|tab| !row.toggle(tab).unwrap_or(true));
    items.extend(records::narrowed([
        (hides_tabs, "its profile has all tabs again"),
        (settings.flag("hide_followers_count"), "the number of its followers is shown again"),
        (settings.string("default_content_type") == "text/html", "its new posts are plain text, and not HTML"),
        (row.first("role").is_some_and(|role| role.flag("require_2fa")), "its role no longer requires a second factor"),
        (row.flag("memorial"), "its login is disabled, and it is no longer marked as a memorial"),
    ]));
    Ok(items)
}

/// The visibility of a member's posts that name none.
pub(super) fn default_visibility(account: &Row, user: &Row) -> Result<Visibility, Fault> {
    let usual = if account.toggle("locked").unwrap_or(true) { Visibility::Private } else { Visibility::Public };
    let visibilities = [
        ("", usual),
        ("public", Visibility::Public),
        ("unlisted", Visibility::Unlisted),
        ("private", Visibility::Private),
    ];
    user.object("settings").choice("default_privacy", &visibilities)
}

/// The further records of a member.
fn choices(environment: &Environment, id: &str, row: &Row, user: &Row) -> Converted {
    let own = |collection| Act::of(id, collection, Target::Own);
    let settings = user.object("settings");
    let posting = PostingDefaults { visibility: Some(default_visibility(row, user)?) };
    let policy = NotificationPolicy { private_mentions: Verdict::Filter, ..NotificationPolicy::initial() };
    let mut items = vec![
        own(Collection::PostingDefaults).with(Value::of(&posting)).into(),
        // This is Mastodon's default. A member's own policy has a later date.
        own(Collection::NotificationPolicy).with(Value::of(&policy)).at(row.created()).into(),
    ];

    let media = match settings.string("web.display_media").as_str() {
        "show_all" => MediaDisplay::ShowAll,
        "hide_all" => MediaDisplay::HideAll,
        _ => MediaDisplay::Default,
    };
    let reading = ReadingPreferences { media, expands_warnings: settings.flag("web.expand_content_warnings") };
    if reading != ReadingPreferences::default() {
        items.push(own(Collection::ReadingPreferences).with(Value::of(&reading)).into());
    }
    let locale = Locale::preferred_in(&user.string("locale")).map_or("", Locale::code).to_owned();
    for (collection, text) in
        [(Collection::Locale, locale), (Collection::ReadingLanguages, user.list("chosen_languages").join(" "))]
    {
        items.extend(text.parse().ok().map(|text| own(collection).with(Value::Text(text)).into()));
    }

    for (prefix, collection) in [("avatar", Collection::Avatar), ("header", Collection::Header)] {
        items.extend(media::picture(row, prefix).map(|picture| Item::Picture(own(collection), Box::new(picture))));
    }
    let moved_to = row.first("moved_to").map(|account| environment.uri(&account)).transpose()?;
    let migration = Migration { aliases: row.list("also_known_as"), moved_to };
    if migration != Migration::default() {
        items.push(own(Collection::Migration).with(Value::of(&migration)).into());
    }
    Ok(items)
}

/// The higher of Gaggle's two roles whose rights an account has had.
fn role(id: &str, row: &Row) -> Vec<Item> {
    let old = row.first("role").unwrap_or_default();
    let bits: u64 = old.number("permissions").unwrap_or(0);
    let has = |wanted| bits & ADMINISTRATOR > 0 || bits & wanted == wanted;
    let role = if has(ADMINISTRATION) {
        Role::Admin
    } else if has(MODERATION) {
        Role::Moderator
    } else {
        let reason = format!("its role {:?} has fewer rights than a moderator, and ends", old.string("name"));
        return Vec::from_iter((bits & !INVITES > 0).then_some(Item::Narrowed(reason)));
    };
    let grant = Act::of_staff(Collection::Role, Target::Account(id.to_owned())).with(Value::of(&role));
    vec![grant.at(row.created()).into()]
}

fn remote_account(environment: &Environment, row: &Row) -> Converted {
    let uri = ostatus::account_uri(row)?;
    let name = row.required("username")?;
    let key = |pair: &Row| documents::key(&pair.string("uri"), &uri, &pair.string("public_key"));
    let mut keys = Vec::from_iter(rsa_keys(row).iter().map(key));
    keys.extend(row.text("public_key").map(|pem| documents::key(&format!("{uri}#main-key"), &uri, &pem)));

    let document = json!({
        "id": uri,
        "type": row.text("actor_type").unwrap_or_else(|| "Person".to_owned()),
        "preferredUsername": name,
        "name": row.text("display_name"),
        "summary": row.text("note"),
        "url": row.text("url"),
        "inbox": ostatus::inbox(row, &uri),
        "endpoints": {"sharedInbox": row.text("shared_inbox_url")},
        "outbox": row.text("outbox_url"),
        "followers": row.text("followers_url"),
        "following": row.text("following_url"),
        "featured": row.text("featured_collection_url"),
        "publicKey": keys,
        "manuallyApprovesFollowers": row.flag("locked"),
        "discoverable": row.flag("discoverable"),
        "indexable": row.flag("indexable"),
        "suspended": row.has("suspended_at") && row.string("suspension_origin") == "1",
        "icon": documents::image(row.text("avatar_remote_url")),
        "image": documents::image(row.text("header_remote_url")),
        "attachment": documents::fields(fields(row)),
        "tag": media::emoji_tags(row),
        "alsoKnownAs": row.list("also_known_as"),
        "movedTo": row.first("moved_to").and_then(|account| environment.uri(&account).ok()),
        "published": row.created().map(gaggle_web::entities::dates::wall_time),
    });
    Ok(vec![Item::Remote { id: row.required("id")?, handle: format!("{name}@{}", row.required("domain")?), document }])
}
