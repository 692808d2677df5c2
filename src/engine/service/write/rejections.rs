//! Commits the job that [ends the follows](rejections) of a suspended remote account.

use super::Writer;
use crate::dispatch::commands::stored::Performed;
use crate::social::federation::outgoing::{corrections, outbox, rejections};
use crate::social::tables::view::View;
use gaggle_base::error::Refusal;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::requests::command::Outcome;

/// The follows of one transaction. All other writes of the host wait for it.
const FOLLOWS_AT_ONCE: usize = 100;

impl Writer<'_> {
    pub(super) fn end_follows(&mut self, user: UserId, suspended: Hlc) -> Result<Performed, Refusal> {
        let entries = self.commit.meta().entries();
        let commit = &mut self.commit;
        for follow in rejections::overdue(View::of_all(&commit.rows), user, suspended).into_iter().take(FOLLOWS_AT_ONCE)
        {
            for (owner, record) in follow.records(&commit.rows, commit.wall) {
                corrections::write(commit, owner, record)?;
            }
            outbox::queue(commit, &follow.activity(commit.wall))?;
        }
        let created = commit.meta().entries() - entries;
        let outcome = Box::new(Outcome { has_more: created > 0, ..Outcome::default() });
        Ok(Performed { accepted: None, created, outcome })
    }
}
