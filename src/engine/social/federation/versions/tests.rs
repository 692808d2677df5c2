//! The versions of one remote post, at one host and at two that do not know that they are apart.

use crate::replica::trim::RetentionLimits;
use crate::service::Write;
use crate::service::testing::club::{ANN, merge, text};
use crate::service::testing::federation::{EVE, HOUR, NOW, connected, current, expire_all, size};
use crate::service::testing::host::{Host, user};
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Arrival, Received, RemoteDraft, remote_post_id};
use gaggle_protocol::model::posts::poll::Poll;
use gaggle_protocol::model::posts::post::{NewPost, PostId, Visibility};
use gaggle_protocol::model::record::{Value, key_of};
use gaggle_protocol::model::remote::{RemoteContent, RemoteMedia, RemoteState, RemoteTally};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{StreamKind, Timeline};
use gaggle_protocol::model::requests::response::StreamEvent;

/// A version of Eve's post on its way.
#[derive(Clone)]
struct Sent {
    draft: RemoteDraft,
    content: RemoteContent,
}

fn sent(arrival: Arrival, words: &str) -> Sent {
    let state = Some((RemoteState::default(), arrival));
    let mentions = vec![user(ANN)];
    Sent { draft: RemoteDraft { state, mentions, ..EVE.note("1", words) }, content: EVE.content("1", words) }
}

fn create(words: &str) -> Sent {
    sent(Arrival::Create, words)
}

fn update(activity: u8, words: &str) -> Sent {
    let mut update = sent(Arrival::Update, words);
    update.draft.post.update = Some(key_of([activity]));
    update
}

impl Sent {
    fn dated(mut self, second: u64) -> Self {
        self.draft.post.updated = Some(Wall(NOW + second * 1_000_000));
        self
    }

    fn with_poll(mut self, option: &str) -> Self {
        self.draft.poll = Some((Poll::new(&[option.into(), "no".into()], 600), None, RemoteTally::default()));
        self
    }

    fn with_file(mut self, path: &str) -> Self {
        self.content.media = vec![RemoteMedia { url: EVE.url(path), ..RemoteMedia::default() }];
        self
    }

    fn arrive(self, host: &mut Host) {
        host.store_with(EVE, self.draft, &self.content);
    }
}

fn post() -> PostId {
    remote_post_id(EVE.id(), &EVE.url("1"))
}

/// The texts of the post's versions. The post must show the last, and be marked as edited if there are several.
#[track_caller]
fn history(host: &Host) -> Vec<String> {
    let view = host.view(ANN, &post()).unwrap();
    let all = host.sees(ANN, Timeline::Versions(post()));
    assert_eq!((Some(&view.text), view.details.edited.is_some()), (all.last(), all.len() > 1));
    all
}

#[track_caller]
fn history_after(all: impl IntoIterator<Item = Sent>) -> Vec<String> {
    let mut host = connected();
    all.into_iter().for_each(|version| version.arrive(&mut host));
    history(&host)
}

/// Lets the versions arrive in this order, in each possible division between two hosts. Returns the merged hosts.
fn in_every_partition(all: &[Sent], visibility: Visibility) -> impl Iterator<Item = Host> {
    (0..1 << all.len()).map(move |sides: usize| {
        let first = connected();
        let mut hosts = [current("b", Some(&first)), first];
        for (index, mut version) in all.iter().cloned().enumerate() {
            hosts.iter_mut().for_each(|host| host.wall.0 += HOUR);
            version.draft.visibility = visibility;
            version.arrive(&mut hosts[(sides >> index) & 1]);
        }
        let [mut one, mut other] = hosts;
        merge(&mut one, &mut other);
        one
    })
}

#[test]
fn the_last_version_wins_whichever_hosts_get_the_versions() {
    let cases = [
        vec![create("a"), update(1, "last").dated(1)],
        vec![create("a"), create("last").dated(1)],
        vec![create("a"), sent(Arrival::Fetch, "last").dated(1)],
        vec![create("a").with_poll("yes"), update(1, "last").dated(1)],
        vec![update(2, "last").dated(2), create("a"), update(1, "b").dated(1)],
        vec![create("a"), update(1, "b").dated(1), update(1, "last").dated(1), update(1, "b").dated(1)],
        vec![create("a"), update(1, "b"), update(2, "c"), update(3, "last")],
        vec![create("a"), update(1, "b"), update(2, "last"), update(1, "b")],
    ];
    for (case, all) in cases.iter().enumerate() {
        for visibility in [Visibility::Public, Visibility::Private] {
            for (sides, host) in in_every_partition(all, visibility).enumerate() {
                let view = host.view(ANN, &post()).unwrap();
                assert_eq!((view.text.as_str(), view.details.poll), ("last", None), "case {case}, sides {sides:b}");
                assert_eq!(host.notifiers(ANN).len(), 2, "Eve's follow and one mention");
            }
        }
    }
}

#[test]
fn an_edit_that_two_hosts_get_is_one_version() {
    let all = [create("a"), sent(Arrival::Fetch, "b").dated(1), update(1, "b").dated(1)];
    in_every_partition(&all, Visibility::Public).for_each(|host| assert_eq!(history(&host), ["a", "b"]));
}

#[test]
fn a_post_that_arrives_edited_is_one_version_and_one_event() {
    for version in [create("a").dated(1), update(1, "a").dated(1), update(1, "a").with_poll("yes")] {
        let mut host = connected();
        let since = host.store_state().vector;
        let updated = version.draft.post.updated;
        version.arrive(&mut host);
        assert_eq!(history(&host), ["a"]);
        assert_eq!(host.view(ANN, &post()).unwrap().edited_at(), updated);
        let events = host.events(ANN, StreamKind::By(EVE.handle()), &since);
        assert!(matches!(events[..], [StreamEvent::Post(_)]), "{events:?}");
    }
}

#[test]
fn a_post_that_may_not_be_edited_here_can_arrive_edited() {
    let mut host = connected();
    let root = host.publish(ANN, NewPost::new(text("root")));
    let mut version = create("a").dated(1);
    version.draft.parent = Some(host.store(EVE, "reply", |draft| draft.parent = Some(root)));
    host.run(ANN, Operation::set_account(Collection::Block, EVE.handle(), Value::On));
    version.arrive(&mut host);
    assert!(host.lookup(&EVE.url("1")).is_some());
}

#[test]
fn only_a_new_activity_returns_to_an_earlier_text() {
    let all = [create("a"), update(1, "b"), update(2, "a"), update(1, "b"), update(3, "a"), update(4, "b")];
    assert_eq!(history_after(all[..5].to_vec()), ["a", "b", "a"]);
    assert_eq!(history_after(all), ["a", "b", "a", "b"]);
}

#[test]
fn the_retry_of_an_update_without_an_effect_undoes_no_edit() {
    let all = [create("a"), update(1, "a"), update(2, "a"), update(3, "b"), update(1, "a"), update(2, "a")];
    assert_eq!(history_after(all), ["a", "b"]);
}

#[test]
fn updates_without_an_effect_expire() {
    let [few, many] = [1, 200].map(|count| {
        let mut host = connected();
        create("a").arrive(&mut host);
        (0..count).for_each(|activity| update(activity, "a").arrive(&mut host));
        expire_all(&mut host);
        assert_eq!(history(&host), ["a"]);
        size(&host).0
    });
    assert_eq!(few, many);
}

#[test]
fn the_counts_of_a_poll_are_no_edit_even_if_they_are_late() {
    let all = [create("a"), update(1, "a"), update(3, "b"), update(2, "a")];
    assert_eq!(history_after(all.map(|version| version.with_poll("yes"))), ["a", "b"]);
}

#[test]
fn an_update_without_a_date_can_replace_a_file_or_an_option() {
    let first = || create("a").with_file("1.png?signature=1");
    assert_eq!(history_after([first(), update(1, "a").with_file("1.png?signature=2")]).len(), 1);
    assert_eq!(history_after([first(), update(1, "a").with_file("2.png")]).len(), 2);
    assert_eq!(history_after([create("a").with_poll("yes"), update(1, "a").with_poll("maybe")]).len(), 2);
}

#[test]
fn an_update_without_a_date_is_an_edit() {
    let mut host = connected();
    let old = |words| sent(Arrival::Update, words);
    let mut rendered_again = old("a");
    rendered_again.content.url = Some(EVE.url("page"));
    for version in [create("a"), rendered_again, old("b"), old("c"), old("b"), create("late")] {
        version.arrive(&mut host);
    }
    for version in [update(1, "d"), update(2, "dated").dated(1), update(3, "undated")] {
        version.arrive(&mut host);
    }
    assert_eq!(history(&host), ["a", "b", "c", "d", "dated"]);
}

#[test]
fn the_edit_of_an_unknown_post_is_ignored_if_it_cannot_be_listed_at_its_date() {
    let mut host = connected();
    host.publish(ANN, NewPost::new(text("removed")));
    host.wall.0 += 100 * HOUR;
    let since = Hlc::at(Wall(host.wall.0 - 50 * HOUR));
    host.write(Write::Trim(RetentionLimits { since, posts: None, rows_min: 1 }));
    let parent = host.store(EVE, "parent", |_| {});
    let now = host.wall.0;
    for (path, arrival, hours, parent, is_stored) in [
        ("within retention", Arrival::Update, 40, None, true),
        ("beyond retention", Arrival::Update, 200, None, false),
        ("before its parent", Arrival::Update, 40, Some(parent), false),
        ("looked up", Arrival::Fetch, 200, None, true),
    ] {
        let state = Some((RemoteState::default(), arrival));
        let draft = RemoteDraft { state, backdated: Some(Wall(now - hours * HOUR)), parent, ..EVE.note(path, path) };
        host.receive(EVE, Received::Post(Box::new(draft)));
        assert_eq!(host.lookup(&EVE.url(path)).is_some(), is_stored, "{path}");
    }
}
