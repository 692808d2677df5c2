//! What a post shows besides its text: the results of its poll, its quote policy, and its link preview. Like the other
//! counts, none of it depends on the viewer.

use super::consent;
use crate::replica::rows::Rows;
use crate::social::counts::Counter;
use crate::social::tables::records;
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_base::time::Wall;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::poll::{PollView, Vote};
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::posts::preview::LinkPreview;
use gaggle_protocol::model::posts::quote::QuotePolicy;
use gaggle_protocol::model::record::{RecordKey, key_of, operator_id};
use gaggle_protocol::model::remote::RemoteMedia;
use gaggle_protocol::model::remote::RemoteTally;
use gaggle_protocol::model::users::preferences::Preferences;

/// Whether the end of a post's poll has been recorded.
pub(crate) fn is_poll_closed(rows: &dyn Rows, post: &PostId) -> bool {
    records::has_owner(rows, Collection::PollEnd, &RecordKey::Post(post.clone()))
}

/// When the server of a remote poll has closed it, if that is earlier than its post says.
pub(crate) fn early_end(rows: &dyn Rows, post: &PostId) -> Option<Wall> {
    let (_, row) = records::last(rows, post.author, Collection::RemoteTally, &RecordKey::Post(post.clone()))?;
    row.record.value.get::<RemoteTally>()?.ends
}

/// Counts the votes of active accounts for the current options.
pub(super) fn count_votes(rows: &dyn Rows, counter: &Counter<'_>, post: &PostId, view: &mut PollView) {
    let (voters, counts) = counter.votes(post, &view.poll);
    view.voters = voters;
    view.votes = counts.iter().sum();
    view.closed = is_poll_closed(rows, post);
    view.counts = (view.closed || !view.poll.hide_totals).then_some(counts);
    if let Some(RemoteTally { counts, voters, ends }) = remote_tally(rows, post, view) {
        view.ends = ends.map_or(view.ends, |early| early.min(view.ends));
        view.voters = voters;
        view.votes = counts.iter().fold(0, |sum, count| count.saturating_add(sum));
        view.counts = Some(counts);
    }
}

/// The results of a remote poll: those that its server has last reported, and the local votes since.
fn remote_tally(rows: &dyn Rows, post: &PostId, view: &PollView) -> Option<RemoteTally> {
    let key = RecordKey::Post(post.clone());
    let (reported, row) = records::last(rows, post.author, Collection::RemoteTally, &key)?;
    let mut tally =
        row.record.value.get::<RemoteTally>().filter(|tally| tally.counts.len() == view.poll.options.len())?;
    let writes = records::owners(rows, &[Collection::Vote], &key)
        .into_iter()
        .filter_map(|voter| records::last(rows, voter, Collection::Vote, &key));
    let later = writes.filter(|(at, _)| *at > reported).filter_map(|(_, row)| row.record.value.get::<Vote>());
    for vote in later.filter(|vote| vote.poll == view.poll.fingerprint()) {
        tally.voters = tally.voters.saturating_add(1);
        for choice in vote.choices {
            if let Some(count) = tally.counts.get_mut(to_usize(choice)) {
                *count = count.saturating_add(1);
            }
        }
    }
    Some(tally)
}

/// Who may quote an unrestricted post: as its author set it later, or as the post says, or else by the author's first default.
pub(crate) fn quote_policy(rows: &dyn Rows, post: &PostId, written: Option<QuotePolicy>) -> QuotePolicy {
    let value = |collection, key| records::last(rows, post.author, collection, &key).map(|(_, row)| row.record.value);
    let setting = || {
        let preferences = value(Collection::Preferences, RecordKey::Own)?.into_text()?;
        Some(Preferences::parse(preferences.as_str()).stored_quote_policy())
    };
    let changed = value(Collection::QuotePolicy, RecordKey::Post(post.clone())).and_then(|value| value.get());
    changed.or(written).or_else(|| consent::quote_policy(rows, post)).or_else(setting).unwrap_or_default()
}

/// Whether the author of a quoted post has withdrawn it from a quote.
pub(super) fn is_revoked(rows: &dyn Rows, quoted_author: UserId, quote: PostId) -> bool {
    records::last(rows, quoted_author, Collection::QuoteRevocation, &RecordKey::Post(quote))
        .is_some_and(|(_, row)| row.is_on())
}

/// Marks those videos of a remote post that a job has found to be animations.
pub(super) fn mark_loops(rows: &dyn Rows, post: &PostId, media: &mut [RemoteMedia]) {
    for video in media.iter_mut().filter(|one| one.kind == "video") {
        let stored = records::last(rows, operator_id(), Collection::Loops, &RecordKey::Post(post.clone()));
        let loops: Vec<UserId> = stored.and_then(|(_, row)| row.record.value.get()).unwrap_or_default();
        if loops.contains(&key_of(&video.url)) {
            "gifv".clone_into(&mut video.kind);
        }
    }
}

/// The preview that was fetched for a post, unless an edit has changed its link since.
pub(crate) fn link_preview(rows: &dyn Rows, post: &PostId, link: &str) -> Option<LinkPreview> {
    let (_, row) = records::last(rows, operator_id(), Collection::LinkPreview, &RecordKey::Post(post.clone()))?;
    row.record.value.get::<LinkPreview>().filter(|preview| preview.url == link)
}
