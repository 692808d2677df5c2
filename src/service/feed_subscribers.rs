//! Which feeds an entry may concern. An entry is looked up by what it says; most concern few feeds or none.

use std::collections::{BTreeMap, BTreeSet};

use crate::id::{FeedId, UserId};
use crate::service::entry::Timestamp;
use crate::service::people::refused_by;
use crate::service::query::LiveList;
use crate::service::reader::Filter;
use crate::service::rows::{Rows, Walk};
use crate::service::set::{self, Setting, Subject};
use crate::service::topic::Topic;
use crate::service::view::View;
use crate::service::{answer, names};
use crate::topology::Readers;

/// A feed: whose it is, and what it tells.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Subscription {
    /// Which feed.
    pub feed: FeedId,
    /// Who reads it: a person, or a key that speaks for one.
    pub user: UserId,
    /// For whom it counts, if that is a person. It ends when its key speaks for somebody else.
    pub person: Option<UserId>,
    /// What it tells.
    pub list: LiveList,
    /// Who may read.
    pub readers: Readers,
}

/// A feed of one's own timeline that shows what an author does, by its place among the feeds, and since when its person has
/// joined the author.
pub(super) type Listener = (usize, Option<Timestamp>);

/// The feeds that stand at one cursor, by their places.
#[derive(Debug, Default)]
pub(super) struct Subscribers {
    /// Feeds of one's own timeline, by person.
    pub(super) homes: BTreeMap<UserId, Vec<usize>>,
    /// Feeds that tell notifications, by person.
    notified: BTreeMap<UserId, Vec<usize>>,
    /// Feeds of other lists. None: all posts of everybody.
    others: BTreeMap<Option<Topic>, Vec<(usize, Filter)>>,
}

impl Subscribers {
    pub(super) fn new(view: View<'_>, feeds: &[Subscription]) -> Self {
        let mut all = Self::default();
        for (index, Subscription { user, list, .. }) in feeds.iter().enumerate() {
            match list {
                LiveList::Home => {
                    all.homes.entry(*user).or_default().push(index);
                    all.notified.entry(*user).or_default().push(index);
                }
                LiveList::Notifications => all.notified.entry(*user).or_default().push(index),
                LiveList::Everybody | LiveList::By(_) | LiveList::Hashtag(_) | LiveList::Marked(_) => {
                    // A name that nobody has yet may get an owner.
                    let found = list.posts().and_then(|posts| answer::sources(view, *user, &posts).ok());
                    let Some((sources, filter)) = found else { continue };
                    for source in sources {
                        all.others.entry(source.topic).or_default().push((index, filter));
                    }
                }
            }
        }
        all
    }

    /// All lists that are told, but for what is in the timelines of people.
    pub(super) fn lists(&self, rows: &dyn Rows) -> impl Iterator<Item = Option<Topic>> {
        let name = |user| names::shown_or_id(rows, user).to_ascii_lowercase();
        let notified = self.notified.keys().flat_map(move |user| [Topic::Inbox(*user), Topic::Mention(name(*user))]);
        self.others.keys().cloned().chain(notified.map(Some))
    }

    /// The people with such a feed whom an author's deed in these lists concerns.
    pub(super) fn notified(&self, rows: &dyn Rows, author: UserId, topics: &[Topic]) -> Vec<(UserId, &[usize])> {
        if self.notified.is_empty() {
            return Vec::new();
        }
        let whom = topics.iter().filter_map(|topic| match topic {
            Topic::Inbox(user) => Some(*user),
            Topic::Mention(name) => names::resolve_name(rows, name),
            Topic::By(_)
            | Topic::Marked(..)
            | Topic::RepliesTo(_)
            | Topic::Hashtag(_)
            | Topic::Boosts
            | Topic::Revisions => None,
        });
        let whom: BTreeSet<UserId> = whom.filter(|user| *user != author && self.notified.contains_key(user)).collect();
        if whom.is_empty() {
            return Vec::new();
        }
        let hidden_from = hidden_from(rows, author);
        let whom = whom.into_iter().filter(|user| !hidden_from.contains(user));
        whom.filter_map(|user| Some((user, self.notified.get(&user)?.as_slice()))).collect()
    }

    /// The feeds of other lists that tell an author's deed: a post, or the boost or mark of one.
    pub(super) fn others(
        &self,
        rows: &dyn Rows,
        feeds: &[Subscription],
        (author, deed): (UserId, Deed),
        topics: &[Topic],
    ) -> Vec<usize> {
        if self.others.is_empty() {
            return Vec::new();
        }
        let everybody = (deed == Deed::Post).then_some(None);
        let lists = everybody.into_iter().chain(topics.iter().cloned().map(Some));
        let found: Vec<(usize, Filter)> = lists.filter_map(|list| self.others.get(&list)).flatten().copied().collect();
        let hides = found.iter().any(|(_, filter)| *filter == Filter::Hidden);
        let hidden_from = if hides { hidden_from(rows, author) } else { BTreeSet::new() };
        let is_told = |(index, filter): &(usize, Filter)| match filter {
            Filter::Nothing | Filter::Removed => true,
            Filter::Boosts => deed == Deed::Post,
            Filter::Hidden | Filter::Home => !hidden_from.contains(&feeds[*index].user),
        };
        found.into_iter().filter(is_told).map(|(index, _)| index).collect()
    }

    /// The feeds of marked posts whose person has marked this one.
    pub(super) fn marked(&self, view: View<'_>, post: &Subject) -> Vec<usize> {
        let is_marked = |list: &Option<Topic>| matches!(list, Some(Topic::Marked(user, setting)) if view.is_on(*user, *setting, post));
        let lists = self.others.iter().filter(|(list, _)| is_marked(list));
        lists.flat_map(|(_, feeds)| feeds).map(|(index, _)| *index).collect()
    }

    /// Which feeds of one's own timeline are of people who have a setting on about a subject, by person. Looks from the smaller
    /// side: those people or the feeds' people.
    fn homes_on(&self, view: View<'_>, setting: Setting, about: &Subject) -> Vec<(UserId, Timestamp, &[usize])> {
        let mut followers = BTreeSet::new();
        let mut walked = 0;
        set::each_of(view.rows, setting, about, &mut |follower| {
            walked += 1;
            if self.homes.contains_key(&follower) {
                followers.insert(follower);
            }
            if walked > self.homes.len() { Walk::Stop } else { Walk::On }
        });
        let candidates: Vec<UserId> = match walked > self.homes.len() {
            true => self.homes.keys().copied().collect(),
            false => followers.into_iter().collect(),
        };
        let home = |user| Some((user, view.on_since(user, setting, about)?, self.homes.get(&user)?.as_slice()));
        candidates.into_iter().filter_map(home).collect()
    }

    /// Which feeds of one's own timeline show posts in these lists because of a hashtag.
    pub(super) fn tag_listeners(&self, view: View<'_>, topics: &[Topic]) -> Vec<Listener> {
        let tag = |topic: &Topic| if let Topic::Hashtag(tag) = topic { tag.parse().ok() } else { None };
        let tags = topics.iter().filter_map(tag).map(Subject::Tag);
        let homes = tags.flat_map(|tag| self.homes_on(view, Setting::FollowTag, &tag));
        homes.flat_map(|(_, since, feeds)| feeds.iter().map(move |index| (*index, Some(since)))).collect()
    }

    /// Which feeds of one's own timeline show what this author does.
    pub(super) fn listeners(&self, view: View<'_>, author: UserId) -> Vec<Listener> {
        let own = self.homes.get(&author).into_iter().flatten();
        let mut found: Vec<Listener> = own.map(|index| (*index, None)).collect();
        let hidden_from = hidden_from(view.rows, author);
        let blocked = refused_by(view, author);
        let wants = |user: &UserId| *user != author && !hidden_from.contains(user) && !blocked.contains(user);
        for (user, since, feeds) in self.homes_on(view, Setting::Join, &Subject::Person(author)) {
            if wants(&user) {
                found.extend(feeds.iter().map(|index| (*index, Some(since))));
            }
        }
        found
    }
}

/// What an entry does in the lists of posts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Deed {
    /// It makes a post.
    Post,
    /// It boosts or marks one.
    Mark,
}

/// Everybody who has muted or blocked somebody.
pub(super) fn hidden_from(rows: &dyn Rows, author: UserId) -> BTreeSet<UserId> {
    set::all_of(rows, &set::HIDING, author)
}
