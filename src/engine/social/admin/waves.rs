//! Spam waves as staff see them. A wave widens no audience: its text comes from a post that the moderator may read anyway.

use std::collections::BTreeSet;

use super::posts::Moderator;
use crate::replica::meta;
use crate::social::newcomers::Newcomers;
use crate::social::tables::view::View;
use crate::social::tables::{names, records};
use crate::social::waves::stored::{self, Group};
use crate::social::waves::{candidate, hold, scan};
use crate::social::{bulk, moderation, timelines};
use gaggle_base::error::{ErrorCode, Reason, Refusal};
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_base::{build, capability};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{RecordKey, Value, operator_id};
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::users::wave::{Case, Member, Selection, State, WaveQuery, subject};

/// The senders of a case that one action suspends. Their ids fit in a response.
const SENDERS_MAX: usize = 50_000;
/// The names and the characters that a case shows. With these, all cases fit in a response.
const NAMES_MAX: usize = 20;
const TEXT_CHARS_MAX: usize = 300;
/// The posts among which a readable one is looked for.
const EXAMPLES_MAX: usize = 500;

/// Evaluates a query for staff or operators.
pub(super) fn read(view: View<'_>, user: UserId, query: &WaveQuery) -> Result<Value, Refusal> {
    if meta::version(view.rows) < capability::WAVES {
        return Err(Reason::OldCluster.into());
    }
    let reader = || CaseReader { view, moderator: Moderator::new(view, user), newcomers: Newcomers::current(view) };
    Ok(match query {
        WaveQuery::Cases(selection) => {
            let reader = reader();
            Value::of(&Vec::from_iter(stored::groups(view).iter().filter_map(|group| reader.case(group, *selection))))
        }
        WaveQuery::Senders(id) => {
            let group = stored::groups(view).into_iter().find(|group| has_wave(group, *id));
            Value::of(&group.map(|group| senders(&reader().members(&group))).unwrap_or_default())
        }
        WaveQuery::Scan(cursor, now) if user == operator_id() => Value::of(&scan::read(view, cursor, *now)),
        WaveQuery::Scan(..) => return Err(Refusal::new(ErrorCode::NotOperator, "only gateways may look for waves")),
    })
}

fn has_wave(group: &Group, id: Hlc) -> bool {
    group.waves.iter().any(|wave| wave.id == id)
}

/// Whether a sender is suspended or has expired, or staff have lifted its suspension since its wave was found.
fn is_decided(view: View<'_>, user: UserId, wave: Hlc) -> bool {
    let last = || records::last(view.rows, operator_id(), Collection::Suspend, &RecordKey::Account(user));
    moderation::is_suspended(view.rows, user)
        || last().is_some_and(|(at, _)| at.hlc > wave)
        || names::registration(view.rows, user).is_none()
}

/// The authors of posts, in their order.
fn senders(members: &[Member]) -> Vec<UserId> {
    let mut seen = BTreeSet::new();
    members.iter().map(|(_, author)| *author).filter(|author| seen.insert(*author)).take(SENDERS_MAX).collect()
}

struct CaseReader<'a> {
    view: View<'a>,
    moderator: Moderator<'a>,
    newcomers: Newcomers<'a>,
}

impl CaseReader<'_> {
    /// The posts of a case. An account leaves it when an established member follows it.
    fn members(&self, group: &Group) -> Vec<Member> {
        group.members(self.view).into_iter().filter(|(_, author)| !self.newcomers.is_endorsed(*author)).collect()
    }

    fn case(&self, group: &Group, selection: Selection) -> Option<Case> {
        let is_wanted = match selection {
            Selection::Open => !group.is_dismissed(),
            Selection::All => true,
            Selection::One(id) => has_wave(group, id),
        };
        let (view, first) = (self.view, group.waves.first().filter(|_| is_wanted)?);
        let members = self.members(group);
        let (senders, since) = (senders(&members), build!(TimeRange { after: Some(first.id), ..TimeRange::ALL }));
        let actions = group.waves.iter().flat_map(|wave| bulk::list(view, Some(subject(wave.id)), since).found);
        let actions = Vec::from_iter(actions.map(|(_, action)| action));
        let (in_force, accounts) = (actions.iter().filter(|action| !action.is_undone), senders.len() as u64);
        let is_complete = || {
            in_force.clone().any(|action| !action.is_finished)
                || senders.iter().all(|user| is_decided(view, *user, first.id))
        };
        let state = if in_force.clone().next().is_some() && is_complete() {
            State::Suspended
        } else if group.is_dismissed() {
            State::Dismissed
        } else {
            State::Open
        };
        let unfinished = actions.iter().filter(|action| !action.is_finished);
        (selection != Selection::Open || state == State::Open).then(|| Case {
            id: first.id,
            found: first.found,
            state,
            accounts,
            posts: members.len() as u64,
            names: senders.iter().filter_map(|user| names::shown_name(view.rows, *user)).take(NAMES_MAX).collect(),
            text: members.iter().take(EXAMPLES_MAX).find_map(|member| self.text(group, *member)),
            suspensions: in_force.map(|action| action.id).collect(),
            remaining: unfinished.map(|action| action.total.saturating_sub(action.done)).sum(),
            is_held: !group.is_dismissed() && hold::is_on(view),
        })
    }

    /// The start of a post, unless an edit has made it something else.
    fn text(&self, group: &Group, (at, author): Member) -> Option<String> {
        let item = timelines::items_at(self.view, at).into_iter().find(|item| item.user == author)?;
        let id = PostId { author, request: item.cause(self.view.rows)?.request };
        let post = self.moderator.read(&id)?.post;
        let is_member = || {
            candidate::of_stored(self.view, &self.newcomers, &id).is_some_and(|one| group.covers(one.date, &one.sketch))
        };
        (post.details.edited.is_none() || is_member()).then(|| post.text.chars().take(TEXT_CHARS_MAX).collect())
    }
}
