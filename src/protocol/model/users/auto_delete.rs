//! The automatic deletion of an account's old posts.
//!
//! A delete is final, so posts do not age by the wall clock alone. Each policy has a clock of its own. It starts at a time
//! on which the user's device and the cluster agree, and [advances](advance) by what gateways measure on a monotonic clock.

use std::time::Duration;

use minicbor::{Decode, Encode};

use crate::model::posts::post::PostId;
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall, micros};

/// A policy's clock may gain one part in so many, to catch up after the site was down.
const CATCH_UP: u32 = 10;

/// Which of an account's posts are deleted.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Policy {
    /// The age from which posts are deleted and boosts are undone.
    #[n(0)]
    pub days: u32,
    #[n(1)]
    pub keep: Vec<Exception>,
    /// Posts with at least so many likes stay.
    #[n(2)]
    pub min_likes: Option<u32>,
    /// Posts with at least so many boosts stay.
    #[n(3)]
    pub min_boosts: Option<u32>,
    /// The time at which its clock starts.
    #[n(4)]
    pub saved: Wall,
}

/// A kind of post that stays.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Exception {
    #[n(0)]
    Direct,
    #[n(1)]
    Pinned,
    /// Liked by its author.
    #[n(2)]
    Liked,
    /// Bookmarked by its author.
    #[n(3)]
    Bookmarked,
    #[n(4)]
    Polls,
    #[n(5)]
    Media,
}

/// What one step of the job removes.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Expired {
    #[n(0)]
    pub posts: Vec<PostId>,
    /// The posts whose boosts are undone.
    #[n(1)]
    pub boosts: Vec<PostId>,
    /// Where the next step starts, unless this is the last.
    #[n(2)]
    pub next: Option<Hlc>,
}

/// A read that a gateway sends for itself. [`crate::reads::auto_delete`] describes each.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum AutoDeleteQuery {
    #[n(0)]
    Clocks(#[n(0)] Option<UserId>),
    #[n(1)]
    Expired(#[n(0)] UserId, #[n(1)] Hlc, #[n(2)] Wall),
}

/// A policy's clock after `elapsed` has really passed. It follows the wall clock `now`, but never jumps or goes back.
pub fn advance(clock: Wall, elapsed: Duration, now: Wall) -> Wall {
    now.clamp(clock, Wall(clock.0.saturating_add(micros(elapsed + elapsed / CATCH_UP))))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_clock_follows_the_wall_clock_only_as_fast_as_time_passes() {
        let at = |minutes| Wall(micros(Duration::from_mins(minutes)));
        for (now, expected) in [(160, 160), (165, 165), (167, 166), (500_000, 166), (1, 100)] {
            assert_eq!(advance(at(100), Duration::from_hours(1), at(now)), at(expected), "{now}");
        }
    }
}
