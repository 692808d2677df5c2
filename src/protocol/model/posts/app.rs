//! The app that wrote a post. Only the post's author learns of it, and exports omit it.

use minicbor::{Decode, Encode};

/// The `Application` entity of a status.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, serde::Serialize)]
#[cbor(map)]
pub struct PostApp {
    #[n(0)]
    pub name: String,
    #[n(1)]
    pub website: Option<String>,
}

impl PostApp {
    /// The most bytes of each field.
    const FIELD_BYTES_MAX: usize = 80;

    /// Cuts a long name, and drops a long URL, because every post of the app stores both.
    pub fn new(name: &str, website: Option<&str>) -> Self {
        Self {
            name: name[..name.floor_char_boundary(Self::FIELD_BYTES_MAX)].to_owned(),
            website: website.filter(|url| url.len() <= Self::FIELD_BYTES_MAX).map(str::to_owned),
        }
    }

    pub fn content_bytes(&self) -> usize {
        self.name.len() + self.website.as_ref().map_or(0, String::len)
    }
}
