//! Spam waves as staff see them. A wave widens no audience: its text comes from a post that the moderator may read anyway.

use std::collections::BTreeMap;

use super::posts::Moderator;
use crate::social::moderation::bulk::state::action_of;
use crate::social::moderation::causes::{History, Write};
use crate::social::moderation::newcomers::Newcomers;
use crate::social::moderation::waves::stored::{self, Group};
use crate::social::moderation::waves::{contact, hold, scan};
use crate::social::moderation::{self, bulk};
use crate::social::tables::by_time;
use crate::social::tables::names;
use crate::social::tables::view::View;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{RecordKey, Value, operator_id};
use gaggle_protocol::model::requests::admin_views::Listing;
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::users::bulk::BulkView;
use gaggle_protocol::model::users::sanction::Step;
use gaggle_protocol::model::users::strike::{Decision, Strike};
use gaggle_protocol::model::users::wave::{Case, Member, Selection, Sender, State, WaveQuery, subject};

/// The senders of a case that one action suspends. Their ids fit in a response.
const SENDERS_MAX: usize = 50_000;
/// The names and the characters that a case shows. With these, all cases fit in a response.
const NAMES_MAX: usize = 20;
const TEXT_CHARS_MAX: usize = 300;
/// The posts among which a readable one is looked for.
const EXAMPLES_MAX: usize = 500;
/// The senders on one page.
const PAGE_SENDERS: usize = 100;

/// Evaluates a query for staff or operators.
pub(super) fn read(view: View<'_>, user: UserId, query: &WaveQuery) -> Result<Value, Refusal> {
    Ok(match query {
        WaveQuery::Cases(selection) => {
            let reader = reader(view, user);
            Value::of(&Vec::from_iter(stored::groups(view).iter().filter_map(|group| reader.case(group, *selection))))
        }
        WaveQuery::Senders(id) => {
            Value::of(&find(view, *id).map(|group| reader(view, user).targets(&group)).unwrap_or_default())
        }
        WaveQuery::Scan(cursor, now) if user == operator_id() => Value::of(&scan::read(view, cursor, *now)),
        WaveQuery::Scan(..) => return Err(Refusal::new(ErrorCode::NotOperator, "only gateways may look for waves")),
    })
}

/// The senders of a wave's case whose first posts are before a timestamp.
pub(super) fn sender_page(view: View<'_>, user: UserId, wave: Hlc, before: Option<Hlc>) -> Listing<Sender> {
    let found = find(view, wave).map(|group| reader(view, user).page(&group, before)).unwrap_or_default();
    Listing { is_full: found.len() == PAGE_SENDERS, found }
}

fn find(view: View<'_>, wave: Hlc) -> Option<Group> {
    stored::groups(view).into_iter().find(|group| group.ids().contains(&wave))
}

fn reader(view: View<'_>, user: UserId) -> CaseReader<'_> {
    CaseReader { view, moderator: Moderator::new(view, user), newcomers: Newcomers::current(view) }
}

/// An account in a case, and the timestamps of its posts in ascending order.
type Posts = (UserId, Vec<Hlc>);

/// Whether staff have decided on a sender since its last post: a suspension of its case covers it, or they have lifted a
/// suspension, or approved its appeal. One that has expired or is deleted needs no decision.
fn is_decided(view: View<'_>, (user, posts): &Posts, actions: &[BulkView]) -> bool {
    let is_overturned = |action: &BulkView| {
        let key = RecordKey::Id(Strike::key(*user, action.id.0));
        view.value(operator_id(), Collection::AppealDecision, &key).get().is_some_and(|one: Decision| one.is_approved)
    };
    let covers = |write: &Write| {
        actions.iter().any(|action| Some(action.id) == action_of(write) && (!action.is_undone || is_overturned(action)))
    };
    let history = History::load(view.rows, Collection::Suspend, *user);
    let mut later = history.writes.iter().filter(|write| Some(&write.at.hlc) > posts.last());
    later.any(|write| covers(write) || matches!(write.step, Step::Lift(_)))
        || names::registration(view.rows, *user).is_none()
}

/// The bulk actions that have suspended senders of a case.
fn actions(view: View<'_>, group: &Group) -> Vec<BulkView> {
    let of_wave = |id| bulk::list(view, Some(subject(id)), TimeRange { after: Some(id), ..TimeRange::ALL }).found;
    group.ids().into_iter().flat_map(of_wave).map(|(_, action)| action).collect()
}

struct CaseReader<'a> {
    view: View<'a>,
    moderator: Moderator<'a>,
    newcomers: Newcomers<'a>,
}

impl CaseReader<'_> {
    /// The senders of a case, by their first posts.
    ///
    /// An account leaves it when an established member follows it. While waves are held it stays, so that staff can
    /// release its posts, but it is not suspended with the others.
    fn senders(&self, group: &Group) -> Vec<Posts> {
        let mut all = BTreeMap::<UserId, Vec<Hlc>>::new();
        group.members(self.view).into_iter().for_each(|(at, author)| all.entry(author).or_default().push(at));
        if !hold::is_on(self.view) {
            all.retain(|user, _| !self.newcomers.is_endorsed(*user));
        }
        let mut all = Vec::from_iter(all);
        all.sort_by_key(|(_, posts)| posts.first().copied());
        all.truncate(SENDERS_MAX);
        all
    }

    fn included(&self, group: &Group) -> Vec<Posts> {
        self.senders(group).into_iter().filter(|(user, _)| !group.leaves_out(self.view, *user)).collect()
    }

    fn targets(&self, group: &Group) -> Vec<UserId> {
        let actions = actions(self.view, group);
        let is_spared = |one: &Posts| self.newcomers.is_endorsed(one.0) || is_decided(self.view, one, &actions);
        self.included(group).iter().filter(|one| !is_spared(one)).map(|(user, _)| *user).collect()
    }

    fn page(&self, group: &Group, before: Option<Hlc>) -> Vec<(Hlc, Sender)> {
        let describe = |(user, posts): Posts| {
            let first = posts.first().copied().filter(|first| before.is_none_or(|before| *first < before))?;
            let sender = Sender {
                user,
                name: names::shown_name(self.view.rows, user)?,
                posts: posts.len() as u64,
                text: posts.iter().take(EXAMPLES_MAX / PAGE_SENDERS).find_map(|at| self.text(group, (*at, user))),
                is_left_out: group.leaves_out(self.view, user),
                is_suspended: moderation::is_suspended(self.view.rows, user),
            };
            Some((first, sender))
        };
        self.senders(group).into_iter().rev().filter_map(describe).take(PAGE_SENDERS).collect()
    }

    fn case(&self, group: &Group, selection: Selection) -> Option<Case> {
        let is_wanted = match selection {
            Selection::Open => !group.is_dismissed(),
            Selection::All => true,
            Selection::One(id) => group.ids().contains(&id),
        };
        let view = self.view;
        let first = group.waves.first().filter(|_| is_wanted)?;
        let senders = self.included(group);
        let actions = actions(view, group);
        let members = || senders.iter().flat_map(|(user, posts)| posts.iter().map(|at| (*at, *user)));
        let in_force = actions.iter().filter(|action| !action.is_undone);
        let is_complete = || {
            in_force.clone().any(|action| !action.is_finished)
                || senders
                    .iter()
                    .all(|one| moderation::is_suspended(view.rows, one.0) || is_decided(view, one, &actions))
        };
        let state = if in_force.clone().next().is_some() && is_complete() {
            State::Suspended
        } else if group.is_dismissed() || senders.is_empty() {
            State::Dismissed
        } else {
            State::Open
        };
        let unfinished = actions.iter().filter(|action| !action.is_finished);
        (selection != Selection::Open || state == State::Open).then(|| Case {
            id: first.id,
            found: first.found,
            state,
            accounts: senders.len() as u64,
            posts: members().count() as u64,
            names: senders.iter().filter_map(|(user, _)| names::shown_name(view.rows, *user)).take(NAMES_MAX).collect(),
            text: members().take(EXAMPLES_MAX).find_map(|member| self.text(group, member)),
            suspensions: in_force.map(|action| action.id).collect(),
            remaining: unfinished.map(|action| action.total.saturating_sub(action.done)).sum(),
            is_held: !group.is_dismissed() && hold::is_on(view),
        })
    }

    /// The start of a post, unless an edit has made it something else.
    fn text(&self, group: &Group, (at, author): Member) -> Option<String> {
        let item = by_time::items_at(self.view, at).into_iter().find(|item| item.user == author)?;
        let id = PostId { author, request: item.cause(self.view.rows)?.request };
        let post = self.moderator.read(&id)?.post;
        let is_member = || contact::of_stored(self.view, &self.newcomers, &id).is_some_and(|one| group.covers(&one));
        (post.details.edited.is_none() || is_member()).then(|| post.text.chars().take(TEXT_CHARS_MAX).collect())
    }
}
