//! Every error code that a caller can get: its number, its name, what to do about it, and the exit status of a command.
//!
//! A number is never reused. The names appear in the output of `--json`, so they do not change.
//!
//! The released error response is a code and a message, and cannot grow. A typed reason is therefore encoded as the
//! fixed start of the message, and callers match on the decoded value.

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
    /// Whether the cluster may be too old for the request. A server that cannot decode one reports it as invalid.
    pub const fn may_need_upgrade(self) -> bool {
        matches!(self, Self::NeedsUpgrade | Self::BadRequest)
    }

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
#[error("{message}")]
pub struct Refusal {
    /// The stable error code.
    pub code: ErrorCode,
    /// A description of the error, for users.
    pub message: String,
}

impl Refusal {
    /// Creates an error response.
    pub fn new(code: ErrorCode, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }
}

macro_rules! reasons {
    ($($name:ident: $code:ident, $text:literal;)*) => {
        /// Why a request was rejected, in more detail than its [`ErrorCode`].
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Reason { $(#[doc = $text] $name,)* }

        impl Reason {
            /// Every reason.
            pub const ALL: &[Self] = &[$(Self::$name),*];

            const fn code(self) -> ErrorCode {
                match self { $(Self::$name => ErrorCode::$code,)* }
            }

            /// The start of the message.
            pub const fn text(self) -> &'static str {
                match self { $(Self::$name => $text,)* }
            }
        }
    };
}

// The released error response has only a code and a message, and neither it nor the list of codes can grow. So a reason
// travels as the fixed start of its message, which is also how released servers send theirs. This table is the only place
// that encodes and decodes it, and the golden messages pin each text.
reasons! {
    SecondFactorMissing: WrongCode, "this account needs a two-factor code from its authenticator app, or a recovery code";
    SecondFactorWrong: WrongCode, "this two-factor code is wrong or was already used: wait for the next one";
    OldCluster: NeedsUpgrade, "this needs every process of the cluster to run the current release: try again when all are running and upgraded";
    StorageQuota: BadRequest, "This file would exceed your storage quota";
    UnknownUpload: BadRequest, "An attachment has expired or is already in a post. Upload the file again";
    MixedAttachments: BadRequest, "Attach either pictures or one video or audio file, once they are processed";
    RestrictedPost: BadRequest, "this request may refer only to public and unlisted posts";
    UnknownOption: BadRequest, "The chosen vote option does not exist";
    SeveralChoices: BadRequest, "You have already voted on this poll in the same request, and it allows only one choice. No vote was stored";
    LeaseExpired: TooOld, "this request waited too long to be ordered among later ones, and this attempt stored nothing";
    Overtaken: TooOld, "you have changed the same thing since this request was sent, so this attempt stored nothing";
}

impl Reason {
    /// Decodes the reason in the message of a primary or a gateway.
    pub fn decode(message: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|reason| message.starts_with(reason.text()))
    }

    /// Whether a login had the right password, and failed for its second factor.
    pub fn is_second_factor(self) -> bool {
        matches!(self, Self::SecondFactorMissing | Self::SecondFactorWrong)
    }
}

impl From<Reason> for Refusal {
    fn from(reason: Reason) -> Self {
        Self::new(reason.code(), reason.text())
    }
}

impl Refusal {
    /// The typed reason, if the error has one.
    pub fn reason(&self) -> Option<Reason> {
        Reason::decode(&self.message).filter(|reason| reason.code() == self.code)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_is_decoded_as_itself_and_never_from_quoted_input() {
        for reason in Reason::ALL {
            assert_eq!(Refusal::from(*reason).reason(), Some(*reason));
            assert_eq!(Reason::decode(&format!("unknown file {}", reason.text())), None);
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
