//! What a post shows besides its text: the results of its poll, its quote policy, and its link preview. Like the other
//! counts, none of it depends on the viewer.

use crate::replica::rows::Rows;
use crate::social::counts::Counter;
use crate::social::model::collection::Collection;
use crate::social::model::poll::PollView;
use crate::social::model::post::PostId;
use crate::social::model::preview::LinkPreview;
use crate::social::model::quote::QuotePolicy;
use crate::social::model::record::{RecordKey, operator_id};
use crate::social::model::remote::RemoteTally;
use crate::social::tables::{records, remote};
use gaggle_base::id::UserId;

/// Whether the end of a post's poll has been recorded.
pub(crate) fn is_poll_closed(rows: &dyn Rows, post: &PostId) -> bool {
    records::has_owner(rows, Collection::PollEnd, &RecordKey::Post(post.clone()))
}

/// Counts the votes of active accounts for the current options.
pub(super) fn count_votes(rows: &dyn Rows, counter: &Counter<'_>, post: &PostId, view: &mut PollView) {
    let (voters, counts) = counter.votes(post, &view.poll);
    (view.voters, view.votes, view.closed) = (voters, counts.iter().sum(), is_poll_closed(rows, post));
    view.counts = (view.closed || !view.poll.hide_totals).then_some(counts);
    // Only the server of a remote poll knows all votes.
    let tally = remote::value(rows, post.author, Collection::RemoteTally, &RecordKey::Post(post.clone()));
    if let Some(RemoteTally { counts, voters }) =
        tally.get().filter(|tally: &RemoteTally| tally.counts.len() == view.poll.options.len())
    {
        (view.voters, view.votes) = (voters, counts.iter().fold(0, |sum, count| count.saturating_add(sum)));
        view.counts = Some(counts);
    }
}

/// Who may quote an unrestricted post: as its author set it later, or as the post says, or else by the author's setting.
pub(crate) fn quote_policy(rows: &dyn Rows, post: &PostId, written: Option<QuotePolicy>) -> QuotePolicy {
    let value = |collection, key| records::last(rows, post.author, collection, &key).map(|(_, row)| row.record.value);
    let setting = || {
        let preferences = value(Collection::Preferences, RecordKey::Own)?.into_text()?;
        let preferences: serde_json::Value = serde_json::from_str(preferences.as_str()).ok()?;
        serde_json::from_value::<QuotePolicy>(preferences.get("quote_policy")?.clone()).ok()
    };
    let changed = value(Collection::QuotePolicy, RecordKey::Post(post.clone())).and_then(|value| value.get());
    changed.or(written).or_else(setting).unwrap_or_default()
}

/// Whether the author of a quoted post has withdrawn it from a quote.
pub(super) fn is_revoked(rows: &dyn Rows, quoted_author: UserId, quote: PostId) -> bool {
    records::last(rows, quoted_author, Collection::QuoteRevocation, &RecordKey::Post(quote))
        .is_some_and(|(_, row)| row.is_on())
}

/// The preview that was fetched for a post, unless an edit has changed its link since.
pub(crate) fn link_preview(rows: &dyn Rows, post: &PostId, link: &str) -> Option<LinkPreview> {
    let (_, row) = records::last(rows, operator_id(), Collection::LinkPreview, &RecordKey::Post(post.clone()))?;
    row.record.value.get::<LinkPreview>().filter(|preview| preview.url == link)
}
