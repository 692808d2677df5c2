//! Posts: what people say.

use serde::{Deserialize, Serialize};

use crate::error::{ErrorCode, Refusal, WHY_MISSING};
use crate::id::{Hashtag, Language, PostText, RequestId, UserId};
use crate::limits;
use crate::service::entry::{Entry, Timestamp};
use crate::service::kind::{Asker, Kind, KindId, WriteOp};
use crate::service::records::{self, Cause};
use crate::service::register::Source;
use crate::service::rows::{Rows, Table};
use crate::service::text::{self, Part};
use crate::service::topic::Topic;
use crate::service::{keys, operators, set};

/// Names a post: the request that made it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct PostId {
    /// Who made it.
    pub author: UserId,
    /// The idempotency key it was made with.
    pub request: RequestId,
}

impl PostId {
    /// As a part of keys: no key begins with another's.
    pub(super) fn key(&self) -> Vec<u8> {
        [&self.author.0[..], self.request.as_str().as_bytes(), &[0]].concat()
    }
}

/// What a post says. A client sends the same.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Post {
    /// The text.
    pub text: PostText,
    /// The post that it answers.
    pub reply_to: Option<PostId>,
    /// How it asks to be shown; none: as usual.
    pub presentation: Option<Box<Presentation>>,
}

/// How a post asks to be shown.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "they have nothing to do with each other")]
pub struct Presentation {
    /// Stands in place of the text until a reader wants to see it.
    pub warning: Option<PostText>,
    /// It may disturb.
    pub sensitive: bool,
    /// Apps leave it out of the list of everybody's posts.
    pub unlisted: bool,
    /// The language of the text.
    pub language: Option<Language>,
}

impl Post {
    /// A post that answers no other.
    pub fn new(text: PostText) -> Self {
        Self { text, reply_to: None, presentation: None }
    }

    /// A warning counts as a part of the text.
    pub(super) fn check_length(&self) -> Result<(), &'static str> {
        let warning = self.presentation.as_ref().and_then(|how| how.warning.as_ref());
        let chars = |text: &PostText| text.as_str().chars().count();
        let count = chars(&self.text) + warning.map_or(0, chars);
        if count <= limits::POST_CHARS_MAX { Ok(()) } else { Err("the text and its warning are too long together") }
    }
}

impl WriteOp {
    /// Says something.
    pub fn post(text: PostText) -> Self {
        Self::Post(Post::new(text))
    }

    /// Answers a post.
    pub fn reply(to: PostId, text: PostText) -> Self {
        Self::Post(Post { reply_to: Some(to), ..Post::new(text) })
    }
}

impl Kind for Post {
    type Request = Self;

    const SINCE: u16 = 0;
    const TABLE: Table = Table::Posts;
    const EXPIRES: bool = true;

    fn admit(asker: Asker<'_>, request: &Self) -> Result<Self, Refusal> {
        // What an imported post answers may be gone.
        if let Some(post) = request.reply_to.as_ref().filter(|_| asker.rules.source != Source::Import) {
            set::check_welcome(asker, post)?;
        }
        request.check_length().map_err(|reason| Refusal::new(ErrorCode::BadRequest, reason))?;
        check_named(asker, &request.text)?;
        Ok(request.clone())
    }

    fn earlier(_: Asker<'_>, request: &Self, _: &[u8]) -> Vec<Self> {
        vec![request.clone()]
    }

    /// By time, so that the oldest and the newest posts of everybody are one range.
    fn key(user: UserId, _: &[u8], at: Timestamp) -> Vec<u8> {
        keys::listed(&[], at, user)
    }

    fn check(&self, _: &Entry) -> Result<(), &'static str> {
        self.check_length()
    }

    fn revised(self, text: PostText, presentation: Option<Box<Presentation>>) -> Self {
        Self { text, presentation: presentation.or(self.presentation), ..self }
    }

    fn topics(&self, user: UserId) -> Vec<Topic> {
        let mut topics: Vec<Topic> = named(&self.text).take(limits::POST_TOPICS_MAX).collect();
        if let Some(post) = &self.reply_to {
            topics.extend((post.author != user).then_some(Topic::Inbox(post.author)));
            topics.push(Topic::RepliesTo(post.clone()));
        }
        topics.push(Topic::By(user));
        topics.sort_unstable();
        topics.dedup();
        topics
    }
}

/// Refuses a text that names too many: the last ones would not hear of it.
pub(super) fn check_named(asker: Asker<'_>, text: &PostText) -> Result<(), Refusal> {
    let max = limits::POST_TOPICS_MAX;
    if asker.rules.source != Source::Import && named(text).nth(max).is_some() {
        let message = format!("it names more than {max} people and hashtags: write several posts");
        return Err(Refusal::new(ErrorCode::BadRequest, message));
    }
    Ok(())
}

/// The people and hashtags that a text names.
fn named(text: &PostText) -> impl Iterator<Item = Topic> {
    text::parts(text.as_str()).into_iter().filter_map(|part| match part {
        Part::Hashtag(tag) => Some(Topic::Hashtag(Hashtag::fold(tag))),
        Part::Mention(name) => Some(Topic::Mention(name[1..].to_ascii_lowercase())),
        Part::Plain(_) | Part::Link(_) => None,
    })
}

/// A row of Posts as it is read for people: the text was checked when it came in, and is not checked again.
#[derive(Deserialize)]
pub(super) struct PostRow<'a> {
    pub(super) cause: Cause,
    pub(super) text: &'a str,
    pub(super) reply_to: Option<PostId>,
    pub(super) presentation: Option<Box<Presentation>>,
}

/// The row of a post that is neither trimmed nor deleted, and its time.
pub(super) fn find(rows: &dyn Rows, post: &PostId) -> Option<(Timestamp, Vec<u8>)> {
    let row = records::request(rows, post.author, &post.request).filter(|row| row.kind == KindId::Post)?;
    let at = row.entries.first()?.timestamp();
    Some((at, rows.get(Table::Posts, &Post::key(post.author, &[], at))?))
}

/// Refuses a post that is not there.
pub(super) fn check_exists(rows: &dyn Rows, post: &PostId) -> Result<(), Refusal> {
    if find(rows, post).is_some() { Ok(()) } else { Err(missing(post)) }
}

/// Refuses a post that nobody is shown.
pub(super) fn check_shown(rows: &dyn Rows, post: &PostId) -> Result<(), Refusal> {
    check_exists(rows, post)?;
    if operators::hide(rows, post) { Err(missing(post)) } else { Ok(()) }
}

fn missing(post: &PostId) -> Refusal {
    let message = format!("there is no post {}: {WHY_MISSING}", post.request);
    Refusal::new(ErrorCode::UnknownPost, message)
}
