//! The `PreviewCard` entity. Its image is a copy on this site and it embeds no page, so showing it contacts nobody.

use serde_json::{Value, json};

use crate::entities::attachment::original_url;
use gaggle_client::v2::{LinkPreview, operator_id};

/// The card of a link.
pub fn card(preview: &LinkPreview, base: &str) -> Value {
    let image = preview.image.as_ref();
    let (width, height) = image.and_then(|image| image.size).unwrap_or_default();
    json!({
        "url": preview.url,
        "title": preview.title,
        "description": preview.description,
        "type": "link",
        "language": null,
        "authors": [],
        "author_name": "",
        "author_url": "",
        "provider_name": preview.site,
        "provider_url": "",
        "html": "",
        "width": width,
        "height": height,
        "image": image.and_then(|image| original_url(&image.files, operator_id(), base)),
        "image_description": image.and_then(|image| image.description.as_deref()).unwrap_or_default(),
        "embed_url": "",
        "blurhash": image.and_then(|image| image.blurhash.as_deref()),
        "published_at": null,
    })
}
