//! A post between its rendering, which all readers share, and the check of one viewer.

use crate::replica::caching::memo::Cached;
use crate::replica::keys::Timestamp;
use gaggle_base::id::Seq;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::posts::post::{PostId, Restriction};
use gaggle_protocol::model::requests::response::{PostDetails, PostView};

/// The approximate size of the names and ids in a post.
const NAMES_BYTES: usize = 128;

/// A post that no viewer has been checked for. Only `Viewer::reveal` gives access to its content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Rendered {
    pub(super) post: PostView,
    /// The restriction of the post that it replies to.
    pub(super) parent_restriction: Option<Restriction>,
    /// The post that it quotes, unless that is gone or revoked.
    pub(super) quoted: Option<Box<Self>>,
}

impl Rendered {
    /// The metadata, for deciding which lists it belongs in.
    pub(crate) fn details(&self) -> &PostDetails {
        &self.post.details
    }

    pub(crate) fn post_id(&self) -> PostId {
        self.post.post_id()
    }

    /// Its position in a timeline: the timestamp of the post or of its boost.
    pub(crate) fn timestamp(&self) -> Timestamp {
        self.post.timestamp
    }

    pub(crate) fn content_bytes(&self) -> usize {
        self.post.content_bytes() + self.quoted.as_ref().map_or(0, |quoted| quoted.post.embedded_bytes())
    }

    /// The same post at the position of another of its entries.
    pub(crate) fn at(mut self, timestamp: Timestamp, seq: Seq) -> Self {
        self.post.timestamp = timestamp;
        self.post.seq = seq;
        self
    }

    /// The same post under the id of another of its entries.
    pub(crate) fn with_id(mut self, id: Hlc) -> Self {
        self.post.details.created = id;
        self
    }
}

impl Cached for Option<Rendered> {
    fn heap_bytes(&self) -> usize {
        self.as_ref().map_or(0, |post| NAMES_BYTES + post.content_bytes())
    }
}
