//! Fits responses to clients of the wire versions 4 to 16. They skip unknown fields of a response, but cannot decode an unknown
//! kind of notification, collection or field of an entry, and would reconnect without end. Of a long post they get the
//! marked start, and cannot edit it. They take a post for members only for a followers-only one.

use super::client::RequestBody;
use super::client::{FeedFrame, Response, ServerFrame};
use crate::model::media::attachment::Attachment;
use crate::model::payload::Payload;
use crate::model::posts::post::Presentation;
use crate::model::posts::post::{Change, Post, Restriction, Revision, Visibility};
use crate::model::record::Value;
use crate::model::requests::command::Action;
use crate::model::requests::export::ExportItem;
use crate::model::requests::operation::Operation;
use crate::model::requests::response::PostView;
use crate::model::requests::response::{Notification, NotificationKind, QueryResponse, StreamEvent};
use crate::model::text::{Syntax, start_of_long};
use gaggle_base::capability::LONG_TEXTS;
use gaggle_base::id::PostText;
use gaggle_base::limits::{SHORT_NAME_CHARS_MAX, VERSION_6, VERSION_7, VERSION_10, VERSION_13, VERSION_14, VERSION_17};

impl ServerFrame {
    /// The frame without what a client of this wire version cannot decode.
    #[doc(hidden)]
    pub fn for_version(mut self, version: u16) -> Self {
        if version < VERSION_17
            && let Self::Response { result: Ok(response), .. } = &mut self
        {
            if let Response::Queried(response) = response {
                fit_texts(response, version);
            } else if let Response::Performed(_, outcome) = response {
                outcome.rendered.iter_mut().for_each(|response| fit_texts(response, version));
            }
        }
        if let Self::Response { result: Ok(Response::Queried(response)), .. } = &mut self {
            if let QueryResponse::Notifications { found, next, .. } = response
                && version < VERSION_14
            {
                let count = found.len();
                let last = found.last().map(|last| last.timestamp.hlc);
                found.retain_mut(|notification| fit_notification(notification, version));
                // The client would take a short page for the last one.
                *next = next.or(last.filter(|_| found.len() < count));
            } else if let QueryResponse::Exported { items, .. } = response {
                let fit = |item: ExportItem| Some(ExportItem { payload: fit_payload(item.payload, version)?, ..item });
                *items = std::mem::take(items).into_iter().filter_map(fit).collect();
            }
        }
        self
    }
}

impl FeedFrame {
    /// The frame without what a client of this wire version cannot decode.
    #[doc(hidden)]
    pub fn for_version(mut self, version: u16) -> Self {
        if version < VERSION_17
            && let Self::Events { events, .. } = &mut self
        {
            events.retain_mut(|event| match event {
                StreamEvent::Post(post) | StreamEvent::Edited(post) => {
                    fit_post(post, version);
                    true
                }
                StreamEvent::Notification { notification, .. } => {
                    notification.post.iter_mut().for_each(|post| fit_post(post, version));
                    fit_notification(notification, version)
                }
                StreamEvent::Deleted { .. } | StreamEvent::Gone { .. } => true,
            });
        }
        self
    }
}

impl RequestBody {
    /// Marks the edits of a client with this wire version, if it gets only the start of a long post.
    #[doc(hidden)]
    pub fn mark_edits(&mut self, version: u16) {
        if version >= LONG_TEXTS {
            return;
        }
        let mark =
            |revision: &mut Revision| revision.change.sees_only_start = revision.change.text.as_ref().map(|_| true);
        let mark_operation = |op: &mut Operation| {
            if let Operation::Revision(revision) = op {
                mark(revision);
            }
        };
        if let Self::Execute { op, .. } = self {
            mark_operation(op);
        } else if let Self::Perform { command, .. } = self {
            if let Action::Operations(ops) = &mut *command.0 {
                ops.iter_mut().for_each(mark_operation);
            } else if let Action::Edit(revision, ..) = &mut *command.0 {
                mark(revision);
            }
        }
    }
}

impl PostView {
    /// Turns a post in Markdown into a plain one, whose text has the URLs of its links.
    pub(crate) fn without_markup(&mut self) {
        if self.is_markdown() {
            self.text = self.written().with_urls();
            self.details.markup = None;
        }
    }
}

/// The audience under which an older client gets a post for members only. Its readers are among the members.
fn followers() -> Restriction {
    Restriction { visibility: Visibility::Private, ..Restriction::NOBODY }
}

fn fit_post(post: &mut PostView, version: u16) {
    post.without_markup();
    if post.details.members_only.is_some() {
        post.details.restriction = Some(followers());
    }
    if let Some(quoted) = post.details.quote.as_mut().and_then(|quote| quote.post.as_mut()) {
        fit_post(quoted, version);
    }
    if version < LONG_TEXTS {
        post.keep_start();
    }
}

/// Removes from an exported entry what version 17 has added. A post in Markdown keeps its source as its text.
fn without_version_17(payload: &mut Payload) {
    let fit_fields = |syntax: &mut Option<Syntax>, attachments: &mut Option<Vec<Attachment>>| {
        *syntax = syntax.map(|syntax| syntax.min(Syntax::SecondWithHyphens));
        attachments.iter_mut().flatten().for_each(|attachment| attachment.is_loop = None);
    };
    match payload {
        Payload::Post(post) => {
            post.text = post.source().clone();
            post.extension.markup = None;
            fit_fields(&mut post.extension.syntax, &mut post.extension.attachments);
            if post.extension.members_only.take().is_some() {
                post.extension.restriction = Some(followers());
            }
        }
        Payload::Revision(Revision { change, .. }) => {
            change.text = change.markup.take().map(|markup| markup.source).or(change.text.take());
            change.members_only = None;
            fit_fields(&mut change.syntax, &mut change.attachments);
        }
        Payload::Register(register) => {
            let name = register.name.as_str();
            if let Some(Ok(short)) = name.get(..SHORT_NAME_CHARS_MAX).map(str::parse) {
                register.name = short;
            }
        }
        Payload::Record(record) => {
            if let Some(attachment) = record.attachment().filter(|attachment| attachment.is_loop.is_some()) {
                record.value = Value::of(&Attachment { is_loop: None, ..attachment });
            }
        }
        Payload::Trim(_) => {}
    }
}

/// Fits each post in a response, and replaces any other long text with its marked start.
#[expect(clippy::wildcard_enum_match_arm, reason = "the others have no texts of posts")]
fn fit_texts(response: &mut QueryResponse, version: u16) {
    match response {
        QueryResponse::Posts { posts, .. } => posts.iter_mut().for_each(|post| fit_post(post, version)),
        QueryResponse::Notifications { found, .. } => {
            found.iter_mut().flat_map(|one| &mut one.post).for_each(|post| fit_post(post, version));
        }
        QueryResponse::Conversations { found, .. } => found.iter_mut().for_each(|one| fit_post(&mut one.last, version)),
        QueryResponse::Value(Value::Text(text)) if version < LONG_TEXTS => keep_start(text, None),
        QueryResponse::Exported { items, .. } => {
            items.retain(|item| item.is_private_boost.is_none());
            for item in items {
                if matches!(&item.payload, Payload::Post(post) if post.extension.members_only.is_some()) {
                    item.restricted = Some(Visibility::Private);
                }
                without_version_17(&mut item.payload);
                if let Payload::Post(Post { text, presentation, .. })
                | Payload::Revision(Revision { change: Change { text: Some(text), presentation, .. }, .. }) =
                    &mut item.payload
                    && version < LONG_TEXTS
                {
                    keep_start(text, presentation.as_deref());
                }
            }
        }
        _ => {}
    }
}

fn keep_start(text: &mut PostText, presentation: Option<&Presentation>) {
    let warning = presentation.and_then(|options| options.warning.as_ref()).map_or("", PostText::as_str);
    if let Some(Ok(start)) = start_of_long(text.as_str(), warning).map(PostText::stored) {
        *text = start;
    }
}

/// Turns a quote into a mention before version 7, as version 1 does. Returns whether this version has the kind.
fn fit_notification(notification: &mut Notification, version: u16) -> bool {
    use NotificationKind::{Boost, Follow, FollowRequest, Like, Mention, Poll, Quote, Reply, Status, Update, Warning};
    if notification.kind == Quote && version < VERSION_7 {
        notification.kind = Mention;
    }
    match notification.kind {
        Mention | Reply | Follow | Like | Boost | FollowRequest => true,
        Quote | Poll | Status => version >= VERSION_7,
        Warning => version >= VERSION_10,
        Update => version >= VERSION_13,
        NotificationKind::Site => version >= VERSION_14,
    }
}

/// The payload without the fields that came after this version, or `None` if all of it did.
fn fit_payload(mut payload: Payload, version: u16) -> Option<Payload> {
    let has_media = version >= VERSION_6;
    match &mut payload {
        Payload::Post(_) | Payload::Revision(_) if version >= VERSION_7 => {}
        Payload::Post(Post { extension: fields, .. }) => {
            (fields.created, fields.poll, fields.quote, fields.quote_policy) = (None, None, None, None);
            if !has_media {
                fields.attachments = None;
                fields.replaced = None;
                fields.syntax = None;
            }
        }
        Payload::Revision(Revision { change, .. }) => {
            change.poll = None;
            if !has_media {
                *change = Change { attachments: None, ..change.requested() };
            }
        }
        // A client does not look into a typed value, so its size is no reason to leave it out.
        Payload::Record(record)
            if record.is_large()
                && record.since() < VERSION_17
                && record.collection.since().max(VERSION_7) <= version =>
        {
            if let Value::Text(text) = &mut record.value
                && version < LONG_TEXTS
            {
                keep_start(text, None);
            }
        }
        Payload::Record(record) if record.since() > version => return None,
        Payload::Record(_) | Payload::Register(_) | Payload::Trim(_) => {}
    }
    if has_media { Some(payload) } else { payload.within_v1_limits() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::order::Timestamp;
    use gaggle_base::id::VersionVector;
    use gaggle_base::time::Hlc;

    #[test]
    fn a_released_client_takes_a_post_for_members_for_a_followers_only_one() {
        let (text, markup) = crate::model::text::Markup::render(&"[a](https://b.example/)".parse().unwrap());
        let mut post = PostView {
            id: "a".parse().unwrap(),
            author: "ann".to_owned(),
            timestamp: Timestamp::first_of(Hlc(1)).unwrap(),
            seq: gaggle_base::id::Seq(1),
            text: text.into(),
            cursor: VersionVector::new(),
            details: Default::default(),
        };
        post.details.markup = markup;
        post.details.members_only = Some(true);
        assert_eq!(post.clone().into_v1(), None);

        fit_post(&mut post, LONG_TEXTS);
        assert_eq!((post.text.as_str(), post.visibility()), ("a <https://b.example/>", Visibility::Private));
    }

    #[test]
    fn a_released_client_exports_an_animation_and_a_post_for_members_in_markdown() {
        use crate::model::media::files::{MediaFiles, MediaId};
        let files = MediaFiles::from_parts(MediaId::new([1; 16]), None, None);
        let (text, markup) = crate::model::text::Markup::render(&"**a**".parse().unwrap());
        let attachments = Some(vec![Attachment { is_loop: Some(true), ..Attachment::new(files) }]);
        let extension = crate::model::posts::post::PostExtension {
            attachments,
            markup,
            members_only: Some(true),
            ..Default::default()
        };
        let mut payload = Payload::Post(Post::from_parts(text, extension));

        without_version_17(&mut payload);
        let Payload::Post(post) = payload else { panic!("not a post") };
        assert!(post.extension.since() < VERSION_17);
        assert_eq!((post.text.as_str(), post.visibility()), ("**a**", Visibility::Private));
    }

    #[test]
    fn a_released_client_exports_a_long_document() {
        use crate::model::record::{Record, RecordKey};
        let key = RecordKey::Tag("about".parse().unwrap());
        let record =
            Record::from_parts(crate::model::collection::Collection::SiteSetting, key, Value::Typed(vec![0; 7_000]));
        assert_eq!(record.since(), LONG_TEXTS);
        assert_eq!(fit_payload(Payload::Record(record.clone()), VERSION_14), Some(Payload::Record(record)));
    }

    #[test]
    fn only_a_released_client_exports_the_start_of_a_long_bio() {
        use crate::model::record::{Record, RecordKey};
        let bio = Value::Text(PostText::stored("कि".repeat(1_000)).unwrap());
        let whole =
            Payload::Record(Record::from_parts(crate::model::collection::Collection::About, RecordKey::Own, bio));
        let is_whole = |version| fit_payload(whole.clone(), version).unwrap() == whole;
        assert_eq!([VERSION_14, LONG_TEXTS].map(is_whole), [false, true]);
    }

    #[test]
    fn a_released_client_pages_past_the_notices_that_it_cannot_decode() {
        let notice =
            Notification::from_parts(NotificationKind::Site, "ann".into(), Timestamp::first_of(Hlc(7)).unwrap());
        let page = |found, next| ServerFrame::Response {
            number: 1,
            token: gaggle_base::id::SessionToken::default(),
            result: Ok(Response::Queried(QueryResponse::new_notifications(found, VersionVector::new(), next))),
        };
        let whole = || page(vec![notice.clone()], None);
        assert_eq!(whole().for_version(VERSION_13), page(Vec::new(), Some(Hlc(7))));
        assert_eq!(whole().for_version(VERSION_14), whole());
    }
}
