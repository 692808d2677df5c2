//! Finds accounts that share their short id with an earlier one. Apps cannot block or report them, so they are suspended.

use crate::social::dates;
use crate::social::tables::names;
use crate::social::tables::schema::Entry;
use crate::social::tables::view::View;
use gaggle_protocol::model::job::{Job, Task};
use gaggle_protocol::model::payload::Payload;

/// The jobs of a registration. It may be the earlier one, if that arrives last.
pub(super) fn jobs(view: View<'_>, entry: &Entry) -> Vec<Job> {
    if !matches!(entry.payload, Payload::Register(_)) {
        return Vec::new();
    }
    let job = |twin| Job::new(Task::SuspendTwin(twin), dates::of(view.rows, entry.hlc));
    names::later_twins(view.rows, entry.user).into_iter().map(job).collect()
}
