//! Chooses the origin that a host writes under.
//!
//! An origin identifies one log: a host and an incarnation number. It also determines a *lane*, the subset of
//! timestamps that the host uses, so that two hosts do not create equal ones.
//!
//! A host that cannot confirm its log's end retires the origin and draws a new one. A stored confirmation would not do,
//! because it is rolled back with the disk. An origin is free until its first entry, and then stays in every vector.
//! So a host with many returns to a retired one, if all peers confirm its end before that entry.
//!
//! An origin cannot be dropped: clients keep every origin that they have seen, and decode at most 1,024.
//!
//! | origins | what a host does |
//! |---|---|
//! | 8 of its own | returns to the one that it left, if all peers confirm its end before the host's first write |
//! | 128 in the cluster | returns to any of its own that all peers confirm in that time, unless it refills after damage |
//! | 192 in the cluster | continues a retired one at random, even without confirmation, and also after a refill |
//! | 984 in the cluster | without an origin of its own, serves reads and sends writers elsewhere |
//!
//! The third rule can reuse a sequence number, if a lost state had drawn the same origin. Anti-entropy then merges both
//! branches. An isolated host cannot tell a restart from a rollback, so it must either risk that or reject writes.
//!
//! Beyond 192, a host adds an origin only if it knows none of its own: it is new, has changed its lane, or takes a
//! write on an empty disk before it has reached a peer. No host continues the origins of a removed host. An entry with
//! over 256 dependencies is preceded by empty entries that carry the rest.
//!
//! A new host that started alone may begin another incarnation when it meets its peers, so that timestamps stay unique.

use std::collections::BTreeSet;

use rand_chacha::rand_core::RngCore;

use super::{Leadership, Serving, State};
use crate::mesh::damage::Replacement;
use crate::mesh::io::{Output, Outputs};
use crate::replica::meta::StoreState;
use crate::wire::events::{Event, EventKind};
use gaggle_base::convert::to_usize;
use gaggle_base::id::{HostId, Origin, Seq, VersionVector};
use gaggle_base::limits;

/// What the other hosts have reported since this one started.
#[derive(Debug)]
pub(super) struct Confirmation {
    /// The origin that the store had at the start, and its length.
    left: Option<(Origin, Seq)>,
    reported: BTreeSet<HostId>,
    /// The entries that any of them holds.
    held: VersionVector,
}

impl Confirmation {
    pub(super) fn new(at_start: &StoreState) -> Self {
        let left = at_start.origin.map(|origin| (origin, at_start.vector.get(origin)));
        Self { left, reported: BTreeSet::new(), held: VersionVector::new() }
    }

    pub(super) fn on_held(&mut self, host: HostId, vector: &VersionVector) {
        self.reported.insert(host);
        self.held.merge(vector);
    }
}

impl Serving {
    /// The lanes in which other hosts have written, with their names.
    fn taken_lanes(&self) -> impl Iterator<Item = (u32, HostId)> {
        let vectors = self.leadership().map(|one| [&one.primary.store_state().vector, &one.catch_up.wanted]);
        let known = vectors.into_iter().flatten().flat_map(VersionVector::iter).map(|(origin, _)| origin);
        known.filter(|origin| self.others.contains_key(&origin.host)).map(|origin| (origin.lane(), origin.host))
    }

    fn free_lane(&self) -> u32 {
        free_lane(self.settings.place(), &self.taken_lanes().map(|(lane, _)| lane).collect())
    }

    /// The origin that this host writes under, and its length, unless that is being decided.
    fn current_origin(&self) -> Option<(Origin, Seq)> {
        let settled = self.leadership().filter(|one| one.comparison.is_none() && one.primary.is_origin_committed())?;
        let own = settled.primary.store_state();
        own.origin.map(|origin| (origin, own.vector.get(origin)))
    }

    /// Whether this host must give up its lane. A new machine may pick one that is in use before it reaches the others.
    /// If both hosts have written in it, only the one with the greater name moves.
    pub(super) fn has_wrong_lane(&self) -> bool {
        let Some((origin, length)) = self.current_origin() else { return false };
        let has_to_leave = |(lane, host)| lane == origin.lane() && (length == Seq::ZERO || host < origin.host);
        self.taken_lanes().any(has_to_leave) && self.free_lane() != origin.lane()
    }

    /// Exchanges an origin without entries for a retired one, if vectors are long.
    pub(super) fn resume_retired_origin(&mut self, out: &mut Outputs) {
        self.resume_confirmed_origin(out);
        // An empty store draws a new origin, and learns only from its refill that the cluster has too many.
        let Some((current, Seq::ZERO)) = self.current_origin() else { return };
        if self.is_exhausted() && !self.retired_origins(current.lane()).is_empty() {
            self.begin_incarnation(out);
        }
    }

    fn is_exhausted(&self) -> bool {
        self.primary().is_some_and(|primary| primary.store_state().vector.len() >= limits::EXHAUSTED_ORIGINS)
    }

    /// Returns to a retired origin that all peers have confirmed, as long as the current one has no entries.
    fn resume_confirmed_origin(&mut self, out: &mut Outputs) {
        let Some((current, length)) = self.current_origin() else { return };
        // A damaged store may have entries that no peer knows of, which are salvaged later.
        if length > Seq::ZERO || self.replacement == Replacement::Refilling {
            if let Some(leadership) = self.leadership_mut() {
                leadership.confirmation = None;
            }
            return;
        }

        let Some(origin) = self.confirmed_origin(current.lane()) else { return };
        let Some(leadership) = self.leadership_mut() else { return };
        tracing::info!(%origin, "all hosts have confirmed a retired log: continuing it");
        leadership.confirmation = None;
        leadership.primary.set_origin(origin, out);
    }

    /// The retired origin to return to under the first two rules of the table, once all peers have reported.
    fn confirmed_origin(&self, lane: u32) -> Option<Origin> {
        let leadership = self.leadership()?;
        let Confirmation { left, reported, held } = leadership.confirmation.as_ref()?;
        if !self.others.keys().all(|host| reported.contains(host)) {
            return None;
        }

        let own = &leadership.primary.store_state().vector;
        let mut retired = self.retired_origins(lane);
        retired.retain(|origin| held.get(*origin) <= own.get(*origin));

        if retired.len() >= limits::HOST_ORIGINS_MAX
            && let Some((origin, length)) = *left
            && retired.contains(&origin)
            && own.get(origin) == length
        {
            return Some(origin);
        }
        if own.len() >= limits::CROWDED_ORIGINS { retired.first().copied() } else { None }
    }

    /// This host's former origins in a lane, except those of which another host is known to hold more.
    fn retired_origins(&self, lane: u32) -> Vec<Origin> {
        let Some(Leadership { primary, catch_up, .. }) = self.leadership() else { return Vec::new() };
        let own = primary.store_state();
        let known =
            || self.others.keys().filter_map(|host| primary.held_by(*host)).chain([&catch_up.wanted, &own.unheld]);
        let whole = own.vector.iter().filter(|(origin, seq)| known().all(|vector| vector.get(*origin) <= *seq));
        let former = whole.map(|(origin, _)| origin).filter(|origin| Some(*origin) != own.origin);
        former.filter(|origin| origin.host == self.settings.host && origin.lane() == lane).collect()
    }

    /// Switches to a new random origin, or to a retired one if the cluster has too many.
    pub(super) fn begin_incarnation(&mut self, out: &mut Outputs) {
        let lane = match self.current_origin() {
            Some((current, _)) if !self.has_wrong_lane() => current.lane(),
            Some(_) | None => self.free_lane(),
        };
        let retired = if self.is_exhausted() { self.retired_origins(lane) } else { Vec::new() };

        let State::Leading(leadership) = &mut self.state else { return };
        let own = leadership.primary.store_state();
        let origin = if retired.is_empty() {
            loop {
                // A machine that is reverted with its memory repeats its random numbers, so skip origins that are in
                // use.
                let origin = Origin::new(self.settings.host, lane, self.incarnations.next_u32());
                if own.vector.get(origin).max(leadership.catch_up.wanted.get(origin)) == Seq::ZERO {
                    break origin;
                }
            }
        } else {
            // The alternative is to reject writes. A random choice collides only if a lost state made the same one.
            retired[to_usize(self.incarnations.next_u32()) % retired.len()]
        };

        tracing::info!(%origin, "started a new log for this host");
        leadership.primary.set_origin(origin, out);
    }
}

impl Leadership {
    /// Records a rollback once other hosts have returned entries that this host made and did not have at its start.
    pub(super) fn notice_rollback(&mut self, host: HostId, out: &mut Outputs) {
        let own = self.primary.store_state();
        let Some(at_start) = &mut self.held_at_start else { return };
        if let Some(origin) = own.origin
            && self.comparison.is_none()
            && self.primary.is_origin_committed()
        {
            at_start.raise(origin, Seq(u64::MAX));
        }
        if own.vector.iter().any(|(origin, seq)| origin.host == host && seq > at_start.get(origin)) {
            self.held_at_start = None;
            Self::record_rollback(host, out);
        }
    }

    pub(super) fn record_rollback(host: HostId, out: &mut Outputs) {
        let found = format!("{host} lacked entries that it had made, as after a rollback of its disk");
        let done = "continued under another incarnation, and fetched them from the other hosts";
        out.push(Output::Record(Event::new(EventKind::Repair, found, done)));
    }
}

/// Picks a lane for the host with index `place`, preferring the lane of that number. Hosts keep their lanes when the
/// topology changes, so it may be taken. The search then starts from the end, away from the other hosts' indexes.
fn free_lane(place: u32, taken: &BTreeSet<u32>) -> u32 {
    let others = (0..Origin::LANES).map(|back| (2 * Origin::LANES - 1 - place - back) % Origin::LANES);
    std::iter::once(place).chain(others).find(|lane| !taken.contains(lane)).unwrap_or(place)
}
