//! Opens a GoToSocial, and reads what concerns it as a whole.

use std::path::Path;

use super::config::Config;
use super::{accounts, domains, personal, posts, staff};
use crate::items::Site;
use crate::source::database::{Database, Reading};
use crate::source::names;
use crate::source::schema::{Schema, stop};
use crate::source::table::Source;
use crate::{keys, records};
use gaggle_ops::error::Error;

/// The newest migration of each series that is known. Columns and their values change between series, but not within one.
const MIGRATIONS: [&str; 3] = ["20250715095446", "20260207114104", "20260520120254"];

/// Opens a database, with the server's configuration file if that is given. `address` is a file of SQLite, or a server's address.
pub async fn open(address: &str, config: Option<&Path>, reading: Reading) -> Result<Source, Error> {
    let config = Config::read(config)?;
    let (database, warning) =
        match ["postgres://", "postgresql://", "host="].iter().any(|start| address.starts_with(start)) {
            true => Database::postgres(address, reading).await?,
            false => (Database::sqlite(Path::new(address), reading).await?, None),
        };
    let mut schema = Schema::read(&database).await?;
    check_version(&database, &schema).await?;
    schema.check(include_str!("columns.txt"))?;

    names::check(&database).await?;
    let site = site(&database, &schema, &config).await?;
    let personal = [posts::tables(&database, &schema), personal::tables()].into_iter().flatten();
    let tables = [
        accounts::tables(&schema, &site.actor.id, config.issuer()?),
        personal.map(|table| table.owned_by("account_id")).collect(),
        staff::tables(&schema, &site),
        domains::tables(&config, &schema)?,
    ];
    let tables = tables.into_iter().flatten().chain([personal::markers()]).collect();
    Ok(Source { remote_accounts: accounts::remote(&schema), database, schema, site, tables, warning })
}

async fn check_version(database: &Database, schema: &Schema) -> Result<(), Error> {
    if !schema.has("bun_migrations") {
        return Err(Error::invalid("this is not the database of a GoToSocial"));
    }
    let newest = database.rows("SELECT max(name) AS name FROM bun_migrations").await?.pop().unwrap_or_default();
    let newest = newest.string("name");
    let unknown = || stop(format!("the schema version {newest}"));
    match MIGRATIONS.iter().find(|known| newest.as_str() <= **known) {
        Some(known) if newest == *known => Ok(()),
        Some(_) => {
            Err(unknown().hint("upgrade the server to a release of GoToSocial 0.22, and let it finish its migrations"))
        }
        None => Err(unknown().hint("it is later than GoToSocial 0.22: use a later Gaggle")),
    }
}

async fn site(database: &Database, schema: &Schema, config: &Config) -> Result<Site, Error> {
    // The server's actor is named like its host.
    let columns = accounts::columns(schema);
    let sql =
        &format!("SELECT {columns} FROM accounts t WHERE domain IS NULL AND uri LIKE '%://' || username || '/users/%'");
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
    let mut narrowings = Vec::from_iter((!config.is_given()).then(|| assumed.to_owned()));
    narrowings.extend(config.issuer()?.map(|issuer| records::sso_advice(&issuer, url, &config.sso_settings())));
    Ok(Site { url: url.to_owned(), handle_domain, actor, key, push_key, settings, records, narrowings })
}
