//! What the items of some rows refer to.

use std::collections::BTreeSet;

use crate::items::{Act, Decision, File, Follow, Item, Media, OldId, Report, Target};
use gaggle_base::time::Wall;

/// What must be looked up before some items can be written.
#[derive(Default)]
pub(crate) struct Needs<'a> {
    pub(crate) accounts: BTreeSet<&'a str>,
    pub(crate) files: Vec<&'a File>,
    /// The posts whose ids in the cluster are needed.
    pub(crate) timestamps: BTreeSet<&'a str>,
    /// The posts that the items of a tracked table can name.
    pub(crate) posts: BTreeSet<&'a str>,
    /// The latest date in such items. That of a poll is the end of time, because no memo can stand for its plan.
    pub(crate) latest: Wall,
}

impl<'a> Needs<'a> {
    pub(crate) fn of(items: impl IntoIterator<Item = &'a Item>) -> Self {
        let mut needs = Self::default();
        items.into_iter().for_each(|item| needs.add(item));
        needs
    }

    fn add(&mut self, item: &'a Item) {
        let ids = |all: &'a [OldId]| all.iter().map(String::as_str);
        match item {
            Item::Act(act) | Item::Boost(act, _) | Item::Vote(act, _) => self.add_act(act),
            Item::Picture(_, media) | Item::Emoji(_, media) => self.add_media(media),
            Item::Follow(Follow { by, of: other, at, .. }) | Item::Report(Report { by, about: other, at, .. }) => {
                self.accounts.extend([by.as_str(), other]);
                self.latest = self.latest.max(*at);
            }
            Item::Decision(Decision { about, .. }) => self.accounts.extend(about.as_deref()),
            Item::Post(post) | Item::Scheduled(post) => {
                self.accounts.extend(ids(&post.recipients).chain([post.by.as_str()]));
                self.posts
                    .extend(post.parent.iter().chain(post.quote.iter().map(|quote| &quote.post)).map(String::as_str));
                let dates = post.versions.iter().map(|version| version.at).chain([post.created]);
                self.latest = dates.chain(post.poll.iter().map(|_| Wall(u64::MAX))).fold(self.latest, Wall::max);
                let stored = post.versions.iter().filter(|_| post.remote.is_none());
                stored.flat_map(|version| &version.media).for_each(|media| self.add_media(media));
            }
            Item::List(list) => self.accounts.extend(ids(&list.members)),
            Item::Filter(filter) => self.timestamps.extend(ids(&filter.posts)),
            Item::PollId { post, .. } => self.timestamps.extend([post.as_str()]),
            Item::Markers(markers) => self.timestamps.extend(markers.home.as_deref()),
            Item::Narrowed(_)
            | Item::Member(_)
            | Item::AutoDelete(..)
            | Item::Deletion { .. }
            | Item::Remote { .. }
            | Item::MutedThread { .. }
            | Item::App(_)
            | Item::Token(_)
            | Item::Conversation(_)
            | Item::NotificationId(..)
            | Item::Contact(_) => {}
        }
    }

    fn add_act(&mut self, act: &'a Act) {
        self.accounts.extend(act.by.as_deref());
        self.latest = self.latest.max(act.at.unwrap_or_default());
        match &act.on {
            Target::Account(other) => self.accounts.extend([other.as_str()]),
            Target::Post(post) => self.posts.extend([post.as_str()]),
            Target::Own | Target::Tag(_) | Target::Id(_) => {}
        }
    }

    fn add_media(&mut self, media: &'a Media) {
        self.files.extend([&media.original].into_iter().chain(&media.preview));
    }
}
