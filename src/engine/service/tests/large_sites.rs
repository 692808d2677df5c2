//! Work that an index or a stored position keeps small: its rows at two sizes, and its results with and without the index.

use crate::dispatch::commands::stored::CommandRequest;
use crate::dispatch::query::QueryRequest;
use crate::replica::caching::cache::Cache;
use crate::replica::rows::{RowsMut, Table};
use crate::service::testing::club::{ANN, BOB, CAT, composed, mark, reply};
use crate::service::testing::federation::{DAY, EVE, FAY, HOUR, Remote, connected, expire_all};
use crate::service::testing::host::{Host, user};
use crate::service::testing::scale::Site;
use crate::service::testing::staff::suspension;
use crate::service::{Write, WriteOutcome};
use crate::social::compaction::CompactionStep;
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_base::topology::Readers;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Activity, FederationQuery, Received};
use gaggle_protocol::model::posts::post::{PostId, Visibility};
use gaggle_protocol::model::record::{Value, operator_id, operator_key};
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{AdminQuery, PostsQuery, Query, TimeRange, Timeline};
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::personal::RequestDecision;
use gaggle_protocol::model::users::selection::{AccountOrigin, Selection};
use gaggle_protocol::order::Timestamp;

fn site() -> Site {
    let mut site = Site::at("a");
    site.host = connected();
    site.settle();
    site
}

/// Adds accounts of one server, and two remote posts for each, of which one is a reply.
fn grow(host: &mut Host, root: &PostId, numbers: std::ops::Range<u32>) {
    for name in numbers.map(|number| format!("r{number}")) {
        let mut draft = Remote(&name).actor();
        draft.actor.uri = format!("https://big.example/{name}");
        draft.actor.handle = format!("{name}@big.example");
        draft.actor.inbox = "https://big.example/inbox".to_owned();
        let key = gaggle_protocol::model::remote::remote_key(&draft.actor.uri);
        host.perform(key, Action::Receive(Received::Actor(Box::new(draft)))).unwrap();
        host.store(FAY, &name, |draft| draft.parent = Some(root.clone()));
        host.store(FAY, &format!("{name}/2"), |_| ());
    }
}

fn queries(host: &Host, leaf: &PostId) -> Vec<(UserId, Query)> {
    let at = host.view(ANN, leaf).unwrap().details.created;
    let timelines = [Timeline::Local, Timeline::Context(at), Timeline::Search("rare".into())];
    let mut pages = Vec::from(timelines.map(|of| PostsQuery::newest(of, 20)));
    for (before, floor) in [(None, host.store_state().hlc), (Timestamp::first_of(at), Hlc::ZERO)] {
        let mut page = PostsQuery::newest(Timeline::HomeWithHistory, 20);
        page.before = before;
        page.floor = Some(floor);
        pages.push(page);
    }
    let selections: [fn(&mut Selection); 7] = [
        |_| (),
        |one| one.origin = Some(AccountOrigin::Remote),
        |one| one.domain = Some("eve.example".into()),
        |one| one.domain = Some("*.example".into()),
        |one| one.filter.name = Some("ev".into()),
        |one| one.filter.name = Some("an".into()),
        |one| one.filter.is_suspended = Some(true),
    ];
    let mut of_staff = Vec::new();
    for (change, from_oldest) in selections.into_iter().flat_map(|change| [(change, false), (change, true)]) {
        let mut selection = Selection::default();
        let mut range = TimeRange::ALL;
        change(&mut selection);
        range.limit = 10;
        range.from_oldest = from_oldest;
        of_staff.push(Query::Admin(AdminQuery::Selected(Box::new(selection), range)));
    }
    let deletion = host.outbox().into_iter().find(|(_, one)| one.activity == Activity::DeleteAccount).unwrap().1;
    let federation =
        [FederationQuery::Move(EVE.id(), FAY.id(), None), FederationQuery::Recipients(deletion.into(), None)];
    of_staff.extend(federation.map(Query::Federation));
    let pages = pages.into_iter().map(|page| (user(ANN), Query::Posts(page)));
    pages.chain(of_staff.into_iter().map(|query| (operator_id(), query))).collect()
}

fn measure(site: &mut Site, (who, query): &(UserId, Query)) -> (QueryResponse, usize) {
    site.measure(
        &QueryRequest::new(*who, query.clone(), Readers::Everybody, site.host.store_state().vector),
        &mut Cache::default(),
    )
}

#[test]
fn reads_cost_no_more_at_ten_times_the_size_and_find_what_a_scan_finds() {
    let mut site = site();
    let host = &mut site.host;
    let root = host.publish(ANN, composed("a rare word"));
    let leaf = host.publish(BOB, reply(&root, Visibility::Public, "rarely"));
    host.run(ANN, Operation::follow("bob"));
    host.run(ANN, Operation::set_account(Collection::Mute, EVE.handle(), Value::On));
    host.run(
        BOB,
        Operation::set_account(
            Collection::NotificationRequest,
            EVE.handle(),
            Value::of(&RequestDecision { accepted: true }),
        ),
    );
    host.run_as_operator(suspension(EVE.id(), Value::On));
    host.perform(crate::service::testing::host::key(CAT), Action::DeleteAccount).unwrap();
    // The first size gets its indexes from the build, and the second from each write.
    let [small, large] = [0..40, 40..400].map(|numbers| {
        grow(&mut site.host, &root, numbers);
        site.settle();
        site.assert_exact();
        let mut scanning = site.copy();
        scanning.host.rows.delete(Table::Meta, b"xs shortcuts");
        scanning.host.rows.delete(Table::Meta, b"search format 2");
        Vec::from_iter(queries(&site.host, &leaf).iter().map(|query| {
            let (found, rows) = measure(&mut site, query);
            let (expected, scanned) = measure(&mut scanning, query);
            assert_eq!(found, expected, "{query:?}");
            (format!("{:?}", query.1), rows, scanned)
        }))
    });
    for ((query, small, _), (_, large, scanned)) in small.into_iter().zip(large) {
        println!("{small} and {large} rows, or {scanned} without indexes: {query}");
        assert!(large <= small + small / 4, "{small} and {large} rows: {query}");
    }
    expire_all(&mut site.host);
    site.settle();
    site.assert_exact();
}

/// The rows of a pass that expires what is older than a day.
fn expire(site: &mut Site) -> usize {
    let action = Action::ExpireRemote(Hlc::ZERO, Hlc::at(Wall(site.host.wall.0 - DAY)));
    let id = site.host.timed_id();
    let rules = site.host.rules.clone();
    let request = CommandRequest {
        site: Default::default(),
        terms: None,
        key: operator_key(),
        id,
        command: action.into(),
        rules,
    };
    let (outcomes, rows) = site.commit(vec![Write::Command(request)], limits::LOG_BLOCK_ENTRIES);
    let (WriteOutcome::Command(Ok(done)), cost) = (&outcomes[0].1, rows.cost.get()) else { panic!("{outcomes:?}") };
    cost + done.outcome.next.map_or(0, |_| expire(site))
}

#[test]
fn expiry_visits_what_it_keeps_once_in_a_round() {
    let mut site = site();
    site.host.rules.source = crate::social::context::Source::Gateway;
    let liked = site.host.store(FAY, "liked", |_| ());
    site.host.run(ANN, mark(Collection::Like, &liked));
    for number in 0..10 * limits::REMOTE_POSTS_SCANNED {
        site.host.store(FAY, &number.to_string(), |draft| draft.mentions = vec![user(ANN)]);
    }
    site.host.wall.0 += HOUR;
    let later = site.host.store(FAY, "later", |_| ());
    site.host.wall.0 += DAY - HOUR / 2;
    let first = expire(&mut site);
    site.host.run(ANN, Operation::set_post(Collection::Like, liked.clone(), Value::Off));
    for (minutes, is_cheap) in [(59, true), (2, false)] {
        site.host.wall.0 += minutes * HOUR / 60;
        assert_eq!(expire(&mut site) < first / 5, is_cheap);
        assert_eq!([&liked, &later].map(|post| site.host.view(ANN, post).is_some()), [is_cheap, false]);
    }
}

#[test]
fn a_new_primary_continues_the_daily_pass_or_waits_for_the_next() {
    let mut host = site().host;
    // Each call is the first step of another primary.
    let mut elect = |at: u64| {
        let outcome = host.write(Write::Compact(CompactionStep::first(Wall(at), host.store_state().vector).daily()));
        let WriteOutcome::Compacting(next) = outcome else { panic!("{outcome:?}") };
        next.ended_pass().map(|began| began.0)
    };
    // The clock is also set far ahead, and back again.
    for start in [DAY, 2 * DAY, 900 * DAY, 3 * DAY] {
        assert_eq!([0, HOUR, DAY - 1].map(|later| elect(start + later)), [None, Some(start), Some(start)]);
    }
}
