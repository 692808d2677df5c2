//! Golden bytes of version 10: repair between replicas, and the numbers of its collections.

use super::v10_values::{dates, events, records};
use super::{check, host, sample, user, vector};
use crate::replica::fork::Missed;
use crate::replica::log::EntryBatch;
use crate::replica::payload::Carrier;
use crate::replica::repair::{Finding, RepairQuery, RepairRequest, Span, SpanHash};
use crate::wire::files::{FileRequest, FileResponse, Replica};
use crate::wire::peer::PeerMessage;
use crate::wire::repair::{Handover, RepairMessage};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::Task;
use gaggle_protocol::model::posts::exclusion::{Exclusion, ExclusionKind, ExclusionNode};
use gaggle_protocol::model::posts::post::{Change, Restriction};
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::query::Query;

fn exclusion_node() -> ExclusionNode {
    let kinds = [ExclusionKind::Unfollow, ExclusionKind::Block, ExclusionKind::Lock(gaggle_base::time::Hlc(5))];
    let exclusions = kinds.map(|kind| Exclusion { account: user(), kind, request: "r".parse().unwrap() }).to_vec();
    ExclusionNode { author: user(), exclusions, children: vec![None, Some(user())] }
}

#[test]
fn version_10_messages_have_their_golden_bytes() {
    let span = || Span { from: vec![1], to: vec![2] };
    let hashes = || vec![SpanHash { span: span(), hash: [3; 16] }];
    let (origin, seq) = vector().iter().next().unwrap();
    let batch = EntryBatch { origin, from: seq, entries: vec![vec![7]] };
    let carrier = Carrier { hlc: gaggle_base::time::Hlc(8), origin, seq, content: [9; 8], is_backdated: false };
    let read = |query| RepairRequest { id: 4, common: vector(), query };
    let request = |query| PeerMessage::Repair(RepairMessage::Request(read(query)));
    let response = |finding| PeerMessage::Repair(RepairMessage::Response(4, finding));
    let collections =
        [Collection::AppSlot, Collection::Cutoff, Collection::DependentCutoff, Collection::ClockCorrection];
    let samples = vec![
        sample("Repair.Summarize", request(RepairQuery::Summarize(span(), 5))),
        sample("Repair.Compare", request(RepairQuery::Compare(hashes()))),
        sample("Repair.Fetch", request(RepairQuery::Fetch(span()))),
        sample("Repair.FetchPermanent", request(RepairQuery::FetchPermanent(span()))),
        sample("Repair.Fingerprint", request(RepairQuery::Fingerprint(5))),
        sample("Repair.Verify", request(RepairQuery::Verify(hashes()))),
        sample("Repair.Handover", PeerMessage::Repair(RepairMessage::Handover(Handover::Rows(vec![6])))),
        sample("FileRequest.Handover", Value::of(&FileRequest::Handover(Handover::Entries(vec![batch])))),
        sample("FileRequest.Repair", Value::of(&FileRequest::Repair(read(RepairQuery::Fingerprint(5))))),
        sample("FileResponse.Finding", Value::of(&FileResponse::Finding(Finding::Unavailable))),
        sample("FileResponse.Forwarded", Value::of(&FileResponse::Forwarded)),
        sample(
            "RepairNotice",
            (Collection::RepairNotice, Missed { user: user(), request: "r".parse().unwrap(), carrier }),
        ),
        sample("Repair.Summary", response(Finding::Summary(hashes(), Some(span())))),
        sample("Repair.Differing", response(Finding::Differing(vec![span()]))),
        sample("Repair.Rows", response(Finding::Rows(vec![6], Some(span())))),
        sample("Repair.Unavailable", response(Finding::Unavailable)),
        sample("Repair.Hint", PeerMessage::Repair(RepairMessage::Hint(host()))),
        sample("FileRequest.Replica", Value::of(&FileRequest::Replica)),
        sample(
            "FileResponse.Replica",
            Value::of(&FileResponse::Replica(Replica { held: vector(), is_intact: true, is_unfilled: None })),
        ),
        sample("Task.SuspendTwin", Value::of(&Task::SuspendTwin(user()))),
        sample("Change.audience", Change { restriction: Some(Box::new(Restriction::NOBODY)), ..Change::default() }),
        sample("Change.exclusions", Change { exclusions: Some(user()), ..Change::default() }),
        sample("Audience.exclusions", Value::of(&Restriction { exclusions: Some(user()), ..Restriction::NOBODY })),
        sample("Exclusions", (Collection::Exclusions, Value::of(&exclusion_node()))),
        sample("Query.Calendar", Value::of(&Query::Calendar)),
        sample("Collections", collections),
    ];
    check("wire-10.txt", [samples, events(), records(), dates()].into_iter().flatten().collect());
}
