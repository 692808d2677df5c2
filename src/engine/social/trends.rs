//! Trends and the site's activity. A trend is computed from the newest posts at each read, so a delete counts at once.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use crate::replica::rows::{Table, Walk};
use crate::social::accounts::ranking;
use crate::social::counts::Counter;
use crate::social::model::calendar::Calendar;
use crate::social::model::collection::Collection;
use crate::social::model::post::{PostId, Visibility};
use crate::social::model::preview::{LinkPreview, first_link};
use crate::social::model::record::RecordKey;
use crate::social::model::response::QueryResponse;
use crate::social::model::text::{self, Part};
use crate::social::model::trend::{Activity, Trend, TrendKind};
use crate::social::moderation::Hidden;
use crate::social::tables::derived::{Count, Derived, Index, week_of};
use crate::social::tables::item::Item;
use crate::social::tables::posts::PostRow;
use crate::social::tables::{names, records};
use crate::social::timelines::Capacity;
use crate::social::viewer::{Filter, Interests, Reader, Viewer, embeds};
use gaggle_base::convert::to_usize;
use gaggle_base::id::{Hashtag, UserId};
use gaggle_base::time::{DAY, Wall, micros};

/// The days that count for a trend.
const DAYS: usize = 7;
/// The weeks that the activity covers.
const WEEKS: usize = 12;
/// The newest posts that count for a trend.
const TREND_POSTS_MAX: usize = 5_000;
/// The accounts that must have used a hashtag or link.
const AUTHORS_MIN: usize = 2;
/// The most items in one response.
const PAGE_MAX: u32 = 100;

/// Periods of whole UTC days, numbered back from the current one.
#[derive(Clone, Copy)]
struct Periods {
    /// The end of the current period.
    end: u64,
    length: u64,
    count: usize,
}

impl Periods {
    fn days(now: Wall) -> Self {
        let length = micros(DAY);
        Self { end: (now.0 - now.0 % length).saturating_add(length), length, count: DAYS }
    }

    /// Weeks start on Monday. 1 January 1970 was a Thursday.
    fn weeks(now: Wall) -> Self {
        let (day, length) = (micros(DAY), 7 * micros(DAY));
        let start = now.0.saturating_sub(now.0.saturating_add(3 * day) % length);
        Self { end: start.saturating_add(length), length, count: WEEKS }
    }

    /// The period that has a time. A time in the future counts as now.
    fn index(self, at: Wall) -> Option<usize> {
        Some(to_usize(self.end.saturating_sub(at.0).saturating_sub(1) / self.length))
            .filter(|index| *index < self.count)
    }

    /// The activity of each period, given the author of each of its posts.
    fn activity(self, posts: &[(usize, UserId)]) -> Vec<Activity> {
        let count = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        let period = |(index, back): (usize, u64)| {
            let authors: Vec<UserId> = posts.iter().filter(|(at, _)| *at == index).map(|(_, user)| *user).collect();
            let (start, posts) = (Wall(self.end.saturating_sub(back * self.length)), count(authors.len()));
            Activity { start, posts, authors: count(BTreeSet::from_iter(authors).len()), registrations: 0 }
        };
        (0..self.count).zip(1..).map(period).collect()
    }
}

/// Visits the newest unrestricted posts of these periods, each with its period. Restricted posts do not count towards `max`.
fn scan(viewer: &Viewer<'_>, periods: Periods, max: usize, visit: &mut dyn FnMut(usize, Item, PostId, PostRow<'_>)) {
    let (view, mut scanned) = (viewer.view, 0);
    let hidden = Hidden::new(view.rows);
    let calendar = Calendar::load(viewer.view.rows);
    view.rows.descend(Table::Posts, &[], &[], &mut |key, value| {
        let Some(item) = view.item(Table::Posts, key, value) else { return Walk::On };
        let Some(period) = periods.index(calendar.date(item.timestamp.hlc)) else { return Walk::Stop };
        if let Some(row) = PostRow::decode(value).filter(|row| row.extension.audience.is_none()) {
            let id = PostId { author: item.user, request: row.cause.request.clone() };
            scanned += 1;
            if !hidden.has_post(&id) {
                visit(period, item, id, row);
            }
        }
        if scanned < max { Walk::On } else { Walk::Stop }
    });
}

/// [`scan`] for the posts that may trend: public ones without a content warning, of accounts that the viewer sees.
fn scan_public(viewer: &Viewer<'_>, days: Periods, visit: &mut dyn FnMut(usize, Item, PostId, PostRow<'_>)) {
    let interests = Interests::new(viewer.view, viewer.user);
    scan(viewer, days, TREND_POSTS_MAX, &mut |day, item, id, row| {
        let options = row.presentation.as_deref();
        let is_plain = options.is_none_or(|options| !options.sensitive && options.warning.is_none());
        let is_seen = !interests.hides(item.user) && !viewer.is_blocked_by(item.user);
        if is_plain && is_seen && Visibility::of(None, options) == Visibility::Public {
            visit(day, item, id, row);
        }
    });
}

/// What one use is worth. It halves with each day.
fn weight(day: usize) -> u64 {
    1 << (DAYS - day)
}

/// One page of a trend.
pub(crate) fn read(viewer: &Viewer<'_>, kind: TrendKind, now: Wall, offset: u32, limit: u32) -> QueryResponse {
    let (days, offset, limit) = (Periods::days(now), to_usize(offset), limit.min(PAGE_MAX));
    if kind == TrendKind::Posts {
        let (mut reader, mut capacity) = (Reader::new(viewer, Filter::Public), Capacity::new(limit));
        let page = popular_posts(viewer, days).into_iter().skip(offset).filter_map(|item| reader.read(&item));
        let posts = page.take_while(|post| capacity.takes(post, 0)).collect();
        return QueryResponse::Posts { posts, more: false, cursor: viewer.view.upto.clone() };
    }
    QueryResponse::Trends(popular_names(viewer, kind, days).into_iter().skip(offset).take(to_usize(limit)).collect())
}

/// The posts of discoverable accounts that others have liked or boosted, except replies; the most popular first.
fn popular_posts(viewer: &Viewer<'_>, days: Periods) -> Vec<Item> {
    let (rows, mut found) = (viewer.view.rows, Vec::new());
    let counter = Counter::new(rows);
    scan_public(viewer, days, &mut |day, item, id, row| {
        if row.reply_to.is_none() {
            found.push((day, item, id));
        }
    });
    let scored = found.into_iter().filter_map(|(day, item, id)| {
        let (counts, key) = (counter.post(&id), RecordKey::Post(id));
        let others =
            |count: u32, mark| u64::from(count) - u64::from(count > 0 && records::is_on(rows, item.user, mark, &key));
        let score = (others(counts.likes, Collection::Like) + others(counts.boosts, Collection::Boost)) * weight(day);
        (score > 0 && ranking::is_discoverable(viewer, item.user)).then_some((score, item))
    });
    let mut scored: Vec<(u64, Item)> = scored.collect();
    scored.sort_by_key(|(score, _)| Reverse(*score));
    scored.into_iter().map(|(_, item)| item).collect()
}

/// The uses of one hashtag or link.
#[derive(Default)]
struct Uses {
    /// Its newest spelling.
    name: String,
    /// The day and the author of each post.
    posts: Vec<(usize, UserId)>,
    ids: Vec<PostId>,
}

/// The hashtags or links that several accounts have used, the most popular first. An account counts once a day.
fn popular_names(viewer: &Viewer<'_>, kind: TrendKind, days: Periods) -> Vec<Trend> {
    let mut all: BTreeMap<String, Uses> = BTreeMap::new();
    scan_public(viewer, days, &mut |day, item, id, row| {
        let parts = row.extension.syntax.unwrap_or_default().parts(row.text);
        let names: BTreeMap<String, String> = if kind == TrendKind::Links {
            first_link(&parts).map(|link| (link.to_owned(), link.to_owned())).into_iter().collect()
        } else {
            let tag = |part: &Part<'_>| if let Part::Hashtag(tag) = part { Some(Hashtag::fold(tag)) } else { None };
            parts.iter().filter_map(tag).map(|tag| (text::tag_key(&tag), tag)).collect()
        };
        for (key, name) in names {
            let uses = all.entry(key).or_insert_with(|| Uses { name, ..Uses::default() });
            uses.posts.push((day, item.user));
            uses.ids.extend((kind == TrendKind::Links).then(|| id.clone()));
        }
    });
    let is_shared = |uses: &Uses| uses.posts.iter().map(|(_, user)| user).collect::<BTreeSet<_>>().len() >= AUTHORS_MIN;
    let trend = |Uses { name, posts, ids }| {
        let preview: Option<LinkPreview> = ids.iter().find_map(|id| embeds::link_preview(viewer.view.rows, id, &name));
        Trend { days: days.activity(&posts), preview, name }
    };
    let mut trends: Vec<Trend> = all.into_values().filter(is_shared).map(trend).collect();
    trends.sort_by_cached_key(|trend| {
        Reverse(trend.days.iter().enumerate().map(|(day, uses)| u64::from(uses.authors) * weight(day)).sum::<u64>())
    });
    trends
}

/// The unrestricted posts, their authors and the registrations of each week.
pub(crate) fn activity(viewer: &Viewer<'_>, now: Wall) -> QueryResponse {
    let (weeks, mut posts) = (Periods::weeks(now), Vec::new());
    if let Some(derived) = Derived::open(viewer.view.rows) {
        return QueryResponse::Activity(stored_activity(derived, weeks, week_of(now)));
    }
    scan(viewer, weeks, usize::MAX, &mut |week, item, _, _| posts.push((week, item.user)));
    let mut activity = weeks.activity(&posts);
    let calendar = Calendar::load(viewer.view.rows);
    viewer.view.rows.ascend(Table::Names, &[], &[], &mut |key, _| {
        let week =
            names::parse_claim_key(key).and_then(|(_, registered, _)| weeks.index(calendar.date(registered.hlc)));
        if let Some(week) = week.and_then(|week| activity.get_mut(week)) {
            week.registrations += 1;
        }
        Walk::On
    });
    QueryResponse::Activity(activity)
}

/// The activity of the weeks up to the current one, which also gets what is dated after it.
fn stored_activity(derived: Derived<'_>, weeks: Periods, current: u16) -> Vec<Activity> {
    let mut activity = weeks.activity(&[]);
    derived.each(Index::Weeks, &[], &mut |key, number| {
        let &[high, low, count] = key else { return };
        if let Some(week) = activity.get_mut(usize::from(current.saturating_sub(u16::from_be_bytes([high, low])))) {
            let of = |wanted: Count| if count == wanted as u8 { number } else { 0 };
            week.posts += of(Count::Posts);
            week.authors += of(Count::Authors);
            week.registrations += of(Count::Registrations);
        }
    });
    activity
}
