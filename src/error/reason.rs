//! Typed reasons for the errors that a caller must distinguish within one error code.
//!
//! The released error response has only a code and a message, and neither it nor the list of codes can grow. So a reason
//! travels as the fixed start of its message, which is also how released servers send theirs. This table is the only place
//! that encodes and decodes it, and the golden messages pin each text.

use super::{ErrorCode, Refusal};

macro_rules! reasons {
    ($($name:ident: $code:ident, $text:literal;)*) => {
        /// Why a request was rejected, in more detail than its [`ErrorCode`].
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub(crate) enum Reason { $(#[doc = $text] $name,)* }

        impl Reason {
            pub(crate) const ALL: &[Self] = &[$(Self::$name),*];

            const fn code(self) -> ErrorCode {
                match self { $(Self::$name => ErrorCode::$code,)* }
            }

            /// The start of the message.
            pub(crate) const fn text(self) -> &'static str {
                match self { $(Self::$name => $text,)* }
            }
        }
    };
}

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
}

impl Reason {
    /// Decodes the reason in the message of a primary or a gateway.
    pub(crate) fn decode(message: &str) -> Option<Self> {
        Self::ALL.iter().copied().find(|reason| message.starts_with(reason.text()))
    }

    /// Whether a login had the right password, and failed for its second factor.
    pub(crate) fn is_second_factor(self) -> bool {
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
    pub(crate) fn reason(&self) -> Option<Reason> {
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
}
