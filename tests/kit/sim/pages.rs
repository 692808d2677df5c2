//! Pagination: some users read all posts of one author, a few at a time. Each page starts at a cursor from the previous
//! one, even if the user has failed over to another host meanwhile.
//!
//! These choices have their own random streams, so they do not change a seed's other choices.

use gaggle_engine::wire::client::RequestBody;
use gaggle_protocol::model::requests::query::PostsQuery;
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::query::Timeline;

use super::dice::SeededRng;
use super::history::{PAGE_POSTS, UserOp, Walk};
use super::world::World;
use super::{Mutant, Options};

/// The random stream that decides whether a run has pagination. The users' streams follow it.
const PAGES: u64 = 1 << 35;

/// A user's random stream for pagination, or `None` if this run has none.
pub(crate) fn dice_of(options: &Options, person: u64) -> Option<SeededRng> {
    let share = match options.mutant {
        None => 500,
        Some(Mutant::PassesOver) => 1_000,
        Some(_) => 0,
    };
    SeededRng::of(options.seed, PAGES).chance(share).then(|| SeededRng::of(options.seed, PAGES + 1 + person))
}

impl World {
    /// Chooses a read: the home timeline, the next page of the current author, or the first page of a new one.
    pub(crate) fn draw_page(&mut self, person: usize) -> UserOp {
        if self.people[person].pages.is_none() {
            return UserOp::Timeline;
        }
        let joined = self.history.people[person].joined.keys().copied();
        let named = joined.chain([person]).filter(|author| !self.history.shares_name(*author));
        let authors: Vec<usize> = named.collect();
        let Some(dice) = &mut self.people[person].pages else { return UserOp::Timeline };
        if authors.is_empty() || dice.chance(400) {
            return UserOp::Timeline;
        }
        let other = authors[dice.index(authors.len())];
        let walk = &mut self.history.people[person].walk;
        if dice.chance(200) || walk.as_ref().is_none_or(|walk| !authors.contains(&walk.of)) {
            *walk = Some(Walk::of(other));
        }
        walk.as_ref().map_or(UserOp::Timeline, |walk| UserOp::Page { of: walk.of, since: walk.cursor.clone() })
    }
}

/// The request for a page of an author's posts after the cursor `since`.
pub(crate) fn request(name: String, since: gaggle_base::id::VersionVector) -> RequestBody {
    let limit = u32::try_from(PAGE_POSTS).unwrap_or(u32::MAX);
    RequestBody::Query(Query::Posts(PostsQuery {
        of: Timeline::By(name),
        limit,
        since: Some(since),
        before: None,
        after: None,
        floor: None,
        selection: None,
    }))
}
