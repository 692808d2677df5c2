//! What may trend, and each day's ranking of it.
//!
//! The rank of a post joins its row with its counts, so it is updated when either changes. It holds a *level*, which is
//! a rounded count: most likes leave it as it is.

use std::collections::BTreeMap;

use super::index::{Count, Index, day_of, marked_post_in};
use super::read::Derived;
use crate::replica::keys::Timestamp;
use crate::replica::rows::{self, Rows, RowsMut, Table};
use crate::social::tables::posts::{self, PostRow};
use gaggle_base::id::{Hashtag, UserId};
use gaggle_protocol::model::posts::post::{PostId, Visibility};
use gaggle_protocol::model::posts::preview::link_of;
use gaggle_protocol::model::record::key_of;
use gaggle_protocol::model::requests::trend::TrendKind;
use gaggle_protocol::model::text::{self, Part};

/// Whether a post counts for trends: it is public and not for members only, and has no content warning.
fn may_trend(post: &PostRow<'_>) -> bool {
    let options = post.presentation.as_deref();
    options.is_none_or(|options| !options.sensitive && options.warning.is_none())
        && post.extension.members_only.is_none()
        && Visibility::of(post.extension.restriction.as_ref(), options) == Visibility::Public
}

/// The hashtags and the link that a post contributes to trends, each by the hash that all its spellings share.
pub(crate) fn trend_names(post: &PostRow<'_>) -> BTreeMap<UserId, (TrendKind, String)> {
    if !may_trend(post) {
        return BTreeMap::new();
    }
    let written = post.extension.written(post.text);
    let parts = written.parts();
    let tag = |part: &Part<'_>| if let Part::Hashtag(tag) = part { Some(Hashtag::fold(tag)) } else { None };
    let tags = parts.iter().filter_map(tag).map(|tag| (key_of(text::trend_name(&tag)), (TrendKind::Tags, tag)));
    tags.chain(link_of(written).map(|link| (key_of(link), (TrendKind::Links, link.to_owned())))).collect()
}

/// A count, rounded up to two significant bits.
fn level(count: u32) -> u32 {
    count | (u32::MAX >> 2).checked_shr(count.leading_zeros()).unwrap_or(0)
}

/// A post that is ranked while it has likes or boosts.
#[derive(Debug)]
pub(super) struct RankedPost {
    pub(super) id: PostId,
    at: Timestamp,
}

impl RankedPost {
    pub(super) fn of(author: UserId, at: Timestamp, post: &PostRow<'_>) -> Option<Self> {
        let id = || PostId { author, request: post.cause.request.clone() };
        (post.reply_to.is_none() && !post.is_orphan() && may_trend(post)).then(|| Self { id: id(), at })
    }

    pub(super) fn add(&self, rows: &mut dyn RowsMut) {
        let marks = marks(rows, &self.id);
        self.move_between(rows, [0, marks]);
    }

    pub(super) fn remove(&self, rows: &mut dyn RowsMut) {
        let marks = marks(rows, &self.id);
        self.move_between(rows, [marks, 0]);
    }

    fn move_between(&self, rows: &mut dyn RowsMut, [old, new]: [u32; 2]) {
        let ranking = Index::Ranking(TrendKind::Posts);
        let key =
            |marks| ranking.ranked(day_of(self.at.hlc.wall()), level(marks), &posts::key(self.id.author, self.at));
        if old > 0 {
            rows.delete(Table::Meta, &key(old));
        }
        if new > 0 {
            rows.put(Table::Meta, &key(new), &rows::encode(&1_u32));
        }
    }
}

fn marks(rows: &dyn Rows, post: &PostId) -> u32 {
    let [likes, boosts] = Derived(rows).counts(Index::Post(post), [Count::Likes, Count::Boosts]);
    likes.saturating_add(boosts)
}

/// Updates a post's rank, if the number that has changed is that of its likes or boosts.
pub(super) fn on_count(rows: &mut dyn RowsMut, key: &[u8], numbers: [u32; 2]) {
    let Some((id, other)) = marked_post_in(key) else { return };
    let other = Derived(rows).number(Index::Post(&id), &[other as u8]);
    let [old, new] = numbers.map(|number| number.saturating_add(other));
    if level(old) != level(new)
        && let Some((at, row)) = posts::find(rows, &id)
        && let Some(post) = PostRow::decode(&row).and_then(|row| RankedPost::of(id.author, at, &row))
        && post.id == id
    {
        post.move_between(rows, [old, new]);
    }
}
