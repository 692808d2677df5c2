//! What an entry holds, and its canonical bytes.
//!
//! Everything that the version 1 format can express is encoded in it, so hosts of different releases compute the same digests.

use serde::{Deserialize, Serialize, Serializer};

use super::collection::Collection;
use super::media::files::MediaFiles;
use super::posts::evidence::Evidence;
use super::posts::post::{Post, PostExtension, PostId, Presentation, Revision};
use super::record::Record;
use super::remote::Federated;
use super::tagged::{self, positional};
use super::users::account::Register;
use crate::order::Trim;
use gaggle_base::id::PostText;

/// What an entry does.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(from = "Stored")]
pub enum Payload {
    /// Claims a name for a key.
    Register(Register),
    /// Publishes a post.
    Post(Post),
    /// Writes a record.
    Record(Record),
    /// Removes old posts. Only hosts create it.
    Trim(Trim),
    /// Edits or deletes a post.
    Revision(Revision),
}

impl Payload {
    /// What a post has if other servers may know it.
    pub fn federated(&self) -> Option<&Federated> {
        if let Self::Post(post) = self { post.extension.federated.as_deref() } else { None }
    }

    /// The files that it refers to.
    pub fn media_files(&self) -> Vec<MediaFiles> {
        match self {
            Self::Post(post) => post.media_files().cloned().collect(),
            Self::Record(Record { collection: Collection::Evidence, value, .. }) => {
                let attachments = value.get::<Evidence>().and_then(|evidence| evidence.extension.attachments);
                attachments.into_iter().flatten().map(|attachment| attachment.files).collect()
            }
            Self::Record(record) => record
                .attachment()
                .or_else(|| record.preview_image())
                .map(|attachment| attachment.files)
                .into_iter()
                .collect(),
            Self::Revision(revision) => {
                revision.change.attachments.iter().flatten().map(|attachment| attachment.files.clone()).collect()
            }
            Self::Register(_) | Self::Trim(_) => Vec::new(),
        }
    }
}

/// The kind of a payload, as rows store it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Kind {
    Register,
    Post,
    Record,
    Trim,
    Revision,
}

/// The version 1 fields of a post: text, parent and display options.
type PostFields = (PostText, Option<PostId>, Option<Box<Presentation>>);

/// The encoding of a payload. The first five variants are released, and a new one goes at the end.
#[derive(Deserialize)]
enum Stored {
    Register(Register),
    Post(PostFields),
    Record(Record),
    Trim(Trim),
    Revision(Revision),
    ExtendedPost(PostFields, #[serde(with = "tagged::exact")] PostExtension),
}

impl From<Stored> for Payload {
    fn from(stored: Stored) -> Self {
        let post =
            |(text, reply_to, presentation), extension| Self::Post(Post { text, reply_to, presentation, extension });
        match stored {
            Stored::Register(register) => Self::Register(register),
            Stored::Post(fields) => post(fields, PostExtension::default()),
            Stored::Record(record) => Self::Record(record),
            Stored::Trim(trim) => Self::Trim(trim),
            Stored::Revision(revision) => Self::Revision(revision),
            Stored::ExtendedPost(fields, extension) => post(fields, extension),
        }
    }
}

/// Writes the layout of [`Stored`] without cloning the payload.
impl Serialize for Payload {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        match self {
            Self::Register(register) => out.serialize_newtype_variant("Payload", 0, "Register", register),
            Self::Post(Post { text, reply_to, presentation, extension }) => {
                let fields = (text, reply_to, presentation);
                if extension.is_empty() {
                    return out.serialize_newtype_variant("Payload", 1, "Post", &fields);
                }
                let extension = serde_bytes::ByteBuf::from(tagged::encode(extension));
                out.serialize_newtype_variant("Payload", 5, "ExtendedPost", &(fields, extension))
            }
            Self::Record(record) => out.serialize_newtype_variant("Payload", 2, "Record", record),
            Self::Trim(trim) => out.serialize_newtype_variant("Payload", 3, "Trim", trim),
            Self::Revision(revision) => out.serialize_newtype_variant("Payload", 4, "Revision", revision),
        }
    }
}

positional!(Payload);
