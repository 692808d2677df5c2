//! Conversions that every room uses: values to bytes and back, and numbers to sizes.
//!
//! A conversion of our own value cannot fail. If one does, the process ends with the reason: an empty or wrong value in
//! its place would be stored and sent to other hosts. Bytes from outside may be anything, so [`decode`] gives an error.

pub mod path;
pub mod spreadsheet;
pub mod text;

use std::net::{IpAddr, Ipv4Addr};

use data_encoding::BASE64URL_NOPAD;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

#[cfg(not(target_pointer_width = "64"))]
compile_error!("gaggle maps its store into memory and needs a 64-bit machine");

/// Most values fit, so that their bytes are not moved to a larger place again and again.
pub const USUAL_BYTES: usize = 256;

/// The bytes of a value, on the wire and on disk.
pub fn encode<T: Serialize + ?Sized>(value: &T) -> Vec<u8> {
    append(Vec::with_capacity(USUAL_BYTES), value)
}

/// These bytes, and after them those of a value.
#[expect(clippy::expect_used, reason = "our types derive Serialize from plain fields, which postcard can all write")]
pub fn append<T: Serialize + ?Sized>(bytes: Vec<u8>, value: &T) -> Vec<u8> {
    postcard::to_io(value, bytes).expect("a value of ours has no encoding")
}

/// The value that these bytes stand for. Every byte must be used: two readers must never disagree on what a message says.
pub fn decode<'a, T: Deserialize<'a>>(bytes: &'a [u8]) -> Result<T, String> {
    let (value, rest) = postcard::take_from_bytes(bytes).map_err(|error| error.to_string())?;
    if rest.is_empty() { Ok(value) } else { Err(format!("{} bytes after its end", rest.len())) }
}

/// For `#[serde(with)]`: a list of byte strings, each copied whole. Its bytes are the same as without.
pub mod byte_strings {
    use serde::{Deserialize, Deserializer, Serializer};
    use serde_bytes::{ByteBuf, Bytes};

    /// Writes the list.
    pub fn serialize<S: Serializer>(all: &[Vec<u8>], serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(all.iter().map(|bytes| Bytes::new(bytes)))
    }

    /// Reads the list.
    pub fn deserialize<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<Vec<u8>>, D::Error> {
        Ok(Vec::<ByteBuf>::deserialize(deserializer)?.into_iter().map(ByteBuf::into_vec).collect())
    }
}

/// Whom an address is counted for: everybody has 2^64 addresses of an IPv6 network, and each user of this machine all of 127.0.0.0/8.
pub fn network(addr: IpAddr) -> IpAddr {
    match addr.to_canonical() {
        IpAddr::V6(addr) => IpAddr::V6((u128::from(addr) >> 64 << 64).into()),
        IpAddr::V4(addr) if addr.is_loopback() => Ipv4Addr::LOCALHOST.into(),
        addr @ IpAddr::V4(_) => addr,
    }
}

/// A value as text that fits into addresses and files: cursors and session tokens.
pub fn to_text<T: Serialize>(value: &T) -> String {
    BASE64URL_NOPAD.encode(&encode(value))
}

/// The inverse of [`to_text`].
pub fn from_text<T: DeserializeOwned>(text: &str) -> Option<T> {
    decode(&BASE64URL_NOPAD.decode(text.trim().as_bytes()).ok()?).ok()
}

/// A number as a size or an index.
#[expect(clippy::cast_possible_truncation, reason = "both have 64 bits, as checked above")]
pub fn to_usize(number: impl Into<u64>) -> usize {
    number.into() as usize
}

/// A text without the control characters that no post may have: nobody sees them. Tabs become spaces.
pub fn plain(text: &str) -> String {
    let text = text.replace("\r\n", "\n").replace(['\r', '\u{b}'], "\n").replace('\t', "    ");
    text.replace(|char: char| char.is_control() && char != '\n', "")
}

/// Whether nobody sees a character, or it turns the text around it. Those that join letters and emojis are needed.
pub fn is_unseen(char: char) -> bool {
    let is_format = matches!(char, '\u{ad}' | '\u{34f}' | '\u{61c}' | '\u{180e}' | '\u{200b}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{2069}' | '\u{feff}');
    // Letters without a shape.
    let is_blank = matches!(char, '\u{115f}' | '\u{1160}' | '\u{2800}' | '\u{3164}' | '\u{ffa0}');
    is_format || is_blank || char.is_control()
}

/// `concat` for the keys that most requests build. It is inlined, and copies parts of a fixed width without calling `memcpy`.
#[inline]
pub fn join<const N: usize>(parts: [&[u8]; N]) -> Vec<u8> {
    let mut key = Vec::with_capacity(parts.iter().map(|part| part.len()).sum());
    for part in parts {
        key.extend_from_slice(part);
    }
    key
}

/// `name@domain` as it is compared: in lowercase, and with an international domain in ASCII.
pub fn folded_handle(handle: &str) -> String {
    let international = handle.split_once('@').filter(|(_, domain)| !domain.is_ascii());
    let ascii =
        international.and_then(|(name, domain)| Some(format!("{name}@{}", idna::domain_to_ascii(domain).ok()?)));
    ascii.as_deref().unwrap_or(handle).to_lowercase()
}

/// An e-mail address with its domain in ASCII, and in Unicode.
pub fn address_spellings(address: &str) -> [String; 2] {
    let both = address.rsplit_once('@').and_then(|(name, domain)| {
        let ascii = if domain.is_ascii() { domain.to_owned() } else { idna::domain_to_ascii(domain).ok()? };
        Some([format!("{name}@{ascii}"), format!("{name}@{}", idna::domain_to_unicode(domain).0)])
    });
    both.unwrap_or_else(|| [address.to_owned(), address.to_owned()])
}

/// Whether two e-mail addresses are equal, apart from their case and the spelling of their domain.
pub fn is_same_address(one: &str, other: &str) -> bool {
    address_spellings(one)[0].eq_ignore_ascii_case(&address_spellings(other)[0])
}

/// Reads a length of time in any letter case, such as `5s`, `5 minutes` or `1h 30m`. A day has 24 hours.
pub fn duration(text: &str) -> Option<std::time::Duration> {
    let span: jiff::Span = text.to_ascii_lowercase().parse().ok()?;
    span.to_duration(jiff::SpanRelativeTo::days_are_24_hours()).ok()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{Origin, Seq, SessionToken, VersionVector};
    use crate::time::Hlc;

    #[test]
    fn a_duration_has_a_unit_in_any_letter_case() {
        let seconds = |text| duration(text).map(|duration| duration.as_secs());
        assert_eq!(["30s", "30 sec", "5M", "5 Minutes", "1hour"].map(seconds), [30, 30, 300, 300, 3_600].map(Some));
        assert_eq!(["0s", "2 DAYS", "65535d", "1h 30m"].map(seconds), [0, 172_800, 5_662_224_000, 5_400].map(Some));
        assert_eq!(["5", "", "-5s", "1 month", "soon"].map(seconds), [None; 5]);
    }

    #[test]
    fn what_nobody_sees_refuses_no_post() {
        assert_eq!(plain("it\u{92}s\r\nfine\ra\tb\u{b}c\u{85}"), "its\nfine\na    b\nc");
    }

    #[test]
    fn addresses_that_one_person_has_count_as_one() {
        let of = |addr: &str| network(addr.parse().unwrap());
        assert_eq!([of("127.9.9.9"), of("::ffff:127.0.0.2")], [of("127.0.0.1"); 2]);
        assert_eq!(of("2001:db8::1"), of("2001:db8::2"));
        assert_ne!(of("192.0.2.1"), of("192.0.2.2"));
    }

    struct Broken;

    impl Serialize for Broken {
        fn serialize<S: serde::Serializer>(&self, _: S) -> Result<S::Ok, S::Error> {
            Err(serde::ser::Error::custom("broken"))
        }
    }

    #[test]
    #[should_panic(expected = "a value of ours has no encoding")]
    fn a_failed_encoding_ends_the_process() {
        encode(&Broken);
    }

    #[test]
    fn cursors_and_tokens_come_back_from_text() {
        let vector: VersionVector =
            [(Origin { host: "lenss3".parse().unwrap(), incarnation: 7 }, Seq(9))].into_iter().collect();
        assert_eq!(from_text(&to_text(&vector)), Some(vector.clone()));
        let token = SessionToken { vector, hlc: Hlc(5) };
        assert_eq!(from_text(&format!("{}\n", to_text(&token))), Some(token.clone()));
        for wrong in ["!", "AAAA", &(to_text(&token) + "A")] {
            assert_eq!(from_text::<SessionToken>(wrong), None, "{wrong}");
        }
    }

    proptest::proptest! {
        #[test]
        fn texts_that_people_mistype_are_refused_or_read(
            text in "\\PC{0,80}",
            bytes in proptest::collection::vec(0_u8.., 0..60),
        ) {
            for text in [text, BASE64URL_NOPAD.encode(&bytes)] {
                let _ = (from_text::<SessionToken>(&text), from_text::<VersionVector>(&text));
            }
        }
    }

    #[test]
    fn every_byte_must_be_used() {
        let mut bytes = encode("text");
        assert_eq!(decode::<&str>(&bytes), Ok("text"));
        bytes.push(0);
        assert_eq!(decode::<&str>(&bytes), Err("1 bytes after its end".to_owned()));
        assert!(decode::<&str>(&bytes[..3]).is_err());
    }
}
