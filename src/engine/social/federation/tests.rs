//! What a received activity stores, who may send one, and where remote accounts do not appear.
//!
//! The last tests open stores as versions 11 and 12 wrote them. The store of a real site would hold its private key, so
//! those fixtures have the rows of a test's host instead.

use data_encoding::HEXLOWER;

use crate::replica::entry;
use crate::replica::rows::Table;
use crate::replica::trim::RetentionLimits;
use crate::service::Write;
use crate::service::testing::club::{ANN, ANONYMOUS, BOB, CAT, mark, new_post, reply, text};
use crate::service::testing::federation::newest;
use crate::service::testing::federation::{
    BASE, DAY, EVE, FAY, NOW, Remote, connected, current, expire, indexed, parse, rows_of_version_11, site,
    snapshot_parts,
};
use crate::service::testing::host::{Host, key, refused, user};
use crate::social::counts;
use crate::social::tables::remote;
use gaggle_base::error::ErrorCode;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{
    Activity, FederationQuery, Outgoing, Received, RemoteDraft, ServerId, Toggle, account_uri,
};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::poll::Poll;
use gaggle_protocol::model::posts::post::{Change, NewPost, PostId, Revision, Visibility};
use gaggle_protocol::model::record::{RecordKey, Value, operator_id, operator_key};
use gaggle_protocol::model::remote::{Body, Federated, RemoteContent, RemoteProfile, RemoteTally};
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::export::ExportCursor;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{DirectoryOrder, ListPart, Query, Scope, Timeline};
use gaggle_protocol::model::requests::response::{NotificationKind, PostView, QueryResponse};
use gaggle_protocol::model::tagged;
use gaggle_protocol::model::users::admin::Role;

fn names(response: QueryResponse) -> Vec<String> {
    let QueryResponse::Profiles { profiles, .. } = response else { panic!("{response:?}") };
    profiles.into_iter().map(|profile| profile.name).collect()
}

#[test]
fn a_remote_post_reaches_only_its_audience() {
    let mut host = connected();
    host.run(ANN, Operation::follow(FAY.handle()));
    host.run(BOB, Operation::follow(FAY.handle()));
    host.receive(FAY, Received::Accept(user(ANN)));
    let private = host.store(FAY, "private", |draft| draft.visibility = Visibility::Private);
    assert_eq!(host.readers(&private), [ANN], "Bob has only asked");
    // The name in the text is one of the other server.
    let direct = host.store(FAY, "direct", |draft| {
        draft.visibility = Visibility::Direct;
        draft.mentions = vec![user(CAT)];
        draft.text = text("@bob");
    });
    assert_eq!(host.readers(&direct), [CAT]);
    host.store(FAY, "public", |draft| draft.text = text("@bob"));
    assert_eq!((host.notifiers(BOB), host.notifiers(CAT)), (vec![], vec![(NotificationKind::Mention, FAY.handle())]));
    assert_eq!((host.sees(BOB, Timeline::Remote), host.sees(BOB, Timeline::Local)), (vec!["@bob".to_owned()], vec![]));
}

#[test]
fn a_local_recipient_is_kept_among_too_many_remote_ones() {
    let mut host = connected();
    let all = Vec::from_iter((0..4_000).map(|number| format!("u{number}")));
    let lower = all.iter().map(|name| Remote(name)).filter(|remote| remote.id() < user(ANN));
    let others = Vec::from_iter(lower.take(limits::POST_RECIPIENTS_MAX));
    assert_eq!(others.len(), limits::POST_RECIPIENTS_MAX);
    others.iter().for_each(|remote| host.meet(*remote));
    let mentions = others.iter().map(|remote| remote.id()).chain([user(ANN)]).collect();
    let post = host.store(EVE, "all", |draft| (draft.visibility, draft.mentions) = (Visibility::Direct, mentions));
    assert_eq!(host.readers(&post), [ANN]);
}

#[test]
fn a_local_account_cannot_write_what_other_servers_send() {
    let mut host = connected();
    let draft = EVE.note("1", "forged");
    let federated = Some(Box::new(Federated { remote: Some(draft.post.clone()), ..Federated::default() }));
    for action in [Action::Receive(Received::Post(Box::new(draft))), Action::ExpireRemote(Hlc::ZERO, Hlc(1))] {
        assert_eq!(host.perform(key(ANN), action).unwrap_err().code, ErrorCode::NotOperator);
    }
    for op in [
        Operation::Post(NewPost { federated: federated.clone(), ..NewPost::new(text("forged")) }),
        Operation::set_own(Collection::RemoteActor, Value::of(&EVE.actor().actor)),
        Operation::set(Collection::RemoteHandle, RecordKey::Id(EVE.id()), Value::On),
        Operation::set_own(Collection::Federating, Value::Off),
    ] {
        assert!(host.try_run(ANN, op.clone()).is_err(), "{op:?}");
    }
    let post = host.publish(ANN, NewPost::new(text("mine")));
    let change = Change { text: Some(text("forged")), federated, ..Change::default() };
    host.run(ANN, Operation::Revision(Revision { post: post.clone(), change }));
    assert_eq!((host.view(BOB, &post).unwrap().details.remote(), host.lookup(&EVE.url("1"))), (None, None));
    let query = Query::Federation(FederationQuery::Outbox(None));
    assert_eq!(host.evaluate(user(ANN), query).unwrap_err().code, ErrorCode::NotOperator);
    assert!(host.perform(FAY.key(), Action::Receive(Received::Actor(Box::new(EVE.actor())))).is_err());
}

#[test]
fn nobody_logs_in_as_a_remote_account_or_gives_it_a_role() {
    let mut host = connected();
    host.run_as_operator(Operation::invite_back(EVE.id(), "code", Wall(NOW + 1_000_000)).unwrap());
    let login = Operation::add_device(EVE.handle(), text("code"));
    let id = login.fixed_id().unwrap();
    assert_eq!(refused(host.request(ANONYMOUS, id.as_str(), login)), ErrorCode::WrongCode);
    let grant = Operation::set_account(Collection::Role, EVE.handle(), Value::of(&Role::Admin));
    for op in [grant, Operation::lockout(EVE.id()).unwrap()] {
        assert_eq!(host.perform(operator_key(), Action::Operations(vec![op])).unwrap_err().code, ErrorCode::BadRequest);
    }
}

#[test]
fn remote_accounts_and_posts_are_not_among_those_of_the_site() {
    let mut host = connected();
    host.publish(ANN, NewPost::new(text("here")));
    for (remote, path) in [(EVE, "1"), (EVE, "2"), (FAY, "3")] {
        host.store(remote, path, |_| {});
    }
    for (follower, followee) in [(BOB, "ann".to_owned()), (ANN, FAY.handle())] {
        host.run(follower, Operation::follow(followee));
    }
    host.receive(FAY, Received::Accept(user(ANN)));
    let directory = Query::Directory { order: DirectoryOrder::Active, offset: 0, limit: 1 };
    assert_eq!(names(host.response(BOB, directory)), ["ann"]);
    let QueryResponse::Suggestions(suggested) = host.response(BOB, Query::Suggestions(9)) else { panic!() };
    assert_eq!(Vec::from_iter(suggested.into_iter().map(|(_, profile)| profile.name)), ["cat"]);
    let listed = host.response(BOB, Query::Names { part: ListPart::Users, after: String::new() });
    assert_eq!(listed, QueryResponse::Names { names: ["ann", "bob", "cat"].map(String::from).into(), next: None });
    assert_eq!(host.response(BOB, Query::Totals), QueryResponse::Totals { accounts: 3, posts: 1 });
    let QueryResponse::Activity(weeks) = host.response(BOB, Query::Activity(host.wall)) else { panic!() };
    assert_eq!((weeks[0].posts, weeks[0].authors, weeks[0].registrations), (1, 1, 3));
    host.write(Write::Trim(RetentionLimits { since: Hlc::ZERO, posts: Some(1), rows_min: 1 }));
    assert_eq!(host.sees(BOB, Timeline::Local), ["here"]);
    assert_eq!(host.lookup(&account_uri(BASE, EVE.id())), None, "a remote account has no URI here");
}

#[test]
fn a_search_finds_more_remote_accounts_than_the_site_has_users() {
    let mut host = site();
    (0..30).for_each(|number| host.meet(Remote(&format!("goose{number}"))));
    assert_eq!(
        names(host.response(ANN, Query::SearchAccounts { text: "goose".into(), after: String::new() })).len(),
        30
    );
}

#[test]
fn an_export_has_nothing_of_other_servers_and_version_10_reads_it() {
    let mut host = connected();
    let parent = host.store(EVE, "1", |_| {});
    host.publish(ANN, reply(&parent, Visibility::Direct, "hello @eve@eve.example"));
    host.run(ANN, mark(Collection::Like, &parent));
    let mut cursor = Some(ExportCursor::default());
    let mut payloads = Vec::new();
    while let Some(from) = cursor {
        let response = host.evaluate(operator_id(), Query::Export(from, Scope::All)).unwrap();
        let QueryResponse::Exported { items, cursor: next, more, .. } = response else { panic!() };
        payloads.extend(items.into_iter().map(|item| item.payload));
        cursor = more.then_some(next);
    }
    let [Payload::Register(_), Payload::Register(_), Payload::Register(_), Payload::Post(post)] = &payloads[..] else {
        panic!("{payloads:?}")
    };
    assert_eq!((post.visibility(), &post.reply_to), (Visibility::Direct, &None));
    assert!(post.extension.since() <= 10);
}

#[test]
fn a_late_repeat_of_an_undone_follow_does_not_replace_the_next_request() {
    let mut host = connected();
    let follow = |path| Received::Toggle(EVE.url(path), Toggle::Follow(user(ANN)));
    for received in [Received::Undo(EVE.url("follow"), None), follow("again"), follow("follow")] {
        host.receive(EVE, received);
    }
    let request = remote::value(&host.rows, EVE.id(), Collection::FollowActivity, &RecordKey::Account(user(ANN)));
    assert_eq!((request.get(), host.drain().len()), (Some(EVE.url("again")), 1));
}

#[test]
fn a_hidden_post_is_as_unknown_as_one_that_the_host_lacks() {
    let mut host = newest(connected());
    let [public, private, local] =
        [(Visibility::Public, false), (Visibility::Private, false), (Visibility::Public, true)].map(
            |(visibility, stays)| host.publish(ANN, NewPost { local_only: Some(stays), ..new_post(visibility, "hi") }),
        );
    let absent = PostId { author: user(ANN), request: "absent".parse().unwrap() };
    let known = |host: &Host, post: &PostId| {
        [EVE, FAY].map(|reader| host.federation::<bool>(FederationQuery::KnowsPost(reader.id(), post.clone())))
    };
    assert_eq!([known(&host, &local), known(&host, &absent)], [[false; 2]; 2]);
    for (post, expected) in [(public, [true, true]), (private, [true, false])] {
        assert_eq!(known(&host, &post), expected);
        host.run(ANN, Operation::delete(post.clone()));
        assert_eq!(known(&host, &post), expected, "after its delete");
    }
}

#[test]
fn the_largest_post_and_edit_leave_space_for_the_largest_version_vector() {
    let mut host = connected();
    let names = Vec::from_iter((0..limits::POST_RECIPIENTS_MAX).map(|number| format!("u{number}")));
    names.iter().for_each(|name| host.meet(Remote(name)));
    let [parent, quote] = ["p", "q"].map(|letter| {
        let id = letter.repeat(64);
        host.request(ANN, &id, Operation::Post(NewPost::new(text("short")))).unwrap();
        PostId { author: user(ANN), request: id.parse().unwrap() }
    });
    host.run(ANN, Operation::set_account(Collection::Block, FAY.handle(), Value::On));
    let options = Vec::from_iter((0..10).map(|digit| digit.to_string().repeat(limits::REMOTE_POLL_BYTES_MAX / 10 - 8)));
    let poll = (Poll { options, multiple: true, ..Poll::default() }, Some(Wall(u64::MAX)), RemoteTally::default());
    for (visibility, path) in [(Visibility::Direct, "direct"), (Visibility::Public, "public")] {
        for version in 0..2 {
            let mut draft = EVE.note(path, "short");
            let space = limits::REMOTE_TEXT_AND_POLL_BYTES_MAX - limits::REMOTE_POLL_BYTES_MAX;
            draft.text = text(&"語".repeat((space - 300) / 3));
            draft.presentation.warning = Some(text(&"語".repeat(100)));
            draft.visibility = visibility;
            draft.poll = Some(poll.clone());
            draft.backdated = Some(Wall(NOW - DAY));
            draft.parent = Some(parent.clone());
            draft.quote = Some(quote.clone());
            draft.post.updated = Some(Wall(NOW + version));
            draft.post.update = Some(EVE.id());
            draft.mentions = names.iter().map(|name| Remote(name).id()).collect();
            draft.mentions.retain(|_| version > 0 || visibility == Visibility::Direct);
            let content = EVE.content(path, &"x".repeat(limits::REMOTE_PARTS_MAX * limits::REMOTE_PART_BYTES - 100));
            let post = host.store_with(EVE, draft, &content);
            let response = host.evaluate(operator_id(), Query::Federation(FederationQuery::Post(EVE.id(), post)));
            let Ok(QueryResponse::Posts { posts, .. }) = response else { panic!("{response:?}") };
            assert!(posts[0].details.remote() == Some(&content), "a long post stays whole");
        }
    }
    let servers = (0..limits::DELAYED_SERVERS_MAX as u64).map(|id| ServerId(!id));
    let activity = Activity::Undo(EVE.id(), Toggle::Boost(parent));
    let to = vec![EVE.id(); limits::POST_TOPICS_MAX + 2];
    let delayed = Outgoing { activity, to, servers: Some(servers.collect()), ..host.outbox().remove(0).1 };
    host.run_as_operator(Operation::set(Collection::Delayed, RecordKey::Id(EVE.id()), Value::of(&delayed)));
    let entries = host.rows.table(Table::Log).into_iter().map(|(_, bytes)| bytes);
    let longest =
        entries.filter(|bytes| entry::parse::<Payload>(bytes).is_ok()).map(|bytes| bytes.len()).max().unwrap();
    // `POST_BYTES_MAX` leaves 512 bytes besides the vector. An origin and its numbers may be 32 bytes longer than here.
    assert!((limits::POST_BYTES_MAX..=limits::POST_BYTES_MAX + 512 - 32).contains(&longest), "{longest}");
}

#[test]
fn long_remote_posts_and_profiles_do_not_make_a_list_exceed_a_frame() {
    let mut host = site();
    let html = "x".repeat(150_000);
    let all = Vec::from_iter((0..10).map(|number| format!("u{number}")));
    for remote in all.iter().map(|name| Remote(name)) {
        let mut draft = remote.actor();
        let uri = remote.url("actor");
        let profile = RemoteProfile { uri: uri.clone(), note: html.clone(), ..RemoteProfile::default() };
        let parts;
        (draft.actor.profile, parts) = Body::split(&uri, &profile, 1_000).unwrap();
        host.store_parts(remote, parts);
        host.receive(remote, Received::Actor(Box::new(draft)));
        let draft = RemoteDraft { mentions: vec![user(ANN)], ..remote.note("1", "long") };
        host.store_with(remote, draft, &remote.content("1", &html));
    }
    assert_eq!(host.notifiers(ANN).len(), all.len());
    for query in [Query::notifications(40), Query::Profiles(all.iter().map(|name| Remote(name).handle()).collect())] {
        let bytes = tagged::encode(&host.response(ANN, query)).len();
        assert!((html.len()..limits::ANSWER_BYTES_MAX + 10_000).contains(&bytes), "{bytes}");
    }
}

#[test]
fn of_many_long_remote_mentions_the_newest_stay_whole() {
    let mut host = site();
    host.meet(EVE);
    for number in 0..30 {
        let path = format!("{number:02}");
        let length = if number < 2 { 10 } else { 16_000 + number };
        let draft = RemoteDraft { mentions: vec![user(ANN)], ..EVE.note(&path, "long") };
        host.store_with(EVE, draft, &EVE.content(&path, &"語".repeat(length)));
    }
    let QueryResponse::Notifications { found, .. } = host.response(ANN, Query::notifications(40)) else { panic!() };
    let is_whole = |post: &Option<PostView>| !post.as_ref().unwrap().details.remote().unwrap().html.is_empty();
    let whole = Vec::from_iter(found.iter().map(|one| is_whole(&one.post)));
    assert_eq!(whole, [vec![true; 21], vec![false; 7], vec![true; 2]].concat());
}

#[test]
fn a_remote_post_is_edited_at_the_date_that_its_server_states() {
    let mut host = site();
    host.meet(EVE);
    let published = Wall(NOW - DAY);
    let cases = [("1", NOW - DAY / 2, Some(NOW - DAY / 2)), ("2", published.0, None), ("3", NOW + DAY, Some(NOW))];
    for (path, updated, edited) in cases {
        let mut draft = EVE.note(path, "found late");
        draft.post.updated = Some(Wall(updated));
        let content = RemoteContent { published: Some(published), ..EVE.content(path, "found late") };
        let post = host.store_with(EVE, draft, &content);
        let response = host.evaluate(operator_id(), Query::Federation(FederationQuery::Post(EVE.id(), post)));
        let Ok(QueryResponse::Posts { posts, .. }) = response else { panic!("{response:?}") };
        let seconds = |micros: u64| micros / 1_000_000;
        assert_eq!(posts[0].edited_at().map(|at| seconds(at.0)), edited.map(seconds));
    }
}

#[test]
fn search_finds_the_end_of_a_long_post_with_and_without_the_index() {
    let mut host = connected();
    host.store_with(
        EVE,
        EVE.note("long", "start"),
        &EVE.content("long", &format!("<p>{}</p><p>he<b>ron</b></p>", "reed ".repeat(3_000))),
    );
    (0..40).for_each(|number| _ = host.store(EVE, &format!("n{number}"), |_| {}));
    for _ in 0..5 {
        assert_eq!(host.sees(ANN, Timeline::Search("heron".into())), ["start"]);
        host.write(Write::Index);
    }
}

fn long_post() -> RemoteContent {
    EVE.content("long", &"x".repeat(limits::POST_BYTES_MAX))
}

#[test]
#[ignore = "prints a new fixture"]
fn print_fixture() {
    let mut host = Host { rows: rows_of_version_11(), requests: 1_000, ..Host::new("a", NOW + DAY) };
    expire(&mut host);
    host.store(EVE, "new", |_| {});
    host.receive(EVE, Received::Undo(EVE.url("like"), None));
    host.write(Write::Truncate(host.store_state().vector));
    for table in Table::ALL {
        for (key, value) in host.rows.table(table) {
            println!("{table:?} {} {}", HEXLOWER.encode(&key), HEXLOWER.encode(&value));
        }
    }
}

#[test]
fn a_store_of_version_11_keeps_its_remote_posts_and_its_outbox() {
    let mut stored = indexed(Host { rows: rows_of_version_11(), ..Host::new("a", NOW + DAY) });
    let replica = current("b", Some(&stored));
    assert_eq!(stored.store_state().digest, replica.store_state().digest);
    assert_eq!(counts::verify(&stored.rows), Some(Vec::new()));
    stored.requests = 1_000;
    stored.receive(FAY, Received::Post(Box::new(FAY.note("deleted", "late"))));
    for host in [&stored, &replica] {
        assert_eq!(host.sees(CAT, Timeline::Remote), ["edited", "long"]);
        assert_eq!(host.views(CAT, Timeline::Remote)[1].details.remote(), Some(&long_post()));
        assert_eq!(host.notifiers(BOB), [(NotificationKind::Mention, FAY.handle())]);
        assert_eq!(
            host.notifiers(ANN),
            [NotificationKind::Like, NotificationKind::Follow].map(|kind| (kind, EVE.handle()))
        );
        let [(_, waiting)] = &host.outbox()[..] else { panic!() };
        assert_eq!(host.inboxes(waiting), [EVE.url("inbox")]);
    }
}

#[test]
fn a_store_of_version_12_keeps_what_it_has_erased_and_undone() {
    let rows = parse(include_str!("../../../../tests/formats/disk-12.txt"));
    let mut stored = indexed(Host { rows, requests: 2_000, ..Host::new("a", NOW + 4 * DAY) });
    stored.apply(&snapshot_parts(&Host { rows: rows_of_version_11(), ..Host::new("a", NOW) }));
    assert_eq!(stored.sees(CAT, Timeline::Remote), ["new"]);
    assert_eq!(stored.notifiers(ANN), [(NotificationKind::Follow, EVE.handle())]);
    assert_eq!(stored.notifiers(BOB), [(NotificationKind::Mention, FAY.handle())]);
    // The stored undo does not end a like that is days later, although that has the same id.
    let liked = stored.views(ANN, Timeline::Home)[0].post_id();
    stored.receive(EVE, Received::Toggle(EVE.url("like"), Toggle::Like(liked.clone())));
    assert_eq!(stored.view(ANN, &liked).unwrap().details.likes, 1);
    expire(&mut stored);
    assert!(stored.sees(CAT, Timeline::Remote).is_empty());
    assert_eq!(counts::verify(&stored.rows), Some(Vec::new()));
}
