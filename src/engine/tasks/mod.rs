//! Finds the jobs that are waiting: stored ones that are due, and those that new log entries cause.
//!
//! A job that an entry causes is stored only if it must wait, so an entry costs its writer nothing more. `crate::jobs`
//! decides which gateway runs what is found here.

mod causes;
pub(crate) mod collections;
mod embeds;
mod id_collisions;
mod notice_mail;
mod push;
mod staff;
mod standing;

use crate::replica::log::LogReader;
use crate::replica::rows::Walk;
use crate::replica::{entry, meta};
use crate::social::moderation;
use crate::social::moderation::bulk;
use crate::social::records::list;
use crate::social::tables::calendar;
use crate::social::tables::view::View;
use crate::social::tables::{jobs, records};
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{UserId, VersionVector};
use gaggle_base::time::{DAY, Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::{Checkpoint, Job, JobPage, Task};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::record::{RecordKey, Value, operator_id};
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::tagged;

/// The most bytes of due jobs in a page.
const DUE_BYTES_MAX: usize = 64 << 10;
/// A scan ends after this many entries, or with the entry that brings it to this many jobs.
const SCAN_ENTRIES_MAX: usize = 2_000;
const SCAN_JOBS_MAX: usize = 64;

/// Rejects a gateway that acts for a user.
fn check_operator(user: UserId) -> Result<(), Refusal> {
    let error = || Refusal::new(ErrorCode::NotOperator, "only processes of the cluster may run jobs");
    if user == operator_id() { Ok(()) } else { Err(error()) }
}

/// The work at a time. `scanned` is how far the caller has read the log, which may be beyond the checkpoints.
pub fn read(view: View<'_>, user: UserId, scanned: &VersionVector, now: Wall) -> Result<JobPage, Refusal> {
    check_operator(user)?;
    let mut page = JobPage::default();
    if !crate::social::former::is_unfinished(view.rows) {
        read_due(view, now, &mut page);
        read_misdated(view, now, &mut page);
        page.due.extend(bulk::jobs(view));
        read_checkpoints(view, &mut page);
        scan(view, scanned, now, &mut page);
    }
    Ok(page)
}

/// A record of any account, for a job.
pub fn record(
    view: View<'_>,
    user: UserId,
    owner: UserId,
    collection: Collection,
    key: &RecordKey,
) -> Result<QueryResponse, Refusal> {
    check_operator(user)?;
    Ok(QueryResponse::Records { found: Vec::from_iter(list::item(view, owner, collection, key.clone())), next: None })
}

fn read_due(view: View<'_>, now: Wall, page: &mut JobPage) {
    let mut bytes = 0;
    jobs::each_pending(view.rows, &mut |due, collection, owner, key| {
        if due > now || bytes >= DUE_BYTES_MAX {
            page.next_due = Some(due);
            return Walk::Stop;
        }
        // The index also covers writes above the high watermark.
        let value = view.value(owner, collection, &RecordKey::Id(key));
        let job = match collection == Collection::Job {
            true => value.get::<Job>().filter(|job| job.due == due),
            false => Some(Job::new(Task::Publish(owner, key), due)).filter(|_| value != Value::Off),
        };
        if let Some(job) = job.filter(|_| !moderation::is_suspended(view.rows, owner)) {
            bytes += tagged::encode(&job).len();
            page.due.push(job);
        }
        Walk::On
    });
}

/// Adds the jobs that only seem not to be due, because a gateway stored them while its clock was ahead.
fn read_misdated(view: View<'_>, now: Wall, page: &mut JobPage) {
    let calendar = calendar::load(view.rows);
    let mut scanned = 0;
    if calendar.timestamp(now).wall() <= now {
        return;
    }
    jobs::each_pending(view.rows, &mut |due, collection, owner, key| {
        scanned += 1;
        if due > now
            && collection == Collection::Job
            && let Some((at, row)) = view.record(owner, collection, &RecordKey::Id(key))
            && due >= at.hlc.wall()
            && due.0.saturating_sub(calendar.lead(at.hlc)) <= now.0
        {
            page.due.extend(row.record.value.get::<Job>());
        }
        if scanned < SCAN_ENTRIES_MAX && page.due.len() < SCAN_JOBS_MAX { Walk::On } else { Walk::Stop }
    });
}

fn read_checkpoints(view: View<'_>, page: &mut JobPage) {
    let owner = operator_id();
    let collection = Collection::JobCheckpoint;
    let mut key = view.next_key(owner, collection, None);
    let mut latest = None;
    while let Some(current) = key {
        // Work that is done stays done, even if its checkpoint is above the high watermark.
        if let Some((at, row)) = records::last(view.rows, owner, collection, &current)
            && let Some(checkpoint) = row.record.value.get::<Checkpoint>()
        {
            page.checkpoint.merge(&checkpoint.upto);
            latest = latest.max(Some((at, checkpoint.by)));
        }
        key = view.next_key(owner, collection, Some(&current));
    }
    page.leader = latest.map(|(_, by)| by);
}

fn scan(view: View<'_>, scanned: &VersionVector, now: Wall, page: &mut JobPage) {
    // Entries that were truncated from the log cause nothing any more.
    for vector in [&page.checkpoint, scanned, &meta::cut(view.rows)] {
        page.reached.merge(vector);
    }
    let is_wanted = |job: &Job| !job.task.is_perishable() || now.0 < job.due.0.saturating_add(micros(DAY));
    for (count, record) in LogReader::between(view.rows, &page.reached, view.upto).enumerate() {
        if count == SCAN_ENTRIES_MAX || page.caused.len() >= SCAN_JOBS_MAX {
            page.has_more = true;
            return;
        }
        page.reached.raise(record.id.origin, record.id.seq);
        if let Ok(entry) = entry::decode::<Payload>(&record.bytes) {
            page.caused.extend(causes::caused_by(view, &entry).into_iter().filter(is_wanted));
        }
    }
}
