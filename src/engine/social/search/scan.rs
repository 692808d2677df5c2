//! Finds the posts of a search, the newest first.
//!
//! Words, dates and an author narrow what is read. No index covers the other operators, so a query stops after they have
//! rejected a number of posts, and the client continues from there.

use std::cell::Cell;

use super::criteria::{Candidate, Criteria};
use super::index::Candidates;
use crate::replica::keys::{self, Timestamp};
use crate::social::tables::item::Item;
use crate::social::tables::lists::{Merged, Source};
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::topic::Topic;
use crate::social::timelines;
use crate::social::viewer::{Filter, Reader, Viewer};
use gaggle_base::convert::to_usize;
use gaggle_base::error::Refusal;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::payload::Kind;
use gaggle_protocol::model::requests::post_selection::PostSelection;
use gaggle_protocol::model::requests::response::QueryResponse;

/// Up to so many of an author's posts are cheaper to read than the posts of everybody that have a common word.
const FEW_ITEMS: usize = 256;

/// One query of a search.
pub(crate) struct Scan<'a> {
    viewer: &'a Viewer<'a>,
    criteria: Criteria,
    author: Option<UserId>,
    selection: Option<&'a PostSelection>,
    /// How many more posts the operators may reject.
    rejections_left: Cell<usize>,
    /// The post at which none were left.
    stopped_at: Cell<Option<Hlc>>,
}

impl<'a> Scan<'a> {
    pub(crate) fn new(viewer: &'a Viewer<'a>, text: &str, rejections_max: usize) -> Result<Self, Refusal> {
        let criteria = Criteria::new(viewer, text)?;
        let rejections_left = Cell::new(rejections_max);
        let author = criteria.author();
        Ok(Self { viewer, author, selection: None, criteria, rejections_left, stopped_at: Cell::new(None) })
    }

    /// The same search among the posts that a selection admits.
    pub(crate) fn selecting(self, selection: &'a PostSelection) -> Self {
        Self { author: self.author.or(selection.author), selection: Some(selection), ..self }
    }

    /// The newest `limit` results before a timestamp.
    pub(crate) fn page(&self, before: Option<Timestamp>, limit: u32) -> QueryResponse {
        let view = self.viewer.view;
        let words = &self.criteria.words;
        let period = self.criteria.period();
        if words.is_empty() && !self.criteria.has_operators() {
            return self.respond(std::iter::empty(), limit);
        }
        let before = before.into_iter().chain(Timestamp::first_of(period.end)).min();
        let has_few_items =
            |author: &UserId| Merged::new(view, &[Source::all(Topic::By(*author))], before).nth(FEW_ITEMS).is_none();
        if let Some(author) = self.author.filter(|author| words.is_empty() || has_few_items(author)) {
            let items = Merged::new(view, &[Source::all(Topic::By(author))], before);
            let items = items.take_while(|item| item.timestamp.hlc >= period.start);
            let passes = |item: &Item| {
                item.row(view.rows).is_some_and(|row| self.passes(&posts::key(author, item.timestamp), &row))
            };
            return self.respond(items.filter(|item| item.kind == Kind::Post && passes(item)), limit);
        }
        let start = keys::timestamp_of(period.start).to_vec();
        let end = before.map_or(vec![u8::MAX], |before| keys::timestamp(before).to_vec());
        let passes = |key: &[u8], row: &[u8]| self.passes(key, row);
        let ranges = Candidates::new(view.rows, words, end).take_while(|(_, to)| *to > start);
        let items = ranges.flat_map(|(from, to)| Merged::matching(view, from.max(start.clone()), to, &passes));
        self.respond(items, limit)
    }

    /// Whether a row of Posts matches. After the scan has stopped every row does, so that the walk over them ends.
    fn passes(&self, key: &[u8], row: &[u8]) -> bool {
        let words = &self.criteria.words;
        let is_by_author = self.author.is_none_or(|author| key.ends_with(&author.0));
        if !self.criteria.has_operators() {
            return is_by_author && words.are_in(self.viewer.view.rows, key, row);
        }
        if self.stopped_at.get().is_some() {
            return true;
        }
        if !is_by_author || !(words.is_empty() || words.are_in(self.viewer.view.rows, key, row)) {
            return false;
        }
        let Some(((at, author), post)) = keys::parse_listed(key).zip(PostRow::decode(row)) else { return false };
        // Such a post must not count, or the position at which the scan stops would reveal it.
        let is_admitted = self.viewer.admits(author, post.presentation.as_deref(), post.extension.members_only);
        if !is_admitted || !self.viewer.may_know(author, post.extension.restriction.as_ref()) {
            return false;
        }
        let is_match = self.criteria.admit(self.viewer, &Candidate { author, created: at.hlc, key, row, post });
        if !is_match {
            self.rejections_left.set(self.rejections_left.get().saturating_sub(1));
            self.stopped_at.set((self.rejections_left.get() == 0).then_some(at.hlc));
        }
        is_match
    }

    fn respond(&self, items: impl Iterator<Item = Item>, limit: u32) -> QueryResponse {
        let viewer = self.viewer;
        let items = items.take_while(|item| Some(item.timestamp.hlc) > self.stopped_at.get());
        let items = items.filter(|item| viewer.may_know_item(item));
        let reader = &mut Reader::new(viewer, Filter::Search).selecting(self.selection);
        let mut response = timelines::newest_of(reader, items, viewer.view.upto.clone(), limit);
        if let (QueryResponse::Posts { posts, more, .. }, Some(upto)) = (&mut response, self.stopped_at.get())
            && posts.len() < to_usize(limit)
        {
            if posts.is_empty() {
                return QueryResponse::OnlyHidden { upto };
            }
            *more = true;
        }
        response
    }
}
