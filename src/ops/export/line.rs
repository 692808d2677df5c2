//! The file format of `export` and `import`: one JSON object per line, each an event. Its keys and values are released, and do
//! not change.
//!
//! Each line has its own version: the lowest that can express it. A version 1 importer ignores unknown keys, and would
//! publish a direct message. It rejects version 2, so every line about a restricted post has that version.
//! Likewise a line with attachments has version 3, because an older importer would drop them, and a line that needs
//! cluster version 7 has version 4. Version 5 is for Markdown, and for the audiences that an older importer would widen.
//! Version 6 is for a follow request, which an older importer could take for a follow.

use data_encoding::HEXLOWER;
use serde::{Deserialize, Serialize, Serializer};

use crate::clock::{parse_rfc3339, rfc3339};
use gaggle_base::convert;
use gaggle_base::id::{Hashtag, InvalidName, PostText, PublicKey, RequestId, UserId, UserName};
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_client::text::Format;
use gaggle_client::v2::{
    Attachment, Change, Collection, ExportItem, FileRef, NewPost, Operation, Payload, PostExtension, PostId,
    Presentation, Record, RecordKey, Revision, Value, Visibility,
};
use gaggle_client::v2::{Dated, DatedWrite, Poll, QuotePolicy};

/// The version of lines about accounts, public and unlisted posts, and the collections of the first release.
const VERSION_1: u8 = 1;
/// The version of lines about restricted posts and later collections.
const VERSION_2: u8 = 2;
/// The version of lines with attachments, or with a text or hashtag that needs cluster version 6.
const VERSION_3: u8 = 3;
/// The version of lines with a collection or a post field of cluster version 7.
const VERSION_4: u8 = 4;
/// The version of lines with a format, an audience, a collection or a long name of cluster version 17.
const VERSION_5: u8 = 5;
/// The version of lines with what cluster version 18 has added.
const VERSION_6: u8 = 6;
/// The last cluster version whose collections a version 1 importer knows.
const VERSION_1_CLUSTER: u16 = 3;

/// One line of an export.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Line {
    v: u8,
    /// The idempotency key.
    id: RequestId,
    /// The time of the event, which an import keeps.
    #[serde(default)]
    pub at: String,
    /// The acting account, or `None` for an action by operators.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub by: Option<Actor>,
    #[serde(flatten)]
    pub event: Event,
    /// The visibility of the post that the event creates or refers to, if that post is private or direct. A
    /// version 3 post always has it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    visibility: Option<Visibility>,
    /// `true` if the post that the event creates is only for the site's accounts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    members_only: Option<bool>,
    /// `true` if the event is a follow that is not in effect. Its line is repeated when that changes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pending: Option<bool>,
    /// The media type of the text of a post or an edit, unless that is plain.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    content_type: Option<String>,
    /// The media files that the line refers to. It is written as their hashes, and not read.
    #[serde(skip_deserializing, skip_serializing_if = "Vec::is_empty", serialize_with = "hashes")]
    pub files: Vec<FileRef>,
    /// The value for `export --since` that resumes after this line.
    #[serde(default)]
    cursor: String,
}

/// An account's id, name and first public key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Actor {
    #[serde(default)]
    pub user: String,
    #[serde(default)]
    pub name: String,
    key: String,
}

/// What happened. A post is identified as USER/ID: its author's id and its request id.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum Event {
    /// An account was registered.
    Person { registered: UserName },
    /// A post was written.
    Post {
        post: String,
        text: PostText,
        reply_to: Option<String>,
        presentation: Option<Box<Presentation>>,
        /// The ids of the accounts that a private or direct post is addressed to.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        recipients: Vec<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        attachments: Option<Vec<RecordValue>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        poll: Option<Box<Poll>>,
        /// The post that it quotes.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        quote: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        quote_policy: Option<QuotePolicy>,
    },
    /// The author edited a post.
    Edit {
        post: String,
        text: PostText,
        presentation: Option<Box<Presentation>>,
        /// The new attachments; without the key, the edit keeps them.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        attachments: Option<Vec<RecordValue>>,
        /// The new poll, or one without options if the edit removed it; without the key, the edit keeps it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        poll: Option<Box<Poll>>,
    },
    /// The author deleted a post.
    Delete {
        post: String,
        /// What the post replied to.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        reply_to: Option<String>,
        /// When the post was created, if another post may have its id.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        created: Option<String>,
        /// The ids of the accounts that a private or direct post was addressed to.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        recipients: Vec<String>,
    },
    /// A record changed. Its subject is another account, a post, a hashtag, an id or, if none is given, the acting account.
    Set {
        setting: Collection,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        person: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        person_name: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        post: Option<String>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        tag: Option<Hashtag>,
        /// The id of something that the account owns, such as a list.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        item: Option<String>,
        value: RecordValue,
    },
}

/// The value of a record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
pub enum RecordValue {
    Toggle(bool),
    Text(PostText),
    /// The stored bytes of a typed value in hexadecimal, so that a new collection needs no change here.
    Typed {
        cbor: String,
    },
}

impl From<&Value> for RecordValue {
    fn from(value: &Value) -> Self {
        match value {
            Value::On => Self::Toggle(true),
            Value::Off => Self::Toggle(false),
            Value::Text(text) => Self::Text(text.clone()),
            Value::Typed(bytes) => Self::Typed { cbor: HEXLOWER.encode(bytes) },
        }
    }
}

/// Why a line cannot be imported.
#[derive(Debug, thiserror::Error)]
pub enum LineError {
    #[error(transparent)]
    Json(#[from] serde_json::Error),
    #[error("unsupported format version {0}, expected {VERSION_1} to {VERSION_6}")]
    Version(u8),
    #[error("a version {0} post needs `visibility`")]
    NoVisibility(u8),
    #[error(transparent)]
    Name(#[from] InvalidName),
    #[error("{0:?} is not a post id of the form USER/ID")]
    PostId(String),
    /// A field breaks this rule.
    #[error("{0}")]
    Field(&'static str),
}

impl TryFrom<RecordValue> for Value {
    type Error = LineError;

    fn try_from(value: RecordValue) -> Result<Self, LineError> {
        Ok(match value {
            RecordValue::Toggle(true) => Self::On,
            RecordValue::Toggle(false) => Self::Off,
            RecordValue::Text(text) => Self::Text(text),
            RecordValue::Typed { cbor } => Self::Typed(
                HEXLOWER
                    .decode(cbor.as_bytes())
                    .map_err(|_| LineError::Field("`cbor` must be lowercase hexadecimal"))?,
            ),
        })
    }
}

/// The write that reproduces a line in another cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// The key of the acting account, or `None` for an action by operators.
    pub key: Option<PublicKey>,
    pub id: RequestId,
    pub op: Operation,
    /// The write with its time, which replaces `op` if the cluster accepts it. A post has its time in `op`.
    pub dated: Option<Dated>,
    /// The lowest line version whose cluster accepts the write.
    pub version: u8,
}

impl Request {
    /// The media files that it refers to.
    pub(crate) fn files(&self) -> Vec<FileRef> {
        let attachments = match &self.op {
            Operation::Post(post) => post.attachments.clone(),
            Operation::Revision(revision) => revision.change.attachments.clone(),
            Operation::Record(record) => record.attachment().map(|attachment| vec![attachment]),
            Operation::Register(_) | Operation::RemoveFollower(_) | Operation::Dated(_) => None,
        };
        attachments.iter().flatten().flat_map(|attachment| attachment.files.iter()).cloned().collect()
    }
}

fn hashes<S: Serializer>(files: &[FileRef], out: S) -> Result<S::Ok, S::Error> {
    out.collect_seq(files.iter().map(|file| file.hash.to_string()))
}

/// Attachments are written as typed values, like the attachment of an avatar.
fn attachment_values(attachments: Option<&[Attachment]>) -> Option<Vec<RecordValue>> {
    attachments.map(|all| all.iter().map(|attachment| RecordValue::from(&Value::of(attachment))).collect())
}

fn parse_attachments(values: Option<Vec<RecordValue>>) -> Result<Option<Vec<Attachment>>, LineError> {
    let parse = |value| Value::try_from(value)?.get().ok_or(LineError::Field("an attachment is invalid"));
    values.map(|values| values.into_iter().map(parse).collect()).transpose()
}

fn post_text(post: &PostId) -> String {
    format!("{}/{}", post.author, post.request)
}

fn parse_post(text: &str) -> Result<PostId, LineError> {
    let parsed = text
        .split_once('/')
        .and_then(|(author, request)| Some(PostId { author: author.parse().ok()?, request: request.parse().ok()? }));
    parsed.ok_or_else(|| LineError::PostId(text.to_owned()))
}

/// The name by which a request refers to the account with this id, whatever it is called in the cluster.
pub(crate) fn name_by_id(user: UserId) -> String {
    format!("~{user}")
}

fn parse_account(text: &str) -> Result<String, LineError> {
    Ok(name_by_id(text.parse()?))
}

impl Line {
    /// The line for an exported entry, or `None` if the format omits that kind of entry.
    pub(super) fn of(item: &ExportItem) -> Option<Self> {
        let event = match &item.payload {
            Payload::Register(account) => Event::Person { registered: account.name.clone() },
            Payload::Post(post) => {
                let recipients = post.extension.restriction.iter().flat_map(|restriction| &restriction.recipients);
                Event::Post {
                    post: post_text(&PostId { author: item.user, request: item.request.clone() }),
                    text: post.source().clone(),
                    reply_to: post.reply_to.as_ref().map(post_text),
                    presentation: post.presentation.clone(),
                    recipients: recipients.map(ToString::to_string).collect(),
                    attachments: attachment_values(post.extension.attachments.as_deref()),
                    poll: post.extension.poll.clone(),
                    quote: post.extension.quote.as_ref().map(post_text),
                    quote_policy: post.extension.quote_policy,
                }
            }
            Payload::Revision(Revision {
                post,
                change: Change { text: Some(text), presentation, attachments, poll, markup, .. },
                ..
            }) => Event::Edit {
                post: post_text(post),
                text: markup.as_ref().map_or(text, |markup| &markup.source).clone(),
                presentation: presentation.clone(),
                attachments: attachment_values(attachments.as_deref()),
                poll: poll.clone(),
            },
            Payload::Revision(Revision { post, change, .. }) => Event::Delete {
                post: post_text(post),
                reply_to: change.parent.as_ref().map(post_text),
                created: item.post_created.map(rfc3339),
                recipients: item.post_recipients.iter().flatten().map(ToString::to_string).collect(),
            },
            Payload::Record(record) => Event::of_record(record, &item.about),
            Payload::Trim(_) => return None,
        };
        let files: Vec<FileRef> = item.payload.media_files().iter().flat_map(|files| files.iter()).cloned().collect();
        let is_version_3 = !files.is_empty() || is_version_3(&item.payload);
        let is_version_4 = is_version_4(&item.payload);
        let visibility = match &item.payload {
            Payload::Post(post) if is_version_3 || is_version_4 => Some(post.visibility()),
            Payload::Post(_) | Payload::Revision(_) | Payload::Record(_) | Payload::Register(_) | Payload::Trim(_) => {
                item.restricted
            }
        };
        let is_new_collection = matches!(&event, Event::Set { setting, .. } if setting.since() > VERSION_1_CLUSTER);
        let members_only = if let Payload::Post(post) = &item.payload { post.extension.members_only } else { None };
        let content_type = is_markdown(&item.payload).then(|| Format::Markdown.media_type().to_owned());
        let is_narrow = members_only.or(item.is_private_boost).is_some();
        let pending = item.is_pending;
        let v = if pending.is_some() {
            VERSION_6
        } else if is_narrow || content_type.is_some() || is_version_5(&item.payload) {
            VERSION_5
        } else if is_version_4 {
            VERSION_4
        } else if is_version_3 {
            VERSION_3
        } else if visibility.is_some() || is_new_collection {
            VERSION_2
        } else {
            VERSION_1
        };
        let by =
            item.key.map(|key| Actor { user: item.user.to_string(), name: item.name.clone(), key: key.to_string() });
        let id = item.request.clone();
        let at = rfc3339(item.at.wall());
        let cursor = convert::to_text(&item.cursor);
        Some(Self { v, id, at, by, event, visibility, members_only, pending, content_type, files, cursor })
    }

    /// Parses a line. The error says what is wrong with it.
    pub(crate) fn parse(text: &str) -> Result<Self, LineError> {
        let line: Self = serde_json::from_str(text)?;
        match line.v {
            VERSION_1..=VERSION_6 => Ok(line),
            other => Err(LineError::Version(other)),
        }
    }

    /// Whether it creates a followers-only or direct post, or one for members only.
    pub fn is_private_post(&self) -> bool {
        let is_private = self.members_only == Some(true) || self.visibility.is_some_and(Visibility::is_restricted);
        matches!(self.event, Event::Post { .. }) && is_private
    }

    /// Converts the line to the write that imports it.
    pub fn request(self) -> Result<Request, LineError> {
        let at = parse_rfc3339(&self.at).map(Hlc::at);
        let is_public = self.v == VERSION_1 && self.visibility.is_none();
        let is_pending = self.pending.filter(|is_pending| *is_pending);
        if is_pending.is_some() && at.is_none() {
            return Err(LineError::Field("a follow request needs `at`"));
        }
        let mut parent = None;
        let mut post_created = None;
        let mut post_restriction = None;
        if let Event::Delete { reply_to, created, recipients, .. } = &self.event {
            parent = reply_to.as_deref().map(parse_post).transpose()?;
            post_created = created.as_deref().and_then(parse_rfc3339);
            let ids = recipients.iter().map(|id| id.parse());
            post_restriction = self.visibility.zip(Some(ids.collect::<Result<Vec<UserId>, _>>()?));
        }
        let request = self.undated_request()?;
        let write = match &request.op {
            Operation::Register(login) => DatedWrite::Register(login.clone()),
            Operation::Record(record) => DatedWrite::Record(record.clone()),
            Operation::Revision(Revision { post, change, .. }) if change.is_delete() => {
                let delete = Revision { post: post.clone(), change: Change { parent, ..Change::default() } };
                // A tombstone has no audience, so it would reveal that a restricted post existed.
                if is_public { DatedWrite::Tombstone(delete) } else { DatedWrite::Revision(delete) }
            }
            Operation::Revision(revision) => DatedWrite::Revision(revision.clone()),
            Operation::Post(_) | Operation::RemoveFollower(_) | Operation::Dated(_) => return Ok(request),
        };
        Ok(Request {
            dated: at.map(|at| Dated { post_created, post_restriction, is_pending, ..Dated::from_parts(at, write) }),
            ..request
        })
    }

    fn undated_request(self) -> Result<Request, LineError> {
        let key = self.by.map(|by| by.key.parse()).transpose()?;
        let format = self.content_type.as_deref().map_or(Some(Format::Plain), Format::named);
        let format = format.ok_or(LineError::Field("`content_type` must be text/plain or text/markdown"))?;
        let is_markdown = (format == Format::Markdown).then_some(true);
        let op = match self.event {
            Event::Person { registered } => Operation::register(registered),
            Event::Post {
                text, reply_to, presentation, recipients, attachments, poll, quote, quote_policy, ..
            } => {
                // Always explicit: neither the account's default nor the parent's visibility applies to an imported post.
                let visibility = match self.visibility {
                    Some(visibility) => visibility,
                    None if self.v == VERSION_1 => Visibility::of(None, presentation.as_deref()),
                    None => return Err(LineError::NoVisibility(self.v)),
                };
                if !visibility.is_restricted() && !recipients.is_empty() {
                    return Err(LineError::Field("only a private or direct post can have `recipients`"));
                }
                let reply_to = reply_to.as_deref().map(parse_post).transpose()?;
                let to = recipients.iter().map(|id| parse_account(id)).collect::<Result<_, _>>()?;
                Operation::Post(NewPost {
                    created: parse_rfc3339(&self.at).map(Hlc::at),
                    reply_to,
                    presentation,
                    visibility: Some(visibility),
                    to,
                    attachments: parse_attachments(attachments)?,
                    poll,
                    quote: quote.as_deref().map(parse_post).transpose()?,
                    quote_policy,
                    is_markdown,
                    members_only: self.members_only.filter(|is_set| *is_set),
                    ..NewPost::new(text)
                })
            }
            Event::Edit { post, text, presentation, attachments, poll } => {
                let change = Change {
                    text: Some(text),
                    is_markdown,
                    presentation,
                    attachments: parse_attachments(attachments)?,
                    poll,
                    ..Change::default()
                };
                Operation::Revision(Revision { post: parse_post(&post)?, change })
            }
            Event::Delete { post, .. } => Operation::delete(parse_post(&post)?),
            Event::Set { setting: Collection::Device, value: RecordValue::Toggle(false), .. } => {
                Operation::revoke_device(UserId::of(&key.ok_or(LineError::Field("a device record needs `by`"))?))
            }
            Event::Set { setting, person, post, tag, item, value, .. } => {
                let key = match (person, post, tag, item) {
                    (Some(person), None, None, None) => RecordKey::Account(format!("~{person}")),
                    (None, Some(post), None, None) => RecordKey::Post(parse_post(&post)?),
                    (None, None, Some(tag), None) => RecordKey::Tag(tag),
                    (None, None, None, Some(id)) => RecordKey::Id(
                        id.parse().map_err(|_| LineError::Field("`item` must have 32 hexadecimal digits"))?,
                    ),
                    (None, None, None, None) => RecordKey::Own,
                    (_, _, _, _) => {
                        return Err(LineError::Field("only one of `person`, `post`, `tag` and `item` may be set"));
                    }
                };
                Operation::set(setting, key, value.try_into()?)
            }
        };
        let version = if matches!(op, Operation::Post(NewPost { created: Some(_), .. })) {
            self.v.max(VERSION_4)
        } else {
            self.v
        };
        Ok(Request { key, id: self.id, op, dated: None, version })
    }
}

/// Whether the line of a payload needs cluster version 7. The original time of a post does not count: every line has a time.
fn is_version_4(payload: &Payload) -> bool {
    let since = match payload {
        Payload::Post(post) => PostExtension { created: None, ..post.extension.clone() }.since(),
        Payload::Revision(revision) => revision.change.since(),
        Payload::Record(record) => record.collection.since(),
        Payload::Register(_) | Payload::Trim(_) => 0,
    };
    since >= 7
}

fn is_markdown(payload: &Payload) -> bool {
    matches!(payload, Payload::Post(post) if post.extension.markup.is_some())
        || matches!(payload, Payload::Revision(revision) if revision.change.markup.is_some())
}

/// Whether an account or a record needs line version 5. The value of a record may be a scheduled post for members only.
fn is_version_5(payload: &Payload) -> bool {
    matches!(payload, Payload::Register(account) if account.name.as_str().len() > limits::SHORT_NAME_CHARS_MAX)
        || matches!(payload, Payload::Record(record) if record.since() >= 17)
}

impl Event {
    /// The event for a record. `about` is the name of its subject.
    fn of_record(Record { collection, key, value, .. }: &Record, about: &str) -> Self {
        let mut person = None;
        let mut person_name = None;
        let mut post = None;
        let mut tag = None;
        let mut item = None;
        match key {
            RecordKey::Account(user) => (person, person_name) = (Some(user.to_string()), Some(about.to_owned())),
            RecordKey::Post(id) => post = Some(post_text(id)),
            RecordKey::Tag(name) => tag = Some(name.clone()),
            RecordKey::Id(id) if collection.since() >= 7 => item = Some(id.to_string()),
            RecordKey::Own | RecordKey::Id(_) => {}
        }
        Self::Set { setting: *collection, person, person_name, post, tag, item, value: value.into() }
    }
}

/// Whether a payload needs line version 3 even without files.
fn is_version_3(payload: &Payload) -> bool {
    match payload {
        Payload::Post(post) => post.is_long(),
        Payload::Revision(Revision { change, .. }) => {
            change.attachments.is_some() || change.text.as_ref().is_some_and(PostText::is_long)
        }
        Payload::Record(record) => record.exceeds_version_4(),
        Payload::Register(_) | Payload::Trim(_) => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn imported(version: u8, fields: &str) -> Result<(Option<Visibility>, Vec<String>), String> {
        let text = format!(r#"{{"v":{version},"id":"a","kind":"post","post":"","text":"hi"{fields}}}"#);
        let request = Line::parse(&text).and_then(Line::request).map_err(|error| error.to_string())?;
        let Operation::Post(post) = request.op else { panic!("not a post") };
        Ok((post.visibility, post.to))
    }

    #[test]
    fn a_version_1_post_ignores_the_accounts_default_visibility() {
        assert_eq!(imported(1, ""), Ok((Some(Visibility::Public), vec![])));
        let unlisted = r#","presentation":{"sensitive":false,"unlisted":true}"#;
        assert_eq!(imported(1, unlisted), Ok((Some(Visibility::Unlisted), vec![])));
    }

    #[test]
    fn a_damaged_line_never_widens_an_audience() {
        let id = "ab".repeat(16);
        let to = format!(r#","recipients":["{id}"]"#);
        for version in [1, 2] {
            let direct = imported(version, &format!(r#","visibility":"direct"{to}"#));
            assert_eq!(direct, Ok((Some(Visibility::Direct), vec![format!("~{id}")])));
        }
        for (version, fields, error) in [
            (2, "", "needs `visibility`"),
            (1, to.as_str(), "only a private or direct post"),
            (2, r#","visibility":"secret""#, "unknown variant"),
            (2, r#","visibility":"direct","recipients":["bob"]"#, "an account id must be"),
            (3, "", "needs `visibility`"),
            (3, r#","visibility":"public","attachments":[{"cbor":"00"}]"#, "an attachment is invalid"),
            (5, r#","visibility":"public","content_type":"text/html""#, "`content_type` must be"),
            (7, r#","visibility":"direct""#, "unsupported format version 7"),
        ] {
            assert!(imported(version, fields).unwrap_err().contains(error), "{fields}");
        }
    }
}
