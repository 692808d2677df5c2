//! Converts relationships, lists, filters and how far members have read.

use crate::items::{Act, Conversation, Filter, Item, List, Markers, Target};
use crate::records;
use crate::source::row::{Converted, Fault, Row};
use crate::source::table::{Table, Turn};
use gaggle_base::id::Hashtag;
use gaggle_base::time::Wall;
use gaggle_client::v2::personal::{
    FilterAction, FilterContext, FilterSettings, ListSettings, NotificationPolicy, RepliesPolicy, RequestDecision,
    Verdict,
};
use gaggle_client::v2::{Collection, Value, key_of};
use gaggle_protocol::model::users::auto_delete::{Exception, Policy};

/// The newest notifications of each member whose ids an app can still page from. An id says nothing about its date.
const NOTIFICATION_IDS: usize = 40;

pub(super) fn tables() -> Vec<Table> {
    let thread =
        "SELECT conversation_id AS link, id, in_reply_to_id FROM statuses WHERE conversation_id IN ({ids}) ORDER BY id";
    let featured = |row: &Row| Ok(vec![records::to_account(row, Collection::FeaturedAccount)?.into()]);
    vec![
        Table::new("follows", "follows", records::follow).tracked(),
        Table::new("follow requests", "follow_requests", records::follow_request),
        Table::new("blocks", "blocks", records::block),
        Table::new("blocks", "account_domain_blocks", domain_block),
        Table::new("mutes", "mutes", |row| records::mute(row, "hide_notifications")),
        Table::new("notes", "account_notes", records::note).only("t.comment <> ''"),
        Table::new("followed hashtags", "tag_follows", records::followed_tag).with("tag", "tag_id", "tags", "id"),
        Table::new("featured on profiles", "featured_tags", featured_tag).with("tag", "tag_id", "tags", "id"),
        Table::new("featured on profiles", "account_pins", featured),
        Table::new("lists", "lists", list).with("members", "id", "list_accounts", "list_id"),
        Table::new("filters", "custom_filters", filter)
            .written(Turn::AfterPosts)
            .with("words", "id", "custom_filter_keywords", "custom_filter_id")
            .with("posts", "id", "custom_filter_statuses", "custom_filter_id"),
        Table::new("muted threads", "conversation_mutes", records::muted_thread).with_query(
            "posts",
            "conversation_id",
            "statuses",
            thread,
        ),
        Table::new("notification settings", "notification_policies", notification_policy),
        Table::new("notification settings", "notification_permissions", accepted_sender),
        Table::new("automatic deletion", "account_statuses_cleanup_policies", auto_delete)
            .written(Turn::InLastPass)
            .only("t.enabled"),
        Table::new("conversations", "account_conversations", conversation)
            .only("t.account_id IN (SELECT account_id FROM users)"),
    ]
}

/// The markers of each member. They come last.
pub(super) fn markers() -> Vec<Table> {
    let sql = "SELECT u.account_id AS id,
                   (SELECT max(last_read_id) FROM markers WHERE user_id = u.id AND timeline = 'home') AS home,
                   min(n.created_at) AS oldest,
                   max(n.created_at) FILTER (WHERE n.id <= m.last_read_id) AS last_read,
                   bool_or(n.id > m.last_read_id) AS has_unread
               FROM users u
               LEFT JOIN markers m ON m.user_id = u.id AND m.timeline = 'notifications'
               LEFT JOIN notifications n ON n.account_id = u.account_id
               WHERE u.approved AND u.confirmed_at IS NOT NULL GROUP BY u.id, u.account_id ORDER BY 1";
    let newest = format!(
        "SELECT account_id AS link, id, created_at
         FROM (SELECT *, row_number() OVER (PARTITION BY account_id ORDER BY id DESC) AS place
               FROM notifications WHERE account_id IN ({{ids}})) n
         WHERE place <= {NOTIFICATION_IDS} ORDER BY id"
    );
    let convert = |row: &Row| {
        let markers = Markers {
            of: row.required("id")?,
            home: row.text("home"),
            unread_after: row.date("last_read").filter(|_| row.flag("has_unread")),
            oldest_notification: row.date("oldest"),
        };
        let ids = row
            .rows("newest")
            .into_iter()
            .filter_map(|one| Some(Item::NotificationId(one.text("id")?, one.created()?)));
        Ok([Item::Markers(markers)].into_iter().chain(ids).collect())
    };
    vec![Table::new("read markers", "markers", convert).written(Turn::AfterPosts).selected_by(sql).with_query(
        "newest",
        "id",
        "notifications",
        &newest,
    )]
}

fn domain_block(row: &Row) -> Converted {
    let domain = records::domain(row)?;
    let act = Act::of(&row.required("account_id")?, Collection::DomainBlock, Target::Id(key_of(&domain)));
    Ok(vec![act.with(Value::of(&domain)).at(row.created()).into()])
}

fn featured_tag(row: &Row) -> Converted {
    let name = row.text("name").map_or_else(|| row.first("tag").unwrap_or_default().required("name"), Ok)?;
    let tag = Target::Tag(Hashtag::fold(&name));
    Ok(vec![Act::of(&row.required("account_id")?, Collection::FeaturedTag, tag).at(row.created()).into()])
}

fn list(row: &Row) -> Converted {
    let policies = [("0", RepliesPolicy::List), ("1", RepliesPolicy::Followed), ("2", RepliesPolicy::None)];
    let replies = row.choice("replies_policy", &policies)?;
    Ok(vec![Item::List(List {
        id: row.required("id")?,
        by: row.required("account_id")?,
        created: row.required_created()?,
        settings: ListSettings { title: row.required("title")?, replies, exclusive: row.flag("exclusive") },
        members: row.each("members", "account_id"),
    })])
}

fn filter(row: &Row) -> Converted {
    let context = |name: String| {
        serde_json::from_value::<FilterContext>(name.clone().into())
            .map_err(|_| Fault::Unknown(format!("the value {name:?} of context")))
    };
    let settings = FilterSettings {
        title: row.required("phrase")?,
        contexts: row.list("context").into_iter().map(context).collect::<Result<_, _>>()?,
        action: row
            .choice("action", &[("0", FilterAction::Warn), ("1", FilterAction::Hide), ("2", FilterAction::Blur)])?,
        expires: row.date("expires_at"),
    };
    Ok(vec![Item::Filter(Filter {
        id: row.required("id")?,
        by: row.required("account_id")?,
        created: row.required_created()?,
        settings,
        keywords: row.rows("words").iter().map(|word| (word.string("keyword"), word.flag("whole_word"))).collect(),
        posts: row.each("posts", "status_id"),
    })])
}

fn notification_policy(row: &Row) -> Converted {
    let verdict = |column| row.choice(column, &[("0", Verdict::Accept), ("1", Verdict::Filter), ("2", Verdict::Drop)]);
    let policy = NotificationPolicy {
        not_following: verdict("for_not_following")?,
        not_followers: verdict("for_not_followers")?,
        new_accounts: verdict("for_new_accounts")?,
        private_mentions: verdict("for_private_mentions")?,
        limited_accounts: verdict("for_limited_accounts")?,
    };
    let act = Act::of(&row.required("account_id")?, Collection::NotificationPolicy, Target::Own);
    let mut items = vec![act.with(Value::of(&policy)).at(row.date("updated_at")).into()];
    if row.number::<u32>("for_bots").is_some_and(|verdict| verdict > 0) {
        items.push(Item::Narrowed("Gaggle has no rule for the notifications of bots".to_owned()));
    }
    Ok(items)
}

fn auto_delete(row: &Row) -> Converted {
    if row.flag("keep_local") {
        return Fault::omitted("it keeps local-only posts, which Gaggle's cannot, so it is off");
    }
    let exceptions = [
        ("keep_direct", Exception::Direct),
        ("keep_pinned", Exception::Pinned),
        ("keep_self_fav", Exception::Liked),
        ("keep_self_bookmark", Exception::Bookmarked),
        ("keep_polls", Exception::Polls),
        ("keep_media", Exception::Media),
    ];
    let kept = exceptions.into_iter().filter(|(column, _)| row.toggle(column) != Some(false));
    let seconds: u32 = row.number("min_status_age").map_or(Fault::omitted("its age is damaged"), Ok)?;
    let policy = Policy {
        days: seconds.div_ceil(86_400),
        keep: kept.map(|(_, exception)| exception).collect(),
        min_likes: row.number("min_favs"),
        min_boosts: row.number("min_reblogs"),
        saved: Wall(0),
        delay: None,
    };
    Ok(vec![Item::AutoDelete(row.required("account_id")?, policy)])
}

fn accepted_sender(row: &Row) -> Converted {
    let sender = Target::Account(row.required("from_account_id")?);
    let act = Act::of(&row.required("account_id")?, Collection::NotificationRequest, sender);
    Ok(vec![act.with(Value::of(&RequestDecision { accepted: true })).at(row.created()).into()])
}

fn conversation(row: &Row) -> Converted {
    Ok(vec![Item::Conversation(Conversation {
        id: row.required("id")?,
        of: row.required("account_id")?,
        last_post: row.required("last_status_id")?,
        is_unread: row.flag("unread"),
    })])
}
