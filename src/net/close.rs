//! Why a connection was closed: the codes that we send, and what we learn from the other side or from QUIC.

use quinn::{ConnectionError, VarInt};

macro_rules! close_codes {
    ($($(#[$doc:meta])* $name:ident = $number:literal, $text:literal;)*) => {
        /// The application codes with which we close connections. A number is never reused.
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum CloseCode {
            $($(#[$doc])* $name = $number,)*
        }

        impl CloseCode {
            /// Every code, in the order of this list.
            pub const ALL: &'static [Self] = &[$(Self::$name,)*];

            /// The number on the wire.
            pub const fn number(self) -> u32 {
                match self { $(Self::$name => $number,)* }
            }

            /// For people.
            pub const fn text(self) -> &'static str {
                match self { $(Self::$name => $text,)* }
            }

            /// The code with this number, if this version knows it.
            pub fn from_number(number: u64) -> Option<Self> {
                match number { $($number => Some(Self::$name),)* _ => None }
            }
        }
    };
}

close_codes! {
    /// The sender is done.
    Goodbye = 1, "goodbye";
    /// The other side belongs to another cluster.
    WrongCluster = 2, "wrong cluster";
    /// The key has no right to do this, or there is none.
    WrongIdentity = 3, "wrong identity";
    /// There is no common wire version.
    Version = 4, "no common version (upgrade one release at a time, or stop all hosts and upgrade them together)";
    /// The other side did not send a frame of the expected kind.
    BadFrame = 5, "bad frame";
    /// The other side reads too slowly, so a queue is full.
    TooSlow = 6, "too slow";
    /// This process has too many connections.
    Busy = 7, "busy";
    /// A newer connection with the same process has replaced this one.
    Replaced = 8, "replaced by a newer connection";
}

impl From<CloseCode> for VarInt {
    fn from(code: CloseCode) -> Self {
        Self::from_u32(code.number())
    }
}

impl std::fmt::Display for CloseCode {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.pad(self.text())
    }
}

/// Why a connection was closed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CloseReason {
    /// This process closed it.
    #[error("closed by this process")]
    Local,
    /// The other side's application closed it.
    #[error("closed by the peer: {}{}", code.map_or("unknown code", CloseCode::text), colon(reason))]
    Peer {
        /// The code, if this version knows it.
        code: Option<CloseCode>,
        /// The explanation that came with it.
        reason: String,
    },
    /// The other side does not know the connection, because it was restarted.
    #[error("reset: the peer restarted")]
    Reset,
    /// Nothing arrived for too long.
    #[error("timed out")]
    Timeout,
    /// The QUIC or TLS of the other side closed it, for example because it refuses our key.
    #[error("refused by the peer: {0}")]
    Refused(String),
    /// The other side violated QUIC or TLS, or has an unexpected key.
    #[error("protocol error: {0}")]
    Protocol(String),
}

/// Separates a reason from the code before it.
fn colon(reason: &str) -> String {
    if reason.is_empty() { String::new() } else { format!(": {reason}") }
}

/// Characters of a reason that are kept. The other side chose them, and they may get into a log.
const REASON_CHARS_MAX: usize = 200;

impl From<ConnectionError> for CloseReason {
    fn from(error: ConnectionError) -> Self {
        match error {
            ConnectionError::LocallyClosed => Self::Local,
            ConnectionError::Reset => Self::Reset,
            ConnectionError::TimedOut => Self::Timeout,
            ConnectionError::ApplicationClosed(close) => {
                let reason = String::from_utf8_lossy(&close.reason);
                let reason = reason.chars().filter(|c| !c.is_control()).take(REASON_CHARS_MAX).collect();
                Self::Peer { code: CloseCode::from_number(close.error_code.into_inner()), reason }
            }
            ConnectionError::ConnectionClosed(close) => {
                Self::Refused(close.to_string().chars().filter(|c| !c.is_control()).take(REASON_CHARS_MAX).collect())
            }
            ConnectionError::TransportError(error) => Self::Protocol(error.to_string()),
            ConnectionError::VersionMismatch => Self::Protocol("no common QUIC version".to_owned()),
            ConnectionError::CidsExhausted => Self::Protocol("no connection id is free".to_owned()),
        }
    }
}
