//! Splits a search into words and Mastodon's operators, such as `from:ann`, `has:media` and `-word`.
//!
//! What is no valid operator is a word: `after:party` and `https://` are both searched for.

use std::ops::Range;

use super::words;
use gaggle_base::id::{Language, spelling};
use gaggle_base::time::{DAY, Wall, micros};

/// A property of a post that a search can ask for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Property {
    /// Any attachment, or one of this kind.
    Media(Option<&'static str>),
    Poll,
    Link,
    /// A preview of its link.
    Card,
    Quote,
    Reply,
    Sensitive,
    /// A language, or a regional form of it.
    Language(String),
    /// The viewer wrote, received or marked it.
    InLibrary,
    /// Everybody can find it.
    Public,
    /// Every post has this.
    Any,
}

/// What a part of a search asks for.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Operator<'a> {
    /// The name of the author, or `me`.
    From(&'a str),
    /// The dates within which the post was written.
    Written(Range<Wall>),
    Has(Property),
    /// A word or a quoted phrase.
    Text(&'a str),
}

/// A parsed search.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Search<'a> {
    /// The words and phrases that a post must contain.
    pub(super) words: String,
    /// What else must hold.
    pub(super) required: Vec<Operator<'a>>,
    /// What must not hold.
    pub(super) excluded: Vec<Operator<'a>>,
}

impl<'a> Search<'a> {
    pub(super) fn parse(text: &'a str) -> Self {
        let mut search = Self::default();
        let mut rest = text.trim_start();
        while !rest.is_empty() {
            let negated = rest.strip_prefix('-').filter(|rest| can_negate(rest));
            let (token, after) = split_token(negated.unwrap_or(rest));
            match (operator(token), negated) {
                (operator, Some(_)) => search.excluded.push(operator.unwrap_or(Operator::Text(token))),
                (Some(operator), None) => search.required.push(operator),
                (None, None) => search.words.extend([token, " "]),
            }
            rest = after.trim_start();
        }
        search
    }
}

/// Whether a word is an operator of the form `name:value`, negated or not.
pub fn is_operator(word: &str) -> bool {
    operator(word.strip_prefix('-').unwrap_or(word)).is_some()
}

/// Whether a hyphen before a text negates it. It does not in `-5`, `->` and `--help`.
fn can_negate(text: &str) -> bool {
    text.starts_with(|first: char| first.is_alphabetic() || first == '@' || spelling::SIGNS.contains(&first))
        || words::split_phrase(text).is_some()
}

/// The first word or quoted phrase, and the rest.
fn split_token(text: &str) -> (&str, &str) {
    let unquoted = words::split_phrase(text).map_or(text, |(_, after)| after);
    let rest = unquoted.trim_start_matches(|char: char| !char.is_whitespace());
    text.split_at(text.len() - rest.len())
}

fn operator(token: &str) -> Option<Operator<'_>> {
    let (name, value) = token.split_once(':').filter(|(_, value)| !value.is_empty())?;
    Some(match name.to_ascii_lowercase().as_str() {
        "from" => Operator::From(value),
        "before" => Operator::Written(Wall(0)..day(value)?.start),
        "during" => Operator::Written(day(value)?),
        "after" => Operator::Written(day(value)?.end..Wall(u64::MAX)),
        name => Operator::Has(property(name, &value.to_ascii_lowercase())?),
    })
}

fn property(name: &str, value: &str) -> Option<Property> {
    Some(match (name, value) {
        ("has", "media") => Property::Media(None),
        ("has", "image") => Property::Media(Some("image")),
        ("has", "video") => Property::Media(Some("video")),
        ("has", "audio") => Property::Media(Some("audio")),
        ("has", "poll") => Property::Poll,
        ("has", "link") => Property::Link,
        ("has", "embed") => Property::Card,
        ("has" | "is", "quote") => Property::Quote,
        ("is", "reply") => Property::Reply,
        ("is", "sensitive") => Property::Sensitive,
        ("language", code) if code.parse::<Language>().is_ok() => Property::Language(code.to_owned()),
        ("in", "library") => Property::InLibrary,
        ("in", "public") => Property::Public,
        ("in", "all") => Property::Any,
        (_, _) => return None,
    })
}

/// The day in UTC that `YYYY-MM-DD` names.
fn day(text: &str) -> Option<Range<Wall>> {
    let start = text.parse::<jiff::civil::Date>().ok()?.duration_since(jiff::civil::date(1970, 1, 1)).as_micros();
    let wall = |time: i128| Wall(u64::try_from(time).unwrap_or(0));
    Some(wall(start)..wall(start + i128::from(micros(DAY))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operators_are_taken_out_of_the_words() {
        let expected = Search {
            words: "wild “two from:geese”, ".to_owned(),
            required: vec![Operator::From("@Ann"), Operator::Written(Wall(micros(DAY))..Wall(2 * micros(DAY)))],
            excluded: vec![Operator::Has(Property::Reply), Operator::Text("\"a b\""), Operator::Text("#tag")],
        };
        let text = " wild From:@Ann -is:Reply “two from:geese”, -\"a b\" during:1970-01-02 -#tag";
        assert_eq!(Search::parse(text), expected);
    }

    #[test]
    fn anything_else_stays_a_word() {
        let text = "after:party before:2026-02-30 has:wings from: https://a.example 12:30 - -5 -> --help a-b ";
        assert_eq!(Search::parse(text), Search { words: text.to_owned(), ..Search::default() });
    }
}
