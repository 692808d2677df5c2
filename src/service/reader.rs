//! What people are shown of an effect: a post with all that belongs to it, unless something hides it from them.

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};

use crate::id::{UserId, VersionVector};
use crate::limits;
use crate::service::entry::Timestamp;
use crate::service::found::Found;
use crate::service::keys;
use crate::service::kind::KindId;
use crate::service::operators::Hidden;
use crate::service::post::{self, PostId, PostRow};
use crate::service::query::{PostDetails, ShownPost};
use crate::service::records::{self, Cause};
use crate::service::rows::{Rows, Table, Walk};
use crate::service::set::{self, Setting, Subject};
use crate::service::topic::Topic;
use crate::service::view::View;
use crate::service::{names, operators, people};
use crate::time::{Hlc, micros};

/// Makes lines of effects. Looks each name up once, and counts the likes, boosts and replies of each post once: a hundred
/// notifications may be about the same one.
pub(super) struct Lines<'a> {
    view: View<'a>,
    hidden: Hidden<'a>,
    names: BTreeMap<UserId, String>,
    counts: BTreeMap<PostId, [u32; 3]>,
}

impl<'a> Lines<'a> {
    pub(super) fn new(view: View<'a>) -> Self {
        Self { view, hidden: Hidden::new(view.rows), names: BTreeMap::new(), counts: BTreeMap::new() }
    }

    pub(super) fn name(&mut self, user: UserId) -> String {
        self.names.entry(user).or_insert_with(|| names::shown_or_id(self.view.rows, user)).clone()
    }

    /// The post that an effect made or is about, if operators do not hide it. Its caller sets the cursor.
    pub(super) fn line(&mut self, found: &Found) -> Option<ShownPost> {
        self.uncounted(found).map(|post| self.counted(post))
    }

    /// The same by way of the cache, if there is one. That of a boost depends on what may be seen, and is not kept.
    fn cached(&self, found: &Found) -> Option<Option<ShownPost>> {
        let cache = self.view.cache.filter(|_| found.kind == KindId::Post)?;
        let line = |rows: &dyn Rows| Lines::new(View::new(rows, &VersionVector::new())).line(found);
        Some(cache.posts.get(self.view.rows, found.timestamp, line))
    }

    /// The same without the likes, boosts and replies, or whether what it answers is there: each costs a look.
    pub(super) fn uncounted(&mut self, found: &Found) -> Option<ShownPost> {
        // First what costs one look: a suspended person may have thousands of posts.
        if self.hidden.has_all_of(found.author) {
            return None;
        }
        self.any_line(found).filter(|post| !self.hidden.has(&post.post_id()))
    }

    /// The post, if it is there and the effect is not undone.
    fn any_line(&mut self, found: &Found) -> Option<ShownPost> {
        let row = found.row(self.view)?;
        if found.kind == KindId::Post {
            return self.post(found, found.author, &row);
        }
        let set = records::decode::<set::SetRow>(&row)?.set;
        let Subject::Post(id) = &set.subject else { return None };
        let (last, _) = self.view.setting(found.author, set.setting, &set.subject)?;
        let (at, row) = post::find(self.view.rows, id).filter(|_| last == found.timestamp)?;
        let is_seen = records::decode_first::<Cause>(&row)?.entries.any_in(self.view.upto, at.origin);
        let mut post = self.post(found, id.author, &row).filter(|_| is_seen)?;
        post.details.boosted_by = (set.setting == Setting::Boost).then(|| self.name(found.author));
        Some(post)
    }

    fn post(&mut self, found: &Found, author: UserId, row: &[u8]) -> Option<ShownPost> {
        let PostRow { cause, text, reply_to, presentation } = records::decode(row)?;
        let id = PostId { author, request: cause.request };
        let made = || Some(records::request(self.view.rows, author, &id.request)?.entries.first()?.hlc);
        let details = PostDetails {
            user: author,
            made: if found.kind == KindId::Post { found.timestamp.hlc } else { made().unwrap_or_default() },
            edited: cause.revised.then(|| edited(self.view.rows, &id)).flatten(),
            reply_to,
            presentation,
            ..PostDetails::default()
        };
        Some(ShownPost {
            id: id.request,
            author: self.name(author),
            timestamp: found.timestamp,
            seq: found.entries.seq,
            text: text.to_owned(),
            cursor: VersionVector::new(),
            details,
        })
    }

    fn counted(&mut self, mut post: ShownPost) -> ShownPost {
        let (view, hidden) = (self.view, &self.hidden);
        let counts = self.counts.entry(post.post_id()).or_insert_with_key(|id| {
            let (replies, about) = (Topic::RepliesTo(id.clone()).key(), Subject::Post(id.clone()));
            let is_shown = |user| !hidden.has_all_of(user);
            let is_reply =
                |key: &[u8], _: &[u8]| keys::parse_listed(key).is_some_and(|(at, by)| !hidden.has_listed(at, by));
            [
                people::count_people(view, Setting::Like, &about, is_shown),
                people::count_people(view, Setting::Boost, &about, is_shown),
                people::count(view, Table::Topics, &replies, is_reply),
            ]
        });
        [post.details.likes, post.details.boosts, post.details.replies] = *counts;
        let question = post.details.reply_to.as_ref().filter(|question| !hidden.has(question));
        post.details.reply_to_made =
            question.and_then(|question| post::find(view.rows, question)).map(|(at, _)| at.hlc);
        post
    }
}

/// When the text of a post was last changed. An edit holds as soon as it is here, so the time does, too.
fn edited(rows: &dyn Rows, post: &PostId) -> Option<Hlc> {
    let row = records::request(rows, post.author, &post.request)?;
    row.revisions.iter().map(|revision| revision.entry.hlc).max()
}

/// Whether somebody may have marked a post, as far as its details tell.
type MayBe = fn(&PostDetails, UserId) -> bool;

/// What people can do with posts.
const MARKS: [(Setting, MayBe); 4] = [
    (Setting::Like, |details, _| details.likes > 0),
    (Setting::Boost, |details, _| details.boosts > 0),
    (Setting::Bookmark, |_, _| true),
    (Setting::Pin, |details, user| details.user == user),
];

/// What somebody has done with posts.
pub(super) struct Marks<'a> {
    view: View<'a>,
    user: UserId,
    /// What the person has ever used: nothing else needs a look at each post.
    used: Vec<(Setting, MayBe)>,
}

impl<'a> Marks<'a> {
    pub(super) fn new(view: View<'a>, user: UserId) -> Self {
        Self { view, user, used: MARKS.into_iter().filter(|(setting, _)| view.has_changed(user, *setting)).collect() }
    }

    pub(super) fn of(&self, post: &ShownPost) -> Vec<Setting> {
        let possible = self.used.iter().filter(|(_, may_be)| may_be(&post.details, self.user));
        let is_on = |setting: &Setting| self.view.is_on(self.user, *setting, &Subject::Post(post.post_id()));
        possible.map(|(setting, _)| *setting).filter(is_on).collect()
    }
}

/// Whose posts somebody wants to see.
pub(super) struct Audience<'a> {
    view: View<'a>,
    user: UserId,
    /// People who are muted or blocked.
    hidden: BTreeSet<UserId>,
    /// Since when people are joined; read when it is first needed.
    joined: OnceCell<BTreeMap<UserId, Timestamp>>,
}

impl<'a> Audience<'a> {
    pub(super) fn new(view: View<'a>, user: UserId) -> Self {
        let hidden = set::HIDING.into_iter().flat_map(|setting| view.people_on(user, setting));
        Self { view, user, hidden: hidden.map(|(whom, _)| whom).collect(), joined: OnceCell::new() }
    }

    /// Whether the person has muted or blocked somebody.
    pub(super) fn hides(&self, whom: UserId) -> bool {
        self.hidden.contains(&whom)
    }

    /// Whether [`Self::wants`] holds for all who have joined the author and do not hide them. Live feeds then do not ask it.
    pub(super) fn all_want(post: &ShownPost) -> bool {
        post.details.boosted_by.is_none() && post.details.reply_to.is_none()
    }

    /// Whether a post belongs to the home timeline if `by`, who made or boosted it, does, or one of its hashtags: no replies
    /// to strangers, no boosts close behind the post, and no posts of strangers who keep them out of such lists.
    pub(super) fn wants(&self, by: UserId, post: &ShownPost) -> bool {
        let author = post.details.user;
        if self.hides(by) || self.hides(author) {
            return false;
        }
        if post.details.boosted_by.is_some() {
            !self.was_shown(by, post)
        } else {
            self.wants_reply(post) && !self.is_unlisted(post)
        }
    }

    fn is_unlisted(&self, post: &ShownPost) -> bool {
        let (author, how) = (post.details.user, &post.details.presentation);
        how.as_ref().is_some_and(|how| how.unlisted) && author != self.user && !self.joined().contains_key(&author)
    }

    fn wants_reply(&self, post: &ShownPost) -> bool {
        let to = post.details.reply_to.as_ref().map(|post| post.author);
        let is_own = post.details.user == self.user;
        to.is_none_or(|to| is_own || to == self.user || self.joined().contains_key(&to))
    }

    fn joined(&self) -> &BTreeMap<UserId, Timestamp> {
        self.joined.get_or_init(|| self.view.people_on(self.user, Setting::Join).into_iter().collect())
    }

    /// Whether the home timeline has what this person did at this time.
    fn listens(&self, by: UserId, at: Timestamp) -> bool {
        by == self.user || (!self.hides(by) && self.joined().get(&by).is_some_and(|since| at > *since))
    }

    /// Whether the home timeline has a post, or an earlier boost of it, close before this boost.
    fn was_shown(&self, by: UserId, boost: &ShownPost) -> bool {
        let apart = micros(limits::BOOST_APART);
        let is_near = |at: Timestamp| {
            at < boost.timestamp && boost.timestamp.hlc.wall().0.saturating_sub(at.hlc.wall().0) < apart
        };
        let (id, author) = (boost.post_id(), boost.details.user);
        let made = post::find(self.view.rows, &id).map(|(at, _)| at);
        if made.is_some_and(|at| is_near(at) && self.listens(author, at)) && self.wants_reply(boost) {
            return true;
        }
        let (about, mut found) = (Subject::Post(id), false);
        set::each_of(self.view.rows, Setting::Boost, &about, &mut |other| {
            let is_listened = other != by && (other == self.user || self.joined().contains_key(&other));
            let is_hidden = || operators::have_suspended(self.view.rows, other);
            let is_shown = |(at, _)| is_near(at) && self.listens(other, at) && !is_hidden();
            found = is_listened && self.view.setting(other, Setting::Boost, &about).is_some_and(is_shown);
            if found { Walk::Stop } else { Walk::On }
        });
        found
    }
}

/// What a list leaves out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Filter {
    /// Nothing: somebody asks for just these posts.
    Nothing,
    /// Nothing to operators, who ask what they have removed; to others, what is not their own.
    Removed,
    /// Boosts.
    Boosts,
    /// Posts of people who are muted or blocked.
    Hidden,
    /// These, and replies to strangers.
    Home,
}

/// Makes lines for one person.
pub(super) struct Reader<'a> {
    pub(super) lines: Lines<'a>,
    audience: Audience<'a>,
    marks: Marks<'a>,
    filter: Filter,
}

impl<'a> Reader<'a> {
    pub(super) fn new(view: View<'a>, user: UserId, filter: Filter) -> Self {
        let (audience, marks) = (Audience::new(view, user), Marks::new(view, user));
        Self { lines: Lines::new(view), audience, marks, filter }
    }

    pub(super) fn line(&mut self, found: &Found) -> Option<ShownPost> {
        // First what costs nothing: somebody who is muted may have thousands of posts.
        let is_left_out = match self.filter {
            Filter::Nothing | Filter::Removed => false,
            Filter::Boosts => found.kind != KindId::Post,
            Filter::Hidden | Filter::Home => self.audience.hides(found.author),
        };
        if is_left_out {
            return None;
        }
        let (post, is_counted) = match self.filter {
            Filter::Removed => (self.lines.any_line(found)?, false),
            _ if let Some(line) = self.lines.cached(found) => (line?, true),
            Filter::Nothing | Filter::Boosts | Filter::Hidden | Filter::Home => (self.lines.uncounted(found)?, false),
        };
        let is_shown = match self.filter {
            Filter::Nothing | Filter::Boosts => true,
            Filter::Removed => [post.details.user, operators::id()].contains(&self.audience.user),
            Filter::Hidden => !self.audience.hides(post.details.user),
            Filter::Home => self.audience.wants(found.author, &post),
        };
        if !is_shown {
            return None;
        }
        let mut post = if is_counted { post } else { self.lines.counted(post) };
        post.details.mine = self.marks.of(&post);
        Some(post)
    }
}
