//! The jobs that a log entry causes.

use super::embeds;
use super::id_collisions;
use super::notice_mail;
use super::push;
use super::staff;
use super::standing;
use crate::replica::entry::{as_news, backdated};
use crate::social::personal::auto_delete;
use crate::social::personal::domain_blocks;
use crate::social::tables::schema::Entry;
use crate::social::tables::view::View;
use crate::social::timelines::repair_notices;
use gaggle_protocol::model::job::{Job, Task};

/// The jobs of an entry below the high watermark. Every entry passes here, so the usual case must be cheap.
pub(super) fn caused_by(view: View<'_>, entry: &Entry) -> Vec<Job> {
    let repaired = repair_notices::resolve(view.rows, &entry.payload);
    let entry = &*as_news(repaired.as_ref().unwrap_or(entry));
    let mut jobs = embeds::jobs(view, entry);
    if backdated(entry).is_some() {
        // An imported write is not news, but a poll must end.
        jobs.retain(|job| matches!(job.task, Task::EndPoll(..)));
    } else {
        jobs.extend(domain_blocks::follows::job(view, entry));
        jobs.extend(push::jobs(view, entry));
        jobs.extend(standing::job(view, entry));
        jobs.extend(staff::jobs(view, entry));
        jobs.extend(notice_mail::job(view, entry));
        jobs.extend(auto_delete::job(view, entry));
    }
    jobs.extend(id_collisions::jobs(view, entry));
    jobs
}
