//! Applies the interaction policies of posts, and finds out whether a quote has its approval.

use crate::replica::rows::Rows;
use crate::social::tables::follows::Follows;
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::view::View;
use crate::social::tables::{names, records, remote};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::consent::{Group, Interaction, InteractionRule, Stamps};
use gaggle_protocol::model::posts::post::{PostId, Visibility};
use gaggle_protocol::model::posts::quote::QuotePolicy;
use gaggle_protocol::model::posts::reply_policy::{ReplyBarrier, ReplyPolicy};
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::response::PostView;

fn rule(rows: &dyn Rows, post: &PostId, interaction: Interaction) -> Option<InteractionRule> {
    let own = (interaction == Interaction::Reply).then(|| own_reply_policy(rows, post)).flatten();
    let own =
        own.map(|policy| InteractionRule { interaction, automatic: policy.groups().to_vec(), manual: Vec::new() });
    own.or_else(|| remote::state(rows, post).rules.into_iter().find(|rule| rule.interaction == interaction))
}

/// The limit on the replies to a local post.
pub(super) fn own_reply_policy(rows: &dyn Rows, post: &PostId) -> Option<ReplyPolicy> {
    let (_, row) = records::last(rows, post.author, Collection::ReplyPolicy, &RecordKey::Post(post.clone()))?;
    row.record.value.get::<ReplyPolicy>()?.limit()
}

/// Who may reply to a remote post with these rules without approval, unless everybody may.
pub(super) fn reply_policy_in(rules: &[InteractionRule]) -> Option<ReplyPolicy> {
    ReplyPolicy::of(&rules.iter().find(|rule| rule.interaction == Interaction::Reply)?.automatic).limit()
}

fn includes(rows: &dyn Rows, groups: &[Group], author: UserId, user: UserId) -> bool {
    let follows = |one, other| Follows::new(View::of_all(rows)).is_following(one, other);
    groups.iter().any(|group| match group {
        Group::Everybody => true,
        Group::Followers => follows(user, author),
        Group::Followed => follows(author, user),
        Group::Account(named) => *named == user,
    })
}

/// Whether an account may interact with a post, at once or with approval.
pub(crate) fn allows(rows: &dyn Rows, post: &PostId, interaction: Interaction, user: UserId) -> bool {
    barrier(rows, post, interaction, user) != Some(ReplyBarrier::Denied)
}

/// What keeps an account from simply interacting with a post.
pub(super) fn barrier(rows: &dyn Rows, post: &PostId, interaction: Interaction, user: UserId) -> Option<ReplyBarrier> {
    let rule = rule(rows, post, interaction).filter(|_| user != post.author)?;
    if includes(rows, &rule.automatic, post.author, user)
        || (interaction == Interaction::Reply && is_addressed(rows, post, user))
    {
        return None;
    }
    Some(if includes(rows, &rule.manual, post.author, user) { ReplyBarrier::Approval } else { ReplyBarrier::Denied })
}

/// Whether a post mentions an account or replies to it. That account may always reply.
fn is_addressed(rows: &dyn Rows, post: &PostId, user: UserId) -> bool {
    let Some((_, row)) = posts::find(rows, post) else { return false };
    let Some(PostRow { text, reply_to, extension, .. }) = PostRow::decode(&row) else { return false };
    let is_named_here = || match &extension.restriction {
        Some(restriction) => restriction.named().any(|named| named == user),
        None => {
            let mut mentions = extension.written(text).mentions().take(limits::POST_TOPICS_MAX);
            mentions.any(|name| names::resolve_name(rows, name) == Some(user))
        }
    };
    reply_to.is_some_and(|parent| parent.author == user)
        || extension.federated.as_ref().is_some_and(|one| one.mentions.contains(&user))
        || (!extension.is_remote() && is_named_here())
}

/// Whether a post's server knows requests to quote it. GoToSocial does not, and its error 500 would delay all that the
/// sender delivers there.
pub(crate) fn takes_quote_requests(rows: &dyn Rows, post: &PostId) -> bool {
    rule(rows, post, Interaction::Quote).is_some()
}

/// The widest of our policies that a remote post's rule for quotes covers, if it has one.
pub(super) fn quote_policy(rows: &dyn Rows, post: &PostId) -> Option<QuotePolicy> {
    let groups = rule(rows, post, Interaction::Quote).map(|rule| [rule.automatic, rule.manual].concat())?;
    let policies = [(Group::Everybody, QuotePolicy::Public), (Group::Followers, QuotePolicy::Followers)];
    Some(
        policies
            .into_iter()
            .find(|(group, _)| groups.contains(group))
            .map_or(QuotePolicy::Nobody, |(_, policy)| policy),
    )
}

/// Where a quote stands with the quoted author.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Consent {
    Given,
    /// The author has got a request, and has not approved it yet.
    Pending,
    /// The author was not asked, but has a policy that approves it.
    Presumed,
    /// The author was not asked, and approves quotes only by hand.
    Missing,
}

/// The consent to a quote. Admission has checked the quotes of local posts.
pub(super) fn of_quote(rows: &dyn Rows, quote: &PostView, quoted: &PostId) -> Consent {
    if quote.details.user == quoted.author || !names::is_remote(rows, quoted.author) {
        return Consent::Given;
    }
    let stamps = remote::value(rows, quoted.author, Collection::Stamps, &RecordKey::Post(quote.post_id()));
    if stamps.get::<Stamps>().is_some_and(|stamps| stamps.quote.is_some()) {
        return Consent::Given;
    }

    let rule = rule(rows, quoted, Interaction::Quote);
    if let Some(content) = quote.details.remote() {
        // Between two servers without FEP-044f, no stamp will ever come.
        let needs_stamp = content.asks_consent.is_some_and(|asks| asks || rule.is_some());
        return if needs_stamp { Consent::Pending } else { Consent::Given };
    }
    let Some(rule) = rule else { return Consent::Given };
    // A policy that has become stricter approves nothing. A quote that needs no stamp was checked when it was written.
    let is_automatic = includes(rows, &rule.automatic, quoted.author, quote.details.user)
        || (rule.manual.is_empty() && !is_restricted_elsewhere(rows, quote));
    match (could_read(rows, quoted.author, quote), is_automatic) {
        (true, true) => Consent::Given,
        (true, false) => Consent::Pending,
        (false, true) => Consent::Presumed,
        (false, false) => Consent::Missing,
    }
}

/// Whether a post is restricted, and may have readers at other servers.
fn is_restricted_elsewhere(rows: &dyn Rows, post: &PostView) -> bool {
    post.details.restriction.as_ref().is_some_and(|restriction| {
        restriction.visibility == Visibility::Private || restriction.named().any(|user| names::is_remote(rows, user))
    })
}

/// Whether a post was meant for an account when it was written. A request shows the quote, so no other account gets one.
fn could_read(rows: &dyn Rows, user: UserId, post: &PostView) -> bool {
    let Some(restriction) = &post.details.restriction else { return true };
    let followed_since = Follows::new(View::of_all(rows)).since(user, post.details.user);
    restriction.named().any(|named| named == user)
        || (restriction.visibility == Visibility::Private
            && followed_since.is_some_and(|since| since.hlc < post.details.created))
}

/// The quote that a remote account has approved with this stamp.
pub(crate) fn quote_with_stamp(view: View<'_>, user: UserId, uri: &str) -> Option<PostId> {
    if remote::post_by_uri(view.rows, uri).is_some() {
        return None;
    }
    let next = |after: Option<&RecordKey>| view.next_key(user, Collection::Stamps, after);
    let mut keys = std::iter::successors(next(None), |last| next(Some(last))).take(limits::SUBJECTS_MAX);
    let has_it = |key: &RecordKey| {
        view.value(user, Collection::Stamps, key)
            .get::<Stamps>()
            .is_some_and(|stamps| stamps.quote.as_deref() == Some(uri))
    };
    if let RecordKey::Post(quote) = keys.find(has_it)? { Some(quote) } else { None }
}
