//! Fills a page whose limit counts groups of notifications.
//!
//! A post with ten thousand likes takes one place. Only the first member of a group is rendered, and the others are counted.

use std::cell::OnceCell;
use std::collections::{BTreeMap, VecDeque};

use super::policy;
use crate::replica::keys::Timestamp;
use crate::social::moderation::Hidden;
use crate::social::tables::item::Item;
use crate::social::tables::names;
use crate::social::viewer::event::Toggle;
use crate::social::viewer::{Follows, Viewer};
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_protocol::model::payload::Kind;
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
        // A request is in the list of follows, but in no group.
        let follows = || self.follows.get_or_init(|| Follows::new(viewer.view));
        if kind == NotificationKind::Follow && follows().is_pending(item.user, viewer.user) {
            return false;
        }
        if is_counted && is_heard(item) && !self.hidden.has_account(item.user) && notifies(viewer, item, kind) {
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
                let group = Group { first: self.found.len(), sample: VecDeque::new(), omitted: 0 };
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
        for Group { first, sample, omitted } in self.groups.into_values().filter(|group| !group.sample.is_empty()) {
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

/// Whether a like, a boost or a follow notifies, given that another one of its group does.
fn notifies(viewer: &Viewer<'_>, item: &Item, kind: NotificationKind) -> bool {
    let toggle = Toggle::from_index(viewer.view, item).or_else(|| Toggle::of(viewer.view, item));
    let Some(record) = toggle.as_ref().and_then(|toggle| toggle.notifying(item)) else { return false };
    let bare = Notification::from_parts(kind, String::new(), item.timestamp);
    (kind != NotificationKind::Boost || viewer.may_know_boost(item.user, &record.key))
        && policy::verdict(viewer, item.user, &bare) == Verdict::Accept
}
