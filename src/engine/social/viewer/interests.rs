//! What a user wants to see, among what the user may see: mutes, and the rules of the home timeline.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;

use super::mutes;
use super::preferences::Preferences;
use super::rendered::Rendered;
use crate::replica::keys::Timestamp;
use crate::social::blocks;
use crate::social::moderation;
use crate::social::tables::calendar;
use crate::social::tables::derived::{Derived, Index};
use crate::social::tables::follows::Follows;
use crate::social::tables::posts::PostRow;
use crate::social::tables::scan::Ids;
use crate::social::tables::spellings::TagIndex;
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{backdated, posts, records};
use gaggle_base::build;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::response::{PostDetails, PostView};
use gaggle_protocol::unknown_variant;

/// The mutes and follows of one user. Each is looked up when a post needs it, because there may be thousands.
pub(crate) struct Interests<'a> {
    view: View<'a>,
    user: UserId,
    /// Whether the user hides each account; `None` for a user who has never muted or blocked.
    hidden: Option<RefCell<BTreeMap<UserId, bool>>>,
    follows: OnceCell<Follows<'a>>,
    /// Whether moderators have silenced any account.
    has_silenced: OnceCell<bool>,
    /// Since when each account is followed.
    followees: RefCell<BTreeMap<UserId, Option<Timestamp>>>,
    /// Whether the home timeline includes what an account posted before it was followed.
    has_history: bool,
}

impl<'a> Interests<'a> {
    pub(crate) fn new(view: View<'a>, user: UserId) -> Self {
        let hidden = blocks::has_any(view, user).then(RefCell::default);
        let (follows, has_silenced, followees) = Default::default();
        Self { view, user, hidden, follows, has_silenced, followees, has_history: false }
    }

    /// The same for a home timeline that includes earlier posts.
    pub(super) fn with_history(self) -> Self {
        Self { has_history: true, ..self }
    }

    /// Whether the user has muted or blocked an account.
    pub(crate) fn hides(&self, account: UserId) -> bool {
        let check = || mutes::hides_posts(self.view, self.user, account);
        self.hidden.as_ref().is_some_and(|known| *known.borrow_mut().entry(account).or_insert_with(check))
    }

    /// Whether moderators have silenced an account, and the user neither is nor follows it.
    pub(crate) fn is_limited(&self, account: UserId) -> bool {
        *self.has_silenced.get_or_init(|| records::is_in_use(self.view.rows, Collection::Silence))
            && moderation::is_silenced(self.view.rows, account)
            && !self.is_own_or_followed(account)
    }

    /// Whether the user gets no notifications from an account.
    pub(crate) fn silences(&self, account: UserId) -> bool {
        self.hides(account) && !mutes::keeps_notifications(self.view, self.user, account)
    }

    /// Whether [`Self::wants`] holds for every follower who does not hide the author. Streams then skip the call.
    pub(crate) fn all_followers_want(post: &Rendered) -> bool {
        let details = post.details();
        details.boosted_by.is_none()
            && details.reply_to.is_none()
            && !details.has_unknown_parent()
            && details.mentioned_ids().next().is_none()
    }

    /// Whether a post belongs in the home timeline, given that it came by a followed account (`by`, who wrote or boosted
    /// it) or a followed hashtag.
    pub(crate) fn wants(&self, by: UserId, post: &Rendered) -> bool {
        self.wants_details(by, &post.post) && (post.details().boosted_by.is_none() || !self.is_repeat(by, post))
    }

    /// The cheap part of [`Self::wants`]: no hidden accounts, and no replies to or unlisted posts of unfollowed ones.
    pub(super) fn wants_details(&self, by: UserId, post: &PostView) -> bool {
        let details = &post.details;
        let is_listed = || match details.visibility() {
            Visibility::Unlisted => self.is_own_or_followed(details.user),
            Visibility::Public => !self.is_limited(details.user),
            Visibility::Private | Visibility::Direct => true,
            _ => unknown_variant(),
        };
        !self.hides(by)
            && !self.hides(details.user)
            && (self.is_involved(details) || !details.mentioned_ids().any(|user| self.hides(user)))
            && (details.boosted_by.is_some()
                || ((self.wants_reply(details) || self.follows_tag_of(post)) && is_listed()))
    }

    /// Whether the user has followed a hashtag of a post since before it was written. Whom it replies to is then irrelevant.
    fn follows_tag_of(&self, post: &PostView) -> bool {
        let rows = self.view.rows;
        if post.details.audience.is_some() || !self.view.has_written(self.user, Collection::FollowTag) {
            return false;
        }
        let found = posts::find(rows, &post.post_id());
        let Some((at, Some(post))) = found.map(|(at, row)| (at, PostRow::decode(&row).and_then(PostRow::into_post)))
        else {
            return false;
        };

        let followed = TagIndex::followed(rows);
        let spellings = |topic| if let Topic::Hashtag(tag) = topic { followed.spellings(&tag) } else { Vec::new() };
        let mut keys =
            posts::named(&post).flat_map(spellings).filter_map(|tag| Some(RecordKey::Tag(tag.try_into().ok()?)));
        keys.any(|key| self.view.on_since(self.user, Collection::FollowTag, &key).is_some_and(|since| since < at))
    }

    fn is_involved(&self, details: &PostDetails) -> bool {
        details.user == self.user || details.mentioned_ids().any(|user| user == self.user)
    }

    fn wants_reply(&self, details: &PostDetails) -> bool {
        if details.has_unknown_parent() {
            return self.is_involved(details);
        }
        let is_for_user = || details.user == self.user || details.recipients().contains(&self.user);
        details.reply_to.as_ref().is_none_or(|parent| is_for_user() || self.is_own_or_followed(parent.author))
    }

    fn is_own_or_followed(&self, account: UserId) -> bool {
        account == self.user || self.followed_since(account).is_some()
    }

    fn followed_since(&self, account: UserId) -> Option<Timestamp> {
        let load = || self.follows.get_or_init(|| Follows::new(self.view)).since(self.user, account);
        *self.followees.borrow_mut().entry(account).or_insert_with(load)
    }

    /// Whether the home timeline has what an account posted or boosted at this timestamp.
    fn includes(&self, by: UserId, at: Timestamp, details: &PostDetails) -> bool {
        let is_followed = || self.followed_since(by).is_some_and(|since| self.has_history || at > since);
        let is_admitted = || {
            !records::is_on(self.view.rows, by, Collection::Block, &RecordKey::Account(self.user))
                && Preferences::new(self.view, self.user).home_admits(by, details)
        };
        by == self.user || (!self.hides(by) && is_followed() && is_admitted())
    }

    /// Whether the home timeline has the post, or an earlier boost of it, shortly before this boost.
    fn is_repeat(&self, by: UserId, boost: &Rendered) -> bool {
        let rows = self.view.rows;
        let boosted = boost.timestamp();
        let calendar = calendar::load(rows);
        let is_within =
            |at: Hlc| calendar.date(boosted.hlc).0.saturating_sub(calendar.date(at).0) < micros(limits::BOOST_APART);
        let is_near = |at: Timestamp| at < boosted && is_within(at.hlc);
        let id = boost.post_id();
        let created = self.is_own_or_followed(id.author).then(|| posts::find(rows, &id)).flatten().map(|(at, _)| at);
        // Before cluster version 9, an import gave its own time to boosts and registrations, but not to posts.
        let is_imported_with_it = || {
            self.is_own_or_followed(id.author)
                && self
                    .view
                    .registration(id.author)
                    .is_some_and(|(at, row)| is_near(at) && !row.is_remote() && !backdated::contains(rows, at))
                && self.view.post(&id).is_some_and(|post| post.is_imported(rows))
        };
        let original = || build!(PostDetails { boosted_by: None, ..boost.details().clone() });
        let is_recent =
            created.is_some_and(|at| is_near(at) && self.includes(id.author, at, &original())) || is_imported_with_it();
        if is_recent && self.wants_reply(boost.details()) {
            return true;
        }
        let key = RecordKey::Post(id);
        let has_shown_it = |other: UserId| {
            let is_shown = |(at, _)| {
                is_near(at) && self.includes(other, at, boost.details()) && !moderation::is_suspended(rows, other)
            };
            other != by
                && self.is_own_or_followed(other)
                && records::is_on(rows, other, Collection::Boost, &key)
                && self.view.turned_on(other, Collection::Boost, &key).is_some_and(is_shown)
        };
        let followed = || {
            Ids::owners_of(rows, Collection::Boost, &key)
                .joined(Ids::keys_of(rows, self.user, Collection::Follow), None)
        };
        let mut followed = std::iter::once(self.user).chain(std::iter::once_with(followed).flatten());
        let Some(derived) = Derived::open(rows) else { return followed.any(has_shown_it) };
        let recent = derived.newest(Index::Owners(Collection::Boost, &key), Some(boosted.hlc));
        // Such a boost is in both lists, so the search ends with the shorter one.
        let mut pairs = recent.take_while(|(at, _)| is_within(*at)).zip(followed);
        pairs.any(|((_, one), other)| has_shown_it(one) || has_shown_it(other))
    }
}
