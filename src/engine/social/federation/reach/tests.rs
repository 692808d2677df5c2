//! Changes and deletions reach every server that holds their object, and no other.

use crate::service::commit::Write;
use crate::service::testing::club::{ANN, BOB, CAT, mark, new_post, reply, text};
use crate::service::testing::federation::{EVE, FAY, NOW, connected_at_13, inboxes, indexed};
use crate::service::testing::host::{Host, user};
use crate::social::counts;
use gaggle_base::{build, limits};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Activity, Received, Toggle};
use gaggle_protocol::model::posts::poll::Poll;
use gaggle_protocol::model::posts::post::{NewPost, PostId, Visibility};
use gaggle_protocol::model::record::Value;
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
        let mut host = connected_at_13();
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
    let ends: [fn(&mut Host); 4] = [
        |host| host.receive(EVE, Received::Undo(EVE.url("follow"), None)),
        |host| host.run(ANN, Operation::RemoveFollower(EVE.handle())),
        |host| host.run(ANN, sanction(Collection::Block, &EVE.handle(), Value::On)),
        |host| host.run_as_operator(sanction(Collection::Suspend, &EVE.handle(), Value::On)),
    ];
    for end in ends {
        let mut host = connected_at_13();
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
        let mut host = connected_at_13();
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
fn a_suspended_follower_is_rejected() {
    let mut host = connected_at_13();
    host.run_as_operator(sanction(Collection::Suspend, &EVE.handle(), Value::On));
    assert_eq!(host.drain(), [(Activity::Reject, inboxes(&[EVE]))]);
}

#[test]
fn the_follow_of_a_silenced_account_needs_approval() {
    let mut host = connected_at_13();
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
    let (mut host, poll) = (connected_at_13(), Poll::new(&["a".into(), "b".into()], 600));
    let post =
        host.publish(ANN, build!(NewPost { poll: Some(Box::new(poll.clone())), ..NewPost::new(text("which?")) }));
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
    let (mut host, mut draft) = (connected_at_13(), FAY.actor());
    draft.actor.handle = "fay@xn--gnse-loa.example:8443".into();
    host.receive(FAY, Received::Actor(Box::new(draft)));
    let post = host.publish(ANN, new_post(Visibility::Direct, "@Fay@Gänse.example:8443 hello"));
    assert_eq!(host.drain(), [(Activity::Create(post), inboxes(&[FAY]))]);
}

#[test]
fn an_account_that_returns_with_another_key_has_no_follows() {
    let mut host = connected_at_13();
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
    replica.write(Write::RaiseVersion(limits::VERSION_13));
    replica.pull(&host);
    assert_eq!(indexed(replica).store_state().digest, host.store_state().digest);
}

#[test]
fn another_host_may_deliver_for_a_week_without_knowing_of_a_block() {
    let at = |host: &str, day: u64| super::Timestamp {
        hlc: super::Hlc::at(super::Wall(day * 86_400 * 1_000_000)),
        origin: gaggle_base::id::Origin { host: host.parse().unwrap(), incarnation: 1 },
    };
    let writes = [at("a", 9), at("a", 11), at("b", 16), at("b", 18)];
    assert_eq!(writes.map(|write| super::was_block_known(at("a", 10), write)), [false, true, false, true]);
}
