//! What a post asks its reader to open or to contact: links, addresses and pictures.
//!
//! Spam has no use without one, whereas condolences and greetings rarely have any. So a post without a payload matches
//! nothing, however many others have its words.

use super::sketch;
use gaggle_protocol::model::text::{self, Part};
use gaggle_protocol::model::users::wave::{Feature, FeatureKind};

/// The links, the addresses and the pictures of a post that count.
const EACH_MAX: usize = 2;
/// A payload with at most so many words is bare. Random characters and hashtags do not make a message.
const BARE_WORDS_MAX: usize = 3;
/// The parameters by which sites name a page, as in `watch?v=1`. All others are noise.
const NAMING_PARAMETERS: [&str; 7] = ["id", "list", "p", "q", "t", "title", "v"];
/// The digits of a telephone number, and the characters of a wallet's address.
const PHONE_DIGITS_MIN: usize = 9;
const WALLET_CHARS_MIN: usize = 26;

/// What is examined of a post.
#[derive(Default)]
pub(crate) struct Content<'a> {
    pub(crate) text: &'a str,
    /// A link that only its markup has.
    pub(crate) link: Option<&'a str>,
    /// The blurhash of each picture, which survives a new upload, or else its URL.
    pub(crate) pictures: Vec<&'a str>,
}

impl Content<'_> {
    /// Its features; none if it has no payload. A link to the site itself is none, and neither is the bare name of a known server.
    pub(crate) fn features(&self, site: &str, is_known_server: impl Fn(&str) -> bool) -> Vec<Feature> {
        let mut links = Vec::from_iter(self.link.map(without_noise));
        let mut plain = String::new();
        let mut written = None;
        let mut text = self.text.to_owned();
        text::remote_mentions(self.text).into_iter().rev().for_each(|handle| text.replace_range(handle, ""));
        for part in text::parts(&text) {
            match part {
                Part::Link(link) => {
                    written.get_or_insert(link);
                    links.push(without_noise(link));
                }
                Part::Plain(words) => plain.extend([&text::stored_fold(words), " "]),
                Part::Mention(_) | Part::Hashtag(_) => {}
            }
        }
        let site = without_noise(site);
        links.retain(|link| host(link) != host(&site));
        links.dedup();
        let hash = |text: &str| sketch::hash(text.chars());
        let exact = |kind, of: &str, payload| Feature { kind, sketch: sketch::exact(hash(of)), payload: hash(payload) };
        let kind = if words(&plain) <= BARE_WORDS_MAX { FeatureKind::Bare } else { FeatureKind::Weak };
        let addresses = addresses(&plain, |address| host(address) == host(&site) || is_known_server(address));
        let advertised = links.first().or(addresses.first()).and_then(|payload| {
            Some(Feature { kind: FeatureKind::Text, sketch: sketch::of(self.text)?, payload: hash(payload) })
        });
        // The waves of release 822c9c7a know a bare link as it was written. Their dismissals must still cover it.
        let bare_link = written
            .zip(links.first())
            .filter(|(written, link)| kind == FeatureKind::Bare && without_noise(written) == **link);
        let mut all = Vec::from_iter(advertised);
        all.extend(links.iter().take(EACH_MAX).map(|link| exact(kind, link, link)));
        all.extend(self.pictures.iter().take(EACH_MAX).map(|picture| exact(kind, picture, picture)));
        all.extend(addresses.iter().map(|address| exact(FeatureKind::Weak, address, address)));
        all.extend(bare_link.map(|(written, link)| exact(kind, &text::stored_fold(written), link)));
        all
    }
}

/// A link without its scheme, its fragment, and the parameters that do not name a page.
fn without_noise(link: &str) -> String {
    let link =
        link.split_once("://").map_or(link, |(_, rest)| rest).split('#').next().unwrap_or_default().to_lowercase();
    let (page, query) = link.split_once('?').unwrap_or((&link, ""));
    let page = page.trim_start_matches("www.").trim_end_matches('/');
    // A path of one or two characters only redirects.
    let has_pages = page.rsplit('/').next().is_some_and(|last| last.len() > 2);
    let is_naming =
        |pair: &&str| has_pages && pair.split_once('=').is_some_and(|(name, _)| NAMING_PARAMETERS.contains(&name));
    Vec::from_iter([page].into_iter().chain(query.split('&').filter(is_naming))).join("?")
}

fn host(link: &str) -> &str {
    link.split(['/', '?']).next().unwrap_or_default()
}

/// The number of words. In scripts without spaces, three letters count as one.
fn words(text: &str) -> usize {
    let of_token = |token: &str| {
        let unspaced = token.chars().filter(|letter| letter.is_alphabetic() && *letter >= '\u{e00}').count();
        usize::from(token.contains(char::is_alphabetic)).max(unspaced / 3)
    };
    text.split_whitespace().map(of_token).sum()
}

/// The domains, e-mail addresses, handles, wallets and telephone numbers in a text.
fn addresses(text: &str, is_harmless: impl Fn(&str) -> bool) -> Vec<String> {
    let text = text.replace("[.]", ".").replace("(.)", ".").replace(" . ", ".");
    // Between colons, it is a custom emoji.
    let is_handle = |token: &str| token.trim_matches('_').contains('_') && !text.contains(&format!(":{token}:"));
    let is_address = |token: &&str| match host(token).rsplit_once('.') {
        Some((_, suffix)) => {
            suffix.len() > 1 && suffix.bytes().all(|byte| byte.is_ascii_alphabetic()) && !token.contains("..")
        }
        None if is_handle(token) => true,
        None => token.len() >= WALLET_CHARS_MIN && token.contains(|char: char| char.is_ascii_digit()),
    };
    let tokens = text.split(|char: char| !char.is_ascii_alphanumeric() && !"./@-_".contains(char));
    let named = tokens.map(|token| token.trim_matches(['.', '-'])).filter(is_address).map(without_noise);
    let numbers = text.split(|char: char| !char.is_numeric() && !" -()".contains(char));
    named.filter(|address| !is_harmless(address)).chain(numbers.filter_map(telephone_number)).take(EACH_MAX).collect()
}

/// The digits of a series of numbers, unless it could be a date, a time or an amount.
fn telephone_number(series: &str) -> Option<String> {
    let groups = Vec::from_iter(series.split(|char: char| !char.is_numeric()).filter(|group| !group.is_empty()));
    // Other scripts and calendars have other years.
    let is_year = |group: &&str| {
        group.chars().count() == 4 && group.parse().ok().is_none_or(|year| (1_900..2_100).contains(&year))
    };
    let is_part_of_date =
        |group: &&str| matches!(group.chars().count(), 1 | 2 | 4) && group.parse().unwrap_or(0) < 2_400;
    let is_date = groups.iter().any(is_year) && groups.iter().all(is_part_of_date);
    let digits = groups.concat();
    // Without an area code it looks like `555 0142`. Ranges of times and amounts do too, but are mostly round.
    let is_local =
        matches!(groups[..], [first, last] if first.len() == 3 && last.len() == 4 && !last.ends_with(['0', '5']));
    (!is_date && (digits.chars().count() >= PHONE_DIGITS_MIN || is_local)).then_some(digits)
}
