//! Converts posts, and what accounts have done to them.

use super::media;
use super::policies::{self, Limits};
use crate::items::{Act, Item, Media, Poll, Post, RemotePost, Target, Version};
use crate::source::database::Database;
use crate::source::row::{Converted, Fault, Row};
use crate::source::schema::Schema;
use crate::source::table::{Table, Turn};
use crate::{documents, records};
use gaggle_client::v2::{Collection, Visibility};
use gaggle_federation::html;

/// The visibility of a post that only the author's mutual followers may read.
const MUTUALS: &str = "5";
const VISIBILITIES: [(&str, Visibility); 5] = [
    ("2", Visibility::Public),
    ("3", Visibility::Unlisted),
    ("4", Visibility::Private),
    (MUTUALS, Visibility::Direct),
    ("6", Visibility::Direct),
];
const AUTHORS: &str = "SELECT id AS link, sensitized_at FROM accounts WHERE id IN ({ids})";
const LOCAL: &str = "(SELECT id FROM accounts WHERE domain IS NULL)";

/// The columns of a post that became bits of `flags` in 0.22. The bit 2 marks a deleted post, and 1 is unused.
const FLAGS: [(&str, u32); 4] = [("sensitive", 4), ("local", 8), ("federated", 16), ("pending_approval", 32)];
const KNOWN_FLAGS: u32 = 0b11_1110;

/// One of those columns, in any version.
fn flag(row: &Row, name: &str) -> bool {
    let bit = FLAGS.iter().find(|(known, _)| *known == name).map(|(_, bit)| *bit);
    row.number::<u32>("flags").zip(bit).map_or_else(|| row.flag(name), |(bits, bit)| bits & bit > 0)
}

fn check_flags(row: &Row) -> Result<(), Fault> {
    match row.number::<u32>("flags").map_or(!row.has("flags"), |bits| bits & !KNOWN_FLAGS == 0) {
        true => Ok(()),
        false => Err(Fault::Unknown(format!("the value {} of flags", row.string("flags")))),
    }
}

/// The conditions on a post or boost `t` that differ between databases and versions.
struct Conditions {
    /// It is in a home timeline, and from the week before the newest local post.
    is_recent: String,
    exists: &'static str,
    /// The query for the ids of the posts in reports.
    reported: &'static str,
}

impl Conditions {
    fn of(database: &Database, schema: &Schema) -> Self {
        let (week_before, reported) = match database.is_postgres() {
            true => ("max(created_at) - interval '7 days'", "SELECT unnest(statuses) FROM reports"),
            false => (
                "datetime(max(created_at), '-7 days')",
                "SELECT j.value FROM reports r, json_each(iif(json_valid(r.statuses), r.statuses, '[]')) j",
            ),
        };
        let is_recent = format!(
            "(t.created_at > (SELECT {week_before} FROM statuses WHERE account_id IN {LOCAL})
              AND t.account_id IN (SELECT target_account_id FROM follows WHERE account_id IN {LOCAL}))"
        );
        let exists = if schema.has_column("statuses", "flags") { "(t.flags & 2) = 0" } else { "true" };
        Self { is_recent, exists, reported }
    }

    /// It is a post that is taken. Of remote posts, those are the recent ones, and those that concern a member.
    fn is_taken(&self) -> String {
        let Self { is_recent, exists, reported } = self;
        format!(
            "{exists} AND t.boost_of_id IS NULL AND t.id IN (
                SELECT id FROM statuses t WHERE account_id IN {LOCAL} OR in_reply_to_account_id IN {LOCAL} OR {is_recent}
                UNION SELECT status_id FROM status_faves WHERE account_id IN {LOCAL}
                UNION SELECT status_id FROM status_bookmarks
                UNION SELECT status_id FROM filter_statuses
                UNION SELECT status_id FROM mentions WHERE target_account_id IN {LOCAL}
                UNION SELECT in_reply_to_id FROM statuses WHERE account_id IN {LOCAL}
                UNION SELECT boost_of_id FROM statuses t WHERE account_id IN {LOCAL} OR {is_recent}
                UNION SELECT p.status_id FROM polls p JOIN poll_votes v ON v.poll_id = p.id WHERE v.account_id IN {LOCAL}
                UNION {reported})"
        )
    }
}

pub(super) fn tables(database: &Database, schema: &Schema) -> Vec<Table> {
    let conditions = Conditions::of(database, schema);
    let pins = "SELECT status_id AS link, created_at FROM status_pins WHERE status_id IN ({ids})";
    let mutuals = format!(
        "SELECT t.id AS link, f.account_id, f.created_at, f.id FROM statuses t
         JOIN follows f ON f.target_account_id = t.account_id
         JOIN follows back ON back.account_id = t.account_id AND back.target_account_id = f.account_id
         WHERE t.id IN ({{ids}}) AND t.visibility = {MUTUALS} ORDER BY f.created_at, f.id"
    );
    let posts = Table::new("posts", "statuses", post)
        .only(&conditions.is_taken())
        .tracked()
        .with_query("pins", "id", "status_pins", pins)
        .with_query("author", "account_id", "accounts", AUTHORS)
        .with("mentioned", "mentions", "mentions", "id")
        .with_query("mutuals", "id", "follows", &mutuals)
        .with("earlier", "edits", "status_edits", "id")
        .with("media", "attachments", "media_attachments", "id")
        .with("earlier_media", "earlier.attachments", "media_attachments", "id")
        .with("poll", "poll_id", "polls", "id")
        .with("hashtags", "tags", "tags", "id")
        .with("emoji", "emojis", "emojis", "id")
        .with("app", "created_with_application_id", "applications", "id");
    let boosts = format!(
        "{} AND t.boost_of_id IS NOT NULL AND (t.account_id IN {LOCAL} OR t.boost_of_account_id IN {LOCAL} OR {})",
        conditions.exists, conditions.is_recent
    );
    let of_taken_post = format!("t.status_id IN (SELECT id FROM statuses t WHERE {})", conditions.is_taken());
    let scheduled = Table::new("scheduled posts", "scheduled_statuses", scheduled)
        .with_query("author", "account_id", "accounts", AUTHORS)
        .with("media", "attachments", "media_attachments", "id")
        .with("app", "application_id", "applications", "id");
    vec![
        posts,
        Table::new("boosts", "statuses", boost).only(&boosts).tracked(),
        Table::new("likes", "status_faves", like)
            .only(&format!("t.account_id IN {LOCAL} OR t.target_account_id IN {LOCAL}"))
            .tracked(),
        Table::new("bookmarks", "status_bookmarks", records::bookmark).tracked(),
        Table::new("polls", "polls", records::poll_id).written(Turn::AfterPosts).only(&of_taken_post),
        Table::new("votes", "poll_votes", records::vote).with("poll", "poll_id", "polls", "id"),
        scheduled,
    ]
}

fn is_markdown(row: &Row) -> Result<Option<bool>, Fault> {
    let unstated = has_formatting(row);
    let formats =
        [("", unstated), ("0", unstated), ("1", false), ("2", true), ("text/plain", false), ("text/markdown", true)];
    row.choice("content_type", &formats).map(Some)
}

/// Whether a post's HTML has what only Markdown can cause. Releases before 0.19 have stored no format. They wrote plain text as
/// one paragraph, with line breaks and with links that show their targets.
fn has_formatting(row: &Row) -> bool {
    let html = row.string("content");
    let tags = Vec::from_iter(html.split('<').skip(1).filter_map(|tag| tag.split([' ', '>', '/']).next()));
    let has_labelled_link = row.string("text").contains("](") && !html.is_empty() && !html.contains("](");
    has_labelled_link
        || tags.iter().filter(|name| **name == "p").count() > 1
        || tags.iter().any(|name| !matches!(*name, "" | "p" | "br" | "a" | "span"))
}

/// The text of a column with HTML, which is escaped even where it has no markup.
fn plain(row: &Row, column: &str) -> String {
    html::to_text(&html::sanitise(&row.string(column)))
}

/// A version of a post, from its own row or from that of an edit.
fn version(row: &Row, post: &Row, media: Vec<Media>) -> Result<Version, Fault> {
    let at = row.date("edited_at").map_or_else(|| row.required_created(), Ok)?;
    let (text, is_markdown) = match row.text("text") {
        _ if !flag(post, "local") => (row.string("content"), None),
        Some(source) => (source, is_markdown(row)?),
        None => (plain(row, "content"), Some(false)),
    };
    let warning = row.text("content_warning_text").unwrap_or_else(|| plain(row, "content_warning"));
    Ok(Version {
        at,
        text,
        is_markdown,
        warning,
        is_sensitive: flag(row, "sensitive") || records::has_sensitized_author(post),
        language: row.text("language"),
        media,
    })
}

fn earlier_version(edit: &Row, post: &Row) -> Result<Version, Fault> {
    let files = post.rows("earlier_media");
    let descriptions = edit.list("attachment_descriptions");
    let mut media = Vec::new();
    for (index, id) in edit.list("attachments").iter().enumerate() {
        if let Some(file) = files.iter().find(|file| file.string("id") == *id) {
            media.push(Media { description: descriptions.get(index).cloned(), ..media::attachment(file)? });
        }
    }
    version(edit, post, media)
}

fn attachments(row: &Row) -> Result<Vec<Media>, Fault> {
    row.rows("media").iter().map(media::attachment).collect()
}

fn poll(row: &Row) -> Poll {
    let votes = row.list("votes").into_iter().map(|count| count.parse().unwrap_or(0)).chain(std::iter::repeat(0));
    Poll {
        options: row.list("options").into_iter().zip(votes).collect(),
        voters: row.number("voters"),
        ends: row.date("expires_at").into_iter().chain(row.date("closed_at")).min(),
        is_multiple: row.flag("multiple"),
        hides_totals: Some(row.flag("hide_counts")),
    }
}

fn app(row: &Row) -> Option<(String, Option<String>)> {
    row.first("app").map(|app| (app.string("name"), app.text("website")))
}

/// Who may read a post, and why that is fewer than before.
fn audience(row: &Row) -> Result<(Visibility, Vec<String>, Option<&'static str>), Fault> {
    let visibility = row.choice("visibility", &VISIBILITIES)?;
    let mut recipients = row.each("mentioned", "target_account_id");
    if flag(row, "pending_approval") {
        let reason = "it awaited approval, and is now a direct post to the account that it replies to";
        return Ok((Visibility::Direct, Vec::from_iter(row.text("in_reply_to_account_id")), Some(reason)));
    }
    recipients.extend(row.each("mutuals", "account_id"));
    let reason = "it was for mutual followers, and is now a direct post to the present ones";
    Ok((visibility, recipients, (row.string("visibility") == MUTUALS).then_some(reason)))
}

fn post(row: &Row) -> Converted {
    check_flags(row)?;
    let id = row.required("id")?;
    let by = row.required("account_id")?;
    let is_local = flag(row, "local");
    let (visibility, recipients, narrowing) = audience(row)?;
    let mut narrowings = Vec::from_iter(narrowing);

    let mut versions = Vec::new();
    for edit in row.rows("earlier").iter().filter(|_| is_local) {
        match earlier_version(edit, row) {
            Err(Fault::Omitted(_)) => narrowings.push("one of its earlier versions is damaged"),
            version => versions.push(version?),
        }
    }
    versions.push(version(row, row, attachments(row)?)?);
    for (part, column) in [("media", "attachments"), ("earlier", "edits")] {
        if row.rows(part).len() < row.list(column).len() {
            narrowings.push("the row of one of its attachments or edits is missing");
        }
    }
    if row.has("poll_id") && row.first("poll").is_none() {
        narrowings.push("the row of its poll is missing");
    }
    let limits = if is_local { Limits::of(row, "interaction_policy", visibility) } else { Limits::default() };
    narrowings.extend(limits.narrowings);

    let hashtags = row.each("hashtags", "name");
    let tags = hashtags.iter().map(|name| documents::hashtag(name)).chain(media::emoji_tags(row)).collect();
    let remote = RemotePost {
        uri: row.required("uri")?,
        url: row.text("url"),
        parent_uri: row.text("in_reply_to_uri"),
        tags,
        rules: policies::remote_rules(row),
    };
    let pinned = row.date("pinned_at").or_else(|| row.first("pins")?.date("created_at"));
    let pin = pinned.map(|at| Act::of(&by, Collection::Pin, Target::Post(id.clone())).at(Some(at)));
    let post = Post {
        id,
        by,
        versions,
        created: row.required_created()?,
        visibility,
        recipients,
        is_local_only: is_local && !flag(row, "federated"),
        parent: row.text("in_reply_to_id"),
        quote: None,
        quote_policy: limits.quotes,
        reply_policy: limits.replies,
        poll: row.first("poll").as_ref().map(poll),
        app: app(row),
        remote: (!is_local).then_some(remote),
    };
    let narrowings = narrowings.into_iter().map(|reason| Item::Narrowed(reason.to_owned()));
    Ok([Item::Post(Box::new(post))].into_iter().chain(pin.map(Item::from)).chain(narrowings).collect())
}

fn scheduled(row: &Row) -> Converted {
    let at = row.required_date("scheduled_at")?;
    if row.string("visibility") == MUTUALS {
        return Fault::omitted("it is for mutual followers");
    }
    let version = Version {
        at,
        text: row.string("text"),
        is_markdown: is_markdown(row)?,
        warning: row.string("spoiler_text"),
        is_sensitive: flag(row, "sensitive") || records::has_sensitized_author(row),
        language: row.text("language"),
        media: attachments(row)?,
    };
    let options = Vec::from_iter(row.list("poll_options").into_iter().map(|option| (option, 0)));
    let poll = Poll {
        voters: None,
        ends: row
            .number::<u32>("poll_expires_in")
            .map(|seconds| gaggle_base::time::Wall(at.0 + u64::from(seconds) * 1_000_000)),
        is_multiple: row.flag("poll_multiple"),
        hides_totals: Some(row.flag("poll_hide_totals")),
        options,
    };
    let visibility = row.choice("visibility", &VISIBILITIES)?;
    let limits = Limits::of(row, "interaction_policy", visibility);
    let post = Item::Scheduled(Box::new(Post {
        id: row.required("id")?,
        by: row.required("account_id")?,
        versions: vec![version],
        created: at,
        visibility,
        recipients: Vec::new(),
        is_local_only: row.flag("local_only"),
        parent: row.text("in_reply_to_id"),
        quote: None,
        quote_policy: limits.quotes,
        reply_policy: limits.replies,
        poll: Some(poll).filter(|poll| !poll.options.is_empty()),
        app: app(row),
        remote: None,
    }));
    Ok([post]
        .into_iter()
        .chain(limits.narrowings.into_iter().map(|reason| Item::Narrowed(reason.to_owned())))
        .collect())
}

fn check_approved(row: &Row) -> Result<(), Fault> {
    if flag(row, "pending_approval") { Fault::omitted("it awaits approval") } else { Ok(()) }
}

fn boost(row: &Row) -> Converted {
    check_flags(row)?;
    check_approved(row)?;
    let act = Act::of(&row.required("account_id")?, Collection::Boost, Target::Post(row.required("boost_of_id")?));
    let act = act.at(Some(row.required_created()?)).known_as(row.text("uri"));
    Ok(vec![Item::Boost(act, row.choice("visibility", &VISIBILITIES)?)])
}

fn like(row: &Row) -> Converted {
    check_approved(row)?;
    Ok(vec![records::to_post(row, Collection::Like)?.known_as(row.text("uri")).into()])
}
