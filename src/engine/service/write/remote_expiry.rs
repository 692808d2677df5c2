//! Erases what other servers have sent, once it has expired. This passes no admission, because its authors may be suspended.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::Writer;
use crate::dispatch::commands::stored::Performed;
use crate::replica::rows::{self, Rows, RowsMut, Table};
use crate::social::context::AdmissionRules;
use crate::social::federation::expiry::Expiry;
use crate::social::tables::view::View;
use gaggle_base::error::Refusal;
use gaggle_base::id::VersionVector;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_protocol::model::activity_id;
use gaggle_protocol::model::requests::command::Outcome;

/// The key in Meta of the entry at which this host's pass continues.
const POSITION: &[u8] = b"expiry position";
/// The key in Meta of its [`Round`].
const ROUND: &[u8] = b"expiry round";
/// A round lasts an hour for each so many steps, and at most a day. So a small site visits everything in every pass.
const STEPS_PER_HOUR: u64 = 10;

/// Passes of which only the first visits what is kept. The others visit what has become old since.
#[derive(Default, Serialize, Deserialize)]
struct Round {
    began: Wall,
    steps: u64,
    visited: VersionVector,
}

impl Round {
    fn is_over(&self, now: Wall) -> bool {
        now.0.abs_diff(self.began.0) >= micros(Duration::from_hours(self.steps / STEPS_PER_HOUR).min(limits::DAY))
    }
}

impl Writer<'_> {
    /// One step of a pass over what arrived before a time. It does nothing while a host is unreachable, because a user
    /// there may have touched any post.
    pub(super) fn expire_remote(&mut self, before: Hlc, rules: &AdmissionRules) -> Result<Performed, Refusal> {
        let commit = &mut self.commit;
        let mut outcome = Outcome::default();
        let entries = commit.meta().entries();
        if !rules.is_cut_off && commit.is_whole() {
            commit.index_erasable();
            let from: Option<_> = commit.rows.get(Table::Meta, POSITION).and_then(|row| rows::decode(&row));
            let round = commit.rows.get(Table::Meta, ROUND).and_then(|row| rows::decode::<Round>(&row));
            let round = round.filter(|round| from.is_some() || !round.is_over(commit.wall));
            let mut round = round.unwrap_or_else(|| Round { began: commit.wall, ..Round::default() });
            let view = View::new(&commit.rows, &commit.meta().vector);
            let (expired, next) = Expiry::new(view, before.wall(), commit.wall).step(from, &mut round.visited);
            round.steps += 1;
            // Registrations go first, so that no host lets a user follow an account whose lock is gone.
            let (accounts, rest) = expired.into_iter().partition(|(_, id)| *id == activity_id::registration());
            [accounts, rest].iter().try_for_each(|requests| commit.erase(requests))?;
            // Only what another host has erased may need to be restored.
            commit.rows.take_erased();
            match next {
                Some(next) => commit.rows.put(Table::Meta, POSITION, &rows::encode(&next)),
                None => commit.rows.delete(Table::Meta, POSITION),
            }
            match next.is_none() && round.is_over(commit.wall) {
                true => commit.rows.delete(Table::Meta, ROUND),
                false => commit.rows.put(Table::Meta, ROUND, &rows::encode(&round)),
            }
            outcome.next = next.map(|_| before);
        }
        Ok(Performed { accepted: None, created: commit.meta().entries() - entries, outcome: Box::new(outcome) })
    }
}
