//! The recorded requests of the earlier protocol, through the translation at the edge.

use super::{recorded, token, unhex, user};
use crate::wire::client::{ClientFrame, FeedFrame, Request, RequestBody, Response, ServerFrame};
use crate::wire::previous::{self, Translator};
use gaggle_base::convert;
use gaggle_base::error::{ErrorCode, Reason, Refusal};
use gaggle_base::id::PublicKey;
use gaggle_base::time::Hlc;
use gaggle_base::topology::AckLevel;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{ListPart, Query};
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::account::Device;

fn bytes(name: &str) -> Vec<u8> {
    let lines = recorded("wire-1.txt");
    unhex(lines.lines().find_map(|line| line.strip_prefix(&format!("{name} "))).unwrap())
}

fn upgraded(translator: &mut Translator, frame: &[u8]) -> RequestBody {
    let Ok(ClientFrame::Request(mut request)) = ClientFrame::decode(frame) else { panic!("not a request") };
    translator.upgrade(&mut request);
    request.body
}

/// The frame of a request with the bytes of a query.
fn asking(query: &[u8]) -> Vec<u8> {
    let probe = ClientFrame::Request(Request { number: 300, token: token(), key: None, body: previous::PROBE });
    let mut frame = convert::encode(&probe);
    frame.pop();
    [&frame, query].concat()
}

#[test]
fn what_the_last_release_sends_becomes_a_current_request() {
    let write = |op, ack| RequestBody::Execute { id: "r1".parse().unwrap(), op, ack };
    for (name, expected) in [
        ("Write.Register", write(Operation::register("Ann".parse().unwrap()), None)),
        ("Write.Join", write(Operation::follow("bob"), Some(AckLevel::Host))),
        ("Write.Leave", write(Operation::unfollow("bob"), Some(AckLevel::Peer))),
        // It has no visibility, and so gets its account's default.
        ("Write.Post", write(Operation::post("hé".parse().unwrap()), Some(AckLevel::All))),
        ("WhoAmI", RequestBody::PROBE),
        ("List", RequestBody::Query(Query::Names { part: ListPart::JoinedBy, after: "ann".into() })),
        ("Write.Revision", RequestBody::Unsupported),
        ("Import", RequestBody::Unsupported),
        ("Timeline", RequestBody::Unsupported),
    ] {
        assert_eq!(upgraded(&mut Translator::default(), &bytes(&format!("client Request.{name}"))), expected, "{name}");
    }

    for (query, expected) in [
        (bytes("question Devices"), RequestBody::Query(Query::Devices)),
        (bytes("question FollowedTags"), RequestBody::Query(Query::FollowedTags)),
        (vec![bytes("question Profiles")[0], 0], RequestBody::Query(Query::Profiles(Vec::new()))),
        (bytes("question Profiles"), RequestBody::Unsupported),
        (bytes("question Totals"), RequestBody::Unsupported),
    ] {
        assert_eq!(upgraded(&mut Translator::default(), &asking(&query)), expected);
    }
}

#[test]
fn only_a_translated_query_gets_the_earlier_response() {
    let who = QueryResponse::WhoAmI { name: "ann".into(), registered: "Ann".parse().unwrap(), key: PublicKey([8; 32]) };
    let names = QueryResponse::Names { names: vec!["ann".into()], next: Some("b".into()) };
    let devices = QueryResponse::Devices(vec![Device { key: user(), added: Hlc(500), name: "phone".into() }]);
    for (name, response) in [("WhoAmI", who), ("Names", names), ("Devices", devices)] {
        let current = ServerFrame::Response { number: 300, token: token(), result: Ok(Response::Queried(response)) };
        let mut translator = Translator::default();
        upgraded(&mut translator, &bytes("client Request.WhoAmI"));

        let [mut first, mut second] = [current.clone(), current.clone()];
        translator.downgrade(&mut first);
        translator.downgrade(&mut second);
        assert_eq!(convert::encode(&first), bytes(&format!("server Response.Answer.{name}")));
        assert_eq!(second, current);
    }
}

#[test]
fn a_reason_crosses_to_and_from_the_last_release_in_its_words() {
    let rejected = |error| ServerFrame::Response { number: 1, token: token(), result: Err(error) };
    for reason in Reason::ALL.iter().copied() {
        let plain = Refusal::new(reason.code(), reason.text());
        let mut frame = rejected(reason.into());
        Translator::default().downgrade(&mut frame);
        assert_eq!(frame, rejected(plain.clone()));
        previous::add_reason(&mut frame);
        assert_eq!(frame, rejected(reason.into()));

        let mut ended = FeedFrame::Ended(reason.into());
        Translator::downgrade_feed(&mut ended);
        assert_eq!(ended, FeedFrame::Ended(plain));

        let quoting = rejected(Refusal::new(ErrorCode::BadRequest, format!("unknown file {}", reason.text())));
        let mut received = quoting.clone();
        previous::add_reason(&mut received);
        assert_eq!(received, quoting);
    }
}
