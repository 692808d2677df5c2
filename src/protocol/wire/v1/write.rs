//! Version 1 writes and entries.

use serde::{Deserialize, Serialize};

use super::setting::Setting;
use crate::model::posts::post::{PostId, Presentation};
use crate::model::requests::export::ExportCursor;
use crate::model::users::account::{Login, Register};
use crate::order::Trim;
use gaggle_base::id::{Hashtag, PostText, PublicKey, RequestId, UserId};
use gaggle_base::time::Hlc;

/// A public or unlisted post. The request and the entry hold the same.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Post {
    /// The text.
    pub text: PostText,
    /// The post that it replies to.
    pub reply_to: Option<PostId>,
    /// Its display options.
    pub presentation: Option<Box<Presentation>>,
}

impl Post {
    /// A post that replies to nothing.
    pub fn new(text: PostText) -> Self {
        Self { text, reply_to: None, presentation: None }
    }
}

/// An edit or a delete of a post. The request and the entry hold the same.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Revision {
    /// The post.
    pub post: PostId,
    /// The new text; `None` deletes the post.
    pub text: Option<PostText>,
    /// The new display options; `None` keeps them.
    pub presentation: Option<Box<Presentation>>,
}

impl Revision {
    /// Deletes a post.
    pub fn delete(post: PostId) -> Self {
        Self { post, text: None, presentation: None }
    }
}

/// The key of a record. A request names an account by its name, an entry by its id.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Subject<P = UserId> {
    /// The owner's only record of this kind, such as the display name.
    Oneself,
    /// Another account.
    Person(P),
    /// A post.
    Post(PostId),
    /// The hash of a key.
    Key(UserId),
    /// A hashtag, in lowercase and without `#`.
    Tag(Hashtag),
}

/// The value of a record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Value {
    /// A toggle is on.
    On,
    /// A toggle is off, or a text is cleared.
    Off,
    /// A text.
    Text(PostText),
}

/// One write of a record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Set<P = UserId> {
    /// The kind of record.
    pub setting: Setting,
    /// Its key.
    pub subject: Subject<P>,
    /// Its new value.
    pub value: Value,
}

/// The request for an entry that only hosts create. It has no values.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Never {}

/// One change that a client requests in protocol version 1.
///
/// The primary converts it to an [`Operation`](crate::model::requests::operation::Operation). New programs should send
/// those, because this type cannot express restricted posts, attachments or polls.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum WriteOp {
    /// Registers a name, or confirms it.
    Register(Login),
    /// Publishes a public or unlisted post.
    Post(Post),
    /// Writes a record.
    Set(Set<String>),
    /// Cannot be requested.
    Trim(Never),
    /// Edits or deletes a post.
    Revision(Revision),
}

/// What an entry does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Payload {
    /// Claims a name for a key.
    Register(Register),
    /// Publishes a public or unlisted post.
    Post(Post),
    /// Writes a record.
    Set(Set),
    /// Removes old posts. Only hosts create it.
    Trim(Trim),
    /// Edits or deletes a post.
    Revision(Revision),
}

/// One exported entry.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Exported {
    /// Its timestamp.
    pub at: Hlc,
    /// The account that wrote it.
    pub user: UserId,
    /// The name of that account.
    pub name: String,
    /// The first key of that account; `None` for operators.
    pub key: Option<PublicKey>,
    /// The idempotency key.
    pub request: RequestId,
    /// What it does.
    pub payload: Payload,
    /// The name of the account, post or hashtag that it concerns.
    pub about: String,
    /// Continues the export after this item.
    pub cursor: ExportCursor,
}
