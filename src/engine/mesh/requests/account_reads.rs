//! Limits each user's unfinished reads, so that no user can fill the store's queues.
//!
//! A read counts until it finishes, even if its client disconnects. Otherwise reconnecting would bypass the limit.

use std::collections::BTreeMap;

use crate::mesh::io::Length;
use crate::mesh::share::Share;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::ClientId;
use gaggle_base::limits;
use gaggle_base::rate_limit::Counts;
use gaggle_protocol::model::requests::query::Query;

/// What a read counts against. A user's long and short queries have separate limits.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Reader {
    share: Share,
    is_long: bool,
}

/// The unfinished reads of a primary, by client and request number.
#[derive(Debug, Default)]
pub(crate) struct AccountReads {
    requests: BTreeMap<(ClientId, u64), Reader>,
    counts: Counts<Reader>,
}

impl AccountReads {
    /// Admits a read and chooses its queue, or rejects it if the user has too many. A user with many short reads is
    /// moved to the queue for long ones.
    pub(crate) fn add(&mut self, request: (ClientId, u64), share: Share, query: &Query) -> Result<Length, Refusal> {
        let reader = Reader { share, is_long: query.is_long() };
        let max = if reader.is_long { limits::ACCOUNT_LONG_READS_MAX } else { limits::ACCOUNT_READS_MAX };
        // A probe checks that the server is alive, so it is exempt from the limit.
        let count = if *query == Query::WhoAmI { 0 } else { self.counts.of(&reader) };
        // Reject a request number that is in use, or the second response would release the first read's slot.
        if count >= max || self.requests.contains_key(&request) {
            let message = "too many of your queries are waiting: try again in a moment";
            return Err(Refusal::new(ErrorCode::Busy, message));
        }

        self.counts.add(reader);
        self.requests.insert(request, reader);
        Ok(if reader.is_long || count >= limits::ACCOUNT_SHORT_READS_MAX { Length::Long } else { Length::Short })
    }

    pub(crate) fn has(&self, request: (ClientId, u64)) -> bool {
        self.requests.contains_key(&request)
    }

    /// Releases the slot of a finished read.
    pub(crate) fn remove(&mut self, request: (ClientId, u64)) {
        if let Some(reader) = self.requests.remove(&request) {
            self.counts.remove(&reader);
        }
    }
}
