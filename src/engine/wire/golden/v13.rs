//! Golden bytes of version 13: the acts of apps, and the records of late notifications.

use super::{check, host, process, sample};
use crate::wire::client::{ClientFrame, Request, RequestBody, Response};
use crate::wire::health::ProcessReport;
use crate::wire::peer::PeerMessage;
use gaggle_base::id::{Origin, RequestId, Seq, SessionToken, UserId};
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::act::{ActTerms, Attempt};
use gaggle_protocol::model::requests::command::{Action, Command};
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::inbox::{InboxCheckpoint, InboxState};
use gaggle_protocol::model::users::personal::PersonalQuery;

#[test]
fn version_13_has_its_golden_bytes() {
    let id: RequestId = "id".parse().unwrap();
    let body =
        RequestBody::Perform { id: id.clone(), command: Command::from(Action::CheckpointInbox(Hlc(5))), ack: None };
    let request = Request { number: 1, token: SessionToken::default(), key: None, body };
    let terms =
        ActTerms { not_after: Some(Wall(400)), is_keyed: true, attempt: Attempt::Resend, ..ActTerms::default() };
    let query = |query| RequestBody::Query(Query::Personal(query));
    let held = [(Origin { host: host(), incarnation: 1 }, Seq(2))].into_iter().collect();
    let state = InboxState { newest: Hlc(1), needs_checkpoint: true, stable: Hlc(2), cleared: Hlc(3) };
    let collections = [
        Collection::PostAttempt,
        Collection::InboxCheckpoint,
        Collection::LateNotification,
        Collection::LateConversation,
    ];
    check(
        "wire-13.txt",
        vec![
            sample("ClientFrame.Act", ClientFrame::Act(request, terms)),
            sample("Query.Inbox", query(PersonalQuery::Inbox(Hlc(5)))),
            sample("Query.HasRequest", query(PersonalQuery::HasRequest(id.clone()))),
            sample("Query.DeletedBy", query(PersonalQuery::DeletedBy(id))),
            sample("Query.IsRevoked", query(PersonalQuery::IsRevoked(UserId([7; 16])))),
            sample("Query.InboxPage", query(PersonalQuery::InboxPage(Some(Hlc(5)), 40, None))),
            sample("Value.InboxState", Value::of(&state)),
            sample("Value.InboxCheckpoint", Value::of(&InboxCheckpoint { upto: Hlc(9), held, stable: Hlc(4) })),
            sample("Value.Attempt", Value::of(&Attempt::Recovery)),
            sample("Collections", collections),
        ],
    );
}

#[test]
fn a_report_with_its_version_and_ipv6_address_has_its_golden_bytes() {
    let version = Some("0.1.0+a".to_owned());
    let ipv6 = "2001:db8::1".parse().ok();
    let report = ProcessReport { version, ipv6, ..ProcessReport::from_parts(process()) };
    check("wire-13-reports.txt", vec![sample("ProcessReports", PeerMessage::ProcessReports(vec![report]))]);
}

#[test]
fn the_first_page_of_an_inbox_has_its_golden_bytes() {
    let mut page = QueryResponse::new_notifications(Vec::new(), Default::default(), None);
    if let QueryResponse::Notifications { inbox, .. } = &mut page {
        *inbox = Some(InboxState { newest: Hlc(1), ..InboxState::default() });
    }
    check("wire-13-inbox.txt", vec![sample("Response.InboxPage", Response::Queried(page))]);
}
