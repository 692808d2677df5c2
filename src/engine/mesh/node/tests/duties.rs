//! Tests with two connected nodes: which of them ends up with each duty, and that their exchanges terminate.

use std::collections::VecDeque;

use super::*;
use crate::mesh::testing::{config, pair, two_hosts};
use crate::wire::events::EventKind;
use crate::wire::health::{Alarm, GatewayReport, ProcessReport};
use crate::wire::heartbeat::{Heartbeat, Pulse};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::requests::query::Query;

/// More messages than this at one instant are taken for an endless loop.
const MESSAGES_MAX: usize = 200;

/// The nodes W1 and W2, with instant links and a store that only grants epochs.
struct TwoNodes {
    nodes: [Node; 2],
    /// The indexes of the running nodes. Inputs for any other are dropped.
    running: Vec<usize>,
    epoch: u64,
    ms: u64,
    /// What the recorded outages say.
    outages: Vec<String>,
}

impl TwoNodes {
    /// Two workers of one host.
    fn siblings() -> Self {
        Self::of(&pair())
    }

    fn of(topology: &Topology) -> Self {
        Self {
            nodes: ["W1", "W2"].map(|me| Node::new(config(topology.clone(), me), at(0))),
            running: vec![0, 1],
            epoch: 0,
            ms: 0,
            outages: Vec::new(),
        }
    }

    fn place(process: ProcessId) -> usize {
        usize::from(process == id("W2"))
    }

    /// Gives a node an input, and delivers messages until none are left.
    fn handle(&mut self, who: usize, input: Input) {
        let mut inputs = VecDeque::from([(who, input)]);
        let mut messages = 0;
        while let Some((who, input)) = inputs.pop_front() {
            messages += 1;
            assert!(messages < MESSAGES_MAX, "endless exchange: {input:?}");
            let mut out = Outputs::new();
            self.nodes[who].handle_input(at(self.ms), input, &mut out);
            inputs.extend(self.perform(who, out));
        }
    }

    /// Performs a node's outputs. Returns the inputs that follow from them.
    fn perform(&mut self, who: usize, out: Outputs) -> Vec<(usize, Input)> {
        let from = self.nodes[who].config.me;
        let host = self.nodes[who].host;
        let mut inputs = Vec::new();
        for output in out {
            if let Output::Send { to, message } = output {
                inputs.push((Self::place(to), Input::Peer { from, message }));
            } else if let Output::Heartbeat { to, heartbeat } = output {
                inputs.push((Self::place(to), Input::Heartbeat { from, heartbeat }));
            } else if let Output::Pulse { to, pulse } = output {
                inputs.push((Self::place(to), Input::Pulse { from, boot_id: 1, pulse }));
            } else if let Output::Record(event) = output {
                self.outages.extend((event.kind == EventKind::Outage).then_some(event.found));
            } else if output == Output::TakeEpoch {
                self.epoch += 1;
                let state = store_state(self.epoch, Some(Origin { host, incarnation: 1 }));
                inputs.push((who, Input::EpochTaken(Ok(state))));
            }
        }
        inputs.retain(|(who, _)| self.running.contains(who));
        inputs
    }

    /// Advances time for the `running` nodes. Any other is dead or stopped.
    fn run(&mut self, ms: u64, running: &[usize]) {
        self.running = running.to_vec();
        for _ in 0..ms / 10 {
            self.ms += 10;
            for who in running.iter().copied() {
                let mut out = Outputs::new();
                self.nodes[who].handle_timeout(at(self.ms), &mut out);
                for (who, input) in self.perform(who, out) {
                    self.handle(who, input);
                }
            }
        }
    }

    /// Reports the other node's state to this one, as the kernel would.
    fn show_sibling(&mut self, who: usize, life: Life) {
        let process = self.nodes[1 - who].config.me;
        self.handle(who, Input::Sibling { process, life, pid: 7 });
    }

    /// An operator drains a node.
    fn drain(&mut self, who: usize) {
        let from = self.nodes[who].config.me;
        self.handle(who, Input::Peer { from, message: PeerMessage::Drain });
    }

    /// The link from a node to the other comes up: both run.
    fn connect(&mut self, who: usize) {
        self.running = vec![0, 1];
        let peer = self.nodes[1 - who].config.me;
        let hello = PeerHello { versions: Versions::OURS, cluster: "test".into(), boot_id: 1 };
        self.handle(who, Input::PeerUp { peer, hello });
    }

    /// Starts and connects both nodes, and waits until the elections are over.
    fn settle(&mut self) {
        for who in [0, 1] {
            self.show_sibling(who, Life::Up);
            self.connect(who);
        }
        self.run(3_000, &[0, 1]);
    }

    /// Connects a client to W1 and sends a query.
    fn ask(&mut self, rank: Rank) {
        let client = ClientId(1);
        let addr = Ipv4Addr::LOCALHOST.into();
        self.handle(0, Input::ClientOpened { client, key: Some(PublicKey([1; 32])), rank, addr });
        let request = Request { number: 1, token: SessionToken::default(), key: None, body: RequestBody::PROBE };
        self.handle(0, Input::Client { client, request });
    }

    /// Which of the two have a duty.
    fn hold(&self, duty: Duty) -> [bool; 2] {
        [0, 1].map(|who| self.nodes[who].duties.leads(duty))
    }
}

#[test]
fn a_drained_process_keeps_its_duties_until_a_sibling_returns() {
    let mut two = TwoNodes::siblings();
    two.show_sibling(0, Life::Dead);
    two.run(1_000, &[0]);
    assert_eq!((two.hold(Duty::Serve)[0], two.hold(Duty::Relay)[0]), (true, true));
    two.drain(0);
    two.run(3_000, &[0]);
    assert_eq!((two.hold(Duty::Serve)[0], two.hold(Duty::Relay)[0]), (true, true), "it is the last resort");
    two.show_sibling(1, Life::Up);
    two.connect(1);
    two.show_sibling(0, Life::Up);
    two.connect(0);
    two.run(3_000, &[0, 1]);
    assert_eq!((two.hold(Duty::Serve), two.hold(Duty::Relay)), ([false, true], [false, true]));
}

#[test]
fn a_leaving_process_takes_no_duties_and_is_not_listed_as_drained() {
    let mut two = TwoNodes::siblings();
    two.settle();
    two.handle(1, Input::Terminate);
    let members = &two.nodes[0].members;
    assert_eq!((members.is_drained(id("W2")), members.drained()), (true, vec![]));
    two.drain(0);
    assert_eq!(two.nodes[0].members.drained(), [id("W1")]);
}

#[test]
fn drained_processes_take_a_duty_from_each_other_once_at_most() {
    let mut two = TwoNodes::siblings();
    two.settle();
    assert_eq!((two.hold(Duty::Serve), two.hold(Duty::Relay)), ([true, false], [false, true]));
    for who in [0, 1] {
        two.drain(who);
        two.run(3_000, &[0, 1]);
    }
    let serve = two.hold(Duty::Serve);
    let relay = two.hold(Duty::Relay);
    assert_eq!([serve, relay].map(|who| who.iter().filter(|has| **has).count()), [1, 1]);
    let epoch = two.epoch;
    two.run(10_000, &[0, 1]);
    assert_eq!((two.hold(Duty::Serve), two.hold(Duty::Relay), two.epoch), (serve, relay, epoch));
}

/// A sibling's link may be up before the kernel has reported its start.
#[test]
fn a_starting_sibling_takes_over_from_a_drained_primary() {
    let mut two = TwoNodes::siblings();
    two.show_sibling(0, Life::Dead);
    two.run(1_000, &[0]);
    two.show_sibling(1, Life::Up);
    two.connect(1);
    two.connect(0);
    two.drain(0);
    two.show_sibling(0, Life::Up);
    two.run(3_000, &[0, 1]);
    assert_eq!((two.hold(Duty::Serve), two.hold(Duty::Relay)), ([false, true], [false, true]));
}

/// W2 could serve and relay in its place, but only a master can direct.
#[test]
fn the_only_master_keeps_directing_after_a_drain() {
    let mut topology = pair();
    topology.hosts[0].processes[0].role = Role::Master;
    let mut two = TwoNodes::of(&topology);
    two.settle();
    assert_eq!(two.hold(Duty::Direct), [true, false]);
    two.drain(0);
    two.run(3_000, &[0, 1]);
    assert_eq!(two.hold(Duty::Direct), [true, false]);
    assert_eq!((two.hold(Duty::Serve), two.hold(Duty::Relay)), ([false, true], [false, true]));
}

/// If each took the other for dead until its first heartbeat, they would exchange claims forever.
#[test]
fn two_masters_that_both_direct_agree_before_their_first_heartbeats() {
    let mut topology = two_hosts();
    for host in &mut topology.hosts {
        host.processes[0].role = Role::Master;
    }
    let mut two = TwoNodes::of(&topology);
    for who in [0, 1] {
        two.run(1_000, &[who]);
    }
    assert_eq!(two.hold(Duty::Direct), [true, true], "they have not met");
    two.connect(1);
    assert_eq!(two.hold(Duty::Direct), [true, false]);
}

/// It must not mistake its own pause for a sibling's silence, and depose a healthy relay.
#[test]
fn a_resumed_process_does_not_suspect_its_siblings() {
    let mut two = TwoNodes::siblings();
    two.settle();
    assert_eq!(two.hold(Duty::Relay), [false, true]);
    two.run(2_000, &[1]);
    two.run(100, &[0]);
    assert_eq!(two.hold(Duty::Relay), [false, true]);
}

/// Other hosts take longer to detect this host's failure while they consider it quiet.
#[test]
fn all_processes_learn_of_the_first_session_at_once() {
    let mut two = TwoNodes::siblings();
    two.settle();
    assert_eq!(two.hold(Duty::Serve), [true, false]);
    two.run(600, &[0, 1]);
    assert!(two.nodes.iter().all(Node::is_quiet));
    two.ask(Rank::User);
    assert!(two.nodes[0].poll_timeout().is_some_and(|due| due <= at(two.ms).mono));
    two.run(10, &[0, 1]);
    assert!(!two.nodes.iter().any(Node::is_quiet));
}

/// Other hosts cannot replicate to this one until its new relay knows the primary.
#[test]
fn a_restarted_sibling_learns_of_the_primary_at_once() {
    let mut two = TwoNodes::siblings();
    two.settle();
    assert_eq!(two.hold(Duty::Serve), [true, false]);
    two.show_sibling(0, Life::Dead);
    two.nodes[1] = Node::new(config(pair(), "W2"), at(two.ms));
    two.show_sibling(1, Life::Up);
    two.connect(1);
    two.connect(0);
    assert_eq!(two.nodes[1].own_record(at(two.ms)).serving, Some(id("W1")));
}

/// Writes at the relay's host wait for their copies until it knows this host's primary.
#[test]
fn a_restarted_relay_gets_a_heartbeat_at_once() {
    let mut two = TwoNodes::of(&two_hosts());
    two.run(3_010, &[0, 1]);
    let is_due = |two: &TwoNodes| two.nodes[0].poll_timeout().is_some_and(|due| due <= at(two.ms).mono);
    assert!(two.nodes[0].is_quiet() && !is_due(&two));
    let mut out = Outputs::new();
    two.nodes[1].handle_timeout(at(two.ms + 1_250), &mut out);
    let mut heartbeats = out
        .into_iter()
        .filter_map(|output| if let Output::Heartbeat { heartbeat, .. } = output { Some(heartbeat) } else { None });
    let heartbeat = heartbeats.find(|heartbeat| heartbeat.number > 0).unwrap();
    two.handle(0, Input::Heartbeat { from: id("W2"), heartbeat: heartbeat.clone() });
    assert!(!is_due(&two));
    two.handle(0, Input::Heartbeat { from: id("W2"), heartbeat: Heartbeat { boot_id: 9, ..heartbeat } });
    assert!(is_due(&two));
    two.run(10, &[0, 1]);
    assert!(!is_due(&two));
    two.handle(0, Input::PeerDown { peer: id("W2") });
    assert!(is_due(&two));
}

#[test]
fn a_gateway_without_users_is_no_session() {
    let mut two = TwoNodes::siblings();
    two.settle();
    two.ask(Rank::Operator);
    two.run(1_000, &[0, 1]);
    assert!(two.nodes.iter().all(Node::is_quiet), "it has only read for itself");
    let request =
        Request { number: 2, token: SessionToken::default(), key: Some(PublicKey([2; 32])), body: RequestBody::PROBE };
    two.handle(0, Input::Client { client: ClientId(1), request });
    two.run(50_000, &[0, 1]);
    assert!(!two.nodes.iter().any(Node::is_quiet));
    two.run(11_000, &[0, 1]);
    assert!(two.nodes.iter().all(Node::is_quiet));
    // An open stream counts, although it sends no requests.
    let token = SessionToken::default();
    let since = VersionVector::new();
    let feed =
        Input::StreamOpened { client: ClientId(1), feed: FeedId(1), key: None, kind: StreamKind::Home, token, since };
    two.handle(0, feed);
    two.run(70_000, &[0, 1]);
    assert!(!two.nodes.iter().any(Node::is_quiet));
}

/// Otherwise the two would exchange claims until the kernel reports the sibling.
#[test]
fn a_siblings_claim_is_ignored_until_the_kernel_reports_it() {
    let mut node = one_of_two("W1");
    let mut out = Outputs::new();
    let message = PeerMessage::Coordinator { duty: Duty::Relay, epoch: Epoch::ZERO };
    let claim = || Input::Peer { from: id("W2"), message: message.clone() };
    node.handle_input(at(10), claim(), &mut out);
    let claims = |output: &Output| matches!(output, Output::Send { message: sent, .. } if *sent == message);
    assert_eq!((node.duties.leader(Duty::Relay), out.iter().any(claims)), (None, false));
    node.handle_input(at(20), Input::Sibling { process: id("W2"), life: Life::Up, pid: 2 }, &mut out);
    node.handle_input(at(30), claim(), &mut out);
    assert_eq!(node.duties.leader(Duty::Relay), Some(id("W2")));
}

#[test]
fn polling_the_clusters_records_keeps_a_host_quiet() {
    let mut two = TwoNodes::siblings();
    two.settle();
    let client = ClientId(1);
    let addr = Ipv4Addr::LOCALHOST.into();
    two.handle(0, Input::ClientOpened { client, key: Some(PublicKey([1; 32])), rank: Rank::Operator, addr });
    let body = RequestBody::Query(Query::ClusterRecords(Collection::AcmeAccount, None));
    two.handle(
        0,
        Input::Client { client, request: Request { number: 1, token: SessionToken::default(), key: None, body } },
    );
    two.run(1_000, &[0, 1]);
    assert!(two.nodes.iter().all(Node::is_quiet));
}

#[test]
fn a_report_spreads_at_once_is_repeated_and_ends_with_its_process() {
    let mut topology = pair();
    topology.hosts[0].processes[1].http = Some((Ipv4Addr::LOCALHOST, 7_080).into());
    let mut two = TwoNodes::of(&topology);
    two.settle();
    let report = |process, gateway, alarms| {
        Input::Reported(ProcessReport {
            gateway,
            alarms,
            gauges: vec![],
            floating_clients: vec![],
            ..ProcessReport::from_parts(id(process))
        })
    };
    let seen = |two: &mut TwoNodes| {
        let (status, health) = two.nodes[0].cluster_health(at(two.ms), Rank::Operator);
        let alarms =
            status.alarms.into_iter().filter(|alarm| alarm.contains("does not serve") || alarm.contains("token"));
        (health.gateways[0].problem.clone().map(|problem| problem.code), alarms.collect::<Vec<_>>())
    };
    let shared = || vec![Alarm::new("token_reused", "a token was used twice", "remove a host")];
    two.handle(0, report("W1", None, vec![]));
    assert_eq!(seen(&mut two).0.unwrap(), "unreported");

    two.handle(
        1,
        report("W2", Some(GatewayReport::closed(Alarm::new("busy", "the port is taken", "free it"))), vec![]),
    );
    assert_eq!(seen(&mut two).1, ["the gateway W2 of a does not serve: the port is taken: free it"]);

    two.handle(0, report("W1", None, shared()));
    two.handle(1, report("W2", Some(GatewayReport::default()), shared()));
    two.run(20_000, &[0, 1]);
    assert_eq!(seen(&mut two), (None, vec!["a token was used twice: remove a host".to_owned()]));

    two.running = vec![0];
    two.handle(0, report("W1", None, vec![]));
    two.show_sibling(0, Life::Dead);
    assert_eq!(seen(&mut two), (Some("down".to_owned()), vec![]), "the dead process has an alarm of its own");
}

/// The relays of two hosts. W1 has a client.
fn two_relays() -> TwoNodes {
    let mut two = TwoNodes::of(&two_hosts());
    two.connect(0);
    two.connect(1);
    two.run(3_000, &[0, 1]);
    two.ask(Rank::User);
    two.run(1_000, &[0, 1]);
    two
}

/// Time passes. Returns how many full heartbeats and how many pulses W1 has sent.
fn count_beats(two: &mut TwoNodes, ms: u64) -> (u128, u128) {
    let mut full = 0;
    let mut pulses = 0;
    for _ in 0..ms / 10 {
        two.ms += 10;
        let mut own = Outputs::new();
        let mut other = Outputs::new();
        two.nodes[0].handle_timeout(at(two.ms), &mut own);
        two.nodes[1].handle_timeout(at(two.ms), &mut other);
        full += own.iter().filter(|output| matches!(output, Output::Heartbeat { .. })).count() as u128;
        pulses += own.iter().filter(|output| matches!(output, Output::Pulse { .. })).count() as u128;
        for (who, input) in two.perform(0, own).into_iter().chain(two.perform(1, other)) {
            two.handle(who, input);
        }
    }
    (full, pulses)
}

#[test]
fn an_unchanged_record_is_sent_once_a_second_and_a_changed_one_at_the_next_beat() {
    let mut two = two_relays();
    let (full, pulses) = count_beats(&mut two, 2_000);
    assert_eq!(full, 2);
    assert!(full + pulses >= 2_000 / limits::RELAY_HEARTBEAT.as_millis(), "{pulses}");
    let host = two.nodes[0].host;
    let sessions = |two: &TwoNodes| two.nodes[1].members.view(host).unwrap().record.sessions;
    assert_eq!(sessions(&two), 1);
    two.handle(0, Input::ClientClosed { client: ClientId(1) });
    count_beats(&mut two, 50);
    assert_eq!(sessions(&two), 0);
}

#[test]
fn a_host_is_down_150_ms_after_its_last_pulse_and_up_with_the_next() {
    let mut two = two_relays();
    let host = two.nodes[0].host;
    let pulse = |number| Input::Pulse {
        from: id("W1"),
        boot_id: 1,
        pulse: Pulse { is_quiet: false, ..Pulse::from_parts(number) },
    };
    two.handle(1, pulse(1_000));
    let is_up = [140, 10].map(|ms| {
        two.run(ms, &[1]);
        two.nodes[1].members.is_up(host)
    });
    assert_eq!(is_up, [true, false]);
    two.handle(1, pulse(1_001));
    assert!(two.nodes[1].members.is_up(host));
}

#[test]
fn a_stall_in_the_first_seconds_is_no_outage_unless_it_lasts() {
    for (start_ms, stall_ms, outages) in [(0, 4_000, 0), (0, 9_000, 1), (8_000, 4_000, 1)] {
        let mut two = TwoNodes::of(&two_hosts());
        [0, 1].into_iter().for_each(|who| two.connect(who));
        two.run(3_000 + start_ms, &[0, 1]);
        two.run(stall_ms, &[0]);
        assert!(two.nodes[0].members.views().any(|view| !view.up));
        two.run(20_000, &[0, 1]);
        let recorded = two.outages.iter().filter(|found| found.starts_with("b is down")).count();
        assert_eq!(recorded, outages, "{:?}", two.outages);
    }
}
