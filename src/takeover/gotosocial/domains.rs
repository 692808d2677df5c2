//! Converts the rules for other servers: blocks, allows, limits, subscribed lists and relays.

use super::config::Config;
use crate::items::{Act, Target};
use crate::records;
use crate::source::row::{Converted, Fault, Row};
use crate::source::schema::Schema;
use crate::source::table::Table;
use gaggle_client::v2::blocklist::{Blocklist, ListedBlock};
use gaggle_client::v2::federation_model::{DomainRule, Severity};
use gaggle_client::v2::{Collection, Value, former, key_of};
use gaggle_ops::error::Error;

const SUBSCRIPTIONS: &str = "domain_permission_subscriptions";
/// The bits of a relay that passes public and perhaps unlisted posts on, without any filter.
const UNFILTERED: [&str; 2] = ["10", "14"];

pub(super) fn tables(config: &Config, schema: &Schema) -> Result<Vec<Table>, Error> {
    let is_allow_list = config.is_allow_list()?;
    let lacks = |table| format!("t.domain NOT IN (SELECT domain FROM {table})");
    let blocks =
        Table::new("domain rules", "domain_blocks", block).with("list", "subscription_id", SUBSCRIPTIONS, "id");
    let allows = Table::new("domain rules", "domain_allows", |row| records::domain_rule(row, Severity::Allow));
    // A domain may have both, and the mode decides which one counts.
    let [blocks, allows] = match is_allow_list {
        true => [blocks, allows.only(&lacks("domain_blocks"))],
        false => [blocks.only(&lacks("domain_allows")), allows],
    };

    // Gaggle has one rule for a domain, and the most specific one applies. So none may lift a block.
    let covering =
        "SELECT t.id AS link FROM TABLE t JOIN domain_blocks b ON t.domain = b.domain OR t.domain LIKE '%.' || b.domain
                    WHERE t.id IN ({ids})";
    let with_others = |table: Table| {
        let covering = covering.replace("TABLE", table.name);
        let allowed = format!(
            "SELECT t.id AS link FROM {} t WHERE t.id IN ({{ids}}) AND NOT {}",
            table.name,
            lacks("domain_allows")
        );
        table.with_query("blocked", "id", "domain_blocks", &covering).with_query(
            "allowed",
            "id",
            "domain_allows",
            &allowed,
        )
    };
    let limits = with_others(Table::new("domain rules", "domain_limits", limit));
    let exclude = if is_allow_list { exclude_beside_allow_list } else { exclude };
    let mut excludes = Table::new("domain rules", "domain_permission_excludes", exclude);
    if schema.has("domain_limits") {
        excludes = excludes.only(&lacks("domain_limits"));
    }

    let counted = "SELECT subscription_id AS link, count(*) AS count FROM domain_blocks WHERE subscription_id IN ({ids}) GROUP BY 1";
    let lists = Table::new("blocklists", SUBSCRIPTIONS, subscription)
        .with_query(
            "creator",
            "created_by_account_id",
            "accounts",
            "SELECT id AS link, uri FROM accounts WHERE id IN ({ids})",
        )
        .with_query("blocks", "id", "domain_blocks", counted);
    let pushes = Table::omitted("relays", "relay_pushes", "an account cannot send its posts to a relay of its own");
    Ok(vec![
        lists,
        blocks,
        allows,
        limits,
        with_others(excludes),
        Table::new("relays", "relay_subscriptions", relay),
        pushes.owned_by("account_id"),
    ])
}

/// The address of a list that Gaggle can follow as GoToSocial has.
fn list_url(list: &Row) -> Result<String, Fault> {
    if !list.choice("permission_type", &[("1", true), ("2", false)])? {
        return Fault::omitted("Gaggle subscribes only to blocks; the domains that it has allowed stay");
    }
    if list.toggle("as_draft") != Some(false) {
        return Fault::omitted(
            "its blocks needed approval; they stay, and `gaggle federation subscribe` adds the others",
        );
    }
    if list.has("fetch_username") || list.has("fetch_password") {
        return Fault::omitted("it needs a password; its blocks stay");
    }
    list.required("uri")
}

fn subscription(row: &Row) -> Converted {
    let subscribed = gaggle_web::ids::date_of_ulid(&row.string("id")).unwrap_or_default();
    let list = Blocklist {
        url: list_url(row)?,
        admin: Some(former::former_user(&row.first("creator").unwrap_or_default().string("uri"))),
        fetched: row.date("successfully_fetched_at").unwrap_or(subscribed),
        domains: row.first("blocks").and_then(|blocks| blocks.number("count")).unwrap_or(0),
        failure: None,
        subscribed,
    };
    let act = Act::of_staff(Collection::Blocklist, Target::Id(list.key())).with(Value::of(&list));
    let is_csv = row.string("content_type") == "1";
    let silences = records::narrowed([(is_csv, "the domains that it only silences are now silenced too")]);
    Ok([act.into()].into_iter().chain(silences).collect())
}

/// A block belongs to its list if that may retract it.
fn block(row: &Row) -> Converted {
    let list = row.first("list").filter(|list| list.flag("remove_retracted"));
    let Some(url) = list.and_then(|list| list_url(&list).ok()) else {
        return records::domain_rule(row, Severity::Suspend);
    };
    let (rule, narrowed) = records::rule_of(row, Severity::Suspend)?;
    let rule = DomainRule { private_comment: String::new(), ..rule };
    let listed = ListedBlock { list: key_of(url), rule, held_follows: None };
    let act = Act::of_staff(Collection::ListedBlock, Target::Id(listed.key())).with(Value::of(&listed));
    Ok([act.into()].into_iter().chain(narrowed).collect())
}

fn check_no_other_rule(row: &Row) -> Result<(), Fault> {
    match row.first("blocked").or(row.first("allowed")) {
        Some(_) => Fault::omitted("its domain is also blocked or allowed, and has only that rule now"),
        None => Ok(()),
    }
}

/// Silence is the nearest to each limit but that on media: it hides a server from those who follow nobody there.
fn limit(row: &Row) -> Converted {
    let levels = [("1", 1), ("2", 2), ("3", 3), ("4", 4)];
    let [media, follows, statuses, accounts] = ["media_policy", "follows_policy", "statuses_policy", "accounts_policy"]
        .map(|column| row.choice(column, &levels));
    let [media, follows, statuses, accounts] = [media?, follows?, statuses?, accounts?];
    check_no_other_rule(row)?;

    let marks_posts = row.has("content_warning") || media == 2;
    let is_silenced = marks_posts || follows.max(statuses).max(accounts) > 1;
    let (rule, narrowed) = records::rule_of(row, if is_silenced { Severity::Silence } else { Severity::Noop })?;
    let rule = records::own_rule(row, &DomainRule { rejects_media: media > 2, ..rule });
    let narrowings = records::narrowed([
        (marks_posts, "its posts get no warning and are not marked as sensitive; it is silenced instead"),
        (follows > 2, "its follows need approval, and are not rejected"),
    ]);
    Ok([rule].into_iter().chain(narrowed).chain(narrowings).collect())
}

/// No list blocks an allowed domain.
fn exclude(row: &Row) -> Converted {
    check_no_other_rule(row)?;
    records::domain_rule(row, Severity::Allow)
}

fn exclude_beside_allow_list(_: &Row) -> Converted {
    Fault::omitted("allowing its domain would let the site federate with it")
}

fn relay(row: &Row) -> Converted {
    if !UNFILTERED.contains(&row.string("flags").as_str()) || !row.list("matchers").is_empty() {
        return Fault::omitted(
            "Gaggle cannot filter the posts of a relay; `gaggle federation relay add` subscribes to all",
        );
    }
    Ok(vec![records::relay(row.required("relay_actor_uri")?, None)])
}
