//! All enrolments and removals that a machine knows, and the members that follow from them.

use std::collections::{BTreeMap, BTreeSet};

use minicbor::{Decode, Encode};

use gaggle_base::id::{PublicKey, UserId};
use gaggle_protocol::model::cluster::host::{Member, Relocation};
use gaggle_protocol::model::cluster::layout;

/// Enrolments, removals and relocations. It only grows, so merging commutes, associates and absorbs repeats.
#[derive(Debug, Clone, Default, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Roster {
    /// Every enrolment, by its id.
    #[n(0)]
    pub enrolled: BTreeMap<UserId, Member>,
    /// The ids of removed members and revoked tokens.
    #[n(1)]
    pub removed: BTreeSet<UserId>,
    /// Every change of an address.
    #[cbor(n(2), default)]
    pub relocations: BTreeSet<Relocation>,
}

/// The hosts of a cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Membership {
    /// The members, oldest first. They always form a valid topology.
    pub members: Vec<Member>,
    /// The enrolments that are not removed but cannot be members. Only a partition lets one be written.
    pub conflicts: Vec<Conflict>,
}

/// An enrolment that conflicts with an older one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conflict {
    pub excluded: Member,
    /// The member that used the same token, if that is the conflict.
    pub twin: Option<Member>,
    pub reason: String,
}

impl Roster {
    /// A roster with these enrolments and removals.
    pub fn new(enrolled: impl IntoIterator<Item = Member>, removed: impl IntoIterator<Item = UserId>) -> Self {
        let mut roster = Self { removed: removed.into_iter().collect(), ..Self::default() };
        enrolled.into_iter().for_each(|member| roster.add(member));
        roster
    }

    /// Adds an enrolment. Of two with the same id, the smaller stays.
    pub fn add(&mut self, member: Member) {
        if self.enrolled.get(&member.id()).is_none_or(|known| member < *known) {
            self.enrolled.insert(member.id(), member);
        }
    }

    /// Adds everything that another roster has.
    pub fn merge(&mut self, other: &Self) {
        other.enrolled.values().cloned().for_each(|member| self.add(member));
        self.removed.extend(&other.removed);
        self.relocations.extend(other.relocations.iter().cloned());
    }

    /// An enrolment with its machine's current addresses.
    pub fn relocated(&self, member: &Member) -> Member {
        let last = self.relocations.iter().rfind(|relocation| relocation.id == member.id());
        Member { machine: last.map_or(&member.machine, |last| &last.machine).clone(), ..member.clone() }
    }

    /// Every enrolment, at every address that it has had.
    pub(super) fn history(&self) -> impl Iterator<Item = Member> {
        let moved = self.relocations.iter().filter_map(|relocation| {
            Some(Member { machine: relocation.machine.clone(), ..self.enrolled.get(&relocation.id)?.clone() })
        });
        self.enrolled.values().cloned().chain(moved)
    }

    /// The enrolment of the machine that has this process key.
    pub fn owner_of(&self, key: &PublicKey) -> Option<&Member> {
        self.enrolled.values().filter(|member| member.keys.contains(key)).min()
    }

    /// Whether a member, or the token that it used, was removed. The latter covers a use that the remover could not see.
    pub fn is_removed(&self, member: &Member) -> bool {
        self.removed.contains(&member.id()) || member.token.is_some_and(|token| self.removed.contains(&token))
    }

    /// The hosts of the cluster that `founder` started.
    pub fn membership(&self, founder: UserId) -> Membership {
        let mut candidates: Vec<&Member> =
            self.enrolled.values().filter(|member| member.founder == founder && !self.is_removed(member)).collect();
        candidates.sort();
        let mut membership = Membership::default();
        for candidate in candidates {
            membership.admit(self.relocated(candidate));
        }
        membership
    }
}

impl Membership {
    /// Adds a member, or records why it conflicts with those so far.
    pub fn admit(&mut self, candidate: Member) {
        let twin = self.members.iter().find(|member| member.token == candidate.token).cloned();
        let with = [self.members.as_slice(), std::slice::from_ref(&candidate)].concat();
        let keys: Vec<PublicKey> = with.iter().flat_map(|member| member.keys).collect();
        let checked = if twin.is_some() {
            Err("its token was used by another machine".to_owned())
        } else if keys.iter().collect::<BTreeSet<_>>().len() < keys.len() {
            Err("one of its keys belongs to another process".to_owned())
        } else {
            layout::check(&with).map_err(|error| error.to_string())
        };
        match checked {
            Ok(()) => self.members.push(candidate),
            Err(reason) => self.conflicts.push(Conflict { excluded: candidate, twin, reason }),
        }
    }
}
