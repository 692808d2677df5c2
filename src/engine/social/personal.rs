//! The admission and the queries of an account's lists, filters and other personal settings.

use crate::replica::meta;
use crate::replica::requests::RequestRow;
use crate::social::auth::{devices, issuers};
use crate::social::context::{Context, bad_request};
use crate::social::model::collection::Collection;
use crate::social::model::numbered::{ids_in, key, member_key};
use crate::social::model::payload::Payload;
use crate::social::model::personal::{
    AccountOptions, FilterRule, FilterSettings, FollowOptions, ListMember, ListSettings, Note, PersonalQuery,
};
use crate::social::model::record::operator_id;
use crate::social::model::record::{Record, RecordKey, Value};
use crate::social::model::response::QueryResponse;
use crate::social::posts::deleted;
use crate::social::tables::names;
use crate::social::viewer::{Viewer, mutes};
use crate::social::{accounts, counts, notifications};
use gaggle_base::error::Reason;
use gaggle_base::error::Refusal;
use gaggle_base::id::{Language, UserId};
use gaggle_base::limits;
use gaggle_protocol::unknown_variant;

/// Rejects an invalid value in one of these collections, and a record beyond its limit.
#[expect(clippy::wildcard_enum_match_arm, reason = "other collections have no rules here")]
pub(crate) fn check(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let value = &record.value;
    if *value == Value::Off || cx.is_import() {
        return Ok(());
    }
    match record.collection {
        Collection::List => {
            let list: ListSettings = value.get().unwrap_or_default();
            check_text("a title", &list.title, limits::TITLE_CHARS_MAX)?;
            check_count(cx, record, "lists", limits::LISTS_MAX)
        }
        Collection::ListMember => check_member(cx, record),
        Collection::Filter => {
            let filter: FilterSettings = value.get().unwrap_or_default();
            check_text("a title", &filter.title, limits::TITLE_CHARS_MAX)?;
            if filter.contexts.is_empty() || !filter.contexts.is_sorted_by(|one, next| one < next) {
                return Err(bad_request("a filter needs at least one context, and each only once"));
            }
            check_count(cx, record, "filters", limits::FILTERS_MAX)
        }
        Collection::FilterRule => {
            if let Some(FilterRule::Keyword(keyword, _)) = value.get() {
                check_text("a keyword", &keyword, limits::TITLE_CHARS_MAX)?;
            }
            check_count(cx, record, "keywords and posts in filters", limits::FILTER_RULES_MAX)
        }
        Collection::FollowOptions => {
            let options: FollowOptions = value.get().unwrap_or_default();
            let invalid = options.languages.iter().find_map(|code| code.parse::<Language>().err());
            invalid.map_or(Ok(()), |error| Err(bad_request(error.to_string())))
        }
        Collection::AccountNote => {
            check_text("a note", &value.get::<Note>().unwrap_or_default().text, limits::NOTE_CHARS_MAX)
        }
        Collection::FeaturedTag => check_count(cx, record, "featured hashtags", limits::FEATURED_TAGS_MAX),
        Collection::FeaturedAccount if !cx.view().is_on(cx.user, Collection::Follow, &record.key) => {
            Err(bad_request("you can feature only accounts that you follow"))
        }
        _ => Ok(()),
    }
}

fn check_text(what: &str, text: &str, max: usize) -> Result<(), Refusal> {
    let has_controls = text.chars().any(|letter| letter.is_control() && !letter.is_whitespace());
    if text.trim().is_empty() || text.chars().count() > max || has_controls {
        return Err(bad_request(format!("{what} must have 1 to {max} characters, and no control characters")));
    }
    Ok(())
}

/// Rejects a new record if the owner has `max` that are not deleted.
fn check_count(cx: Context<'_>, record: &Record, what: &str, max: usize) -> Result<(), Refusal> {
    let (view, collection) = (cx.view(), record.collection);
    let is_new = view.value(cx.user, collection, &record.key) == Value::Off;
    if is_new && counts::has_live_records(view, cx.user, collection, max) {
        return Err(bad_request(format!("you can have up to {max} {what}: remove one first")));
    }
    Ok(())
}

fn check_member(cx: Context<'_>, record: &Record) -> Result<(), Refusal> {
    let (Some((list, _)), Some(ListMember { account })) = (ids_in(&record.key), record.value.get()) else {
        return Err(bad_request("this is not a membership in a list"));
    };
    let view = cx.view();
    if record.key != member_key(list, account) || view.value(cx.user, Collection::List, &key(list, 0)) == Value::Off {
        return Err(bad_request("you have no such list"));
    }
    if account != cx.user && !view.is_on(cx.user, Collection::Follow, &RecordKey::Account(account)) {
        let name = names::shown_or_id(cx.rows, account);
        return Err(bad_request(format!("a list can have only accounts that you follow: follow {name} first")));
    }
    Ok(())
}

/// Evaluates a query.
pub(crate) fn read(viewer: &Viewer<'_>, query: &PersonalQuery) -> Result<QueryResponse, Refusal> {
    let (view, preferences) = (viewer.view, &viewer.preferences);
    // A revocation is known at any version.
    let needs_version_13 = query.is_for_apps() && !matches!(query, PersonalQuery::IsRevoked(_));
    if needs_version_13 && meta::version(view.rows) < limits::VERSION_13 {
        return Err(Reason::OldCluster.into());
    }
    Ok(QueryResponse::Value(match query {
        PersonalQuery::ListMembers(list) => {
            let members = preferences.members(*list).into_iter();
            Value::of(&members.map(|user| names::shown_or_id(view.rows, user)).collect::<Vec<_>>())
        }
        PersonalQuery::ListsWith(account) => {
            let lists = preferences.lists().into_iter().map(|(id, _)| id);
            Value::of(&lists.filter(|id| preferences.is_member(*id, *account)).collect::<Vec<_>>())
        }
        PersonalQuery::AccountOptions(accounts) => {
            let accounts = accounts.iter().take(limits::ANSWER_PEOPLE_MAX);
            Value::of(&accounts.map(|account| account_options(viewer, *account)).collect::<Vec<_>>())
        }
        PersonalQuery::Ancestors(post) => {
            viewer.check_readable(post)?;
            Value::of(&viewer.with_ancestors(post).collect::<Vec<_>>())
        }
        PersonalQuery::FeaturedTags(name) => {
            let keys = view.keys_on(accounts::resolve(view, name)?, Collection::FeaturedTag).into_iter();
            let tags = keys.filter_map(|(key, _)| if let RecordKey::Tag(tag) = key { Some(tag) } else { None });
            Value::of(&tags.map(String::from).collect::<Vec<_>>())
        }
        PersonalQuery::Inviter => {
            Value::of(&issuers::inviter(view, viewer.user).map(|user| names::shown_or_id(view.rows, user)))
        }
        PersonalQuery::Inbox(stable) => Value::of(&notifications::late::state(viewer, *stable)),
        PersonalQuery::InboxPage(before, limit) => return Ok(notifications::read_for_app(viewer, *before, *limit)),
        PersonalQuery::HasRequest(id) => {
            let is_stored =
                |owner| RequestRow::<Payload>::get(view.rows, owner, id).and_then(|row| row.first_in(view.upto));
            Value::of(&[viewer.user, operator_id()].into_iter().find_map(is_stored).is_some())
        }
        PersonalQuery::DeletedBy(id) => {
            let posts = Vec::from_iter(deleted::by_request(viewer, id));
            return Ok(QueryResponse::new_posts(posts, false, view.upto.clone()));
        }
        PersonalQuery::IsRevoked(device) => Value::of(&devices::is_revoked(view.rows, *device)),
        PersonalQuery::FilteredNotifications => return Ok(notifications::read_filtered(viewer)),
        _ => unknown_variant(),
    }))
}

fn account_options(viewer: &Viewer<'_>, account: UserId) -> AccountOptions {
    let value = |collection| viewer.view.value(viewer.user, collection, &RecordKey::Account(account));
    AccountOptions {
        follow: value(Collection::FollowOptions).get().unwrap_or_default(),
        notifies: value(Collection::NotifyOfPosts) == Value::On,
        mute: mutes::options(viewer.view, viewer.user, account),
        note: value(Collection::AccountNote).get().unwrap_or_default(),
        featured: value(Collection::FeaturedAccount) == Value::On,
    }
}
