//! The writes that follow from a wrong clock (see [`dates`]).

use super::{WriteOutcome, Writer, refused};
use crate::replica::payload::Payload as _;
use crate::replica::trim::RetentionLimits;
use crate::social::dates::{self, retention};
use crate::social::tables::calendar;
use crate::social::tables::posts;
use gaggle_base::id::RequestId;
use gaggle_base::time::Wall;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{Change, PostId};
use gaggle_protocol::model::record::operator_id;

impl Writer<'_> {
    /// Makes the timestamps of further entries encode this time.
    pub(super) fn stamp_with(&mut self, time: Wall) {
        (self.commit.stamp, self.commit.floor) = (time, self.calendar.floor(time));
    }

    pub(super) fn correct_clock(&mut self, now: Wall) -> WriteOutcome {
        let meta = self.commit.meta();
        let due = dates::due_correction(&self.commit.rows, meta.hlc, now)
            .filter(|_| meta.origin.is_some())
            .and_then(|(correction, lead)| Some((crate::social::dates::correction_record(correction)?, lead)));
        let Some(((request, record), lead)) = due else { return WriteOutcome::Done };
        if let Err(error) = self.commit.create_own(operator_id(), request, Payload::Record(record)) {
            return refused(error);
        }
        self.calendar = calendar::load(&self.commit.rows);
        WriteOutcome::ClockCorrected(lead)
    }

    /// Trims, and deletes the expired posts that a trim cannot reach.
    pub(super) fn expire(&mut self, keep: &RetentionLimits) -> WriteOutcome {
        let commit = &mut self.commit;
        // The limit is on the site's own posts. Otherwise other servers could displace them.
        let keep = &RetentionLimits {
            posts: keep.posts.map(|max| max.saturating_add(posts::remote_count(&commit.rows))),
            ..*keep
        };
        let result = commit.trim(keep).and_then(|()| {
            let Ok(id) = retention::REQUEST.parse::<RequestId>() else { return Ok(()) };
            retention::expired(&commit.rows, keep, commit.wall).into_iter().try_for_each(
                |PostId { author, request }| {
                    commit.create_own(author, id.clone(), Payload::revision(author, request, Change::default()))
                },
            )
        });
        result.map_or_else(refused, |()| WriteOutcome::Done)
    }
}
