//! The retention of what other servers send. They keep their posts, so only those that concern a local user must stay.
//!
//! A pass visits the [erasable](crate::replica::erasure) requests in the order of each log, and so by their arrival.
//!
//! Deletes, and activities that were undone or repeated, expire like posts, but stay for at least eight days, while
//! their server may retry. Of an ended follow or block, the last write stays, because it supersedes the exclusions that
//! private posts name.

#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use super::arrivals::{Arrivals, is_marker};
use super::{accounts, history};
use crate::replica::erasure::{self, Request};
use crate::replica::keys::Timestamp;
use crate::replica::payload::{Carrier, Payload as _};
use crate::replica::request_age;
use crate::replica::requests::RequestRow;
use crate::replica::rows::{Rows, Walk};
use crate::social::tables::calendar;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::topic::Topic;
use crate::social::tables::view::View;
use crate::social::tables::{names, records, remote};
use gaggle_base::id::{EntryId, RequestId, Seq, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::activity_id;
use gaggle_protocol::model::cluster::calendar::Calendar;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{Record, RecordKey, Value};

/// The request id of the deletes with which version 11 expired posts. Such a post is stored again under a new id, which
/// follows from that delete. So those stay.
pub(crate) const OLD_EXPIRY: &str = "remote-expired";

/// Decides what is no longer needed.
pub(crate) struct Expiry<'a> {
    view: View<'a>,
    calendar: Calendar,
    /// Content that arrived before this time may expire.
    before: Wall,
    /// A delete or an undo that arrived after this time stays, because its server may still retry the original
    /// activity.
    retried_since: Wall,
}

impl<'a> Expiry<'a> {
    pub(crate) fn new(view: View<'a>, before: Wall, now: Wall) -> Self {
        Self { view, calendar: calendar::load(view.rows), before, retried_since: before.min(request_age::horizon(now)) }
    }

    /// What expires among the next requests, and where to continue. It skips the entries in `visited`, and adds to those.
    pub(crate) fn step(
        &self,
        mut from: Option<EntryId>,
        visited: &mut VersionVector,
    ) -> (BTreeSet<Request>, Option<EntryId>) {
        let rows = self.view.rows;
        let mut expired = BTreeSet::new();
        for _ in 0..limits::REMOTE_POSTS_SCANNED {
            let Some((entry, requests)) = erasure::next(rows, from) else { return (expired, None) };
            if entry.seq <= visited.get(entry.origin) {
                from = Some(EntryId { seq: visited.get(entry.origin).next(), ..entry });
                continue;
            }
            let mut is_new = true;
            for (user, id) in requests {
                let row = RequestRow::<Payload>::get(rows, user, &id);
                let is_recent = |one: &Carrier| one.id() == entry && !self.is_before(one.hlc, self.before);
                is_new &= row.iter().flat_map(RequestRow::carriers).any(is_recent);
                if let Some(row) = row.filter(|_| is_foreign(rows, user)) {
                    expired.extend(self.expiring_with(user, id, row));
                }
            }
            if !is_new {
                visited.raise(entry.origin, entry.seq);
            }
            // After a new entry, the rest of its log is newer still.
            from = Some(EntryId { seq: if is_new { Seq(u64::MAX) } else { entry.seq.next() }, ..entry });
        }
        (expired, from)
    }

    fn is_before(&self, at: Hlc, limit: Wall) -> bool {
        self.calendar.date(at) < limit
    }

    /// The requests that expire together with this one, or none if it stays.
    fn expiring_with(&self, user: UserId, id: RequestId, row: RequestRow<Payload>) -> Vec<Request> {
        let rows = self.view.rows;
        let post = PostId { author: user, request: id.clone() };
        let (ids, limit) = match row.with_payload(rows, user).payload {
            Some(Payload::Record(record)) => self.of_record(user, id, &record),
            Some(Payload::Register(_)) => {
                let profile = accounts::unneeded_profile(rows, user).filter(|_| id == activity_id::registration());
                (profile.map_or(Vec::new(), |ids| [ids, vec![id]].concat()), self.before)
            }
            Some(_) | None => self.of_post(&post),
        };
        let can_go = |id: &RequestId| {
            RequestRow::<Payload>::get(rows, user, id).is_some_and(|row| {
                Payload::is_erasable(id, row.kind, &row.subject)
                    && row.carriers().all(|entry| self.is_before(entry.hlc, limit))
            })
        };
        if ids.iter().all(can_go) { ids.into_iter().map(|id| (user, id)).collect() } else { Vec::new() }
    }

    /// A post and its parts, and the time before which all must be written.
    fn of_post(&self, post: &PostId) -> (Vec<RequestId>, Wall) {
        let rows = self.view.rows;
        let stays = (Vec::new(), self.before);
        let Some((_, row)) = posts::find(rows, post) else {
            let is_plain =
                |row: RequestRow<Payload>| row.revisions.iter().all(|one| one.request.as_str() != OLD_EXPIRY);
            let expires = posts::request(rows, post).is_some_and(is_plain) && !self.has_replies(post);
            return if expires { (vec![post.request.clone()], self.retried_since) } else { stays };
        };
        let is_needed = |row: PostRow<'_>| {
            !row.extension.is_remote()
                || row.extension.federated.as_ref().and_then(|one| one.fetched) >= Some(self.before)
                || concerns_local_account(rows, &row)
        };
        if PostRow::decode(&row).is_none_or(is_needed) || self.has_replies(post) || self.is_touched(post) {
            return stays;
        }
        let parts = remote::parts_of(rows, post).into_iter();
        let parts = parts.flat_map(|key| write_ids(rows, post.author, Collection::RemotePart, &RecordKey::Id(key)));
        (parts.chain([post.request.clone()]).collect(), self.before)
    }

    /// The requests that expire with a write of a record, and the time before which all must be written.
    fn of_record(&self, user: UserId, id: RequestId, record: &Record) -> (Vec<RequestId>, Wall) {
        let Record { collection, key, .. } = record;
        let rows = self.view.rows;
        let stays = (Vec::new(), self.before);
        let Some((_, last)) = records::last(rows, user, *collection, key) else { return stays };
        let is_overwritten = last.cause.request != id;
        match (collection, key) {
            (_, RecordKey::Post(post)) if is_gone(rows, post) => (vec![id], self.before),
            (Collection::Like | Collection::Boost | Collection::Follow | Collection::Block, _) => {
                let is_old = |at: Timestamp| self.is_before(at.hlc, self.retried_since);
                (history::unneeded(rows, user, record, is_old), self.retried_since)
            }
            (Collection::FollowActivity, RecordKey::Account(own)) if *own == user => {
                if is_marker_needed(rows, user, &id) { stays } else { (vec![id], self.retried_since) }
            }
            // A rejection may have to name an earlier follow.
            (Collection::FollowActivity, _) if is_overwritten => (vec![id], self.retried_since),
            // The parts of a profile are stored before their account, which may not follow.
            (Collection::RemotePart, _) if last.record.value == Value::Off || !names::is_remote(rows, user) => {
                (write_ids(rows, user, *collection, key), self.before)
            }
            (Collection::Locked | Collection::Vote, _) => stays,
            (_, _) if is_overwritten => (vec![id], self.before),
            (_, _) => stays,
        }
    }

    /// Whether a thread needs the post to stay connected. So threads expire from their leaves.
    fn has_replies(&self, post: &PostId) -> bool {
        let replies = [Topic::RepliesTo(post.clone()), Topic::DeletedReplies(post.clone())].map(Source::all);
        Merged::new(self.view, &replies, None).next().is_some()
    }

    /// Whether its author has pinned a post, any account has boosted it recently, or a local account has marked it,
    /// voted in it, quoted it or scheduled a reply. A post that moderators have removed stays too, so that they can
    /// restore it.
    fn is_touched(&self, post: &PostId) -> bool {
        use Collection::{Bookmark, Boost, Like, Pin, Remove, Vote};
        let rows = self.view.rows;
        let key = RecordKey::Post(post.clone());
        let is_local = |user: UserId| !names::is_remote(rows, user);
        let is_marked = |collection| {
            let is_new = |(at, _): (Timestamp, _)| !self.is_before(at.hlc, self.before);
            let mut found = false;
            records::each_owner(rows, collection, &key, &mut |owner| {
                found = collection == Pin
                    || is_local(owner)
                    || (collection == Boost && records::last(rows, owner, Boost, &key).is_some_and(is_new));
                if found { Walk::Stop } else { Walk::On }
            });
            found
        };
        [Like, Bookmark, Boost, Vote, Pin, Remove].into_iter().any(is_marked)
            || accounts::is_post_held(rows, post)
            || Merged::new(self.view, &[Source::all(Topic::QuotesOf(post.clone()))], None)
                .any(|item| is_local(item.user))
    }
}

fn write_ids(rows: &dyn Rows, owner: UserId, collection: Collection, key: &RecordKey) -> Vec<RequestId> {
    let writes = records::newest_writes(rows, owner, &key.subject(collection), usize::MAX);
    writes.into_iter().map(|(_, row)| row.cause.request).collect()
}

/// Whether a post is deleted or has expired. A local post whose request is missing may be damage that a repair will mend.
fn is_gone(rows: &dyn Rows, post: &PostId) -> bool {
    posts::find(rows, post).is_none() && (names::is_remote(rows, post.author) || posts::request(rows, post).is_some())
}

/// Whether a marker is the latest of its kind, and undoes or explains a write of a toggle.
fn is_marker_needed(rows: &dyn Rows, user: UserId, id: &RequestId) -> bool {
    activity_id::parse(id).is_some_and(|(purpose, key)| {
        let arrivals = Arrivals::load(rows, user, key);
        arrivals.of(purpose).last().is_some_and(|(last, _)| last == id) && !arrivals.subjects().all(is_marker)
    })
}

/// Whether an account is a remote one, or has expired.
fn is_foreign(rows: &dyn Rows, user: UserId) -> bool {
    names::registration(rows, user).is_none_or(|(_, row)| row.is_remote())
}

/// Whether a post mentions, addresses, replies to or quotes a local account.
fn concerns_local_account(rows: &dyn Rows, post: &PostRow<'_>) -> bool {
    let authors = post.reply_to.iter().chain(&post.extension.quote).map(|other| &other.author);
    let mentions = post.extension.federated.iter().flat_map(|federated| &federated.mentions);
    authors.chain(mentions).any(|user| !names::is_remote(rows, *user))
}
