//! The access rules for one reader.

use std::cell::{OnceCell, RefCell};
use std::collections::BTreeMap;

use super::admitted::Admitted;
use super::preferences::Preferences;
use crate::replica::{meta, rows};
use crate::social::moderation::Hidden;
use crate::social::moderation::waves::hold::HeldWaves;
use crate::social::tables::boosts;
use crate::social::tables::exclusions::Role;
use crate::social::tables::follows::Follows;
use crate::social::tables::item::Item;
use crate::social::tables::posts::PostRow;
use crate::social::tables::records::RecordRow;
use crate::social::tables::view::View;
use crate::social::tables::{exclusions, names, posts, records};
use gaggle_base::error::{ErrorCode, Refusal, WHY_MISSING};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::poll::Vote;
use gaggle_protocol::model::posts::post::Post;
use gaggle_protocol::model::posts::post::{
    ConversationId, PostExtension, PostId, Presentation, Restriction, Visibility,
};
use gaggle_protocol::model::posts::quote::QuotePolicy;
use gaggle_protocol::model::record::{RecordKey, operator_id};
use gaggle_protocol::model::requests::query::Scope;
use gaggle_protocol::model::requests::response::{PostDetails, PostView};
use gaggle_protocol::model::users::personal::Annotations;

/// Whether an account may have marked a post, judging by its details alone.
type MayHave = fn(&PostDetails, UserId) -> bool;

/// The toggles that a post shows for its viewer.
const MARKS: [(Collection, MayHave); 4] = [
    (Collection::Like, |details, _| details.likes > 0),
    // A boost for followers only is not counted.
    (Collection::Boost, |_, _| true),
    (Collection::Bookmark, |_, _| true),
    (Collection::Pin, |details, user| details.user == user),
];

/// The error for a post that does not exist, and equally for one outside the viewer's audience.
pub(crate) fn unknown_post(post: &PostId) -> Refusal {
    Refusal::new(ErrorCode::UnknownPost, format!("there is no post {}: {WHY_MISSING}", post.request))
}

/// One reader, and what that reader may see. It lives for one read transaction, and looks each fact up once.
pub struct Viewer<'a> {
    pub view: View<'a>,
    /// The account, or the hash of a key without one.
    pub user: UserId,
    pub scope: Scope,
    pub preferences: Preferences<'a>,
    /// Whether audiences do not apply.
    is_moderating: bool,
    admitted: OnceCell<Admitted>,
    /// Whether each account that was looked up blocks the viewer; `None` if nobody does.
    blocked_by: OnceCell<Option<RefCell<BTreeMap<UserId, bool>>>>,
    /// Whether the host has any restricted post.
    has_restricted: OnceCell<bool>,
    follows: RefCell<BTreeMap<UserId, bool>>,
    /// Whether the host has what concerns the viewer in each tree of exclusions that was looked up.
    trees: RefCell<BTreeMap<(UserId, Role), bool>>,
    /// The toggles that the account has ever used. No other needs a lookup for each post.
    marks: OnceCell<Vec<(Collection, MayHave)>>,
    /// Whether the viewer has a message in each conversation that was looked up.
    pub(super) has_written_in: RefCell<BTreeMap<ConversationId, bool>>,
    pub(super) held_waves: OnceCell<HeldWaves>,
    pub(super) is_federating: OnceCell<bool>,
}

impl<'a> Viewer<'a> {
    pub(crate) fn new(view: View<'a>, user: UserId) -> Self {
        Self {
            view,
            user,
            scope: Scope::All,
            preferences: Preferences::new(view, user),
            is_moderating: false,
            admitted: OnceCell::new(),
            blocked_by: Default::default(),
            has_restricted: Default::default(),
            follows: Default::default(),
            trees: RefCell::default(),
            marks: Default::default(),
            has_written_in: RefCell::default(),
            held_waves: OnceCell::new(),
            is_federating: OnceCell::new(),
        }
    }

    /// A reader without an account.
    pub(crate) fn anonymous(view: View<'a>) -> Self {
        Self::new(view, UserId::NOBODY).within(Scope::Public)
    }

    /// An anonymous reader who gets these of the unrestricted posts.
    pub(crate) fn any(view: View<'a>, admitted: Admitted) -> Self {
        Self { admitted: admitted.into(), ..Self::anonymous(view) }
    }

    /// The same reader, with this scope.
    pub(crate) fn within(&self, scope: Scope) -> Self {
        Self { scope, ..Self::new(self.view, self.user) }
    }

    /// Which of the unrestricted posts it may see.
    pub(crate) fn admitted(&self) -> Admitted {
        *self.admitted.get_or_init(|| match (self.is_moderating, self.scope) {
            (true, Scope::All) => Admitted::Member,
            (true, _) => Admitted::Federated,
            (false, _) => Admitted::of(self.view, self.user, self.scope),
        })
    }

    /// The viewer for moderation lists, in which an operator sees posts of every audience. Elsewhere an operator is an
    /// anonymous reader, because gateways have an operator's key too.
    pub(crate) fn moderating(&self) -> Self {
        Self { is_moderating: self.user == operator_id(), ..self.within(self.scope) }
    }

    /// Whether an account has blocked the viewer.
    pub(crate) fn is_blocked_by(&self, user: UserId) -> bool {
        let rows = self.view.rows;
        let key = RecordKey::Account(self.user);
        let known =
            self.blocked_by.get_or_init(|| records::has_owner(rows, Collection::Block, &key).then(RefCell::default));
        let check = || records::is_on(rows, user, Collection::Block, &key);
        known.as_ref().is_some_and(|known| *known.borrow_mut().entry(user).or_insert_with(check))
    }

    /// Whether the viewer's follow is in effect both for readers and by everything that the host stores.
    fn follows(&self, author: UserId) -> bool {
        let check = || {
            [self.view, self.view.unbounded()].iter().all(|view| Follows::new(*view).is_following(self.user, author))
        };
        *self.follows.borrow_mut().entry(author).or_insert_with(check)
    }

    /// Whether the host has the blocks, unfollows and locks that preceded a post, as far as they concern the viewer.
    fn has_exclusions(&self, author: UserId, restriction: &Restriction) -> bool {
        let role = if restriction.named().any(|user| user == self.user) { Role::Recipient } else { Role::Follower };
        let check = |&(root, role): &_| exclusions::are_stored(self.view.rows, author, root, self.user, role);
        restriction.exclusions.is_none_or(|root| *self.trees.borrow_mut().entry((root, role)).or_insert_with_key(check))
    }

    /// Rejects a read that would move a cursor past a post whose exclusions an unfinished snapshot has yet to bring (P8).
    pub(crate) fn check_nothing_skipped(&self) -> Result<(), Refusal> {
        let is_waiting = self.trees.borrow().values().any(|is_stored| !is_stored) && meta::has_unheld(self.view.rows);
        let error = || Refusal::new(ErrorCode::Behind, "this host is catching up: try another host, or again later");
        if is_waiting { Err(error()) } else { Ok(()) }
    }

    /// Whether the viewer may know that a post with this restriction exists.
    pub(crate) fn may_know(&self, author: UserId, restriction: Option<&Restriction>) -> bool {
        let Some(restriction) = restriction else { return true };
        let is_member = || {
            restriction.named().any(|user| user == self.user)
                || (restriction.visibility == Visibility::Private && self.follows(author))
        };
        self.scope == Scope::All
            && (self.is_moderating || author == self.user || (is_member() && self.has_exclusions(author, restriction)))
    }

    /// [`Self::may_know`] for a post by its id, also a deleted one.
    pub(crate) fn may_know_post(&self, post: &PostId) -> bool {
        self.may_know(post.author, posts::restriction(self.view.rows, post).as_ref()) && self.admits_post(post)
    }

    /// [`Self::may_know_post`], but false for a post that this host lacks or has forgotten: it may have been restricted.
    pub(crate) fn may_know_stored_post(&self, post: &PostId) -> bool {
        posts::request(self.view.rows, post).is_some() && self.may_know_post(post)
    }

    /// [`Self::may_know`] for a listed post. Its subject decides without a lookup, but lacks the guests of a remote one.
    pub(crate) fn may_know_listed(&self, post: &Item) -> bool {
        if post.subject.is_empty() {
            return self.admits_item(post);
        }
        self.may_know(post.user, Post::restriction_in(&post.subject).as_ref())
            || (names::is_remote(self.view.rows, post.user)
                && post.row(self.view.rows).is_some()
                && self.may_know_item(post))
    }

    /// [`Self::may_know`] for the parent of a reply.
    pub(crate) fn may_know_parent(&self, parent: &PostId, reply: &PostExtension) -> bool {
        self.may_know(parent.author, posts::parent_restriction(self.view.rows, parent, reply).as_ref())
            && self.admits_post(parent)
    }

    /// [`Self::may_know`] for an item of a list. Other items must not move a cursor or count towards a limit.
    pub(crate) fn may_know_item(&self, item: &Item) -> bool {
        let rows = self.view.rows;
        if !self.admits_item(item) || !self.may_know_as_boost(item) {
            return false;
        }
        if !self.has_restricted.get_or_init(|| posts::restricted_count(rows) > 0) {
            return true;
        }
        let Some(row) = item.row(rows) else { return true };
        if item.kind == Kind::Post {
            return PostRow::decode(&row)
                .is_some_and(|row| self.may_know(item.user, row.extension.restriction.as_ref()));
        }
        let key = rows::decode::<RecordRow>(&row).map(|row| row.record.key);
        !matches!(key, Some(RecordKey::Post(post)) if !self.may_know_post(&post))
    }

    /// Whether an item is no boost, or one that the viewer may know of.
    fn may_know_as_boost(&self, item: &Item) -> bool {
        if item.kind != Kind::Record || Collection::of_key(&item.subject) != Some(Collection::Boost) {
            return true;
        }
        let record = item.row(self.view.rows).and_then(|row| rows::decode::<RecordRow>(&row));
        record.is_none_or(|row| self.may_know_boost(item.user, &row.record.key))
    }

    /// Whether the viewer may read a post with this restriction.
    pub(crate) fn may_read(&self, author: UserId, restriction: Option<&Restriction>) -> bool {
        self.may_know(author, restriction) && !self.is_blocked_by(author)
    }

    /// [`Self::may_read`] for a rendered post, which may be a followers-only boost.
    pub(super) fn may_see(&self, details: &PostDetails) -> bool {
        let shows_boost = |name: &String| {
            let visibility = details.boost_visibility.unwrap_or(details.visibility().min(Visibility::Unlisted));
            let needs_check = visibility.is_restricted() || self.admitted() == Admitted::Anonymous;
            !needs_check
                || names::resolve_name(self.view.rows, name).is_some_and(|by| self.may_see_boost(by, visibility))
        };
        self.may_read(details.user, details.restriction.as_ref())
            && self.admits(details.user, details.presentation.as_deref(), details.members_only)
            && details.boosted_by.as_ref().is_none_or(shows_boost)
    }

    /// Whether the viewer may know of an account's boost of a post.
    pub(crate) fn may_know_boost(&self, by: UserId, post: &RecordKey) -> bool {
        let of_post = || match (post, self.admitted()) {
            // Only for a visitor does it matter whether that is unlisted.
            (RecordKey::Post(post), Admitted::Anonymous) => Some(posts::audience(self.view.rows, post)?.visibility),
            (_, _) => None,
        };
        let visibility = boosts::visibility(self.view.rows, by, post);
        self.may_see_boost(by, visibility.unwrap_or_else(|| of_post().unwrap_or_default().min(Visibility::Unlisted)))
    }

    fn may_see_boost(&self, by: UserId, visibility: Visibility) -> bool {
        if visibility.is_restricted() {
            return self.scope == Scope::All && (by == self.user || self.follows(by));
        }
        let options = Presentation { unlisted: visibility == Visibility::Unlisted, ..Presentation::default() };
        self.admits(by, Some(&options), None)
    }

    /// Whether the viewer may quote a post that it may read.
    pub(crate) fn may_quote(&self, author: UserId, visibility: Visibility, policy: QuotePolicy) -> bool {
        match (visibility, policy) {
            (Visibility::Direct, _) => false,
            _ if author == self.user => true,
            (Visibility::Private, _) | (_, QuotePolicy::Nobody) => false,
            (_, QuotePolicy::Followers) => self.follows(author),
            (_, QuotePolicy::Public) => true,
        }
    }

    /// Rejects a post that is gone, is hidden by operators, or has an audience without the viewer.
    pub(crate) fn check_known(&self, post: &PostId) -> Result<(), Refusal> {
        let rows = self.view.rows;
        let is_known =
            posts::find(rows, post).is_some() && !Hidden::new(rows).has_post(post) && self.may_know_post(post);
        if is_known { Ok(()) } else { Err(unknown_post(post)) }
    }

    /// Rejects a post that the viewer may not read.
    pub(crate) fn check_readable(&self, post: &PostId) -> Result<(), Refusal> {
        if self.is_blocked_by(post.author) { Err(unknown_post(post)) } else { self.check_known(post) }
    }

    /// Whether the text of a post mentions the viewer.
    pub(crate) fn is_mentioned_in(&self, post: &PostView) -> bool {
        post.mentions().any(|name| names::resolve_name(self.view.rows, name) == Some(self.user))
    }

    /// A post and its ancestors, up to the first one outside the viewer's audience.
    pub(crate) fn with_ancestors(&self, post: &PostId) -> impl Iterator<Item = PostId> {
        let parent = move |id: &PostId| {
            let rows = self.view.rows;
            let Some((_, row)) = posts::find(rows, id) else {
                return posts::parent_of_deleted(rows, id).filter(|parent| self.may_know_stored_post(parent));
            };
            let PostRow { reply_to, extension, .. } = PostRow::decode(&row)?;
            reply_to.filter(|parent| self.may_know_parent(parent, &extension))
        };
        std::iter::successors(Some(post.clone()), parent).take(limits::THREAD_POSTS_MAX / 2)
    }

    /// Adds the viewer's matching filters to a post, and whether its thread is muted.
    pub(crate) fn annotated(&self, mut post: PostView) -> PostView {
        if self.preferences.is_used() {
            let muted = self.preferences.is_thread_muted(self.with_ancestors(&post.post_id()));
            let annotations = Annotations { muted, filters: self.preferences.matches(&post) };
            post.details.annotations = (annotations != Annotations::default()).then(|| Box::new(annotations));
        }
        post
    }

    /// Adds the viewer's likes, boosts, bookmarks, pins and vote to a post.
    pub(crate) fn with_marks(&self, mut post: PostView) -> PostView {
        let is_used = |(collection, _): &(Collection, MayHave)| self.view.has_written(self.user, *collection);
        let used = self.marks.get_or_init(|| MARKS.into_iter().filter(is_used).collect());
        let possible = used.iter().filter(|(_, may_have)| may_have(&post.details, self.user));
        let is_on = |collection: &Collection| self.view.is_on(self.user, *collection, &RecordKey::Post(post.post_id()));
        post.details.marks = possible.map(|(collection, _)| *collection).filter(is_on).collect();
        let id = post.details.poll.is_some().then(|| post.post_id());
        if let Some((view, id)) = post.details.poll.as_mut().zip(id) {
            // Like the counts, this reflects every stored vote.
            let vote = self.view.unbounded().value(self.user, Collection::Vote, &RecordKey::Post(id)).get::<Vote>();
            let vote = vote.filter(|vote| vote.poll == view.poll.fingerprint());
            view.own_choices = vote.map(|vote| vote.choices).unwrap_or_default();
        }
        self.annotated(post)
    }
}
