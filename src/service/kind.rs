//! The kinds of entries.
//!
//! A kind is one file of this room: what it holds, who may ask for it, where its effect is stored and what is derived
//! from that. It says so by implementing [`Kind`], and joins the service by its line in the list below. The rest of the
//! room is machinery that works for every kind.

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::error::{ErrorCode, Refusal};
use crate::id::{EntryId, PostText, PublicKey, RequestId, UserId, VersionVector};
use crate::service::digest::Digested;
use crate::service::entry::{Entry, Timestamp};
use crate::service::post::Presentation;
use crate::service::records::{self, Cause};
use crate::service::register::{AdmissionRules, Source};
use crate::service::rows::{Rows, Table};
use crate::service::topic::Topic;
use crate::service::{keys, names, post, register, revision, set, trim};
use crate::time::{Hlc, Wall};
use crate::topology::AckLevel;

/// What the admission of a request may look at.
#[derive(Clone, Copy)]
pub(super) struct Asker<'a> {
    /// All rows of the host.
    pub(super) rows: &'a dyn Rows,
    /// What the host holds: rows may tell of more, which may never come (see [`super::sweep`]).
    pub(super) held: &'a VersionVector,
    /// Who asks.
    pub(super) user: UserId,
    /// The key that proves it.
    pub(super) key: PublicKey,
    /// The idempotency key of the request.
    pub(super) id: &'a RequestId,
    /// The time when the batch was made.
    pub(super) wall: Wall,
    /// What the topology says of new names.
    pub(super) rules: &'a AdmissionRules,
}

/// What makes a kind of entry what it is.
pub(super) trait Kind: Sized + Clone + Serialize + DeserializeOwned {
    /// What a client sends to ask for such an entry.
    type Request;

    /// Every process understands this kind since this version of the cluster (see [`super::commit::Write::RaiseVersion`]).
    const SINCE: u16;

    /// The same for what this one holds, if a part of it is newer than the kind.
    fn since(&self) -> u16 {
        Self::SINCE
    }

    /// The table of its effects: each request has one, a row with the entry's timestamp in its key.
    const TABLE: Table;

    /// Whether a trim takes its effects (see [`super::trim`]).
    const EXPIRES: bool = false;

    /// Whether a trim takes requests about this subject, with what they did, once their ids are old.
    fn is_forgotten(_subject: &[u8]) -> bool {
        Self::EXPIRES
    }

    /// The copies that an acknowledgement waits for; none: as many as the client or the topology asks for.
    const ACK: Option<AckLevel> = None;

    /// Whether only people with a name may ask for it.
    fn needs_name(_request: &Self::Request, _source: Source) -> bool {
        true
    }

    /// In whose name the entry is.
    fn author(asker: Asker<'_>, _request: &Self::Request) -> UserId {
        asker.user
    }

    /// Turns a request into what the entry will hold, or refuses it in words that a person reads.
    fn admit(asker: Asker<'_>, request: &Self::Request) -> Result<Self, Refusal>;

    /// The entry that has already done what is asked, whatever its request id was, and what it holds.
    fn done_before(_asker: Asker<'_>, _request: &Self::Request) -> Option<(EntryId, Hlc, Self)> {
        None
    }

    /// What an earlier entry with the same request id may hold, if it was this request. `subject` is what that entry is about.
    fn earlier(asker: Asker<'_>, request: &Self::Request, subject: &[u8]) -> Vec<Self>;

    /// Refuses what no admission makes: a peer may send anything.
    fn check(&self, _entry: &Entry) -> Result<(), &'static str> {
        Ok(())
    }

    /// What the effect is about, besides its author: a part of its key.
    fn subject(&self) -> Vec<u8> {
        Vec::new()
    }

    /// The key of the effect in [`Self::TABLE`].
    fn key(user: UserId, subject: &[u8], at: Timestamp) -> Vec<u8> {
        [&user.0[..], subject, &keys::timestamp(at)].concat()
    }

    /// The lists in which the effect appears. They may depend on nothing else.
    fn topics(&self, _user: UserId) -> Vec<Topic> {
        Vec::new()
    }

    /// The same with another text, and perhaps shown in another way.
    #[must_use]
    fn revised(self, _text: PostText, _presentation: Option<Box<Presentation>>) -> Self {
        self
    }

    /// What the person who asked calls the thing concerned.
    fn concerned(&self, rows: &dyn Rows, user: UserId) -> String {
        names::shown_or_id(rows, user)
    }

    /// Called before an effect about this subject is written or removed.
    fn before_change(_rows: &mut Digested<'_>, _user: UserId, _subject: &[u8]) {}

    /// Called after it: brings derived rows up to date.
    fn after_change(_rows: &mut Digested<'_>, _user: UserId, _subject: &[u8]) {}
}

/// The request of kinds that hosts make by themselves: there is none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Never {}

macro_rules! kinds {
    ($($(#[$doc:meta])* $name:ident($holds:path, asked by $request:path),)*) => {
        /// What an entry does. A new kind is a new line at the end.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        pub enum Payload { $($(#[$doc])* $name($holds),)* }

        /// What a client may ask to be written.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        pub enum WriteOp { $($(#[$doc])* $name($request),)* }

        /// The name of a kind.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        pub(super) enum KindId { $($name,)* }

        impl Payload {
            pub(super) fn kind(&self) -> KindId {
                match self { $(Self::$name(_) => KindId::$name,)* }
            }

            pub(super) fn since(&self) -> u16 {
                match self { $(Self::$name(holds) => holds.since(),)* }
            }

            pub(super) fn check(&self, entry: &Entry) -> Result<(), &'static str> {
                match self { $(Self::$name(holds) => holds.check(entry),)* }
            }

            pub(super) fn subject(&self) -> Vec<u8> {
                match self { $(Self::$name(holds) => holds.subject(),)* }
            }

            pub(super) fn concerned(&self, rows: &dyn Rows, user: UserId) -> String {
                match self { $(Self::$name(holds) => holds.concerned(rows, user),)* }
            }

            pub(super) fn topics(&self, user: UserId) -> Vec<Topic> {
                match self { $(Self::$name(holds) => holds.topics(user),)* }
            }

            pub(super) fn revised(self, text: PostText, presentation: Option<Box<Presentation>>) -> Self {
                match self { $(Self::$name(holds) => Self::$name(holds.revised(text, presentation)),)* }
            }

            /// The row of the effect.
            pub(super) fn row(&self, cause: &Cause) -> Vec<u8> {
                match self { $(Self::$name(holds) => records::encode(&(cause, holds)),)* }
            }
        }

        impl KindId {
            /// What the entry held that left this row: the inverse of [`Payload::row`].
            pub(super) fn payload(self, row: &[u8]) -> Option<Payload> {
                match self {
                    $(Self::$name => records::decode::<(Cause, $holds)>(row).map(|(_, holds)| Payload::$name(holds)),)*
                }
            }

            pub(super) fn since(self) -> u16 {
                match self { $(Self::$name => <$holds>::SINCE,)* }
            }

            pub(super) fn expires(self) -> bool {
                match self { $(Self::$name => <$holds>::EXPIRES,)* }
            }

            pub(super) fn is_forgotten(self, subject: &[u8]) -> bool {
                match self { $(Self::$name => <$holds>::is_forgotten(subject),)* }
            }

            /// Where the effect of this user's entry stands.
            pub(super) fn place(self, user: UserId, subject: &[u8], at: Timestamp) -> (Table, Vec<u8>) {
                match self { $(Self::$name => (<$holds>::TABLE, <$holds>::key(user, subject, at)),)* }
            }

            pub(super) fn before_change(self, rows: &mut Digested<'_>, user: UserId, subject: &[u8]) {
                match self { $(Self::$name => <$holds>::before_change(rows, user, subject),)* }
            }

            pub(super) fn after_change(self, rows: &mut Digested<'_>, user: UserId, subject: &[u8]) {
                match self { $(Self::$name => <$holds>::after_change(rows, user, subject),)* }
            }
        }

        impl WriteOp {
            pub(super) fn admit(&self, asker: Asker<'_>) -> Result<Payload, Refusal> {
                match self {
                    $(Self::$name(request) => <$holds>::admit(asker, request).map(Payload::$name),)*
                }
            }

            pub(super) fn author(&self, asker: Asker<'_>) -> UserId {
                match self { $(Self::$name(request) => <$holds>::author(asker, request),)* }
            }

            pub(super) fn done_before(&self, asker: Asker<'_>) -> Option<(EntryId, Hlc, Payload)> {
                match self {
                    $(Self::$name(request) => {
                        let (entry, hlc, holds) = <$holds>::done_before(asker, request)?;
                        Some((entry, hlc, Payload::$name(holds)))
                    })*
                }
            }

            pub(super) fn earlier(&self, asker: Asker<'_>, subject: &[u8]) -> Vec<Payload> {
                match self {
                    $(Self::$name(request) => {
                        <$holds>::earlier(asker, request, subject).into_iter().map(Payload::$name).collect()
                    })*
                }
            }

            pub(super) fn needs_name(&self, source: Source) -> bool {
                match self { $(Self::$name(request) => <$holds>::needs_name(request, source),)* }
            }

            /// The copies that its acknowledgement waits for, if `asked` is what the client or the topology asks for.
            pub fn ack_level(&self, asked: AckLevel) -> AckLevel {
                match self { $(Self::$name(_) => <$holds>::ACK.unwrap_or(asked),)* }
            }
        }
    };
}

kinds! {
    /// Claims a name for a key.
    Register(register::Register, asked by register::Login),
    /// Says something.
    Post(post::Post, asked by post::Post),
    /// Changes a setting: everything that a person may follow, like, keep or fill in.
    Set(set::Set, asked by set::Set<String>),
    /// Removes posts of an earlier time. Made by hosts.
    Trim(trim::Trim, asked by Never),
    /// Edits or deletes a post.
    Revision(revision::Revision, asked by revision::Revision),
}

impl Payload {
    /// Refuses what some process of the cluster could not read.
    pub(super) fn check_version(&self, version: u16) -> Result<(), Refusal> {
        if self.since() <= version {
            return Ok(());
        }
        let message = "a process of the cluster is too old to understand this: try again when all are upgraded";
        Err(Refusal::new(ErrorCode::NeedsUpgrade, message))
    }
}
