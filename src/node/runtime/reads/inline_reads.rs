//! The queries that the driver evaluates on its own thread.
//!
//! Reader threads have no row limit. But waking one takes longer than a single post or a small page, so
//! the driver tries those itself, for as long as they turn out small and it has nothing else to do. It tries none
//! while the store is on disk, where each of their page faults would delay heartbeats.

use super::query_cache::QueryCache;
use crate::runtime::system::cores;
use crate::store::Store;
use gaggle_base::error::Refusal;
use gaggle_base::id::Epoch;
use gaggle_engine::dispatch::query::QueryRequest;
use gaggle_engine::replica::meta;
use gaggle_engine::replica::rows::Limited;
use gaggle_protocol::model::requests::query::{PostsQuery, Query, Timeline};
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::personal::PersonalQuery;

/// The rows that a query may visit on the driver: a quarter of a millisecond. A timeline of 20 posts needs 150.
const INLINE_ROWS: usize = 500;
/// After a page has exceeded that, so many go straight to the readers. On average, each then wastes at most 8 rows.
const PAGES_SKIPPED: usize = 64;

type QueryResult = Result<QueryResponse, Refusal>;

/// The state of the reads on the driver's own thread.
#[derive(Debug, Default)]
pub(crate) struct InlineReads {
    /// The pages that still go straight to the readers.
    pages_to_skip: usize,
    /// Whether several clients wait for the driver, and other cores could read for them.
    is_contended: bool,
}

impl InlineReads {
    /// The driver is about to handle so many events of clients.
    pub(crate) fn on_batch(&mut self, client_events: usize) {
        self.is_contended = client_events > 1 && cores::has_spare();
    }

    /// The result of a query with the epoch of its transaction, or `None` if a reader thread must evaluate it.
    pub(crate) fn try_evaluate(
        &mut self,
        store: &dyn Store,
        cache: &QueryCache,
        request: &QueryRequest,
    ) -> Option<(Epoch, QueryResult)> {
        let is_page = is_first_page(&request.query) && self.takes_page();
        if (!is_page && !is_small(&request.query)) || store.is_on_disk() {
            return None;
        }
        let mut found = None;
        let read = store.read(&mut |rows| {
            let few = Limited::new(rows, INLINE_ROWS);
            // A single post has usually just changed, but not its accounts.
            let result = if !request.query.is_one_post() || request.with_accounts {
                request.evaluate_shared(&few, cache)
            } else {
                request.evaluate(&few)
            };
            found = (!few.is_spent()).then(|| (meta::epoch(rows), result));
        });
        if is_page && found.is_none() {
            self.pages_to_skip = PAGES_SKIPPED;
        }
        // If the store fails here, the result is wrong. It fails in a reader too, which reports it.
        found.filter(|_| read.is_ok())
    }

    fn takes_page(&mut self) -> bool {
        let takes = self.pages_to_skip == 0 && !self.is_contended;
        self.pages_to_skip = self.pages_to_skip.saturating_sub(1);
        takes
    }
}

/// Whether a query reads the top of a home timeline or of an inbox.
fn is_first_page(query: &Query) -> bool {
    query.is_home_page() || matches!(query, Query::Personal(PersonalQuery::InboxPage(None, ..)))
}

/// Whether a query usually reads one post or a few, its accounts, the owner of a token, or the state of an inbox.
fn is_small(query: &Query) -> bool {
    query.is_one_post()
        || matches!(query, Query::Profiles(names) if names.len() <= 2)
        || matches!(query, Query::Posts(PostsQuery { of: Timeline::At(_) | Timeline::Context(_), .. }))
        || matches!(query, Query::Profile(None) | Query::Personal(PersonalQuery::Inbox(_)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pages_go_to_the_readers_for_a_while_after_a_large_one_and_under_contention() {
        let mut inline = InlineReads { pages_to_skip: 2, ..InlineReads::default() };
        assert_eq!([(); 4].map(|()| inline.takes_page()), [false, false, true, true]);
        inline.is_contended = true;
        assert!(!inline.takes_page());
        inline.on_batch(1);
        assert!(inline.takes_page());
    }
}
