//! Translates the errors, pages and e-mails that members read. The web UI translates its own texts.
//!
//! A primary rejects a sign-up with `the name ann is reserved: choose another name`. Programs may read that text, so it
//! cannot become a code. Instead, each catalogue here has the key `the name {name} is reserved: choose another name`, which
//! [`Locale::translate`] matches. A text that matches no key stays English. A language model made the translations.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::sync::OnceLock;

use maud::{Markup, html};

use gaggle_base::id::UserId;
use gaggle_client::ClientError;
use gaggle_client::v2::{Client, Collection, RecordKey, Value};

/// The code and the catalogue of each language.
const SOURCES: [(&str, &str); 8] = [
    ("en", "{}"),
    ("ar", include_str!("ar.json")),
    ("de", include_str!("de.json")),
    ("es", include_str!("es.json")),
    ("fr", include_str!("fr.json")),
    ("ja", include_str!("ja.json")),
    ("pt", include_str!("pt.json")),
    ("zh", include_str!("zh.json")),
];

/// Precedes the moderators' own words in an e-mail.
const REASON: &str = "Their reason:";

type Catalogue = BTreeMap<String, String>;

/// One of the site's languages. The default is English.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Locale(usize);

impl Locale {
    /// The preferred one in a list such as `pt-BR,en;q=0.5`.
    pub fn preferred_in(list: &str) -> Option<Self> {
        let weighted = list.rsplit(',').filter_map(|item| {
            let code = item.split(['-', '_', ';']).next()?.trim();
            let weight = item.split_once("q=").map_or(Some(1.0), |(_, weight)| weight.trim().parse::<f32>().ok())?;
            let found = SOURCES.iter().position(|(known, _)| known.eq_ignore_ascii_case(code))?;
            (weight > 0.0).then_some((weight, Self(found)))
        });
        weighted.max_by(|one, other| one.0.total_cmp(&other.0)).map(|(_, locale)| locale)
    }

    /// The language of an account or an applicant.
    pub async fn of_account(operator: &Client, user: UserId) -> Result<Self, ClientError> {
        let stored = operator.account_record(user, Collection::Locale, RecordKey::Own).await?.into_text();
        Ok(stored.and_then(|code| Self::preferred_in(code.as_str())).unwrap_or_default())
    }

    /// Makes it the language of the account that a client acts for.
    pub async fn store(self, client: &Client) -> Result<(), ClientError> {
        client.put(Collection::Locale, RecordKey::Own, self.code().parse().map_or(Value::Off, Value::Text)).await
    }

    pub fn code(self) -> &'static str {
        SOURCES[self.0].0
    }

    pub(crate) fn is_right_to_left(self) -> bool {
        self.code() == "ar"
    }

    fn catalogue(self) -> &'static Catalogue {
        static PARSED: [OnceLock<Catalogue>; SOURCES.len()] = [const { OnceLock::new() }; SOURCES.len()];
        PARSED[self.0].get_or_init(|| serde_json::from_str(SOURCES[self.0].1).unwrap_or_default())
    }

    /// The translation of a key.
    pub(crate) fn text(self, key: &str) -> &str {
        self.catalogue().get(key).map_or(key, String::as_str)
    }

    /// The translation of a key, with markup for its placeholders.
    pub(crate) fn markup(self, key: &str, values: &[(&str, Markup)]) -> Markup {
        html! {
            @for (text, name) in pieces(self.text(key)) {
                (text)
                @for (_, value) in values.iter().filter(|(known, _)| Some(*known) == name) {
                    @if self.is_right_to_left() { bdi { (value) } } @else { (value) }
                }
            }
        }
    }

    /// Translates an English message by the longest key that it matches.
    pub fn translate(self, message: &str) -> String {
        let bare = message.strip_prefix("Validation failed: ").unwrap_or(message);
        let matches = self.catalogue().iter().filter_map(|(key, text)| Some((key.len(), text, values_in(bare, key)?)));
        let Some((_, text, values)) = matches.max() else { return message.to_owned() };
        let filled = pieces(text).map(|(text, name)| match name.and_then(|name| values.get(name)) {
            // Without isolation, `@ann` reads `ann@` among Arabic words. In a link, the mark would become part of it.
            Some(value) if self.is_right_to_left() && !value.contains("://") => {
                format!("{text}\u{2068}{value}\u{2069}")
            }
            value => format!("{text}{}", value.unwrap_or(&"")),
        });
        filled.collect()
    }

    /// Translates the lines of an e-mail. Of a moderator's reason, only a fixed text of the site is translated.
    pub(crate) fn letter(self, body: &str) -> String {
        let mut is_quoted = false;
        let lines = body.split('\n').map(|line| {
            is_quoted |= line == REASON;
            if is_quoted { self.text(line).to_owned() } else { self.translate(line) }
        });
        Vec::from_iter(lines).join("\n")
    }
}

/// The literal parts of a key or a translation, each with the name of the placeholder after it.
fn pieces(template: &str) -> impl Iterator<Item = (&str, Option<&str>)> {
    template.split('}').map(|piece| piece.split_once('{').map_or((piece, None), |(text, name)| (text, Some(name))))
}

/// The values of a key's placeholders, if a message matches it.
fn values_in<'a>(mut message: &'a str, key: &'a str) -> Option<BTreeMap<&'a str, &'a str>> {
    let mut values = BTreeMap::new();
    let mut open = None;
    for (text, next) in pieces(key) {
        let (value, rest) = match (open, next) {
            (None, _) => ("", message.strip_prefix(text)?),
            (Some(_), Some(_)) => message.split_once(text)?,
            (Some(_), None) => (message.strip_suffix(text)?, ""),
        };
        values.extend(open.map(|name| (name, value)));
        message = rest;
        open = next;
    }
    message.is_empty().then_some(values)
}
