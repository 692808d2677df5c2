//! Converts what the staff have decided and written.

use std::rc::Rc;

use yaml_rust2::{Yaml, YamlLoader};

use super::environment::{Environment, SERVER_ACCOUNT};
use super::{media, posts};
use crate::items::{Act, Item, Media, Report, Target};
use crate::records;
use crate::source::row::{Converted, Fault, Row};
use crate::source::schema::Schema;
use crate::source::table::{Table, Turn};
use gaggle_base::time::{Hlc, Wall};
use gaggle_base::{convert, limits};
use gaggle_client::read_code;
use gaggle_client::v2::access::InviteTerms;
use gaggle_client::v2::admin_model::{Announcement, Category, Classification, Text};
use gaggle_client::v2::federation_model::Severity;
use gaggle_client::v2::sign_up_guards::{EmailBlock, IpBlock, IpSeverity};
use gaggle_client::v2::{Collection, Value, key_of};
use gaggle_protocol::model::requests::credentials::invite_key;

/// The site's texts, by their names in Mastodon.
const TEXTS: [(&str, &str); 5] = [
    ("site_title", "name"),
    ("site_short_description", "description"),
    ("site_extended_description", "about"),
    ("site_terms", "privacy_policy"),
    ("site_contact_email", "contact_email"),
];
/// Every invite in Gaggle has an end and a number of uses. The cluster shortens this end to the longest that it allows.
const NEVER: Wall = Wall(4_102_444_800_000_000);
const MANY_USES: u32 = 10_000;

pub(super) fn tables(environment: &Rc<Environment>, schema: &Schema) -> Vec<Table> {
    let [reported, deletions] = posts::evidence(environment, schema);
    let names = Vec::from_iter(TEXTS.iter().map(|(name, _)| format!("'{name}'"))).join(", ");
    let contact = "SELECT s.id, a.id AS account_id FROM settings s JOIN accounts a ON a.domain IS NULL
                   AND lower(a.username) = lower(substring(s.value FROM '^--- [\"'']?@?([A-Za-z0-9_]+)'))
                   WHERE s.var = 'site_contact_username'";
    let rules =
        "SELECT 'all' AS link, * FROM rules WHERE deleted_at IS NULL AND 'all' IN ({ids}) ORDER BY priority, id";
    let terms = |row: &Row| Ok(records::site_text("terms_of_service", &row.string("text")));
    let address =
        |row: &Row| Ok(records::email_block(row, &EmailBlock::Canonical(row.required("canonical_email_hash")?)));
    // An allowed domain means nothing in the other mode, and a block counts in both.
    let allowed = format!("{} AND t.domain NOT IN (SELECT domain FROM domain_blocks)", environment.is_allow_list());

    vec![
        Table::new("emoji", "custom_emojis", emoji).only("t.domain IS NULL").with(
            "category",
            "category_id",
            "custom_emoji_categories",
            "id",
        ),
        Table::omitted("banned hashtags", "tags", "Gaggle cannot ban a hashtag").only("NOT t.usable OR NOT t.listable"),
        Table::new("relays", "relays", |row| {
            Ok(vec![records::relay(row.required("inbox_url")?, row.text("inbox_url"))])
        })
        .only("t.state = 2"),
        Table::new("site texts", "settings", text).only(&format!("t.var IN ({names})")),
        Table::new("site texts", "settings", |row| Ok(vec![Item::Contact(row.required("account_id")?)]))
            .selected_by(contact),
        Table::new("site texts", "rules", records::rules)
            .selected_by("SELECT DISTINCT 'all' AS id FROM rules WHERE deleted_at IS NULL")
            .with_query("rules", "id", "rules", rules),
        Table::new("site texts", "terms_of_services", terms).selected_by(
            "SELECT * FROM terms_of_services WHERE published_at IS NOT NULL ORDER BY published_at DESC LIMIT 1",
        ),
        Table::new("announcements", "announcements", announcement).only("t.published"),
        Table::new("invites", "invites", invite).with("user", "user_id", "users", "id").with(
            "creator",
            "user.account_id",
            "accounts",
            "id",
        ),
        reported,
        Table::new("open reports", "reports", report).written(Turn::InLastPass).only("t.action_taken_at IS NULL"),
        deletions,
        Table::new("domain rules", "domain_blocks", domain_block),
        Table::new("domain rules", "domain_allows", |row| records::domain_rule(row, Severity::Allow)).only(&allowed),
        Table::new("address blocks", "ip_blocks", ip_block),
        Table::new("address blocks", "email_domain_blocks", email_domain),
        Table::new("address blocks", "canonical_email_blocks", address),
        sanctioned(),
    ]
}

/// The accounts with a sanction of their own. One from the block of a domain has that block's date, and the rule renews it.
fn sanctioned() -> Table {
    let is_own =
        |column| format!("(t.{column} IS NOT NULL AND t.{column} NOT IN (SELECT created_at FROM domain_blocks))");
    let condition = format!(
        "t.id <> {SERVER_ACCOUNT} AND ({} AND (t.domain IS NULL OR t.suspension_origin::text IS DISTINCT FROM '1') OR {}
         OR t.sensitized_at IS NOT NULL OR t.domain IS NULL AND (t.memorial OR to_jsonb(t) ->> 'requested_deletion_at' IS NOT NULL
                                  OR t.id NOT IN (SELECT account_id FROM users WHERE NOT disabled)))",
        is_own("suspended_at"),
        is_own("silenced_at"),
    );
    Table::new("sanctions", "accounts", sanctions).only(&condition).with("user", "id", "users", "account_id").with(
        "deletion_request",
        "id",
        "account_deletion_requests",
        "account_id",
    )
}

fn sanctions(row: &Row) -> Converted {
    let id = row.required("id")?;
    let account = || Target::Account(id.clone());
    let user = row.first("user");
    // Each suspension requests a deletion, and that request goes once the data is purged.
    let is_purged =
        row.has("suspended_at") && row.json("deletion_request") == serde_json::json!([]) && !row.has("domain");
    if !row.has("domain")
        && (row.has("requested_deletion_at") || (user.is_none() && (is_purged || !row.has("suspended_at"))))
    {
        // Its user has deleted it.
        return Ok(vec![Act::of(&id, Collection::Suspend, account()).into()]);
    }

    let is_purged_by_staff = is_purged && user.as_ref().is_some_and(|user| user.flag("disabled"));
    let sanctions = [
        (Collection::Suspend, row.has("suspended_at")),
        (Collection::Silence, row.has("silenced_at")),
        (Collection::Disabled, user.is_some_and(|user| user.flag("disabled") || row.flag("memorial"))),
    ];
    let imposed = sanctions.into_iter().filter(|(_, is_on)| *is_on);
    let mut items = Vec::from_iter(imposed.map(|(collection, _)| Act::of_staff(collection, account()).into()));
    items.extend(is_purged_by_staff.then(|| Act::of(&id, Collection::Suspend, account()).into()));
    if row.has("sensitized_at") {
        items.push(Item::Narrowed("its new posts are no longer marked as sensitive".to_owned()));
    }
    Ok(items)
}

/// The value of a row of `settings`, which is a YAML document.
pub(super) fn setting(row: &Row) -> String {
    let value = YamlLoader::load_from_str(&row.string("value")).ok().and_then(|mut documents| documents.pop());
    match value {
        Some(Yaml::String(text) | Yaml::Real(text)) => text,
        Some(Yaml::Boolean(flag)) => flag.to_string(),
        Some(Yaml::Integer(number)) => number.to_string(),
        Some(Yaml::Array(_) | Yaml::Hash(_) | Yaml::Alias(_) | Yaml::Null | Yaml::BadValue) | None => String::new(),
    }
}

fn text(row: &Row) -> Converted {
    let name = row.choice("var", &TEXTS)?;
    let text = setting(row);
    Ok(records::site_text(name, &if matches!(name, "about" | "privacy_policy") { without_html(&text) } else { text }))
}

/// Markdown in which each paragraph with HTML is converted, because Gaggle would show its tags.
fn without_html(markdown: &str) -> String {
    let convert = |paragraph: &str| match paragraph.contains("</") || paragraph.contains("<br") {
        true => gaggle_archive::to_source(paragraph).0,
        false => paragraph.to_owned(),
    };
    Vec::from_iter(markdown.replace("\r\n", "\n").split("\n\n").map(convert)).join("\n\n")
}

fn emoji(row: &Row) -> Converted {
    const FOLDER: &str = "custom_emojis/images";
    let original = media::file(row, FOLDER, "image", "original").map_or(Fault::omitted("it has no file"), Ok)?;
    records::emoji(row, Media { original, preview: media::still(row, FOLDER, "image", "static"), ..Media::default() })
}

fn announcement(row: &Row) -> Converted {
    let text = Text { text: convert::plain(&row.required("text")?) };
    let published = row.date("published_at").map_or_else(|| row.required_created(), Ok)?;
    // Its id is a timestamp, and several may have been published at one time.
    let id = Hlc::at(Wall(published.0 + row.number::<u64>("id").unwrap_or(0) % 1_000));
    let act = Act::of_staff(Collection::Announcement, Target::Id(Announcement::key(id))).with(Value::of(&text));
    let narrowed = records::narrowed([(row.has("ends_at"), "it stays until the staff delete it")]);
    Ok([act.at(Some(published)).into()].into_iter().chain(narrowed).collect())
}

/// Whether the creator of an invite can use the site. Mastodon honours it only then.
fn has_active_creator(invite: &Row) -> bool {
    let Some((user, account)) = invite.first("user").zip(invite.first("creator")) else { return false };
    let is_gone =
        ["suspended_at", "requested_deletion_at", "moved_to_account_id"].iter().any(|column| account.has(column));
    user.has("confirmed_at") && user.flag("approved") && !user.flag("disabled") && !is_gone && !account.flag("memorial")
}

fn invite(row: &Row) -> Converted {
    if !has_active_creator(row) {
        return Fault::omitted("its creator can no longer use the site");
    }
    let code = read_code(&row.required("code")?).or_else(|_| Fault::omitted("its code is damaged"))?;
    let used: u32 = row.number("uses").unwrap_or(0);
    let max_uses = row.number::<u32>("max_uses").map_or(MANY_USES, |max| max.saturating_sub(used));
    if max_uses == 0 {
        return Fault::omitted("it is used up");
    }

    // An invite lasts for a limited time from its write, so a longer one is dated at the takeover.
    let end = row.date("expires_at").unwrap_or(NEVER);
    let longest = limits::INVITE_DAYS_MAX * 86_400_000_000;
    let written = row.created().filter(|created| end.0.saturating_sub(created.0) <= longest);
    let until = end.0.to_string().parse().or_else(|_| Fault::omitted("it has no end"))?;
    let record = |collection, value| Act::of_staff(collection, Target::Id(invite_key(code.as_str()))).with(value);
    let terms = InviteTerms { max_uses, note: convert::plain(&row.string("comment")) };
    let mut items = vec![
        record(Collection::InviteTerms, Value::of(&terms)).at(row.created()).into(),
        record(Collection::Invite, Value::Text(until)).at(written).into(),
    ];
    items.extend(records::narrowed([
        (row.flag("autofollow"), "those who use it no longer follow its creator"),
        (written.is_none(), "it ends within a year"),
    ]));
    Ok(items)
}

fn report(row: &Row) -> Converted {
    // The last is Hometown's "I don't like it".
    let categories = [
        ("0", Category::Other),
        ("1000", Category::Spam),
        ("1500", Category::Legal),
        ("2000", Category::Violation),
        ("3000", Category::Other),
    ];
    let report = Item::Report(Report {
        by: row.required("account_id")?,
        about: row.required("target_account_id")?,
        at: row.required_created()?,
        posts: row.list("status_ids"),
        comment: row.string("comment"),
        classification: Classification { category: row.choice("category", &categories)?, ..Classification::default() },
    });
    let narrowed =
        records::narrowed([(!row.list("rule_ids").is_empty(), "it no longer names the rules that were broken")]);
    Ok([report].into_iter().chain(narrowed).collect())
}

fn domain_block(row: &Row) -> Converted {
    let severities =
        [("", Severity::Silence), ("0", Severity::Silence), ("1", Severity::Suspend), ("2", Severity::Noop)];
    records::domain_rule(row, row.choice("severity", &severities)?)
}

fn email_domain(row: &Row) -> Converted {
    let mut items = records::email_block(row, &EmailBlock::Domain(records::domain(row)?));
    items
        .extend(records::narrowed([(row.flag("allow_with_approval"), "it blocks sign-ups that only needed approval")]));
    Ok(items)
}

fn ip_block(row: &Row) -> Converted {
    let severities = [
        ("5000", IpSeverity::SignUpRequiresApproval),
        ("5500", IpSeverity::SignUpBlock),
        ("9999", IpSeverity::NoAccess),
    ];
    let block = IpBlock {
        range: row.required("ip")?.parse().map_err(Fault::Omitted)?,
        severity: row.choice("severity", &severities)?,
        comment: convert::plain(&row.string("comment")),
        created: row.required_created()?,
        expires: row.date("expires_at"),
    };
    let key = Target::Id(key_of(block.range.to_string()));
    Ok(vec![Act::of_staff(Collection::IpBlock, key).with(Value::of(&block)).into()])
}
