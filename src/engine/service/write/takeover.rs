//! Commits the batches of an unfinished takeover.
//!
//! A later pass replaces what has changed at the former server by [erasing](crate::replica::erasure) its requests and
//! importing the new ones. The store then holds the same requests as if the earlier pass had never run. An undo would not
//! do that: a deleted post cannot return, and an edit cannot change a post's audience.

use std::collections::BTreeSet;

use super::Writer;
use crate::dispatch::admission::OperationRequest;
use crate::dispatch::commands::stored::Performed;
use crate::replica::erasure::Request;
use crate::replica::requests::RequestRow;
use crate::social::context::AdmissionRules;
use crate::social::former;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{EntryId, Seq, UserId, VersionVector};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::operator_id;
use gaggle_protocol::model::requests::accepted::Accepted;
use gaggle_protocol::model::requests::command::Outcome;
use gaggle_protocol::model::requests::takeover::{FormerBatch, FormerRequest};

impl Writer<'_> {
    pub(super) fn take_over(&mut self, pass: UserId, batch: &FormerBatch) -> Result<Performed, Refusal> {
        former::check_pass(&self.commit.rows, pass)?;
        let entries = self.commit.meta().entries();
        let mut outcome = Outcome::default();
        match batch {
            FormerBatch::Import(requests) => outcome.rejected = Some(self.import_all(requests)?),
            FormerBatch::Erase(requests, upto) => self.erase_all(requests, upto)?,
        }

        // A retry may create no entry. Its acknowledgement must still wait for the replicas of what it has found.
        let meta = self.commit.meta();
        let last = self.commit.next_id().filter(|next| next.seq.0 > 1).map(|next| Accepted {
            entry: EntryId { seq: Seq(next.seq.0 - 1), ..next },
            hlc: meta.hlc,
            user: operator_id(),
            name: String::new(),
        });
        Ok(Performed { accepted: last, created: meta.entries() - entries, outcome: Box::new(outcome) })
    }

    /// Imports requests, and reads each one back. Returns the rejections.
    fn import_all(&mut self, requests: &[FormerRequest]) -> Result<Vec<(usize, Refusal)>, Refusal> {
        let mut rejected = Vec::new();
        for (index, request) in requests.iter().enumerate() {
            let FormerRequest { key, id, op } = request.clone();
            match self.request(&OperationRequest::from_parts(key, id, op, AdmissionRules::of_import())) {
                Ok(_) => former::check_effect(&self.commit.rows, request)?,
                Err(refusal) => rejected.push((index, refusal)),
            }
        }
        Ok(rejected)
    }

    /// Erases those requests whose entries are all within a vector.
    fn erase_all(&mut self, requests: &[Request], upto: &VersionVector) -> Result<(), Refusal> {
        let commit = &mut self.commit;
        if !commit.is_whole() || !commit.meta().vector.covers(upto) {
            return Err(Refusal::new(ErrorCode::Behind, "this host lacks writes of the takeover: try again"));
        }
        let is_earlier = |(user, id): &&Request| {
            let row = RequestRow::<Payload>::get(&commit.rows, *user, id);
            row.is_some_and(|row| row.carriers().all(|entry| upto.holds(entry.id())))
        };
        let earlier = BTreeSet::from_iter(requests.iter().filter(is_earlier).cloned());

        commit.shorten_dependencies()?;
        commit.index_erasable();
        commit.erase(&earlier)?;
        commit.rows.take_erased();
        Ok(())
    }
}
