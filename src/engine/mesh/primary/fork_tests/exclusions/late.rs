//! Tests in which part of an exclusion tree reaches a host after the post that names it, or never. Streams must deliver
//! the post once its audience is known, without a gap (guarantee P8).

use super::*;
use crate::service::faults::lose_request;
use gaggle_base::error::ErrorCode;

impl Branch {
    fn lose(&mut self, user: UserId, request: &RequestId) {
        lose_request(&mut self.rows, &[request.as_str().as_bytes(), &[0], &user.0].concat());
    }

    fn lose_nodes(&mut self) {
        let mut nodes = Vec::new();
        records::each_write(&self.rows, operator_id(), Collection::Exclusions, &mut |_, row| nodes.push(row.cause));
        nodes.iter().for_each(|node| self.lose(operator_id(), &node.request));
    }

    /// The events of Bob's home stream after a cursor.
    fn events(&self, since: &VersionVector) -> Result<Vec<&'static str>, ErrorCode> {
        let user = UserId::of(&BOB);
        let kind = StreamKind::Home;
        let readers = Readers::Everybody;
        let stream = StreamSubscription { is_for_app: false, feed: FeedId(1), user, account: None, kind, readers };
        let step = advance_streams(&self.rows, since, &self.held(), &[stream]).0.pop();
        let events = step.map_or(Ok(Vec::new()), |step| step.events).map_err(|error| error.code)?;
        let name = |event: &StreamEvent| match event {
            StreamEvent::Post(post) if post.details.boosted_by.is_some() => "boost",
            StreamEvent::Post(_) => "post",
            StreamEvent::Edited(_) => "edit",
            StreamEvent::Deleted { .. } => "delete",
            StreamEvent::Gone { .. } | StreamEvent::Notification { .. } => "other",
        };
        Ok(events.iter().map(name).collect())
    }
}

fn edit(post: &PostId) -> Operation {
    Operation::edit(post.clone(), "edited".parse().unwrap())
}

#[test]
fn no_cursor_passes_a_post_that_an_unfinished_snapshot_hides() {
    let (mut ours, _) = fork_with_eve();
    let cursor = ours.held();
    let secret = ours.run(ANN, post(Visibility::Private, "secret"));
    let mut theirs = ours.clone();
    ours.begin("a");
    theirs.run(EVE, Operation::unfollow("ann"));
    theirs.run(ANN, edit(&secret));
    let bytes = theirs.chunk_with(&secret.request);
    ours.write(Write::Snapshot(Part { at: Vec::new(), bytes, next: Some(vec![1]), vector: theirs.held() }));
    assert_eq!(ours.events(&cursor), Err(ErrorCode::Behind));
    let page = PostsQuery { since: Some(cursor.clone()), ..PostsQuery::newest(Timeline::By("ann".into()), 5) };
    assert_eq!(ours.query(UserId::of(&BOB), Query::Posts(page)).unwrap_err().code, ErrorCode::Behind);
    assert_eq!(ours.events(&ours.held()), Ok(Vec::new()), "other streams continue");

    for finish in [Branch::finish_snapshot, Branch::copy_log] {
        let mut ours = ours.clone();
        finish(&mut ours, &theirs);
        assert_eq!(ours.events(&cursor), Ok(vec!["post", "edit"]));
    }
}

#[test]
fn a_stream_gets_a_repaired_post_whose_tree_arrives_through_the_log_or_a_snapshot() {
    let (mut ours, mut theirs) = fork_with_eve();
    let mut third = theirs.clone();
    third.begin("c");
    third.run(EVE, Operation::unfollow("ann"));
    third.run(ANN, post(Visibility::Private, "first"));
    theirs.copy_log(&third);
    let second = theirs.run(ANN, post(Visibility::Private, "second"));
    ours.run(BOB, post(Visibility::Public, "other branch"));
    ours.begin("a");
    ours.write(Write::Repair(theirs.chunk_with(&second.request)));
    assert!(ours.shows(ANN, &second) && !ours.shows(BOB, &second));
    let cursor = ours.held();
    for arrive in [Branch::finish_snapshot, Branch::copy_log] {
        let mut ours = ours.clone();
        arrive(&mut ours, &third);
        assert_eq!(ours.stream(&cursor), ["first", "second"]);
    }
}

#[test]
fn a_stream_gets_a_post_whose_tree_a_later_post_has_written_again() {
    let (mut ours, _) = fork_with_eve();
    ours.run(EVE, Operation::unfollow("ann"));
    let mut theirs = ours.clone();
    theirs.run(ANN, post(Visibility::Private, "first"));
    ours.pad_to(&theirs);
    theirs.run(ANN, post(Visibility::Private, "second"));
    ours.copy_log(&theirs);
    let cursor = ours.held();
    ours.begin("a");
    ours.run(ANN, post(Visibility::Private, "third"));
    ours.merge_tables(&theirs);
    assert_eq!(ours.stream(&cursor), ["third", "first", "second"]);
}

#[test]
fn a_stream_gets_the_edit_boost_or_delete_that_it_passed_without_a_tree() {
    type Then = fn(&mut Branch, &PostId);
    let cases: [(Then, &[&str]); 3] = [
        (|theirs, old| drop(theirs.run(ANN, edit(old))), &["post", "edit"]),
        (
            |theirs, _| {
                let new = theirs.run(ANN, post(Visibility::Private, "new"));
                theirs.wall.0 += micros(limits::BOOST_APART);
                let boost = Record { collection: Collection::Boost, key: RecordKey::Post(new), value: Value::On };
                theirs.run(ANN, Operation::Record(boost));
            },
            &["post", "boost"],
        ),
        (
            |theirs, _| {
                let new = theirs.run(ANN, post(Visibility::Private, "new"));
                theirs.run(ANN, Operation::delete(new));
            },
            &["delete"],
        ),
    ];
    for (then, expected) in cases {
        let (mut ours, _) = fork_with_eve();
        let old = ours.run(ANN, post(Visibility::Private, "old"));
        let mut theirs = ours.clone();
        theirs.run(EVE, Operation::unfollow("ann"));
        theirs.run(ANN, post(Visibility::Private, "writes the tree"));
        ours.pad_to(&theirs);
        let before = ours.held();
        then(&mut theirs, &old);
        ours.copy_log(&theirs);
        assert_eq!(ours.events(&before), Ok(Vec::new()));
        let cursor = ours.held();
        ours.begin("a");
        ours.merge_tables(&theirs);
        assert_eq!(ours.events(&cursor).unwrap(), [&["post"], expected].concat());
    }
}

#[test]
fn the_merge_of_a_partition_repeats_no_post() {
    let (mut ours, _) = fork_with_eve();
    ours.run(EVE, Operation::unfollow("ann"));
    let mut theirs = ours.clone();
    theirs.begin("c");
    theirs.run(ANN, post(Visibility::Private, "theirs"));
    theirs.run(ANN, lock());
    theirs.run(ANN, post(Visibility::Private, "locked"));
    ours.wall = theirs.wall;
    ours.run(ANN, post(Visibility::Private, "ours"));
    let cursor = ours.held();
    ours.copy_log(&theirs);
    assert_eq!(ours.stream(&cursor), ["theirs", "locked"]);
}

#[test]
fn a_recipient_does_not_wait_for_an_unfollow() {
    let (mut ours, mut theirs) = fork_with_eve();
    theirs.run(BOB, Operation::unfollow("ann"));
    ours.pad_to(&theirs);
    let [addressed, other] = ["@bob secret", "secret"].map(|text| theirs.run(ANN, post(Visibility::Private, text)));
    ours.copy_log(&theirs);
    assert!(!ours.shows(BOB, &other) && ours.shows(BOB, &addressed));
}

#[test]
fn a_lost_tree_is_rebuilt_from_the_exclusions_of_its_time() {
    let (mut store, _) = fork_with_eve();
    let former = Vec::from_iter((10..40).map(|number| PublicKey([number; 32])));
    former.iter().for_each(|key| store.add_follower(*key, &format!("user{}", key.0[0])));
    former.iter().for_each(|key| drop(store.run(*key, Operation::unfollow("ann"))));
    let block = |name, value| Operation::set_account(Collection::Block, name, value);
    store.run(ANN, block("user10", Value::On));
    let secret = store.run(ANN, post(Visibility::Private, "secret"));
    store.run(ANN, block("user10", Value::Off));
    store.run(ANN, block("eve", Value::On));
    store.run(ANN, lock());
    store.lose_nodes();
    assert!(store.shows(ANN, &secret) && !store.shows(BOB, &secret));
    let cursor = store.held();
    store.compact();
    assert!(store.shows(BOB, &secret) && former.iter().chain([&EVE]).all(|key| !store.shows(*key, &secret)));
    store.compact();
    assert_eq!(store.stream(&cursor), ["secret"]);
}

#[test]
fn a_tree_that_is_lost_with_one_of_its_exclusions_is_not_rebuilt() {
    let (mut store, _) = fork_with_eve();
    store.run(EVE, Operation::unfollow("ann"));
    let blocked = store.run(ANN, block());
    let posts = [(Visibility::Private, "secret"), (Visibility::Direct, "@bob secret")];
    let posts = posts.map(|(visibility, text)| store.run(ANN, post(visibility, text)));
    store.lose_nodes();
    store.lose(blocked.author, &blocked.request);
    let before = store.held();
    store.compact();
    assert_eq!(store.held(), before);
    assert!(posts.iter().all(|post| store.shows(ANN, post) && !store.shows(BOB, post)));
}
