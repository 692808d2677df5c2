//! Spam waves: one link, picture or advertisement that new accounts send to many who did not ask for it.

use minicbor::{Decode, Encode};
use serde::Serialize;

use crate::model::key::key_of;
use gaggle_base::id::{UserId, VersionVector};
use gaggle_base::time::{Hlc, Wall};

/// The number of hash functions in a sketch.
pub const SKETCH_BYTES: usize = 64;

/// A MinHash signature of a text, a link or a picture, with one byte for each hash function.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(transparent)]
pub struct Sketch(#[cbor(n(0), with = "minicbor::bytes")] pub [u8; SKETCH_BYTES]);

/// What the posts of a wave have in common. It holds no text, because they may be private.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Wave {
    /// The timestamp of the post with which it was found.
    #[n(0)]
    pub id: Hlc,
    /// The date of that post.
    #[n(1)]
    pub found: Wall,
    #[n(2)]
    pub sketch: Sketch,
    /// Set if its first senders were all remote. A member who passes it on then does not join it.
    #[n(3)]
    pub is_remote: Option<bool>,
}

/// The key by which a notice, a dismissal and bulk actions refer to a wave.
pub fn subject(wave: Hlc) -> UserId {
    key_of(format!("wave {}", wave.0))
}

/// A post of a wave: its timestamp and its author.
pub type Member = (Hlc, UserId);

/// The key of the dismissal that leaves one sender out of a wave.
pub fn exception(wave: Hlc, sender: UserId) -> UserId {
    key_of(format!("wave {} {sender}", wave.0))
}

/// An unsolicited post of a newcomer that has a payload. Accounts, threads and links appear as short hashes.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Contact {
    #[n(0)]
    pub at: Hlc,
    #[n(1)]
    pub author: UserId,
    #[n(2)]
    pub date: Wall,
    #[n(3)]
    pub is_remote: bool,
    /// Whether it replies to another account, or quotes one.
    #[n(4)]
    pub is_reply: bool,
    #[n(5)]
    pub thread: u32,
    /// Those who did not ask for it. There are none if a local account addresses only the public.
    #[n(6)]
    pub recipients: Vec<u32>,
    #[n(7)]
    pub features: Vec<Feature>,
}

/// Something by which a post can match others.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Feature {
    #[n(0)]
    pub kind: FeatureKind,
    #[n(1)]
    pub sketch: Sketch,
    /// The link, address or picture that it is or advertises.
    #[n(2)]
    pub payload: u32,
}

/// What a feature is, which decides how much a match says.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum FeatureKind {
    /// The words beside a link or an address.
    #[n(0)]
    Text,
    /// A link or a picture with hardly any words.
    #[n(1)]
    Bare,
    /// What ordinary posts share more often: a payload among the sender's own words.
    #[n(2)]
    Weak,
}

/// The text of a [`Contact`]. Nothing reads it, but release 0.1.17 sends it and requires the field.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Candidate {
    #[n(0)]
    pub at: Hlc,
    #[n(1)]
    pub author: UserId,
    #[n(2)]
    pub date: Wall,
    #[n(3)]
    pub sketch: Sketch,
}

/// How far a detector has read the log.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Cursor {
    #[n(0)]
    pub reached: VersionVector,
    /// Whether it has been at the end. Until then it reads entries that its predecessor may have handled.
    #[n(1)]
    pub has_caught_up: bool,
}

/// What a detector gets from a part of the log.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Scan {
    #[n(0)]
    pub candidates: Vec<Candidate>,
    /// The stored waves, and whether each is dismissed. They are omitted if there are no contacts.
    #[n(1)]
    pub waves: Vec<(Wave, bool)>,
    #[n(2)]
    pub next: Cursor,
    #[n(3)]
    pub has_more: bool,
    /// Whether the cluster filters the posts of waves.
    #[n(4)]
    pub is_holding: bool,
    /// The contacts that the scanned entries have made.
    #[n(5)]
    pub contacts: Option<Vec<Contact>>,
    /// The payloads that established members have published themselves.
    #[n(6)]
    pub shared: Option<Vec<u32>>,
}

/// What staff have decided about a case.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, Serialize)]
#[cbor(index_only)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// Nothing yet, or more accounts have joined the wave since its suspension.
    #[n(0)]
    Open,
    #[n(1)]
    Suspended,
    #[n(2)]
    Dismissed,
}

/// A wave as staff see it, together with those that resemble it, such as one from the other side of a partition.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Case {
    /// The id of its first wave.
    #[n(0)]
    pub id: Hlc,
    #[n(1)]
    pub found: Wall,
    #[n(2)]
    pub state: State,
    #[n(3)]
    pub accounts: u64,
    #[n(4)]
    pub posts: u64,
    /// The names of its first senders.
    #[n(5)]
    pub names: Vec<String>,
    /// The start of one of its posts, if the caller may read any.
    #[n(6)]
    pub text: Option<String>,
    /// The bulk actions that suspend its senders and are not undone.
    #[n(7)]
    pub suspensions: Vec<UserId>,
    /// The accounts that its bulk actions, or their undos, have yet to handle.
    #[n(8)]
    pub remaining: u32,
    /// Whether its posts are filtered.
    #[n(9)]
    pub is_held: bool,
}

/// An account in a case.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Sender {
    #[n(0)]
    pub user: UserId,
    #[n(1)]
    pub name: String,
    #[n(2)]
    pub posts: u64,
    /// The start of one of its posts, if the caller may read any.
    #[n(3)]
    pub text: Option<String>,
    #[n(4)]
    pub is_left_out: bool,
    #[n(5)]
    pub is_suspended: bool,
}

/// Which cases are read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum Selection {
    #[n(0)]
    Open,
    #[n(1)]
    All,
    /// The one that has this wave.
    #[n(2)]
    One(#[n(0)] Hlc),
}

/// A query about waves. [`crate::reads::waves`] names the results.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum WaveQuery {
    #[n(0)]
    Cases(#[n(0)] Selection),
    #[n(1)]
    Senders(#[n(0)] Hlc),
    #[n(2)]
    Scan(#[n(0)] Cursor, #[n(1)] Wall),
}
