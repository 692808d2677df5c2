//! A serde deserializer over the flat input. The parent module documents the rule for each type.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::str::FromStr;

use serde::de::value::{MapDeserializer, SeqDeserializer};
use serde::de::{DeserializeOwned, Deserializer, IntoDeserializer, Visitor};

use crate::params::input::Input;

/// Why the input does not fit the type.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Error(String);

impl serde::de::Error for Error {
    fn custom<T: Display>(message: T) -> Self {
        Self(message.to_string())
    }

    fn missing_field(field: &'static str) -> Self {
        Self(format!("{field} is missing"))
    }
}

pub(super) fn from_input<T: DeserializeOwned>(input: &Input) -> Result<T, Error> {
    T::deserialize(Node { input, name: String::new() })
}

/// The meaning of a boolean parameter.
pub fn is_true(text: &str) -> bool {
    !matches!(text.to_ascii_lowercase().as_str(), "false" | "0" | "f" | "off" | "no")
}

/// One parameter with everything nested in it. The root has the empty name.
#[derive(Clone)]
struct Node<'a> {
    input: &'a Input,
    name: String,
}

impl<'a> Node<'a> {
    fn child(&self, key: &str) -> Self {
        let name = if self.name.is_empty() { key.to_owned() } else { format!("{}[{key}]", self.name) };
        Self { input: self.input, name }
    }

    /// The values of exactly this name.
    fn values(&self) -> &'a [String] {
        self.input.0.get(&self.name).map_or(&[], Vec::as_slice)
    }

    /// The last value, which must not be empty.
    fn text(&self) -> Result<&'a str, Error> {
        let last = self.values().last().filter(|text| !text.is_empty());
        last.map(String::as_str).ok_or_else(|| Error(format!("{} is missing", self.name)))
    }

    /// The last value as a number.
    fn number<T: FromStr>(&self) -> Result<T, Error> {
        self.text()?.parse().map_err(|_| Error(format!("{} must be a whole number within its range", self.name)))
    }

    /// The nested parameters, each with the key of the child that it belongs to.
    fn nested(&self) -> impl Iterator<Item = (&'a str, &'a Vec<String>)> {
        self.input.0.iter().filter_map(|(name, values)| {
            let key = match name.strip_prefix(&self.name)? {
                whole if self.name.is_empty() => whole.split('[').next()?,
                rest => rest.strip_prefix('[')?.split_once(']')?.0,
            };
            Some((key, values))
        })
    }
}

impl IntoDeserializer<'_, Error> for Node<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

impl<'de> Deserializer<'de> for Node<'_> {
    type Error = Error;

    /// Without a type to go by, yields all values, including nested ones.
    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let values = self.values().iter().chain(self.nested().flat_map(|(_, values)| values));
        visitor.visit_seq(SeqDeserializer::new(values.map(String::as_str)))
    }

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_bool(is_true(self.text()?))
    }

    fn deserialize_u32<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_u32(self.number()?)
    }

    fn deserialize_u64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_u64(self.number()?)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_str(self.text()?)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.text().is_ok() { visitor.visit_some(self) } else { visitor.visit_none() }
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(SeqDeserializer::new(self.values().iter().map(String::as_str)))
    }

    /// Every member of a tuple reads the same parameters.
    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(SeqDeserializer::new(std::iter::repeat_n(self, length)))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let keys: BTreeSet<&str> = self.nested().map(|(key, _)| key).collect();
        visitor.visit_map(MapDeserializer::new(keys.into_iter().map(|key| (key, self.child(key)))))
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        self.deserialize_map(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        match self.text()? {
            text if variants.contains(&text) => visitor.visit_enum(text.into_deserializer()),
            _ => Err(Error(format!("{} must be one of: {}", self.name, variants.join(", ")))),
        }
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    serde::forward_to_deserialize_any! {
        i8 i16 i32 i64 u8 u16 f32 f64 char str bytes byte_buf unit unit_struct newtype_struct tuple_struct identifier
    }
}
