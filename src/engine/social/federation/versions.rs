//! Decides whether a version of a remote post replaces the stored one.
//!
//! Versions are ordered by their server's date, and one without a date comes first. Some servers date their edits in whole
//! seconds, and some not at all. Among equal dates, the `Update` that arrives last wins, unless it is a repeat.

#[cfg(test)]
mod tests;

use crate::replica::requests::RequestRow;
use crate::replica::rows::Rows;
use crate::social::dates;
use crate::social::tables::{posts, records, remote};
use gaggle_base::id::{RequestId, UserId};
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_protocol::model::activity_id::Purpose;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Arrival, RemoteDraft};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::poll::Poll;
use gaggle_protocol::model::posts::post::{Change, Post, PostId, Presentation};
use gaggle_protocol::model::record::{RecordKey, key_of};
use gaggle_protocol::model::remote::{RemoteContent, RemotePost, fetch_may_predate};
use gaggle_protocol::model::requests::credentials::derived_id;
use gaggle_protocol::model::tagged;

/// A version that has arrived, and the rows that it is compared with.
#[derive(Clone, Copy)]
pub(crate) struct Incoming<'a> {
    pub(crate) rows: &'a dyn Rows,
    pub(crate) post: &'a PostId,
    pub(crate) draft: &'a RemoteDraft,
}

impl Incoming<'_> {
    /// What to store as an edit, if this version replaces the stored one.
    pub(crate) fn successor_of(self, stored: &RemotePost) -> Option<RemotePost> {
        let own = &self.draft.post;
        if own.updated > stored.updated {
            return Some(own.clone());
        }
        let is_update = matches!(self.draft.state, Some((_, Arrival::Update)));
        if !is_update || self.is_older_than(stored) || self.is_repeat() {
            return None;
        }
        // Before version 14 an edit names no activity, and needs a later date to win.
        let updated = if own.update.is_some() { stored.updated } else { Some(Wall(micros(stored) + 1)) };
        Some(RemotePost { updated, ..own.clone() })
    }

    /// Whether its date is earlier, by more than the microseconds that [`Self::successor_of`] may have added.
    pub(crate) fn is_older_than(self, stored: &RemotePost) -> bool {
        micros(stored).saturating_sub(micros(&self.draft.post)) > limits::WIDE_EDITS_MAX as u64
    }

    /// Whether it may come from a [cache](fetch_may_predate) that is older than the post's record in this collection.
    pub(crate) fn may_predate(self, collection: Collection, now: Wall) -> bool {
        let version = || remote::federated(self.rows, self.post)?.remote;
        let record = || records::last(self.rows, self.post.author, collection, &RecordKey::Post(self.post.clone()));
        matches!(self.draft.state, Some((_, Arrival::Fetch)))
            && version().is_some_and(|stored| self.draft.post.updated <= stored.updated)
            && record().is_some_and(|(at, _)| fetch_may_predate(dates::of(self.rows, at.hlc), now))
    }

    /// The request id of its edit. Every host derives the same, so a retry counts at its first arrival.
    pub(crate) fn edit_id(self) -> RequestId {
        let own = &self.draft.post;
        let fingerprint = self.fingerprint(Version::of_draft(self.draft));
        derived_id("edit", key_of(tagged::encode(&(own.key, own.updated, self.distinguishing_update(), fingerprint))))
    }

    /// The request id that records an `Update` without an effect. Its retry would otherwise undo a later edit.
    pub(crate) fn marker_id(self) -> Option<RequestId> {
        self.distinguishing_update().map(|_| Purpose::Activity.id(key_of(self.edit_id().as_str())))
    }

    /// The activity, if only that distinguishes a return to an earlier text from a retry. It does not for a poll, whose
    /// counts arrive in ever new activities with the text of their time.
    fn distinguishing_update(self) -> Option<UserId> {
        self.draft.post.update.filter(|_| self.draft.post.updated.is_none() && self.draft.poll.is_none())
    }

    /// Whether it shows what the post shows now, or is the retry of an earlier version.
    fn is_repeat(self) -> bool {
        if self.marker_id().is_some_and(|id| RequestRow::<Payload>::get(self.rows, self.post.author, &id).is_some()) {
            return true;
        }
        let Some(row) = posts::request(self.rows, self.post) else { return false };
        let row = row.with_payload(self.rows, self.post.author);
        let (Some(Payload::Post(first)), Some(Payload::Post(current))) = (&row.payload, row.effect()) else {
            return false;
        };
        let edits = row.revisions.iter().filter_map(|known| Version::of_edit(&known.change));
        let earlier = edits.chain(Version::of_post(first)).filter(|version| {
            version.remote.updated >= self.draft.post.updated
                && self.distinguishing_update().is_none_or(|update| version.remote.update == Some(update))
        });
        let own = self.fingerprint(Version::of_draft(self.draft));
        Version::of_post(&current).into_iter().chain(earlier).any(|version| self.fingerprint(version) == own)
    }

    /// The hash of what must differ between a version and this one for an edit.
    ///
    /// Servers also send an update without a date if only counts have changed. They may then render the post differently
    /// and sign the URLs of its files again, so only what a reader sees is compared.
    fn fingerprint(self, version: Version<'_>) -> UserId {
        let content: RemoteContent =
            remote::assemble(self.rows, self.post.author, &version.remote.body).unwrap_or_default();
        let mut bytes = if self.draft.post.updated.is_some() {
            tagged::encode(&content)
        } else {
            let files = content.media.iter().map(|file| (file.url.split('?').next(), &file.blurhash));
            tagged::encode(&(Vec::from_iter(content.texts()), Vec::from_iter(files)))
        };
        let options = Vec::from_iter(version.poll.into_iter().flat_map(|poll| &poll.options));
        bytes.extend(tagged::encode(&(version.presentation, options)));
        key_of(bytes)
    }
}

fn micros(post: &RemotePost) -> u64 {
    post.updated.map_or(0, |date| date.0)
}

/// What a draft, a stored post and a stored edit have in common.
#[derive(Clone, Copy)]
struct Version<'a> {
    remote: &'a RemotePost,
    presentation: Option<&'a Presentation>,
    poll: Option<&'a Poll>,
}

impl<'a> Version<'a> {
    fn of_draft(draft: &'a RemoteDraft) -> Self {
        let poll = draft.poll.as_ref().map(|(poll, ..)| poll);
        Self { remote: &draft.post, presentation: Some(&draft.presentation), poll }
    }

    fn of_post(post: &'a Post) -> Option<Self> {
        let remote = post.extension.federated.as_ref()?.remote.as_ref()?;
        Some(Self { remote, presentation: post.presentation.as_deref(), poll: post.extension.poll.as_deref() })
    }

    fn of_edit(change: &'a Change) -> Option<Self> {
        let remote = change.federated.as_ref()?.remote.as_ref()?;
        Some(Self { remote, presentation: change.presentation.as_deref(), poll: change.poll.as_deref() })
    }
}
