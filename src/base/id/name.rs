//! Validated names and texts, request ids, public keys and account ids.
//!
//! Decoding checks the same rules as parsing, so a peer cannot introduce a name that a user could not type.

use std::cmp::Ordering;
use std::fmt;
use std::str::FromStr;
use std::sync::Arc;

use data_encoding::{BASE32HEX_NOPAD, HEXLOWER, HEXLOWER_PERMISSIVE};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use uuid::{Uuid, Variant};

use super::spelling;
use crate::limits;

/// A text that is not allowed as a name of its kind.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{what} must be {rule}, not {found:?}")]
pub struct InvalidName {
    what: &'static str,
    rule: &'static str,
    found: String,
}

impl InvalidName {
    fn new(what: &'static str, rule: &'static str, found: &str) -> Self {
        let found = found.chars().take(80).collect();
        Self { what, rule, found }
    }
}

/// Whether a text has only the characters that the names of users, hosts and processes may have.
pub fn is_word(text: &str) -> bool {
    text.bytes().all(is_word_byte)
}

fn is_word_byte(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-'
}

/// Unlike `all` it does not stop early, so it tests many bytes in one instruction.
fn all_bytes(text: &str, test: impl Fn(u8) -> bool) -> bool {
    text.bytes().fold(true, |all, byte| all & test(byte))
}

/// Decodes a name without copying its text, because a timeline has eighty host names.
struct Parser<T>(fn(&str) -> Result<T, InvalidName>);

impl<T> de::Visitor<'_> for Parser<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_str<E: de::Error>(self, text: &str) -> Result<T, E> {
        self.0(text).map_err(E::custom)
    }

    /// Some formats hand a string over as bytes.
    fn visit_bytes<E: de::Error>(self, bytes: &[u8]) -> Result<T, E> {
        let text = std::str::from_utf8(bytes).map_err(|_| E::invalid_value(de::Unexpected::Bytes(bytes), &self))?;
        self.visit_str(text)
    }
}

/// Up to 16 ASCII bytes, padded with zeros: `Copy`, fixed in width on disk, ordered as text.
macro_rules! short_name {
    ($(#[$doc:meta])* $name:ident, $what:literal) => {
        $(#[$doc])*
        #[derive(Clone, Copy, PartialEq, Eq)]
        pub struct $name([u8; 16]);

        impl Ord for $name {
            // The derived comparison has the same order, but calls `memcmp` in every lookup of a version vector.
            #[inline]
            fn cmp(&self, other: &Self) -> Ordering {
                u128::from_be_bytes(self.0).cmp(&u128::from_be_bytes(other.0))
            }
        }

        impl PartialOrd for $name {
            #[inline]
            fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
                Some(self.cmp(other))
            }
        }

        impl $name {
            fn as_str(&self) -> &str {
                let end = self.0.iter().position(|byte| *byte == 0).unwrap_or(self.0.len());
                std::str::from_utf8(&self.0[..end]).unwrap_or("?")
            }

            /// The fixed-width form, for keys on disk.
            pub fn to_bytes(self) -> [u8; 16] {
                self.0
            }

            /// The inverse of [`Self::to_bytes`].
            pub fn from_bytes(bytes: [u8; 16]) -> Result<Self, InvalidName> {
                let end = bytes.iter().position(|byte| *byte == 0).unwrap_or(bytes.len());
                if bytes[end..].iter().any(|byte| *byte != 0) {
                    return Err(InvalidName::new($what, Self::RULE, "trailing bytes"));
                }
                Self::checked(&bytes[..end])
            }

            /// Takes bytes, because every scanned key has a host name, and need not be checked for UTF-8 as well.
            fn checked(name: &[u8]) -> Result<Self, InvalidName> {
                if name.is_empty() || name.len() > 16 || !name.iter().copied().all(is_word_byte) {
                    return Err(InvalidName::new($what, Self::RULE, std::str::from_utf8(name).unwrap_or("")));
                }
                let mut bytes = [0; 16];
                bytes[..name.len()].copy_from_slice(name);
                Ok(Self(bytes))
            }

            const RULE: &str = "1 to 16 letters, digits, '_' or '-'";
        }

        impl FromStr for $name {
            type Err = InvalidName;
            fn from_str(text: &str) -> Result<Self, InvalidName> {
                Self::checked(text.as_bytes())
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(self.as_str())
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                deserializer.deserialize_str(Parser(Self::from_str))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(self.as_str())
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Display::fmt(self, f)
            }
        }
    };
}

short_name!(
    /// The name of a host in the topology. A host is a machine with one data folder.
    HostId, "a host name"
);
short_name!(
    /// The id of a process in the topology.
    ProcessId, "a process id"
);

/// Text checked by a rule, kept as it was written. Clones share it. `$decode` checks it where it is deserialised.
macro_rules! checked_text {
    ($(#[$doc:meta])* $name:ident, $what:literal, $rule:literal, $check:expr, $decode:expr) => {
        #[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
        $(#[$doc])*
        pub struct $name(Arc<str>);

        impl $name {
            /// The text as it was written.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl FromStr for $name {
            type Err = InvalidName;
            fn from_str(text: &str) -> Result<Self, InvalidName> {
                let check: fn(&str) -> bool = $check;
                if check(text) { Ok(Self(text.into())) } else { Err(InvalidName::new($what, $rule, text)) }
            }
        }

        impl TryFrom<String> for $name {
            type Error = InvalidName;
            fn try_from(text: String) -> Result<Self, InvalidName> {
                text.parse()
            }
        }

        impl From<$name> for String {
            fn from(name: $name) -> String {
                name.as_str().to_owned()
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_newtype_struct(stringify!($name), self.as_str())
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                deserializer.deserialize_string(Parser($decode))
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Debug::fmt(&self.0, f)
            }
        }
    };
}

checked_text!(
    /// An account's name, compared case-insensitively (see [`UserName::folded`]).
    UserName,
    "a name",
    "1 to 64 ASCII letters, digits, '_' or '-'",
    |text| !text.is_empty() && text.len() <= limits::NAME_CHARS_MAX && is_word(text),
    str::parse
);
checked_text!(
    /// The idempotency key of an account's request: a UUIDv7, unless the caller chose it.
    RequestId,
    "an id",
    "1 to 64 printable ASCII characters without spaces",
    |text| !text.is_empty() && text.len() <= 64 && all_bytes(text, |byte| byte.is_ascii_graphic()),
    str::parse
);
checked_text!(
    /// A user's text: 1 to 1,000 characters. Line breaks are allowed, other control characters are not.
    ///
    /// Parsing counts code points. `compose` counts as apps do, and so accepts longer texts.
    PostText,
    "a text",
    "1 to 1,000 characters, with no control characters except line breaks",
    |text| is_printable(text) && text.chars().nth(limits::POST_CHARS_MAX).is_none(),
    PostText::decode
);

checked_text!(
    /// A language as ISO 639 names it, perhaps with a region: `en`, `pt-BR`.
    Language,
    "a language",
    "a code such as en or pt-BR",
    |text| (2..=12).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'-'),
    str::parse
);
checked_text!(
    /// A hashtag, without `#` and in lowercase.
    Hashtag,
    "a hashtag",
    "1 to 100 lowercase letters, digits or '_', including at least one letter",
    spelling::is_valid,
    Hashtag::decode
);

/// Whether a text is not empty, and has no control characters except line breaks.
fn is_printable(text: &str) -> bool {
    let is_plain = all_bytes(text, |byte| matches!(byte, b' '..=b'~'));
    !text.is_empty() && (is_plain || !text.chars().any(|char| char.is_control() && char != '\n'))
}

impl PostText {
    /// Accepts any text that an entry can hold. It counts bytes, because hosts may have different Unicode tables; admission
    /// checks the length.
    pub fn stored(text: String) -> Result<Self, InvalidName> {
        Self::decode(&text)
    }

    fn decode(text: &str) -> Result<Self, InvalidName> {
        if is_printable(text) && text.len() <= limits::LONG_TEXT_BYTES_MAX {
            Ok(Self(text.into()))
        } else {
            text.parse()
        }
    }

    /// Whether it has more bytes than a process before version 16 can decode.
    pub fn is_large(&self) -> bool {
        self.0.len() > limits::TEXT_BYTES_MAX
    }

    /// Whether it has more code points than a process before version 6 can decode.
    pub fn is_long(&self) -> bool {
        self.0.chars().nth(limits::POST_CHARS_MAX).is_some()
    }
}

impl UserName {
    /// The registered name for a displayed one: it removes the suffix of a contested name.
    pub fn of_shown(shown: &str) -> Result<Self, InvalidName> {
        shown.split('~').next().unwrap_or_default().parse()
    }
}

impl Hashtag {
    /// Accepts any printable character outside ASCII, because a host with newer Unicode tables may know it as a letter.
    /// Admission checks the spelling.
    fn decode(text: &str) -> Result<Self, InvalidName> {
        let as_ascii = text.replace(|char: char| !char.is_ascii() && !char.is_control(), "a");
        if spelling::is_valid(&as_ascii) { Ok(Self(text.into())) } else { text.parse() }
    }

    /// Whether a hashtag may contain this character. That includes the combining marks that Thai, Hindi and other
    /// scripts need, and the non-joiner of Persian.
    pub fn may_hold(char: char) -> bool {
        spelling::is_word_char(char)
    }

    /// The stored form of a hashtag that was written with or without `#`: lowercase and composed. The cluster treats hashtags
    /// that differ only in width or Latin accents as one.
    pub fn fold(text: &str) -> String {
        spelling::normalize(text)
    }

    /// Whether it has a character such as the middle dot, which a process before version 6 cannot decode.
    pub fn has_joiner(&self) -> bool {
        !self.0.chars().all(Self::may_hold)
    }
}

impl RequestId {
    /// The id that all retention entries (trims) share, because none is ever retried.
    pub fn of_trim() -> Self {
        Self("trim".into())
    }

    /// The encodings of a UUIDv7 as an id: the current one, and the hyphenated one of older programs, whose ids are in
    /// stores and still come from clients. Within each encoding, ids sort by time.
    pub const FORMS: [fn(Uuid) -> Self; 2] = [Self::from, |uuid| Self(uuid.hyphenated().to_string().into())];

    /// The UUIDv7 that this id encodes; `None` if the caller chose another kind of id.
    pub fn uuid(&self) -> Option<Uuid> {
        // Every merge calls this, so it does not allocate.
        let uuid = if let Ok(digits) = <[u8; 26]>::try_from(self.0.as_bytes()) {
            let mut bytes = [0; 16];
            BASE32HEX_NOPAD.decode_mut(&digits.map(|digit| digit.to_ascii_uppercase()), &mut bytes).ok()?;
            Uuid::from_bytes(bytes)
        } else {
            Uuid::try_parse(&self.0).ok().filter(|_| self.0.len() == uuid::fmt::Hyphenated::LENGTH)?
        };
        let is_v7 = uuid.get_version_num() == 7 && uuid.get_variant() == Variant::RFC4122;
        (is_v7 && !self.0.bytes().any(|digit| digit.is_ascii_uppercase())).then_some(uuid)
    }
}

/// Encodes the UUID in base32hex, which is shorter than its usual form and still sorts by time.
impl From<Uuid> for RequestId {
    fn from(uuid: Uuid) -> Self {
        Self(BASE32HEX_NOPAD.encode(uuid.as_bytes()).to_ascii_lowercase().into())
    }
}

impl UserName {
    /// The form in which names are compared.
    pub fn folded(&self) -> String {
        self.0.to_ascii_lowercase()
    }
}

/// An Ed25519 public key: the identity of a user or a process.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PublicKey(pub [u8; 32]);

/// An account's id: the first 16 bytes of the BLAKE3 hash of its public key.
///
/// The hashes that identify jobs, invites, reports and devices have this type too, as in `RecordKey::Id`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct UserId(pub [u8; 16]);

impl UserId {
    /// The author of entries that no user requested.
    pub const NOBODY: Self = Self([0; 16]);

    /// The id of this key.
    pub fn of(key: &PublicKey) -> Self {
        let mut id = [0; 16];
        id.copy_from_slice(&blake3::hash(&key.0).as_bytes()[..16]);
        Self(id)
    }
}

/// Writes bytes as lower-case hexadecimal.
fn hex(bytes: &[u8], f: &mut fmt::Formatter<'_>) -> fmt::Result {
    // `encode_write` would clear a kilobyte for each id.
    let mut digits = [0; 64];
    bytes.chunks(32).try_for_each(|bytes| f.write_str(HEXLOWER.encode_mut_str(bytes, &mut digits[..2 * bytes.len()])))
}

/// Parses exactly `BYTES` bytes from hexadecimal.
fn unhex<const BYTES: usize>(text: &str, what: &'static str, rule: &'static str) -> Result<[u8; BYTES], InvalidName> {
    let bytes = HEXLOWER_PERMISSIVE.decode(text.as_bytes()).ok().and_then(|bytes| bytes.try_into().ok());
    bytes.ok_or_else(|| InvalidName::new(what, rule, text))
}

impl FromStr for PublicKey {
    type Err = InvalidName;
    fn from_str(text: &str) -> Result<Self, InvalidName> {
        unhex(text, "a key", "64 hexadecimal digits").map(Self)
    }
}

impl FromStr for UserId {
    type Err = InvalidName;
    fn from_str(text: &str) -> Result<Self, InvalidName> {
        unhex(text, "an account id", "32 hexadecimal digits").map(Self)
    }
}

impl fmt::Display for PublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        hex(&self.0, f)
    }
}

impl fmt::Debug for PublicKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        hex(&self.0[..4], f)
    }
}

impl fmt::Display for UserId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        hex(&self.0, f)
    }
}

impl fmt::Debug for UserId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        hex(&self.0[..4], f)
    }
}

/// Names that readers would take for those of the site's operators.
const RESERVED: [&str; 14] = [
    "abuse",
    "admin",
    "administrator",
    "gaggle",
    "help",
    "mod",
    "moderator",
    "official",
    "operator",
    "root",
    "security",
    "staff",
    "support",
    "system",
];

impl UserName {
    /// Whether no account of this cluster may take it.
    pub fn is_reserved_in(&self, cluster: &str) -> bool {
        RESERVED.contains(&self.folded().as_str()) || self.as_str().eq_ignore_ascii_case(cluster)
    }
}
