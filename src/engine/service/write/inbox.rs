//! Commits the checkpoint of an inbox, after the notices of its [late items](crate::social::notifications::late).

use super::Writer;
use crate::dispatch::admission::Accepted;
use crate::dispatch::commands::stored::Performed;
use crate::replica::{request_age, rows};
use crate::social::notifications::late::Inbox;
use crate::social::tables::view::View;
use crate::social::viewer::Viewer;
use gaggle_base::error::Refusal;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of};
use gaggle_protocol::model::requests::command::Outcome;
use gaggle_protocol::model::users::inbox::InboxCheckpoint;

impl Writer<'_> {
    /// The outcome's `next` is the position up to which the inbox may be shown. It has none while further notices are due.
    pub(super) fn checkpoint_inbox(&mut self, user: UserId, stable: Hlc) -> Result<Performed, Refusal> {
        let before = self.commit.meta().entries();
        let notices = self.with_inbox(user, |inbox| inbox.needs_checkpoint(stable).then(|| inbox.notices()));
        let is_complete = notices.as_ref().is_none_or(|notices| notices.len() <= limits::LATE_NOTICES_MAX);
        for (id, notice) in notices.iter().flatten().take(limits::LATE_NOTICES_MAX) {
            self.commit.create_own(user, id.clone(), Payload::Record(notice.clone()))?;
        }
        let upto = self.with_inbox(user, |inbox| inbox.newest());
        // A new checkpoint replaces this host's last one, which is needed until all of its late items have notices.
        if let Some(next) = self.commit.next_id().filter(|_| notices.is_some() && is_complete) {
            let checkpoint = InboxCheckpoint { upto, held: self.commit.meta().vector.clone(), stable };
            let key = RecordKey::Id(key_of(next.origin.host.to_string()));
            let record = Record { collection: Collection::InboxCheckpoint, key, value: Value::of(&checkpoint) };
            let id = request_age::timed(self.commit.wall, key_of(rows::encode(&next)));
            self.commit.create_own(user, id, Payload::Record(record))?;
        }
        // The page is read once readers see the checkpoint, even if another request has stored it.
        let last = self.with_inbox(user, |inbox| inbox.last_checkpoint());
        Ok(Performed {
            accepted: last.map(|(hlc, entry)| Accepted { entry, hlc, user, name: String::new() }),
            created: self.commit.meta().entries() - before,
            outcome: Box::new(Outcome { next: is_complete.then_some(upto), ..Outcome::default() }),
        })
    }

    fn with_inbox<T>(&self, user: UserId, read: impl FnOnce(&Inbox<'_>) -> T) -> T {
        read(&Inbox::new(&Viewer::new(View::new(&self.commit.rows, &self.commit.meta().vector), user)))
    }
}
