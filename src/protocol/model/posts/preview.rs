//! Link previews: what a linked page says about itself.

use minicbor::{Decode, Encode};

use crate::model::media::attachment::Attachment;
use crate::model::text::Part;

/// The longest link that gets a preview or can trend, in bytes.
const LINK_BYTES_MAX: usize = 1_000;

/// The title, description and picture of a linked page.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct LinkPreview {
    /// The link, as the post has it.
    #[n(0)]
    pub url: String,
    /// The page's title.
    #[n(1)]
    pub title: String,
    /// Its description, or an empty string.
    #[n(2)]
    pub description: String,
    /// The name of its site, or an empty string.
    #[n(3)]
    pub site: String,
    /// A scaled-down copy of the page's picture. Its files belong to the operators.
    #[n(230)]
    pub image: Option<Attachment>,
}

impl LinkPreview {
    /// The bytes of its texts and of its picture's metadata.
    pub fn content_bytes(&self) -> usize {
        let image = self.image.as_ref().map_or(0, Attachment::content_bytes);
        image + self.url.len() + self.title.len() + self.description.len() + self.site.len()
    }
}

/// The link of a text that gets a preview: the first.
pub fn first_link<'a>(parts: &[Part<'a>]) -> Option<&'a str> {
    let link = parts.iter().find_map(|part| if let Part::Link(link) = part { Some(*link) } else { None });
    link.filter(|link| link.len() <= LINK_BYTES_MAX)
}

/// The link of a post that gets its preview, which may also be one with a text.
pub fn link_of(written: crate::model::text::Written<'_>) -> Option<&str> {
    written.first_link().filter(|link| link.len() <= LINK_BYTES_MAX)
}
