//! Reads the items of a JSON list one at a time, because an archive's list of posts can be larger than the memory.

use std::fmt;
use std::io::{BufRead, BufReader, Read};

use serde::de::{self, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::Value;

use super::allowance::Allowance;
use super::report::Error;

/// The bytes of one item. The longest real posts have a tenth of it.
const ITEM_BYTES_MAX: u64 = 1 << 20;
/// The bytes before the JSON, such as `window.YTD.tweets.part0 = `.
const PREFIX_BYTES_MAX: usize = 256;

/// Visits the items of a list, or of the `orderedItems` of an ActivityStreams collection. `name` is for errors.
pub(super) fn each(
    name: &str,
    input: impl Read,
    visit: &mut dyn FnMut(Value) -> Result<(), Error>,
) -> Result<(), Error> {
    let mut input = BufReader::new(input);
    for _ in 0..PREFIX_BYTES_MAX {
        match input.fill_buf().map_err(Error::damaged)?.first() {
            None | Some(b'[' | b'{') => break,
            Some(_) => input.consume(1),
        }
    }
    let allowance = Allowance::default();
    allowance.set(ITEM_BYTES_MAX);
    let mut parser = serde_json::Deserializer::from_reader(allowance.meter(input));
    let mut items = Items { visit, allowance, failure: None };
    let parsed = (&mut items).deserialize(&mut parser);
    items.failure.map_or_else(|| parsed.map_err(|error| Error::damaged(format!("{name}: {error}"))), Err)
}

/// Reads a small file that has one value, or a list of one.
pub(super) fn only(name: &str, input: impl Read) -> Result<Value, Error> {
    let mut bytes = Vec::new();
    input.take(ITEM_BYTES_MAX).read_to_end(&mut bytes).map_err(Error::damaged)?;
    let start = bytes.iter().position(|byte| b"[{".contains(byte)).unwrap_or(0);
    let value = serde::Deserialize::deserialize(&mut serde_json::Deserializer::from_slice(&bytes[start..]));
    let value: Value = value.map_err(|error| Error::damaged(format!("{name}: {error}")))?;
    Ok(list(&value).first().cloned().unwrap_or_default())
}

struct Items<'a> {
    visit: &'a mut dyn FnMut(Value) -> Result<(), Error>,
    allowance: Allowance,
    /// The error of `visit` that ended the parse.
    failure: Option<Error>,
}

impl<'de> DeserializeSeed<'de> for &mut Items<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, input: D) -> Result<(), D::Error> {
        input.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for &mut Items<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of posts")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        while let Some(item) = list.next_element()? {
            self.allowance.set(ITEM_BYTES_MAX);
            if let Err(error) = (self.visit)(item) {
                self.failure = Some(error);
                return Err(de::Error::custom("stopped"));
            }
        }
        Ok(())
    }

    fn visit_map<A: MapAccess<'de>>(self, mut fields: A) -> Result<(), A::Error> {
        let mut has_items = false;
        while let Some(key) = fields.next_key::<String>()? {
            if key == "orderedItems" {
                has_items = true;
                fields.next_value_seed(&mut *self)?;
            } else {
                fields.next_value::<IgnoredAny>()?;
            }
        }
        if has_items { Ok(()) } else { Err(de::Error::missing_field("orderedItems")) }
    }
}

/// A string field; empty if it is missing.
pub(super) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Parses a time in one of these `strptime` formats or in RFC 3339, as microseconds since 1970.
pub(super) fn parse_micros(time: &str, formats: &[&str]) -> Option<u64> {
    let parsed = formats.iter().find_map(|format| jiff::Timestamp::strptime(format, time).ok());
    parsed.or_else(|| time.parse().ok())?.as_microsecond().try_into().ok()
}

/// A list field. ActivityStreams may write a list of one without brackets.
pub(super) fn list(value: &Value) -> &[Value] {
    match value.as_array() {
        Some(items) => items,
        None if value.is_null() => &[],
        None => std::slice::from_ref(value),
    }
}
