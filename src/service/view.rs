//! Rows as somebody sees them who knows only some entries.
//!
//! An effect is seen as soon as any entry that carries its request is known. It counts as seen before if any of them was: a
//! retry that was taken twice during a partition is one post, whichever entry arrived first.

use std::iter::successors;

use crate::id::{UserId, VersionVector};
use crate::limits;
use crate::service::cache::Cache;
use crate::service::entry::Timestamp;
use crate::service::keys;
use crate::service::names::UserRow;
use crate::service::operators;
use crate::service::records::{self, Cause};
use crate::service::rows::{Rows, Table, Walk};
use crate::service::set::{self, Set, SetRow, Setting, Subject, Value};

/// So many changes of one subject are walked over. Then a look for the last one is cheaper.
const CHANGES_WALKED: usize = 16;

/// All rows, seen as of a version vector.
#[derive(Clone, Copy)]
pub(super) struct View<'a> {
    pub(super) rows: &'a dyn Rows,
    pub(super) upto: &'a VersionVector,
    /// What was made of the same rows before.
    pub(super) cache: Option<&'a Cache>,
}

impl<'a> View<'a> {
    pub(super) fn new(rows: &'a dyn Rows, upto: &'a VersionVector) -> Self {
        Self { rows, upto, cache: None }
    }

    fn sees(&self, at: Timestamp, cause: &Cause) -> bool {
        cause.entries.any_in(self.upto, at.origin)
    }

    /// The last change of a person's setting about a subject.
    pub(super) fn setting(&self, user: UserId, setting: Setting, subject: &Subject) -> Option<(Timestamp, SetRow)> {
        self.setting_before(user, setting, subject, None)
    }

    /// The same, before a timestamp.
    pub(super) fn setting_before(
        &self,
        user: UserId,
        setting: Setting,
        subject: &Subject,
        before: Option<Timestamp>,
    ) -> Option<(Timestamp, SetRow)> {
        let prefix = [&user.0[..], &set::subject(setting, subject)].concat();
        let end = match before {
            Some(before) => [&prefix[..], &keys::timestamp(before)].concat(),
            None => keys::end(&prefix),
        };
        let mut found = None;
        self.rows.descend(Table::Settings, &prefix, &end, &mut |key, value| {
            let row = set::parse_timestamp(key).zip(records::decode::<SetRow>(value));
            found = row.filter(|(at, row)| self.sees(*at, &row.cause));
            if found.is_some() { Walk::Stop } else { Walk::On }
        });
        found
    }

    /// What a person has filled in about oneself; empty if nothing.
    pub(super) fn text(&self, user: UserId, setting: Setting) -> String {
        let text = self.setting(user, setting, &Subject::Oneself).and_then(|(_, row)| row.text());
        text.map(String::from).unwrap_or_default()
    }

    /// Whether a setting is on about a subject.
    pub(super) fn is_on(&self, user: UserId, setting: Setting, subject: &Subject) -> bool {
        self.setting(user, setting, subject).is_some_and(|(_, row)| row.set.value == Value::On)
    }

    /// Whether a person has ever changed a setting.
    pub(super) fn has_changed(&self, user: UserId, setting: Setting) -> bool {
        let prefix = [&user.0[..], &[setting as u8]].concat();
        self.rows.has_any(Table::Settings, &prefix, &keys::end(&prefix))
    }

    /// Since when a person has a setting on about a subject. Both sides of a split may have switched it on: the first counts.
    pub(super) fn on_since(&self, user: UserId, setting: Setting, subject: &Subject) -> Option<Timestamp> {
        let on =
            |before| self.setting_before(user, setting, subject, before).filter(|(_, row)| row.set.value == Value::On);
        let (at, row) = successors(on(None), |(at, _)| on(Some(*at))).take(limits::HOSTS_MAX).last()?;
        Some(self.first_seen(user, at, &row.cause))
    }

    /// The smallest timestamp of the entries of an effect that are seen.
    pub(super) fn first_seen(&self, user: UserId, at: Timestamp, cause: &Cause) -> Timestamp {
        if cause.entries.also.is_empty() {
            return at;
        }
        let row = records::request(self.rows, user, &cause.request);
        row.and_then(|row| row.first_in(self.upto)).unwrap_or(at)
    }

    /// Whether a post of this timestamp was in the follower's timeline: the last change before it was a join.
    pub(super) fn had_joined(&self, follower: UserId, followee: UserId, post: Timestamp) -> bool {
        let last = self.setting_before(follower, Setting::Join, &Subject::Person(followee), Some(post));
        last.is_some_and(|(_, row)| row.set.value == Value::On)
    }

    /// Everybody about whom this person has a setting on, and since when.
    pub(super) fn people_on(&self, user: UserId, setting: Setting) -> Vec<(UserId, Timestamp)> {
        let person =
            |(subject, since)| if let Subject::Person(person) = subject { Some((person, since)) } else { None };
        self.subjects_on(user, setting).into_iter().filter_map(person).collect()
    }

    /// Everything about which this person has a setting on, and since when. What was changed thousands of times costs no more than some
    /// looks.
    pub(super) fn subjects_on(&self, user: UserId, setting: Setting) -> Vec<(Subject, Timestamp)> {
        let prefix = [&user.0[..], &[setting as u8]].concat();
        let (mut from, to) = (Some(prefix.clone()), keys::end(&prefix));
        let mut last: Vec<(Subject, Timestamp, Value)> = Vec::new();
        while let Some(start) = from.take() {
            let mut changes = 0;
            self.rows.ascend(Table::Settings, &start, &to, &mut |key, value| {
                if let Some((at, row)) = set::parse_timestamp(key).zip(records::decode::<SetRow>(value))
                    && self.sees(at, &row.cause)
                {
                    let Set { subject, value, .. } = row.set;
                    let before = last.pop_if(|(before, ..)| *before == subject);
                    changes = if before.is_some() { changes + 1 } else { 0 };
                    let earlier = before.filter(|(.., before)| *before == Value::On).map(|(_, since, _)| since);
                    last.push((subject, earlier.unwrap_or_else(|| self.first_seen(user, at, &row.cause)), value));
                }
                if changes < CHANGES_WALKED {
                    return Walk::On;
                }
                from = key.len().checked_sub(keys::TIMESTAMP).map(|end| keys::end(&key[..end]));
                Walk::Stop
            });
            if from.is_some()
                && let Some((subject, ..)) = last.pop()
                && let Some(since) = self.on_since(user, setting, &subject)
            {
                last.push((subject, since, Value::On));
            }
        }
        last.retain(|(.., value)| *value == Value::On);
        last.into_iter().map(|(subject, at, _)| (subject, at)).collect()
    }

    /// About how many subjects a person has ever changed a setting, up to `max`. All others wait for their writes meanwhile, so this reads
    /// only keys, and not each change of one subject.
    pub(super) fn count_subjects(&self, user: UserId, setting: Setting, max: usize) -> usize {
        let prefix = [&user.0[..], &[setting as u8]].concat();
        let (mut from, to) = (Some(prefix.clone()), keys::end(&prefix));
        let (mut count, mut last) = (0, Vec::new());
        while let Some(start) = from.take() {
            let mut changes = 0;
            self.rows.ascend(Table::Settings, &start, &to, &mut |key, _| {
                let subject = &key[..key.len().saturating_sub(keys::TIMESTAMP)];
                if subject == last {
                    changes += 1;
                } else {
                    (count, changes) = (count + 1, 0);
                    last.clear();
                    last.extend_from_slice(subject);
                }
                from = (changes == CHANGES_WALKED).then(|| keys::end(subject));
                if from.is_none() && count < max { Walk::On } else { Walk::Stop }
            });
        }
        count
    }

    /// A person's first registration; none while the person is suspended.
    pub(super) fn registration(&self, user: UserId) -> Option<(Timestamp, UserRow)> {
        if operators::have_suspended(self.rows, user) {
            return None;
        }
        let mut found = None;
        self.rows.ascend(Table::Users, &user.0, &keys::end(&user.0), &mut |key, value| {
            let row = keys::parse_made(key).map(|(_, at)| at).zip(records::decode::<UserRow>(value));
            found = row.filter(|(at, row)| self.sees(*at, &row.cause));
            if found.is_some() { Walk::Stop } else { Walk::On }
        });
        found
    }
}
