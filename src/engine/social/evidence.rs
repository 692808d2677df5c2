//! The evidence in reports: copies of the reported posts, made in the transaction that files the report.
//!
//! Evidence expires once its report has stayed resolved for `EVIDENCE_LIFETIME`. Reopening the report after that does not
//! bring it back, because its files may have been collected.

use crate::replica::rows::{self, Rows};
use crate::social::context::Context;
use crate::social::dates;
use crate::social::moderation;
use crate::social::tables::policy;
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::records;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::{Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::media::files::MediaId;
use gaggle_protocol::model::posts::evidence::Evidence;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::users::admin::{Report, Triage};

/// The key of the evidence of a post. `report` is the key of the report's triage.
pub fn key(report: UserId, post: &PostId) -> RecordKey {
    RecordKey::Id(key_of([&report.0[..], &post.key()].concat()))
}

/// The operators' records that preserve the posts of the caller's new report.
pub(crate) fn capture(cx: Context<'_>, report: &Record) -> Vec<Record> {
    let (RecordKey::Id(id), Some(Report { posts, .. })) = (&report.key, report.value.get::<Report>()) else {
        return Vec::new();
    };
    let report = Triage::key(cx.user, *id);
    let record = |post| {
        let value = Value::of(&copy(cx, report, post)?);
        Some(Record::from_parts(Collection::Evidence, key(report, post), value))
    };
    // Before version 16, a post can be too large to copy. It must still be reportable.
    let is_storable = |record: &Record| record.since() <= cx.version && policy::check(record, operator_id()).is_ok();
    posts.iter().filter_map(record).filter(is_storable).collect()
}

fn copy(cx: Context<'_>, report: UserId, post: &PostId) -> Option<Evidence> {
    let (created, row) = posts::find(cx.rows, post)?;
    let PostRow { text, reply_to, presentation, mut extension, .. } = PostRow::decode(&row)?;
    extension.replaced = None;
    extension.app = None;
    extension.restriction.iter_mut().for_each(|restriction| restriction.exclusions = None);
    for attachment in extension.attachments.iter_mut().flatten() {
        // Admission has no randomness. The author and the post's other readers know only the last of these values.
        attachment.files.id = MediaId(key_of(rows::encode(&(report, cx.key, cx.wall.0, attachment.files.id))));
    }
    let edited = posts::last_edit(cx.rows, post);
    let parties = [cx.user, post.author];
    let text = text.to_owned();
    Some(Evidence { report, parties, created, edited, text, reply_to, presentation, extension })
}

/// When the evidence of a report expires or has expired; `None` while the report is open.
pub fn expiry(rows: &dyn Rows, report: UserId) -> Option<Wall> {
    let mut expiry: Option<Wall> = None;
    for (at, value) in records::history(rows, operator_id(), Collection::ReportTriage, &RecordKey::Id(report)) {
        let at = dates::of(rows, at.hlc);
        if expiry.is_some_and(|expiry| expiry <= at) {
            break;
        }
        let resolved = value.get::<Triage>().and_then(|triage| triage.resolved);
        expiry = resolved.map(|_| expiry.unwrap_or(Wall(at.0.saturating_add(micros(limits::EVIDENCE_LIFETIME)))));
    }
    expiry
}

/// The evidence with this key, unless it has expired or its report has ended.
pub fn find(rows: &dyn Rows, key: &RecordKey, now: Wall) -> Option<Evidence> {
    // Both sides of a partition may have accepted the report. The earlier copy is what was reported.
    let evidence: Evidence = records::history(rows, operator_id(), Collection::Evidence, key).first()?.1.get()?;
    let has_parties = evidence.parties.iter().all(|user| moderation::keeps_reports(rows, *user));
    (has_parties && expiry(rows, evidence.report).is_none_or(|expiry| now < expiry)).then_some(evidence)
}
