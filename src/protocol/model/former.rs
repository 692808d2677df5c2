//! What a site keeps of the server that it has taken over: the identities that other servers and apps have stored.
//!
//! The ids of the former accounts and posts derive from their URIs, so reading a URI needs no lookup. Each such account has a
//! [`FormerAccount`] record, from which its URIs are written. Every other old id is an [`Alias`].

use minicbor::{Decode, Encode};

use super::key::key_of;
use super::posts::post::PostId;
use gaggle_base::id::{PublicKey, RequestId, UserId};
use gaggle_base::time::Wall;

/// The first half of every [`former_key`].
const KEY_MARK: [u8; 16] = *b"gaggle former\0\0\0";
/// The start of the request ids of former posts, and of the other requests that a takeover can replace.
pub(crate) const ID_PREFIX: &str = "was-";
/// What precedes the name or the number of an account in the path of its URI.
const ACTOR_PREFIXES: [&str; 2] = ["/users/", "/ap/users/"];
/// What follows the URI of an account in those of its posts.
const POSTS: &str = "/statuses/";

/// The state of a takeover. It is part of the site's identity.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Takeover {
    /// The actor that signs the site's fetches.
    #[n(0)]
    pub actor: FormerAccount,
    /// A random id of the latest pass. The cluster rejects the batches of any other.
    #[n(1)]
    pub pass: UserId,
    #[n(2)]
    pub began: Wall,
    /// Until this is set, gateways serve only the `viewers`, and run no job.
    #[n(3)]
    pub finished: Option<Wall>,
    /// The keys of the sessions with which the staff can read the copy between two passes.
    #[n(4)]
    pub viewers: Option<Vec<PublicKey>>,
}

/// How the former server has published an account. The key of its record is the account's id.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct FormerAccount {
    #[n(0)]
    pub uri: String,
    /// Its id in the client API.
    #[n(1)]
    pub id: String,
    /// Its name, which may have capitals.
    #[n(2)]
    pub name: String,
    /// The id of its public key.
    #[n(3)]
    pub key_id: String,
}

impl FormerAccount {
    /// The URI of one of the account's posts, if the former server has published that.
    pub fn post_uri(&self, post: &PostId) -> Option<String> {
        Some(format!("{}{POSTS}{}", self.uri, former_id(post)?))
    }
}

/// The RSA key with which a former account signs, as PKCS #8. The key of its record is the account's id. It has no `Debug`.
#[derive(Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct FormerKey {
    #[cbor(n(0), with = "minicbor::bytes")]
    pub key: Vec<u8>,
}

/// The first key of the account with this URI. Nobody can prove it.
pub fn former_key(uri: &str) -> PublicKey {
    let mut key = blake3::derive_key("gaggle former actors", uri.to_ascii_lowercase().as_bytes());
    key[..KEY_MARK.len()].copy_from_slice(&KEY_MARK);
    PublicKey(key)
}

/// Whether this is a [`former_key`].
pub fn is_former_key(key: &PublicKey) -> bool {
    key.0.starts_with(&KEY_MARK)
}

/// The id of the account with this URI.
pub fn former_user(uri: &str) -> UserId {
    UserId::of(&former_key(uri))
}

/// The id of an account's post that had this id at the former server.
pub fn former_post(author: UserId, id: &str) -> Option<PostId> {
    let request: RequestId = format!("{ID_PREFIX}{id}").parse().ok()?;
    Some(PostId { author, request }).filter(|post| former_id(post).is_some())
}

/// The inverse of [`former_post`]. A user can choose such a request id too.
pub fn former_id(post: &PostId) -> Option<&str> {
    let id = post.request.as_str().strip_prefix(ID_PREFIX)?;
    (!id.is_empty() && id.bytes().all(|byte| byte.is_ascii_alphanumeric())).then_some(id)
}

/// Splits a path into that of a former account and the rest, as `/users/ann` and `/inbox`.
pub fn split_at_actor(path: &str) -> Option<(&str, &str)> {
    let rest = ACTOR_PREFIXES.iter().find_map(|prefix| path.strip_prefix(prefix))?;
    let name = rest.split('/').next()?;
    let is_name = !name.is_empty() && !name.contains(['#', '?']);
    is_name.then(|| path.split_at(path.len() - rest.len() + name.len()))
}

/// The post that the rest of such a path begins with, and what follows it.
pub fn split_at_post(author: UserId, rest: &str) -> Option<(PostId, &str)> {
    let rest = rest.strip_prefix(POSTS)?;
    let (id, rest) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
    Some((former_post(author, id)?, rest))
}

/// What an alias translates. Its record holds a text, under the [`key`](Self::key) of another one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Alias {
    /// The former id of a post to its present one. The index of posts has these, so they need no records.
    Post,
    /// The former id of a remote account to its present one. The next six do the same for their kinds.
    Account,
    Media,
    List,
    Filter,
    Poll,
    ScheduledPost,
    Conversation,
    /// The former id of a notification to a cursor.
    Notification,
    /// A former client id to the present one.
    Client,
    /// A former access token to the present one without its secret.
    Token,
    /// A former path, such as that of a picture, to the present one.
    Path,
    /// An account and the id of one of its follows, blocks, likes or boosts to the URI that an `Undo` must name.
    Activity,
    /// The URI of a local account's follow to the id of that account.
    Follower,
    /// The slug of a quote to the URI of the stamp that has approved it.
    Stamp,
}

impl Alias {
    /// The key of the alias of a text.
    pub fn key(self, text: &str) -> UserId {
        let kind = match self {
            Self::Post => "post",
            Self::Account => "account",
            Self::Media => "media",
            Self::List => "list",
            Self::Filter => "filter",
            Self::Poll => "poll",
            Self::ScheduledPost => "scheduled",
            Self::Conversation => "conversation",
            Self::Notification => "notification",
            Self::Client => "client",
            Self::Token => "token",
            Self::Path => "path",
            Self::Activity => "activity",
            Self::Follower => "follower",
            Self::Stamp => "stamp",
        };
        key_of(format!("former {kind} {text}"))
    }

    /// The key of the [`Self::Activity`] alias of a toggle, given the [`key_of`] the request that turned it on.
    pub fn activity_key(actor: UserId, id: UserId) -> UserId {
        Self::Activity.key(&format!("{actor} {id}"))
    }
}

/// Whether the text of a password's record is a bcrypt hash. It stays one until the user's first login.
pub fn is_bcrypt(text: &str) -> bool {
    text.starts_with("$2")
}

/// The purpose in the id of the request that replaces such a hash.
pub const REHASH: &str = "rehash";

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::federation::Object;

    #[test]
    fn only_the_uris_of_accounts_and_posts_name_objects() {
        let object = |path: &str| Object::of_local_uri("https://s.example", &format!("https://s.example{path}"));
        let ann = former_user("https://s.example/users/Ann");
        assert_eq!(object("/users/ann"), Some(Object::Account(ann)));
        assert_eq!(object("/users/Ann/statuses/01AB"), former_post(ann, "01AB").map(Object::Post));
        assert_eq!(object("/ap/users/7"), Some(Object::Account(former_user("https://s.example/ap/users/7"))));

        for other in ["/users/", "/users/ann/followers", "/users/ann#likes/1", "/users/ann/statuses/1/activity"] {
            assert_eq!(object(other), None, "{other}");
        }
    }
}
