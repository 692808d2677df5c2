//! Opens a Mastodon, and reads what concerns it as a whole.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::path::Path;
use std::rc::Rc;

use super::environment::{Environment, SERVER_ACCOUNT};
use super::forks::Fork;
use super::{accounts, history, logins, personal, posts, staff};
use crate::items::Site;
use crate::records;
use crate::source::database::{Database, Reading};
use crate::source::names;
use crate::source::row::Row;
use crate::source::schema::{Schema, stop};
use crate::source::table::Source;
use gaggle_base::limits;
use gaggle_ops::error::Error;

/// The newest migrations of 4.3.0, and of the newest schema that is known.
const MIGRATIONS: RangeInclusive<u64> = 20_241_007_071_624..=20_260_812_154_114;

/// Columns that the post-deployment migrations of 4.3 remove.
const LEFTOVERS: [(&str, &str); 3] =
    [("users", "admin"), ("accounts", "devices_url"), ("notification_policies", "filter_not_following")];

/// The variables that let nobody sign up if they are `true`, and those that restrict the e-mail addresses.
const CLOSING: [&str; 2] = ["SINGLE_USER_MODE", "OMNIAUTH_ONLY"];
const RESTRICTING: [&str; 4] =
    ["EMAIL_DOMAIN_ALLOWLIST", "EMAIL_DOMAIN_WHITELIST", "EMAIL_DOMAIN_DENYLIST", "EMAIL_DOMAIN_BLACKLIST"];

/// The settings for who may read each timeline.
const FEEDS: [&str; 4] =
    ["local_live_feed_access", "remote_live_feed_access", "local_topic_feed_access", "remote_topic_feed_access"];

/// Connects to a database, given the file with the server's environment.
pub async fn open(address: &str, environment: &Path, reading: Reading) -> Result<Source, Error> {
    let environment = Rc::new(Environment::read(environment)?);
    let (database, warning) = Database::postgres(address, reading).await?;
    let mut schema = Schema::read(&database).await?;
    check_version(&database, &schema).await?;
    schema.check(include_str!("columns.txt"))?;
    check_secrets(&database, &environment).await?;
    names::check(&database).await?;

    let rows = database.rows("SELECT * FROM settings").await?;
    let settings = BTreeMap::from_iter(rows.iter().map(|row| (row.string("var"), staff::setting(row))));
    let site = site(&database, &schema, &environment, &settings).await?;
    let hides_pages = settings.get("noindex").is_some_and(|value| value == "true");
    let defaults = accounts::Defaults { hides_pages };

    let personal = [posts::tables(&environment, &schema), personal::tables()].into_iter().flatten();
    let tables = [
        vec![accounts::members(&environment, defaults)],
        logins::tables(&schema),
        personal.map(|table| table.owned_by("account_id")).collect(),
        history::tables(),
        staff::tables(&environment, &schema),
        personal::markers(),
    ];
    let tables = tables.into_iter().flatten().collect();
    Ok(Source { database, schema, site, tables, remote_accounts: accounts::remote(&environment), warning })
}

async fn check_version(database: &Database, schema: &Schema) -> Result<(), Error> {
    if !schema.has("schema_migrations") || !schema.has("statuses") {
        return Err(Error::invalid("this is not the database of a Mastodon"));
    }
    let newest =
        database.rows("SELECT max(version) AS version FROM schema_migrations").await?.pop().unwrap_or_default();
    match newest.number::<u64>("version") {
        Some(version) if MIGRATIONS.contains(&version) => check_migrated(schema),
        Some(version) if version < *MIGRATIONS.start() => {
            Err(stop(format!("the schema version {version}")).hint("upgrade the server to Mastodon 4.3 or later first"))
        }
        Some(_) | None => Err(stop(format!("the schema version {}", newest.string("version")))
            .hint("it is later than Mastodon 4.7: use a later Gaggle")),
    }
}

fn check_migrated(schema: &Schema) -> Result<(), Error> {
    let Some((table, column)) = LEFTOVERS.into_iter().find(|(table, column)| schema.has_column(table, column)) else {
        return Ok(());
    };
    Err(Error::invalid(format!(
        "the database still has {table}.{column}, so its post-deployment migrations have not run"
    ))
    .hint("run `rails db:migrate` on the server, without SKIP_POST_DEPLOYMENT_MIGRATIONS"))
}

fn wrong_secrets() -> Error {
    Error::invalid("the server's keys and second factors cannot be decrypted, so nothing was written").hint(
        "--env must have its ACTIVE_RECORD_ENCRYPTION_PRIMARY_KEY and ACTIVE_RECORD_ENCRYPTION_KEY_DERIVATION_SALT",
    )
}

/// One second factor may be damaged, but not all of them.
async fn check_secrets(database: &Database, environment: &Environment) -> Result<(), Error> {
    let users = database.rows("SELECT * FROM users WHERE otp_secret IS NOT NULL ORDER BY id LIMIT 20").await?;
    let is_sealed = |user: &&Row| user.object("otp_secret").has("p");
    let opened =
        Vec::from_iter(users.iter().filter(is_sealed).map(|user| environment.secrets.decrypt(user, "otp_secret")));
    if !opened.is_empty() && opened.iter().all(Option::is_none) { Err(wrong_secrets()) } else { Ok(()) }
}

async fn site(
    database: &Database,
    schema: &Schema,
    environment: &Environment,
    stored: &BTreeMap<String, String>,
) -> Result<Site, Error> {
    let row = database.rows(&format!("SELECT * FROM accounts WHERE id = {SERVER_ACCOUNT}")).await?.pop();
    let mut row = row.ok_or_else(|| Error::invalid("the database lacks the server's own account"))?;
    if schema.has("keypairs") {
        let keys =
            database.rows(&format!("SELECT * FROM keypairs WHERE account_id = {SERVER_ACCOUNT} ORDER BY id")).await?;
        row.0.insert("keys".to_owned(), keys.into_iter().map(|key| key.0).collect());
    }
    let identity = accounts::identity(environment, &row);
    let (actor, key) = identity.map_err(|_| Error::invalid("the server's own account is damaged"))?;

    let stored = |name: &str| stored.get(name).map_or("", String::as_str);
    let (registration, needs_approval) = match stored("registrations_mode") {
        "open" => ("open", false),
        "approved" => ("open", true),
        // Invites work on a closed server too.
        "none" | "" => ("invite", false),
        other => return Err(stop(format!("the registrations_mode {other:?}"))),
    };
    let (registration, mut narrowings) = restricted(registration, environment, &stored);
    narrowings.extend(lost_settings(environment, &stored));
    let is_allow_list = environment.is_allow_list();
    let signs = environment.get("AUTHORIZED_FETCH").unwrap_or(stored("authorized_fetch")) == "true";
    let handle_domain = environment.get("LOCAL_DOMAIN").map(str::to_lowercase);
    let handle_domain = handle_domain.filter(|domain| !environment.url.ends_with(&format!("://{domain}")));

    let settings = [
        Some(("people.registration", registration)),
        Some(("people.public", if environment.is_private() { "false" } else { "true" })),
        (signs || is_allow_list).then_some(("federation.signed_fetches", "true")),
        is_allow_list.then_some(("federation.allow_list", "true")),
        handle_domain.as_deref().map(|domain| ("federation.handle_domain", domain)),
    ];
    let mut settings = Vec::from_iter(settings.into_iter().flatten().map(|(key, value)| (key, value.to_owned())));
    let fork = Fork::of(schema);
    let length =
        environment.get("MAX_TOOT_CHARS").filter(|_| fork.is_some()).and_then(|text| text.parse::<usize>().ok());
    let length = length.map(|chars| chars.clamp(limits::POST_CHARS_MAX, limits::LONG_POST_CHARS_MAX));
    settings.extend(length.map(|chars| ("posts.max_characters", chars.to_string())));
    let push_key = environment.get("VAPID_PRIVATE_KEY").zip(environment.get("VAPID_PUBLIC_KEY"));
    let push_key = push_key.map(|(private, public)| [private.to_owned(), public.to_owned()]);
    let key = key.ok_or_else(wrong_secrets)?;

    let mut records = Vec::from_iter(needs_approval.then(records::approval));
    // Without a setting, glitch-soc hides its timelines.
    let is_opened = stored("timeline_preview") == "true" || FEEDS.iter().all(|name| stored(name) == "public");
    let is_closed =
        stored("timeline_preview") == "false" || FEEDS.iter().any(|name| !matches!(stored(name), "" | "public"));
    if is_closed || (fork == Some(Fork::Glitch) && !is_opened) {
        records.extend(records::hidden_timelines());
    }
    Ok(Site { url: environment.url.clone(), handle_domain, actor, key, push_key, settings, records, narrowings })
}

/// The registration that admits nobody whom the server has turned away, and why it is narrower than its mode.
fn restricted<'a>(
    mode: &'static str,
    environment: &Environment,
    stored: &dyn Fn(&str) -> &'a str,
) -> (&'static str, Vec<String>) {
    if let Some(name) = CLOSING.into_iter().find(|name| environment.is_on(name)) {
        return ("closed", vec![format!("{name} is on, so registration is closed")]);
    }
    let variables = RESTRICTING.into_iter().filter(|name| environment.get(name).is_some());
    let settings = ["min_age", "captcha_enabled"].into_iter().filter(|name| !matches!(stored(name), "" | "false"));
    let reason = |name| format!("Gaggle has nothing like {name}, so a sign-up now needs an invite");
    let reasons = Vec::from_iter(variables.chain(settings).filter(|_| mode == "open").map(reason));
    (if reasons.is_empty() { mode } else { "invite" }, reasons)
}

/// The settings that end, or that need the admin.
fn lost_settings<'a>(environment: &Environment, stored: &dyn Fn(&str) -> &'a str) -> Vec<String> {
    let settings = [
        (stored("trends") == "false", "the setting trends is off, but Gaggle always has trends"),
        (stored("hide_followers_count") == "true", "hide_followers_count ends"),
        (
            !stored("outgoing_spoilers").is_empty(),
            "outgoing_spoilers ends, so other servers get posts without that warning",
        ),
        (
            environment.get("ALTERNATE_DOMAINS").is_some(),
            "ALTERNATE_DOMAINS ends, so no handle at those domains is found",
        ),
    ];
    let lost = settings.into_iter().filter(|(applies, _)| *applies).map(|(_, reason)| reason.to_owned());
    let alike = Vec::from_iter(environment.is_on("OMNIAUTH_ONLY").then(|| "sso.only true".to_owned()));
    lost.chain(environment.issuer().map(|issuer| records::sso_advice(issuer, &environment.url, &alike))).collect()
}
