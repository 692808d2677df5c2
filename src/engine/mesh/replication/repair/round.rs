//! One pass of a repair over the table of requests: a depth-first search for the key ranges (spans) in which two
//! replicas differ.
//!
//! This host hashes its rows in coarse spans, and the other host reports which hashes differ. Those spans are compared
//! again in fine spans, and the fine spans that differ are fetched. This resembles a comparison of Merkle trees with
//! two levels, but the hashes are computed on demand.
//!
//! The table is not in causal order, so a post could arrive before the block that hides it from a user. The search
//! therefore fetches only permanent requests, such as blocks, and the posts follow when it ends. That protects the
//! posts that do not list whom they exclude: public ones, and those from before version 10.

use crate::replica::repair::{Finding, RepairQuery, Span};
use gaggle_base::limits;

/// The next thing to do with a span. A span that differs passes through these stages in order.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    Coarse,
    Fine,
    FetchPermanent,
    Fetch,
}

/// What the caller must do after a finding.
#[derive(Debug)]
pub(super) enum Next {
    /// Send this to the other host.
    Compare(RepairQuery),
    /// Merge this chunk, and continue.
    Merge(Vec<u8>),
    /// Continue with the next query.
    Continue,
    Abandon,
}

/// The state of the search.
#[derive(Debug)]
pub(super) struct Round {
    /// The spans that are left, the next one last. It holds the findings of at most one comparison per stage.
    stack: Vec<(Stage, Span)>,
    /// The differing spans, in order, whose posts are not fetched yet.
    deferred: Vec<Span>,
    /// The stage of the span that is being read.
    stage: Stage,
}

impl Round {
    pub(super) fn new() -> Self {
        Self { stack: vec![(Stage::Coarse, Span::default())], deferred: Vec::new(), stage: Stage::Coarse }
    }

    /// The query for the next span; `None` at the end of the table.
    pub(super) fn next_query(&mut self) -> Option<RepairQuery> {
        if self.stack.is_empty() {
            self.stack.extend(self.deferred.drain(..).rev().map(|span| (Stage::Fetch, span)));
        }
        let (stage, span) = self.stack.pop()?;
        self.stage = stage;
        Some(match stage {
            Stage::Coarse => RepairQuery::Summarize(span, limits::REPAIR_COARSE_ROWS),
            Stage::Fine => RepairQuery::Summarize(span, limits::REPAIR_FINE_ROWS),
            Stage::FetchPermanent => RepairQuery::FetchPermanent(span),
            Stage::Fetch => RepairQuery::Fetch(span),
        })
    }

    /// Remembers to fetch a span's posts later. When the list is full, its last span grows instead, at the cost of
    /// transferring some equal rows.
    fn defer(&mut self, span: &Span) {
        match self.deferred.get_mut(limits::REPAIR_ROWS_MAX - 1) {
            Some(last) => last.to.clone_from(&span.to),
            None => self.deferred.push(span.clone()),
        }
    }

    /// Advances the search with the result of the last query. The part of a span that a result did not cover goes back
    /// on the stack.
    pub(super) fn on_finding(&mut self, finding: Finding) -> Next {
        let stage = self.stage;
        match finding {
            Finding::Summary(parts, rest) => {
                self.stack.extend(rest.map(|rest| (stage, rest)));
                Next::Compare(RepairQuery::Compare(parts))
            }
            Finding::Differing(spans)
                if matches!(stage, Stage::Coarse | Stage::Fine) && spans.len() <= limits::REPAIR_ROWS_MAX =>
            {
                let deeper = if stage == Stage::Coarse { Stage::Fine } else { Stage::FetchPermanent };
                if stage == Stage::Fine {
                    spans.iter().for_each(|span| self.defer(span));
                }
                self.stack.extend(spans.into_iter().rev().map(|span| (deeper, span)));
                Next::Continue
            }
            Finding::Rows(chunk, rest) => {
                self.stack.extend(rest.map(|rest| (stage, rest)));
                Next::Merge(chunk)
            }
            Finding::Differing(_) | Finding::Unavailable => Next::Abandon,
        }
    }
}
