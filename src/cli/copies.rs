//! The lines of `export` and `import`: one thing that happened, as JSON.

use serde::{Deserialize, Serialize};

use crate::cli::output::rfc3339;
use crate::client::{Exported, Payload, Post, PostId, Presentation, Revision, Set, Setting, Subject, Value, WriteOp};
use crate::convert;
use crate::id::{Hashtag, InvalidName, PostText, PublicKey, RequestId, UserId, UserName};

/// The version of the lines.
const VERSION: u8 = 1;

/// One thing that happened.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Line {
    v: u8,
    /// The idempotency key.
    pub(crate) id: RequestId,
    /// When; an import does not keep it.
    #[serde(default)]
    pub(crate) at: String,
    /// Who did it: the person's id, name and first key. Operators have none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) by: Option<By>,
    #[serde(flatten)]
    pub(crate) what: What,
    /// `export --since` goes on after this line.
    #[serde(default)]
    pub(crate) cursor: String,
}

/// Who did something.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct By {
    #[serde(default)]
    pub(crate) user: String,
    #[serde(default)]
    pub(crate) name: String,
    key: String,
}

/// What was done. A post is named USER/ID, by the id of its author.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub(crate) enum What {
    /// Took a name.
    Person { registered: UserName },
    /// Wrote a post.
    Post { post: String, text: PostText, reply_to: Option<String>, presentation: Option<Box<Presentation>> },
    /// Changed the text of an own post.
    Edit { post: String, text: PostText, presentation: Option<Box<Presentation>> },
    /// Deleted an own post.
    Delete { post: String },
    /// Changed a setting about a person, a post, a hashtag, or oneself.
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
        value: SetTo,
    },
}

/// What something is set to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub(crate) enum SetTo {
    Switch(bool),
    Text(PostText),
}

/// What an import asks for, and in whose name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Request {
    /// None: in that of operators.
    pub(crate) key: Option<PublicKey>,
    pub(crate) id: RequestId,
    pub(crate) op: WriteOp,
}

impl Request {
    /// Whether both change the same thing, so that the later one counts.
    pub(crate) fn competes_with(&self, other: &Self) -> bool {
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
    parsed.ok_or_else(|| format!("{text:?} names no post: USER/ID does"))
}

impl Line {
    /// The line of what was exported; none for what no line tells.
    pub(crate) fn of(told: &Exported) -> Option<Self> {
        let what = match &told.payload {
            Payload::Register(person) => What::Person { registered: person.name.clone() },
            Payload::Post(Post { text, reply_to, presentation }) => What::Post {
                post: post_text(&PostId { author: told.user, request: told.request.clone() }),
                text: text.clone(),
                reply_to: reply_to.as_ref().map(post_text),
                presentation: presentation.clone(),
            },
            Payload::Revision(Revision { post, text: Some(text), presentation }) => {
                What::Edit { post: post_text(post), text: text.clone(), presentation: presentation.clone() }
            }
            Payload::Revision(Revision { post, text: None, .. }) => What::Delete { post: post_text(post) },
            Payload::Set(set) => Self::setting(set, &told.about),
            Payload::Trim(_) => return None,
        };
        let by = told.key.map(|key| By { user: told.user.to_string(), name: told.name.clone(), key: key.to_string() });
        let (id, at, cursor) = (told.request.clone(), rfc3339(told.at.wall()), convert::to_text(&told.cursor));
        Some(Self { v: VERSION, id, at, by, what, cursor })
    }

    fn setting(Set { setting, subject, value }: &Set, about: &str) -> What {
        let (mut person, mut person_name, mut post, mut tag) = (None, None, None, None);
        match subject {
            Subject::Person(user) => (person, person_name) = (Some(user.to_string()), Some(about.to_owned())),
            Subject::Post(id) => post = Some(post_text(id)),
            Subject::Tag(name) => tag = Some(name.clone()),
            Subject::Oneself | Subject::Key(_) => {}
        }
        let value = match value {
            Value::On => SetTo::Switch(true),
            Value::Off => SetTo::Switch(false),
            Value::Text(text) => SetTo::Text(text.clone()),
        };
        What::Set { setting: *setting, person, person_name, post, tag, value }
    }

    /// Reads a line, or says what is wrong with it.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let line: Self = serde_json::from_str(text).map_err(|error| error.to_string())?;
        if line.v == VERSION { Ok(line) } else { Err(format!("its version is {}, not {VERSION}", line.v)) }
    }

    /// What must be asked for to have the same in another cluster.
    pub(crate) fn request(self) -> Result<Request, String> {
        let key = self.by.map(|by| by.key.parse().map_err(|error: InvalidName| error.to_string())).transpose()?;
        let op = match self.what {
            What::Person { registered } => WriteOp::register(registered),
            What::Post { text, reply_to, presentation, .. } => {
                let reply_to = reply_to.as_deref().map(parse_post).transpose()?;
                WriteOp::Post(Post { text, reply_to, presentation })
            }
            What::Edit { post, text, presentation } => {
                WriteOp::Revision(Revision { post: parse_post(&post)?, text: Some(text), presentation })
            }
            What::Delete { post } => WriteOp::delete(parse_post(&post)?),
            What::Set { setting: Setting::Device, value: SetTo::Switch(false), .. } => {
                WriteOp::revoke_device(UserId::of(&key.ok_or("operators have no device")?))
            }
            What::Set { setting, person, post, tag, value, .. } => {
                let subject = match (person, post, tag) {
                    (Some(person), None, None) => Subject::Person(format!("~{person}")),
                    (None, Some(post), None) => Subject::Post(parse_post(&post)?),
                    (None, None, Some(tag)) => Subject::Tag(tag),
                    (None, None, None) => Subject::Oneself,
                    (_, _, _) => return Err("a setting is about one thing".into()),
                };
                let value = match value {
                    SetTo::Switch(true) => Value::On,
                    SetTo::Switch(false) => Value::Off,
                    SetTo::Text(text) => Value::Text(text),
                };
                WriteOp::Set(Set { setting, subject, value })
            }
        };
        Ok(Request { key, id: self.id, op })
    }
}
