//! Trends: the posts, hashtags and links of the last week, read from the top of each day's ranking.
//!
//! A read walks down the last seven rankings until no unread item can reach its page. The rankings count every
//! account, so they are an upper bound of the scores, which on an established site leave newcomers out.

mod activity;
mod best_first;

#[cfg(test)]
mod tests;

pub(crate) use activity::activity;

use std::collections::BTreeSet;

use crate::replica::rows::Table;
use crate::social::accounts::ranking;
use crate::social::counts::Counter;
use crate::social::declaration::{Declaration, declare, keeps_out};
use crate::social::moderation::Hidden;
use crate::social::moderation::newcomers::Newcomers;
use crate::social::tables::derived::{self, Count, Derived, Index, day_of};
use crate::social::tables::item::Item;
use crate::social::tables::policy::Kept;
use crate::social::tables::policy::{Access, Flag, KeyType, ValueType, Writers};
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::records;
use crate::social::tables::scan::Ids;
use crate::social::tables::view::View;
use crate::social::timelines::Capacity;
use crate::social::viewer::{Admitted, Filter, Interests, Reader, Viewer, embeds};
use best_first::best_first;
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_base::time::{DAY, Hlc, Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{RecordKey, key_of};
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::requests::trend::{Activity, Trend, TrendKind};

/// The days that count for a trend.
const DAYS: u16 = 7;
/// The accounts that must have used a hashtag or link, among those that the viewer sees.
const AUTHORS_MIN: usize = 2;
/// The posts in which the preview of a link is looked for.
const EXAMPLES_MAX: usize = 4;
/// The most items in one response.
const PAGE_MAX: u32 = 100;
/// An item can trend if it is among so many of the best of any day. All its uses then count.
const RANKS_MAX: usize = 1_000;
/// The newest posts that count until the derived rows are built.
const UNINDEXED_POSTS_MAX: usize = 5_000;

pub(crate) const COLLECTIONS: &[Declaration] = &[declare(
    Collection::TrendRejection,
    KeyType::Id,
    ValueType::Toggle,
    Writers::Operators,
    Access::Private,
    Kept::WithSite,
)
.verb("reject", "rejected")
.flags(&[Flag::ForModerators])
.repeats(keeps_out)];

/// What a read does with the trends that staff have rejected.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Rejected {
    Hidden,
    Included,
}

/// One page of a trend.
pub(crate) fn read(viewer: &Viewer<'_>, kind: TrendKind, now: Wall, offset: u32, limit: u32) -> QueryResponse {
    page(viewer, Rejected::Hidden, kind, now, offset, limit)
}

/// The same with rejected items. It is read anonymously, so that an author cannot hide from staff by blocking them.
pub(crate) fn read_for_staff(view: View<'_>, kind: TrendKind, now: Wall, offset: u32, limit: u32) -> QueryResponse {
    page(&Viewer::any(view, Admitted::Member), Rejected::Included, kind, now, offset, limit)
}

/// The hashes of rejected trends among those of one page.
pub(crate) fn rejected(view: View<'_>, hashes: &[UserId]) -> Vec<UserId> {
    hashes.iter().copied().take(to_usize(PAGE_MAX)).filter(|hash| is_rejected(view, *hash)).collect()
}

fn is_rejected(view: View<'_>, hash: UserId) -> bool {
    records::has_owner(view.rows, Collection::TrendRejection, &RecordKey::Id(hash))
}

fn page(viewer: &Viewer<'_>, rejected: Rejected, kind: TrendKind, now: Wall, offset: u32, limit: u32) -> QueryResponse {
    let rows = viewer.view.rows;
    let today = day_of(now);
    let offset = to_usize(offset);
    let limit = limit.min(PAGE_MAX);
    let first = today.saturating_sub(DAYS - 1);
    let counter = Counter::new(rows);
    let marks = |post: &PostId| {
        let counts = (kind == TrendKind::Posts).then(|| counter.post(post));
        counts.map_or([0, 0], |counts| [counts.likes, counts.boosts])
    };
    let mut scratch = None;
    let derived = Derived::open(rows).unwrap_or_else(|| {
        derived::of_newest_posts(
            rows,
            scratch.get_or_insert_default(),
            Hlc::at(start(first)),
            UNINDEXED_POSTS_MAX,
            marks,
        )
    });
    let days = derived.ranked_days(kind).take_while(|day| *day >= first).collect();
    let interests = Interests::new(viewer.view, viewer.user);
    let newcomers = ranking::unranked(rows, Newcomers::new(viewer.view, now));
    let week = Week { rejected, newcomers, viewer, derived, kind, today, days, interests, hidden: Hidden::new(rows) };
    if kind == TrendKind::Posts {
        let mut reader = Reader::new(viewer, Filter::Public);
        let mut capacity = Capacity::new(limit);
        let page = week.posts().skip(offset).filter_map(|item| reader.read(&item));
        let posts = page.take_while(|post| capacity.takes(post, 0)).collect();
        return QueryResponse::new_posts(posts, false, viewer.view.upto.clone());
    }
    QueryResponse::Trends(week.names().skip(offset).take(to_usize(limit)).collect())
}

fn start(day: u16) -> Wall {
    Wall(u64::from(day) * micros(DAY))
}

/// The rankings of one kind, as one viewer reads them.
struct Week<'a, 'v> {
    viewer: &'a Viewer<'v>,
    derived: Derived<'a>,
    kind: TrendKind,
    today: u16,
    /// The days that have a ranking, the newest first. One in the future counts as today.
    days: Vec<u16>,
    interests: Interests<'v>,
    hidden: Hidden<'v>,
    rejected: Rejected,
    /// The accounts that do not count.
    newcomers: Option<Newcomers<'v>>,
}

impl Week<'_, '_> {
    /// What a number of uses is worth. That halves with each day.
    fn weighted(&self, day: u16, number: u32) -> u64 {
        u64::from(number) << DAYS.saturating_sub(self.today.saturating_sub(day))
    }

    fn ranking(&self, day: u16) -> impl Iterator<Item = (u64, Vec<u8>)> {
        self.derived.ranking(self.kind, day).take(RANKS_MAX).map(move |(number, key)| (self.weighted(day, number), key))
    }

    fn sees(&self, author: UserId) -> bool {
        !self.interests.hides(author)
            && !self.interests.is_limited(author)
            && !self.viewer.is_blocked_by(author)
            && self.viewer.admits_author(author)
    }

    fn shows(&self, hash: UserId) -> bool {
        self.rejected == Rejected::Included || !is_rejected(self.viewer.view, hash)
    }

    /// The post with this key, if readers see it.
    fn load(&self, key: &[u8]) -> Option<Item> {
        self.viewer.view.item(Table::Posts, key, &self.viewer.view.rows.get(Table::Posts, key)?)
    }

    /// The id of a post, unless operators have hidden it.
    fn id_of(&self, item: &Item) -> Option<PostId> {
        let request = item.cause(self.viewer.view.rows)?.request;
        Some(PostId { author: item.user, request }).filter(|id| !self.hidden.has_post(id))
    }

    /// The posts of discoverable accounts that others have liked or boosted, the most popular first.
    fn posts(&self) -> impl Iterator<Item = Item> {
        let view = self.viewer.view;
        let score = move |key: &Vec<u8>| {
            let item = self.load(key)?;
            let id = self.id_of(&item).filter(|id| self.shows(key_of(id.key())))?;
            let [likes, boosts] = self.derived.counts(Index::Post(&id), [Count::Likes, Count::Boosts]);
            let key = RecordKey::Post(id);
            let by_others = |mark, total: u32| {
                let total = total.saturating_sub(u32::from(records::is_on(view.rows, item.user, mark, &key)));
                self.newcomers.as_ref().map_or(total, |newcomers| newcomers.discount_owners(total, mark, &key))
            };
            let marks = by_others(Collection::Like, likes).saturating_add(by_others(Collection::Boost, boosts));
            (marks > 0).then(|| self.weighted(day_of(item.timestamp.hlc.wall()), marks))
        };
        let best = best_first(self.days.iter().map(|day| self.ranking(*day)), u64::max, score);
        let items = best.filter_map(move |key| self.load(&key));
        items.filter(|item| self.sees(item.user) && ranking::is_discoverable(self.viewer, item.user))
    }

    /// The hashtags or links that several accounts have used, the most popular first. An account counts once a day.
    fn names(&self) -> impl Iterator<Item = Trend> {
        let score = |key: &Vec<u8>| {
            let hash = UserId(*key.first_chunk()?);
            let mut usage = self.usage(hash);
            if let Some(newcomers) = &self.newcomers {
                for (day, [_, authors]) in usage.iter_mut().filter(|(_, [_, authors])| *authors > 0) {
                    *authors = newcomers.discount(*authors, self.derived.ids(Index::Uses(self.kind, *day, hash)));
                }
            }
            let authors: usize = usage.iter().map(|(_, [_, authors])| to_usize(*authors)).sum();
            (authors >= AUTHORS_MIN && self.shows(hash))
                .then(|| usage.iter().map(|(day, [_, authors])| self.weighted(*day, *authors)).sum())
        };
        let best = best_first(self.days.iter().map(|day| self.ranking(*day)), u64::saturating_add, score);
        best.filter_map(|key| self.trend(UserId(*key.first_chunk()?)))
    }

    /// Each day with the numbers of posts and authors that used a name.
    fn usage(&self, name: UserId) -> Vec<(u16, [u32; 2])> {
        self.days.iter().map(|day| (*day, self.usage_on(*day, name))).collect()
    }

    fn usage_on(&self, day: u16, name: UserId) -> [u32; 2] {
        let [mut posts, mut authors] =
            self.derived.counts(Index::Usage(self.kind, day, name), [Count::Posts, Count::Authors]);
        if self.viewer.admitted() == Admitted::Anonymous {
            let uses = Index::Uses(self.kind, day, name);
            let choosers = Ids::owners_of(self.viewer.view.rows, Collection::WebVisibility, &RecordKey::Own);
            let candidates = self.derived.accounts(uses).joined(choosers, None);
            for hidden in candidates.filter(|author| !self.viewer.admits_author(*author)) {
                posts = posts.saturating_sub(self.derived.number(uses, &hidden.0));
                authors = authors.saturating_sub(1);
            }
        }
        [posts, authors]
    }

    /// The trend of a name, if the viewer sees enough of its authors. Its text comes only from posts that the viewer sees.
    fn trend(&self, hash: UserId) -> Option<Trend> {
        let authors = |day: u16| self.derived.ids(Index::Uses(self.kind, day, hash)).map(move |author| (day, author));
        let uses = self.days.iter().copied().flat_map(authors);
        let mut seen = BTreeSet::new();
        let counts = |author| self.newcomers.as_ref().is_none_or(|newcomers| !newcomers.has(author));
        let examples = uses.filter(|(_, author)| counts(*author) && self.sees(*author));
        let examples = examples.filter_map(|(day, author)| self.example(hash, day, author));
        let examples: Vec<_> = examples.filter(|(id, _)| seen.insert(id.author)).take(EXAMPLES_MAX).collect();
        let (_, name) = examples.first().filter(|_| examples.len() >= AUTHORS_MIN)?.clone();
        let preview = examples.iter().find_map(|(id, _)| embeds::link_preview(self.viewer.view.rows, id, &name));
        let preview = preview.filter(|preview| self.viewer.may_see_preview(&preview.url));
        let empty = |age| Activity { start: start(self.today.saturating_sub(age)), ..Activity::default() };
        let mut days: Vec<Activity> = (0..DAYS).map(empty).collect();
        for (day, [posts, authors]) in self.usage(hash) {
            let sum = days.get_mut(usize::from(self.today.saturating_sub(day)))?;
            (sum.posts, sum.authors) = (sum.posts + posts, sum.authors + authors);
        }
        Some(Trend { preview, ..Trend::from_parts(name, days) })
    }

    /// An author's first post of a day with a name, and how it spells that.
    fn example(&self, hash: UserId, day: u16, author: UserId) -> Option<(PostId, String)> {
        let at = self.derived.posts_by(Index::UsedIn(self.kind, day, hash), author).next()?;
        let item = self.load(&posts::key(author, at))?;
        let (_, name) = derived::trend_names(&PostRow::decode(&item.row(self.viewer.view.rows)?)?).remove(&hash)?;
        Some((self.id_of(&item)?, name))
    }
}
