//! Mutants that break privacy (P12). Each alters the rows that a read sees, the account that it runs as, or its result.

use gaggle_base::error::Refusal;
use gaggle_base::id::{FeedId, UserId, VersionVector};
use gaggle_client::v2::{Collection, PostView, Query, QueryResponse, StreamEvent, StreamKind};
use gaggle_engine::dispatch::query::QueryRequest;
use gaggle_engine::replica::rows::{Rows, Table, Walk};
use gaggle_engine::social::timelines::streams;
use gaggle_engine::social::timelines::streams::{StreamStep, StreamSubscription};

use super::Mutant;
use super::world::World;

/// A bug in who gets a restricted post.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Leak {
    /// The stream of an account's posts delivers all that the account itself may read.
    StreamIgnoresAudience,
    /// Reads do not see blocks.
    IgnoresBlocks,
    /// Reads do not see locks, so a follow request counts as a follow.
    IgnoresLocks,
    /// Reads do not see unfollows and removals.
    StaleFollow,
    /// Every stream gets every delete.
    DeletesToEverybody,
    /// Reads ignore the extension of a post's row, which holds its audience.
    IgnoresAudiences,
    /// A reply always names its parent.
    NamesTheParent,
    /// A profile counts the posts that its owner may know of.
    CountsHiddenPosts,
    /// A count of replies includes restricted ones.
    CountsHiddenReplies,
    /// Notifications are read from another member's inbox.
    WrongInbox,
    /// Reads do not see approvals, so the followers of a locked account get nothing. This leaks nothing: it tests that hiding
    /// too much does not pass.
    IgnoresApprovals,
}

impl Leak {
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::StreamIgnoresAudience => "stream-ignores-audience",
            Self::IgnoresBlocks => "ignores-blocks",
            Self::IgnoresLocks => "ignores-locks",
            Self::StaleFollow => "stale-follow",
            Self::DeletesToEverybody => "deletes-to-everybody",
            Self::IgnoresAudiences => "ignores-audiences",
            Self::NamesTheParent => "names-the-parent",
            Self::CountsHiddenPosts => "counts-hidden-posts",
            Self::CountsHiddenReplies => "counts-hidden-replies",
            Self::WrongInbox => "wrong-inbox",
            Self::IgnoresApprovals => "ignores-approvals",
        }
    }
}

/// The rows as the reads of a mutant see them.
pub(crate) struct Leaky<'a> {
    rows: &'a dyn Rows,
    leak: Option<Leak>,
}

impl Leaky<'_> {
    /// The value of a row, or `None` if the mutant overlooks the row.
    fn seen<'v>(&self, table: Table, key: &[u8], value: &'v [u8]) -> Option<&'v [u8]> {
        /// A record's row ends with its value, and this is the encoding of "off".
        const OFF: u8 = 1;
        /// The start of an extension with an audience: two CBOR maps, each with its first tag.
        const AUDIENCE: [u8; 4] = [0xa1, 0, 0xa2, 0];
        let Some(leak) = self.leak else { return Some(value) };
        let is = |collection: Collection| {
            let at = if table == Table::Settings { size_of::<UserId>() } else { 0 };
            matches!(table, Table::Settings | Table::SettingsBySubject) && key.get(at) == Some(&(collection as u8))
        };
        if leak == Leak::IgnoresAudiences && table == Table::Posts {
            return Some(
                &value[..value.windows(AUDIENCE.len()).rposition(|bytes| bytes == AUDIENCE).unwrap_or(value.len())],
            );
        }
        let is_overlooked = (leak == Leak::IgnoresBlocks && is(Collection::Block))
            || (leak == Leak::IgnoresLocks && is(Collection::Locked))
            || (leak == Leak::IgnoresApprovals && is(Collection::FollowApproval))
            || (leak == Leak::StaleFollow && is(Collection::Follow) && value.last() == Some(&OFF));
        (!is_overlooked).then_some(value)
    }
}

impl Rows for Leaky<'_> {
    fn count(&self, table: Table) -> u64 {
        self.rows.count(table)
    }

    fn get(&self, table: Table, key: &[u8]) -> Option<Vec<u8>> {
        let mut value = self.rows.get(table, key)?;
        value.truncate(self.seen(table, key, &value)?.len());
        Some(value)
    }

    fn ascend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        let visit =
            &mut |key: &[u8], value: &[u8]| self.seen(table, key, value).map_or(Walk::On, |seen| visit(key, seen));
        self.rows.ascend(table, from, to, visit);
    }

    fn descend(&self, table: Table, from: &[u8], to: &[u8], visit: &mut dyn FnMut(&[u8], &[u8]) -> Walk) {
        let visit =
            &mut |key: &[u8], value: &[u8]| self.seen(table, key, value).map_or(Walk::On, |seen| visit(key, seen));
        self.rows.descend(table, from, to, visit);
    }
}

impl World {
    pub(crate) fn leak(&self) -> Option<Leak> {
        if let Some(Mutant::Leak(leak)) = self.options.mutant { Some(leak) } else { None }
    }

    fn leaky_rows<'a>(&self, rows: &'a dyn Rows) -> Leaky<'a> {
        Leaky { rows, leak: self.leak() }
    }

    /// Evaluates a query, as the run's mutant does.
    pub(crate) fn evaluate(&self, rows: &dyn Rows, request: &QueryRequest) -> Result<QueryResponse, Refusal> {
        let Some(leak) = self.leak() else { return request.evaluate(rows) };
        let members = &self.history.privacy.members;
        let mut request = request.clone();
        let instead = match (leak, &request.query) {
            (Leak::CountsHiddenPosts, Query::Profile(Some(name))) => members.get(name),
            (Leak::WrongInbox, Query::Notifications { .. }) => members.values().find(|other| **other != request.key),
            (_, _) => None,
        };
        request.key = instead.copied().unwrap_or(request.key);
        let mut response = request.evaluate(&self.leaky_rows(rows))?;
        if let QueryResponse::Posts { posts, .. } = &mut response {
            posts.iter_mut().for_each(|post| self.add_details(leak, post));
        }
        Ok(response)
    }

    fn add_details(&self, leak: Leak, post: &mut PostView) {
        let posts = &self.history.privacy.posts;
        let Some(known) = posts.get(&post.post_id()) else { return };
        if leak == Leak::NamesTheParent && known.intent.parent.is_some() {
            post.details.reply_to.clone_from(&known.intent.parent);
        }
        let has_hidden_reply = || known.replies.iter().any(|reply| posts[reply].intent.visibility.is_restricted());
        post.details.replies += u32::from(leak == Leak::CountsHiddenReplies && has_hidden_reply());
    }

    /// Advances streams, as the run's mutant does.
    pub(crate) fn advance_streams(
        &self,
        rows: &dyn Rows,
        from: &VersionVector,
        high_watermark: &VersionVector,
        streams: &[StreamSubscription],
    ) -> (Vec<StreamStep>, VersionVector) {
        let Some(leak) = self.leak() else { return streams::advance_streams(rows, from, high_watermark, streams) };
        let advance = |streams: &[_]| streams::advance_streams(&self.leaky_rows(rows), from, high_watermark, streams);
        let members = &self.history.privacy.members;
        let on_behalf_of = |user: UserId, stream: &StreamSubscription| {
            let mut stream = stream.clone();
            stream.user = user;
            stream.account = None;
            stream
        };
        let changed = |stream: &StreamSubscription| match (leak, &stream.kind) {
            (Leak::StreamIgnoresAudience, StreamKind::By(name)) => on_behalf_of(members[name], stream),
            (_, _) => stream.clone(),
        };
        let (mut steps, cursor) = advance(&streams.iter().map(changed).collect::<Vec<_>>());
        if let (Leak::DeletesToEverybody, Some(stream)) = (leak, streams.first()) {
            let everybody: Vec<_> = members.values().map(|user| on_behalf_of(*user, stream)).collect();
            for mut step in advance(&everybody).0 {
                step.events
                    .iter_mut()
                    .for_each(|events| events.retain(|event| matches!(event, StreamEvent::Deleted { .. })));
                add_events(&mut steps, stream.feed, step);
            }
        }
        (steps, cursor)
    }
}

/// Adds the events of `more` to the step of a stream.
fn add_events(steps: &mut Vec<StreamStep>, feed: FeedId, more: StreamStep) {
    let Some(extra) = more.events.as_ref().ok().filter(|events| !events.is_empty()) else { return };
    match steps.iter_mut().find(|step| step.feed == feed) {
        Some(step) => step.events.iter_mut().for_each(|events| events.extend_from_slice(extra)),
        None => steps.push(more),
    }
}
