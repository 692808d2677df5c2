//! Renders stored posts, independently of who reads them, and reveals them to a viewer.

use std::collections::BTreeMap;

use super::access::Viewer;
use super::admitted::Admitted;
use super::consent::{self, Consent};
use super::rendered::Rendered;
use super::{embeds, mutes};
use crate::replica::keys::Timestamp;
use crate::replica::payload::{Carriers, Cause};
use crate::replica::rows::{self, Rows};
use crate::social::blocks;
use crate::social::counts::{Counter, PostCounts};
use crate::social::moderation::Hidden;
use crate::social::tables::item::Item;
use crate::social::tables::names;
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::records::RecordRow;
use crate::social::tables::view::View;
use crate::social::tables::{boosts, given_id, remote};
use gaggle_base::id::{Seq, UserId, VersionVector};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::consent::Interaction;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::posts::evidence::Evidence;
use gaggle_protocol::model::posts::poll::PollView;
use gaggle_protocol::model::posts::post::{PostId, Restriction};
use gaggle_protocol::model::posts::preview::link_of;
use gaggle_protocol::model::posts::quote::{QuotePolicy, QuoteState};
use gaggle_protocol::model::posts::reply_policy::ReplyBarrier;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::response::{PostDetails, PostView, Quote, shown_text};
use gaggle_protocol::model::text::Syntax;

/// The levels of quotes that are rendered. Of the second level, a viewer gets only the state and the timestamp.
const QUOTE_DEPTH: u8 = 2;

impl Viewer<'_> {
    /// [`Renderer::render`] through the viewer's cache, if it has one.
    pub(crate) fn cached(&self, item: &Item) -> Option<Option<Rendered>> {
        self.view.memo.map(|_| self.view.memoized(item.key(), |view| Renderer::new(view).render(item)))
    }

    /// The post, if the viewer may read it. It names its parent only if the viewer may know of that.
    pub(crate) fn reveal(&self, Rendered { mut post, parent_restriction, quoted }: Rendered) -> Option<PostView> {
        let details = &mut post.details;
        let is_known =
            |parent: &PostId| self.may_know(parent.author, parent_restriction.as_ref()) && self.admits_post(parent);
        if details.reply_to.take_if(|parent| !is_known(parent)).is_some() {
            details.reply_to_created = None;
        }
        if !self.admit(details) {
            return None;
        }
        details.preview.take_if(|preview| !self.may_see_preview(&preview.url));
        let is_federating = || *self.is_federating.get_or_init(|| remote::is_federating(self.view.rows));
        details.stays_on_site = (details.federated.is_none() && is_federating()).then_some(true);
        details.may_quote =
            details.quote_policy.map(|policy| self.may_quote(details.user, details.visibility(), policy));
        if let Some(view) = &mut details.poll {
            view.is_own = details.user == self.user;
        }
        if let Some(quoted) = quoted {
            details.quote = Some(self.reveal_quote(*quoted));
        }

        post.details.reply_barrier = self.reply_barrier(&post);
        self.subtract_unseen(&mut post);
        Some(post)
    }

    fn reply_barrier(&self, post: &PostView) -> Option<ReplyBarrier> {
        if self.admitted() != Admitted::Member {
            return Some(ReplyBarrier::Denied);
        }
        post.details.reply_policy?;
        consent::barrier(self.view.rows, &post.post_id(), Interaction::Reply, self.user)
    }

    /// The post of an item, if the viewer may read it, without its counts, parent and quote. It is for planning a write.
    pub fn peek(&self, item: &Item) -> Option<PostView> {
        let Uncounted(mut post, _) =
            Renderer::new(self.view).uncounted(item).filter(|_| !self.is_blocked_by(item.user))?;
        post.details.reply_to = None;
        self.admit(&mut post.details).then_some(post)
    }

    /// Whether the viewer may read a post. Removes the root of its exclusions, which would reveal when its author blocks.
    fn admit(&self, details: &mut PostDetails) -> bool {
        let may_read = self.may_see(details);
        details.restriction.iter_mut().for_each(|restriction| restriction.exclusions = None);
        details.app.take_if(|_| details.user != self.user);
        may_read
    }

    /// A quoted post passes the same check as any other.
    fn reveal_quote(&self, quoted: Rendered) -> Quote {
        let Some(mut post) = self.reveal(quoted).map(|post| self.with_marks(post)) else {
            return Quote::from_parts(QuoteState::Unauthorized);
        };
        if let Some(inner) = &mut post.details.quote {
            inner.post = None;
        }
        let is_blocked = blocks::is_blocking(self.view, self.user, post.details.user);
        let state = match (is_blocked, mutes::hides_posts(self.view, self.user, post.details.user)) {
            (true, _) => QuoteState::BlockedAccount,
            (false, true) => QuoteState::MutedAccount,
            (false, false) => QuoteState::Accepted,
        };
        Quote { created: Some(post.details.created), post: Some(Box::new(post)), ..Quote::from_parts(state) }
    }
}

/// A rendered post without its counts and its parent's state, which each cost lookups; and the post that it quotes.
pub(super) struct Uncounted(PostView, Option<PostId>);

impl Uncounted {
    pub(super) fn view(&self) -> &PostView {
        &self.0
    }
}

/// Renders items. It looks up each name and counts each post once, because a hundred notifications may concern one post.
pub(crate) struct Renderer<'a> {
    view: View<'a>,
    hidden: Hidden<'a>,
    names: BTreeMap<UserId, String>,
    counter: Counter<'a>,
    counts: BTreeMap<PostId, PostCounts>,
    polls: BTreeMap<PostId, PollView>,
}

impl<'a> Renderer<'a> {
    pub(crate) fn new(view: View<'a>) -> Self {
        Self {
            view,
            hidden: Hidden::new(view.rows),
            counter: Counter::new(view.rows),
            names: Default::default(),
            counts: Default::default(),
            polls: Default::default(),
        }
    }

    /// The name of an account.
    pub(crate) fn name(&mut self, user: UserId) -> String {
        self.names.entry(user).or_insert_with(|| names::shown_or_id(self.view.rows, user)).clone()
    }

    /// The post that an item created or refers to, unless operators hide it. The caller sets the cursor.
    pub(crate) fn render(&mut self, item: &Item) -> Option<Rendered> {
        self.uncounted(item).map(|post| self.counted(post))
    }

    /// The first half of [`Self::render`].
    pub(super) fn uncounted(&mut self, item: &Item) -> Option<Uncounted> {
        // The cheap check comes first: a suspended account may have thousands of posts.
        if self.hidden.has_account(item.user) {
            return None;
        }
        self.unmoderated(item).filter(|post| !self.hidden.has_post(&post.0.post_id()))
    }

    /// [`Self::uncounted`], even if operators hide the post.
    pub(super) fn unmoderated(&mut self, item: &Item) -> Option<Uncounted> {
        let rows = self.view.rows;
        let row = item.row(rows)?;
        if item.kind == Kind::Post {
            return Some(self.post(
                item.timestamp,
                item.entries.seq,
                item.user,
                item.timestamp,
                PostRow::decode(&row)?,
            ));
        }
        let record = rows::decode::<RecordRow>(&row)?.record;
        let RecordKey::Post(id) = &record.key else { return None };
        // A later write may have undone the toggle, and this one may only repeat an earlier one.
        let (since, _) = self.view.turned_on(item.user, record.collection, &record.key)?;
        let (at, row) = posts::find(rows, id).filter(|_| since == item.timestamp)?;
        let row = PostRow::decode(&row).filter(|row| self.view.sees(at, &row.cause.entries))?;
        let mut post = self.post(item.timestamp, item.entries.seq, id.author, at, row);
        if record.collection == Collection::Boost {
            let details = &mut post.0.details;
            details.boosted_by = Some(self.name(item.user));
            let chosen = boosts::visibility(rows, item.user, &record.key);
            details.boost_visibility = chosen.filter(|_| details.restriction.is_none());
        }
        Some(post)
    }

    /// A post as it was reported.
    pub(crate) fn evidence(&mut self, id: &PostId, evidence: Evidence) -> Rendered {
        let Evidence { created, edited, text, reply_to, presentation, extension, .. } = evidence;
        let entries = Carriers { seq: Seq::ZERO, also: Vec::new() };
        let cause = Cause { entries, request: id.request.clone(), revised: false };
        let row = PostRow { cause, text: &text, reply_to, presentation, extension };
        let mut post = self.post(created, Seq::ZERO, id.author, created, row);
        post.0.details.edited = edited;
        self.counted(post)
    }

    fn post(
        &mut self,
        timestamp: Timestamp,
        seq: Seq,
        author: UserId,
        created: Timestamp,
        row: PostRow<'_>,
    ) -> Uncounted {
        let PostRow { cause, text, reply_to, presentation, extension } = row;
        let id = PostId { author, request: cause.request };
        // An edit takes effect as soon as the host has it, so its timestamp does too.
        let edited = || posts::last_edit(self.view.rows, &id);
        let given = (!cause.entries.also.is_empty()).then(|| given_id::of(self.view.rows, &id)).flatten();
        let mut details = PostDetails {
            user: author,
            created: given.unwrap_or(created.hlc),
            edited: cause.revised.then(edited).flatten(),
            reply_to,
            presentation,
            restriction: extension.restriction,
            attachments: extension.attachments,
            syntax: extension.syntax.map(|syntax| syntax.min(Syntax::SecondWithHyphens)),
            markup: extension.markup,
            members_only: extension.members_only,
            app: extension.app,
            poll: extension
                .poll
                .map(|poll| Box::new(PollView { ends: poll.end(created.hlc), poll: *poll, ..PollView::default() })),
            quote_policy: extension.quote_policy,
            federated: extension.federated.map(|one| Box::new(remote::view(self.view.rows, &id, &one))),
            ..PostDetails::default()
        };
        details.recipient_names = details.recipients().iter().map(|user| self.name(*user)).collect();
        let text = shown_text(text, details.attachments.as_deref());
        let cursor = VersionVector::new();
        let post = PostView { id: id.request, author: self.name(author), timestamp, seq, text, cursor, details };
        Uncounted(post, extension.quote)
    }

    /// The second half of [`Self::render`]. No count depends on the viewer, so restricted replies are not counted.
    pub(super) fn counted(&mut self, post: Uncounted) -> Rendered {
        self.with_quotes(post, QUOTE_DEPTH)
    }

    fn with_quotes(&mut self, Uncounted(mut post, quoted): Uncounted, depth: u8) -> Rendered {
        self.add_embeds(&mut post);
        let quoted = quoted.filter(|_| depth > 0).and_then(|id| {
            // As with a parent, any stored row counts: the result is cached for all views.
            let view = self.view.unbounded();
            let is_revoked = embeds::is_revoked(view.rows, id.author, post.post_id());
            let state = if is_revoked { QuoteState::Revoked } else { QuoteState::Deleted };
            post.details.quote = Some(Quote::from_parts(state));
            if is_revoked && let Some(own) = post.details.federated.as_mut().filter(|own| own.remote.is_none()) {
                let quoted = remote::federated(view.rows, &id).filter(|quoted| quoted.remote.is_some());
                own.revoked_quote = quoted.map(|quoted| remote::view(view.rows, &id, &quoted).uri);
            }
            let quoted = self.uncounted(&view.post(&id).filter(|_| !is_revoked)?)?;
            let is_shown = add_consent(view.rows, &mut post, &quoted.0);
            is_shown.then(|| Box::new(self.with_quotes(quoted, depth - 1)))
        });
        let parent_restriction = self.add_counts_and_parent(&mut post);
        Rendered { post, parent_restriction, quoted }
    }

    /// Adds poll results, the policies and the link preview.
    fn add_embeds(&mut self, post: &mut PostView) {
        let rows = self.view.rows;
        let id = post.post_id();
        if let Some(view) = &mut post.details.poll {
            let counted = self.polls.entry(id.clone()).or_insert_with(|| {
                embeds::count_votes(rows, &self.counter, &id, view);
                PollView::clone(view)
            });
            **view = counted.clone();
        }
        let link = match post.details.remote() {
            Some(content) => content.link.as_deref(),
            None => (post.is_markdown() || post.text.contains("://")).then(|| link_of(post.written())).flatten(),
        };
        post.details.preview = link.and_then(|link| embeds::link_preview(rows, &id, link)).map(Box::new);
        let details = &mut post.details;
        if let Some(content) = details.federated.as_mut().and_then(|federated| federated.remote.as_mut()) {
            embeds::mark_loops(rows, &id, &mut content.media);
        }
        details.reply_policy = consent::own_reply_policy(rows, &id);
        details.quote_policy = Some(match details.restriction {
            Some(_) => QuotePolicy::Nobody,
            None => embeds::quote_policy(rows, &id, details.quote_policy),
        });
    }

    /// Adds the counts and the timestamp of the parent. Returns the parent's audience.
    fn add_counts_and_parent(&mut self, post: &mut PostView) -> Option<Restriction> {
        let rows = self.view.rows;
        let hidden = &self.hidden;
        let PostCounts { likes, boosts, replies, quotes } =
            *self.counts.entry(post.post_id()).or_insert_with_key(|id| self.counter.post(id));
        post.details.likes = likes;
        post.details.boosts = boosts;
        post.details.replies = replies;
        if post.details.remote().is_some() {
            let origin = remote::state(rows, &post.post_id());
            post.details.reply_policy = consent::reply_policy_in(&origin.rules);
            post.details.likes = likes.saturating_add(origin.likes.unwrap_or(0));
            post.details.boosts = boosts.saturating_add(origin.boosts.unwrap_or(0));
            post.details.replies = replies.max(origin.replies.unwrap_or(0));
        }
        post.details.quotes = (quotes > 0).then_some(quotes);
        let parent = post.details.reply_to.as_ref()?;
        if let Some(request) = posts::request(rows, parent) {
            let item = Item::of_request(parent.author, &parent.request, &request);
            let item = item.filter(|item| item.row(rows).is_some() && !hidden.has_post(parent));
            post.details.reply_to_created = item.and_then(|_| given_id::among(rows, parent, &request.entries));
            posts::restriction_of(&request)
        } else {
            let reply = posts::find(rows, &post.post_id());
            reply.and_then(|(_, row)| posts::parent_restriction(rows, parent, &PostRow::decode(&row)?.extension))
        }
    }
}

/// Notes in a post what the quoted author has said to it, and returns whether the quoted post is shown.
fn add_consent(rows: &dyn Rows, post: &mut PostView, quoted: &PostView) -> bool {
    if post.details.federated.is_none() {
        return true;
    }
    let consent = consent::of_quote(rows, post, &quoted.post_id());

    if let Some((own, quoted)) = post.details.federated.as_mut().zip(quoted.details.federated.as_ref()) {
        match consent {
            Consent::Given => {}
            Consent::Pending => own.pending_quote = Some(quoted.uri.clone()),
            Consent::Presumed | Consent::Missing => own.unasked_quote = Some(quoted.uri.clone()),
        }
    }
    let is_shown = matches!(consent, Consent::Given | Consent::Presumed);
    if !is_shown {
        // Clients of 0.1.17 cannot decode a further state.
        post.details.quote = Some(Quote::from_parts(QuoteState::Unauthorized));
    }
    is_shown
}
