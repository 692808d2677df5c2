//! Reads of people that have no answer yet. They take turns, and nobody may fill the queue alone: a read counts until it is
//! done, also if its client is gone.

use std::collections::BTreeMap;

use crate::core::io::Length;
use crate::core::share::Share;
use gaggle_base::budget::Counts;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::ClientId;
use gaggle_base::limits;
use gaggle_protocol::model::requests::query::Query;

/// Who reads, and whether that may take long.
type Reader = (Share, bool);

/// What waits at a primary.
#[derive(Debug, Default)]
pub(crate) struct PersonReads {
    requests: BTreeMap<(ClientId, u64), Reader>,
    counts: Counts<Reader>,
}

impl PersonReads {
    /// Another one waits, or there are too many of this person.
    pub(crate) fn add(&mut self, request: (ClientId, u64), share: Share, query: &Query) -> Result<Length, Refusal> {
        let reader = (share, query.is_long());
        let max = if reader.1 { limits::PERSON_LONG_READS_MAX } else { limits::PERSON_READS_MAX };
        // A probe is answered at once, however many others wait.
        let count = if *query == Query::WhoAmI { 0 } else { self.counts.of(&reader) };
        // Our clients use no number twice. The answer to the second would end the count of the first.
        if count >= max || self.requests.contains_key(&request) {
            let message = "too many of your queries are waiting: try again in a moment";
            return Err(Refusal::new(ErrorCode::Busy, message));
        }
        self.counts.add(reader);
        self.requests.insert(request, reader);
        Ok(if reader.1 || count >= limits::PERSON_SHORT_READS_MAX { Length::Long } else { Length::Short })
    }

    pub(crate) fn has(&self, request: (ClientId, u64)) -> bool {
        self.requests.contains_key(&request)
    }

    /// It was answered.
    pub(crate) fn remove(&mut self, request: (ClientId, u64)) {
        if let Some(reader) = self.requests.remove(&request) {
            self.counts.remove(&reader);
        }
    }
}
