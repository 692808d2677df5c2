//! The file format of `export` and `import`: one JSON object per line, each an event. Its keys and values are released, and do
//! not change.

use serde::{Deserialize, Serialize};

use crate::client::{Exported, Payload, Post, PostId, Presentation, Revision, Set, Setting, Subject, Value, WriteOp};
use crate::convert;
use crate::id::{Hashtag, InvalidName, PostText, PublicKey, RequestId, UserId, UserName};
use crate::ops::clock::rfc3339;

/// The version of the format.
const VERSION: u8 = 1;

/// One line of an export.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Line {
    v: u8,
    /// The idempotency key.
    pub(crate) id: RequestId,
    /// The time of the event. An import does not preserve it.
    #[serde(default)]
    pub(crate) at: String,
    /// The acting account, or `None` for an action by operators.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) by: Option<Actor>,
    #[serde(flatten)]
    pub(crate) event: Event,
    /// The value for `export --since` that resumes after this line.
    #[serde(default)]
    pub(crate) cursor: String,
}

/// An account's id, name and first public key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Actor {
    #[serde(default)]
    pub(crate) user: String,
    #[serde(default)]
    pub(crate) name: String,
    key: String,
}

/// What happened. A post is identified as USER/ID: its author's id and its request id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(crate) enum Event {
    /// An account was registered.
    Person { registered: UserName },
    /// A post was written.
    Post { post: String, text: PostText, reply_to: Option<String>, presentation: Option<Box<Presentation>> },
    /// The author edited a post.
    Edit { post: String, text: PostText, presentation: Option<Box<Presentation>> },
    /// The author deleted a post.
    Delete { post: String },
    /// A record changed. Its subject is another account, a post, a hashtag or, if none is given, the acting account.
    Set {
        setting: Setting,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        person: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        person_name: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        post: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        tag: Option<Hashtag>,
        value: RecordValue,
    },
}

/// The value of a record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum RecordValue {
    Toggle(bool),
    Text(PostText),
}

/// The write that reproduces a line in another cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Request {
    /// The key of the acting account, or `None` for an action by operators.
    pub(crate) key: Option<PublicKey>,
    pub(crate) id: RequestId,
    pub(crate) op: WriteOp,
}

impl Request {
    /// Whether both change the same record or post, so that their order matters.
    pub(crate) fn conflicts_with(&self, other: &Self) -> bool {
        self.key == other.key
            && match (&self.op, &other.op) {
                (WriteOp::Set(one), WriteOp::Set(other)) => {
                    (one.setting, &one.subject) == (other.setting, &other.subject)
                }
                (WriteOp::Revision(one), WriteOp::Revision(other)) => one.post == other.post,
                (_, _) => false,
            }
    }
}

fn post_text(post: &PostId) -> String {
    format!("{}/{}", post.author, post.request)
}

fn parse_post(text: &str) -> Result<PostId, String> {
    let parsed = text
        .split_once('/')
        .and_then(|(author, request)| Some(PostId { author: author.parse().ok()?, request: request.parse().ok()? }));
    parsed.ok_or_else(|| format!("{text:?} is not a post id of the form USER/ID"))
}

impl Line {
    /// The line for an exported entry, or `None` if the format omits that kind of entry.
    pub(crate) fn of(entry: &Exported) -> Option<Self> {
        let event = match &entry.payload {
            Payload::Register(person) => Event::Person { registered: person.name.clone() },
            Payload::Post(Post { text, reply_to, presentation }) => Event::Post {
                post: post_text(&PostId { author: entry.user, request: entry.request.clone() }),
                text: text.clone(),
                reply_to: reply_to.as_ref().map(post_text),
                presentation: presentation.clone(),
            },
            Payload::Revision(Revision { post, text: Some(text), presentation }) => {
                Event::Edit { post: post_text(post), text: text.clone(), presentation: presentation.clone() }
            }
            Payload::Revision(Revision { post, text: None, .. }) => Event::Delete { post: post_text(post) },
            Payload::Set(set) => Self::setting(set, &entry.about),
            Payload::Trim(_) => return None,
        };
        let by =
            entry.key.map(|key| Actor { user: entry.user.to_string(), name: entry.name.clone(), key: key.to_string() });
        let (id, at, cursor) = (entry.request.clone(), rfc3339(entry.at.wall()), convert::to_text(&entry.cursor));
        Some(Self { v: VERSION, id, at, by, event, cursor })
    }

    fn setting(Set { setting, subject, value }: &Set, about: &str) -> Event {
        let (mut person, mut person_name, mut post, mut tag) = (None, None, None, None);
        match subject {
            Subject::Person(user) => (person, person_name) = (Some(user.to_string()), Some(about.to_owned())),
            Subject::Post(id) => post = Some(post_text(id)),
            Subject::Tag(name) => tag = Some(name.clone()),
            Subject::Oneself | Subject::Key(_) => {}
        }
        let value = match value {
            Value::On => RecordValue::Toggle(true),
            Value::Off => RecordValue::Toggle(false),
            Value::Text(text) => RecordValue::Text(text.clone()),
        };
        Event::Set { setting: *setting, person, person_name, post, tag, value }
    }

    /// Parses a line. The error says what is wrong with it.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let line: Self = serde_json::from_str(text).map_err(|error| error.to_string())?;
        if line.v == VERSION {
            Ok(line)
        } else {
            Err(format!("unsupported format version {}, expected {VERSION}", line.v))
        }
    }

    /// Converts the line to the write that imports it.
    pub(crate) fn request(self) -> Result<Request, String> {
        let key = self.by.map(|by| by.key.parse().map_err(|error: InvalidName| error.to_string())).transpose()?;
        let op = match self.event {
            Event::Person { registered } => WriteOp::register(registered),
            Event::Post { text, reply_to, presentation, .. } => {
                let reply_to = reply_to.as_deref().map(parse_post).transpose()?;
                WriteOp::Post(Post { text, reply_to, presentation })
            }
            Event::Edit { post, text, presentation } => {
                WriteOp::Revision(Revision { post: parse_post(&post)?, text: Some(text), presentation })
            }
            Event::Delete { post } => WriteOp::delete(parse_post(&post)?),
            Event::Set { setting: Setting::Device, value: RecordValue::Toggle(false), .. } => {
                WriteOp::revoke_device(UserId::of(&key.ok_or("a device record needs `by`")?))
            }
            Event::Set { setting, person, post, tag, value, .. } => {
                let subject = match (person, post, tag) {
                    (Some(person), None, None) => Subject::Person(format!("~{person}")),
                    (None, Some(post), None) => Subject::Post(parse_post(&post)?),
                    (None, None, Some(tag)) => Subject::Tag(tag),
                    (None, None, None) => Subject::Oneself,
                    (_, _, _) => return Err("only one of `person`, `post` and `tag` may be set".into()),
                };
                let value = match value {
                    RecordValue::Toggle(true) => Value::On,
                    RecordValue::Toggle(false) => Value::Off,
                    RecordValue::Text(text) => Value::Text(text),
                };
                WriteOp::Set(Set { setting, subject, value })
            }
        };
        Ok(Request { key, id: self.id, op })
    }
}
