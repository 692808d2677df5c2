//! Tests stored posts against the operators of a search. No result depends on what the viewer may not know.

use std::ops::Range;

use super::operators::{Operator, Property, Search};
use super::words::{Words, too_many};
use crate::social::accounts;
use crate::social::posts::links;
use crate::social::tables::calendar;
use crate::social::tables::posts::PostRow;
use crate::social::tables::{names, remote};
use crate::social::viewer::{Viewer, embeds};
use gaggle_base::error::Refusal;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::{PostId, Visibility};
use gaggle_protocol::model::record::RecordKey;
use gaggle_protocol::model::text::{self};

/// A stored post that is being tested.
pub(super) struct Candidate<'a> {
    pub(super) author: UserId,
    pub(super) created: Hlc,
    /// The key and the bytes of its row.
    pub(super) key: &'a [u8],
    pub(super) row: &'a [u8],
    pub(super) post: PostRow<'a>,
}

/// An operator whose names and dates are resolved.
enum Test {
    Author(UserId),
    Created(Range<Hlc>),
    Has(Property),
    Contains(Words),
}

/// All that a search asks for.
pub(super) struct Criteria {
    /// The words that a post must contain.
    pub(super) words: Words,
    required: Vec<Test>,
    excluded: Vec<Test>,
}

impl Criteria {
    pub(super) fn new(viewer: &Viewer<'_>, text: &str) -> Result<Self, Refusal> {
        if text.chars().count() > limits::POST_CHARS_MAX {
            return Err(too_many());
        }
        let Search { words, required, excluded } = Search::parse(text);
        if required.len() + excluded.len() > limits::SEARCH_WORDS_MAX {
            return Err(too_many());
        }
        let resolve = |all: Vec<Operator<'_>>| -> Result<Vec<Test>, Refusal> {
            all.into_iter().map(|operator| Test::new(viewer, operator)).collect()
        };
        Ok(Self { words: Words::new(&words)?, required: resolve(required)?, excluded: resolve(excluded)? })
    }

    pub(super) fn has_operators(&self) -> bool {
        !self.required.is_empty() || !self.excluded.is_empty()
    }

    /// The only account whose posts can match.
    pub(super) fn author(&self) -> Option<UserId> {
        self.required.iter().find_map(|test| if let Test::Author(user) = test { Some(*user) } else { None })
    }

    /// The timestamps outside which no post matches.
    pub(super) fn period(&self) -> Range<Hlc> {
        self.required.iter().fold(Hlc::ZERO..Hlc(u64::MAX), |all, test| {
            if let Test::Created(one) = test { all.start.max(one.start)..all.end.min(one.end) } else { all }
        })
    }

    /// Whether a post satisfies the operators.
    pub(super) fn admit(&self, viewer: &Viewer<'_>, candidate: &Candidate<'_>) -> bool {
        let holds = |test: &Test| match test {
            Test::Author(user) => *user == candidate.author,
            Test::Created(period) => period.contains(&candidate.created),
            Test::Has(property) => candidate.has(viewer, property),
            Test::Contains(words) => !words.is_empty() && words.are_in(viewer.view.rows, candidate.key, candidate.row),
        };
        self.required.iter().all(holds) && !self.excluded.iter().any(holds)
    }
}

impl Test {
    fn new(viewer: &Viewer<'_>, operator: Operator<'_>) -> Result<Self, Refusal> {
        let timestamp = |date: Wall| calendar::load(viewer.view.rows).timestamp(date.min(Hlc(u64::MAX).wall()));
        Ok(match operator {
            Operator::From(name) if name.eq_ignore_ascii_case("me") => Self::Author(viewer.user),
            Operator::From(name) => {
                Self::Author(accounts::resolve(viewer.view, name.trim_start_matches('@')).unwrap_or(UserId::NOBODY))
            }
            Operator::Written(dates) => Self::Created(timestamp(dates.start)..timestamp(dates.end)),
            Operator::Has(property) => Self::Has(property),
            Operator::Text(text) => Self::Contains(Words::new(text)?),
        })
    }
}

impl Candidate<'_> {
    fn id(&self) -> PostId {
        PostId { author: self.author, request: self.post.cause.request.clone() }
    }

    fn has(&self, viewer: &Viewer<'_>, property: &Property) -> bool {
        let PostRow { text, reply_to, presentation, extension, .. } = &self.post;
        let options = presentation.as_deref();
        match property {
            Property::Media(kind) => {
                let remote = remote::content(viewer.view.rows, self.author, &self.post).unwrap_or_default().media;
                extension.attachments.iter().flatten().any(|one| kind.is_none_or(|kind| kind == one.kind()))
                    || remote.iter().any(|one| kind.is_none_or(|kind| kind == one.kind))
            }
            Property::Poll => extension.poll.is_some(),
            Property::Link => extension.written(text).first_link().is_some(),
            Property::Card => links::of_row(viewer.view.rows, self.author, &self.post)
                .and_then(|link| embeds::link_preview(viewer.view.rows, &self.id(), &link))
                .is_some(),
            Property::Quote => extension.quote.is_some(),
            Property::Reply => {
                self.post.is_orphan()
                    || reply_to.as_ref().is_some_and(|parent| viewer.may_know_parent(parent, extension))
            }
            Property::Sensitive => options.is_some_and(|options| options.sensitive || options.warning.is_some()),
            Property::Language(wanted) => options
                .and_then(|options| options.language.as_ref())
                .is_some_and(|code| text::is_in_language(code.as_str(), wanted)),
            Property::InLibrary => self.is_in_library(viewer),
            Property::Public => {
                Visibility::of(extension.restriction.as_ref(), options) == Visibility::Public
                    && viewer.may_search(self.author)
            }
            Property::Any => true,
        }
    }

    fn is_in_library(&self, viewer: &Viewer<'_>) -> bool {
        let view = viewer.view;
        let me = viewer.user;
        let extension = &self.post.extension;
        let key = RecordKey::Post(self.id());
        let mut mentions = extension.written(self.post.text).mentions();
        self.author == me
            || extension.restriction.as_ref().is_some_and(|restriction| restriction.recipients.contains(&me))
            || mentions.any(|name| names::resolve_name(view.rows, name) == Some(me))
            || [Collection::Like, Collection::Boost, Collection::Bookmark]
                .iter()
                .any(|mark| view.is_on(me, *mark, &key))
    }
}
