//! The `CustomEmoji` entity. Texts keep their `:shortcode:`, and apps replace those that the entity beside them lists.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::entities::attachment::{original_url, preview_url};
use gaggle_client::v2::{MediaFiles, SitePictures, operator_id};

/// All emoji of the site.
pub fn all(site: &SitePictures, base: &str) -> Vec<Value> {
    let categories =
        site.categories.iter().flat_map(|(category, names)| names.iter().map(move |name| (name, category)));
    let categories = BTreeMap::from_iter(categories);
    let with_category = |(name, files): (&String, _)| {
        let mut entity = emoji(name, files, base);
        entity["category"] = json!(categories.get(name));
        entity
    };
    site.emoji.iter().map(with_category).collect()
}

/// The emoji that these texts name, once for each spelling: apps compare `:BlobGoose:` with its case.
pub(crate) fn used_in<'a>(texts: impl IntoIterator<Item = &'a str>, site: &SitePictures, base: &str) -> Vec<Value> {
    if site.emoji.is_empty() {
        return Vec::new();
    }
    let between_colons = |text: &'a str| text.split_inclusive(':').skip(1).filter_map(|part| part.strip_suffix(':'));
    let names = texts.into_iter().flat_map(between_colons);
    let used: BTreeMap<_, _> =
        names.filter_map(|name| Some((name, site.emoji.get(&name.to_ascii_lowercase())?))).collect();
    used.into_iter().map(|(name, files)| emoji(name, files, base)).collect()
}

fn emoji(name: &str, files: &MediaFiles, base: &str) -> Value {
    let url = original_url(files, operator_id(), base);
    let still = preview_url(files, operator_id(), base).or_else(|| url.clone());
    json!({"shortcode": name, "url": url, "static_url": still, "visible_in_picker": true, "category": null})
}
