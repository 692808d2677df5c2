//! The formats of FEP-8fcf, with which a server checks its copy of an account's followers.

use std::collections::BTreeSet;
use std::fmt;

use data_encoding::{HEXLOWER, HEXLOWER_PERMISSIVE};
use ring::digest::{SHA256, digest};
use serde_json::Value;
use url::Url;

use crate::origin::http_url;
use crate::signature::parameter;

/// The name of the HTTP header that holds a [`Summary`].
pub const HEADER: &str = "collection-synchronization";

/// The XOR of the SHA-256 hashes of some followers' URIs. The default is that of none.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Digest([u8; 32]);

impl Digest {
    /// The digest of distinct URIs.
    pub fn of(uris: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        let mut sum = Self::default();
        uris.into_iter().for_each(|uri| sum.insert(uri.as_ref()));
        sum
    }

    /// Adds a URI that it does not have yet.
    pub fn insert(&mut self, uri: &str) {
        self.0.iter_mut().zip(digest(&SHA256, uri.as_bytes()).as_ref()).for_each(|(sum, byte)| *sum ^= byte);
    }
}

/// What a delivery says about its sender's followers at the receiving server.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Summary {
    /// The sender's `followers` collection.
    pub collection: String,
    /// Where the receiver can read its part of that collection.
    pub url: Url,
    /// The digest of that part.
    pub digest: Digest,
}

impl Summary {
    /// Reads the value of the header; `None` if it is malformed.
    pub fn parse(header: &str) -> Option<Self> {
        let get = |name| parameter(header, ',', name);
        let digest = Digest(HEXLOWER_PERMISSIVE.decode(get("digest")?.as_bytes()).ok()?.try_into().ok()?);
        Some(Self { collection: get("collectionId")?.to_owned(), url: http_url(get("url")?)?, digest })
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { collection, url, digest } = self;
        write!(out, r#"collectionId="{collection}", url="{url}", digest="{}""#, HEXLOWER.encode(&digest.0))
    }
}

/// A page of followers. Unlike a [`Collection`](crate::Collection), it keeps every item, spelled as it was hashed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Listing {
    /// The URIs of the followers.
    pub uris: BTreeSet<String>,
    /// The page that follows.
    pub next: Option<Url>,
}

impl Listing {
    /// Reads a collection or a page; `None` if the document is neither.
    pub fn parse(bytes: &[u8]) -> Option<Self> {
        let outer: Value = serde_json::from_slice(bytes).ok()?;
        let kind = outer["type"].as_str().filter(|kind| kind.contains("Collection"))?;
        let id = |value: &Value| value.as_str().or(value["id"].as_str()).map(str::to_owned);
        let items = |page: &Value| {
            let found = page.get("orderedItems").or(page.get("items"))?;
            Some(found.as_array().map_or(std::slice::from_ref(found), Vec::as_slice).iter().filter_map(id).collect())
        };
        let (uris, next): (Option<BTreeSet<String>>, _) =
            match outer.get("first").filter(|first| !first.is_null() && !kind.ends_with("Page")) {
                Some(first) => items(first).map_or((None, first), |uris| (Some(uris), &first["next"])),
                None => (items(&outer), &outer["next"]),
            };
        Some(Self { uris: uris.unwrap_or_default(), next: id(next).as_deref().and_then(http_url) })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_header_has_the_digest_of_the_specification() {
        let sum = "c33f48cd341ef046a206b8a72ec97af65079f9a3a9b90eef79c5920dce45c61f";
        let header = format!(r#"collectionId="https://a.example/f", url="https://a.example/p?a=b,c", digest="{sum}""#);
        let summary = Summary::parse(&header).unwrap();
        assert_eq!(summary.digest, Digest::of([2, 1].map(|user| format!("https://testing.example.org/users/{user}"))));
        assert_eq!(summary.to_string(), header);
        for (good, bad) in [("c33f", ""), ("url=", "uri="), ("https", "file")] {
            assert_eq!(Summary::parse(&header.replace(good, bad)), None);
        }
    }

    #[test]
    fn every_form_of_a_collection_is_read_whole() {
        let page = "https://a.example/2";
        let many = Vec::from_iter((0..2_000).map(|number| number.to_string()));
        for (document, expected) in [
            (json!({"type": "OrderedCollection", "orderedItems": many}), Some((2_000, false))),
            (json!({"type": "Collection", "first": page}), Some((0, true))),
            (json!({"type": "Collection", "first": {"items": [{"id": "a"}, "b"], "next": page}}), Some((2, true))),
            (json!({"type": "CollectionPage", "first": page, "items": "a"}), Some((1, false))),
            (json!({"error": "busy"}), None),
        ] {
            let listing = Listing::parse(document.to_string().as_bytes());
            assert_eq!(listing.map(|listing| (listing.uris.len(), listing.next.is_some())), expected);
        }
    }
}
