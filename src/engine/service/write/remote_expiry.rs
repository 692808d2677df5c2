//! Deletes the remote posts that have expired. These writes pass no admission, because their authors may be suspended.

use super::Writer;
use crate::replica::payload::Payload as _;
use crate::social::commands::plan::derive;
use crate::social::commands::stored::Performed;
use crate::social::context::bad_request;
use crate::social::federation::expiry;
use crate::social::model::collection::Collection;
use crate::social::model::command::Outcome;
use crate::social::model::payload::Payload;
use crate::social::model::post::Change;
use crate::social::model::record::{Record, RecordKey, Value};
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::remote;
use crate::social::tables::view::View;
use gaggle_base::error::Refusal;
use gaggle_base::id::RequestId;
use gaggle_base::time::Hlc;

impl Writer<'_> {
    /// One step of the command with this id, among the posts in `from..before`.
    pub(super) fn expire_remote(&mut self, id: &RequestId, from: Hlc, before: Hlc) -> Result<Performed, Refusal> {
        let commit = &mut self.commit;
        let (expired, next) = expiry::step(View::new(&commit.rows, &commit.meta().vector), from, before);
        let request: RequestId = expiry::REQUEST.parse().map_err(|_| bad_request("an invalid request id"))?;
        let (entries, mut outcome) = (commit.meta().entries(), Outcome { next, ..Outcome::default() });
        for post in expired {
            let parts = remote::parts_of(&commit.rows, &post);
            let parent = posts::find(&commit.rows, &post).and_then(|(_, row)| PostRow::decode(&row)?.reply_to);
            let delete = Payload::revision(post.author, post.request, Change { parent, ..Change::default() });
            commit.create_own(post.author, request.clone(), delete).map_err(bad_request)?;
            for key in parts {
                let part = Record { collection: Collection::RemotePart, key: RecordKey::Id(key), value: Value::Off };
                commit.create_own(post.author, derive(id, &key.0), Payload::Record(part)).map_err(bad_request)?;
            }
            outcome.deleted += 1;
        }
        Ok(Performed { accepted: None, created: commit.meta().entries() - entries, outcome: Box::new(outcome) })
    }
}
