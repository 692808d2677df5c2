//! Golden bytes of version 14: the times of an app's write, and the expiry of its key.

use std::time::Duration;

use super::{check, host, sample};
use crate::wire::client::{ClientFrame, Request, RequestBody};
use gaggle_base::error::Reason;
use gaggle_base::id::{EntryId, Origin, RequestId, Seq, SessionToken};
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::requests::act::{ActTerms, Predecessors};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::users::personal::PersonalQuery;

#[test]
fn version_14_has_its_golden_bytes() {
    let id: RequestId = "id".parse().unwrap();
    let body = RequestBody::Execute { id: id.clone(), op: Operation::follow("bob"), ack: None };
    let request = Request { number: 1, token: SessionToken::default(), key: None, body };
    let upto = EntryId { origin: Origin { host: host(), incarnation: 1 }, seq: Seq(2) };
    let terms = ActTerms {
        sent_at: Some(Wall(300)),
        acted_at: Some(Wall(200)),
        follows: Some(Predecessors { from: Hlc(5), upto }),
        key_lifetime: Some(Duration::from_secs(3_600)),
        ..ActTerms::default()
    };
    let samples = vec![
        sample("ClientFrame.Act", ClientFrame::Act(request, terms)),
        sample("Query.RequestDate", RequestBody::Query(Query::Personal(PersonalQuery::RequestDate(id)))),
        sample("Reason.LeaseExpired", super::untyped(Reason::LeaseExpired)),
        sample("Reason.Overtaken", super::untyped(Reason::Overtaken)),
    ];
    check("wire-14.txt", samples);
}

#[test]
fn bulk_actions_have_their_golden_bytes() {
    use gaggle_protocol::model::users::bulk::{BulkAction, BulkOrder, BulkUndo, Measure};
    use gaggle_protocol::model::{job, record, requests::command};

    let id = gaggle_base::id::UserId([7; 16]);
    let order = BulkOrder { measure: Measure::Silence, by: Some(id), text: "ads".into(), subject: Some(id) };
    let samples = vec![
        sample("BulkAction", record::Value::of(&BulkAction { order, total: 5 })),
        sample("BulkUndo", record::Value::of(&BulkUndo { by: Some(id) })),
        sample("Action.AdvanceBulk", record::Value::of(&command::Action::AdvanceBulk(id))),
        sample("Task.Bulk", record::Value::of(&job::Task::Bulk(id))),
        sample("Task.BlockDomain", record::Value::of(&job::Task::BlockDomain(id, "a.example".into(), Hlc(5)))),
    ];
    check("wire-14-bulk.txt", samples);
}

#[test]
fn stored_waves_have_their_golden_bytes() {
    use gaggle_protocol::model::record::Value;
    use gaggle_protocol::model::users::wave::{Member, SKETCH_BYTES, Sketch, Wave};

    let wave = Wave { id: Hlc(5), found: Wall(6), sketch: Sketch([9; SKETCH_BYTES]), is_remote: None };
    let members: Vec<Member> = vec![(Hlc(5), gaggle_base::id::UserId([7; 16]))];
    check("wire-14-waves.txt", vec![sample("Wave", Value::of(&wave)), sample("WavePart", Value::of(&members))]);
}
