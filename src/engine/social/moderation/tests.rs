//! Suspended accounts and removed posts, in queries and in streams.

use crate::dispatch::admission::OperationRequest;
use crate::service::Write;
use crate::service::testing::host::{Host, entry, key, origin, refused, say, user};
use crate::service::testing::public_site::{home, newest_posts, three_users};
use crate::social::tables::schema::Entry;
use crate::social::timelines::streams;
use gaggle_base::error::ErrorCode;
use gaggle_base::id::{Origin, Seq, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::NewPost;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::operator_key;
use gaggle_protocol::model::record::{Record, RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::PostsQuery;
use gaggle_protocol::model::requests::query::{ListPart, Query, ReadOnes, Timeline};
use gaggle_protocol::model::requests::response::{PostView, QueryResponse, StreamEvent};
use gaggle_protocol::order::Timestamp;

impl Host {
    fn remove(&mut self, post: &PostId, value: Value) {
        self.operate(Operation::set_post(Collection::Remove, post.clone(), value));
    }
}

#[test]
fn only_operators_can_invite_suspend_and_remove() {
    let mut host = three_users();
    let post = host.say(2, "hello", None);
    for op in [
        Operation::invite("text", Wall(9_000)).unwrap(),
        Operation::set_account(Collection::Suspend, "bob", Value::On),
        Operation::set_post(Collection::Remove, post, Value::On),
    ] {
        assert_eq!(refused(host.try_ask(1, "i", op)), ErrorCode::NotOperator);
    }
    let set = Record { collection: Collection::Suspend, key: RecordKey::Account(user(2)), value: Value::On };
    let forged = entry("b", 1, 9_000 << 12, 1, "i", Payload::Record(set));
    assert!(Entry::decode(&forged.encode()).is_err(), "a forged entry is invalid too");
}

#[test]
fn a_suspended_account_cannot_write_and_is_hidden_everywhere() {
    let mut host = three_users();
    let from = host.store_state().vector;
    let hello = host.say(2, "hello @ann", None);
    let answer = host.say(3, "to bob", Some(&hello));
    host.join(2, "ann");
    let boosted = host.ask(2, Operation::set_post(Collection::Boost, answer.clone(), Value::On)).hlc;
    let lists =
        || [Timeline::Home, Timeline::Public, Timeline::Search("hello".into()), Timeline::Thread(answer.clone())];
    let seen = |host: &Host| lists().map(|list| host.texts(1, list));
    let people =
        |host: &Host| [ListPart::Users, ListPart::Joined, ListPart::JoinedBy].map(|part| host.names(1, part).join(" "));
    host.set(2, Collection::Like, &answer, Value::On);
    let counts = |host: &Host| {
        let details = host.posts(1, Timeline::Thread(answer.clone())).pop().unwrap().details;
        let query = (user(1), Query::Profile(None));
        let QueryResponse::Profiles { profiles: people, .. } = host.read(&query).unwrap() else { panic!("no profile") };
        [details.likes, details.boosts, people[0].following, people[0].followers]
    };
    assert_eq!(counts(&host), [1; 4]);
    let before = (seen(&host), people(&host), host.notified(1, ReadOnes::Included).len());
    assert_eq!(before.1, ["ann bob carl", "bob", "bob"]);
    assert_eq!(before.2, 2);

    host.suspend("bob", Value::On);
    assert_eq!(seen(&host), [vec![], vec!["to bob"], vec![], vec!["to bob"]]);
    assert_eq!((people(&host), host.notified(1, ReadOnes::Included)), (["ann carl", "", ""].map(String::from), vec![]));
    assert_eq!(counts(&host), [0; 4]);
    assert_eq!(host.read(&(user(2), Query::WhoAmI)).unwrap_err().code, ErrorCode::Suspended);
    assert_eq!(refused(host.try_ask(2, "i", Operation::post("x".parse().unwrap()))), ErrorCode::Suspended);
    assert_eq!(refused(host.try_ask(3, "i", Operation::follow("bob"))), ErrorCode::UnknownUser);
    let reply = NewPost { reply_to: Some(hello.clone()), ..NewPost::new("x".parse().unwrap()) };
    assert_eq!(refused(host.try_ask(1, "i", Operation::Post(reply))), ErrorCode::UnknownPost);
    let (steps, _) = streams::advance_streams(&host.rows, &from, &host.store_state().vector, &[home(1, 1), home(2, 2)]);
    let [ended, delivered] = &steps[..] else { panic!("{steps:?}") };
    assert_eq!(ended.events.as_ref().unwrap_err().code, ErrorCode::Suspended, "the stream of the account ends");
    let gone = delivered.events.as_ref().unwrap();
    let [StreamEvent::Deleted { post, .. }, StreamEvent::Gone { created: made, .. }] = &gone[..] else {
        panic!("{gone:?}")
    };
    assert_eq!((post, *made), (&hello, boosted));

    host.suspend("bob", Value::Off);
    assert_eq!((seen(&host), people(&host), host.notified(1, ReadOnes::Included).len()), before);
}

/// Apps show each boost as a post of its own, with the text in it.
#[test]
fn streams_retract_moderated_posts_and_their_boosts() {
    let mut host = three_users();
    host.join(1, "carl");
    let boost = |host: &mut Host, who: u8, post: &PostId| {
        host.ask(who, Operation::set_post(Collection::Boost, post.clone(), Value::On)).hlc
    };
    let insult = host.say(3, "insult", None);
    let by_bob = boost(&mut host, 2, &insult);
    let hello = host.say(1, "hello", None);
    let by_carl = boost(&mut host, 3, &hello);
    for _ in 0..100 {
        host.post(3, "more");
    }
    let gone = |host: &Host, from: &VersionVector| {
        let (steps, _) = streams::advance_streams(&host.rows, from, &host.store_state().vector, &[home(1, 1)]);
        let clock = |item: &StreamEvent| match item {
            StreamEvent::Deleted { created: made, .. } | StreamEvent::Gone { created: made, .. } => Some(*made),
            StreamEvent::Post(_) | StreamEvent::Edited(_) | StreamEvent::Notification { .. } => None,
        };
        steps[0].events.as_ref().unwrap().iter().filter_map(clock).collect::<Vec<_>>()
    };
    let from = host.store_state().vector;
    host.remove(&insult, Value::On);
    assert_eq!(gone(&host, &from)[1..], [by_bob]);
    let from = host.store_state().vector;
    host.suspend("carl", Value::On);
    let gone = gone(&host, &from);
    assert_eq!(gone.len(), 103, "101 posts and both boosts");
    assert!(gone.contains(&by_carl) && gone.contains(&by_bob), "{gone:?}");
}

/// An oversized frame would end the stream, and would do so again each time the client resumes it.
#[test]
fn the_events_for_a_suspended_popular_account_fit_in_a_frame() {
    let mut host = three_users();
    (0..limits::FEED_SUSPENDED_POSTS_MAX).for_each(|_| _ = host.say(3, "earlier", None));
    let posts: Vec<PostId> = (0..10).map(|_| host.say(3, "hello", None)).collect();
    for who in 10..250 {
        let name = format!("fan{who}");
        host.register(who, &name);
        host.join(1, &name);
        posts.iter().for_each(|post| host.set(who, Collection::Boost, post, Value::On));
    }
    let lost = |number| (Origin { incarnation: number, ..origin("former-host-name") }, Seq(1));
    let lost = (1_000_000_000..).map(lost).take(limits::CLUSTER_ORIGINS_MAX - 1);
    let mut from: VersionVector = lost.collect();
    from.merge(&host.store_state().vector);
    host.suspend("carl", Value::On);
    let mut shown = from.clone();
    shown.merge(&host.store_state().vector);
    let (steps, _) = streams::advance_streams(&host.rows, &from, &shown, &[home(1, 1)]);
    let bytes = gaggle_protocol::model::tagged::encode(steps[0].events.as_ref().unwrap()).len();
    assert!(bytes < limits::FRAME_BYTES_MAX, "{bytes} bytes");
}

#[test]
fn a_boost_by_a_suspended_account_hides_no_other_boost() {
    let mut host = three_users();
    host.join(1, "carl");
    host.register(4, "dora");
    let post = host.say(4, "hello", None);
    for who in [2, 3] {
        host.set(who, Collection::Boost, &post, Value::On);
    }
    host.suspend("bob", Value::On);
    assert_eq!(host.texts(1, Timeline::Home), ["hello"]);
}

#[test]
fn replies_to_a_suspended_account_stay_in_the_thread() {
    let mut host = three_users();
    let above = host.say(1, "above", None);
    let between = host.say(2, "between", Some(&above));
    host.say(3, "below", Some(&between));
    host.suspend("bob", Value::On);
    assert_eq!(host.texts(1, Timeline::Thread(above)), ["above", "below"]);
}

#[test]
fn users_can_delete_only_their_own_account() {
    let mut host = three_users();
    host.say(2, "hello", None);
    let suspend = |name, value| Operation::set_account(Collection::Suspend, name, value);
    assert_eq!(refused(host.try_ask(2, "i", suspend("ann", Value::On))), ErrorCode::NotOperator);
    host.ask(2, suspend("bob", Value::On));
    assert_eq!(
        (host.texts(1, Timeline::Public), host.names(1, ListPart::Users).join(" ")),
        (vec![], "ann carl".into())
    );
    assert_eq!(refused(host.try_ask(2, "j", suspend("bob", Value::Off))), ErrorCode::Suspended, "for good");
    let back = host.try_ask_by(operator_key(), "back", Operation::lockout(user(2)).unwrap()).unwrap_err();
    assert_eq!(back.message, "this account was deleted");
}

#[test]
fn paging_continues_past_thousands_of_posts_by_a_suspended_account() {
    let mut host = three_users();
    host.post(3, "before");
    for _ in 0..=limits::ANSWER_EFFECTS_MAX / 500 {
        let post = || {
            OperationRequest::from_parts(
                key(2),
                "x".parse().unwrap(),
                Operation::post("buy".parse().unwrap()),
                host.rules.clone(),
            )
        };
        let posts = (0..500)
            .map(|count| OperationRequest { id: format!("{}-{count}", host.wall.0).parse().unwrap(), ..post() });
        host.commit(posts.map(Write::Operation).collect());
    }
    host.suspend("bob", Value::On);
    host.post(3, "after");
    let page = |before, after| {
        let user = user(1);
        let of = Timeline::Public;
        host.read(&(
            user,
            Query::Posts(PostsQuery { of, limit: 20, since: None, before, after, floor: None, selection: None }),
        ))
        .unwrap()
    };
    let texts = |answer| {
        let QueryResponse::Posts { posts, .. } = answer else { panic!("no posts: {answer:?}") };
        posts.into_iter().map(|post| post.text).collect::<Vec<_>>()
    };
    let at = |text: &str| host.posts(1, Timeline::Search(text.into()))[0].timestamp;
    let QueryResponse::OnlyHidden { upto } = page(Some(at("after")), None) else { panic!("something is shown") };
    assert_eq!(texts(page(Some(Timestamp { hlc: upto, ..at("before") }), None)), ["before"]);
    let QueryResponse::OnlyHidden { upto } = page(None, Some(at("before").hlc)) else { panic!("something is shown") };
    assert_eq!(texts(page(None, Some(upto))), ["after"]);
}

#[test]
fn the_latest_moderation_decision_wins_across_hosts() {
    let mut a = three_users();
    let post = a.say(2, "hello", None);
    let mut b = Host::new("b", 5_000);
    b.pull(&a);
    a.remove(&post, Value::On);
    b.remove(&post, Value::On);
    b.remove(&post, Value::Off);
    a.pull(&b);
    b.pull(&a);
    assert_eq!(a.store_state().digest, b.store_state().digest);
    assert_eq!(a.texts(1, Timeline::Public), ["hello"]);
}

#[test]
fn a_removed_post_is_hidden_until_it_is_restored() {
    let mut host = three_users();
    let post = host.say(2, "hello", None);
    let from = host.store_state().vector;
    host.remove(&post, Value::On);
    assert_eq!(host.texts(2, Timeline::Public), Vec::<String>::new());
    let removed = (UserId::of(&operator_key()), newest_posts(Timeline::Marked(Collection::Remove), 9));
    let QueryResponse::Posts { posts, .. } = host.read(&removed).unwrap() else { panic!("not posts") };
    assert_eq!(posts.len(), 1, "operators can list it to restore it");
    let delivered = |host: &Host| {
        let (steps, _) = streams::advance_streams(&host.rows, &from, &host.store_state().vector, &[home(1, 1)]);
        steps.into_iter().flat_map(|step| step.events.unwrap()).collect::<Vec<_>>()
    };
    let by_log = delivered(&host);
    assert!(matches!(&by_log[..], [StreamEvent::Deleted { post: gone, .. }] if *gone == post), "{by_log:?}");
    host.write(Write::Truncate(host.store_state().vector));
    assert_eq!(delivered(&host), by_log, "by the tables");
    host.remove(&post, Value::Off);
    assert_eq!(host.texts(1, Timeline::Public), ["hello"]);
}

#[test]
fn a_removed_reply_is_not_counted() {
    let mut host = three_users();
    let post = host.say(1, "mine", None);
    let [rude, _] = ["rude", "kind"].map(|text| host.say(2, text, Some(&post)));
    for (value, count) in [(Value::On, 1), (Value::Off, 2)] {
        host.remove(&rude, value);
        assert_eq!(host.posts(1, Timeline::Thread(post.clone()))[0].details.replies, count);
    }
}

/// Apps would fetch the parent, and some crash if it is missing.
#[test]
fn a_reply_does_not_link_to_a_removed_parent() {
    let mut host = three_users();
    let rude = host.say(1, "rude", None);
    host.say(2, "why?", Some(&rude));
    for (value, is_there) in [(Value::On, false), (Value::Off, true)] {
        host.remove(&rude, value);
        assert_eq!(host.posts(2, Timeline::By("bob".into()))[0].details.reply_to_created.is_some(), is_there);
    }
}

#[test]
fn authors_can_list_and_delete_their_removed_posts() {
    let mut host = three_users();
    let posts = [2, 3].map(|who| host.say(who, "my number is 0170 1234567", None));
    posts.iter().for_each(|post| host.remove(post, Value::On));
    let removed = |host: &Host, who| host.posts(who, Timeline::Marked(Collection::Remove));
    assert_eq!(removed(&host, 1), []);
    assert_eq!(removed(&host, 2).iter().map(PostView::post_id).collect::<Vec<_>>(), posts[..1]);
    host.ask(2, Operation::delete(posts[0].clone()));
    assert_eq!(removed(&host, 2), []);
}

/// Otherwise any user who types its first letters would still see a hashtag that operators have hidden.
#[test]
fn hashtags_of_hidden_posts_are_not_suggested() {
    let mut host = Host::new("a", 1_000);
    host.register(1, "ann");
    host.register(2, "bob");
    host.post(1, "#tea #teapot");
    host.try_ask(1, "tease", say("#tease")).unwrap();
    host.post(2, "#teapot #teasing");
    let suggested = |host: &Host| {
        let query = (user(1), Query::Hashtags("Tea".into()));
        let Ok(QueryResponse::Names { names, next: None }) = host.read(&query) else { panic!("not hashtags") };
        names
    };
    assert_eq!(suggested(&host), ["tea", "teapot", "tease", "teasing"]);
    host.remove(&PostId { author: user(1), request: "tease".parse().unwrap() }, Value::On);
    host.suspend("bob", Value::On);
    assert_eq!(suggested(&host), ["tea", "teapot"]);
}

#[test]
fn a_suspension_repeated_during_a_partition_overrides_its_earlier_lifting() {
    let mut a = three_users();
    let mut b = Host::new("z", 9_000_000);
    a.suspend("bob", Value::On);
    b.pull(&a);
    a.suspend("bob", Value::Off);
    b.rules.is_cut_off = true;
    b.suspend("bob", Value::On);
    a.pull(&b);
    assert_eq!(refused(a.try_ask(2, "i", say("back"))), ErrorCode::Suspended);
}
