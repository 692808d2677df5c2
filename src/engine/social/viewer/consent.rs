//! Applies the interaction policies of remote posts, and finds out whether a quote has its approval.

use crate::replica::rows::Rows;
use crate::social::tables::follows::Follows;
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::view::View;
use crate::social::tables::{names, remote};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::consent::{Group, Interaction, InteractionRule, Stamps};
use gaggle_protocol::model::posts::post::{Audience, PostId, Visibility};
use gaggle_protocol::model::posts::quote::QuotePolicy;
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::requests::response::PostView;

fn rule(rows: &dyn Rows, post: &PostId, interaction: Interaction) -> Option<InteractionRule> {
    remote::state(rows, post).rules.into_iter().find(|rule| rule.interaction == interaction)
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

/// Whether a local account may interact with a post, at once or with approval. An account that the post mentions or
/// replies to may always reply.
pub(crate) fn allows(rows: &dyn Rows, post: &PostId, interaction: Interaction, user: UserId) -> bool {
    let addresses = |row: PostRow<'_>| {
        row.reply_to.is_some_and(|parent| parent.author == user)
            || row.extension.federated.is_some_and(|one| one.mentions.contains(&user))
    };
    let is_addressed = || posts::find(rows, post).is_some_and(|(_, row)| PostRow::decode(&row).is_some_and(addresses));
    rule(rows, post, interaction).is_none_or(|rule| {
        includes(rows, &[rule.automatic, rule.manual].concat(), post.author, user)
            || (interaction == Interaction::Reply && is_addressed())
    })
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

/// Whether a quote of a remote post needs a stamp, and has none. Admission has checked the quotes of local posts.
pub(super) fn is_pending(rows: &dyn Rows, quote: &PostView, quoted: &PostId) -> bool {
    if quote.details.user == quoted.author || !names::is_remote(rows, quoted.author) {
        return false;
    }
    let rule = rule(rows, quoted, Interaction::Quote);
    let is_read_elsewhere = |audience: &Audience| {
        audience.visibility == Visibility::Private || audience.named().any(|user| names::is_remote(rows, user))
    };
    let needs_stamp = match quote.details.remote() {
        // Between two servers without FEP-044f, no stamp will ever come.
        Some(content) => content.asks_consent.is_some_and(|asks| asks || rule.is_some()),
        // The request for a stamp shows the quote, so it goes only to an author who may read that. It may never be sent.
        None if quote.details.audience.as_ref().is_some_and(is_read_elsewhere) => rule.is_some(),
        None => rule.is_some_and(|rule| {
            !rule.manual.is_empty() && !includes(rows, &rule.automatic, quoted.author, quote.details.user)
        }),
    };
    let stamps =
        || remote::value(rows, quoted.author, Collection::Stamps, &RecordKey::Post(quote.post_id())).get::<Stamps>();
    needs_stamp && stamps().is_none_or(|stamps| stamps.quote.is_none())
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
