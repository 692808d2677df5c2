//! The site as a whole.

use super::read::{Read, decoder};
use crate::model::cluster::calendar::Calendar;
use crate::model::job::JobPage;
use crate::model::requests::export::{ExportCursor, ExportItem};
use crate::model::requests::query::{Query, Scope};
use gaggle_base::id::VersionVector;
use gaggle_base::time::Wall;

/// The numbers of accounts and of unrestricted posts.
pub fn totals() -> Read<(u64, u64)> {
    Read::new(Query::Totals, decoder!(Totals { accounts, posts } => (accounts, posts)))
}

/// The cluster version.
pub fn version() -> Read<u16> {
    Read::tagged(Query::Version)
}

/// The corrections of dates.
pub fn calendar() -> Read<Calendar> {
    Read::tagged(Query::Calendar)
}

/// The jobs that are due at a time, and those of the entries after `scanned`. Only for gateways.
pub fn jobs(scanned: VersionVector, now: Wall) -> Read<JobPage> {
    Read::tagged(Query::Jobs(scanned, now))
}

/// One page of an export, the cursor after it, and whether there is more. Only for operators.
pub fn export(after: ExportCursor, scope: Scope) -> Read<(Vec<ExportItem>, ExportCursor, bool)> {
    Read::new(Query::Export(after, scope), decoder!(Exported { items, cursor, more } => (items, cursor, more)))
}
