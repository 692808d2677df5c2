//! Converts accounts, and the apps that they use.

use serde_json::json;

use super::{media, policies};
use crate::items::{Act, App, Item, Login, Member, Profile, Target, Token};
use crate::source::row::{Converted, Fault, Row};
use crate::source::schema::Schema;
use crate::source::table::Table;
use crate::{documents, keys, records};
use gaggle_client::v2::former::FormerAccount;
use gaggle_client::v2::personal::PostingDefaults;
use gaggle_client::v2::remote::Migration;
use gaggle_client::v2::{Collection, Preferences, ProfileExtras, Role, Value, Visibility, WebVisibility, sso};
use gaggle_protocol::model::job::{PushPolicy, PushSubscription};

const ACTOR_TYPES: [(&str, &str); 6] =
    [("0", "Person"), ("1", "Application"), ("2", "Group"), ("3", "Organization"), ("4", "Person"), ("5", "Service")];
/// The bits of a push subscription.
const ALERTS: [(u32, &str); 10] = [
    (1, "follow"),
    (2, "follow_request"),
    (3, "mention"),
    (4, "reblog"),
    (5, "favourite"),
    (6, "poll"),
    (7, "status"),
    (8, "admin.sign_up"),
    (12, "admin.report"),
    (13, "update"),
];

/// The columns of an account `t`. Its keys are JSON with numbers of hundreds of digits, which survive only in a text.
pub(super) fn columns(schema: &Schema) -> String {
    let column = |name| match name {
        "private_key" | "public_key" => format!("CAST(t.{name} AS text) AS {name}"),
        _ => format!("t.{name}"),
    };
    Vec::from_iter(schema.columns("accounts").map(column)).join(", ")
}

/// `server` is the id of the server's own account, and `issuer` its provider for single sign-on.
pub(super) fn tables(schema: &Schema, server: &str, issuer: Option<String>) -> Vec<Table> {
    let members = Table::new("members", "accounts", move |row| member(row, issuer.as_deref()))
        .selecting(columns(schema))
        .owned_by("id")
        .only(&format!("t.domain IS NULL AND t.id <> '{}'", server.replace('\'', "")))
        .with("user", "id", "users", "account_id")
        .with_query(
            "settings",
            "id",
            "account_settings",
            "SELECT account_id AS link, * FROM account_settings WHERE account_id IN ({ids})",
        )
        .with("avatar", "avatar_media_attachment_id", "media_attachments", "id")
        .with("header", "header_media_attachment_id", "media_attachments", "id");
    // A row without an access token is an authorization code, which is valid for minutes.
    let tokens = Table::new("tokens", "tokens", token)
        .only("t.access <> ''")
        .with("user", "user_id", "users", "id")
        .with("app", "client_id", "applications", "client_id")
        .with("push", "id", "web_push_subscriptions", "token_id");
    vec![members, Table::new("apps", "applications", app), tokens]
}

pub(super) fn remote(schema: &Schema) -> Table {
    Table::new("remote accounts", "accounts", remote_account)
        .selecting(columns(schema))
        .tracked()
        .only("t.domain IS NOT NULL AND t.id IN ({ids})")
        .with("emoji", "emojis", "emojis", "id")
}

pub(super) fn identity(row: &Row) -> Result<FormerAccount, Fault> {
    Ok(FormerAccount {
        uri: row.required("uri")?,
        id: row.required("id")?,
        name: row.required("username")?,
        key_id: row.required("public_key_uri")?,
    })
}

fn fields(row: &Row, column: &str) -> Vec<(String, String)> {
    row.rows(column).iter().map(|field| (field.string("Name"), field.string("Value"))).collect()
}

/// The record of what an account hides from visitors, if it hides anything.
fn web_visibility(row: &Row) -> Option<Item> {
    let shown = if row.flag("hides_to_public_from_unauthed_web") {
        WebVisibility::None
    } else if row.toggle("hides_cc_public_from_unauthed_web").unwrap_or(true) {
        WebVisibility::Public
    } else {
        return None;
    };
    Some(Act::of(&row.string("id"), Collection::WebVisibility, Target::Own).with(shown.value()).into())
}

/// The login of a user, and why it is narrowed.
fn login(user: &Row, issuer: Option<&str>) -> (Login, Option<&'static str>) {
    let identity = issuer.zip(user.text("external_id")).map(|(issuer, subject)| sso::identity(issuer, &subject));
    // With single sign-on, GoToSocial asks for no password. An earlier one would let a leaver in again.
    let password = user.text("encrypted_password").filter(|_| identity.is_none());
    let mut login = Login { email: user.text("email"), password, second_factor: None, identity };
    if user.date("two_factor_enabled_at").is_some() {
        login.second_factor = keys::second_factor(&user.string("two_factor_secret"), user.list("two_factor_backups"));
        if login.second_factor.is_none() {
            return login.without_second_factor();
        }
    }

    let narrowing = match (issuer, user.has("external_id")) {
        (None, true) => Some("it has used single sign-on, which the configuration lacks, so it needs a password reset"),
        // GoToSocial can link by the e-mail address, which Gaggle never does.
        (Some(_), false) if user.has("id") => {
            Some("it is not linked to single sign-on, so it must log in with its password and link itself in Settings")
        }
        (None | Some(_), _) => None,
    };
    (login, narrowing)
}

fn member(row: &Row, issuer: Option<&str>) -> Converted {
    let account = identity(row)?;
    let id = account.id.clone();
    let user = row.first("user").unwrap_or_default();
    let settings = row.first("settings").unwrap_or_default();
    let is_applicant = user.has("id") && !user.flag("approved") && row.date("suspended_at").is_none();
    if user.has("id") && !is_applicant && user.date("confirmed_at").is_none() && row.date("suspended_at").is_none() {
        return Fault::omitted("its e-mail address was never confirmed");
    }

    let (login, narrowing) = login(&user, issuer);
    let description = |part| row.first(part).unwrap_or_default().string("description");
    let preferences = Preferences {
        bot: matches!(row.choice("actor_type", &ACTOR_TYPES)?, "Application" | "Service"),
        discoverable: row.flag("discoverable"),
        sensitive: settings.flag("sensitive"),
        language: settings.text("language"),
        markdown: (settings.string("status_content_type") == "text/markdown").then_some(true),
        feed: (!settings.flag("enable_rss")).then_some(false),
        fields: fields(row, "fields_raw"),
        ..Preferences::default()
    };
    let extras = ProfileExtras {
        avatar_description: description("avatar"),
        header_description: description("header"),
        ..ProfileExtras::default()
    };
    let member = Member {
        account,
        key: keys::private_of_json(&row.string("private_key")),
        created: row.required_date("created_at")?,
        application: is_applicant.then(|| user.string("reason")),
        is_locked: row.toggle("locked").unwrap_or(true),
        login,
        profile: Profile { display_name: row.string("display_name"), bio: row.string("note_raw"), preferences, extras },
    };

    let mut items = vec![Item::Member(Box::new(member))];
    items.extend(narrowing.map(|reason| Item::Narrowed(reason.to_owned())));
    if !is_applicant {
        items.extend(choices(&id, row, &user, &settings)?);
    }
    Ok(items)
}

/// The further records of a member.
fn choices(id: &str, row: &Row, user: &Row, settings: &Row) -> Converted {
    let own = |collection| Act::of(id, collection, Target::Own);
    let mut items = Vec::from_iter(web_visibility(row));
    // GoToSocial keeps robots from the pages of such accounts, and searches only what concerns the one who searches.
    let toggles = [
        (Collection::NoIndex, !row.flag("discoverable") || row.toggle("indexable") == Some(false)),
        (Collection::SearchOptOut, true),
        (Collection::HiddenFollows, settings.flag("hide_collections")),
    ];
    items.extend(records::toggles(id, toggles));

    let unlisted = Visibility::Unlisted;
    let private = Visibility::Private;
    let visibilities = [
        ("", unlisted),
        ("2", Visibility::Public),
        ("3", unlisted),
        ("4", private),
        ("5", private),
        ("6", Visibility::Direct),
    ];
    let defaults = PostingDefaults { visibility: Some(settings.choice("privacy", &visibilities)?) };
    items.push(own(Collection::PostingDefaults).with(Value::of(&defaults)).into());

    for (part, collection) in [("avatar", Collection::Avatar), ("header", Collection::Header)] {
        if let Some(picture) = row.first(part) {
            items.push(Item::Picture(own(collection), Box::new(media::attachment(&picture)?)));
        }
    }
    let migration = Migration { aliases: row.list("also_known_as_uris"), moved_to: row.text("moved_to_uri") };
    if migration != Migration::default() {
        items.push(own(Collection::Migration).with(Value::of(&migration)).into());
    }

    let role = if user.flag("admin") { Some(Role::Admin) } else { user.flag("moderator").then_some(Role::Moderator) };
    let grant = Act::of_staff(Collection::Role, Target::Account(id.to_owned())).at(row.date("created_at"));
    items.extend(role.map(|role| grant.with(Value::of(&role)).into()));
    items.extend(policies::defaults(id, settings));
    items.extend(records::narrowed([(settings.has("theme") || settings.has("custom_css"), "profiles have no themes")]));
    Ok(items)
}

fn remote_account(row: &Row) -> Converted {
    let FormerAccount { uri, id, name, key_id } = identity(row)?;
    let key = keys::public_of_json(&row.string("public_key")).map(|pem| documents::key(&key_id, &uri, &pem));
    let document = json!({
        "id": uri,
        "type": row.choice("actor_type", &ACTOR_TYPES).unwrap_or("Person"),
        "preferredUsername": name,
        "name": row.text("display_name"),
        "summary": row.text("note"),
        "url": row.text("url"),
        "inbox": row.text("inbox_uri"),
        "endpoints": {"sharedInbox": row.text("shared_inbox_uri")},
        "outbox": row.text("outbox_uri"),
        "followers": row.text("followers_uri"),
        "following": row.text("following_uri"),
        "featured": row.text("featured_collection_uri"),
        "publicKey": key,
        "manuallyApprovesFollowers": row.flag("locked"),
        "discoverable": row.flag("discoverable"),
        "icon": documents::image(row.text("avatar_remote_url")),
        "image": documents::image(row.text("header_remote_url")),
        "attachment": documents::fields(fields(row, "fields")),
        "tag": media::emoji_tags(row),
        "alsoKnownAs": row.list("also_known_as_uris"),
        "movedTo": row.text("moved_to_uri"),
        "published": row.date("created_at").map(gaggle_web::entities::dates::wall_time),
    });
    let handle = format!("{name}@{}", row.required("domain")?);
    Ok([Item::Remote { id, handle, document }].into_iter().chain(web_visibility(row)).collect())
}

/// Mastodon's names for some scopes.
fn scopes(text: &str) -> String {
    let scope = |scope| if scope == "admin" { "admin:read admin:write" } else { scope };
    Vec::from_iter(text.split_whitespace().map(scope)).join(" ")
}

fn app(row: &Row) -> Converted {
    let registration = gaggle_web::oauth::apps::App {
        name: row.string("name"),
        website: row.text("website"),
        redirect_uris: row.list("redirect_uris"),
        scopes: scopes(&row.text("scopes").unwrap_or_else(|| "read".to_owned())),
        provisional: None,
    };
    Ok(vec![Item::App(App {
        client_id: row.required("client_id")?,
        secret: row.required("client_secret")?,
        registration,
    })])
}

fn subscription(row: &Row) -> Result<Option<PushSubscription>, Fault> {
    let policies =
        [("1", PushPolicy::All), ("2", PushPolicy::Followed), ("3", PushPolicy::Follower), ("4", PushPolicy::Nobody)];
    let policy = row.choice("policy", &policies)?;
    let bits: u64 = row.number("notification_flags").unwrap_or(0);
    let alerts = ALERTS.iter().filter(|(bit, _)| bits >> bit & 1 == 1).map(|(_, name)| (*name).to_owned()).collect();
    let subscription = keys::subscription(row.string("endpoint"), &row.string("p256dh"), &row.string("auth"));
    Ok(subscription.map(|subscription| PushSubscription { alerts, policy, ..subscription }))
}

fn token(row: &Row) -> Converted {
    if row.date("access_expires_at").is_some() {
        return Fault::omitted("it expires, and Gaggle's tokens do not");
    }
    let app = row.first("app").unwrap_or_default();
    let of = row.has("user_id").then(|| row.first("user").unwrap_or_default().required("account_id")).transpose()?;
    Ok(vec![Item::Token(Token {
        text: row.required("access")?,
        of,
        scopes: scopes(&row.string("scope")),
        app_name: app.string("name"),
        app_secret: app.text("client_secret"),
        created: row.date("access_create_at"),
        push: row.first("push").map(|push| subscription(&push)).transpose()?.flatten(),
    })])
}
