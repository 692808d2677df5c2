//! Changes and deletions reach every server that holds their object, and no other.

use crate::dispatch::admission::OperationRequest;
use crate::service::testing::club::{ANN, BOB, CAT, mark, merge, new_post, reply, text};
use crate::service::testing::federation::{DAY, EVE, FAY, NOW, Remote, connected, current, inboxes, indexed};
use crate::service::testing::host::{Host, user};
use crate::service::{Write, WriteOutcome};
use crate::social::counts;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::delivery::Recipient;
use gaggle_protocol::model::federation::{Activity, FederationQuery, Page, Received, RemoteAccount, Toggle};
use gaggle_protocol::model::posts::poll::Poll;
use gaggle_protocol::model::posts::post::{NewPost, PostId, Visibility};
use gaggle_protocol::model::record::{Value, operator_key};
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Timeline;

fn sanction(collection: Collection, name: &str, value: Value) -> Operation {
    Operation::set_account(collection, name, value)
}

#[test]
fn an_edit_and_a_delete_follow_a_post_wherever_it_has_spread() {
    let ways: [fn(&mut Host, &PostId); 6] = [
        |host, post| _ = host.store(EVE, "reply", |draft| draft.parent = Some(post.clone())),
        |host, post| _ = host.store(EVE, "quote", |draft| draft.quote = Some(post.clone())),
        |host, post| host.run(ANN, mark(Collection::Boost, post)),
        |host, post| _ = host.publish(ANN, reply(post, Visibility::Public, "indeed")),
        |host, post| {
            host.run(ANN, mark(Collection::Boost, post));
            host.run(ANN, Operation::set_post(Collection::Boost, post.clone(), Value::Off));
            host.receive(EVE, Received::Undo(EVE.url("follow"), None));
        },
        |host, post| {
            host.receive(EVE, Received::Toggle(EVE.url("like"), Toggle::Like(post.clone())));
            host.receive(EVE, Received::Undo(EVE.url("like"), None));
        },
    ];
    for (index, spread) in ways.into_iter().enumerate() {
        let mut host = connected();
        let post = host.publish(CAT, new_post(Visibility::Public, "hello"));
        spread(&mut host, &post);
        host.drain();
        host.run(CAT, Operation::edit(post.clone(), text("again")));
        host.run(CAT, Operation::delete(post.clone()));
        assert_eq!(
            host.drain(),
            [Activity::Update, Activity::Delete].map(|of| (of(post.clone()), inboxes(&[EVE]))),
            "{index}"
        );
    }
}

#[test]
fn a_former_follower_gets_only_the_deletes_of_earlier_private_posts() {
    let ends: [fn(&mut Host); 3] = [
        |host| host.receive(EVE, Received::Undo(EVE.url("follow"), None)),
        |host| host.run(ANN, Operation::RemoveFollower(EVE.handle())),
        |host| host.run(ANN, sanction(Collection::Block, &EVE.handle(), Value::On)),
    ];
    for end in ends {
        let mut host = connected();
        let earlier = host.publish(ANN, new_post(Visibility::Private, "earlier"));
        end(&mut host);
        let later = host.publish(ANN, new_post(Visibility::Private, "later"));
        host.drain();
        for op in
            [Operation::edit(earlier.clone(), text("secret")), Operation::delete(earlier), Operation::delete(later)]
        {
            host.run(ANN, op);
        }
        assert_eq!(Vec::from_iter(host.drain().into_iter().map(|(_, to)| to)), [vec![], inboxes(&[EVE]), vec![]]);
    }
}

#[test]
fn changes_of_an_account_reach_the_servers_that_know_it() {
    let contacts: [fn(&mut Host); 3] = [
        |host| host.run(BOB, Operation::follow(FAY.handle())),
        |host| _ = host.publish(BOB, new_post(Visibility::Direct, "@fay@fay.example hello")),
        |host| {
            let post = host.store(FAY, "1", |_| {});
            host.run(BOB, mark(Collection::Like, &post));
        },
    ];
    for contact in contacts {
        let mut host = connected();
        contact(&mut host);
        host.drain();
        host.run(BOB, Operation::set_own(Collection::About, Value::Text(text("new"))));
        [Value::On, Value::Off]
            .into_iter()
            .for_each(|value| host.run_as_operator(sanction(Collection::Suspend, "bob", value)));
        assert_eq!(host.drain(), vec![(Activity::UpdateProfile, inboxes(&[FAY])); 3]);
        host.run(BOB, sanction(Collection::Suspend, "bob", Value::On));
        assert_eq!(host.drain(), [(Activity::DeleteAccount, inboxes(&[EVE, FAY]))]);
    }
}

#[test]
fn the_follow_of_a_silenced_account_needs_approval() {
    let mut host = connected();
    [EVE, FAY]
        .into_iter()
        .for_each(|remote| host.run_as_operator(sanction(Collection::Silence, &remote.handle(), Value::On)));
    host.receive(FAY, Received::Toggle(FAY.url("follow"), Toggle::Follow(user(ANN))));
    let post = host.publish(ANN, new_post(Visibility::Private, "hello"));
    assert_eq!(host.drain(), [(Activity::Create(post), inboxes(&[EVE]))]);
    assert_eq!(counts::verify(&host.rows), Some(Vec::new()));
    host.run(ANN, Operation::approve_follower(FAY.handle()));
    assert_eq!(host.drain(), [(Activity::Accept, inboxes(&[FAY]))]);
}

#[test]
fn votes_cause_one_update_in_each_period() {
    let mut host = connected();
    let poll = Poll::new(&["a".into(), "b".into()], 600);
    let post = host.publish(ANN, NewPost { poll: Some(Box::new(poll.clone())), ..NewPost::new(text("which?")) });
    host.drain();
    [BOB, CAT].into_iter().for_each(|voter| host.run(voter, Operation::vote(post.clone(), &poll, [0])));
    let (_, waiting) = host.outbox().remove(0);
    assert!(!waiting.is_due(host.wall));
    host.wall.0 += 30_000_000;
    assert!(waiting.is_due(host.wall));
    host.receive(FAY, Received::Vote(FAY.url("vote"), post.clone(), "b".into()));
    assert_eq!(host.drain(), vec![(Activity::PollCounts(post), inboxes(&[EVE, FAY])); 2]);
}

#[test]
fn a_message_reaches_an_international_handle() {
    let mut host = connected();
    let mut draft = FAY.actor();
    draft.actor.handle = "fay@xn--gnse-loa.example:8443".into();
    host.receive(FAY, Received::Actor(Box::new(draft)));
    let post = host.publish(ANN, new_post(Visibility::Direct, "@Fay@Gänse.example:8443 hello"));
    assert_eq!(host.drain(), [(Activity::Create(post), inboxes(&[FAY]))]);
}

#[test]
fn an_account_that_returns_with_another_key_has_no_follows() {
    let mut host = connected();
    host.run(BOB, Operation::follow(EVE.handle()));
    host.receive(EVE, Received::Accept(user(BOB)));
    host.store(EVE, "old", |_| {});
    host.drain();
    host.publish(ANN, new_post(Visibility::Direct, &format!("@{} psst", EVE.handle())));
    let (_, message) = host.outbox().remove(0);
    assert_eq!(host.inboxes(&message), inboxes(&[EVE]));
    while host.perform(EVE.key(), Action::DeleteAccount).unwrap().outcome.has_more {}
    host.receive(EVE, Received::Return(Box::new(EVE.actor().actor)));
    host.store(EVE, "new", |_| {});
    assert_eq!(host.inboxes(&message), inboxes(&[]));
    host.drain();
    host.publish(ANN, new_post(Visibility::Private, "hello"));
    assert_eq!(host.drain(), []);
    assert_eq!([Timeline::Remote, Timeline::Home].map(|of| host.sees(BOB, of)), [vec!["new"], vec![]]);
    assert_eq!(counts::verify(&host.rows), Some(Vec::new()));
    let mut replica = Host::new("b", NOW);
    replica.pull(&host);
    assert_eq!(indexed(replica).store_state().digest, host.store_state().digest);
}

/// A host that blocks Eve's domain, and one that does not know that.
fn block_in_partition() -> (Host, Host) {
    let mut first = connected();
    let mut second = current("b", None);
    second.pull(&first);
    second.requests = 1_000;
    let id = "domain-1";
    let op = sanction(Collection::Suspend, &EVE.handle(), Value::On);
    let request = OperationRequest::from_parts(operator_key(), id.parse().unwrap(), op, first.rules.clone());
    assert!(matches!(first.write(Write::Operation(request)), WriteOutcome::Request(Ok(_))));
    (first, second)
}

/// Ann posts and boosts at one host, and takes both back at another. Returns how many activities then wait for Eve.
fn withheld_retractions(writing: &mut Host, undoing: &mut Host) -> usize {
    let boosted = writing.publish(BOB, new_post(Visibility::Public, "boosted"));
    let post = writing.publish(ANN, new_post(Visibility::Public, "hello"));
    writing.run(ANN, mark(Collection::Boost, &boosted));
    writing.drain();
    merge(writing, undoing);
    undoing.drain();
    undoing.run(ANN, Operation::delete(post));
    undoing.run(ANN, Operation::set_post(Collection::Boost, boosted, Value::Off));
    let queries = undoing.outbox().into_iter().map(|(_, one)| FederationQuery::Recipients(Box::new(one), None));
    let recipients = queries.flat_map(|query| undoing.federation::<Page<Recipient>>(query).items);
    recipients.count()
}

#[test]
fn what_a_host_has_sent_without_knowing_of_a_block_is_taken_back() {
    for days in [1, 30] {
        let (mut first, mut second) = block_in_partition();
        [&mut first, &mut second].into_iter().for_each(|host| host.wall.0 += days * DAY);
        assert_eq!(withheld_retractions(&mut second, &mut first), 2, "{days}");
        assert_eq!(withheld_retractions(&mut first, &mut second), 0, "{days}");
    }
}

#[test]
fn nothing_new_waits_for_a_blocked_server_once_every_host_knows_of_the_block() {
    let (mut first, mut second) = block_in_partition();
    merge(&mut first, &mut second);
    let unconfirmed =
        |host: &Host| host.federation::<Option<RemoteAccount>>(FederationQuery::RemoteAccount(EVE.id()))?.unconfirmed;
    first.run_as_operator(sanction(
        Collection::KnownSuspension,
        &EVE.handle(),
        Value::of(&unconfirmed(&first).unwrap()),
    ));
    merge(&mut first, &mut second);
    assert_eq!((unconfirmed(&second), withheld_retractions(&mut second, &mut first)), (None, 0));
}

#[test]
fn a_delete_reaches_the_fetchers_of_its_post_up_to_their_limit() {
    let mut host = connected();
    let post = host.publish(BOB, NewPost::new(text("hello")));
    host.drain();
    for number in 0..=limits::POST_FETCHERS_MAX {
        let fetcher = Remote(&format!("u{number}"));
        host.meet(fetcher);
        let result = host.perform(fetcher.key(), Action::Operations(vec![mark(Collection::Fetched, &post)]));
        assert_eq!(result.is_ok(), number < limits::POST_FETCHERS_MAX);
    }
    host.run(BOB, Operation::delete(post.clone()));
    let sent = Vec::from_iter(host.drain().into_iter().map(|(activity, inboxes)| (activity, inboxes.len())));
    assert_eq!(sent, [(Activity::Delete(post), limits::POST_FETCHERS_MAX)]);
}
