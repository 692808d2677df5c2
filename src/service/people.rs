//! People: the names in LIST, profiles, and people by a part of their name.

use std::collections::BTreeSet;

use crate::convert::to_usize;
use crate::error::{ErrorCode, Refusal};
use crate::id::UserId;
use crate::limits;
use crate::service::keys;
use crate::service::kind::KindId;
use crate::service::names::{self, Claims, NameRow};
use crate::service::operators::{self, Hidden};
use crate::service::query::{Answer, ListPart, Profile, QueryResult};
use crate::service::records;
use crate::service::rows::{Table, Walk};
use crate::service::set::{self, Setting, Subject};
use crate::service::topic::{Topic, TopicRow};
use crate::service::view::View;
use crate::time::Hlc;

/// What a key without a name is told.
pub(super) fn not_registered() -> Refusal {
    Refusal::new(ErrorCode::NotRegistered, "this key has no name here: it is new, or its device was revoked")
}

pub(super) fn who_am_i(view: View<'_>, user: UserId) -> QueryResult {
    let (_, row) = view.registration(user).ok_or_else(not_registered)?;
    let name = names::shown_or_id(view.rows, user);
    Ok(Answer::WhoAmI { name, registered: row.registered.name, key: row.registered.key })
}

/// Whom a name means, if that person's registration is shown.
pub(super) fn person(view: View<'_>, name: &str) -> Result<UserId, Refusal> {
    let user = names::resolve(view.rows, name)?;
    if view.registration(user).is_none() {
        let message = format!("nobody is called {name}");
        return Err(Refusal::new(ErrorCode::UnknownUser, message));
    }
    Ok(user)
}

/// Whether a person counts among those who have joined another one: not while that one blocks the person.
pub(super) fn has_joined(view: View<'_>, follower: UserId, whom: UserId) -> bool {
    view.is_on(follower, Setting::Join, &Subject::Person(whom))
        && !view.is_on(whom, Setting::Block, &Subject::Person(follower))
}

/// Those whom a person may have joined in vain, as in [`has_joined`].
pub(super) fn refusing(view: View<'_>, follower: UserId) -> BTreeSet<UserId> {
    set::all_of(view.rows, &[Setting::Block], follower)
}

/// Those who may have joined a person in vain, as in [`has_joined`].
pub(super) fn refused_by(view: View<'_>, whom: UserId) -> BTreeSet<UserId> {
    view.people_on(whom, Setting::Block).into_iter().map(|(user, _)| user).collect()
}

pub(super) fn profile(view: View<'_>, user: UserId) -> Option<Profile> {
    let (since, _) = view.registration(user)?;
    let list = Topic::By(user).key();
    let posts = count(view, Table::Topics, &list, |_, value| {
        records::decode::<TopicRow>(value).is_some_and(|row| row.kind == KindId::Post)
    });
    let blocked = refused_by(view, user);
    let hidden = Hidden::new(view.rows);
    let is_shown = |user| !blocked.contains(&user) && !hidden.has_all_of(user);
    let blocked_by = refusing(view, user);
    let is_joined = |whom: &UserId| !blocked_by.contains(whom) && !hidden.has_all_of(*whom);
    let joined = view.people_on(user, Setting::Join).into_iter().filter(|(whom, _)| is_joined(whom));
    Some(Profile {
        user,
        name: names::shown_or_id(view.rows, user),
        display_name: view.text(user, Setting::DisplayName),
        about: view.text(user, Setting::About),
        preferences: view.text(user, Setting::Preferences),
        last_post: last_post(view, &list),
        posts,
        joined: u32::try_from(joined.count()).unwrap_or(u32::MAX),
        joined_by: count_people(view, Setting::Join, &Subject::Person(user), is_shown),
        since: since.hlc,
    })
}

fn last_post(view: View<'_>, list: &[u8]) -> Option<Hlc> {
    let mut last = None;
    view.rows.descend(Table::Topics, list, &keys::end(list), &mut |key, _| {
        last = keys::parse_listed(key).map(|(at, _)| at.hlc);
        Walk::Stop
    });
    last
}

/// How many people who have a setting on about a subject count.
pub(super) fn count_people(view: View<'_>, setting: Setting, about: &Subject, counts: impl Fn(UserId) -> bool) -> u32 {
    let people = set::subject(setting, about);
    count(view, Table::SettingsBySubject, &people, |key, _| keys::parse_user(&key[people.len()..]).is_some_and(&counts))
}

/// How many rows with this prefix count, up to the limit. At most twice as many are looked at.
pub(super) fn count(view: View<'_>, table: Table, prefix: &[u8], counts: impl Fn(&[u8], &[u8]) -> bool) -> u32 {
    let (mut looked, mut count) = (0, 0);
    view.rows.ascend(table, prefix, &keys::end(prefix), &mut |key, value| {
        (looked, count) = (looked + 1, count + u32::from(counts(key, value)));
        if count < limits::COUNT_MAX && looked < 2 * limits::COUNT_MAX { Walk::On } else { Walk::Stop }
    });
    count
}

/// People whose name or display name holds this text, in the order of their names: a page after the name `after`.
pub(super) fn search(view: View<'_>, text: &str, after: &str) -> Answer {
    let (text, after) = (text.to_lowercase(), after.to_ascii_lowercase());
    let is_meant =
        |name: &str, user| name.contains(&text) || view.text(user, Setting::DisplayName).to_lowercase().contains(&text);
    let mut found = Vec::new();
    view.rows.ascend(Table::Names, &keys::after_name(&after), &[], &mut |key, _| {
        let Some((name, _, user)) = keys::parse_name(key).filter(|(name, _, user)| is_meant(name, *user)) else {
            return Walk::On;
        };
        // All who claim the last name belong to the page.
        if found.len() >= limits::ANSWER_PEOPLE_MAX && found.last().is_some_and(|(last, _)| *last != name) {
            return Walk::Stop;
        }
        found.push((name, user));
        Walk::On
    });
    let next = found.last().filter(|_| found.len() >= limits::ANSWER_PEOPLE_MAX).map(|(name, _)| name.clone());
    Answer::People { people: found.into_iter().filter_map(|(_, user)| profile(view, user)).collect(), next }
}

pub(super) fn list(view: View<'_>, user: UserId, part: ListPart, after: &str) -> Answer {
    let mut page = Page { after: sort_key(after), names: Vec::new() };
    match part {
        ListPart::Users => list_users(view, &mut page),
        ListPart::Joined => {
            let joined = view.people_on(user, Setting::Join).into_iter();
            let is_shown = |whom| has_joined(view, user, whom) && !operators::have_suspended(view.rows, whom);
            for (followee, _) in joined.filter(|(followee, _)| is_shown(*followee)) {
                page.offer(names::shown_or_id(view.rows, followee));
            }
        }
        ListPart::JoinedBy => {
            // The index follows what is held: somebody whose leave is not seen yet is missing here for that moment.
            let mut followers = Vec::new();
            set::each_of(view.rows, Setting::Join, &Subject::Person(user), &mut |follower| {
                followers.push(follower);
                Walk::On
            });
            followers.retain(|follower| {
                has_joined(view, *follower, user) && !operators::have_suspended(view.rows, *follower)
            });
            followers.into_iter().for_each(|follower| page.offer(names::shown_or_id(view.rows, follower)));
        }
    }
    page.close()
}

/// Names without case, those with the same base together, its owner first.
type SortKey = (String, String);

fn sort_key(name: &str) -> SortKey {
    let folded = name.to_ascii_lowercase();
    let (base, digits) = folded.split_once('~').unwrap_or((&folded, ""));
    (base.to_owned(), digits.to_owned())
}

/// One page of names.
struct Page {
    after: SortKey,
    names: Vec<(SortKey, String)>,
}

impl Page {
    fn offer(&mut self, name: String) {
        let key = sort_key(&name);
        if key > self.after {
            self.names.push((key, name));
        }
    }

    fn close(mut self) -> Answer {
        let max = to_usize(limits::ANSWER_NAMES_MAX);
        self.names.sort_unstable();
        let more = self.names.len() > max;
        self.names.truncate(max);
        let names: Vec<String> = self.names.into_iter().map(|(_, name)| name).collect();
        let next = names.last().filter(|_| more).map(|name| name.to_ascii_lowercase());
        Answer::Names { names, next }
    }
}

/// Walks the claims group by group from the page's first name, until the page is full.
fn list_users(view: View<'_>, page: &mut Page) {
    let max = to_usize(limits::ANSWER_NAMES_MAX);
    let mut group: (String, Claims) = Default::default();
    let from = page.after.0.clone();
    view.rows.ascend(Table::Names, from.as_bytes(), &[], &mut |key, value| {
        let Some(((folded, timestamp, user), row)) = keys::parse_name(key).zip(records::decode::<NameRow>(value))
        else {
            return Walk::On;
        };
        if folded != group.0 {
            offer_group(view, page, &group.1);
            group = (folded, Claims::new());
        }
        group.1.push((user, timestamp, row));
        if page.names.len() > max { Walk::Stop } else { Walk::On }
    });
    offer_group(view, page, &group.1);
}

fn offer_group(view: View<'_>, page: &mut Page, claims: &Claims) {
    for (index, (user, timestamp, row)) in claims.iter().enumerate() {
        // The claim comes from the person's first registration; a later one, at another host, may be all that is shown.
        let claimed = row.entries.any_in(view.upto, timestamp.origin);
        if (claimed && !operators::have_suspended(view.rows, *user)) || view.registration(*user).is_some() {
            page.offer(names::shown(claims, index));
        }
    }
}
