//! The pictures that operators set for the whole site: its icon and its custom emoji.

use std::collections::BTreeMap;

use minicbor::{Decode, Encode};

use super::files::MediaFiles;
use gaggle_base::convert::plain;
use gaggle_base::id::Hashtag;
use gaggle_base::id::PostText;

/// The most characters in the name of a category of emoji.
pub const CATEGORY_CHARS_MAX: usize = 40;

/// The site's icon and custom emoji. Their files belong to the operators' account.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct SitePictures {
    /// `None` for the built-in icon.
    #[n(0)]
    pub icon: Option<MediaFiles>,
    /// The emoji by shortcode. An animated one has its first frame as its preview.
    #[n(1)]
    pub emoji: BTreeMap<String, MediaFiles>,
    /// The shortcodes of the emoji in each category.
    #[n(2)]
    #[cbor(default, skip_if = "BTreeMap::is_empty")]
    pub categories: BTreeMap<String, Vec<String>>,
}

/// Parses the name of an emoji, with or without its colons, into the key of its record. Case is ignored.
///
/// Apps match only ASCII. A name needs a letter, so that a time such as 12:30:45 never contains an emoji.
pub fn shortcode(text: &str) -> Result<Hashtag, &'static str> {
    let name = text.strip_prefix(':').and_then(|rest| rest.strip_suffix(':')).unwrap_or(text);
    name.to_ascii_lowercase()
        .parse()
        .ok()
        .filter(|_| name.is_ascii() && (2..=32).contains(&name.len()))
        .ok_or("the name of an emoji has 2 to 32 of the characters a-z, 0-9 and _, including a letter")
}

/// The name of a category as it is stored. An empty one is none.
pub fn category(typed: &str) -> Result<Option<PostText>, String> {
    let name = Vec::from_iter(plain(typed).split_whitespace().map(str::to_owned)).join(" ");
    if name.chars().count() > CATEGORY_CHARS_MAX {
        return Err(format!("the name of a category has at most {CATEGORY_CHARS_MAX} characters"));
    }
    Ok(name.parse().ok())
}
