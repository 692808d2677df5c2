//! The dates of timestamps.
//!
//! A timestamp normally is its own date. But timestamps never decrease, so one entry from a clock that was ten days ahead
//! pushes all later ones ten days ahead. The cluster then records a [`Correction`]. From there on, timestamps advance by
//! one step of their counter for each microsecond, which is 1/256 of their usual rate, until the clock has caught up with
//! them. They keep rising and still encode the exact date, so no entry or row needs a second time.

use minicbor::{Decode, Encode};

use gaggle_base::id::Origin;
use gaggle_base::time::{Hlc, Wall};

/// The distance between two consecutive timestamps of one host.
const STEP: u64 = Origin::LANES as u64;

/// The start of 2020. An earlier time comes from a dead battery, even if all hosts agree on it.
pub const CREDIBLE_SINCE: Wall = Wall(1_577_836_800_000_000);

/// The point from which timestamps that are ahead of the clock encode its time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Correction {
    /// The first timestamp that it applies to.
    #[n(0)]
    pub from: Hlc,
    /// The date of that timestamp.
    #[n(1)]
    pub date: Wall,
    /// Whether the entries show that a clock jumped ahead. No earlier timestamp is then dated after `date`.
    #[n(2)]
    pub is_retroactive: bool,
}

impl Correction {
    /// The first timestamp of the step after `newest`.
    pub fn start_after(newest: Hlc) -> Hlc {
        Hlc((newest.0 | (STEP - 1)).saturating_add(1))
    }

    fn date_of(self, hlc: Hlc) -> Wall {
        hlc.wall().min(Wall(self.date.0.saturating_add(hlc.0.saturating_sub(self.from.0) / STEP)))
    }

    fn timestamp_at(self, date: Wall) -> Hlc {
        Hlc::at(date).max(Hlc(self.from.0.saturating_add(date.0.saturating_sub(self.date.0).saturating_mul(STEP))))
    }
}

/// Converts between timestamps and dates. It holds a cluster's corrections, by their first timestamp.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Calendar(#[n(0)] pub Vec<Correction>);

impl Calendar {
    /// When the entry with this timestamp was written. It is never later than [`Hlc::wall`].
    pub fn date(&self, hlc: Hlc) -> Wall {
        let (earlier, later) = self.0.split_at(self.0.partition_point(|correction| correction.from <= hlc));
        let date = earlier.last().map_or(hlc.wall(), |correction| correction.date_of(hlc));
        later.iter().filter(|later| later.is_retroactive).map(|later| later.date).fold(date, Wall::min)
    }

    /// The first timestamp of the entries that are written at this date.
    pub fn timestamp(&self, date: Wall) -> Hlc {
        let correction = self.0.iter().rfind(|correction| correction.date < date);
        correction.map_or(Hlc::at(date), |correction| correction.timestamp_at(date))
    }

    /// The date that the last correction gave to the writes of a wrong clock.
    pub fn last_redating(&self) -> Option<Wall> {
        self.0.iter().rfind(|correction| correction.is_retroactive).map(|correction| correction.date)
    }

    /// The timestamp that an entry of this date must exceed.
    pub fn floor(&self, date: Wall) -> Hlc {
        Hlc(self.timestamp(date).0.saturating_sub(1))
    }

    /// The date of a timestamp, if that differs from the time in it.
    pub fn corrected(&self, hlc: Hlc) -> Option<Wall> {
        Some(self.date(hlc)).filter(|date| *date != hlc.wall())
    }

    /// How many microseconds the clock that gave this timestamp was ahead, if a correction has redated it.
    pub fn lead(&self, hlc: Hlc) -> u64 {
        let date = self.date(hlc);
        let is_redated = self.0.iter().any(|later| later.from > hlc && later.date == date);
        if is_redated { hlc.wall().0 - date.0 } else { 0 }
    }
}

/// The dates of a post whose timestamps are ahead of the clock.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct PostDates {
    #[n(0)]
    pub created: Option<Wall>,
    #[n(1)]
    pub edited: Option<Wall>,
    #[n(2)]
    pub listed: Option<Wall>,
}
