//! Reads a cluster's history as [`Line`]s, one page at a time. [`line`](mod@line) defines the file format.

pub mod line;
pub(super) mod respell;

use std::time::Duration;

use crate::Work;
use crate::error::Error;
use crate::reporter::Reporter;
use gaggle_base::id::HostId;
use gaggle_base::limits;
use gaggle_client::v2::{Client, Scope};
use gaggle_client::{ClientError, ClusterStatus, ExportCursor, HostStatus};
use line::Line;

/// How often an export that has caught up polls for new entries.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// When an export ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Until {
    /// When it has caught up with the cluster.
    CaughtUp,
    /// Never: it polls for new entries, and waits while the cluster is unreachable.
    Interrupted,
}

/// Consecutive lines of an export.
#[derive(Debug)]
pub struct Page {
    pub lines: Vec<Line>,
    /// The position after the last line.
    pub(super) cursor: ExportCursor,
}

/// An export in progress. The client must be an operator's.
pub struct Exporter<'a> {
    client: &'a Client,
    reporter: &'a dyn Reporter,
    scope: Scope,
    until: Until,
    cursor: ExportCursor,
    has_caught_up: bool,
}

impl<'a> Exporter<'a> {
    /// Starts after `cursor`. The default cursor is the beginning.
    pub fn new(
        client: &'a Client,
        scope: Scope,
        cursor: ExportCursor,
        until: Until,
        reporter: &'a dyn Reporter,
    ) -> Self {
        Self { client, reporter, scope, until, cursor, has_caught_up: false }
    }

    /// Whether the last page reached the end of what the cluster held.
    pub fn has_caught_up(&self) -> bool {
        self.has_caught_up
    }

    /// The next page, which may be empty, or `None` at the end.
    pub fn next_page(&mut self) -> Work<'_, Option<Page>> {
        Box::pin(self.read_page())
    }

    async fn read_page(&mut self) -> Result<Option<Page>, Error> {
        if self.has_caught_up && self.until == Until::CaughtUp {
            // The host may have lost its disk a moment ago, and the export would then be incomplete.
            if let Some((host, _)) = self.client.served_by() {
                check_has_all_data(&self.client.status().await?, host)?;
            }
            return Ok(None);
        }
        if self.has_caught_up {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        let (entries, cursor, has_more) = loop {
            match self.client.export(self.cursor.clone(), self.scope).await {
                Err(error @ ClientError::Unreachable { .. }) if self.until == Until::Interrupted => {
                    self.reporter.notice("unreachable", &format!("{error}: waiting"));
                }
                result => break result?,
            }
        };
        self.cursor = cursor.clone();
        self.has_caught_up = !has_more;
        Ok(Some(Page { lines: entries.iter().filter_map(Line::of).collect(), cursor }))
    }
}

/// Fails if a host is so far behind that an export or a backup of it would miss much of the data.
pub fn check_has_all_data(status: &ClusterStatus, host: HostId) -> Result<(), Error> {
    let is_any_down = status.hosts.iter().any(|other| !other.up && other.name != host);
    let is_behind =
        |own: &HostStatus| own.lacks_most() || own.lag > limits::LAG_ALARM || (own.entries == 0 && is_any_down);
    if status.hosts.iter().any(|own| own.name == host && own.up && is_behind(own)) {
        return Err(Error::failed(format!("{host} may be missing data that other hosts have"))
            .hint("wait until `gaggle status` reports healthy, or use another host"));
    }
    Ok(())
}
