//! Fills a page whose limit counts groups of notifications.
//!
//! A post with ten thousand likes takes one place. Only the first member of a group is rendered, and the others are counted.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::policy;
use crate::replica::keys::Timestamp;
use crate::social::moderation::Hidden;
use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::item::Item;
use crate::social::tables::names;
use crate::social::viewer::event::Toggle;
use crate::social::viewer::{Follows, Viewer, reach};
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::requests::query::TimeRange;
use gaggle_protocol::model::requests::response::{Notification, NotificationKind};
use gaggle_protocol::model::users::inbox_selection::{GROUP_SAMPLE, GroupDetail, InboxSelection};
use gaggle_protocol::model::users::personal::Verdict;
use gaggle_protocol::model::users::site_notice::{GROUP_SPAN_US, Subject};

/// What the members of a group are about, which is nothing for sign-ups, and their span.
type Key = (Vec<u8>, u64);

/// The members of a group after its first.
struct Group {
    /// The place of the first on the page.
    first: usize,
    /// The accounts and positions of a sample, in the order of the page.
    sample: VecDeque<(UserId, Timestamp)>,
    omitted: u32,
    /// The further members that may still come, if the index has them. One scan spares several lookups for each.
    listed: Option<BTreeSet<(Hlc, UserId)>>,
}

impl Group {
    /// Keeps the newest members and the oldest.
    fn add(&mut self, member: (UserId, Timestamp), selection: &InboxSelection) {
        if self.sample.len() == GROUP_SAMPLE {
            let _ = if selection.from_oldest { self.sample.pop_front() } else { self.sample.pop_back() };
            self.omitted += 1;
        }
        self.sample.push_back(member);
    }
}

/// The notifications of one response.
pub(super) struct Page<'a> {
    viewer: &'a Viewer<'a>,
    selection: &'a InboxSelection,
    /// The groups and single notifications that it can still take.
    places: usize,
    found: Vec<Notification>,
    groups: BTreeMap<Key, Group>,
    hidden: Hidden<'a>,
    follows: OnceCell<Follows<'a>>,
    /// Whether a like, a boost or a follow can be held, dropped or dismissed.
    may_withhold: OnceCell<bool>,
}

impl<'a> Page<'a> {
    pub(super) fn new(viewer: &'a Viewer<'a>, selection: &'a InboxSelection, limit: u32) -> Self {
        let places = to_usize(limit.min(limits::ANSWER_NOTIFICATIONS_MAX));
        let hidden = Hidden::new(viewer.view.rows);
        Self {
            viewer,
            selection,
            places,
            found: Vec::with_capacity(places),
            groups: BTreeMap::new(),
            hidden,
            follows: OnceCell::new(),
            may_withhold: OnceCell::new(),
        }
    }

    fn is_counted(&self) -> bool {
        matches!(self.selection.grouped, Some((_, GroupDetail::Counted)))
    }

    /// Whether no further notification can change it.
    pub(super) fn is_complete(&self) -> bool {
        self.places == 0 && (self.groups.is_empty() || !self.is_counted())
    }

    /// Takes an item that can only be a further member of one of its groups. Returns whether it is such an item.
    pub(super) fn absorb(&mut self, item: &Item, is_heard: impl Fn(&Item) -> bool) -> bool {
        if self.groups.is_empty() || item.kind != Kind::Record {
            return false;
        }
        let viewer = self.viewer;
        let is_counted = self.is_counted();
        let Some(group) = self.groups.get_mut(&(item.subject.clone(), span_of(item.timestamp))) else { return false };
        let kind = self.found[group.first].kind;
        let is_listed = group.listed.as_mut().is_some_and(|all| all.remove(&(item.timestamp.hlc, item.user)))
            && viewer.view.sees(item.timestamp, &item.entries);
        // A request is in the list of follows, but in no group.
        let follows = || self.follows.get_or_init(|| Follows::new(viewer.view));
        if !is_listed && kind == NotificationKind::Follow && follows().is_pending(item.user, viewer.user) {
            return false;
        }

        let is_accepted = || {
            let may_withhold = || viewer.preferences.is_used() || reach::may_hold(viewer.view, viewer.user);
            let bare = Notification::from_parts(kind, String::new(), item.timestamp);
            !self.may_withhold.get_or_init(may_withhold) || policy::verdict(viewer, item.user, &bare) == Verdict::Accept
        };
        if is_counted
            && is_heard(item)
            && (is_listed || (!self.hidden.has_account(item.user) && notifies(viewer, item)))
            && (kind != NotificationKind::Boost || may_know_boost(viewer, item))
            && is_accepted()
        {
            group.add((item.user, item.timestamp), self.selection);
        }
        true
    }

    /// Adds the notification of an item, unless that needs a place and none is left. Returns whether it did.
    pub(super) fn add(&mut self, item: &Item, one: Notification) -> bool {
        let key = self.key(item, &one);
        match key.as_ref().and_then(|key| self.groups.get_mut(key)) {
            // A span has few sign-ups, and each has a notice of its own.
            Some(_) if one.kind == NotificationKind::Site => self.found.push(one),
            Some(group) => group.add((item.user, one.timestamp), self.selection),
            None if self.places == 0 => return false,
            None => {
                self.places -= 1;
                let listed = (key.is_some() && self.is_counted()).then(|| listed_with(self.viewer, item)).flatten();
                let group = Group { first: self.found.len(), sample: VecDeque::new(), omitted: 0, listed };
                self.groups.extend(key.map(|key| (key, group)));
                self.found.push(one);
            }
        }
        true
    }

    fn key(&self, item: &Item, one: &Notification) -> Option<Key> {
        use NotificationKind::{Boost, Follow, Like};
        self.selection.grouped.as_ref().filter(|(kinds, _)| kinds.contains(&one.kind))?;
        let is_sign_up = one.notice.as_ref().is_some_and(|notice| matches!(notice.subject, Subject::SignUp { .. }));
        if is_sign_up {
            return Some((Vec::new(), span_of(one.timestamp)));
        }
        [Like, Boost, Follow].contains(&one.kind).then(|| (item.subject.clone(), span_of(one.timestamp)))
    }

    /// Its notifications. The first of each group has the others.
    pub(super) fn finish(mut self) -> Vec<Notification> {
        let rows = self.viewer.view.rows;
        for Group { first, sample, omitted, .. } in self.groups.into_values().filter(|group| !group.sample.is_empty()) {
            let first = &mut self.found[first];
            let member = |(by, at)| Notification::from_parts(first.kind, names::shown_or_id(rows, by), at);
            first.further = Some(sample.into_iter().map(member).collect());
            first.omitted = (omitted > 0).then_some(omitted);
        }
        self.found
    }
}

fn span_of(at: Timestamp) -> u64 {
    at.hlc.wall().0 / GROUP_SPAN_US
}

/// The likes, boosts or follows in effect that have the subject and the span of an item.
fn listed_with(viewer: &Viewer<'_>, item: &Item) -> Option<BTreeSet<(Hlc, UserId)>> {
    let (collection, key) = Toggle::subject_of(item)?;
    let start = span_of(item.timestamp) * GROUP_SPAN_US;
    let [from, before] = [start, start + GROUP_SPAN_US].map(|wall| Hlc::at(Wall(wall)));
    let range = TimeRange { after: from.0.checked_sub(1).map(Hlc), before: Some(before), ..TimeRange::ALL };
    Some(Derived::open(viewer.view.rows)?.dated(Index::Owners(collection, &key), range).collect())
}

/// Whether an item is the write of its record that notifies.
fn notifies(viewer: &Viewer<'_>, item: &Item) -> bool {
    Toggle::of(viewer.view, item).is_some_and(|toggle| toggle.notifying(item).is_some())
}

fn may_know_boost(viewer: &Viewer<'_>, item: &Item) -> bool {
    Toggle::subject_of(item).is_some_and(|(_, post)| viewer.may_know_boost(item.user, &post))
}
