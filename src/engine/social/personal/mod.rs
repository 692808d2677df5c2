//! An account's lists, filters, conversations and other personal settings, and their queries.

pub(crate) mod auto_delete;
pub(crate) mod conversations;
pub(crate) mod domain_blocks;
pub(crate) mod filters;
pub(crate) mod lists;

use crate::replica::requests::RequestRow;
use crate::social::accounts::directory;
use crate::social::auth::{devices, issuers};
use crate::social::posts::deleted;
use crate::social::tables::names;
use crate::social::timelines::featured_tags;
use crate::social::viewer::{Viewer, mutes};
use crate::social::{accounts, dates, moderation, notifications};
use gaggle_base::convert::to_usize;
use gaggle_base::error::Refusal;
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::operator_id;
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::text::TextLimit;
use gaggle_protocol::model::users::personal::{AccountOptions, PersonalQuery};

/// Evaluates a query, given the host's stable timestamp and the site's settings.
pub(crate) fn read(
    viewer: &Viewer<'_>,
    query: &PersonalQuery,
    stable: Hlc,
    settings: gaggle_base::topology::EngineSettings,
) -> Result<QueryResponse, Refusal> {
    let view = viewer.view;
    let preferences = &viewer.preferences;
    Ok(QueryResponse::Value(match query {
        PersonalQuery::ListMembers(list, range) => {
            let members = range.map_or_else(|| preferences.members(*list), |range| members_in(viewer, *list, range));
            Value::of(&Vec::from_iter(members.into_iter().map(|user| names::shown_or_id(view.rows, user))))
        }
        PersonalQuery::PostLimit => Value::of(&TextLimit::of_site(settings.post_chars)),
        PersonalQuery::FollowedMatches(text) => return Ok(directory::search_followed(viewer, text)),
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
        PersonalQuery::FeaturedTags(name) => Value::of(&featured_tags::names(view, accounts::resolve(view, name)?)),
        PersonalQuery::FeaturedTagUses(name) => {
            let author = accounts::resolve(view, name)?;
            let tags = featured_tags::names(view, author).into_iter();
            Value::of(&Vec::from_iter(tags.map(|tag| featured_tags::use_of(viewer, author, tag))))
        }
        PersonalQuery::Inviter => {
            Value::of(&issuers::inviter(view, viewer.user).map(|user| names::shown_or_id(view.rows, user)))
        }
        PersonalQuery::Inbox(_) => Value::of(&notifications::late::Inbox::new(viewer).state(stable)),
        PersonalQuery::InboxPage(before, limit, selection) => {
            let selection = selection.as_deref().cloned().unwrap_or_default();
            return Ok(notifications::read_for_app(viewer, *before, *limit, selection, stable));
        }
        PersonalQuery::HasRequest(id) => Value::of(&stored_at(viewer, id).is_some()),
        PersonalQuery::RequestDate(id) => Value::of(&stored_at(viewer, id).map(|at| dates::of(view.rows, at))),
        PersonalQuery::DeletedBy(id) => {
            let posts = Vec::from_iter(deleted::by_request(viewer, id));
            return Ok(QueryResponse::new_posts(posts, false, view.upto.clone()));
        }
        PersonalQuery::IsRevoked(device) => Value::of(&devices::is_revoked(view.rows, *device)),
        PersonalQuery::FilteredNotifications => return Ok(notifications::read_filtered(viewer)),
    }))
}

/// One page of a list's active members, by their ids.
fn members_in(viewer: &Viewer<'_>, list: u64, range: TimeRange) -> Vec<UserId> {
    let mut added = viewer.preferences.ever_added(list);
    added.retain(|user| range.before_account.is_none_or(|before| *user < before) && Some(*user) > range.after_account);
    if !range.from_oldest {
        added.reverse();
    }
    let is_shown =
        |user: &UserId| viewer.preferences.is_member(list, *user) && !moderation::is_suspended(viewer.view.rows, *user);
    added.into_iter().filter(is_shown).take(to_usize(range.limit)).collect()
}

fn account_options(viewer: &Viewer<'_>, account: UserId) -> AccountOptions {
    let value = |collection| viewer.view.value(viewer.user, collection, &RecordKey::Account(account));
    let blocks_domain = |key: &RecordKey| viewer.view.value(viewer.user, Collection::DomainBlock, key) != Value::Off;
    AccountOptions {
        domain_blocked: domain_blocks::key_for(viewer.view.rows, account).filter(blocks_domain).map(|_| true),
        follow: value(Collection::FollowOptions).get().unwrap_or_default(),
        notifies: value(Collection::NotifyOfPosts) == Value::On,
        mute: mutes::options(viewer.view, viewer.user, account),
        note: value(Collection::AccountNote).get().unwrap_or_default(),
        featured: value(Collection::FeaturedAccount) == Value::On,
    }
}

/// The timestamp of a request of the viewer or the operators.
fn stored_at(Viewer { view, user, .. }: &Viewer<'_>, id: &RequestId) -> Option<Hlc> {
    let find = |owner| RequestRow::<Payload>::get(view.rows, owner, id)?.first_in(view.upto);
    [*user, operator_id()].into_iter().find_map(find).map(|at| at.hlc)
}
