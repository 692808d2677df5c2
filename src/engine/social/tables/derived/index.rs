//! The layout of the derived keys. A change here or in the rules needs a new `state::FORMAT`, but no cluster version.

use crate::replica::keys;
use gaggle_base::id::UserId;
use gaggle_base::time::{DAY, Hlc, Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{RecordKey, key_of};
use gaggle_protocol::model::requests::trend::TrendKind;

/// The prefix in Meta of all derived rows. No other key of Meta starts with it.
pub(crate) const PREFIX: &[u8] = b"x";
/// The byte after [`PREFIX`] in all keys about one account. They are adjacent, so that a write changes few pages.
const ACCOUNT: u8 = 0;
/// The same byte for the keys about a post, and about the uses of hashtags and links.
const POST: u8 = 1;
const NAME: u8 = 11;
/// The tags of the indexes with these names.
const OWNERS: u8 = 2;
const POPULAR: u8 = 6;
const KEYS: u8 = 7;
const FOLLOWERS: u8 = 10;
const RANKING: u8 = 12;
pub(super) const NEWEST: u8 = 20;
/// Longer terms are truncated, which can only cause false matches.
const TERM_BYTES_MAX: usize = 32;

/// Identifies a hashtag or a link in a key.
pub(crate) type NameHash = [u8; 8];

/// What is counted about a post, an account, a collection or a week.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum Count {
    Likes,
    Boosts,
    Replies,
    Quotes,
    /// Public and unlisted posts.
    Posts,
    /// Followers-only posts.
    PrivatePosts,
    Following,
    Followers,
    FollowRequests,
    Authors,
    Registrations,
    /// Records that are not deleted.
    Live,
    Tombstones,
    /// Of the public and unlisted posts, those for members only.
    MembersPosts,
    /// Of the others, the unlisted ones.
    UnlistedPosts,
    /// Of the replies and quotes, those for members only.
    MembersReplies,
    MembersQuotes,
    /// Of the other replies and quotes, and of the boosts, those that their accounts hide from visitors.
    VeiledReplies,
    VeiledQuotes,
    VeiledBoosts,
    /// The further boosts that their accounts hide from visitors if the post is unlisted.
    VeiledBoostsIfUnlisted,
}

/// A range of derived keys. Each variant says what follows its prefix; *dated* means a timestamp and an id.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Index<'a> {
    /// The counts of a post: a [`Count`].
    Post(&'a PostId),
    /// The votes for the options with this fingerprint: a choice, or nothing for the number of voters.
    Votes(&'a PostId, u64),
    /// The replies to a post: the author and the timestamp.
    Replies(&'a PostId),
    /// The counts of an account: a [`Count`].
    Account(UserId),
    /// The numbers of an owner's records in a collection with a limit: a [`Count`].
    Records(UserId, Collection),
    /// The numbers of an account's unrestricted posts: the week.
    WeeklyPosts(UserId),
    /// The number of an author's followers-only posts that name a recipient.
    AddressedCount(UserId, UserId),
    /// An account's posts and boosts: the class and the position. This and the next six are [class lists](super::classes).
    Authored(UserId),
    /// Its posts with a hashtag.
    AuthoredTag(UserId, NameHash),
    /// Its posts that a recipient gets only because they name that recipient.
    Addressed(UserId, UserId),
    /// The items of an inbox, except likes.
    Received(UserId),
    /// All public posts.
    Public,
    /// Those with a hashtag.
    Tagged(NameHash),
    /// Those with a first link.
    Linked(NameHash),
    /// The numbers of an account's unrestricted posts with a hashtag: their class.
    TagUses(UserId, NameHash),
    /// An account's conversations: their ids.
    Conversations(UserId),
    /// An owner's follows in effect, mutes, blocks or devices, dated.
    Keys(UserId, Collection),
    /// The accounts that wait for an account's approval, dated.
    FollowRequests(UserId),
    /// The last revocation of each of an account's devices, dated.
    Revocations(UserId),
    /// The devices of all accounts that are revoked: the device.
    Revoked,
    /// The blocks and unfollows that narrow an author's audience: the encoded exclusion.
    Exclusions(UserId),
    /// The accounts that follow an account, or have liked or boosted a post, dated.
    Owners(Collection, &'a RecordKey),
    /// The numbers of reactions to announcements: the key of the reaction.
    Reactions,
    /// The counts of the site: the week and a [`Count`].
    Weeks,
    /// All accounts, dated by their registration.
    Registered,
    /// The accounts with followers: their number and the account.
    Popular,
    /// The accounts whose name or display name has a term with this start: its rest, a zero and the account.
    Term(&'a str),
    /// The accounts with an e-mail address: the account.
    Mailbox(&'a str),
    /// The counts of a day for the hashtag or link with this hash: a [`Count`].
    Usage(TrendKind, u16, UserId),
    /// The numbers of those posts: their author.
    Uses(TrendKind, u16, UserId),
    /// Those posts: the author and the timestamp.
    UsedIn(TrendKind, u16, UserId),
    /// What may trend: the day, the number of authors or the level of a post, and the hash or the post's key.
    Ranking(TrendKind),
    /// The sources whose keys depend on other rows at present: the source. The value lists the keys.
    Exceptions,
    /// The spans of sources that wait for an update: the span. The value is the next key.
    Pending,
    /// The remote accounts, dated by their registration. This and the following are [shortcuts](super::shortcuts).
    Remote,
    /// Those that a rule for this domain covers, dated.
    AtDomain(&'a str),
    /// Those whose handle has this start: its rest and the account.
    Handle(&'a str),
    /// Those with the inbox and domain that have this hash: the account.
    AtInbox(UserId),
    /// The first account of each inbox.
    FirstAtInbox,
    /// The users with a note or a decision about an account: the user and the collection.
    Noted(UserId),
    /// The authors whose ids start like this one. The value is a timestamp that none of their posts and boosts is after.
    Newest(UserId),
}

impl Index<'_> {
    /// The prefix, followed by `rest`.
    pub(crate) fn key(self, rest: &[u8]) -> Vec<u8> {
        let site = |tag: u8, part: &[u8]| keys::join([PREFIX, &[tag], part, rest]);
        let account =
            |user: UserId, tag: u8, part: &[u8]| keys::join([PREFIX, &[ACCOUNT], &user.0, &[tag], part, rest]);
        let post = |post: &PostId, tag: u8, part: &[u8]| keys::join([PREFIX, &[POST], &post.key(), &[tag], part, rest]);
        let name = |kind: TrendKind, day: u16, hash: UserId, tag: u8| {
            keys::join([PREFIX, &[NAME, kind as u8], &day.to_be_bytes(), &hash.0, &[tag], rest])
        };
        match self {
            Self::Post(id) => post(id, 0, &[]),
            Self::Votes(id, fingerprint) => post(id, 1, &fingerprint.to_be_bytes()),
            Self::Replies(id) => post(id, 2, &[]),
            Self::Owners(collection, RecordKey::Post(id)) => post(id, 3, &[collection as u8]),
            Self::Account(user) => account(user, 0, &[]),
            Self::Records(user, collection) => account(user, 1, &[collection as u8]),
            Self::WeeklyPosts(user) => account(user, 2, &[]),
            Self::AddressedCount(user, recipient) => account(user, 3, &recipient.0),
            Self::Addressed(user, recipient) => account(user, 4, &recipient.0),
            Self::Authored(user) => account(user, 5, &[]),
            Self::AuthoredTag(user, tag) => account(user, 12, &tag),
            Self::TagUses(user, tag) => account(user, 13, &tag),
            Self::Received(user) => account(user, 14, &[]),
            Self::Public => site(21, &[]),
            Self::Tagged(tag) => site(22, &tag),
            Self::Linked(link) => site(23, &link),
            Self::Conversations(user) => account(user, 6, &[]),
            Self::Keys(user, collection) => account(user, KEYS, &[collection as u8]),
            Self::FollowRequests(user) => account(user, 8, &[]),
            Self::Revocations(user) => account(user, 9, &[]),
            Self::Exclusions(user) => account(user, 11, &[]),
            Self::Owners(Collection::Follow, RecordKey::Account(user)) => account(*user, FOLLOWERS, &[]),
            Self::Owners(collection, key) => site(OWNERS, &key.subject(collection)),
            Self::Reactions => site(3, &[]),
            Self::Weeks => site(4, &[]),
            Self::Registered => site(5, &[]),
            Self::Popular => site(POPULAR, &[]),
            Self::Term(term) => site(7, &term.as_bytes()[..term.len().min(TERM_BYTES_MAX)]),
            Self::Mailbox(address) => site(8, &key_of(address.to_ascii_lowercase()).0),
            Self::Revoked => site(13, &[]),
            Self::Exceptions => site(9, &[]),
            Self::Pending => site(10, &[]),
            Self::Remote => site(14, &[]),
            Self::AtDomain(domain) => site(15, &key_of(domain).0),
            Self::Handle(start) => site(16, &start.as_bytes()[..start.len().min(TERM_BYTES_MAX)]),
            Self::AtInbox(hash) => site(17, &hash.0),
            Self::FirstAtInbox => site(18, &[]),
            Self::Noted(account) => site(19, &account.0),
            Self::Newest(author) => site(NEWEST, &author.0[..4]),
            Self::Usage(kind, day, hash) => name(kind, day, hash, 0),
            Self::Uses(kind, day, hash) => name(kind, day, hash, 1),
            Self::UsedIn(kind, day, hash) => name(kind, day, hash, 2),
            Self::Ranking(kind) => site(RANKING, &[kind as u8]),
        }
    }

    /// The key of a count.
    pub(crate) fn count(self, count: Count) -> Vec<u8> {
        self.key(&[count as u8])
    }

    /// The key of an item in a ranking.
    pub(super) fn ranked(self, day: u16, number: u32, item: &[u8]) -> Vec<u8> {
        self.key(&keys::join([&day.to_be_bytes(), &number.to_be_bytes(), item]))
    }

    /// The key of an item in a dated index.
    pub(crate) fn dated(self, at: Hlc, id: UserId) -> Vec<u8> {
        self.key(&keys::join([&at.0.to_be_bytes(), &id.0]))
    }
}

/// Whether a key is known to name its only contributor, so that its number needs no lookup.
pub(super) fn has_one_contributor(key: &[u8]) -> bool {
    match key.strip_prefix(PREFIX) {
        Some([ACCOUNT, rest @ ..]) => matches!(rest.get(size_of::<UserId>()), Some(&(KEYS | FOLLOWERS))),
        Some([OWNERS | POPULAR | RANKING, ..]) => true,
        Some(_) | None => false,
    }
}

/// The account that a key is about.
pub(super) fn account_in(key: &[u8]) -> Option<UserId> {
    key.strip_prefix(PREFIX)?.strip_prefix(&[ACCOUNT])?.first_chunk().copied().map(UserId)
}

/// The kind, the day and the hash of the hashtag or link that a key is about.
pub(super) fn name_in(key: &[u8]) -> Option<(TrendKind, u16, UserId)> {
    let [NAME, kind, high, low, rest @ ..] = key.strip_prefix(PREFIX)? else { return None };
    let kind = [TrendKind::Tags, TrendKind::Links].into_iter().find(|known| *known as u8 == *kind)?;
    Some((kind, u16::from_be_bytes([*high, *low]), UserId(*rest.first_chunk()?)))
}

/// The post whose likes or boosts a key counts, and the other one of those two counts.
pub(super) fn marked_post_in(key: &[u8]) -> Option<(PostId, Count)> {
    let [POST, post @ .., 0, count] = key.strip_prefix(PREFIX)? else { return None };
    let pairs = [[Count::Likes, Count::Boosts], [Count::Boosts, Count::Likes]];
    let [_, other] = pairs.into_iter().find(|[own, _]| *own as u8 == *count)?;
    Some((parse_post(post)?, other))
}

/// The inverse of [`PostId::key`].
pub(crate) fn parse_post(key: &[u8]) -> Option<PostId> {
    let (author, request) = key.strip_suffix(&[0])?.split_first_chunk()?;
    Some(PostId { author: UserId(*author), request: std::str::from_utf8(request).ok()?.parse().ok()? })
}

/// The number of the UTC day that has a time.
pub(crate) fn day_of(at: Wall) -> u16 {
    u16::try_from(at.0.min(Hlc(u64::MAX).wall().0) / micros(DAY)).unwrap_or(u16::MAX)
}

/// The number of the week that has a time. Weeks start on Monday, and 1 January 1970 was a Thursday.
pub(crate) fn week_of(at: Wall) -> u16 {
    u16::try_from((at.0 / micros(DAY) + 3) / 7).unwrap_or(u16::MAX)
}
