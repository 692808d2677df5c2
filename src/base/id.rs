//! Identifiers: newtypes that offer only meaningful operations.
//!
//! Invariants: a `ProcessId` and a `HostId` are 1 to 16 characters of `[A-Za-z0-9_-]`; a `RequestId` is 1 to 64
//! printable ASCII characters without spaces; a `UserName` is 1 to 64 characters of `[A-Za-z0-9_-]`. Decoding
//! checks the same rules as parsing, so a peer cannot introduce a name that a user could not type.

mod entry;
mod name;
pub mod spelling;
mod vector;

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::time::Hlc;
pub use entry::{EntryId, Epoch, Origin, Seq};
pub use name::is_word;
pub use name::{Hashtag, HostId, InvalidName, Language, PostText, ProcessId, PublicKey, RequestId, UserId, UserName};
pub use vector::VersionVector;

/// The entries that a client has seen. Its reads and writes wait until the serving host holds them.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct SessionToken {
    /// The entries that the client has seen.
    pub vector: VersionVector,
    /// In a response, the host's time. Hosts ignore the value that a client sends.
    pub hlc: Hlc,
}

impl SessionToken {
    /// Adds everything that another token has seen.
    pub fn merge(&mut self, other: &Self) {
        self.vector.merge(&other.vector);
        self.hlc = self.hlc.max(other.hlc);
    }
}

/// The order-independent sum of the hashes of all rows: hosts with the same entries have the same digest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
pub struct Digest(pub u128);

impl fmt::Display for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:032x}", self.0)
    }
}

impl fmt::Debug for Digest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:08x}", self.0 >> 96)
    }
}

/// A client's connection to one process, numbered by that process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct ClientId(pub u64);

/// A live feed of one process, numbered by that process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FeedId(pub u64);

#[cfg(test)]
mod tests {
    use super::*;
    use crate::time::Wall;

    #[test]
    fn entries_of_two_hosts_never_have_the_same_clock() {
        let origin = |incarnation| Origin { host: "h".parse().unwrap(), incarnation };
        let mut one = Hlc::ZERO;
        let mut two = Hlc::ZERO;
        let mut seen = std::collections::BTreeSet::new();
        for round in 0..100 {
            for (clock, origin) in [(&mut one, origin(0x70)), (&mut two, origin(0x3f))] {
                let next = clock.tick_at(Wall(round / 30), origin);
                assert!(next > *clock && seen.insert(next), "{next:?}");
                *clock = next;
            }
        }
    }

    #[test]
    fn a_hashtag_that_was_stored_in_another_form_can_be_read() {
        let stored = "\u{9b8}\u{9ae}\u{9df}";
        assert_eq!(stored.parse::<Hashtag>().unwrap().as_str(), stored);
        assert_ne!(Hashtag::fold(stored), stored);
        assert!("Big".parse::<Hashtag>().is_err());
    }

    #[test]
    fn names_keep_their_rules_when_decoded() {
        assert!("a b".parse::<HostId>().is_err());
        assert!("seventeen-letters".parse::<ProcessId>().is_err());
        let host: HostId = "lenss3".parse().unwrap();
        assert_eq!(HostId::from_bytes(host.to_bytes()), Ok(host));
        let bytes = crate::convert::encode("bad name");
        assert!(postcard::from_bytes::<UserName>(&bytes).is_err());
        for (text, is_valid) in [("a\rb", false), ("a\u{7f}", false), ("é\u{85}", false), ("", false), ("é\nb", true)]
        {
            assert_eq!(postcard::from_bytes::<PostText>(&crate::convert::encode(text)).is_ok(), is_valid, "{text:?}");
        }
        for (id, is_valid) in [("a b", false), ("é", false), ("", false), ("a~!", true)] {
            assert_eq!(postcard::from_bytes::<RequestId>(&crate::convert::encode(id)).is_ok(), is_valid, "{id:?}");
        }
    }

    #[test]
    fn a_name_is_also_decoded_from_bytes() {
        use serde::de::value::{BytesDeserializer, Error};
        let decode = |bytes| UserName::deserialize(BytesDeserializer::<Error>::new(bytes)).ok().map(String::from);
        assert_eq!([&b"ann"[..], b"a b", b"\xff"].map(decode), [Some("ann".to_owned()), None, None]);
    }

    #[test]
    fn posts_are_counted_in_characters() {
        assert!("é".repeat(1000).parse::<PostText>().is_ok());
        assert!("é".repeat(1001).parse::<PostText>().is_err());
        assert!("".parse::<PostText>().is_err());
    }
}
