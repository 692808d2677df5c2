//! Scripted tests of a session. Most compare the whole list of outputs that each input causes.

mod chaos;
mod directors;
mod far;
mod feeds;
mod home;
mod opinion;
mod seen;
mod versions;

use std::net::SocketAddr;

use super::*;
use crate::options::Standby;
use gaggle_base::id::{Epoch, Origin, Seq, VersionVector};
use gaggle_base::time::Hlc;
use gaggle_base::topology::AckLevel;
use gaggle_protocol::model::requests::accepted::Accepted;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::StreamKind;
use gaggle_protocol::model::requests::response::{PostView, StreamEvent};
use gaggle_protocol::order::Timestamp;
use gaggle_protocol::wire::Versions;
use gaggle_protocol::wire::client::{AssignedHost, AssignedProcess, ClientFrame, Request, Written};

fn id(name: &str) -> ProcessId {
    name.parse().unwrap()
}

fn host(name: &str) -> HostId {
    name.parse().unwrap()
}

fn addr(port: u16) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], port))
}

/// Each process's name, host and port. M1 is the director.
const PROCESSES: [(&str, &str, u16); 4] = [("M1", "h1", 1), ("W5", "h3", 5), ("W6", "h3", 6), ("W8", "h4", 8)];

fn address_of(process: &str) -> SocketAddr {
    addr(PROCESSES.iter().find(|(name, _, _)| *name == process).unwrap().2)
}

fn assigned_host(name: &str, serving: &str, epoch: u64) -> AssignedHost {
    let of_host = PROCESSES.iter().filter(|(_, of, _)| *of == name);
    AssignedHost {
        host: host(name),
        serving: Some(id(serving)),
        epoch: Epoch(epoch),
        ready: true,
        processes: of_host.map(|(process, _, port)| AssignedProcess { id: id(process), addr: addr(*port) }).collect(),
    }
}

fn assignment(h3: (&str, u64)) -> Assignment {
    let hosts = vec![assigned_host("h3", h3.0, h3.1), assigned_host("h4", "W8", 1)];
    Assignment { director: Some(id("M1")), hosts }
}

fn origin(name: &str) -> Origin {
    Origin { host: host(name), incarnation: 1 }
}

fn entry(name: &str, seq: u64) -> EntryId {
    EntryId { origin: origin(name), seq: Seq(seq) }
}

fn token(name: &str, seq: u64) -> SessionToken {
    SessionToken { vector: vector(name, seq), hlc: Hlc(seq) }
}

fn vector(name: &str, seq: u64) -> VersionVector {
    [(origin(name), Seq(seq))].into_iter().collect()
}

fn post_body(request: &str) -> RequestBody {
    let op = Operation::post("hello".parse().unwrap());
    RequestBody::Execute { id: request.parse().unwrap(), op, ack: None }
}

fn written(name: &str, seq: u64, copies: u32) -> Response {
    let user = gaggle_base::id::UserId([0; 16]);
    let accepted = Accepted { entry: entry(name, seq), hlc: Hlc(seq), user, name: "ann".into() };
    Response::Written(Written { accepted, copies, ack: AckLevel::Peer, host: host(name) })
}

fn shown(name: &str, seq: u64, request: &str) -> PostView {
    PostView {
        id: request.parse().unwrap(),
        author: "bob".into(),
        timestamp: Timestamp { hlc: Hlc(seq), origin: origin(name) },
        seq: Seq(seq),
        text: "x".into(),
        cursor: vector(name, seq),
        details: Default::default(),
    }
}

/// A session and the time, in milliseconds.
struct Rig {
    session: Session,
    ms: u64,
}

impl Rig {
    fn new(change: impl FnOnce(&mut SessionConfig)) -> Self {
        let mut config = SessionConfig {
            servers: PROCESSES.iter().map(|(name, _, port)| (id(name), addr(*port))).collect(),
            director: None,
            via: None,
            near: None,
            token: SessionToken::default(),
            standby: Standby::None,
            standby_after: Duration::ZERO,
            login: Login::User,
        };
        change(&mut config);
        Self { session: Session::new(config), ms: 0 }
    }

    fn now(&self) -> Now {
        Now { mono: Instant::from_micros(self.ms * 1_000), ..Now::default() }
    }

    fn input(&mut self, input: Input) -> Outputs {
        let mut out = Vec::new();
        self.session.handle_input(self.now(), input, &mut out);
        self.session.check_invariants();
        out
    }

    /// Advances the time to the next timeout, and handles it.
    fn due(&mut self) -> Outputs {
        let at = self.session.poll_timeout().expect("nothing is due");
        self.ms = self.ms.max(at.as_micros().div_ceil(1_000));
        let mut out = Vec::new();
        self.session.handle_timeout(self.now(), &mut out);
        self.session.check_invariants();
        out
    }

    fn frame(&mut self, conn: u64, frame: ServerFrame) -> Outputs {
        self.input(Input::Frame { conn: ConnId(conn), frame })
    }

    fn hello(&mut self, conn: u64, process: &str) -> Outputs {
        let of = PROCESSES.iter().find(|(name, _, _)| *name == process).unwrap().1;
        let versions = Versions::OURS;
        let hello = ServerFrame::Hello { versions, process: id(process), host: host(of) };
        self.frame(conn, hello)
    }

    fn respond(&mut self, conn: u64, number: u64, token: SessionToken, result: Result<Response, Refusal>) -> Outputs {
        self.frame(conn, ServerFrame::Response { number, token, result })
    }

    fn call(&mut self, call: u64, body: RequestBody) -> Outputs {
        let deadline = Instant::from_micros((self.ms + 5_000) * 1_000);
        self.input(Input::Call { call: CallId(call), ask: body.into(), deadline })
    }

    /// A session whose director is M1 (connection 1) and whose server is W5 (connection 2).
    fn served(change: impl FnOnce(&mut SessionConfig)) -> Self {
        let mut rig = Self::new(change);
        assert_eq!(rig.input(Input::Start), [dial(1, "M1")]);
        let connected = rig.input(Input::Connected { conn: ConnId(1) });
        assert_eq!(connected, [hello(1), ask(1, 1, SessionToken::default(), RequestBody::Assign)]);
        assert_eq!(rig.hello(1, "M1"), []);
        let assigned = Ok(Response::Assigned(assignment(("W5", 1))));
        assert_eq!(rig.respond(1, 1, SessionToken::default(), assigned), [dial(2, "W5")]);
        assert_eq!(rig.input(Input::Connected { conn: ConnId(2) }), [hello(2)]);
        rig.hello(2, "W5");
        assert_eq!(rig.session.served_by(), Some((host("h3"), id("W5"))));
        rig
    }
}

fn dial(conn: u64, process: &str) -> Output {
    Output::Dial { conn: ConnId(conn), process: id(process), addr: address_of(process) }
}

fn close(conn: u64) -> Output {
    Output::Close { conn: ConnId(conn) }
}

fn hello(conn: u64) -> Output {
    Output::Send { conn: ConnId(conn), frame: ClientFrame::Hello { versions: Versions::OURS } }
}

fn ask(conn: u64, number: u64, token: SessionToken, body: RequestBody) -> Output {
    Output::Send { conn: ConnId(conn), frame: ClientFrame::Request(Request { number, token, key: None, body }) }
}

fn answer(call: u64, response: Response) -> Output {
    Output::Answer { call: CallId(call), result: Ok(response) }
}

fn refused(code: ErrorCode) -> Result<Response, Refusal> {
    Err(Refusal::new(code, "no"))
}

fn trouble(why: &str) -> Trouble {
    Trouble { kind: TroubleKind::Network, why: why.into() }
}

fn follow(conn: u64, feed: u64, stream: u64, token: SessionToken, since: VersionVector) -> Output {
    let frame = ClientFrame::Subscribe { key: None, kind: StreamKind::Home, token, since };
    Output::OpenFeed { conn: ConnId(conn), feed: FeedKey(feed), stream: StreamId(stream), frame }
}

fn items(posts: Vec<PostView>, cursor: VersionVector) -> FeedFrame {
    let token = SessionToken { vector: cursor.clone(), hlc: Hlc::ZERO };
    FeedFrame::Events { events: news(posts), cursor, token }
}

fn news(posts: Vec<PostView>) -> Vec<StreamEvent> {
    posts.into_iter().map(StreamEvent::Post).collect()
}

fn want(feed: FeedKey, since: VersionVector) -> Input {
    Input::FeedWant {
        feed,
        list: gaggle_protocol::wire::client::StreamRequest { key: None, kind: StreamKind::Home },
        since,
    }
}

#[test]
fn a_call_is_answered_by_the_assigned_server() {
    let mut rig = Rig::served(|config| config.token = token("h3", 1));
    assert_eq!(rig.call(1, post_body("a")), [ask(2, 1, token("h3", 1), post_body("a"))]);
    assert_eq!(rig.respond(2, 1, token("h3", 7), Ok(written("h3", 7, 2))), [answer(1, written("h3", 7, 2))]);
    assert_eq!(rig.session.token(), &token("h3", 7));
    assert_eq!(rig.call(2, RequestBody::PROBE), [ask(2, 2, token("h3", 7), RequestBody::PROBE)]);
    assert_eq!(rig.session.director(), Some(id("M1")));
}

#[test]
fn calls_made_before_there_is_a_server_wait_for_it() {
    let mut rig = Rig::new(|_| {});
    rig.input(Input::Start);
    assert_eq!(rig.call(1, post_body("a")), []);
    rig.input(Input::Connected { conn: ConnId(1) });
    rig.hello(1, "M1");
    assert_eq!(rig.call(2, RequestBody::Assign), []);
    let assigned = Response::Assigned(assignment(("W5", 1)));
    let out = rig.respond(1, 1, SessionToken::default(), Ok(assigned.clone()));
    assert_eq!(out, [answer(2, assigned), dial(2, "W5")]);
    rig.input(Input::Connected { conn: ConnId(2) });
    assert_eq!(rig.hello(2, "W5"), [ask(2, 1, SessionToken::default(), post_body("a"))]);
}

#[test]
fn a_call_goes_to_a_server_whose_key_becomes_known_while_it_waits() {
    let known = |names: &[&str]| names.iter().map(|name| (id(name), address_of(name))).collect();
    let mut rig = Rig::new(|config| config.servers = known(&["M1"]));
    rig.input(Input::Start);
    rig.input(Input::Connected { conn: ConnId(1) });
    rig.hello(1, "M1");
    assert_eq!(rig.call(1, post_body("a")), []);
    let assigned = Response::Assigned(assignment(("W5", 1)));
    assert_eq!(rig.respond(1, 1, SessionToken::default(), Ok(assigned)), []);
    assert_eq!(rig.input(Input::Servers { servers: known(&["M1", "W5"]) }), [dial(2, "W5")]);
    rig.input(Input::Connected { conn: ConnId(2) });
    assert_eq!(rig.hello(2, "W5"), [ask(2, 1, SessionToken::default(), post_body("a"))]);
}

#[test]
fn a_silent_server_is_probed_and_then_left_once_another_has_answered() {
    let mut rig = Rig::served(|_| {});
    rig.call(1, post_body("a"));
    assert_eq!(rig.due(), [ask(2, 2, SessionToken::default(), RequestBody::PROBE)]);
    assert_eq!(rig.ms, 150);
    // The server is now suspect. The session asks the director again, and dials the next host in parallel.
    let out = rig.due();
    assert_eq!(rig.ms, 300);
    let assign = ask(1, 2, SessionToken::default(), RequestBody::Assign);
    assert_eq!(out, [Output::Notice(Notice::Reconnecting), assign, dial(3, "W8")]);
    assert_eq!(rig.input(Input::Connected { conn: ConnId(3) }), [hello(3)]);
    let moved = Output::Notice(Notice::Moved { host: host("h4"), process: id("W8") });
    assert_eq!(rig.hello(3, "W8"), [moved, close(2), ask(3, 1, SessionToken::default(), post_body("a"))]);
    assert_eq!(rig.respond(3, 1, token("h4", 1), Ok(written("h4", 1, 2))), [answer(1, written("h4", 1, 2))]);
}

#[test]
fn a_server_that_only_waits_is_kept() {
    let mut rig = Rig::served(|_| {});
    rig.call(1, post_body("a"));
    rig.due();
    assert_eq!(rig.respond(2, 2, SessionToken::default(), refused(ErrorCode::NotRegistered)), []);
    assert_eq!(rig.due(), [ask(2, 3, SessionToken::default(), RequestBody::PROBE)]);
    assert_eq!(rig.ms, 300);
    assert_eq!(rig.respond(2, 1, SessionToken::default(), Ok(written("h3", 1, 1))), [answer(1, written("h3", 1, 1))]);
}

#[test]
fn pending_calls_move_at_once_to_a_standby_that_becomes_primary() {
    let mut rig = Rig::new(|config| config.standby = Standby::Next);
    rig.input(Input::Start);
    rig.input(Input::Connected { conn: ConnId(1) });
    rig.hello(1, "M1");
    rig.respond(1, 1, SessionToken::default(), Ok(Response::Assigned(assignment(("W5", 1)))));
    rig.input(Input::Connected { conn: ConnId(2) });
    assert_eq!(rig.hello(2, "W5"), [dial(3, "W6")]);
    rig.input(Input::Connected { conn: ConnId(3) });
    assert_eq!(rig.hello(3, "W6"), []);
    rig.call(1, post_body("a"));
    rig.call(2, post_body("b"));
    // An old epoch is not believed.
    assert_eq!(rig.frame(3, ServerFrame::Serving { serving: true, epoch: Epoch(0) }), []);
    let out = rig.frame(3, ServerFrame::Serving { serving: true, epoch: Epoch(2) });
    let moved = Output::Notice(Notice::Moved { host: host("h3"), process: id("W6") });
    let again =
        [ask(3, 1, SessionToken::default(), post_body("a")), ask(3, 2, SessionToken::default(), post_body("b"))];
    // W5 is next in line now.
    assert_eq!(out, [vec![moved, close(2), dial(4, "W5")], again.to_vec()].concat());
}

/// A host that has lost its disk restarts its epochs.
#[test]
fn a_lower_epoch_is_accepted_once_the_known_primary_has_failed() {
    let servers: Vec<_> = PROCESSES.iter().map(|(name, _, port)| (id(name), addr(*port))).collect();
    for failure in ["it is silent", "it does not serve"] {
        let mut cluster = Cluster::new(&servers, None);
        cluster.adopt(assignment(("W5", 20)));
        cluster.adopt(assignment(("W6", 1)));
        assert_eq!(cluster.primary_of(host("h3")), Some(id("W5")), "an older epoch is ignored");
        if failure == "it is silent" {
            cluster.avoid(Instant::from_micros(0), id("W5"));
        } else {
            cluster.on_not_serving(host("h3"), id("W5"), Epoch(1));
        }
        cluster.adopt(assignment(("W6", 1)));
        assert_eq!(cluster.primary_of(host("h3")), Some(id("W6")), "{failure}");
    }
}

#[test]
fn a_standby_is_dialed_when_the_server_has_been_good_for_a_while() {
    let mut rig = Rig::served(|config| {
        config.standby = Standby::Next;
        config.standby_after = Duration::from_millis(250);
    });
    rig.ms += 249;
    let mut out = Vec::new();
    rig.session.handle_timeout(rig.now(), &mut out);
    assert_eq!(out, []);
    assert_eq!(rig.due(), [dial(3, "W6")]);
    assert_eq!(rig.ms, 250);
}

#[test]
fn the_session_follows_a_pushed_assignment() {
    let mut rig = Rig::served(|_| {});
    rig.call(1, post_body("a"));
    assert_eq!(rig.frame(1, ServerFrame::Assigned(assignment(("W6", 2)))), [dial(3, "W6")]);
    // An assignment with an older epoch changes nothing.
    assert_eq!(rig.frame(1, ServerFrame::Assigned(assignment(("W5", 1)))), []);
    rig.input(Input::Connected { conn: ConnId(3) });
    let moved = Output::Notice(Notice::Moved { host: host("h3"), process: id("W6") });
    assert_eq!(rig.hello(3, "W6"), [moved, close(2), ask(3, 1, SessionToken::default(), post_body("a"))]);
}

/// An assignment from a director that cannot reach h3, so that only h4 serves.
fn cut_off() -> Assignment {
    let mut view = assignment(("W5", 1));
    view.hosts[0].serving = None;
    view.hosts[0].ready = false;
    view
}

#[test]
fn a_responsive_server_is_kept_although_the_director_reports_it_down() {
    let mut rig = Rig::served(|_| {});
    assert_eq!(rig.frame(1, ServerFrame::Assigned(cut_off())), []);
    assert_eq!(rig.call(1, post_body("a")), [ask(2, 1, SessionToken::default(), post_body("a"))]);
    // The session does leave a host that the director reaches and reports as not ready.
    let mut behind = assignment(("W5", 1));
    behind.hosts[0].ready = false;
    assert_eq!(rig.frame(1, ServerFrame::Assigned(behind)), [dial(3, "W8")]);
}

#[test]
fn a_server_that_the_director_does_not_reach_is_left_as_soon_as_it_is_probed() {
    let mut rig = Rig::served(|_| {});
    rig.call(1, post_body("a"));
    rig.frame(1, ServerFrame::Assigned(cut_off()));
    let out = rig.due();
    assert_eq!((rig.ms, out.contains(&dial(3, "W8"))), (150, true), "{out:?}");
}

#[test]
fn a_disconnected_server_is_replaced_by_one_that_the_director_reaches() {
    let mut rig = Rig::served(|_| {});
    rig.call(1, post_body("a"));
    rig.frame(1, ServerFrame::Assigned(cut_off()));
    let gone = rig.input(Input::Disconnected { conn: ConnId(2), trouble: trouble("lost") });
    assert!(gone.contains(&dial(3, "W8")), "{gone:?}");
}

#[test]
fn not_serving_causes_a_failover_without_an_error() {
    let mut rig = Rig::served(|_| {});
    rig.call(1, post_body("a"));
    let out = rig.respond(2, 1, SessionToken::default(), refused(ErrorCode::NotServing));
    assert_eq!(out, [ask(1, 2, SessionToken::default(), RequestBody::Assign), dial(3, "W8")]);
}

#[test]
fn a_busy_server_is_asked_again_after_a_pause() {
    let mut rig = Rig::served(|_| {});
    rig.call(1, post_body("a"));
    assert_eq!(rig.respond(2, 1, SessionToken::default(), refused(ErrorCode::Busy)), []);
    assert_eq!(rig.due(), [ask(2, 2, SessionToken::default(), post_body("a"))]);
    assert_eq!(rig.ms, 10);
}

#[test]
fn a_final_error_is_returned_to_the_caller() {
    let mut rig = Rig::served(|_| {});
    rig.call(1, post_body("a"));
    let refusal = Refusal::new(ErrorCode::IdReused, "no");
    let out = rig.respond(2, 1, SessionToken::default(), Err(refusal.clone()));
    assert_eq!(out, [Output::Answer { call: CallId(1), result: Err(ClientError::Refused(refusal)) }]);
}

#[test]
fn a_full_disk_fails_a_call_only_when_all_hosts_are_full() {
    let mut rig = Rig::served(|_| {});
    rig.call(1, post_body("a"));
    assert_eq!(rig.respond(2, 1, SessionToken::default(), refused(ErrorCode::DiskFull)), [dial(3, "W8")]);
    rig.input(Input::Connected { conn: ConnId(3) });
    rig.hello(3, "W8");
    let refusal = Refusal::new(ErrorCode::DiskFull, "no");
    let out = rig.respond(3, 1, SessionToken::default(), Err(refusal.clone()));
    assert_eq!(out, [Output::Answer { call: CallId(1), result: Err(ClientError::Refused(refusal)) }]);
}

/// A host with a full disk rejects a write without checking whether an earlier attempt was stored.
#[test]
fn a_full_disk_leaves_the_outcome_of_an_earlier_attempt_unknown() {
    let mut rig = Rig::served(|config| config.via = Some(host("h3")));
    rig.call(1, post_body("a"));
    rig.input(Input::Disconnected { conn: ConnId(2), trouble: trouble("reset") });
    rig.respond(1, 2, SessionToken::default(), Ok(Response::Assigned(assignment(("W6", 2)))));
    rig.input(Input::Connected { conn: ConnId(3) });
    assert!(rig.hello(3, "W6").contains(&ask(3, 1, SessionToken::default(), post_body("a"))));
    let out = rig.respond(3, 1, SessionToken::default(), refused(ErrorCode::DiskFull));
    let unknown = ClientError::OutcomeUnknown { id: "a".parse().unwrap(), why: "no".to_owned() };
    assert_eq!(out, [Output::Answer { call: CallId(1), result: Err(unknown) }]);
}

#[test]
fn a_timed_out_write_has_an_unknown_outcome_only_if_it_was_sent() {
    let mut rig = Rig::served(|config| config.via = Some(host("h3")));
    rig.call(1, post_body("a"));
    let gone = Input::Disconnected { conn: ConnId(2), trouble: trouble("reset") };
    let out = rig.input(gone);
    assert_eq!(out, [Output::Notice(Notice::Reconnecting), ask(1, 2, SessionToken::default(), RequestBody::Assign)]);
    rig.call(2, post_body("b"));
    rig.ms = 5_000;
    let mut out = Vec::new();
    rig.session.handle_timeout(rig.now(), &mut out);
    let answers: Vec<_> = out.into_iter().filter(|output| matches!(output, Output::Answer { .. })).collect();
    let why = "W5: reset".to_owned();
    let unknown = ClientError::OutcomeUnknown { id: "a".parse().unwrap(), why: why.clone() };
    let none = ClientError::Unreachable { why };
    let answer = |call, error| Output::Answer { call: CallId(call), result: Err(error) };
    assert_eq!(answers, [answer(1, unknown), answer(2, none)]);
}

/// This happens when all processes start together, and each is deposed by the next.
#[test]
fn deposed_candidates_do_not_block_the_next_primary() {
    let names = ["A", "B", "C", "D"];
    let mut rig = Rig::served(|_| {});
    let servers = names.into_iter().chain(["M1", "W5"]).map(|name| (id(name), addr(1))).collect();
    rig.input(Input::Servers { servers });
    rig.input(Input::Disconnected { conn: ConnId(2), trouble: trouble("reset") });
    let mut out = Vec::new();
    for (name, epoch) in names.into_iter().zip(2..) {
        let assignment = Assignment { director: Some(id("M1")), hosts: vec![assigned_host("h3", name, epoch)] };
        out.extend(rig.frame(1, ServerFrame::Assigned(assignment)));
    }
    for (name, conn) in names[..3].iter().zip(3..) {
        rig.input(Input::Connected { conn: ConnId(conn) });
        out.extend(
            rig.frame(conn, ServerFrame::Hello { versions: Versions::OURS, process: id(name), host: host("h3") }),
        );
    }
    let dialed =
        out.iter().filter_map(|output| if let Output::Dial { process, .. } = output { Some(*process) } else { None });
    assert_eq!(dialed.collect::<Vec<_>>(), names.map(id));
}

#[test]
fn a_host_that_is_slow_to_answer_is_not_said_to_be_down() {
    let mut rig = Rig::served(|_| {});
    rig.call(1, RequestBody::PROBE);
    rig.ms = 5_000;
    let mut out = Vec::new();
    rig.session.handle_timeout(rig.now(), &mut out);
    let slow = ClientError::Unreachable { why: "a host has the request, and may need more time".to_owned() };
    assert!(out.contains(&Output::Answer { call: CallId(1), result: Err(slow) }), "{out:?}");
}

#[test]
fn missing_entries_are_reported_once_and_lost_writes_are_repeated() {
    let mut rig = Rig::served(|config| config.via = Some(host("h3")));
    rig.call(1, post_body("a"));
    rig.respond(2, 1, token("h3", 7), Ok(written("h3", 7, 1)));
    rig.call(2, RequestBody::PROBE);
    let gaps = vec![(entry("h3", 6), entry("h3", 7))];
    let out = rig.respond(2, 2, token("h3", 5), Ok(Response::Missing { gaps: gaps.clone() }));
    let RequestBody::Execute { id, op, .. } = post_body("a") else { unreachable!() };
    let again = RequestBody::Execute { id, op, ack: Some(AckLevel::Peer) };
    let notice = Output::Notice(Notice::Missing { gaps: gaps.clone() });
    let part = SessionToken { hlc: Hlc(7), ..token("h3", 5) };
    assert_eq!(out, [ask(2, 3, part.clone(), again), notice, ask(2, 4, part.clone(), RequestBody::PROBE)]);
    // Later sessions do not look for it again.
    assert_eq!(rig.session.token().vector, part.vector);
    rig.respond(2, 3, token("h4", 1), Ok(written("h4", 1, 2)));
    assert_eq!(rig.session.token().vector.get(origin("h4")), Seq(1));
    // The gap is not reported again, and the write, which now has two copies, is not repeated again.
    let out = rig.respond(2, 4, part.clone(), Ok(Response::Missing { gaps }));
    let part = rig.session.token().clone();
    assert_eq!((part.vector.get(origin("h3")), part.vector.get(origin("h4"))), (Seq(5), Seq(1)));
    assert_eq!(out, [ask(2, 5, part, RequestBody::PROBE)]);
}

#[test]
fn other_hosts_are_tried_before_entries_are_reported_missing() {
    let mut rig = Rig::served(|config| config.token = token("h3", 7));
    rig.call(1, RequestBody::PROBE);
    let gaps = vec![(entry("h3", 6), entry("h3", 7))];
    let missing = || Ok(Response::Missing { gaps: gaps.clone() });
    assert_eq!(rig.respond(2, 1, token("h3", 5), missing()), [dial(3, "W8")]);
    rig.input(Input::Connected { conn: ConnId(3) });
    assert!(rig.hello(3, "W8").contains(&ask(3, 1, token("h3", 7), RequestBody::PROBE)), "with the full token");
    let out = rig.respond(3, 1, token("h3", 4), missing());
    assert!(out.contains(&Output::Notice(Notice::Missing { gaps })), "no other is left: {out:?}");
}

#[test]
fn a_distant_host_gets_time_to_connect_when_the_near_one_lacks_entries() {
    let mut rig = Rig::served(|config| config.token = token("h3", 7));
    rig.call(1, RequestBody::PROBE);
    let gaps = vec![(entry("h3", 6), entry("h3", 7))];
    assert_eq!(rig.respond(2, 1, token("h3", 5), Ok(Response::Missing { gaps })), [dial(3, "W8")]);
    // The handshake and `Hello` take two round trips of over 300 ms each.
    while rig.session.poll_timeout().is_some_and(|at| at.as_micros() < 700_000) {
        let out = rig.due();
        let asks_near = |one: &Output| {
            let Output::Send { conn: ConnId(2), frame: ClientFrame::Request(request) } = one else { return false };
            !request.token.vector.is_empty()
        };
        assert!(!out.iter().any(|one| asks_near(one) || *one == close(3)), "{out:?}");
    }
    rig.ms = 700;
    rig.input(Input::Connected { conn: ConnId(3) });
    let out = rig.hello(3, "W8");
    assert!(out.contains(&ask(3, 2, token("h3", 7), RequestBody::PROBE)), "{out:?}");
}

#[test]
fn an_anonymous_session_asks_any_process_and_drains_the_named_one() {
    let mut rig = Rig::new(|config| config.login = Login::Anonymous);
    rig.input(Input::Start);
    rig.input(Input::Connected { conn: ConnId(1) });
    rig.hello(1, "M1");
    assert_eq!(rig.respond(1, 1, SessionToken::default(), Ok(Response::Assigned(assignment(("W5", 1))))), []);
    assert_eq!(rig.call(1, RequestBody::Status), [ask(1, 2, SessionToken::default(), RequestBody::Status)]);
    let drain = RequestBody::Drain { process: id("W8") };
    assert_eq!(rig.call(2, drain.clone()), [dial(2, "W8")]);
    rig.input(Input::Connected { conn: ConnId(2) });
    assert_eq!(rig.hello(2, "W8"), [ask(2, 1, SessionToken::default(), drain)]);
    let out = rig.respond(2, 1, SessionToken::default(), Ok(Response::Draining));
    assert_eq!(out, [answer(2, Response::Draining), close(2)]);
    let refusal = Refusal::new(ErrorCode::NotLoggedIn, "this client has no identity");
    let refused = Output::Answer { call: CallId(3), result: Err(ClientError::Refused(refusal)) };
    assert_eq!(rig.call(3, post_body("a")), [refused]);
}

#[test]
fn a_chosen_host_is_asked_for_the_status_though_nothing_else_needs_a_connection_to_it() {
    let mut rig = Rig::new(|config| (config.login, config.via) = (Login::Anonymous, Some(host("h4"))));
    rig.input(Input::Start);
    rig.input(Input::Connected { conn: ConnId(1) });
    rig.hello(1, "M1");
    rig.respond(1, 1, SessionToken::default(), Ok(Response::Assigned(assignment(("W5", 1)))));
    assert_eq!(rig.call(1, RequestBody::Status), [dial(2, "W8")]);
    // A failed connection is retried after a pause.
    assert_eq!(rig.input(Input::ConnectFailed { conn: ConnId(2), trouble: trouble("gone") }), []);
    assert_eq!((rig.due(), rig.ms), (vec![dial(3, "W8")], 25));
    assert_eq!(rig.input(Input::Connected { conn: ConnId(3) }), [hello(3)]);
    assert_eq!(rig.hello(3, "W8"), [ask(3, 1, SessionToken::default(), RequestBody::Status)]);
}
