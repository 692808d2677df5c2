//! Converts writes and entries, and builds version 1 writes from the model's.

use crate::model::payload::Payload;
use crate::model::posts::post::{Change, NewPost, Post, PostExtension, PostId, Revision, Visibility};
use crate::model::record::{Record, RecordKey, Value};
use crate::model::requests::operation::Operation;
use crate::wire::v1::setting::Setting;
use crate::wire::v1::write::{self as v1, Set, Subject, WriteOp};
use gaggle_base::id::{InvalidName, PostText, RequestId, UserId, UserName};
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_base::topology::AckLevel;

impl<A> From<Set<A>> for Record<A> {
    fn from(Set { setting, subject, value }: Set<A>) -> Self {
        let key = match subject {
            Subject::Oneself => RecordKey::Own,
            Subject::Person(account) => RecordKey::Account(account),
            Subject::Post(post) => RecordKey::Post(post),
            Subject::Key(id) => RecordKey::Id(id),
            Subject::Tag(tag) => RecordKey::Tag(tag),
        };
        let value = match value {
            v1::Value::On => Value::On,
            v1::Value::Off => Value::Off,
            v1::Value::Text(text) => Value::Text(text),
        };
        Self { collection: setting.into(), key, value }
    }
}

impl<A> Record<A> {
    fn into_v1(self) -> Option<Set<A>> {
        let subject = match self.key {
            RecordKey::Own => Subject::Oneself,
            RecordKey::Account(account) => Subject::Person(account),
            RecordKey::Post(post) => Subject::Post(post),
            RecordKey::Id(id) => Subject::Key(id),
            RecordKey::Tag(tag) => Subject::Tag(tag),
        };
        let value = match self.value {
            Value::On => v1::Value::On,
            Value::Off => v1::Value::Off,
            Value::Text(text) => v1::Value::Text(text),
            Value::Typed(_) => return None,
        };
        Some(Set { setting: Setting::of(self.collection)?, subject, value })
    }
}

impl From<v1::Revision> for Revision {
    fn from(v1::Revision { post, text, presentation }: v1::Revision) -> Self {
        Self { post, change: Change { text, presentation, ..Change::default() } }
    }
}

impl Revision {
    fn into_v1(self) -> v1::Revision {
        let Change { text, presentation, .. } = self.change;
        v1::Revision { post: self.post, text, presentation }
    }
}

impl From<WriteOp> for Operation {
    fn from(op: WriteOp) -> Self {
        match op {
            WriteOp::Register(login) => Self::Register(login),
            WriteOp::Post(v1::Post { text, reply_to, presentation }) => Self::Post(NewPost {
                reply_to,
                presentation,
                visibility: Some(Visibility::Public),
                ..NewPost::new(text)
            }),
            WriteOp::Set(set) => Self::Record(set.into()),
            WriteOp::Trim(never) => match never {},
            WriteOp::Revision(revision) => Self::Revision(revision.into()),
        }
    }
}

impl Operation {
    /// Whether it has a text or a hashtag that an older process could not decode. That would close the connection.
    pub(crate) fn exceeds_v1(&self) -> bool {
        match self {
            Self::Post(post) => post.text.is_long(),
            Self::Revision(revision) => revision.change.text.as_ref().is_some_and(PostText::is_long),
            Self::Record(Record { key: RecordKey::Tag(tag), .. }) => tag.has_joiner(),
            Self::Record(Record { value: Value::Text(text), .. }) => text.is_long(),
            Self::Record(_) | Self::Register(_) | Self::RemoveFollower(_) | Self::Dated(_) => false,
        }
    }

    /// The same write for an older process. Its cluster has no default visibilities, so a post without one is public.
    #[doc(hidden)]
    pub fn into_v1(self) -> Option<WriteOp> {
        match self {
            Self::Register(login) => Some(WriteOp::Register(login)),
            Self::Post(NewPost { created: Some(_), .. }) => None,
            Self::Post(post) => {
                let visibility = post.visibility.unwrap_or_default();
                let presentation = post.presentation_for(visibility);
                let NewPost {
                    app: _,
                    text,
                    reply_to,
                    to,
                    attachments,
                    poll,
                    quote,
                    quote_policy,
                    created: _,
                    local_only: _,
                    is_markdown,
                    members_only,
                    former: _,
                    federated: _,
                    presentation: _,
                    visibility: _,
                } = post;
                let is_plain = attachments.is_none() && poll.is_none() && quote.is_none() && quote_policy.is_none();
                let is_plain = is_plain && is_markdown != Some(true) && members_only != Some(true);
                (!visibility.is_restricted() && to.is_empty() && is_plain).then_some(WriteOp::Post(v1::Post {
                    text,
                    reply_to,
                    presentation,
                }))
            }
            Self::Record(record) => record.into_v1().map(WriteOp::Set),
            Self::Revision(revision) => (revision.change.attachments.is_none()
                && revision.change.poll.is_none()
                && revision.change.redraft.is_none())
            .then(|| WriteOp::Revision(revision.into_v1())),
            Self::RemoveFollower(_) | Self::Dated(_) => None,
        }
    }
}

impl From<v1::Payload> for Payload {
    fn from(payload: v1::Payload) -> Self {
        match payload {
            v1::Payload::Register(register) => Self::Register(register),
            v1::Payload::Post(v1::Post { text, reply_to, presentation }) => {
                Self::Post(Post { text, reply_to, presentation, extension: PostExtension::default() })
            }
            v1::Payload::Set(set) => Self::Record(set.into()),
            v1::Payload::Trim(trim) => Self::Trim(trim),
            v1::Payload::Revision(revision) => Self::Revision(revision.into()),
        }
    }
}

impl Payload {
    /// The payload in a form that a client before wire version 6 can decode and import. A long post is truncated, so
    /// that its replies and likes remain.
    pub(crate) fn within_v1_limits(mut self) -> Option<Self> {
        let (text, presentation) = match &mut self {
            Self::Post(post) => (&mut post.text, &post.presentation),
            Self::Revision(Revision { change: Change { text: Some(text), presentation, .. }, .. }) => {
                (text, &*presentation)
            }
            Self::Record(record) if record.exceeds_version_4() => return None,
            Self::Record(_) | Self::Revision(_) | Self::Register(_) | Self::Trim(_) => return Some(self),
        };
        let warning = presentation.as_ref().and_then(|options| options.warning.as_ref()).map_or("", PostText::as_str);
        let left = limits::POST_CHARS_MAX.saturating_sub(warning.chars().count());
        if text.as_str().chars().count() > left {
            *text =
                text.as_str().chars().take(left.saturating_sub(1)).chain(['…']).collect::<String>().try_into().ok()?;
        }
        Some(self)
    }

    #[doc(hidden)]
    pub fn into_v1(self) -> Option<v1::Payload> {
        match self {
            Self::Register(register) => Some(v1::Payload::Register(register)),
            Self::Post(Post { text, reply_to, presentation, extension }) => (extension.restriction.is_none()
                && extension.members_only.is_none())
            .then_some(v1::Payload::Post(v1::Post { text, reply_to, presentation })),
            Self::Record(record) => record.into_v1().map(v1::Payload::Set),
            Self::Trim(trim) => Some(v1::Payload::Trim(trim)),
            Self::Revision(revision) => Some(v1::Payload::Revision(revision.into_v1())),
        }
    }
}

impl WriteOp {
    /// Converts an operation that existed in version 1.
    #[expect(clippy::expect_used, reason = "every caller passes a constructor's result that version 1 can express")]
    fn of(op: Operation) -> Self {
        op.into_v1().expect("a released operation has a version 1 form")
    }

    /// Logs in under this name.
    pub fn register(name: UserName) -> Self {
        Self::register_with(name, None)
    }

    /// Logs in under this name, with an invite code.
    pub fn register_with(name: UserName, invite: Option<PostText>) -> Self {
        Self::of(Operation::register_with(name, invite))
    }

    /// Publishes a public post.
    pub fn post(text: PostText) -> Self {
        Self::Post(v1::Post::new(text))
    }

    /// Publishes a public reply.
    pub fn reply(to: PostId, text: PostText) -> Self {
        Self::Post(v1::Post { reply_to: Some(to), ..v1::Post::new(text) })
    }

    /// Replaces the text of a post.
    pub fn edit(post: PostId, text: PostText) -> Self {
        Self::of(Operation::edit(post, text))
    }

    /// Deletes a post.
    pub fn delete(post: PostId) -> Self {
        Self::Revision(v1::Revision::delete(post))
    }

    /// Writes the record about another account. The name may have the suffix of a contested one (`ann~3f2a`).
    pub fn set_person(setting: Setting, name: impl Into<String>, value: v1::Value) -> Self {
        Self::Set(Set { setting, subject: Subject::Person(name.into()), value })
    }

    /// Writes the record about a post, such as a like.
    pub fn set_post(setting: Setting, post: PostId, value: v1::Value) -> Self {
        Self::Set(Set { setting, subject: Subject::Post(post), value })
    }

    /// Writes the caller's only record of a kind, such as the display name.
    pub fn set_own(setting: Setting, value: v1::Value) -> Self {
        Self::Set(Set { setting, subject: Subject::Oneself, value })
    }

    /// JOIN: follows an account.
    pub fn join(name: impl Into<String>) -> Self {
        Self::of(Operation::follow(name))
    }

    /// LEAVE: unfollows an account.
    pub fn leave(name: impl Into<String>) -> Self {
        Self::of(Operation::unfollow(name))
    }

    /// Blocks and unfollows an account.
    pub fn block(name: impl Into<String>) -> [Self; 2] {
        Operation::block(name).map(Self::of)
    }

    /// Offers a code with which one new key can be added to the caller's account, until the given time.
    pub fn offer_code(code: &str, until: Wall) -> Result<Self, InvalidName> {
        Operation::offer_code(code, until).map(Self::of)
    }

    /// Sets the password with which keys can be added to the caller's account. `code` is the stretched password.
    pub fn set_password(code: &str) -> Result<Self, InvalidName> {
        Operation::set_password(code).map(Self::of)
    }

    /// Labels one of the caller's devices.
    pub fn name_device(key: UserId, name: PostText) -> Self {
        Self::of(Operation::name_device(key, name))
    }

    /// Adds the caller's key to an account, using a code.
    pub fn add_device(name: impl Into<String>, code: PostText) -> Self {
        Self::of(Operation::add_device(name, code))
    }

    /// Adds the caller's key to an account, using the stretched password.
    pub fn add_device_by_password(name: impl Into<String>, code: PostText) -> Self {
        Self::of(Operation::add_device_by_password(name, code))
    }

    /// Revokes one of the caller's devices.
    pub fn revoke_device(key: UserId) -> Self {
        Self::of(Operation::revoke_device(key))
    }

    /// Lets one user register with this text, until the given time. Only for operators.
    pub fn invite(text: &str, until: Wall) -> Result<Self, InvalidName> {
        Operation::invite(text, until).map(Self::of)
    }

    /// Revokes every key, code and password that an account has now. Only for operators.
    pub fn shut_out(person: UserId) -> Result<Self, InvalidName> {
        Operation::lockout(person).map(Self::of)
    }

    /// Lets a user who has lost all credentials add a key with this code, until the given time or a new password.
    pub fn invite_back(person: UserId, code: &str, until: Wall) -> Result<Self, InvalidName> {
        Operation::invite_back(person, code, until).map(Self::of)
    }

    /// Cancels an unused invite or, if an account is given, its recovery invite.
    pub fn end_invite(person: Option<UserId>, text: &str) -> Self {
        Self::of(Operation::end_invite(person, text))
    }

    /// The id that this request must have, if the client may not choose one.
    pub fn fixed_id(&self) -> Option<RequestId> {
        Operation::from(self.clone()).fixed_id()
    }

    /// The acknowledgement level that applies to this write if the client or the topology requests `asked`.
    pub fn ack_level(&self, asked: AckLevel) -> AckLevel {
        Operation::from(self.clone()).ack_level(asked)
    }
}
