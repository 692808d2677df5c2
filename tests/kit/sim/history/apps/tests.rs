//! Each rule of the checker, on a history that breaks it and on a similar one that does not.

use gaggle_base::id::{Origin, Seq, UserId};

use super::*;

const SECOND: u64 = 1_000_000;

fn entry(seq: u64) -> EntryId {
    EntryId { origin: Origin { host: "a".parse().unwrap(), incarnation: 1 }, seq: Seq(seq) }
}

/// The only attempt of a request at this second.
fn sent(id: &str, second: u64, host: usize) -> Sent {
    let id = id.parse().unwrap();
    let sent_at = second * SECOND;
    Sent {
        number: second,
        id,
        host,
        request: second,
        sent_at,
        not_after: sent_at + SECOND / 2,
        unread: None,
        is_abandoned: false,
        attempt: gaggle_protocol::model::requests::act::Attempt::First,
    }
}

/// An act of user 0 whose last attempt is acknowledged.
fn acknowledged(intent: Intent, attempts: Vec<Sent>) -> Act {
    let attempt = attempts.last().unwrap().clone();
    let ack = Ack { at: attempt.sent_at + 1, entry: Some(entry(attempt.number)), given_id: Some(Hlc(2)), attempt };
    Act {
        user: 0,
        intent,
        has_key: true,
        begun_at: attempts[0].sent_at,
        gateways: Vec::new(),
        attempts,
        ack: Some(ack),
    }
}

fn post_id(id: &str) -> PostId {
    PostId { author: UserId::NOBODY, request: id.parse().unwrap() }
}

fn post(attempts: Vec<Sent>) -> AppHistory {
    let intent = Intent::Post { text: "text".to_owned(), to: 1, is_direct: true };
    AppHistory { acts: vec![acknowledged(intent, attempts)], ..AppHistory::default() }
}

fn with_posts(posts: &[(&str, u64)]) -> FinalState {
    let post =
        |&(request, id)| FinalPost { text: "text".to_owned(), post: post_id(request), id: Hlc(id), first: Hlc(1) };
    FinalState { posts: posts.iter().map(post).collect(), ..FinalState::default() }
}

fn page(posts: &[&str]) -> Page {
    Page { at: 9 * SECOND, subjects: posts.iter().map(|id| Subject::Post(post_id(id))).collect(), ..Page::default() }
}

#[test]
fn an_earlier_act_wins_only_by_a_displaced_timestamp_a_wrong_clock_or_a_lost_disk() {
    let toggle = Toggle::Bookmark(post_id("p"));
    let passes = |change: fn(&mut AppHistory, &mut FinalState)| {
        let abandoned = Act { ack: None, ..acknowledged(Intent::Set(toggle.clone(), true), vec![sent("on", 1, 0)]) };
        let last = acknowledged(Intent::Set(toggle.clone(), false), vec![sent("off", 2, 1)]);
        let mut history = AppHistory { acts: vec![abandoned, last], ..AppHistory::default() };
        let mut state = FinalState { on: [(0, toggle.clone())].into(), ..FinalState::default() };
        change(&mut history, &mut state);
        history.on_end(&state).is_ok()
    };
    assert!(!passes(|_, _| {}));
    assert!(passes(|_, state| state.on.clear()));
    assert!(passes(|history, _| history.acts[0].attempts[0].not_after = 3 * SECOND));
    assert!(passes(|history, _| history.on_clock(SECOND, 0)));
    assert!(!passes(|history, _| history.on_clock(SECOND / 10, 0)));
    assert!(passes(|_, state| state.lost = [entry(2)].into()));
}

#[test]
fn a_post_with_a_key_exists_once_and_keeps_its_id() {
    let passes = |attempts: &[Sent], posts: &[(&str, u64)]| {
        let mut history = post(attempts.to_vec());
        history.on_page(1, page(&["p", "q"]), None).unwrap();
        history.on_end(&with_posts(posts)).is_ok()
    };
    let twice = [sent("p", 1, 0), sent("p", 2, 1)];
    assert!(passes(&twice, &[("p", 2)]));
    assert!(!passes(&twice, &[]));
    assert!(!passes(&twice, &[("p", 2), ("q", 3)]));
    assert!(!passes(&twice, &[("p", 1)]));
    assert!(passes(&[sent("p", 1, 0), sent("p", 2, 1), sent("p", 3, 0)], &[("p", 1)]), "two retries look alike");
}

#[test]
fn a_notification_is_missed_only_after_a_degraded_page() {
    let passes = |page: Page| {
        let mut history = post(vec![sent("p", 1, 0)]);
        history.on_page(1, page, None).unwrap();
        history.on_end(&with_posts(&[("p", 2)])).is_ok()
    };
    assert!(passes(page(&["p"])));
    assert!(!passes(page(&["q"])));
    assert!(passes(Page { is_degraded: true, ..page(&["q"]) }));
    assert!(!passes(Page { is_degraded: true, at: 0, ..page(&["q"]) }));
}

#[test]
fn a_notification_is_repeated_only_after_a_change_of_host() {
    for (hosts, passes) in [(vec![0], false), (vec![0, 1], true)] {
        let mut history = AppHistory::default();
        history.inboxes.entry(0).or_default().hosts.extend(hosts);
        history.on_page(0, page(&["p"]), None).unwrap();
        assert_eq!(history.on_page(0, page(&["p"]), None).is_ok(), passes);
    }
}
