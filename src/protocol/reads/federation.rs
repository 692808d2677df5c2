//! What gateways and operators read in order to federate.

use super::read::{Read, decoder};
use crate::model::delivery::{Follower, Recipient};
use crate::model::federation::{
    AccountState, Activity, FederationQuery, Forward, Object, Outgoing, Page, RemoteAccount,
};
use crate::model::posts::post::PostId;
use crate::model::requests::operation::Operation;
use crate::model::requests::query::Query;
use crate::model::requests::response::PostView;
use gaggle_base::id::UserId;

/// What each of up to 100 URIs names, if it is stored.
pub fn lookup(uris: Vec<String>) -> Read<Vec<Option<Object>>> {
    Read::tagged(Query::Federation(FederationQuery::Lookup(uris)))
}

/// The URI of each of up to 100 accounts and federated posts.
pub fn uris(objects: Vec<Object>) -> Read<Vec<Option<String>>> {
    Read::tagged(Query::Federation(FederationQuery::Uris(objects)))
}

/// The text of each of up to 100 aliases of a former server.
pub fn aliases(keys: Vec<UserId>) -> Read<Vec<Option<String>>> {
    Read::tagged(Query::Federation(FederationQuery::Aliases(keys)))
}

/// A local or remote account, even if it is suspended.
pub fn account(user: UserId) -> Read<Option<AccountState>> {
    Read::tagged(Query::Federation(FederationQuery::Account(user)))
}

/// The remote accounts after an id.
pub fn remote_accounts(after: Option<UserId>) -> Read<Page<RemoteAccount>> {
    Read::tagged(Query::Federation(FederationQuery::RemoteAccounts(after)))
}

/// The new activities after a key, the oldest first.
pub fn outbox(after: Option<UserId>) -> Read<Queue> {
    Read::tagged(Query::Federation(FederationQuery::Outbox(after)))
}

/// The activities after a key that some servers did not take at once.
pub fn delayed(after: Option<UserId>) -> Read<Queue> {
    Read::tagged(Query::Federation(FederationQuery::Delayed(after)))
}

/// The inboxes that get an activity now or when the block of their domain ends, for the accounts after an id.
pub fn recipients(outgoing: Box<Outgoing>, after: Option<UserId>) -> Read<Page<Recipient>> {
    Read::tagged(Query::Federation(FederationQuery::Recipients(outgoing, after)))
}

/// What must be sent now in place of a queued activity.
pub fn current(outgoing: Box<Outgoing>) -> Read<Vec<Activity>> {
    Read::tagged(Query::Federation(FederationQuery::Current(outgoing)))
}

/// An account's followers on other servers than its own, after an id.
pub fn followers(user: UserId, after: Option<UserId>) -> Read<Page<Follower>> {
    Read::tagged(Query::Federation(FederationQuery::Followers(user, after)))
}

/// The local account that must forward an activity, unless that is queued already.
pub fn forwarder(forward: Forward) -> Read<Option<UserId>> {
    Read::tagged(Query::Federation(FederationQuery::Forwarder(forward)))
}

/// An account on the server of `account` that may read a restricted post.
pub fn reader_at_server(account: UserId, post: PostId) -> Read<Option<UserId>> {
    Read::tagged(Query::Federation(FederationQuery::ReaderAtServer(account, post)))
}

/// A federated post, if `reader` may read it.
pub fn post(reader: UserId, post: PostId) -> Read<Option<PostView>> {
    Read::new(Query::Federation(FederationQuery::Post(reader, post)), decoder!(Posts { mut posts, .. } => posts.pop()))
}

/// Whether the host has a federated or deleted post, and `reader` may know of it.
pub fn knows_post(reader: UserId, post: PostId) -> Read<bool> {
    Read::tagged(Query::Federation(FederationQuery::KnowsPost(reader, post)))
}

/// The URL of a file of a remote post or profile, by the hash of that URL.
pub fn media(owner: Object, key: UserId) -> Read<Option<String>> {
    Read::tagged(Query::Federation(FederationQuery::Media(owner, key)))
}

/// The writes that carry users' choices about an account over to its new one, for the users after an id.
pub fn carry_over(old: UserId, new: UserId, after: Option<UserId>) -> Read<Page<(UserId, Vec<Operation>)>> {
    Read::tagged(Query::Federation(FederationQuery::Move(old, new, after)))
}

/// The write that ends a user's like or boost of an author's post, by the id of its activity.
pub fn retraction(user: UserId, author: UserId, id: UserId) -> Read<Option<Operation>> {
    Read::tagged(Query::Federation(FederationQuery::Retraction { user, author, id }))
}

/// The quote that an account has approved with a stamp.
pub fn stamped(author: UserId, stamp: String) -> Read<Option<PostId>> {
    Read::tagged(Query::Federation(FederationQuery::Stamped(author, stamp)))
}

/// A remote account with its sanctions.
pub fn remote_account(user: UserId) -> Read<Option<RemoteAccount>> {
    Read::tagged(Query::Federation(FederationQuery::RemoteAccount(user)))
}

/// The missing remote posts whose next fetch is due in a period.
pub fn missing_posts(period: std::ops::Range<gaggle_base::time::Wall>) -> Read<Vec<PostId>> {
    Read::tagged(Query::Federation(FederationQuery::MissingPosts(period.start, period.end)))
}

/// A page of activities that wait for delivery, with their keys.
pub type Queue = Page<(UserId, Outgoing)>;
