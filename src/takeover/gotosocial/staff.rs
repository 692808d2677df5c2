//! Converts what the staff have decided and written.

use super::{accounts, media};
use crate::items::{Act, Item, Media, Report, Site, Target};
use crate::records;
use crate::source::row::{Converted, Fault, Row};
use crate::source::schema::Schema;
use crate::source::table::{Table, Turn};
use gaggle_client::v2::Collection;
use gaggle_client::v2::admin_model::Classification;
use gaggle_client::v2::sign_up_guards::EmailBlock;

pub(super) fn tables(schema: &Schema, site: &Site) -> Vec<Table> {
    let email_block = |row: &Row| Ok(records::email_block(row, &EmailBlock::Domain(records::domain(row)?)));
    // The block of a domain suspends its accounts, and the cluster's rule will do the same.
    let sanctioned =
        "((t.suspended_at IS NOT NULL AND coalesce(t.suspension_origin, '') NOT IN (SELECT id FROM domain_blocks))
                       OR t.silenced_at IS NOT NULL OR t.sensitized_at IS NOT NULL OR t.id IN (SELECT account_id FROM users WHERE disabled))";
    let rules = "SELECT 'all' AS link, text FROM rules WHERE NOT deleted AND 'all' IN ({ids}) ORDER BY \"order\"";

    vec![
        Table::new("emoji", "emojis", emoji).only("t.domain IS NULL").with(
            "category",
            "category_id",
            "emoji_categories",
            "id",
        ),
        Table::new("site texts", "instance_settings", texts),
        Table::new("site texts", "instances", texts)
            .only(&format!("t.domain = '{}'", site.actor.name.replace('\'', ""))),
        Table::new("site texts", "rules", records::rules)
            .selected_by("SELECT DISTINCT 'all' AS id FROM rules WHERE NOT deleted")
            .with_query("rules", "id", "rules", rules),
        Table::new("open reports", "reports", report).written(Turn::InLastPass).only("t.action_taken_at IS NULL"),
        Table::new("address blocks", "email_domain_blocks", email_block),
        Table::new("sanctions", "accounts", sanctions).selecting(accounts::columns(schema)).only(sanctioned).with(
            "user",
            "id",
            "users",
            "account_id",
        ),
    ]
}

fn emoji(row: &Row) -> Converted {
    let original = media::file(row, ["image_path", "image_url", "image_content_type"]);
    let preview = media::file(row, ["image_static_path", "image_static_url", "image_static_content_type"]);
    let original = original.map_or(Fault::omitted("it has no file"), Ok)?;
    records::emoji(row, Media { original, preview, ..Media::default() })
}

fn texts(row: &Row) -> Converted {
    let columns = [
        ("name", "title"),
        ("description", "short_description_text"),
        ("about", "description_text"),
        ("terms_of_service", "terms_text"),
        ("contact_email", "contact_email"),
    ];
    let texts = columns.into_iter().flat_map(|(name, column)| records::site_text(name, &row.string(column)));
    Ok(texts.chain(row.text("contact_account_id").map(Item::Contact)).collect())
}

fn report(row: &Row) -> Converted {
    Ok(vec![Item::Report(Report {
        by: row.required("account_id")?,
        about: row.required("target_account_id")?,
        at: row.required_created()?,
        posts: row.list("statuses"),
        comment: row.string("comment"),
        classification: Classification::default(),
    })])
}

fn sanctions(row: &Row) -> Converted {
    let id = row.required("id")?;
    let account = || Target::Account(id.clone());
    let is_local = !row.has("domain");
    if is_local && row.string("suspension_origin") == id {
        // Its user has deleted it.
        return Ok(vec![Act::of(&id, Collection::Suspend, account()).into()]);
    }

    // Neither a suspended nor a disabled user can log in, and the posts of neither are served.
    let is_barred = row.has("suspended_at") || row.first("user").is_some_and(|user| user.flag("disabled"));
    let sanctions = [
        (Collection::Suspend, is_barred),
        (Collection::Disabled, is_barred && is_local),
        (Collection::Silence, row.has("silenced_at")),
    ];
    let imposed = sanctions.into_iter().filter(|(_, is_on)| *is_on);
    let narrowed = records::narrowed([(row.has("sensitized_at"), "its new posts are no longer marked as sensitive")]);
    Ok(imposed.map(|(collection, _)| Act::of_staff(collection, account()).into()).chain(narrowed).collect())
}
