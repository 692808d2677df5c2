//! Converts posts, and what accounts have done to them.

use std::collections::BTreeSet;
use std::rc::Rc;

use super::accounts::default_visibility;
use super::environment::Environment;
use super::forks::{self, Fork};
use super::{media, ostatus};
use crate::items::{Act, Item, Media, Poll, Post, Quote, RemotePost, RemoteRule, Target, Version};
use crate::source::row::{Converted, Fault, Row};
use crate::source::schema::Schema;
use crate::source::table::{Table, Turn};
use crate::{documents, records};
use gaggle_base::time::Wall;
use gaggle_client::v2::{Collection, QuotePolicy, Visibility};

/// The visibility of a post for accounts that it addresses without mentioning them.
const LIMITED: &str = "4";
/// By their numbers in a row, and by their names in the parameters of a scheduled post.
const VISIBILITIES: [(&str, Visibility); 9] = [
    ("0", Visibility::Public),
    ("1", Visibility::Unlisted),
    ("2", Visibility::Private),
    ("3", Visibility::Direct),
    (LIMITED, Visibility::Direct),
    ("public", Visibility::Public),
    ("unlisted", Visibility::Unlisted),
    ("private", Visibility::Private),
    ("direct", Visibility::Direct),
];
const LOCAL: &str = "(SELECT id FROM accounts WHERE domain IS NULL)";

/// The condition for a post or boost `t` that is in a home timeline, and from the week before the newest local post.
fn is_recent() -> String {
    format!(
        "(t.created_at > (SELECT max(created_at) - interval '7 days' FROM statuses WHERE account_id IN {LOCAL})
          AND t.account_id IN (SELECT target_account_id FROM follows WHERE account_id IN {LOCAL}))"
    )
}

/// The condition for a post `t` that is taken. Of remote posts, those are the recent ones, and those that concern a member.
fn is_taken(schema: &Schema) -> String {
    let recent = is_recent();
    let quotes = format!(
        "UNION SELECT quoted_status_id FROM quotes WHERE account_id IN {LOCAL}
         UNION SELECT status_id FROM quotes WHERE quoted_account_id IN {LOCAL}"
    );
    format!(
        "t.deleted_at IS NULL AND t.reblog_of_id IS NULL AND t.id IN (
            SELECT id FROM statuses t WHERE account_id IN {LOCAL} OR in_reply_to_account_id IN {LOCAL} OR {recent}
            UNION SELECT status_id FROM favourites WHERE account_id IN {LOCAL}
            UNION SELECT status_id FROM bookmarks
            UNION SELECT status_id FROM custom_filter_statuses
            UNION SELECT status_id FROM mentions WHERE account_id IN {LOCAL}
            UNION SELECT in_reply_to_id FROM statuses WHERE account_id IN {LOCAL}
            UNION SELECT reblog_of_id FROM statuses t WHERE account_id IN {LOCAL} OR {recent}
            UNION SELECT p.status_id FROM polls p JOIN poll_votes v ON v.poll_id = p.id WHERE v.account_id IN {LOCAL}
            UNION SELECT unnest(status_ids) FROM reports WHERE action_taken_at IS NULL {})",
        if schema.has("quotes") { &quotes } else { "" }
    )
}

/// The query for the authors of some rows.
fn authors(schema: &Schema) -> String {
    let scheme = if schema.has_column("accounts", "id_scheme") { ", id_scheme" } else { "" };
    format!("SELECT id AS link, id, username, domain, uri, sensitized_at{scheme} FROM accounts WHERE id IN ({{ids}})")
}

/// The posts that meet a condition.
fn posts(what: &'static str, condition: &str, environment: &Rc<Environment>, schema: &Schema) -> Table {
    let accounts = &authors(schema);
    let hashtags = "SELECT s.status_id AS link, t.name FROM statuses_tags s JOIN tags t ON t.id = s.tag_id
                    WHERE s.status_id IN ({ids}) ORDER BY t.name";
    let emoji =
        media::emoji_query("statuses t JOIN accounts a ON a.id = t.account_id", "concat(t.text, t.spoiler_text)");
    let environment = Rc::clone(environment);

    Table::new(what, "statuses", move |row| post(&environment, row))
        .only(condition)
        .with_query("author", "account_id", "accounts", accounts)
        .with("mentions", "id", "mentions", "status_id")
        .with("edits", "id", "status_edits", "status_id")
        .with("media", "id", "media_attachments", "status_id")
        .with("poll", "poll_id", "polls", "id")
        .with("pins", "id", "status_pins", "status_id")
        .with("quote", "id", "quotes", "status_id")
        .with_query("quoted_author", "quote.quoted_account_id", "accounts", accounts)
        .with_query("parent", "in_reply_to_id", "statuses", "SELECT id AS link, uri FROM statuses WHERE id IN ({ids})")
        .with_query("hashtags", "id", "statuses_tags", hashtags)
        .with_query("emoji", "id", "custom_emojis", &emoji)
        .with("app", "application_id", "oauth_applications", "id")
}

/// The deleted posts that Mastodon keeps for open reports, and their deletions. The reports must be written between the two,
/// because the cluster copies a post when it is reported. Nobody can read the site during the last pass.
pub(super) fn evidence(environment: &Rc<Environment>, schema: &Schema) -> [Table; 2] {
    let condition = "t.deleted_at IS NOT NULL AND t.reblog_of_id IS NULL
                     AND t.id IN (SELECT unnest(status_ids) FROM reports WHERE action_taken_at IS NULL)";
    let deletion = |row: &Row| Ok(vec![Item::Deletion { by: row.required("account_id")?, post: row.required("id")? }]);
    [
        posts("reported posts that are deleted", condition, environment, schema),
        Table::new("their deletions", "statuses", deletion).only(condition),
    ]
    .map(|table| table.written(Turn::InLastPass))
}

pub(super) fn tables(environment: &Rc<Environment>, schema: &Schema) -> Vec<Table> {
    let accounts = &authors(schema);
    let [for_boosts, for_likes] = [(); 2].map(|()| Rc::clone(environment));
    let fork = Fork::of(schema);
    let of_member = format!("(SELECT id FROM statuses WHERE account_id IN {LOCAL})");
    let boosts = format!(
        "t.deleted_at IS NULL AND t.reblog_of_id IS NOT NULL
         AND (t.account_id IN {LOCAL} OR {} OR EXISTS (SELECT 1 FROM {of_member} p WHERE p.id = t.reblog_of_id))",
        is_recent()
    );
    let likes = format!("t.account_id IN {LOCAL} OR EXISTS (SELECT 1 FROM {of_member} p WHERE p.id = t.status_id)");
    let votes = "SELECT min(id) AS id, account_id, poll_id, min(created_at) AS created_at, array_agg(choice ORDER BY choice) AS choices
                 FROM poll_votes GROUP BY account_id, poll_id ORDER BY 1";
    let mut boosts = Table::new("boosts", "statuses", move |row| boost(&for_boosts, row))
        .only(&boosts)
        .tracked()
        .with_query("author", "account_id", "accounts", accounts);
    if fork.is_some() {
        let boosted = "SELECT id AS link, local_only FROM statuses WHERE id IN ({ids})";
        boosts = boosts.with_query("boosted", "reblog_of_id", "statuses", boosted);
    }
    vec![
        posts("posts", &is_taken(schema), environment, schema).tracked(),
        boosts,
        Table::new("likes", "favourites", move |row| like(&for_likes, row)).only(&likes).tracked().with_query(
            "author",
            "account_id",
            "accounts",
            accounts,
        ),
        Table::new("bookmarks", "bookmarks", records::bookmark).tracked(),
        Table::new("polls", "polls", records::poll_id)
            .written(Turn::AfterPosts)
            .only(&format!("t.status_id IN (SELECT id FROM statuses t WHERE {})", is_taken(schema))),
        Table::new("votes", "poll_votes", records::vote).selected_by(votes).with("poll", "poll_id", "polls", "id"),
        Table::new("scheduled posts", "scheduled_statuses", move |row| scheduled(fork, row))
            .with("media", "id", "media_attachments", "scheduled_status_id")
            .with("author", "account_id", "accounts", "id")
            .with("user", "account_id", "users", "account_id"),
    ]
}

/// The attachments with these ids, in their order. A post from before such lists has all that are its own.
fn attachments(post: &Row, listed: &Row, column: &str) -> Result<Vec<Media>, Fault> {
    let files = post.rows("media");
    if !listed.json(column).is_array() {
        return files.iter().map(media::attachment).collect();
    }
    let descriptions = listed.list("media_descriptions");
    let mut all = Vec::new();
    for (index, id) in listed.list(column).iter().enumerate() {
        if let Some(file) = files.iter().find(|file| file.string("id") == *id) {
            let media = media::attachment(file)?;
            all.push(Media { description: descriptions.get(index).cloned().or(media.description.clone()), ..media });
        }
    }
    Ok(all)
}

fn is_local(post: &Row) -> bool {
    post.first("author").is_some_and(|author| !author.has("domain"))
}

/// A version of a post, from its own row or from that of an edit.
fn version(row: &Row, post: &Row) -> Result<Version, Fault> {
    let text = row.string("text");
    let (text, is_markdown) = if is_local(post) { forks::source(text, (row, "content_type"))? } else { (text, None) };
    Ok(Version {
        at: row.date("edited_at").map_or_else(|| row.required_created(), Ok)?,
        text,
        // Without a column for the format, no edit changes it.
        is_markdown: is_markdown.filter(|_| row.0.contains_key("content_type")),
        warning: row.string("spoiler_text"),
        is_sensitive: row.flag("sensitive") || records::has_sensitized_author(post),
        language: post.text("language"),
        media: attachments(post, row, "ordered_media_attachment_ids")?,
    })
}

fn poll(row: &Row) -> Poll {
    let votes =
        row.list("cached_tallies").into_iter().map(|count| count.parse().unwrap_or(0)).chain(std::iter::repeat(0));
    Poll {
        options: row.list("options").into_iter().zip(votes).collect(),
        voters: row.number("voters_count"),
        ends: row.date("expires_at"),
        is_multiple: row.flag("multiple"),
        hides_totals: Some(row.flag("hide_totals")),
    }
}

/// The groups that may quote a post without asking, and those that must ask. Each has half of the bits, if any is set.
fn quoting_groups(row: &Row) -> Option<[Vec<String>; 2]> {
    let bits = row.number::<u64>("quote_approval_policy").filter(|bits| *bits > 0)?;
    let groups = |bits: u64| {
        let all = [(2, "public"), (4, "followers"), (8, "following")];
        all.into_iter().filter(|(bit, _)| bits & bit > 0).map(|(_, name)| name.to_owned()).collect()
    };
    Some([bits >> 16, bits].map(groups))
}

/// The widest group that may quote a post without asking.
fn quote_policy(row: &Row) -> QuotePolicy {
    let [automatic, _] = quoting_groups(row).unwrap_or_default();
    match automatic.first().map(String::as_str) {
        Some("public") => QuotePolicy::Public,
        Some("followers") => QuotePolicy::Followers,
        Some(_) | None => QuotePolicy::Nobody,
    }
}

/// The quote in a row, if the quoted author has approved it.
fn quote(environment: &Environment, row: &Row, quote: &Row) -> Result<Option<Quote>, Fault> {
    let is_accepted = quote.choice("state", &[("0", false), ("1", true), ("2", false), ("3", false), ("4", false)])?;
    let stamp = match row.first("quoted_author").filter(|author| !author.has("domain")) {
        Some(author) => {
            Some(format!("{}/quote_authorizations/{}", environment.actor_uri(&author)?, quote.string("id")))
        }
        None => quote.text("approval_uri"),
    };
    Ok(quote.text("quoted_status_id").filter(|_| is_accepted).map(|post| Quote { post, stamp }))
}

/// The rule of a remote post for quotes. Without any bit, Mastodon cannot tell an author who allows nobody from a server
/// that has no such rules.
fn remote_quote_rule(row: &Row) -> Option<RemoteRule> {
    quoting_groups(row).map(|[automatic, manual]| RemoteRule { name: "canQuote", automatic, manual })
}

/// Keeps the addresses below `/media`. Anybody can guess those, since the oldest shortcodes are serial numbers too, and the
/// cluster serves a file to whoever has its address. So they are only for posts that everybody may read.
fn add_short_links(versions: &mut [Version], post: &Row) {
    let rows = post.rows("media");
    for media in versions.iter_mut().flat_map(|version| &mut version.media) {
        let shortcode = rows.iter().find(|row| row.text("id") == media.id).and_then(|row| row.text("shortcode"));
        let names = BTreeSet::from_iter(media.id.iter().chain(&shortcode));
        media.original.served_at.extend(names.into_iter().map(|name| format!("/media/{name}")));
    }
}

fn post(environment: &Environment, row: &Row) -> Converted {
    let id = row.required("id")?;
    let by = row.required("account_id")?;
    let is_local = is_local(row);
    let mut narrowings = Vec::from_iter(
        (row.string("visibility") == LIMITED).then_some("it is now a direct post to those whom it addresses"),
    );

    // The last edit is the present version, which the post's own row has too.
    let mut edits = if is_local { row.rows("edits") } else { Vec::new() };
    edits.pop();
    let mut versions = edits.iter().chain([row]).map(|one| version(one, row)).collect::<Result<Vec<_>, _>>()?;
    let requested = row.first("quote");
    let quote = requested.as_ref().map(|one| quote(environment, row, one)).transpose()?.flatten();
    if requested.is_some() && quote.is_none() {
        narrowings.push("its quote is not approved, or the quoted post is gone");
    }

    // A silent mention only gives access.
    let visibility = row.choice("visibility", &VISIBILITIES)?;
    let mentions = row.rows("mentions").into_iter().filter(|one| visibility.is_restricted() || !one.flag("silent"));
    let recipients = mentions.filter_map(|mention| mention.text("account_id")).collect();
    let is_local_only = is_local && forks::is_local_only(row);
    let is_open = !visibility.is_restricted() && !is_local_only && !environment.is_private();
    if is_open {
        add_short_links(&mut versions, row);
    }

    let hashtags = row.each("hashtags", "name");
    let tags = hashtags.iter().map(|name| documents::hashtag(name)).chain(media::emoji_tags(row)).collect();
    let parent_uri = row.first("parent").and_then(|parent| parent.text("uri")).filter(|uri| ostatus::is_http(uri));
    let remote = if is_local {
        None
    } else {
        let rules = Vec::from_iter(remote_quote_rule(row));
        Some(RemotePost { uri: ostatus::post_uri(row)?, url: row.text("url"), parent_uri, tags, rules })
    };
    let pin = row.first("pins").map(|pin| Act::of(&by, Collection::Pin, Target::Post(id.clone())).at(pin.created()));
    let post = Post {
        id,
        by,
        versions,
        created: row.required_created()?,
        visibility,
        recipients,
        is_local_only,
        parent: row.text("in_reply_to_id"),
        quote,
        quote_policy: Some(quote_policy(row)),
        reply_policy: None,
        poll: row.first("poll").as_ref().map(poll),
        app: row.first("app").map(|app| (app.string("name"), app.text("website"))),
        remote,
    };
    let narrowings = narrowings.into_iter().map(|reason| Item::Narrowed(reason.to_owned()));
    Ok([Item::Post(Box::new(post))].into_iter().chain(pin.map(Item::from)).chain(narrowings).collect())
}

fn scheduled(fork: Option<Fork>, row: &Row) -> Converted {
    let at = row.required_date("scheduled_at")?;
    let params = row.object("params");
    let settings = row.first("user").unwrap_or_default().object("settings");
    let format =
        if params.has("content_type") { (&params, "content_type") } else { (&settings, "default_content_type") };
    let (text, is_markdown) = forks::source(params.string("text"), format)?;
    let version = Version {
        at,
        text,
        is_markdown,
        warning: params.string("spoiler_text"),
        is_sensitive: params.flag("sensitive") || records::has_sensitized_author(row),
        language: params.text("language"),
        media: attachments(row, &params, "media_ids")?,
    };
    let visibility = match params.has("visibility") {
        true => params.choice("visibility", &VISIBILITIES)?,
        false => default_visibility(&row.first("author").unwrap_or_default(), &row.first("user").unwrap_or_default())?,
    };
    let poll = params.object("poll");
    let poll = Poll {
        options: poll.list("options").into_iter().map(|option| (option, 0)).collect(),
        voters: None,
        ends: poll.number::<u32>("expires_in").map(|seconds| Wall(at.0 + u64::from(seconds) * 1_000_000)),
        is_multiple: poll.flag("multiple"),
        hides_totals: Some(poll.flag("hide_totals")),
    };
    Ok(vec![Item::Scheduled(Box::new(Post {
        id: row.required("id")?,
        by: row.required("account_id")?,
        versions: vec![version],
        created: at,
        visibility,
        recipients: Vec::new(),
        is_local_only: fork.is_some_and(|fork| fork.keeps_local(&params, &settings)),
        parent: params.text("in_reply_to_id"),
        quote: params.text("quoted_status_id").map(|post| Quote { post, stamp: None }),
        quote_policy: Some(quote_policy(&params)),
        reply_policy: None,
        poll: Some(poll).filter(|poll| !poll.options.is_empty()),
        app: None,
        remote: None,
    }))])
}

/// The URI of the author of a row, if that is a member.
fn member_uri(environment: &Environment, row: &Row) -> Result<Option<String>, Fault> {
    row.first("author").filter(|author| !author.has("domain")).map(|author| environment.actor_uri(&author)).transpose()
}

fn boost(environment: &Environment, row: &Row) -> Converted {
    if forks::is_local_only(row) && !row.first("boosted").as_ref().is_some_and(forks::is_local_only) {
        return Fault::omitted("it is local-only, but its post is not");
    }
    let uri = member_uri(environment, row)?.map(|actor| format!("{actor}/statuses/{}/activity", row.string("id")));
    let act = Act::of(&row.required("account_id")?, Collection::Boost, Target::Post(row.required("reblog_of_id")?));
    let act = act.at(Some(row.required_created()?)).known_as(uri.or(row.text("uri")));
    Ok(vec![Item::Boost(act, row.choice("visibility", &VISIBILITIES)?)])
}

/// Mastodon forgets the URI of a remote like. Its `Undo` names the post too.
fn like(environment: &Environment, row: &Row) -> Converted {
    let uri = member_uri(environment, row)?.map(|actor| format!("{actor}#likes/{}", row.string("id")));
    Ok(vec![records::to_post(row, Collection::Like)?.known_as(uri).into()])
}
