//! The evidence in reports: copies of the reported posts, made in the transaction that files the report.
//!
//! Evidence expires once its report has stayed resolved for `EVIDENCE_LIFETIME`, and no appeal of the reported account is
//! pending. Reopening the report or appealing after that does not bring it back, because its files may have been collected.

use crate::replica::rows::{self, Rows};
use crate::social::context::Context;
use crate::social::dates;
use crate::social::moderation::{self, appeals};
use crate::social::tables::policy;
use crate::social::tables::posts::{self, PostRow};
use crate::social::tables::{records, remote};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::Hlc;
use gaggle_base::time::{Wall, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::media::files::MediaId;
use gaggle_protocol::model::posts::evidence::Evidence;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::remote::Body;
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
    // A post that cannot be copied must still be reportable.
    let is_storable = |record: &Record| record.since() <= cx.version && policy::check(record, operator_id()).is_ok();
    let record = |post| {
        let evidence = copy(cx, report, post)?;
        let forms = with_parts(cx.rows, &evidence).into_iter().chain([evidence]);
        let record =
            |evidence| Record { collection: Collection::Evidence, key: key(report, post), value: Value::of(&evidence) };
        forms.map(record).find(is_storable)
    };
    posts.iter().filter_map(record).collect()
}

/// The copy of a long remote post with all of its content. The parts that hold the rest end with the post.
fn with_parts(rows: &dyn Rows, evidence: &Evidence) -> Option<Evidence> {
    let mut whole = evidence.clone();
    let body = &mut whole.extension.federated.as_mut()?.remote.as_mut()?.body;
    *body = Body { head: remote::whole(rows, evidence.parties[1], body)?, parts: Vec::new() };
    Some(whole)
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

/// When the evidence of a report expires or has expired; `None` while the report is open, or an appeal needs it.
pub fn expiry(rows: &dyn Rows, report: UserId, reported: UserId) -> Option<Wall> {
    let mut expiry: Option<Wall> = None;
    for (at, value) in records::history(rows, operator_id(), Collection::ReportTriage, &RecordKey::Id(report)) {
        let at = dates::of(rows, at.hlc);
        if expiry.is_some_and(|expiry| expiry <= at) {
            break;
        }
        let resolved = value.get::<Triage>().and_then(|triage| triage.resolved);
        expiry = resolved.map(|_| expiry.unwrap_or(Wall(at.0.saturating_add(micros(limits::EVIDENCE_LIFETIME)))));
    }
    let is_appealed = |expiry| {
        moderation::check_not_deleted(rows, reported).is_ok() && appeals::is_pending_from_before(rows, reported, expiry)
    };
    expiry.filter(|expiry| !is_appealed(*expiry))
}

/// When a copy expires, or has ended with one of the accounts of its report.
pub(crate) fn end(rows: &dyn Rows, _: UserId, last: &Record, written: Hlc) -> Option<Wall> {
    let Evidence { report, parties, .. } = last.value.get()?;
    let has_parties = parties.iter().all(|user| moderation::keeps_reports(rows, *user));
    if has_parties { expiry(rows, report, parties[1]) } else { Some(dates::of(rows, written)) }
}

/// The evidence with this key, unless it has expired or its report has ended.
pub fn find(rows: &dyn Rows, key: &RecordKey, now: Wall) -> Option<Evidence> {
    // Both sides of a partition may have accepted the report. The earlier copy is what was reported.
    let evidence: Evidence = records::history(rows, operator_id(), Collection::Evidence, key).first()?.1.get()?;
    let has_parties = evidence.parties.iter().all(|user| moderation::keeps_reports(rows, *user));
    let expiry = expiry(rows, evidence.report, evidence.parties[1]);
    (has_parties && expiry.is_none_or(|expiry| now < expiry)).then_some(evidence)
}
