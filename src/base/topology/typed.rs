//! Reads a topology file as people type it: in any letter case, with stray spaces, or pasted from a web page.
//!
//! Names (of the cluster, hosts and processes) and paths keep their case, because they identify stored data.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::de::DeserializeOwned;
use toml::Spanned;
use toml::de::{DeTable, DeValue, Deserializer};

use super::source::{Source, TopologyError};

/// The keys whose values are keywords.
const KEYWORDS: [&str; 4] = ["role", "ack", "registration", "max_age"];
/// The keys whose values are paths. Only the file system can tell whether their spaces are meant.
const PATHS: [&str; 6] = ["data", "certs", "cert", "key", "ca", "s3_credentials"];

/// TOML values that replace those of a file, by dotted key. `None` removes the file's.
pub type Overrides = BTreeMap<&'static str, Option<String>>;

/// The text with what copying and pasting did to it undone. Valid TOML stays as it is, and every line keeps its number.
pub(super) fn repaired(text: &str) -> Cow<'_, str> {
    if DeTable::parse(text).is_ok() {
        return text.into();
    }
    text.lines().map(|line| repaired_line(line) + "\n").collect::<String>().into()
}

fn repaired_line(line: &str) -> String {
    if line.trim_start().starts_with("```") {
        return String::new();
    }
    let mut line = line.replace(char::is_whitespace, " ").replace(['\u{200b}', '\u{feff}'], "");
    if !line.contains(['"', '\'']) {
        line = line.replace(['“', '”', '„'], "\"").replace(['‘', '’'], "'");
    }
    let value = line.split('#').next().and_then(|code| code.split_once('=')).map(|(_, value)| value.trim());
    if value.is_some_and(|value| value.eq_ignore_ascii_case("true") || value.eq_ignore_ascii_case("false")) {
        line.make_ascii_lowercase();
    }
    line
}

/// Deserializes a file, with its keys and keywords in lowercase and its strings trimmed.
pub(super) fn deserialize<T: DeserializeOwned>(source: &Source<'_>, overrides: &Overrides) -> Result<T, TopologyError> {
    let invalid = |error: toml::de::Error| source.error(error.span().unwrap_or(0..0), one_line(error.message()));
    let mut root = DeTable::parse(source.text).map_err(invalid)?;
    fold_table(root.get_mut(), source)?;
    for (path, literal) in overrides {
        let value = literal.as_deref().map(DeValue::parse).transpose().map_err(invalid)?;
        replace(root.get_mut(), path, value.map(Spanned::into_inner));
    }
    fold_table(root.get_mut(), source)?;
    T::deserialize(Deserializer::from(root)).map_err(invalid)
}

/// Sets or removes a dotted key. A table goes with its last key.
fn replace<'a>(table: &mut DeTable<'a>, path: &'a str, value: Option<DeValue<'a>>) {
    let (name, rest) = path.split_once('.').unwrap_or((path, ""));
    let key = Spanned::new(0..0, Cow::Borrowed(name));
    let old = table.remove(&key);
    let new = if rest.is_empty() {
        value.map(|value| Spanned::new(0..0, value))
    } else {
        let mut inner = old.unwrap_or_else(|| Spanned::new(0..0, DeValue::Table(DeTable::new())));
        if let DeValue::Table(inner) = inner.get_mut() {
            replace(inner, rest, value);
        }
        Some(inner).filter(|inner| !inner.get_ref().as_table().is_some_and(DeTable::is_empty))
    };
    if let Some(new) = new {
        table.insert(key, new);
    }
}

fn one_line(message: &str) -> String {
    message.lines().map(str::trim).filter(|line| !line.is_empty()).collect::<Vec<_>>().join(", ")
}

fn fold_table(table: &mut DeTable<'_>, source: &Source<'_>) -> Result<(), TopologyError> {
    for (key, mut value) in std::mem::take(table) {
        let span = key.span();
        let name = key.get_ref().trim().to_ascii_lowercase().replace('-', "_");
        // A garbled path could lead to an empty store.
        if value.get_ref().as_str().is_some_and(|text| text.contains(char::REPLACEMENT_CHARACTER)) {
            return Err(source.error(span, format!("the value of `{name}` is not UTF-8: save the file as UTF-8")));
        }
        fold_value(&name, value.get_mut(), source)?;
        if table.insert(Spanned::new(span.clone(), name.clone().into()), value).is_some() {
            return Err(source.error(span, format!("`{name}` appears in two spellings: use one throughout")));
        }
    }
    Ok(())
}

fn fold_value(key: &str, value: &mut DeValue<'_>, source: &Source<'_>) -> Result<(), TopologyError> {
    match value {
        DeValue::Table(table) => fold_table(table, source)?,
        DeValue::Array(items) => items.iter_mut().try_for_each(|item| fold_value(key, item.get_mut(), source))?,
        DeValue::String(text) if KEYWORDS.contains(&key) => *text = text.trim().to_ascii_lowercase().into(),
        DeValue::String(text) if !PATHS.contains(&key) => *text = text.trim().to_owned().into(),
        DeValue::String(_) | DeValue::Integer(_) | DeValue::Float(_) | DeValue::Boolean(_) | DeValue::Datetime(_) => {}
    }
    Ok(())
}
