//! Decides when keepalived must stay away from the floating address.
//!
//! VRRP assumes that the address's holder is dead when its advertisements stop, but a firewall can stop them too. So a
//! machine that receives no advertisements probes for the address, and vetoes its own takeover while another machine
//! claims it.
//!
//! The veto is either active or inactive. A standby activates it on any claim. A holder activates it, and so gives up
//! the address, after lasting claims by a rival or lasting probes with a higher priority. Timeouts depend on [`Rank`],
//! so that the best machine gives up last and takes over first.
//!
//! There is never a veto while advertisements arrive, and every veto expires once its cause ends, so the last surviving
//! machine takes over.
//!
//! Time is counted in ticks. A process that was starved has sent no probes, and must not conclude that nobody responded.

use std::time::Duration;

/// The pause between calls of [`Veto::tick`].
pub(super) const TICK: Duration = Duration::from_millis(50);
/// Advertisements come every 3 ticks, and keepalived takes over after 9. The veto must fall in between.
const SILENCE_TICKS: u64 = 4;
/// How long a claim or a probe counts.
const MEMORY_TICKS: u64 = 8;
/// How long to wait for another machine to take or give up the address.
const PATIENCE_TICKS: u64 = 30;
/// How long a higher priority must last before the holder gives way. It exceeds the time that the port checks
/// need to lower the priority of a machine behind a new firewall.
const PREEMPT_TICKS: u64 = 400;
/// The pause between the probes of an unchallenged holder.
const IDLE_PROBE_TICKS: u64 = 20;

/// The order in which machines get the address: by keepalived's priority, then by hardware address.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Rank {
    pub(super) priority: u8,
    pub(super) mac: [u8; 6],
}

/// A packet from another machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Heard {
    /// A VRRP advertisement that passed the firewall.
    Advertisement,
    /// The sender holds the address.
    Claim,
    /// The sender asks which machine holds the address.
    Probe(Rank),
}

/// A packet to broadcast.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Broadcast {
    Probe(Rank),
    /// Corrects the neighbours' caches after another machine has given up the address.
    Announcement,
}

/// keepalived's state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    Holder,
    Standby,
}

/// The first and last tick of a series of packets without a long gap.
#[derive(Debug, Clone, Copy, Default)]
struct Series(Option<(u64, u64)>);

impl Series {
    fn extend(&mut self, now: u64) {
        self.0 = Some((self.0.map_or(now, |(first, _)| first), now));
    }

    /// Returns whether the series has just ended.
    fn expire(&mut self, now: u64) -> bool {
        self.0.take_if(|(_, last)| now - *last > MEMORY_TICKS).is_some()
    }

    fn is_running(self) -> bool {
        self.0.is_some()
    }

    fn has_lasted(self, ticks: u64) -> bool {
        self.0.is_some_and(|(first, last)| last - first >= ticks)
    }
}

/// The state machine that decides one machine's veto.
#[derive(Debug, Default)]
pub(super) struct Veto {
    now: u64,
    last_advertisement: u64,
    claims: Series,
    higher_rank: Series,
    higher_priority: Series,
    /// When the veto last had a reason; `None` without a veto.
    renewed: Option<u64>,
}

impl Veto {
    pub(super) fn is_active(&self) -> bool {
        self.renewed.is_some()
    }

    /// Advances by one tick, given the packets received since the last one. Returns a packet to broadcast, if one is
    /// due.
    pub(super) fn tick(&mut self, role: Role, own: Rank, heard: &[Heard]) -> Option<Broadcast> {
        self.now += 1;
        heard.iter().for_each(|packet| self.on_packet(own, *packet));
        if role == Role::Standby {
            // A new holder must not give up the address because of packets that it received as a standby.
            (self.claims, self.higher_priority) = Default::default();
        }
        let now = self.now;
        let has_rival_left = self.claims.expire(now);
        self.higher_rank.expire(now);
        self.higher_priority.expire(now);
        let silence = now - self.last_advertisement;
        let (keep_ticks, wait_ticks) =
            if self.higher_rank.is_running() { (MEMORY_TICKS, PATIENCE_TICKS) } else { (PATIENCE_TICKS, MEMORY_TICKS) };
        let has_reason = match role {
            Role::Standby => heard.contains(&Heard::Claim),
            Role::Holder => self.claims.has_lasted(keep_ticks) || self.higher_priority.has_lasted(PREEMPT_TICKS),
        };
        let renewed = if has_reason { Some(now) } else { self.renewed };
        self.renewed = renewed.filter(|at| silence >= SILENCE_TICKS && now - at <= wait_ticks);
        let is_due = match role {
            Role::Holder if has_rival_left => return Some(Broadcast::Announcement),
            Role::Holder => self.claims.is_running() || now.is_multiple_of(IDLE_PROBE_TICKS),
            Role::Standby => silence >= SILENCE_TICKS && (!self.is_active() || now.is_multiple_of(2)),
        };
        is_due.then_some(Broadcast::Probe(own))
    }

    fn on_packet(&mut self, own: Rank, packet: Heard) {
        match packet {
            Heard::Advertisement => self.last_advertisement = self.now,
            Heard::Claim => self.claims.extend(self.now),
            Heard::Probe(other) => {
                if other > own {
                    self.higher_rank.extend(self.now);
                }
                if other.priority > own.priority {
                    self.higher_priority.extend(self.now);
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::Role::{Holder, Standby};
    use super::*;

    /// A machine that receives no VRRP advertisements. Its keepalived takes over after 9 ticks without a veto.
    struct Machine {
        role: Role,
        rank: Rank,
        veto: Veto,
        waited: u8,
        inbox: Vec<Heard>,
        announcements: usize,
    }

    fn machines(all: &[(Role, u8)]) -> Vec<Machine> {
        let machine = |(&(role, priority), id)| {
            let rank = Rank { priority, mac: [id; 6] };
            Machine { role, rank, veto: Veto::default(), waited: 0, inbox: Vec::new(), announcements: 0 }
        };
        all.iter().zip(0..).map(machine).collect()
    }

    /// Returns each set of holders in turn.
    fn run(all: &mut [Machine], ticks: u32) -> Vec<Vec<u8>> {
        let mut history = Vec::new();
        for _ in 0..ticks {
            for _ in 0..all.len() {
                let (me, others) = all.split_first_mut().unwrap();
                match me.veto.tick(me.role, me.rank, &std::mem::take(&mut me.inbox)) {
                    Some(Broadcast::Probe(rank)) => {
                        others.iter_mut().for_each(|other| other.inbox.push(Heard::Probe(rank)));
                        me.inbox.extend(others.iter().filter(|other| other.role == Holder).map(|_| Heard::Claim));
                    }
                    Some(Broadcast::Announcement) => me.announcements += 1,
                    None => {}
                }
                me.waited = me.waited.saturating_add(1);
                if me.veto.is_active() {
                    me.role = Standby;
                    me.waited = 0;
                } else if me.waited == 9 {
                    me.role = Holder;
                }
                all.rotate_left(1);
            }
            history.push(all.iter().filter(|one| one.role == Holder).map(|one| one.rank.mac[0]).collect());
        }
        history.dedup();
        history
    }

    #[test]
    fn standbys_wait_for_the_holders_death_and_take_over_by_rank() {
        let mut all = machines(&[(Holder, 240), (Standby, 240), (Standby, 240), (Standby, 200)]);
        assert_eq!(run(&mut all, 200), [[0]]);
        for (dead, next) in [(0, 2), (2, 1), (1, 3)] {
            all.retain(|one| one.rank.mac[0] != dead);
            assert_eq!(run(&mut all, 20), [vec![], vec![next]]);
            assert_eq!(run(&mut all, 200), [[next]]);
        }
    }

    #[test]
    fn the_best_of_several_holders_stays_and_announces_it() {
        let mut all = machines(&[(Holder, 240), (Holder, 240), (Holder, 200)]);
        let history = run(&mut all, 200);
        assert!(history.iter().all(|holders| holders.contains(&1)), "{history:?}");
        assert_eq!((history.last(), all[1].announcements), (Some(&vec![1]), 1));
    }

    #[test]
    fn a_holder_gives_way_to_a_higher_priority() {
        assert_eq!(run(&mut machines(&[(Standby, 240), (Holder, 200)]), 600), [vec![1], vec![], vec![0]]);
    }

    #[test]
    fn a_new_holder_starts_afresh() {
        let mut veto = Veto::default();
        let own = Rank { priority: 200, mac: [0; 6] };
        let probe = Heard::Probe(Rank { priority: 240, ..own });
        for _ in 0..600 {
            veto.tick(Standby, own, &[Heard::Advertisement, Heard::Claim, probe]);
        }
        for _ in 0..40 {
            veto.tick(Holder, own, &[probe]);
            assert!(!veto.is_active());
        }
    }

    #[test]
    fn working_vrrp_is_never_vetoed() {
        let own = Rank { priority: 100, mac: [0; 6] };
        for role in [Holder, Standby] {
            let mut veto = Veto::default();
            for _ in 0..40 {
                veto.tick(role, own, &[Heard::Claim]);
            }
            assert!(veto.is_active());
            for packet in [Heard::Advertisement, Heard::Claim, Heard::Claim].repeat(40) {
                let sent = veto.tick(role, own, &[packet]);
                assert!(!veto.is_active() && (role == Holder || sent.is_none()));
            }
        }
    }

    #[test]
    fn a_dead_holder_causes_no_veto() {
        let mut veto = Veto::default();
        let own = Rank { priority: 100, mac: [0; 6] };
        veto.tick(Standby, own, &[Heard::Advertisement, Heard::Claim]);
        for _ in 0..40 {
            veto.tick(Standby, own, &[Heard::Probe(Rank { priority: 240, ..own })]);
            assert!(!veto.is_active());
        }
    }
}
