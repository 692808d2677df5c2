//! Commits the [restoration] of a deleted remote account. This passes no admission, because that account cannot write.

use super::Writer;
use crate::dispatch::admission::Accepted;
use crate::dispatch::commands::stored::Performed;
use crate::replica::{request_age, rows};
use crate::social::federation::outgoing::reach;
use crate::social::federation::restoration;
use crate::social::tables::view::View;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::limits;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::key_of;
use gaggle_protocol::model::remote::{RemoteActor, remote_id};
use gaggle_protocol::model::requests::command::Outcome;

impl Writer<'_> {
    /// Writes one batch. The outcome says whether another is needed.
    pub(super) fn restore_account(&mut self, actor: &RemoteActor) -> Result<Performed, Refusal> {
        let commit = &mut self.commit;
        let user = remote_id(&actor.uri);
        commit.shorten_dependencies()?;
        let remaining = restoration::remaining(View::new(&commit.rows, &commit.meta().vector), user, actor);
        let has_more = remaining.len() > limits::DELETED_AT_ONCE;
        let before = commit.meta().entries();
        let mut accepted = None;
        for (owner, record) in remaining.into_iter().take(limits::DELETED_AT_ONCE) {
            let former = reach::former_follower(&commit.rows, owner, &record, commit.wall);
            for (owner, record) in former.into_iter().chain([(owner, record)]) {
                let entry = commit
                    .next_id()
                    .ok_or_else(|| Refusal::new(ErrorCode::NotServing, "this host cannot write yet"))?;
                commit.create_own(
                    owner,
                    request_age::timed(commit.wall, key_of(rows::encode(&entry))),
                    Payload::Record(record),
                )?;
                accepted = Some(Accepted { entry, hlc: commit.meta().hlc, user, name: String::new() });
            }
        }
        let outcome = Box::new(Outcome { has_more, ..Outcome::default() });
        Ok(Performed { accepted, created: commit.meta().entries() - before, outcome })
    }
}
