//! Opens a GoToSocial, and reads what concerns it as a whole.

use std::path::Path;

use super::config::Config;
use super::{accounts, personal, posts, staff};
use crate::items::Site;
use crate::source::database::{Database, Reading};
use crate::source::names;
use crate::source::schema::{Schema, stop};
use crate::source::table::Source;
use crate::{keys, records};
use gaggle_ops::error::Error;

/// The newest migration of the only schema that is known. Columns and their values change between releases.
const MIGRATION: &str = "20250715095446";

/// Opens a database, with the server's configuration file if that is given.
pub async fn open(database: &Path, config: Option<&Path>, reading: Reading) -> Result<Source, Error> {
    let config = Config::read(config)?;
    let database = Database::sqlite(database, reading).await?;
    let mut schema = Schema::read(&database).await?;
    if !schema.has("bun_migrations") {
        return Err(Error::invalid("this is not the database of a GoToSocial"));
    }
    let newest = database.rows("SELECT max(name) AS name FROM bun_migrations").await?.pop().unwrap_or_default();
    if newest.string("name") != MIGRATION {
        return Err(stop(format!("the schema version {} (only {MIGRATION})", newest.string("name"))));
    }
    schema.check(include_str!("columns.txt"))?;

    names::check(&database).await?;
    let site = site(&database, &config).await?;
    let tables =
        [accounts::tables(&site.actor.id), posts::tables(), personal::tables(), staff::tables(&site, &config)?];
    let tables = tables.into_iter().flatten().chain([personal::markers()]).collect();
    Ok(Source { database, schema, site, tables, remote_accounts: accounts::remote(), warning: None })
}

async fn site(database: &Database, config: &Config) -> Result<Site, Error> {
    // The server's actor is named like its host.
    let sql = "SELECT * FROM accounts WHERE domain IS NULL AND uri LIKE '%://' || username || '/users/%'";
    let row =
        database.rows(sql).await?.pop().ok_or_else(|| Error::invalid("the database lacks the server's own account"))?;
    let damaged = || Error::invalid("the server's own account is damaged");
    let actor = accounts::identity(&row).map_err(|_| damaged())?;
    let key = keys::private_of_json(&row.string("private_key")).ok_or_else(damaged)?;
    let (url, _) = actor.uri.split_once("/users/").ok_or_else(damaged)?;

    if let Some(host) = config.text("host").filter(|host| !host.eq_ignore_ascii_case(&actor.name)) {
        return Err(Error::invalid(format!(
            "the configuration is that of {host}, but the database is that of {}",
            actor.name
        )));
    }
    if !config.is_given() && !database.rows("SELECT id FROM domain_allows LIMIT 1").await?.is_empty() {
        return Err(Error::invalid(
            "only the server's configuration says whether it federates with its allowed domains alone",
        )
        .hint("add --config"));
    }
    let handle_domain = config.text("account-domain").filter(|domain| !domain.eq_ignore_ascii_case(&actor.name));
    let mut settings = config.settings()?;
    settings.extend(handle_domain.clone().map(|domain| ("federation.handle_domain", domain)));

    let push_key = database.rows("SELECT * FROM vapid_key_pairs").await?.pop();
    let push_key = push_key.map(|pair| [pair.string("private"), pair.string("public")]);
    let mut records = vec![records::approval()];
    if !config.is_on("instance-expose-public-timeline")? {
        records.extend(records::hidden_timelines());
    }
    let assumed = "without --config, it is taken to have had GoToSocial's defaults, also for the domain of its handles";
    let narrowings = Vec::from_iter((!config.is_given()).then(|| assumed.to_owned()));
    Ok(Site { url: url.to_owned(), handle_domain, actor, key, push_key, settings, records, narrowings })
}
