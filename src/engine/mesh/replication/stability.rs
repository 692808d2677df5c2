//! The stable timestamp: no entry with it, or with an earlier one, can still arrive at this host.
//!
//! It needs no clocks. A host that holds an entry gives its own entries later timestamps from then on. So once every
//! host has reported an entry, all earlier ones are among what they have reported, and the entry is stable when readers
//! here see all of that. While a host is down or cut off, the timestamp stays where it is.
//!
//! A host that replaces a damaged store may bring back entries that it no longer reports. It counts as catching up
//! until it has salvaged them, and the timestamp waits for that too.
//!
//! One candidate timestamp at a time goes from `Spreading` to `Collecting`, and then becomes the stable one. It is
//! discarded if a host stops being ready, or if the entries that it waits for are lost.

use crate::mesh::replication::replica_progress::ReplicaProgress;
use crate::wire::heartbeat::HostView;
use gaggle_base::convert::to_usize;
use gaggle_base::id::VersionVector;
use gaggle_base::time::Hlc;

/// Computes the stable timestamp when a read needs it.
#[derive(Debug, Default)]
pub(crate) struct Stability {
    stable: Hlc,
    next: Option<Candidate>,
    /// Whether all hosts are ready, so that none can still bring back unreported entries.
    is_settled: bool,
}

/// A timestamp that is not stable yet.
#[derive(Debug)]
enum Candidate {
    /// Waits until every host holds these entries, the newest of which has this timestamp.
    Spreading(Hlc, VersionVector),
    /// Waits until readers here see these entries: all that any host held when spreading ended.
    Collecting(Hlc, VersionVector),
}

impl Stability {
    /// Updates whether all hosts are ready. `others` is `None` while this host is salvaging.
    pub(crate) fn on_hosts<'a>(
        &mut self,
        others: Option<impl Iterator<Item = &'a HostView>>,
        progress: &ReplicaProgress,
    ) {
        // A heartbeat can overtake the report of the salvaged entries.
        let is_settled =
            |view: &&HostView| view.is_ready() && (self.is_settled || progress.own().covers(&view.record.vector));
        self.is_settled =
            others.is_some_and(|others| others.filter(is_settled).count() + 1 >= to_usize(progress.host_count()));
    }

    /// Advances the stable timestamp as far as possible, and returns it. `newest` is the timestamp of this host's
    /// newest entry.
    pub(crate) fn advance(&mut self, newest: Hlc, progress: &ReplicaProgress) -> Hlc {
        if !self.is_settled {
            self.next = None;
            return self.stable;
        }

        // The first round may only finish an old candidate.
        for _ in 0..2 {
            let next = self.next.get_or_insert_with(|| Candidate::Spreading(newest, progress.own().clone()));
            if let Candidate::Spreading(at, entries) = next
                && progress.is_held_by_all(entries)
            {
                *next = Candidate::Collecting(*at, progress.held_by_any());
            }

            match next {
                Candidate::Collecting(at, entries) if progress.high_watermark().covers(entries) => self.stable = *at,
                Candidate::Collecting(_, entries) if progress.is_lost(entries) => {}
                Candidate::Spreading(..) | Candidate::Collecting(..) => break,
            }
            self.next = None;
        }
        self.stable
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::id::{HostId, Origin, Seq};
    use gaggle_base::topology::AckLevel;

    #[test]
    fn a_timestamp_is_stable_once_all_hosts_hold_it_and_their_earlier_entries_are_shown() {
        let [a, b, c] = ["a", "b", "c"].map(|name| name.parse::<HostId>().unwrap());
        let vector = |entries: &[(HostId, u64)]| -> VersionVector {
            entries.iter().map(|(host, seq)| (Origin { host: *host, incarnation: 1 }, Seq(*seq))).collect()
        };
        let mut progress = ReplicaProgress::new(a, vec![a, b, c], AckLevel::Host, vector(&[(a, 1)]));
        let mut stability = Stability { is_settled: true, ..Stability::default() };
        progress.on_held(b, &vector(&[(a, 1)]));
        assert_eq!(stability.advance(Hlc(10), &progress), Hlc::ZERO, "c may still write an earlier entry");
        progress.on_held(c, &vector(&[(a, 1), (c, 1)]));
        assert_eq!(stability.advance(Hlc(10), &progress), Hlc::ZERO, "the entry of c may be earlier");
        progress.on_committed(&vector(&[(a, 1), (c, 1)]));
        assert_eq!(stability.advance(Hlc(20), &progress), Hlc(10), "b lacks the newest entry");
        progress.on_held(b, &vector(&[(a, 1), (c, 1)]));
        assert_eq!(stability.advance(Hlc(20), &progress), Hlc(20));
        stability.on_hosts(None::<std::iter::Empty<_>>, &progress);
        assert_eq!(stability.advance(Hlc(30), &progress), Hlc(20), "a salvaged entry may be earlier");
    }
}
