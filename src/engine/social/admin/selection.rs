//! The one list of local and remote accounts. The most selective index supplies candidates, and each is then checked.

use super::accounts;
use crate::social::accounts::ranking;
use crate::social::auth::issuers;
use crate::social::auth::sign_up_defences;
use crate::social::moderation::{self};
use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::journal::Pager;
use crate::social::tables::scan::Ids;
use crate::social::tables::view::View;
use crate::social::tables::{names, records, remote};
use gaggle_base::error::Refusal;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::DomainRule;
use gaggle_protocol::model::record::{RecordKey, Value, operator_id};
use gaggle_protocol::model::requests::admin_views::{AccountView, Listing};
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::users::selection::{AccountOrigin, Invitation, Selection};

/// Up to so many sanctioned accounts or staff are sorted for each page. More are frequent enough to be found by time.
const SORTED_MAX: usize = 2_000;

/// One page of a selection, by the time at which the site first stored each account.
pub(super) fn ids(view: View<'_>, selection: &Selection, range: TimeRange) -> Result<Listing<UserId>, Refusal> {
    page(view, selection, range, candidates(view, selection, range), Some)
}

/// The accounts of [`ids`], except that a search by name lists members before remote accounts: scripts act on its first result.
pub(super) fn list(view: View<'_>, selection: &Selection, range: TimeRange) -> Result<Listing<AccountView>, Refusal> {
    let load = |user| accounts::read(view, user);
    if selection.filter.name.is_none() || selection.origin.is_some() {
        return page(view, selection, range, candidates(view, selection, range), load);
    }
    let placed = |(at, user)| ((!names::is_remote(view.rows, user), at), user);
    let mut all = Vec::from_iter(candidates(view, selection, TimeRange::ALL).map(placed));
    // A cursor is the timestamp of an account, and means that account's place. Any other bound is a time.
    let bound = |at: Hlc| {
        let cursor = all.iter().map(|(place, _)| *place).find(|(_, stored)| *stored == at);
        move |is_member| cursor.unwrap_or((is_member, at))
    };
    let before = range.before.map(bound);
    let after = range.after.map(bound);
    all.retain(|&(place @ (is_member, _), _)| {
        before.is_none_or(|before| place < before(is_member)) && after.is_none_or(|after| place > after(is_member))
    });
    all.sort_unstable();
    if !range.from_oldest {
        all.reverse();
    }
    page(view, selection, range, all.into_iter().map(|((_, at), user)| (at, user)), load)
}

fn page<T: minicbor::Encode<()>>(
    view: View<'_>,
    selection: &Selection,
    range: TimeRange,
    candidates: impl Iterator<Item = (Hlc, UserId)>,
    load: impl Fn(UserId) -> Option<T>,
) -> Result<Listing<T>, Refusal> {
    let mut pager = Pager::new(range);
    for (at, user) in candidates.filter(|(_, user)| matches(view, selection, *user)) {
        if load(user).is_some_and(|item| !pager.push(at, item)) {
            break;
        }
    }
    Ok(pager.finish())
}

fn candidates<'a>(
    view: View<'a>,
    selection: &Selection,
    range: TimeRange,
) -> Box<dyn Iterator<Item = (Hlc, UserId)> + 'a> {
    let is_local =
        selection.origin == Some(AccountOrigin::Local) || selection.needs_addresses() || selection.needs_invite();
    let rows = view.rows;
    let start = selection.filter.name.as_deref().unwrap_or_default();
    let members = || ranking::registered(rows, start, range);
    // No index has the names that are made from ids.
    let derived = Derived::with_shortcuts(rows).filter(|_| !start.contains('~'));
    let users: Vec<UserId> = match (listed(view, selection), derived, &selection.domain) {
        (Some(listed), ..) => listed,
        _ if is_local => return members(),
        (_, None, _) => Ids::accounts(rows).descending(None).collect(),
        (_, Some(derived), _) if !start.is_empty() => ranking::registered(rows, start, TimeRange::ALL)
            .map(|(_, user)| user)
            .chain(derived.ids(Index::Handle(start)))
            .collect(),
        (_, Some(derived), Some(domain)) => {
            return Box::new(derived.dated(Index::AtDomain(domain.trim_start_matches("*.")), range));
        }
        (_, Some(derived), None) => {
            let mut local = selection.origin.is_none().then(members).into_iter().flatten().peekable();
            let mut remote = derived.dated(Index::Remote, range).peekable();
            return Box::new(std::iter::from_fn(move || {
                let is_next = |one: &_| remote.peek().is_none_or(|other| (one < other) == range.from_oldest);
                local.next_if(is_next).or_else(|| remote.next())
            }));
        }
    };
    let dated = users.into_iter().filter_map(|user| Some((view.registration(user)?.0.hlc, user)));
    let mut found = Vec::from_iter(dated.filter(|(at, user)| range.has_account(*at, *user)));
    found.sort_unstable();
    found.dedup();
    if !range.from_oldest {
        found.reverse();
    }
    Box::new(found.into_iter())
}

/// The accounts that a selection names, or the few that have ever had the sanction or a role that it requires.
fn listed(view: View<'_>, Selection { among, filter, .. }: &Selection) -> Option<Vec<UserId>> {
    let collection = match (among, filter.is_suspended, filter.is_silenced) {
        (Some(among), ..) => {
            return Some(among.iter().filter_map(|name| names::resolve_name(view.rows, name)).collect());
        }
        _ if filter.roles.is_some() => Collection::Role,
        (_, _, Some(true)) => Collection::Silence,
        (_, Some(true), _) => Collection::Suspend,
        _ => return None,
    };
    let all = Ids::keys_of(view.rows, operator_id(), collection).descending(None);
    Some(Vec::from_iter(all.take(SORTED_MAX + 1))).filter(|all| all.len() <= SORTED_MAX)
}

fn matches(view: View<'_>, selection: &Selection, user: UserId) -> bool {
    let rows = view.rows;
    let has_name = |start: &str| names::shown_or_id(rows, user).to_lowercase().starts_with(start);
    let is_inviter =
        |name: &str| names::resolve_name(rows, name).is_some_and(|by| issuers::inviter(view, user) == Some(by));
    selection.origin.is_none_or(|origin| (origin == AccountOrigin::Remote) == names::is_remote(rows, user))
        && selection.domain.as_deref().is_none_or(|domain| is_at(view, user, domain))
        && accounts::matches(view, &selection.filter, user)
        && selection.filter.name.as_deref().is_none_or(has_name)
        && selection.invite.is_none_or(|wanted| invite(view, user) == Some(wanted))
        && selection.invited_by.as_deref().is_none_or(is_inviter)
        && (!selection.needs_addresses()
            || selection.has_addresses(&sign_up_defences::addresses(view, user, selection.now)))
        && moderation::check_not_deleted(rows, user).is_ok()
}

/// Whether an account's handle has a domain. With `*.` before it: whether a rule for that domain covers the account.
fn is_at(view: View<'_>, user: UserId, domain: &str) -> bool {
    let Some(actor) = remote::actor(view.rows, user) else { return false };
    let of_handle = actor.handle.rsplit('@').next();
    let Some(parent) = domain.strip_prefix("*.") else { return of_handle == Some(domain) };
    of_handle.into_iter().chain(actor.uri.split('/').nth(2)).flat_map(DomainRule::covering).any(|name| name == parent)
}

/// The accounts that a rule for a domain covers.
pub(super) fn covered_by(view: View<'_>, domain: &str) -> Vec<UserId> {
    let selection = Selection { domain: Some(format!("*.{domain}")), ..Selection::default() };
    let all = candidates(view, &selection, TimeRange::ALL).map(|(_, user)| user);
    all.filter(|user| matches(view, &selection, *user)).collect()
}

fn invite(view: View<'_>, user: UserId) -> Option<UserId> {
    view.registration(user)?.1.cause.request.as_str().strip_prefix("invite-")?.parse().ok()
}

pub(super) fn invitations(view: View<'_>, users: &[UserId]) -> Vec<Option<Invitation>> {
    users
        .iter()
        .map(|user| Some(Invitation { invite: invite(view, *user)?, by: issuers::inviter(view, *user) }))
        .collect()
}

/// The first applicant after an id, and the time of its sign-up. A script that decides on a page asks for the next one
/// by the id of a sign-up that no longer waits.
pub(super) fn applicant(view: View<'_>, after: UserId) -> Option<(Hlc, UserId)> {
    let key = view.next_key(operator_id(), Collection::SignUp, Some(&RecordKey::Id(after)))?;
    let writes = records::history(view.rows, operator_id(), Collection::SignUp, &key);
    let RecordKey::Id(user) = key else { return None };
    writes.into_iter().rfind(|(_, value)| *value != Value::Off).map(|(at, _)| (at.hlc, user))
}
