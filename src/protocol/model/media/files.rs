//! How entries refer to files. The log holds only hashes and sizes; the bytes are kept outside it, by `gaggle_node::files`.

use std::fmt;
use std::str::FromStr;

use data_encoding::HEXLOWER;
use minicbor::{Decode, Encode};
use serde::{Deserialize, Serialize};

use crate::model::tagged::positional;
use gaggle_base::id::UserId;

/// The longest media type of a file, in bytes.
const CONTENT_TYPE_BYTES_MAX: usize = 64;

/// The BLAKE3 hash of a file's content, which is also its name.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct FileHash(pub [u8; 32]);

impl From<blake3::Hash> for FileHash {
    fn from(hash: blake3::Hash) -> Self {
        Self(*hash.as_bytes())
    }
}

impl fmt::Display for FileHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&HEXLOWER.encode(&self.0))
    }
}

impl fmt::Debug for FileHash {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&HEXLOWER.encode(&self.0[..4]))
    }
}

impl FromStr for FileHash {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let bytes = HEXLOWER.decode(text.as_bytes()).ok().and_then(|bytes| bytes.try_into().ok());
        bytes.map(Self).ok_or("a file's hash has 64 lowercase hexadecimal digits")
    }
}

/// The id of an upload, unique among those of its owner. It is random, so a URL that contains it cannot be guessed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct MediaId(pub UserId);

impl MediaId {
    /// The id with these bytes, which the caller draws at random.
    pub fn new(random: [u8; 16]) -> Self {
        Self(UserId(random))
    }
}

impl fmt::Display for MediaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for MediaId {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse().map(Self).map_err(|_| "a media id has 32 hexadecimal digits")
    }
}

positional!(FileHash, MediaId);

/// A stored file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(map)]
pub struct FileRef {
    /// The hash of its content.
    #[n(0)]
    pub hash: FileHash,
    /// Its size.
    #[n(1)]
    pub bytes: u64,
    /// Its media type, such as `image/jpeg`, as detected from the content.
    #[n(2)]
    pub content_type: String,
}

/// The files of one upload.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
#[cbor(map)]
pub struct MediaFiles {
    /// The id of the upload.
    #[n(0)]
    pub id: MediaId,
    /// The picture, video or audio; `None` while it is being processed.
    #[n(1)]
    pub original: Option<FileRef>,
    /// A smaller picture that represents it.
    #[n(2)]
    pub preview: Option<FileRef>,
}

impl MediaFiles {
    /// The original and the preview, as far as they exist.
    pub fn iter(&self) -> impl Iterator<Item = &FileRef> {
        self.original.iter().chain(&self.preview)
    }

    /// Rejects what no gateway creates.
    pub fn check(&self) -> Result<(), &'static str> {
        let is_type = |text: &str| {
            let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"/+-.".contains(&byte);
            text.len() <= CONTENT_TYPE_BYTES_MAX && text.contains('/') && text.bytes().all(is_allowed)
        };
        if self.iter().all(|file| is_type(&file.content_type)) { Ok(()) } else { Err("an invalid media type") }
    }
}
