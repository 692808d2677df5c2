//! The `PreviewCard` entity. It has no image and no embedded page, so showing it contacts nobody.

use serde_json::{Value, json};

use gaggle_client::v2::LinkPreview;

/// The card of a link.
pub(crate) fn card(preview: &LinkPreview) -> Value {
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
        "width": 0,
        "height": 0,
        "image": null,
        "image_description": "",
        "embed_url": "",
        "blurhash": null,
        "published_at": null,
    })
}
