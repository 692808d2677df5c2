//! The table of posts, and the indexes of posts and their revisions.

use serde::Deserialize;

use crate::replica::digest::Digested;
use crate::replica::keys::{self, Timestamp};
use crate::replica::payload::{Carrier, Carriers, Cause, KnownRevision};
use crate::replica::requests::RequestRow;
use crate::replica::rows::{self, Rows, RowsMut, Table};
use crate::social::tables::topic::{Topic, TopicRow};
use gaggle_base::convert;
use gaggle_base::id::{Hashtag, PostText, RequestId, UserId};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::payload::{Kind, Payload};
use gaggle_protocol::model::posts::poll::Poll;
use gaggle_protocol::model::posts::post::{Audience, Change, Post, PostExtension, PostId, Presentation, Restriction};
use gaggle_protocol::model::remote::Federated;
use gaggle_protocol::model::tagged;
use gaggle_protocol::model::text::Part;

/// The prefix in Meta of the aliases; the timestamp of a retry follows. No other key of Meta starts with it.
const ALIAS: &[u8] = b"a";
/// The key in Meta of the number of restricted posts.
const RESTRICTED: &[u8] = b"restricted";
/// The keys in Meta of the numbers of unrestricted and restricted remote posts.
const REMOTE: [&[u8]; 2] = [b"remote", b"remote restricted"];

/// A row of Posts: the version 1 fields, followed by the extension if it has a field.
pub(crate) struct PostRow<'a> {
    pub(crate) cause: Cause,
    /// It was validated when it was written, and is not validated again.
    pub(crate) text: &'a str,
    pub(crate) reply_to: Option<PostId>,
    pub(crate) presentation: Option<Box<Presentation>>,
    pub(crate) extension: PostExtension,
}

impl<'a> PostRow<'a> {
    pub(crate) fn decode(row: &'a [u8]) -> Option<Self> {
        #[derive(Deserialize)]
        struct Fields<'a>(Cause, &'a str, Option<PostId>, Option<Box<Presentation>>);
        let (Fields(cause, text, reply_to, presentation), rest) = postcard::take_from_bytes(row).ok()?;
        let extension = if rest.is_empty() { PostExtension::default() } else { tagged::decode(rest).ok()? };
        Some(Self { cause, text, reply_to, presentation, extension })
    }

    /// The bytes of the text and the content warning in a row. This is much cheaper than [`Self::decode`].
    pub(crate) fn texts(row: &'a [u8]) -> Option<[&'a [u8]; 2]> {
        type Start<'a> = ((Carriers, &'a [u8], bool), &'a [u8], Option<(UserId, &'a [u8])>, Option<Option<&'a [u8]>>);
        let (_, text, _, warning) = rows::decode_first::<Start<'_>>(row)?;
        Some([text, warning.flatten().unwrap_or_default()])
    }

    pub(crate) fn audience(&self) -> Audience {
        Audience::of(&self.extension, self.presentation.as_deref())
    }

    /// Whether it is a remote reply that still waits for its parent.
    pub(crate) fn is_orphan(&self) -> bool {
        self.reply_to.is_none() && self.extension.federated.as_ref().is_some_and(|one| one.missing_parent().is_some())
    }

    pub(crate) fn into_post(self) -> Option<Post> {
        let Self { text, reply_to, presentation, extension, .. } = self;
        Some(Post { reply_to, presentation, ..Post::from_parts(PostText::stored(text.to_owned()).ok()?, extension) })
    }
}

/// The inverse of [`PostRow::decode`].
pub(super) fn to_row(cause: &Cause, post: &Post) -> Vec<u8> {
    let mut row = convert::encode(&(cause, &post.text, &post.reply_to, &post.presentation));
    if !post.extension.is_empty() {
        row.extend(tagged::encode(&post.extension));
    }
    row
}

/// The key of a post. Keys sort by timestamp, so the oldest and the newest posts of all accounts are each one range.
pub fn key(author: UserId, at: Timestamp) -> Vec<u8> {
    keys::listed(&[], at, author)
}

/// The request that created a post. It outlives a delete. If only that was imported, it supplies the audience.
pub(crate) fn request(rows: &dyn Rows, post: &PostId) -> Option<RequestRow<Payload>> {
    let mut row = RequestRow::<Payload>::get(rows, post.author, &post.request).filter(|row| row.kind == Kind::Post)?;
    if row.entries.is_empty()
        && let Some(restriction) = row.revisions.iter().find_map(|known| known.change.restriction.as_deref())
    {
        row.subject = tagged::encode(restriction);
    }
    Some(row)
}

/// The audience of a post that exists.
pub(crate) fn audience(rows: &dyn Rows, post: &PostId) -> Option<Audience> {
    Some(PostRow::decode(&find(rows, post)?.1)?.audience())
}

/// The restriction of a post, also of a deleted one; `None` if it is unrestricted or unknown.
pub(crate) fn restriction(rows: &dyn Rows, post: &PostId) -> Option<Restriction> {
    restriction_of(&request(rows, post)?)
}

/// The restriction of the post of a request. Unlike its subject, this includes the guests.
pub(crate) fn restriction_of(row: &RequestRow<Payload>) -> Option<Restriction> {
    let mut restriction = Post::restriction_in(&row.subject)?;
    for notified in row.distinct_revisions().filter_map(|known| known.change.notifies.as_ref()) {
        restriction.invite(notified);
    }
    Some(restriction)
}

/// Whether a post is for members only, or was until its deletion.
pub(crate) fn is_for_members(rows: &dyn Rows, post: &PostId) -> bool {
    match find(rows, post) {
        Some((_, row)) => PostRow::decode(&row).is_some_and(|row| row.extension.members_only.is_some()),
        None => {
            request(rows, post).is_some_and(|row| row.revisions.iter().any(|known| known.change.members_only.is_some()))
        }
    }
}

/// The restriction of the parent of a reply. A restricted parent that retention has forgotten admits nobody.
pub(crate) fn parent_restriction(rows: &dyn Rows, parent: &PostId, reply: &PostExtension) -> Option<Restriction> {
    match request(rows, parent) {
        Some(request) => restriction_of(&request),
        None => reply.has_restricted_parent.map(|_| Restriction::NOBODY),
    }
}

/// The timestamp and the row of a post that is neither deleted nor trimmed.
pub fn find(rows: &dyn Rows, post: &PostId) -> Option<(Timestamp, Vec<u8>)> {
    let at = request(rows, post)?.entries.first()?.timestamp();
    Some((at, rows.get(Table::Posts, &key(post.author, at))?))
}

/// The lists of the mentions and hashtags in a post's text. A name in a remote post means an account of that server.
pub fn named(post: &Post) -> impl Iterator<Item = Topic> {
    post.written().parts().into_iter().filter_map(|part| match part {
        Part::Mention(_) if post.extension.is_remote() => None,
        Part::Hashtag(tag) => Some(Topic::Hashtag(Hashtag::fold(tag))),
        Part::Mention(name) => Some(Topic::Mention(name[1..].to_ascii_lowercase())),
        Part::Plain(_) | Part::Link(_) => None,
    })
}

/// The lists in which a post appears. A restricted post is in no hashtag's list, and notifies by id instead of by name.
pub(crate) fn topics(author: UserId, post: &Post) -> Vec<Topic> {
    let mut topics = vec![Topic::By(author)];
    topics.extend(post.extension.created.map(|_| Topic::Imported(author)));
    topics.extend(post.extension.members_only.map(|_| Topic::MembersOnly(author)));
    topics.extend(post.extension.former.map(Topic::Uri));
    match &post.extension.restriction {
        None => topics.extend(named(post).take(limits::POST_TOPICS_MAX)),
        Some(restriction) => {
            topics.extend(restriction.named().map(Topic::Inbox));
            if let Some(conversation) = restriction.conversation(author) {
                topics.extend(restriction.recipients.iter().copied().chain([author]).map(Topic::Direct));
                topics.push(Topic::Conversation(conversation));
            }
        }
    }
    if let Some(Federated { mentions, remote: Some(remote), .. }) = post.extension.federated.as_deref() {
        topics.extend([Topic::Remote, Topic::Uri(remote.key)]);
        topics.extend(remote.missing_parent.filter(|_| post.reply_to.is_none()).map(Topic::Orphans));
        topics.extend(mentions.iter().copied().filter(|_| post.extension.restriction.is_none()).map(Topic::Inbox));
    }
    if let Some(parent) = &post.reply_to {
        topics.extend((parent.author != author).then_some(Topic::Inbox(parent.author)));
        topics.push(Topic::RepliesTo(parent.clone()));
    }
    if let Some(quoted) = &post.extension.quote {
        topics.extend((quoted.author != author).then_some(Topic::Inbox(quoted.author)));
        topics.push(Topic::QuotesOf(quoted.clone()));
    }
    topics.sort_unstable();
    topics.dedup();
    topics
}

/// The timestamp of a post's latest edit.
pub(crate) fn last_edit(rows: &dyn Rows, post: &PostId) -> Option<Hlc> {
    let row = request(rows, post)?;
    edits_among(&row, row.revisions.iter()).map(|known| known.entry.hlc).max()
}

/// Those of a post's revisions that readers see as edits. The oldest must come first.
pub(crate) fn edits_among<'a>(
    row: &'a RequestRow<Payload>,
    revisions: impl Iterator<Item = &'a KnownRevision<Change>>,
) -> impl Iterator<Item = &'a KnownRevision<Change>> {
    revisions.filter(|known| !known.change.is_late_parent()).skip_while(|known| restates_first(row, &known.change))
}

/// Whether a change says what the first stored version of a remote post does. A post that arrives already edited gets such
/// a revision, which becomes an edit if a merge brings an earlier version.
pub(crate) fn restates_first(row: &RequestRow<Payload>, change: &Change) -> bool {
    fn options(poll: Option<&Poll>) -> &[String] {
        poll.map_or(&[], |poll| &poll.options)
    }
    let Some(Payload::Post(first)) = &row.payload else { return false };
    let [Some(old), Some(new)] =
        [&first.extension.federated, &change.federated].map(|one| one.as_ref()?.remote.as_ref())
    else {
        return false;
    };
    (old.updated, &old.body, &first.presentation) == (new.updated, &new.body, &change.presentation)
        && options(first.extension.poll.as_deref()) == options(change.poll.as_deref())
}

/// The timestamp of a post's delete, or `expired` if the post is gone without one. `None` while it exists.
pub(crate) fn gone_since(rows: &dyn Rows, post: &PostId, expired: Hlc) -> Option<Hlc> {
    if find(rows, post).is_some() {
        return None;
    }
    let revisions = request(rows, post).map(|row| row.revisions).unwrap_or_default();
    Some(revisions.iter().find(|known| known.change.is_delete()).map_or(expired, |delete| delete.entry.hlc))
}

/// What a deleted post replied to, if its delete recorded that.
pub(crate) fn parent_of_deleted(rows: &dyn Rows, post: &PostId) -> Option<PostId> {
    request(rows, post)?.revisions.into_iter().find_map(|known| known.change.parent)
}

/// The timestamp of the edit that added a post's first mention of an account.
pub(crate) fn notifying_edit(rows: &dyn Rows, post: &PostId, user: UserId) -> Option<Timestamp> {
    let notifies =
        |known: &&KnownRevision<Change>| known.change.notifies.as_ref().is_some_and(|all| all.contains(&user));
    request(rows, post)?.revisions.iter().find(notifies).map(|known| known.entry.timestamp())
}

/// The keys of an edit or a delete in all lists that have it.
fn revision_keys(author: UserId, known: &KnownRevision<Change>) -> Vec<Vec<u8>> {
    let notified = known.change.notifies.iter().flatten().copied().map(Topic::Inbox);
    let parent = known.change.parent.clone().filter(|_| known.change.is_delete());
    let topics = notified.chain(parent.map(Topic::DeletedReplies)).chain([Topic::Revisions]);
    topics.map(|topic| keys::listed(&topic.key(), known.entry.timestamp(), author)).collect()
}

/// Updates the lists of edits and deletes with the revisions of one post.
pub(super) fn index_revisions(
    rows: &mut Digested<'_>,
    (author, request): (UserId, &RequestId),
    old: &[KnownRevision<Change>],
    new: &[KnownRevision<Change>],
) {
    for gone in old.iter().filter(|known| !new.contains(known)) {
        revision_keys(author, gone).iter().for_each(|key| rows.delete(Table::Topics, key));
    }
    for added in new.iter().filter(|known| !old.contains(known)) {
        let entries = Carriers { seq: added.entry.seq, also: Vec::new() };
        let row = TopicRow { entries, kind: Kind::Revision, subject: request.as_str().into() };
        revision_keys(author, added).iter().for_each(|key| rows.put(Table::Topics, key, &rows::encode(&row)));
    }
}

fn alias_key(hlc: Hlc) -> Vec<u8> {
    [ALIAS, &keys::timestamp_of(hlc)].concat()
}

/// Maps the timestamp of each retry of a request to that of its first entry. Apps know a post by its timestamp, and may
/// have been given either.
pub(super) fn index_aliases(rows: &mut Digested<'_>, old: &[Carrier], new: &[Carrier]) {
    if old == new {
        return;
    }
    old.iter().skip(1).for_each(|retry| rows.delete(Table::Meta, &alias_key(retry.hlc)));
    if let Some((first, retries)) = new.split_first() {
        retries.iter().for_each(|retry| rows.put(Table::Meta, &alias_key(retry.hlc), &rows::encode(&first.hlc)));
    }
}

/// The timestamp of the first entry of a request, if `hlc` is that of a retry.
pub(crate) fn resolve_alias(rows: &dyn Rows, hlc: Hlc) -> Option<Hlc> {
    rows::decode(&rows.get(Table::Meta, &alias_key(hlc))?)
}

fn tally(rows: &dyn Rows, key: &[u8]) -> u64 {
    rows.get(Table::Meta, key).and_then(|row| rows::decode(&row)).unwrap_or(0)
}

/// The number of followers-only and direct posts, and of those for members only.
pub(crate) fn restricted_count(rows: &dyn Rows) -> u64 {
    tally(rows, RESTRICTED)
}

/// The number of other servers' posts.
pub(crate) fn remote_count(rows: &dyn Rows) -> u64 {
    REMOTE.iter().map(|key| tally(rows, key)).sum()
}

/// Keeps the local tallies of restricted and remote posts, so that the site's total can omit them without a scan.
pub(super) fn count(rows: &mut Digested<'_>, payload: &Payload, change: i64) {
    let Payload::Post(Post { extension, .. }) = payload else { return };
    let is_restricted = extension.restriction.is_some() || extension.members_only.is_some();
    let remote = extension.is_remote().then_some(REMOTE[usize::from(is_restricted)]);
    for key in is_restricted.then_some(RESTRICTED).into_iter().chain(remote) {
        rows.put(Table::Meta, key, &rows::encode(&tally(rows, key).saturating_add_signed(change)));
    }
}

/// The number of the site's own public and unlisted posts.
pub(crate) fn unrestricted_count(rows: &dyn Rows) -> u64 {
    rows.count(Table::Posts).saturating_sub(restricted_count(rows) + tally(rows, REMOTE[0]))
}
