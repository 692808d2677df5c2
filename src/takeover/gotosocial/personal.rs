//! Converts relationships, lists, filters and how far members have read.

use crate::items::{Conversation, Filter, Item, List, Markers};
use crate::records;
use crate::source::row::{Converted, Fault, Row};
use crate::source::table::{Table, Turn};
use gaggle_client::v2::personal::{FilterAction, FilterContext, FilterSettings, ListSettings, RepliesPolicy};
use gaggle_web::ids::date_of_ulid;

/// The bits of a filter's contexts.
const CONTEXTS: [(u64, FilterContext); 5] = [
    (2, FilterContext::Home),
    (4, FilterContext::Notifications),
    (8, FilterContext::Public),
    (16, FilterContext::Thread),
    (32, FilterContext::Account),
];

pub(super) fn tables() -> Vec<Table> {
    let members =
        "SELECT e.list_id AS link, f.target_account_id FROM list_entries e JOIN follows f ON f.id = e.follow_id
                   WHERE e.list_id IN ({ids}) ORDER BY e.id";
    let thread = "SELECT thread_id AS link, id, in_reply_to_id FROM statuses WHERE thread_id IN ({ids}) ORDER BY id";
    vec![
        Table::new("follows", "follows", records::follow).tracked(),
        Table::new("follow requests", "follow_requests", records::follow_request),
        Table::new("blocks", "blocks", records::block),
        Table::new("mutes", "user_mutes", |row| records::mute(row, "notifications")),
        Table::new("notes", "account_notes", records::note).only("t.comment <> ''"),
        Table::new("followed hashtags", "followed_tags", records::followed_tag)
            .selected_by("SELECT account_id || '-' || tag_id AS id, * FROM followed_tags ORDER BY 1")
            .with("tag", "tag_id", "tags", "id"),
        Table::new("lists", "lists", list).with_query("members", "id", "list_entries", members),
        Table::new("filters", "filters", filter)
            .written(Turn::AfterPosts)
            .with("words", "id", "filter_keywords", "filter_id")
            .with("posts", "id", "filter_statuses", "filter_id"),
        Table::new("muted threads", "thread_mutes", records::muted_thread).with_query(
            "posts",
            "thread_id",
            "statuses",
            thread,
        ),
        Table::new("conversations", "conversations", conversation),
    ]
}

/// The markers of each member. They come last.
pub(super) fn markers() -> Table {
    let sql = "SELECT a.id,
                   (SELECT last_read_id FROM markers WHERE account_id = a.id AND name = 'home') AS home,
                   (SELECT last_read_id FROM markers WHERE account_id = a.id AND name = 'notifications') AS last_read,
                   (SELECT min(id) FROM notifications WHERE target_account_id = a.id) AS oldest,
                   (SELECT max(id) FROM notifications WHERE target_account_id = a.id) AS newest
               FROM accounts a JOIN users u ON u.account_id = a.id
               WHERE u.approved AND u.confirmed_at IS NOT NULL ORDER BY a.id";
    let convert = |row: &Row| {
        let last_read = row.text("last_read").filter(|last| *last < row.string("newest"));
        Ok(vec![Item::Markers(Markers {
            of: row.required("id")?,
            home: row.text("home"),
            // An id has whole milliseconds.
            unread_after: last_read
                .and_then(|id| date_of_ulid(&id))
                .map(|date| gaggle_base::time::Wall(date.0 + 1_000)),
            oldest_notification: date_of_ulid(&row.string("oldest")),
        })])
    };
    Table::new("read markers", "markers", convert).written(Turn::AfterPosts).selected_by(sql)
}

fn list(row: &Row) -> Converted {
    let policies =
        [("followed", RepliesPolicy::Followed), ("list", RepliesPolicy::List), ("none", RepliesPolicy::None)];
    let replies = row.choice("replies_policy", &policies)?;
    Ok(vec![Item::List(List {
        id: row.required("id")?,
        by: row.required("account_id")?,
        created: row.required_created()?,
        settings: ListSettings { title: row.required("title")?, replies, exclusive: row.flag("exclusive") },
        members: row.each("members", "target_account_id"),
    })])
}

fn filter(row: &Row) -> Converted {
    let id = row.required("id")?;
    let bits: u64 = row.number("contexts").unwrap_or(0);
    if bits >> 6 > 0 {
        return Err(Fault::Unknown(format!("the value {bits} of contexts")));
    }
    let settings = FilterSettings {
        title: row.required("title")?,
        contexts: CONTEXTS.iter().filter(|(bit, _)| bits & bit > 0).map(|(_, context)| *context).collect(),
        action: row
            .choice("action", &[("1", FilterAction::Warn), ("2", FilterAction::Hide), ("3", FilterAction::Blur)])?,
        expires: row.date("expires_at"),
    };
    Ok(vec![Item::Filter(Filter {
        by: row.required("account_id")?,
        created: date_of_ulid(&id).map_or(Fault::omitted("its id is damaged"), Ok)?,
        id,
        settings,
        keywords: row.rows("words").iter().map(|word| (word.string("keyword"), word.flag("whole_word"))).collect(),
        posts: row.each("posts", "status_id"),
    })])
}

fn conversation(row: &Row) -> Converted {
    Ok(vec![Item::Conversation(Conversation {
        id: row.required("id")?,
        of: row.required("account_id")?,
        last_post: row.required("last_status_id")?,
        is_unread: !row.flag("read"),
    })])
}
