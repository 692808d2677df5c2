//! The records of waves. They only accumulate, so the two sides of a partition merge into their union.

use std::collections::BTreeSet;
use std::iter::successors;
use std::time::Duration;

use super::sketch::agreement;
use crate::social::tables::records;
use crate::social::tables::view::View;
use gaggle_base::id::UserId;
use gaggle_base::time::{DAY, Hlc, Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::numbered;
use gaggle_protocol::model::record::{RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::tagged;
use gaggle_protocol::model::users::wave::{Contact, Member, Wave, exception, subject};

/// The time within which the first posts of a wave are written.
pub(crate) const WINDOW: Duration = DAY;
/// Posts join a wave for so long. After that, the same text makes a new case.
const LIFETIME: Duration = Duration::from_secs(30 * 86_400);
/// The bytes in which a post's sketch must agree with its wave's. That allows for two or three other words in fifteen.
const AGREEMENT_MIN: usize = 26;
/// The same for two waves of one case. It is lower, because the second is made of posts that have missed the first.
const VARIANT_AGREEMENT_MIN: usize = 22;
/// Only so many of the newest waves are listed, and hold posts.
const WAVES_MAX: usize = 200;
/// The posts in one record.
const PART_POSTS: usize = 100;
/// The posts of a wave that are read.
const POSTS_MAX: usize = 500_000;

/// Whether a post of this date can belong to a wave.
pub(super) fn spans(wave: &Wave, date: Wall) -> bool {
    (wave.found.0.saturating_sub(micros(WINDOW))..wave.found.0.saturating_add(micros(LIFETIME))).contains(&date.0)
}

/// Whether a post belongs to a wave.
pub(crate) fn covers(wave: &Wave, post: &Contact) -> bool {
    spans(wave, post.date)
        && (post.is_remote || wave.is_remote.is_none())
        && post.features.iter().any(|feature| agreement(&wave.sketch, &feature.sketch) >= AGREEMENT_MIN)
}

/// Whether a later wave belongs to the case of an earlier one.
pub(crate) fn is_variant(earlier: &Wave, later: &Wave) -> bool {
    let is_similar = agreement(&earlier.sketch, &later.sketch) >= VARIANT_AGREEMENT_MIN;
    is_similar && later.found.0.abs_diff(earlier.found.0) < micros(LIFETIME)
}

/// The write of one of the waves that a post completes. Its id is inverted in the key, so that the newest comes first.
pub(crate) fn write(wave: &Wave, index: u64) -> Operation {
    Operation::set(Collection::Wave, numbered::key(!wave.id.0, index), Value::of(wave))
}

/// The writes that add posts to a wave.
pub(crate) fn write_members(wave: Hlc, members: &[Member]) -> impl Iterator<Item = Operation> {
    members.chunks(PART_POSTS).map(move |part| {
        let part = part.to_vec();
        let hash = key_of(tagged::encode(&part)).0.first_chunk().copied().map_or(0, u64::from_be_bytes);
        Operation::set(Collection::WavePart, numbered::key(wave.0, hash.max(1)), Value::of(&part))
    })
}

fn keys(view: View<'_>, of: Collection, after: Option<RecordKey>) -> impl Iterator<Item = RecordKey> {
    successors(view.next_key(operator_id(), of, after.as_ref()), move |key| view.next_key(operator_id(), of, Some(key)))
}

/// The waves of one case.
pub(crate) struct Group {
    /// The oldest comes first, and each other resembles an earlier one or was found with the same post.
    pub(crate) waves: Vec<Wave>,
    /// When staff dismissed it.
    dismissed: Option<Hlc>,
}

/// All cases, the newest first.
pub(crate) fn groups(view: View<'_>) -> Vec<Group> {
    let load = |key: RecordKey| view.unbounded().value(operator_id(), Collection::Wave, &key).get::<Wave>();
    let waves = Vec::from_iter(keys(view, Collection::Wave, None).take(WAVES_MAX).filter_map(load));
    let mut groups = Vec::<Group>::new();
    for found in waves.chunk_by(|one, other| one.id == other.id).rev() {
        let wave = found[0];
        let dismissal =
            records::last(view.rows, operator_id(), Collection::WaveDismissal, &RecordKey::Id(subject(wave.id)));
        let dismissed = dismissal.filter(|(_, row)| row.is_on()).map(|(at, _)| at.hlc);
        // A dismissal does not extend to a variant that staff cannot have seen.
        let takes = |group: &&mut Group| {
            group.dismissed.is_none_or(|at| wave.id < at)
                && group.waves.iter().any(|earlier| found.iter().any(|later| is_variant(earlier, later)))
        };
        match groups.iter_mut().find(takes) {
            Some(group) => {
                group.waves.extend(found);
                group.dismissed = group.dismissed.max(dismissed);
            }
            None => groups.push(Group { waves: found.to_vec(), dismissed }),
        }
    }
    groups.reverse();
    groups
}

/// The id of the case that has the wave with this [subject].
pub(crate) fn case_of(view: View<'_>, key: UserId) -> Option<Hlc> {
    groups(view).iter().map(Group::ids).find(|ids| ids.iter().any(|id| subject(*id) == key))?.pop_first()
}

impl Group {
    pub(crate) fn is_dismissed(&self) -> bool {
        self.dismissed.is_some()
    }

    /// Whether a post belongs to it.
    pub(crate) fn covers(&self, post: &Contact) -> bool {
        self.waves.iter().any(|wave| covers(wave, post))
    }

    /// The ids of its waves. The first is that of the case.
    pub(crate) fn ids(&self) -> BTreeSet<Hlc> {
        self.waves.iter().map(|wave| wave.id).collect()
    }

    /// Whether staff have decided that a sender is not part of it.
    pub(crate) fn leaves_out(&self, view: View<'_>, sender: UserId) -> bool {
        let last = |id| {
            records::last(view.rows, operator_id(), Collection::WaveDismissal, &RecordKey::Id(exception(id, sender)))
        };
        self.ids().into_iter().filter_map(last).max_by_key(|(at, _)| *at).is_some_and(|(_, row)| row.is_on())
    }

    /// Its posts, the oldest first.
    pub(crate) fn members(&self, view: View<'_>) -> BTreeSet<Member> {
        let parts = self.ids().into_iter().flat_map(|Hlc(id)| {
            let all = keys(view, Collection::WavePart, Some(numbered::key(id, 0)));
            all.take_while(move |key| numbered::ids_in(key).is_some_and(|(parent, _)| parent == id))
        });
        let load =
            |key: RecordKey| view.unbounded().value(operator_id(), Collection::WavePart, &key).get::<Vec<Member>>();
        parts.filter_map(load).flatten().take(POSTS_MAX).collect()
    }
}
