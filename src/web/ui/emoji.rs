//! Unicode's emoji, for the picker and for `:` completion.

use emojis::{Emoji, Group, SkinTone};
use serde_json::{Value, json};

/// The asset's name.
pub(super) const NAME: &str = "composer/emoji.json";

const TONES: [SkinTone; 5] =
    [SkinTone::Light, SkinTone::MediumLight, SkinTone::Medium, SkinTone::MediumDark, SkinTone::Dark];

/// A list for each of Unicode's groups, in its order. An item has the emoji, its name, its shortcodes and its skin tones.
pub(super) fn catalogue() -> Vec<u8> {
    let item = |emoji: &Emoji| {
        let tones: Vec<&str> = TONES.iter().filter_map(|tone| emoji.with_skin_tone(*tone)).map(Emoji::as_str).collect();
        json!([emoji.as_str(), emoji.name(), emoji.shortcodes().collect::<Vec<_>>(), tones])
    };
    let groups: Value = Group::iter().map(|group| group.emojis().map(item).collect::<Value>()).collect();
    groups.to_string().into_bytes()
}
