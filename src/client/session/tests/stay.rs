//! A session whose server, W5, fails while it may have stored a write.

use super::*;

fn writing() -> Rig {
    let mut rig = Rig::served(|_| {});
    rig.call(1, post_body("a"));
    rig
}

fn dialed(out: &Outputs) -> Vec<ProcessId> {
    let process = |output: &Output| if let Output::Dial { process, .. } = output { Some(*process) } else { None };
    out.iter().filter_map(process).collect()
}

#[test]
fn a_write_waits_for_the_successor_on_its_host() {
    let departures: [fn(&mut Rig) -> Outputs; 3] = [
        |rig| rig.respond(2, 1, SessionToken::default(), refused(ErrorCode::NotServing)),
        |rig| rig.frame(2, ServerFrame::Serving { serving: false, epoch: Epoch(2) }),
        |rig| rig.input(Input::Disconnected { conn: ConnId(2), trouble: trouble("closed") }),
    ];
    for depart in departures {
        let mut rig = writing();
        assert_eq!(dialed(&depart(&mut rig)), []);
        assert_eq!(rig.frame(1, ServerFrame::Assigned(assignment(("W6", 2)))), [dial(3, "W6")]);
        rig.input(Input::Connected { conn: ConnId(3) });
        assert_eq!(rig.hello(3, "W6").last(), Some(&ask(3, 1, SessionToken::default(), post_body("a"))));
    }
}

#[test]
fn a_write_goes_to_another_host_if_no_successor_comes() {
    let mut rig = writing();
    rig.input(Input::Disconnected { conn: ConnId(2), trouble: trouble("closed") });
    let mut gone = assignment(("W5", 1));
    gone.hosts[0].ready = false;
    rig.respond(1, 2, SessionToken::default(), Ok(Response::Assigned(gone)));
    let has_left = (0..10).any(|_| dialed(&rig.due()).contains(&id("W8")));
    assert_eq!((has_left, rig.ms), (true, 300));
}

#[test]
fn a_host_without_another_process_is_left_at_once() {
    let mut rig = writing();
    let mut alone = assignment(("W5", 1));
    alone.hosts[0].processes.truncate(1);
    rig.frame(1, ServerFrame::Assigned(alone));
    assert_eq!(dialed(&rig.respond(2, 1, SessionToken::default(), refused(ErrorCode::NotServing))), [id("W8")]);
}

#[test]
fn a_host_that_is_not_ready_is_left_once_it_has_acknowledged_the_write() {
    let mut rig = writing();
    let mut behind = assignment(("W5", 1));
    behind.hosts[0].ready = false;
    assert_eq!(rig.frame(1, ServerFrame::Assigned(behind)), []);
    let out = rig.respond(2, 1, token("h3", 1), Ok(written("h3", 1, 2)));
    assert_eq!(out, [answer(1, written("h3", 1, 2)), dial(3, "W8")]);
}
