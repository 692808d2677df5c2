//! The encoding with tagged optional fields: CBOR maps with numeric keys.
//!
//! A new field takes the next free tag and is an `Option`. It is omitted when it is `None`, so existing bytes keep
//! their meaning and their canonical form. A reader of a response skips tags that it does not know. A reader of a
//! request or an entry rejects them ([`decode_exact`]): to ignore a field there could widen an audience.
//!
//! The functions here are never inlined. A crate then reuses the instances of its dependencies, instead of compiling the
//! codec of each type again.

use minicbor::{Decode, Decoder, Encode};

use gaggle_base::convert::{USUAL_BYTES, to_usize};

/// The most items of a page for which memory is reserved in advance. Its stated length comes from the network.
pub const PAGE_RESERVED_MAX: usize = 80;

/// Encodes a value.
#[expect(clippy::expect_used, reason = "writing to a Vec cannot fail, and our types have no fallible encoder")]
#[inline(never)]
pub fn encode<T: Encode<()>>(value: &T) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(USUAL_BYTES);
    minicbor::encode(value, &mut bytes).expect("a model value has no encoding");
    bytes
}

/// Decodes a value, and skips unknown fields.
#[inline(never)]
pub fn decode<'a, T: Decode<'a, ()>>(bytes: &'a [u8]) -> Result<T, String> {
    minicbor::decode(bytes).map_err(|error| error.to_string())
}

/// Decodes a value, and rejects unknown fields, trailing bytes and non-canonical forms.
pub fn decode_exact<'a, T: Decode<'a, ()> + Encode<()>>(bytes: &'a [u8]) -> Result<T, String> {
    let value = decode(bytes)?;
    if encode(&value) == bytes { Ok(value) } else { Err("it has a field that this version does not know".to_owned()) }
}

/// For `#[cbor(decode_with)]`: decodes a list of large items into one allocation, where a growing vector would move them.
pub(super) fn decode_page<'a, C, T: Decode<'a, C>>(
    input: &mut Decoder<'a>,
    context: &mut C,
) -> Result<Vec<T>, minicbor::decode::Error> {
    let mut items = Vec::with_capacity(to_usize(input.probe().array()?.unwrap_or(0)).min(PAGE_RESERVED_MAX));
    for item in input.array_iter_with(context)? {
        items.push(item?);
    }
    Ok(items)
}

/// Defines a module for `#[serde(with)]` that embeds a tagged value in postcard, as a byte string.
macro_rules! serde_adapter {
    ($(#[$doc:meta])* $module:ident, $decode:ident) => {
        $(#[$doc])*
        pub mod $module {
            use minicbor::{Decode, Encode};
            use serde::{Deserialize, Deserializer, Serializer, de};

            pub fn serialize<T: Encode<()>, S: Serializer>(value: &T, out: S) -> Result<S::Ok, S::Error> {
                out.serialize_bytes(&super::encode(value))
            }

            pub fn deserialize<'de, T, D>(input: D) -> Result<T, D::Error>
            where
                T: Decode<'de, ()> + Encode<()>,
                D: Deserializer<'de>,
            {
                super::$decode(<&[u8]>::deserialize(input)?).map_err(de::Error::custom)
            }
        }
    };
}

serde_adapter!(
    /// For requests and entries: unknown fields are an error.
    exact, decode_exact
);
serde_adapter!(
    /// For responses: unknown fields are skipped.
    lenient, decode
);

/// Like [`exact`], for formats that cannot lend bytes, such as JSON.
pub mod owned {
    use minicbor::{Decode, Encode};
    use serde::{Deserialize, Deserializer, de};

    pub use super::exact::serialize;

    pub fn deserialize<'de, T, D>(input: D) -> Result<T, D::Error>
    where
        T: for<'a> Decode<'a, ()> + Encode<()>,
        D: Deserializer<'de>,
    {
        super::decode_exact(&serde_bytes::ByteBuf::deserialize(input)?).map_err(de::Error::custom)
    }
}

pub(super) use gaggle_base::positional;

positional!(crate::order::Timestamp);

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq, Encode, Decode)]
    #[cbor(map)]
    struct Old {
        #[n(0)]
        first: u8,
    }

    #[derive(Debug, PartialEq, Encode, Decode)]
    #[cbor(map)]
    struct New {
        #[n(0)]
        first: u8,
        #[n(1)]
        second: Option<u8>,
    }

    #[test]
    fn a_new_optional_field_changes_no_existing_bytes() {
        let old = encode(&Old { first: 7 });
        assert_eq!(encode(&New { first: 7, second: None }), old);
        assert_eq!(decode_exact(&old), Ok(New { first: 7, second: None }));
    }

    #[test]
    fn an_unknown_field_is_skipped_in_a_response_and_rejected_in_a_request() {
        let new = encode(&New { first: 7, second: Some(8) });
        assert_eq!(decode(&new), Ok(Old { first: 7 }));
        assert!(decode_exact::<Old>(&new).is_err());
    }
}
