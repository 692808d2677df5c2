//! The events that each kind of stream delivers: posts, edits, deletes and notifications.

use gaggle_protocol::model::posts::post::NewPost;
use proptest::prelude::*;

use crate::replica::rows::Limited;
use crate::service::testing::host::{Host, origin, user};
use crate::service::testing::public_site::{advance_by, home, three_users};
use crate::service::{Write, WriteOutcome};
use crate::social::timelines::streams::{StreamSubscription, advance_streams};
use gaggle_base::id::{FeedId, Seq, VersionVector};
use gaggle_base::limits;
use gaggle_base::topology::Readers;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::{PostId, Presentation};
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::StreamKind;
use gaggle_protocol::model::requests::response::StreamEvent;

/// One stream of each kind. Ann is user 1, Bob 2 and Carl 3.
fn feeds() -> Vec<StreamSubscription> {
    let lists = [
        (1, StreamKind::Home),
        (3, StreamKind::Notifications),
        (1, StreamKind::Public),
        (1, StreamKind::By("carl".into())),
        (2, StreamKind::Hashtag("News".into())),
        (3, StreamKind::Marked(Collection::Bookmark)),
        (2, StreamKind::Home),
    ];
    let of = |((who, list), feed)| StreamSubscription {
        feed: FeedId(feed),
        user: user(who),
        account: None,
        is_for_app: false,
        kind: list,
        readers: Readers::Everybody,
    };
    lists.into_iter().zip(0..).map(of).collect()
}

/// Summarises an event for comparison.
fn summary(item: &StreamEvent) -> String {
    match item {
        StreamEvent::Post(post) => post.text.clone(),
        StreamEvent::Edited(post) => format!("edited: {}", post.text),
        StreamEvent::Deleted { post, .. } => format!("deleted {}", post.request),
        StreamEvent::Gone { .. } => "boost undone".to_owned(),
        StreamEvent::Notification { notification, .. } => {
            format!("{:?} by {}", notification.kind, notification.by).to_lowercase()
        }
    }
}

/// Returns the events that each stream delivers after a cursor, in steps of at most `entries_max` entries.
fn delivered(host: &Host, from: &VersionVector, entries_max: usize) -> Vec<Vec<String>> {
    let feeds = feeds();
    let shown = host.store_state().vector;
    let mut from = from.clone();
    let mut delivered = vec![Vec::new(); feeds.len()];
    while !from.covers(&shown) {
        let (steps, reached) = advance_by(entries_max, usize::MAX, &host.rows, &from, &shown, &feeds);
        for step in steps {
            let index = usize::try_from(step.feed.0).unwrap();
            delivered[index].extend(step.events.unwrap().iter().map(summary));
        }
        assert!(reached.covers(&from) && reached != from, "the cursor advances");
        from = reached;
    }
    delivered
}

#[test]
fn each_stream_delivers_the_events_of_its_timeline() {
    let mut host = three_users();
    let from = host.store_state().vector;
    let news = host.say(2, "#news for @carl", None);
    let reply = host.say(3, "thanks", Some(&news));
    host.set(3, Collection::Bookmark, &news, Value::On);
    host.set(2, Collection::Boost, &reply, Value::On);
    host.ask(1, Operation::follow("carl"));
    host.ask(2, Operation::edit(news.clone(), "#news for all".parse().unwrap()));
    host.ask(3, Operation::delete(reply.clone()));
    let edited = "edited: #news for all";
    let deleted = format!("deleted {}", reply.request);
    let text = "#news for all";
    let deleted = deleted.as_str();
    // The reply was deleted before the streams advanced, so they deliver only its delete.
    let expected: [&[&str]; 7] = [
        &[text, edited, deleted, "boost undone"],
        &["mention by bob", "follow by ann", edited, deleted],
        &[text, edited, deleted],
        &[deleted],
        &[text, edited, deleted],
        &[text, edited, deleted],
        &[text, edited, deleted, "boost undone"],
    ];
    assert_eq!(delivered(&host, &from, limits::FEED_ENTRIES_MAX), expected);
}

#[test]
fn only_the_last_event_of_an_entry_advances_the_cursor() {
    let mut host = three_users();
    let own = host.say(1, "hello", None);
    let from = host.store_state().vector;
    host.say(2, "hi", Some(&own));
    let shown = host.store_state().vector;
    let (steps, _) = advance_streams(&host.rows, &from, &shown, &[home(1, 1)]);
    let items = steps[0].events.as_ref().unwrap();
    let cursors: Vec<_> = items.iter().map(StreamEvent::cursor).collect();
    assert_eq!(items.iter().map(summary).collect::<Vec<_>>(), ["hi", "reply by bob"]);
    assert_eq!(cursors, [&from, &shown]);
}

#[test]
fn a_delivered_post_includes_the_marks_of_its_reader() {
    let mut host = three_users();
    let post = host.say(2, "hello @ann", None);
    host.set(1, Collection::Like, &post, Value::On);
    assert_eq!(host.notified_posts(1)[0].details.marks, [Collection::Like]);
    let from = host.store_state().vector;
    host.ask(2, Operation::edit(post, "hello, @ann".parse().unwrap()));
    let (steps, _) = advance_streams(&host.rows, &from, &host.store_state().vector, &[home(1, 1)]);
    let [StreamEvent::Edited(edited)] = &steps[0].events.as_ref().unwrap()[..] else { panic!("{steps:?}") };
    assert_eq!(edited.details.marks, [Collection::Like]);
}

#[test]
fn an_undone_boost_is_reported_to_the_streams_that_had_it() {
    let mut host = three_users();
    let post = host.say(3, "hello", None);
    let made = host.ask(2, Operation::set_post(Collection::Boost, post.clone(), Value::On)).hlc;
    let from = host.store_state().vector;
    host.set(2, Collection::Boost, &post, Value::Off);
    for cut in [false, true] {
        if cut {
            host.write(Write::Truncate(host.store_state().vector));
        }
        let feeds = [home(1, 1), home(3, 3)];
        let (steps, cursor) = advance_streams(&host.rows, &from, &host.store_state().vector, &feeds);
        let [step] = &steps[..] else { panic!("{steps:?}") };
        assert_eq!(
            (step.feed, &step.events.as_ref().unwrap()[..]),
            (FeedId(1), &[StreamEvent::Gone { created: made, cursor }][..]),
            "cut: {cut}"
        );
    }
}

#[test]
fn an_edit_is_delivered_to_streams_that_had_a_boost_of_the_post() {
    let mut host = three_users();
    let post = host.say(3, "of a stranger", None);
    let reply = host.say(3, "to a stranger", Some(&post));
    let boosted = [post, reply];
    boosted.iter().for_each(|post| host.set(2, Collection::Boost, post, Value::On));
    let edit = |host: &mut Host, text: &str| {
        let from = host.store_state().vector;
        for post in &boosted {
            host.ask(3, Operation::edit(post.clone(), text.parse().unwrap()));
        }
        delivered(host, &from, limits::FEED_ENTRIES_MAX)[0].len()
    };
    let before = edit(&mut host, "once");
    host.ask(1, Operation::set_account(Collection::Mute, "carl", Value::On));
    assert_eq!([before, edit(&mut host, "twice")], [2, 0]);
}

#[test]
fn an_authors_boost_of_a_new_post_is_not_delivered() {
    let mut host = three_users();
    let from = host.store_state().vector;
    let post = host.say(2, "hello", None);
    host.set(2, Collection::Boost, &post, Value::On);
    assert_eq!(delivered(&host, &from, limits::FEED_ENTRIES_MAX)[0], ["hello"]);
}

#[test]
fn posts_with_a_hashtag_are_delivered_only_while_it_is_followed() {
    let mut host = three_users();
    host.say(3, "before #news", None);
    let from = host.store_state().vector;
    host.follow_tag(1, Value::On);
    host.say(3, "#News of a stranger", None);
    host.say(2, "#news of one who is joined", None);
    let presentation = Some(Box::new(Presentation { unlisted: true, ..Presentation::default() }));
    host.ask(
        3,
        Operation::Post(NewPost { reply_to: None, presentation, ..NewPost::new("quiet #news".parse().unwrap()) }),
    );
    let expected = ["#News of a stranger", "#news of one who is joined"];
    for cut in [false, true] {
        if cut {
            host.write(Write::Truncate(host.store_state().vector));
        }
        assert_eq!(delivered(&host, &from, limits::FEED_ENTRIES_MAX)[0], expected, "cut: {cut}");
    }
    host.follow_tag(1, Value::Off);
    let from = host.store_state().vector;
    host.say(3, "after #news", None);
    assert_eq!(delivered(&host, &from, limits::FEED_ENTRIES_MAX)[0], [""; 0]);
}

#[test]
fn a_stream_applies_a_block_and_its_end_with_and_without_the_log() {
    let mut host = three_users();
    let from = host.store_state().vector;
    for (value, text) in [(Value::Off, "before"), (Value::On, "meanwhile"), (Value::Off, "after")] {
        drop(host.try_ask(2, &format!("block-{text}"), Operation::set_account(Collection::Block, "ann", value)));
        drop(host.try_ask(1, &format!("follow-{text}"), Operation::follow("bob")));
        host.say(2, text, None);
    }
    let logged = delivered(&host, &from, limits::FEED_ENTRIES_MAX);
    host.write(Write::Truncate(host.store_state().vector));
    assert_eq!(logged[0], ["before", "after"]);
    assert_eq!(delivered(&host, &from, limits::FEED_ENTRIES_MAX), logged);
}

/// A user who has unfollowed the author, or saw the post through a boost that was undone, may still have it on screen.
#[test]
fn a_delete_reaches_every_stream_that_may_have_had_the_post() {
    let mut host = three_users();
    let post = host.say(2, "hello", None);
    host.leave(1, "bob");
    let from = host.store_state().vector;
    let made = crate::social::tables::posts::request(&host.rows, &post).unwrap().entries[0].hlc;
    let first = host.ask(2, Operation::delete(post.clone()));
    assert_eq!(
        (host.ask(2, Operation::delete(post.clone())).entry, &*first.name),
        (first.entry, post.request.as_str())
    );
    for cut in [false, true] {
        if cut {
            host.write(Write::Truncate(host.store_state().vector));
        }
        let (steps, cursor) = advance_streams(&host.rows, &from, &host.store_state().vector, &[home(1, 1)]);
        assert_eq!(
            steps[0].events,
            Ok(vec![StreamEvent::Deleted { post: post.clone(), created: made, cursor }]),
            "cut: {cut}"
        );
    }
}

/// Without a limit, hundreds of deletes or removed boosts for each of thousands of streams would take gigabytes.
#[test]
fn one_step_emits_a_bounded_number_of_events_across_all_streams() {
    let mut host = three_users();
    let feeds: Vec<StreamSubscription> = (0..limits::FEEDS_ITEMS_MAX as u64 / 10).map(|feed| home(feed, 1)).collect();
    let posts = ["boosted", "another"].map(|text| host.say(3, text, None));
    for who in 10..25 {
        let name = format!("fan{who}");
        host.register(who, &name);
        host.join(1, &name);
        host.set(who, Collection::Boost, &posts[0], Value::On);
    }
    let from = host.store_state().vector;
    for post in posts {
        host.ask(3, Operation::delete(post));
    }
    let delivered = |from: &VersionVector| {
        let (steps, reached) = advance_streams(&host.rows, from, &host.store_state().vector, &feeds);
        (steps.into_iter().map(|step| step.events.unwrap().len()).sum::<usize>(), reached)
    };
    let (items, reached) = delivered(&from);
    assert_eq!(items, feeds.len() + limits::FEEDS_ITEMS_MAX, "a delete, and ten of the boosts");
    assert_eq!(delivered(&reached).0, feeds.len(), "the other delete");
}

/// A random action: one of two hosts, one of three users, the kind of action, and the post that it refers to.
type UserAction = (u8, u8, u8, prop::sample::Index);

fn act(hosts: &mut [Host; 2], posts: &mut Vec<PostId>, at: usize, (host, who, action, about): &UserAction) {
    let other = who % 3 + 1;
    let name = ["ann", "bob", "carl"][usize::from(other - 1)];
    let about = (!posts.is_empty()).then(|| about.get(posts).clone());
    let post = |text: String, reply_to| {
        Operation::Post(NewPost { reply_to, presentation: None, ..NewPost::new(text.parse().unwrap()) })
    };
    let set = |setting, value| about.clone().map(|post| Operation::set_post(setting, post, value));
    let op = match action {
        0 => Some(post(format!("{at} #news"), None)),
        1 => Some(post(format!("{at} for @{name}"), None)),
        2 => Some(post(format!("{at} answers"), about.clone())),
        3 => Some(Operation::follow(name)),
        4 => Some(Operation::unfollow(name)),
        5 => set(Collection::Like, Value::On),
        6 => set(Collection::Boost, Value::On),
        7 => set(Collection::Boost, Value::Off),
        8 => set(Collection::Bookmark, Value::On),
        10 | 11 => {
            let value = if *action == 10 { Value::On } else { Value::Off };
            let subject = "news".parse().unwrap();
            Some(Operation::Record(Record { collection: Collection::FollowTag, key: RecordKey::Tag(subject), value }))
        }
        9 => about.clone().map(|post| Operation::edit(post, format!("{at} #news @{name}").parse().unwrap())),
        _ => about.clone().map(Operation::delete),
    };
    let id = format!("action{at}");
    // Some actions are rejected, because they change another user's post or change nothing.
    if let Some(op) = op
        && hosts[usize::from(*host)].try_ask(*who, &id, op).is_ok()
        && *action < 3
    {
        posts.push(PostId { author: user(*who), request: id.parse().unwrap() });
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(192))]

    #[test]
    fn every_kind_of_stream_delivers_the_same_from_a_truncated_log(
        actions in prop::collection::vec((0..2_u8, 1..4_u8, 0..13_u8, any::<prop::sample::Index>()), 0..40),
        meet in 0..40_usize,
        seen in prop::array::uniform2(0..20_u64),
        step in 1..9_usize,
    ) {
        let one = three_users();
        let mut other = Host::new("b", 1_000);
        other.pull(&one);
        let start = one.store_state().vector;
        let mut hosts = [one, other];
        let mut posts = Vec::new();
        for (at, action) in actions.iter().enumerate() {
            if at == meet {
                let [one, other] = &mut hosts;
                one.pull(other);
                other.pull(one);
            }
            act(&mut hosts, &mut posts, at, action);
        }
        let [mut one, other] = hosts;
        one.pull(&other);
        // A host holds what its entries depend on, and so does a cursor.
        let mut from = start;
        for (host, seen) in ["a", "b"].into_iter().zip(seen) {
            let seq = from.get(origin(host)).0 + seen;
            from.raise(origin(host), Seq(seq.min(one.store_state().vector.get(origin(host)).0)));
        }
        let whole = delivered(&one, &from, limits::FEED_ENTRIES_MAX);
        prop_assert_eq!(&delivered(&one, &from, step), &whole);
        prop_assert_eq!(one.write(Write::Truncate(one.store_state().vector)), WriteOutcome::Done);
        prop_assert_eq!(delivered(&one, &from, step), whole);
    }
}

/// A host at which Ann has muted and unmuted many times, so deciding whether she gets a post takes many lookups.
fn with_many_mutes() -> Host {
    let mut host = three_users();
    host.follow_tag(1, Value::On);
    for (name, value) in
        [Value::On, Value::Off].iter().cycle().take(14).flat_map(|value| [("bob", value), ("carl", value)])
    {
        host.ask(1, Operation::set_account(Collection::Mute, name, value.clone()));
    }
    host
}

#[test]
fn further_streams_of_one_user_cost_few_extra_lookups() {
    let mut host = with_many_mutes();
    let from = host.store_state().vector;
    (0..50).for_each(|_| drop(host.post(2, "#news")));
    let lookups = |count: u64| {
        let rows = Limited::new(&host.rows, usize::MAX);
        let feeds = Vec::from_iter((0..count).map(|feed| home(feed, 1)));
        assert_eq!(advance_streams(&rows, &from, &host.store_state().vector, &feeds).0.len(), feeds.len());
        usize::MAX - rows.left()
    };
    assert!(lookups(64) < 2 * lookups(1), "{} and {}", lookups(64), lookups(1));
}

#[test]
fn a_step_without_events_stops_at_its_lookup_limit() {
    let mut host = with_many_mutes();
    host.ask(1, Operation::set_account(Collection::Mute, "bob", Value::On));
    let from = host.store_state().vector;
    (0..20).for_each(|_| drop(host.post(2, "#news")));
    let shown = host.store_state().vector;
    let (steps, reached) = advance_by(limits::FEED_ENTRIES_MAX, 100, &host.rows, &from, &shown, &[home(1, 1)]);
    assert!(steps.is_empty() && reached != from && reached != shown, "{steps:?} up to {reached:?}");
}
