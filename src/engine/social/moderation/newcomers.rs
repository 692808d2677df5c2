//! Newcomers: accounts that are new here, and that no established member follows.
//!
//! Such accounts cost a spammer nothing. An account's age counts from when this site learned of it, because another server
//! can state any date. An *established member* is a local account that is not new or has a role, and has no sanction.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use crate::replica::meta;
use crate::replica::rows::Walk;
use crate::social::moderation::{self, roles};
use crate::social::tables::view::View;
use crate::social::tables::{calendar, names, records};
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_protocol::model::cluster::calendar::Calendar;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::RecordKey;

/// An account is new for so long.
const NEW_FOR: Duration = Duration::from_secs(7 * 86_400);
/// The followers of an account among which an established member is looked for.
const FOLLOWERS_MAX: usize = 200;
/// The accounts that are examined for one count.
const SAMPLE_MAX: usize = 100;

/// Decides who is a newcomer. It lives for one read, and looks each account up once.
pub(crate) struct Newcomers<'a> {
    view: View<'a>,
    calendar: Calendar,
    now: Wall,
    registered: RefCell<BTreeMap<UserId, Option<Wall>>>,
    established: RefCell<BTreeMap<UserId, bool>>,
    endorsed: RefCell<BTreeMap<UserId, bool>>,
}

impl<'a> Newcomers<'a> {
    pub(crate) fn new(view: View<'a>, now: Wall) -> Self {
        Self {
            view,
            calendar: calendar::load(view.rows),
            now,
            registered: Default::default(),
            established: Default::default(),
            endorsed: Default::default(),
        }
    }

    /// At the host's time or, in a read that has none, at that of its last entry.
    pub(crate) fn current(view: View<'a>) -> Self {
        let undated = Self::new(view, Wall(0));
        Self { now: undated.date(meta::newest_timestamp(view.rows)).max(view.now), ..undated }
    }

    /// The date of a timestamp.
    pub(crate) fn date(&self, at: Hlc) -> Wall {
        self.calendar.date(at)
    }

    /// Whether an account is a newcomer.
    pub(crate) fn has(&self, user: UserId) -> bool {
        self.had(user, self.now)
    }

    /// Whether an account was new at a date, and is still not endorsed.
    pub(crate) fn had(&self, user: UserId, date: Wall) -> bool {
        self.was_new(user, date) && !self.is_endorsed(user)
    }

    /// Whether the site has learned of an account only recently.
    pub(crate) fn is_new(&self, user: UserId) -> bool {
        self.was_new(user, self.now)
    }

    /// Whether the site had learned of an account only recently at a date.
    pub(crate) fn was_new(&self, user: UserId, date: Wall) -> bool {
        let load = || names::registration(self.view.rows, user).map(|(at, _)| self.date(at.hlc));
        let registered = *self.registered.borrow_mut().entry(user).or_insert_with(load);
        registered.is_none_or(|registered| date.0.saturating_sub(registered.0) < micros(NEW_FOR))
    }

    /// Whether an account has a role, or an established member follows it or has asked to.
    pub(crate) fn is_endorsed(&self, user: UserId) -> bool {
        *self.endorsed.borrow_mut().entry(user).or_insert_with(|| {
            let followers = || self.owners(Collection::Follow, &RecordKey::Account(user), FOLLOWERS_MAX);
            roles::of(self.view, user).is_some() || followers().into_iter().any(|one| self.is_established(one))
        })
    }

    /// Whether an account is an established member.
    pub(crate) fn is_established(&self, user: UserId) -> bool {
        let rows = self.view.rows;
        *self.established.borrow_mut().entry(user).or_insert_with(|| {
            (!self.is_new(user) || roles::of(self.view, user).is_some())
                && !names::is_remote(rows, user)
                && !moderation::is_suspended(rows, user)
                && !moderation::is_silenced(rows, user)
        })
    }

    fn owners(&self, collection: Collection, key: &RecordKey, max: usize) -> Vec<UserId> {
        let mut found = Vec::new();
        records::each_owner(self.view.rows, collection, key, &mut |owner| {
            found.push(owner);
            if found.len() < max { Walk::On } else { Walk::Stop }
        });
        found
    }

    /// How many of `total` accounts are not newcomers. `accounts` is ordered by id, so its start is a random sample.
    ///
    /// The sample is scaled up only if most of it counts. Otherwise one member among thousands of newcomers could count
    /// as dozens.
    pub(crate) fn discount(&self, total: u32, accounts: impl Iterator<Item = UserId>) -> u32 {
        let mut sampled = 0_u32;
        let mut counted = 0_u32;
        for user in accounts.take(SAMPLE_MAX) {
            sampled += 1;
            counted += u32::from(!self.has(user));
        }
        if 2 * counted > sampled { total.saturating_mul(counted) / sampled } else { counted.min(total) }
    }

    /// [`Self::discount`] for the accounts that have a toggle on, other than its subject.
    pub(crate) fn discount_owners(&self, total: u32, collection: Collection, key: &RecordKey) -> u32 {
        if total == 0 {
            return 0;
        }
        let is_counted = |user: &UserId| {
            !matches!(key, RecordKey::Post(post) if post.author == *user)
                && !moderation::is_suspended(self.view.rows, *user)
        };
        self.discount(total, self.owners(collection, key, SAMPLE_MAX).into_iter().filter(is_counted))
    }
}
