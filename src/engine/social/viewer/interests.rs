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
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, micros};
use gaggle_protocol::model::cluster::calendar::Calendar;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::Visibility;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::response::{PostDetails, PostView};

/// The period before a boost in which the same post makes it a repeat.
struct BoostWindow {
    calendar: Calendar,
    boosted: Timestamp,
}

impl BoostWindow {
    fn reaches_back_to(&self, at: Hlc) -> bool {
        let apart = self.calendar.date(self.boosted.hlc).0.saturating_sub(self.calendar.date(at).0);
        apart < micros(limits::BOOST_APART)
    }

    fn contains(&self, at: Timestamp) -> bool {
        at < self.boosted && self.reaches_back_to(at.hlc)
    }
}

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
        Self {
            view,
            user,
            hidden,
            follows: Default::default(),
            has_silenced: Default::default(),
            followees: Default::default(),
            has_history: false,
        }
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
        if post.details.restriction.is_some() || !self.view.has_written(self.user, Collection::FollowTag) {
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
        let window = BoostWindow { calendar: calendar::load(self.view.rows), boosted: boost.timestamp() };
        (self.has_shown_original(boost, &window) && self.wants_reply(boost.details()))
            || self.has_shown_other_boost(by, boost, &window)
    }

    /// Whether the boosted post itself was in the timeline shortly before.
    fn has_shown_original(&self, boost: &Rendered, window: &BoostWindow) -> bool {
        let rows = self.view.rows;
        let id = boost.post_id();
        if !self.is_own_or_followed(id.author) {
            return false;
        }

        if let Some((at, _)) = posts::find(rows, &id)
            && window.contains(at)
            && self.includes(id.author, at, &PostDetails { boosted_by: None, ..boost.details().clone() })
        {
            return true;
        }

        // Before cluster version 9, an import gave its own time to boosts and registrations, but not to posts.
        let Some((at, row)) = self.view.registration(id.author) else { return false };
        let is_imported_with_boost = window.contains(at) && !row.is_remote() && !backdated::contains(rows, at);
        is_imported_with_boost && self.view.post(&id).is_some_and(|post| post.is_imported(rows))
    }

    /// Whether the boost of an account other than `by` has put the post into the timeline shortly before.
    fn has_shown_other_boost(&self, by: UserId, boost: &Rendered, window: &BoostWindow) -> bool {
        let rows = self.view.rows;
        let key = RecordKey::Post(boost.post_id());
        let has_shown_it = |other: UserId| {
            other != by
                && self.is_own_or_followed(other)
                && records::is_on(rows, other, Collection::Boost, &key)
                && self.view.turned_on(other, Collection::Boost, &key).is_some_and(|(at, _)| {
                    window.contains(at)
                        && self.includes(other, at, boost.details())
                        && !moderation::is_suspended(rows, other)
                })
        };

        let followed = std::iter::once_with(|| {
            Ids::owners_of(rows, Collection::Boost, &key)
                .joined(Ids::keys_of(rows, self.user, Collection::Follow), None)
        });
        let mut followed = std::iter::once(self.user).chain(followed.flatten());
        let Some(derived) = Derived::open(rows) else { return followed.any(has_shown_it) };

        // Such a boost is in both lists, so the search ends with the shorter one.
        let recent = derived.newest(Index::Owners(Collection::Boost, &key), Some(window.boosted.hlc));
        let mut pairs = recent.take_while(|(at, _)| window.reaches_back_to(*at)).zip(followed);
        pairs.any(|((_, one), other)| has_shown_it(one) || has_shown_it(other))
    }
}
