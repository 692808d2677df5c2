//! Commits one part of a [bulk action](crate::social::moderation::bulk). Each write can be repeated, so a failure undoes none.

use super::Writer;
use crate::dispatch::commands::stored::{CommandRequest, Performed};
use crate::social::moderation::bulk::state::State;
use crate::social::moderation::bulk::step::{self, Write};
use crate::social::tables::view::View;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::UserId;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::operator_id;
use gaggle_protocol::model::requests::command::Outcome;
use gaggle_protocol::model::requests::operation::Operation;

/// The errors that a later attempt would get too. One such write must not hold up the rest of an action.
const PERMANENT: [ErrorCode; 3] = [ErrorCode::IdReused, ErrorCode::BadRequest, ErrorCode::UnknownUser];

impl Writer<'_> {
    pub(super) fn advance_bulk(&mut self, request: &CommandRequest, action: UserId) -> Result<Performed, Refusal> {
        let view = View::new(&self.commit.rows, &self.commit.meta().vector);
        let writes = State::load(view, action).map(|state| step::plan(view, &state, &request.id)).unwrap_or_default();
        let entries = self.commit.meta().entries();
        let mut accepted = None;
        for Write { owner, id, record } in writes {
            if owner != operator_id() {
                // The password of an applicant, who has no account to be admitted as.
                self.commit.create_own(owner, id, Payload::Record(record))?;
                continue;
            }
            let key = record.key.try_map(|user| Ok::<_, Refusal>(format!("~{user}")))?;
            let mut write = request.of_operators(id, Operation::set(record.collection, key, record.value));
            write.rules.in_debt = Box::default();
            match self.request(&write) {
                Ok(written) => accepted = Some(written),
                Err(error) if error.code.is_no_change() || PERMANENT.contains(&error.code) => {}
                Err(error) => return Err(error),
            }
        }
        let created = self.commit.meta().entries() - entries;
        let outcome = Box::new(Outcome { has_more: created > 0, ..Outcome::default() });
        Ok(Performed { accepted, created, outcome })
    }
}
