//! Posts: as a client sends them ([`NewPost`]), and as they are stored ([`Post`]).

use data_encoding::HEXLOWER;
use minicbor::{Decode, Encode};
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::app::PostApp;
pub use super::audience::{Audience, Extent, Restriction, Visibility};
pub use super::conversation::ConversationId;
use super::poll::Poll;
use super::quote::QuotePolicy;
use super::reply_policy::ReplyPolicy;
use crate::model::media::attachment::{self, Attachment};
use crate::model::media::files::{MediaFiles, MediaId};
use crate::model::remote::Federated;
use crate::model::tagged::{self, positional};
use crate::model::text::{Markup, Syntax, Written};
use gaggle_base::convert::join;
use gaggle_base::id::{Language, PostText, RequestId, UserId, is_word};
use gaggle_base::limits;
use gaggle_base::time::Hlc;

/// The cluster version that introduced audiences, locked accounts and typed records.
pub const AUDIENCES_SINCE: u16 = 4;

/// The permanent id of a post: the request that created it. No failover, retry or merge changes it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PostId {
    /// The author.
    pub author: UserId,
    /// The idempotency key of the request.
    pub request: RequestId,
}

impl PostId {
    /// The id as part of a table key. No such key is a prefix of another.
    pub fn key(&self) -> Vec<u8> {
        join([&self.author.0, self.request.as_str().as_bytes(), &[0]])
    }

    /// The id as one word for URLs: letters, digits, `-` and `_`.
    pub fn slug(&self) -> String {
        let request = self.request.as_str();
        match is_word(request) {
            true => format!("{}-{request}", self.author),
            false => format!("{}_{}", self.author, HEXLOWER.encode(request.as_bytes())),
        }
    }

    /// The inverse of [`Self::slug`].
    pub fn from_slug(slug: &str) -> Option<Self> {
        let (author, rest) = slug.split_at_checked(2 * size_of::<UserId>())?;
        let request = match rest.split_at_checked(1)? {
            ("-", request) => request.to_owned(),
            ("_", hex) => String::from_utf8(HEXLOWER.decode(hex.as_bytes()).ok()?).ok()?,
            _ => return None,
        };
        Some(Self { author: author.parse().ok()?, request: request.try_into().ok()? })
    }
}

/// Display options of a post. An edit may change them.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Presentation {
    /// A content warning, shown in place of the text until the reader expands it.
    pub warning: Option<PostText>,
    /// Whether the post is marked as sensitive.
    pub sensitive: bool,
    /// Whether the post is left out of public timelines and other users' searches.
    pub unlisted: bool,
    /// The language of the text.
    pub language: Option<Language>,
}

positional!(PostId, Presentation);

impl Visibility {
    /// The visibility of a post with this restriction and these display options.
    pub fn of(restriction: Option<&Restriction>, presentation: Option<&Presentation>) -> Self {
        match restriction {
            Some(restriction) => restriction.visibility,
            None if presentation.is_some_and(|options| options.unlisted) => Self::Unlisted,
            None => Self::Public,
        }
    }
}

/// A request to publish a post.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct NewPost {
    /// The text.
    #[n(0)]
    pub text: PostText,
    /// The post that it replies to.
    #[n(1)]
    pub reply_to: Option<PostId>,
    /// Its display options.
    #[n(2)]
    pub presentation: Option<Box<Presentation>>,
    /// Whom it addresses. `None` means the account's default, or that of the parent or the quoted post if narrower.
    #[n(3)]
    pub visibility: Option<Visibility>,
    /// The original time of an imported post. Its mentions add no recipients, and no stream delivers it.
    #[n(90)]
    pub created: Option<Hlc>,
    /// The names of recipients besides the accounts that the text mentions. Only restricted posts have recipients.
    #[n(4)]
    pub to: Vec<String>,
    /// The caller's uploads to attach, as their records hold them. End each upload once the post is acknowledged, or its URL
    /// works for up to a day even if the post is deleted.
    #[n(5)]
    pub attachments: Option<Vec<Attachment>>,
    /// Its poll.
    #[n(50)]
    pub poll: Option<Box<Poll>>,
    /// The post that it quotes.
    #[n(51)]
    pub quote: Option<PostId>,
    /// Who may quote it; `None` means the author's default.
    #[n(52)]
    pub quote_policy: Option<QuotePolicy>,
    /// Who may reply to it; `None` means the author's default. Since cluster version 18.
    #[n(53)]
    pub reply_policy: Option<ReplyPolicy>,
    /// Another name of [`Self::members_only`].
    #[n(241)]
    pub local_only: Option<bool>,
    /// Set in the post of a remote account.
    #[n(240)]
    pub federated: Option<Box<Federated>>,
    /// The app that sends it.
    #[n(60)]
    pub app: Option<Box<PostApp>>,
    /// `Some(true)` if its text is Markdown.
    #[n(22)]
    pub is_markdown: Option<bool>,
    /// `Some(true)` keeps it from visitors and other servers.
    #[n(242)]
    pub members_only: Option<bool>,
    /// The key of its [alias](crate::model::former::Alias), if a takeover imports it. It may then federate. Since cluster
    /// version 17.
    #[n(243)]
    pub former: Option<UserId>,
}

impl NewPost {
    /// A post with the account's default visibility that replies to nothing.
    pub fn new(text: PostText) -> Self {
        Self {
            text,
            created: None,
            reply_to: None,
            presentation: None,
            visibility: None,
            to: Vec::new(),
            attachments: None,
            poll: None,
            quote: None,
            quote_policy: None,
            reply_policy: None,
            local_only: None,
            federated: None,
            app: None,
            is_markdown: None,
            members_only: None,
            former: None,
        }
    }

    /// The widest extent that its author allows.
    pub fn extent(&self) -> Extent {
        if [self.members_only, self.local_only].contains(&Some(true)) { Extent::Members } else { Extent::Everywhere }
    }

    /// Whether only a process of version 17 understands it.
    pub fn needs_version_17(&self) -> bool {
        self.is_markdown.is_some() || self.members_only.is_some() || self.former.is_some()
    }

    /// The display options that it is stored with at a visibility. "Unlisted" is stored as one of them.
    pub fn presentation_for(&self, visibility: Visibility) -> Option<Box<Presentation>> {
        let mut presentation = self.presentation.clone();
        if visibility == Visibility::Unlisted {
            presentation.get_or_insert_default().unlisted = true;
        }
        presentation
    }
}

/// A post as it is stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Post {
    /// The text.
    pub text: PostText,
    /// The post that it replies to.
    pub reply_to: Option<PostId>,
    /// Its display options.
    pub presentation: Option<Box<Presentation>>,
    /// The fields that the version 1 format lacks.
    pub extension: PostExtension,
}

/// The tagged fields of a stored post. A post without any is stored in the version 1 format, byte for byte.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct PostExtension {
    /// Its readers, if it is followers-only or direct.
    #[n(0)]
    pub restriction: Option<Restriction>,
    /// Set if the post replies to a restricted one. That still hides the parent's id after retention has forgotten it.
    #[n(1)]
    pub has_restricted_parent: Option<bool>,
    /// Its pictures, or its video or audio file. Never an empty list.
    #[n(2)]
    pub attachments: Option<Vec<Attachment>>,
    /// The timestamp of an imported post, which replaces that of its entry.
    #[n(90)]
    pub created: Option<Hlc>,
    /// The files that edits have dropped, which the edit history still shows. No entry has this field.
    #[n(3)]
    pub replaced: Option<Vec<MediaFiles>>,
    /// Its poll.
    #[n(50)]
    pub poll: Option<Box<Poll>>,
    /// The post that it quotes.
    #[n(51)]
    pub quote: Option<PostId>,
    /// Who may quote it; `None` means the author's [first default](crate::model::users::preferences::Preferences).
    #[n(52)]
    pub quote_policy: Option<QuotePolicy>,
    /// The rules by which its text is parsed, unless those of the first release apply.
    #[n(20)]
    pub syntax: Option<Syntax>,
    /// Set if other servers may know it.
    #[n(240)]
    pub federated: Option<Box<Federated>>,
    /// The app that wrote it.
    #[n(60)]
    pub app: Option<Box<PostApp>>,
    /// Set if it was written in Markdown.
    #[n(22)]
    pub markup: Option<Box<Markup>>,
    /// `Some(true)` if only the site's accounts may read it. A restricted post has it since cluster version 18.
    #[n(242)]
    pub members_only: Option<bool>,
    /// The key of its [alias](crate::model::former::Alias), if it was written at a former server.
    #[n(243)]
    pub former: Option<UserId>,
}

impl PostExtension {
    /// The text of its post, with the rules by which that is parsed.
    pub fn written<'a>(&'a self, text: &'a str) -> Written<'a> {
        Written { text, syntax: self.syntax.unwrap_or_default(), markup: self.markup.as_deref() }
    }

    /// Whether another server wrote the post.
    pub fn is_remote(&self) -> bool {
        self.federated.as_ref().is_some_and(|federated| federated.remote.is_some())
    }

    /// Whether no field is set.
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }

    /// The cluster version since which every process understands the fields that are set.
    pub fn since(&self) -> u16 {
        let has_exclusions = self.restriction.as_ref().is_some_and(|restriction| restriction.exclusions.is_some());
        let has_embeds = self.poll.is_some() || self.quote.is_some() || self.quote_policy.is_some();
        let is_new = self.markup.is_some()
            || self.members_only.is_some()
            || self.former.is_some()
            || self.syntax == Some(Syntax::LongNames);
        let versions = [
            (is_new || attachment::need_version_17(self.attachments.as_deref().unwrap_or_default())).then_some(17),
            self.app.is_some().then_some(16),
            self.federated.as_deref().map(Federated::since),
            has_exclusions.then_some(10),
            (has_embeds || self.created.is_some()).then_some(7),
            (self.attachments.is_some() || self.syntax.is_some()).then_some(6),
            (!self.is_empty()).then_some(AUDIENCES_SINCE),
        ];
        versions.into_iter().flatten().max().unwrap_or(0)
    }
}

impl Audience {
    /// The audience of a stored post.
    pub fn of(extension: &PostExtension, presentation: Option<&Presentation>) -> Self {
        let extent = Extent::of(extension.members_only, extension.federated.as_ref());
        Self { visibility: Visibility::of(extension.restriction.as_ref(), presentation), extent }
    }
}

impl Post {
    /// Who may read it.
    pub fn visibility(&self) -> Visibility {
        Visibility::of(self.extension.restriction.as_ref(), self.presentation.as_deref())
    }

    /// Its audience.
    pub fn audience(&self) -> Audience {
        Audience::of(&self.extension, self.presentation.as_deref())
    }

    /// The restriction as the subject of the post's request and index rows; empty if everybody may read the post.
    ///
    /// The subject outlives a delete, so a stream can still decide who may learn of that.
    pub fn subject(&self) -> Vec<u8> {
        self.extension.restriction.as_ref().map(tagged::encode).unwrap_or_default()
    }

    /// The inverse of [`Self::subject`]. Unreadable bytes admit nobody.
    pub fn restriction_in(subject: &[u8]) -> Option<Restriction> {
        (!subject.is_empty()).then(|| tagged::decode(subject).unwrap_or(Restriction::NOBODY))
    }

    /// Its text, with the rules by which that is parsed.
    pub fn written(&self) -> Written<'_> {
        self.extension.written(self.text.as_str())
    }

    /// Its text as its author has written it.
    pub fn source(&self) -> &PostText {
        self.extension.markup.as_ref().map_or(&self.text, |markup| &markup.source)
    }

    /// Its content warning; empty if it has none.
    pub fn warning(&self) -> &str {
        self.presentation.as_ref().and_then(|options| options.warning.as_ref()).map_or("", PostText::as_str)
    }

    /// Whether its text and warning have more code points than a process before version 6 accepts.
    pub fn is_long(&self) -> bool {
        self.text.as_str().chars().chain(self.warning().chars()).nth(limits::POST_CHARS_MAX).is_some()
    }

    /// Rejects a post that is too large, with its content warning, or has an invalid audience.
    pub fn check(&self, author: UserId) -> Result<(), &'static str> {
        if self.is_long() {
            check_long(&self.text, self.presentation.as_deref(), self.extension.syntax)?;
        }
        let PostExtension { attachments, poll, restriction, markup, .. } = &self.extension;
        check_markup(&self.text, self.presentation.as_deref(), markup.as_deref())?;
        poll.as_deref().map_or(Ok(()), Poll::check)?;
        attachment::check_all(attachments.as_deref().unwrap_or_default())?;
        restriction.as_ref().map_or(Ok(()), |restriction| restriction.check(author))
    }

    /// Whether a process before version 16 rejects it for its size.
    pub fn is_large(&self) -> bool {
        let PostExtension { attachments, poll, quote, restriction, .. } = &self.extension;
        let texts = text_bytes(&self.text, self.presentation.as_deref());
        if texts > limits::TEXT_BYTES_MAX {
            return true;
        }
        let recipients =
            restriction.as_ref().map_or(0, |restriction| restriction.recipients.len()) * (size_of::<UserId>() + 1);
        let embeds = poll.as_deref().map_or(0, Poll::content_bytes) + quote.as_ref().map_or(0, |id| id.key().len());
        (attachments.is_some() || poll.is_some())
            && attachment::are_large(attachments.as_deref().unwrap_or_default(), texts + recipients + embeds)
    }

    /// The files of all versions of the post. It holds them until it is deleted.
    pub fn media_files(&self) -> impl Iterator<Item = &MediaFiles> {
        let current = self.extension.attachments.iter().flatten().map(|attachment| &attachment.files);
        current.chain(self.extension.replaced.iter().flatten())
    }

    /// The post after an edit.
    #[must_use]
    pub fn revised(mut self, change: &Change) -> Self {
        if change.is_late_parent() {
            if self.reply_to.is_none() {
                // The change does not say who may read the parent. When in doubt, hide.
                self.reply_to = change.parent.clone();
                self.extension.has_restricted_parent = Some(true);
            }
            return self;
        }
        if let Some((restriction, notified)) = self.extension.restriction.as_mut().zip(change.notifies.as_ref()) {
            restriction.invite(notified);
        }
        // Two hosts may have stored the edits of a remote post in the wrong order.
        let versions = change.federated.as_deref().zip(self.extension.federated.as_deref());
        if versions.is_some_and(|(new, current)| new.is_outdated_by(current)) {
            return self;
        }
        if let Some(attachments) = &change.attachments {
            let is_dropped = |files: &&MediaFiles| attachments.iter().all(|kept| kept.files != **files);
            let replaced: Vec<MediaFiles> = self.media_files().filter(is_dropped).cloned().collect();
            self.extension.replaced = (!replaced.is_empty()).then_some(replaced);
            self.extension.attachments = (!attachments.is_empty()).then(|| attachments.clone());
        }
        if let Some(poll) = &change.poll {
            self.extension.poll = (!poll.options.is_empty()).then(|| poll.clone());
        }
        if let Some(restriction) = &mut self.extension.restriction {
            restriction.exclusions = change.exclusions.or(restriction.exclusions);
        }
        self.extension.syntax = change.syntax;
        self.extension.markup.clone_from(&change.markup);
        self.extension.federated = change.federated.clone().or(self.extension.federated);
        let text = change.text.clone().unwrap_or(self.text);
        Self { text, presentation: change.presentation.clone().or(self.presentation), ..self }
    }
}

/// Rejects a long text and warning that no entry may hold. Only an entry that records its parsing rules may have long ones.
fn check_long(
    text: &PostText,
    presentation: Option<&Presentation>,
    syntax: Option<Syntax>,
) -> Result<(), &'static str> {
    // Version 1 clients decode the warning as a `PostText`.
    let has_long_warning = presentation.and_then(|options| options.warning.as_ref()).is_some_and(PostText::is_long);
    let fits = syntax.is_some() && !has_long_warning && text_bytes(text, presentation) <= limits::LONG_TEXT_BYTES_MAX;
    if fits { Ok(()) } else { Err("the text and its warning are too long together") }
}

/// Rejects a post in Markdown that no entry may hold.
fn check_markup(
    text: &PostText,
    presentation: Option<&Presentation>,
    markup: Option<&Markup>,
) -> Result<(), &'static str> {
    let bytes = text_bytes(text, presentation) + markup.map_or(0, Markup::content_bytes);
    if bytes <= limits::MARKUP_BYTES_MAX { Ok(()) } else { Err("the text and its formatting are too long together") }
}

/// The bytes of a text and its content warning.
fn text_bytes(text: &PostText, presentation: Option<&Presentation>) -> usize {
    text.as_str().len()
        + presentation.and_then(|options| options.warning.as_ref()).map_or(0, |text| text.as_str().len())
}

/// An edit or a delete of a post.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode, Serialize, Deserialize)]
#[cbor(map)]
pub struct Revision {
    /// The post.
    #[n(0)]
    pub post: PostId,
    /// What changes.
    #[n(1)]
    pub change: Change,
}

/// What a revision changes. The audience never changes.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Encode, Decode)]
#[cbor(map)]
pub struct Change {
    /// The new text; `None` deletes the post.
    #[n(0)]
    pub text: Option<PostText>,
    /// The new display options; `None` keeps them.
    #[n(1)]
    pub presentation: Option<Box<Presentation>>,
    /// The new attachments, which may be none; `None` keeps them.
    #[n(2)]
    pub attachments: Option<Vec<Attachment>>,
    /// The new poll, or one without options to remove it; `None` keeps it.
    #[n(50)]
    pub poll: Option<Box<Poll>>,
    /// Makes a delete keep the attachments as uploads, whose ids derive from this random one. No entry has this field.
    #[n(3)]
    pub redraft: Option<MediaId>,
    /// The rules by which the new text is parsed. Admission sets this field and the following ones.
    #[n(20)]
    pub syntax: Option<Syntax>,
    /// The accounts that the new text mentions, and that no earlier version has notified. Of a restricted post, they
    /// are the [guests](Restriction::guests), which its delete names again.
    #[n(21)]
    pub notifies: Option<Vec<UserId>>,
    /// What a deleted post replied to, which keeps its thread connected. With a text, see [`Self::is_late_parent`].
    #[n(22)]
    pub parent: Option<PostId>,
    /// Who may know of a restricted post that was imported only as its delete.
    #[n(190)]
    pub restriction: Option<Box<Restriction>>,
    /// The root of the author's exclusions at an edit of a restricted post.
    #[n(210)]
    pub exclusions: Option<UserId>,
    /// Replaces that of the post. In a request of a local account, any value shares the post with other servers.
    #[n(240)]
    pub federated: Option<Box<Federated>>,
    /// Whether the new text is Markdown; `None` keeps the post's format. No entry has this field.
    #[n(24)]
    pub is_markdown: Option<bool>,
    /// What admission has made of a new text in Markdown.
    #[n(23)]
    pub markup: Option<Box<Markup>>,
    /// Set in the delete of a post for members only, so that nobody else learns of that.
    #[n(242)]
    pub members_only: Option<bool>,
}

impl Change {
    /// Whether it deletes the post.
    pub fn is_delete(&self) -> bool {
        self.text.is_none()
    }

    /// Whether it is no edit, and only gives a remote reply the parent that arrived after it. Its text is ignored.
    pub fn is_late_parent(&self) -> bool {
        !self.is_delete() && self.parent.is_some()
    }

    /// The change as a client requested it, without what admission adds or consumes.
    pub fn requested(&self) -> Self {
        Self {
            text: self.markup.as_ref().map_or_else(|| self.text.clone(), |markup| Some(markup.source.clone())),
            is_markdown: None,
            markup: None,
            members_only: None,
            redraft: None,
            syntax: None,
            notifies: None,
            parent: None,
            restriction: None,
            exclusions: None,
            federated: self.federated.clone().filter(|federated| federated.remote.is_some()),
            ..self.clone()
        }
    }

    fn needs_version_17(&self) -> bool {
        let has_new_field = self.is_markdown.is_some() || self.markup.is_some() || self.members_only.is_some();
        has_new_field
            || self.syntax == Some(Syntax::LongNames)
            || attachment::need_version_17(self.attachments.as_deref().unwrap_or_default())
    }

    /// Whether it has a field that the version 1 format lacks.
    fn is_tagged(&self) -> bool {
        let is_added = self.syntax.is_some() || self.notifies.is_some() || self.parent.is_some();
        is_added
            || self.needs_version_17()
            || self.restriction.is_some()
            || self.exclusions.is_some()
            || self.attachments.is_some()
            || self.poll.is_some()
            || self.federated.is_some()
    }

    /// The cluster version since which every process understands it.
    pub fn since(&self) -> u16 {
        if self.needs_version_17() {
            return 17;
        }
        if self.is_large() {
            return 16;
        }
        if self.is_late_parent() {
            return 14;
        }
        if let Some(federated) = &self.federated {
            return federated.since();
        }
        if self.restriction.is_some() || self.exclusions.is_some() {
            return 10;
        }
        if self.poll.is_some() {
            return 7;
        }
        if self.is_tagged() { 6 } else { 1 }
    }

    /// Rejects what admission never creates.
    pub fn check(&self) -> Result<(), &'static str> {
        let notified = self.notifies.as_ref().map_or(0, Vec::len);
        if notified > limits::POST_TOPICS_MAX {
            return Err("an edit with too many mentions");
        }
        if self.presentation.as_ref().and_then(|options| options.warning.as_ref()).is_some_and(PostText::is_large) {
            return Err("the content warning is too long");
        }
        // The first release accepted an edit whose text and warning were each within the limit.
        if let Some(text) = self.text.as_ref().filter(|text| text.is_long() || self.syntax.is_some()) {
            check_long(text, self.presentation.as_deref(), self.syntax)?;
        }
        if let Some(text) = &self.text {
            check_markup(text, self.presentation.as_deref(), self.markup.as_deref())?;
        }
        if self.attachments.is_none() && self.poll.is_none() {
            return Ok(());
        }
        self.text.as_ref().ok_or("a delete cannot have attachments or a poll")?;
        let poll = self.poll.as_deref().filter(|poll| !poll.options.is_empty());
        poll.map_or(Ok(()), Poll::check)?;
        attachment::check_all(self.attachments.as_deref().unwrap_or_default())
    }

    /// Whether a process before version 16 rejects it for its size.
    fn is_large(&self) -> bool {
        let Some(text) = &self.text else { return false };
        let texts = text_bytes(text, self.presentation.as_deref());
        if texts > limits::TEXT_BYTES_MAX && (text.is_long() || self.syntax.is_some()) {
            return true;
        }
        let notified = self.notifies.as_ref().map_or(0, Vec::len) * (size_of::<UserId>() + 1);
        let poll = self.poll.as_deref().filter(|poll| !poll.options.is_empty()).map_or(0, Poll::content_bytes);
        (self.attachments.is_some() || self.poll.is_some())
            && attachment::are_large(self.attachments.as_deref().unwrap_or_default(), texts + notified + poll)
    }
}

/// The positional encoding of a change. The first two variants have the bytes of the version 1 fields, whose text was an
/// `Option`.
#[derive(Serialize, Deserialize)]
enum StoredChange {
    Delete(Option<Box<Presentation>>),
    Edit(PostText, Option<Box<Presentation>>),
    Tagged(#[serde(with = "tagged::exact")] Change),
}

/// A change in JSON and other self-describing formats.
#[derive(Serialize, Deserialize)]
#[serde(remote = "Change")]
struct ReadableChange {
    text: Option<PostText>,
    presentation: Option<Box<Presentation>>,
    #[serde(default, skip_serializing_if = "Option::is_none", with = "tagged::owned")]
    attachments: Option<Vec<Attachment>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    poll: Option<Box<Poll>>,
    #[serde(skip)]
    redraft: Option<MediaId>,
    #[serde(skip)]
    syntax: Option<Syntax>,
    #[serde(skip)]
    notifies: Option<Vec<UserId>>,
    #[serde(skip)]
    parent: Option<PostId>,
    #[serde(skip)]
    restriction: Option<Box<Restriction>>,
    #[serde(skip)]
    exclusions: Option<UserId>,
    #[serde(skip)]
    federated: Option<Box<Federated>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    is_markdown: Option<bool>,
    #[serde(skip)]
    markup: Option<Box<Markup>>,
    #[serde(skip)]
    members_only: Option<bool>,
}

impl Serialize for Change {
    fn serialize<S: Serializer>(&self, out: S) -> Result<S::Ok, S::Error> {
        if out.is_human_readable() {
            return ReadableChange::serialize(self, out);
        }
        let stored = match self.clone() {
            change if self.is_tagged() => StoredChange::Tagged(change),
            Self { text: None, presentation, .. } => StoredChange::Delete(presentation),
            Self { text: Some(text), presentation, .. } => StoredChange::Edit(text, presentation),
        };
        stored.serialize(out)
    }
}

impl<'de> Deserialize<'de> for Change {
    fn deserialize<D: Deserializer<'de>>(input: D) -> Result<Self, D::Error> {
        if input.is_human_readable() {
            return ReadableChange::deserialize(input);
        }
        Ok(match StoredChange::deserialize(input)? {
            StoredChange::Delete(presentation) => Self { presentation, ..Self::default() },
            StoredChange::Edit(text, presentation) => Self { text: Some(text), presentation, ..Self::default() },
            StoredChange::Tagged(change) => change,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn every_post_id_survives_its_slug(author: [u8; 16], request in "[!-~]{1,64}") {
            let id = PostId { author: UserId(author), request: request.parse().unwrap() };
            assert!(is_word(&id.slug()));
            assert_eq!(PostId::from_slug(&id.slug()), Some(id));
        }
    }
}
