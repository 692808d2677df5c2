//! Every error code that a caller can get: its number, its name, what to do about it, and the exit status of a command.
//!
//! A number is never reused. The names appear in the output of `--json`, so they do not change.

use serde::{Deserialize, Serialize};

/// Why a post is not found.
pub const WHY_MISSING: &str = "it was deleted, has expired, or is on a host that is down";

/// What to do about a host whose data is damaged or wrong. An empty folder where no other host has the data would lose it all.
pub const REPLACE_DATA: &str = "it is replaced automatically once another host with its data is reachable (see `gaggle events`). Otherwise restore a backup with `gaggle backup restore`";

/// What to do with a request that got an error code.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Advice {
    /// Send it to the same process again, with the same id.
    Retry,
    /// Send it to another process or host, with the same id.
    Elsewhere,
    /// Do not retry: the response would be the same.
    Never,
}

macro_rules! error_codes {
    ($($(#[$doc:meta])* $name:ident = $number:literal, $text:literal, $advice:ident, $exit:literal;)*) => {
        /// Why a request was rejected.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(try_from = "u16", into = "u16")]
        pub enum ErrorCode {
            $($(#[$doc])* $name = $number,)*
        }

        impl ErrorCode {
            /// Every code, in the order of this list.
            pub const ALL: &'static [Self] = &[$(Self::$name,)*];

            /// The name in `--json` and in logs.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$name => $text,)* }
            }

            /// What to do with the request.
            pub const fn advice(self) -> Advice {
                match self { $(Self::$name => Advice::$advice,)* }
            }

            /// The exit status of a command that ends with this code.
            pub const fn exit_status(self) -> u8 {
                match self { $(Self::$name => $exit,)* }
            }
        }

        impl TryFrom<u16> for ErrorCode {
            type Error = UnknownCode;
            fn try_from(number: u16) -> Result<Self, UnknownCode> {
                match number { $($number => Ok(Self::$name),)* _ => Err(UnknownCode(number)) }
            }
        }
    };
}

error_codes! {
    /// This process is not its host's primary.
    NotServing = 1, "not-serving", Elsewhere, 6;
    /// The host does not yet hold everything that the session token names.
    Behind = 2, "behind", Elsewhere, 6;
    /// A queue or table of this process is full.
    Busy = 3, "busy", Retry, 1;
    /// The disk is full: nothing was stored.
    DiskFull = 4, "disk-full", Elsewhere, 1;
    /// No account has this name.
    UnknownUser = 5, "unknown-user", Never, 3;
    /// The caller already follows, likes or mutes the target.
    AlreadyJoined = 6, "already-joined", Never, 4;
    /// The caller does not follow, like or mute the target, so there is nothing to undo.
    NotJoined = 7, "not-joined", Never, 4;
    /// Users cannot follow, mute or block themselves.
    Oneself = 8, "oneself", Never, 2;
    /// The name belongs to another key.
    NameTaken = 9, "name-taken", Never, 5;
    /// The caller's key is registered under another name.
    OtherName = 10, "other-name", Never, 5;
    /// The caller's key is not registered.
    NotRegistered = 11, "not-registered", Never, 5;
    /// The request id was used before, for another request.
    IdReused = 12, "id-reused", Never, 2;
    /// The request is so old that its id may have been forgotten.
    TooOld = 13, "too-old", Never, 2;
    /// The message is malformed, or this version does not understand it.
    BadRequest = 14, "bad-request", Never, 2;
    /// No process of the topology has this id.
    UnknownProcess = 16, "unknown-process", Never, 2;
    /// The caller has not authenticated with a key.
    NotLoggedIn = 17, "not-logged-in", Never, 5;
    /// Only operators may do this.
    NotOperator = 18, "not-operator", Never, 5;
    /// A process of the cluster is too old to understand the request.
    NeedsUpgrade = 19, "needs-upgrade", Never, 1;
    /// There is no such post, or it was deleted.
    UnknownPost = 20, "unknown-post", Never, 3;
    /// Only the author of a post may do this.
    NotAuthor = 21, "not-author", Never, 5;
    /// The other user has blocked the caller.
    Blocked = 22, "blocked", Never, 5;
    /// The code for adding a device is invalid.
    WrongCode = 23, "wrong-code", Never, 5;
    /// The account or address has exceeded a rate limit or quota. The message says when to retry.
    OverBudget = 24, "over-budget", Never, 1;
    /// Registration is closed, or requires an invite.
    NotInvited = 25, "not-invited", Never, 5;
    /// Operators have suspended the caller.
    Suspended = 26, "suspended", Never, 5;
}

impl ErrorCode {
    /// Whether the write would have changed nothing.
    pub const fn is_no_change(self) -> bool {
        matches!(self, Self::AlreadyJoined | Self::NotJoined)
    }

    /// Whether it reports an unknown account or object, which a host with more entries may know.
    pub const fn is_of_unknown(self) -> bool {
        matches!(
            self,
            Self::UnknownUser
                | Self::UnknownPost
                | Self::NotRegistered
                | Self::NotJoined
                | Self::WrongCode
                | Self::NotInvited
        )
    }
}

/// An error code from a newer version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("unknown error code {0}")]
pub struct UnknownCode(u16);

impl From<ErrorCode> for u16 {
    fn from(code: ErrorCode) -> Self {
        code as Self
    }
}

/// The error response to a request: a code for programs and a message for users.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[serde(try_from = "(u16, String)", into = "(u16, String)")]
#[error("{message}")]
pub struct Refusal {
    /// The stable error code.
    pub code: ErrorCode,
    /// A more specific cause, if the error has one. It implies the code.
    pub reason: Option<Reason>,
    /// A description of the error, for users.
    pub message: String,
}

impl Refusal {
    /// Creates an error response without a reason.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, reason: None, message: message.into() }
    }
}

/// On the wire, an error is the number of its reason, or else of its code, and its message.
impl From<Refusal> for (u16, String) {
    fn from(error: Refusal) -> Self {
        (error.reason.map_or(error.code as u16, |reason| reason as u16), error.message)
    }
}

impl TryFrom<(u16, String)> for Refusal {
    type Error = UnknownCode;

    fn try_from((number, message): (u16, String)) -> Result<Self, UnknownCode> {
        match Reason::ALL.iter().find(|reason| **reason as u16 == number) {
            Some(reason) => Ok(Self { message, ..Self::from(*reason) }),
            None => Ok(Self::new(number.try_into()?, message)),
        }
    }
}

/// An error within a tagged value has no reason, because the value does not know its reader's version.
impl<C> minicbor::Encode<C> for Refusal {
    fn encode<W: minicbor::encode::Write>(
        &self,
        out: &mut minicbor::Encoder<W>,
        _: &mut C,
    ) -> Result<(), minicbor::encode::Error<W::Error>> {
        out.bytes(&crate::convert::encode(&(self.code, &self.message)))?.ok()
    }
}

impl<'b, C> minicbor::Decode<'b, C> for Refusal {
    fn decode(input: &mut minicbor::Decoder<'b>, _: &mut C) -> Result<Self, minicbor::decode::Error> {
        crate::convert::decode(input.bytes()?).map_err(minicbor::decode::Error::message)
    }
}

macro_rules! reasons {
    ($($name:ident = $number:literal, $key:literal, $code:ident, $text:literal;)*) => {
        /// Why a request was rejected, in more detail than its [`ErrorCode`].
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Reason { $(#[doc = $text] $name = $number,)* }

        impl Reason {
            /// Every reason.
            pub const ALL: &[Self] = &[$(Self::$name),*];

            /// The code of its errors.
            pub const fn code(self) -> ErrorCode {
                match self { $(Self::$name => ErrorCode::$code,)* }
            }

            /// The name in a gateway's error response.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$name => $key,)* }
            }

            /// The start of the message.
            pub const fn text(self) -> &'static str {
                match self { $(Self::$name => $text,)* }
            }
        }
    };
}

// Codes and reasons share one range of numbers. Release 0.1.17 recognises these reasons by their texts.
reasons! {
    SecondFactorMissing = 101, "second-factor-missing", WrongCode, "this account needs a two-factor code from its authenticator app, or a recovery code";
    SecondFactorWrong = 102, "second-factor-wrong", WrongCode, "this two-factor code is wrong or was already used: wait for the next one";
    OldCluster = 103, "old-cluster", NeedsUpgrade, "this needs every process of the cluster to run the current release: try again when all are running and upgraded";
    StorageQuota = 104, "storage-quota", BadRequest, "This file would exceed your storage quota";
    UnknownUpload = 105, "unknown-upload", BadRequest, "An attachment has expired or is already in a post. Upload the file again";
    MixedAttachments = 106, "mixed-attachments", BadRequest, "Attach either pictures or one video or audio file, once they are processed";
    RestrictedPost = 107, "restricted-post", BadRequest, "this request may refer only to public and unlisted posts";
    UnknownOption = 108, "unknown-option", BadRequest, "The chosen vote option does not exist";
    SeveralChoices = 109, "several-choices", BadRequest, "You have already voted on this poll in the same request, and it allows only one choice. No vote was stored";
    LeaseExpired = 110, "lease-expired", TooOld, "this request waited too long to be ordered among later ones, and this attempt stored nothing";
    Overtaken = 111, "overtaken", TooOld, "you have changed the same thing since this request was sent, so this attempt stored nothing";
    RepliesLimited = 112, "replies-limited", Blocked, "the author of this post has limited who may reply to it";
    SingleSignOnOnly = 113, "single-sign-on-only", WrongCode, "this site has no passwords for its members: log in with single sign-on";
    AccessPaused = 114, "access-paused", Suspended, "your access is paused, because your organisation no longer confirms your login: log in again with single sign-on";
}

impl Reason {
    /// The reason with a [name](Self::name).
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|reason| reason.name() == name)
    }

    /// Whether a login had the right password, and failed for its second factor.
    pub fn is_second_factor(self) -> bool {
        matches!(self, Self::SecondFactorMissing | Self::SecondFactorWrong)
    }
}

impl From<Reason> for Refusal {
    fn from(reason: Reason) -> Self {
        Self { code: reason.code(), reason: Some(reason), message: reason.text().to_owned() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_survives_the_wire_whatever_its_message_says() {
        let sent = |error: &Refusal| crate::convert::decode::<Refusal>(&crate::convert::encode(error)).unwrap();
        for reason in Reason::ALL {
            let reworded = Refusal { message: "other words".into(), ..Refusal::from(*reason) };
            let quoting = Refusal::new(reason.code(), reason.text());
            assert_eq!([sent(&reworded), sent(&quoting)], [reworded, quoting]);
            assert_eq!(Reason::named(reason.name()), Some(*reason));
            assert!(ErrorCode::try_from(*reason as u16).is_err());
        }
    }

    #[test]
    fn numbers_and_names_are_used_once() {
        let mut names: Vec<_> = ErrorCode::ALL.iter().map(|code| code.name()).collect();
        names.sort_unstable();
        names.dedup();
        assert_eq!(names.len(), ErrorCode::ALL.len());
        for code in ErrorCode::ALL {
            assert_eq!(ErrorCode::try_from(u16::from(*code)), Ok(*code));
        }
        assert_eq!(ErrorCode::try_from(0), Err(UnknownCode(0)));
    }
}
