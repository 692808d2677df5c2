//! The rows that each request visits, at 1, 10 and 100 times the usual size in each dimension.

use std::collections::BTreeMap;

use crate::dispatch::commands::stored::CommandRequest;
use crate::replica::caching::cache::Cache;
use crate::service::testing::requests;
use crate::service::testing::requests::NEW_KEY;
use crate::service::testing::scale::{
    Site, key, mark, name, poll, private, quote, register, relate, text, user, with_poll,
};
use crate::service::{Write, WriteOutcome};
use crate::social::context::AdmissionRules;
use gaggle_base::limits;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::numbered;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::dated::{Dated, DatedWrite};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::personal::{FilterContext, FilterSettings, ListMember, ListSettings, MuteOptions};

/// The usual size, which fills a page.
const USUAL: u32 = requests::PAGE;
/// The accounts below this number have fixed roles.
const FIRST: u32 = 10;
/// The rows by which any cost may vary, for example with how far a list was read ahead.
const SLACK: usize = 60;
/// The rows that a request which is allowed to grow may visit for each unit of size.
const ROWS_PER_UNIT: usize = 64;
const THEN: u64 = 1_600_000_000_000_000;

/// A way in which a community grows.
struct Dimension {
    name: &'static str,
    /// The writes that add one unit, given account 0's post and an unused account.
    grow: fn(&PostId, u32) -> Vec<(u32, Operation)>,
}

fn hello() -> Operation {
    Operation::post(text("hello"))
}

fn message(to: u32) -> Operation {
    Operation::direct(vec![name(to)], text("hello"))
}

fn add_device(who: u32) -> Vec<(u32, Operation)> {
    vec![(NEW_KEY + who, Operation::add_device_by_password(name(0), text("password")))]
}

const DIMENSIONS: &[Dimension] = &[
    Dimension { name: "accounts", grow: |_, who| vec![(1_000 + who, register(1_000 + who))] },
    Dimension { name: "followers", grow: |_, who| vec![(who, Operation::follow(name(0)))] },
    Dimension { name: "follow requests", grow: |_, who| vec![(who, Operation::follow(name(0)))] },
    Dimension { name: "follows", grow: |_, who| vec![(0, Operation::follow(name(who))), (who, hello())] },
    Dimension { name: "posts", grow: |_, _| vec![(0, hello())] },
    Dimension { name: "hashtags", grow: |_, who| vec![(who, Operation::post(text("#vote")))] },
    Dimension { name: "private posts", grow: |_, _| vec![(0, private("hello"))] },
    Dimension { name: "likes", grow: |post, who| vec![(who, mark(Collection::Like, post))] },
    Dimension { name: "boosts", grow: |post, who| vec![(who, mark(Collection::Boost, post))] },
    Dimension { name: "quotes", grow: |post, who| vec![(who, quote(post))] },
    Dimension { name: "replies", grow: |post, who| vec![(who, Operation::reply(post.clone(), text("hello")))] },
    Dimension { name: "votes", grow: |post, who| vec![(who, Operation::vote(post.clone(), &poll(), [0]))] },
    Dimension { name: "notifications", grow: |_, who| vec![(who, Operation::post(text("hello @u00000")))] },
    Dimension { name: "conversations", grow: |_, who| vec![(0, message(who))] },
    Dimension { name: "messages", grow: |_, _| vec![(1, message(0))] },
    Dimension {
        name: "blocks",
        grow: |_, who| {
            vec![
                (0, relate(Collection::Block, who)),
                (0, relate(Collection::Mute, who)),
                (who, relate(Collection::Block, 0)),
            ]
        },
    },
    Dimension { name: "filters", grow: |_, who| vec![(0, requests::keyword(who))] },
    Dimension { name: "devices", grow: |_, who| add_device(who) },
    Dimension {
        name: "revoked devices",
        grow: |_, who| [add_device(who), vec![(0, Operation::revoke_device(user(NEW_KEY + who)))]].concat(),
    },
];

/// The requests that may grow in proportion to some dimensions. `docs/design/derived-data.md` states their bounds.
const LINEAR: &[(&[&str], &[&str])] = &[
    // The response is the whole list.
    (&["all names"], &["accounts"]),
    (&["names of followers"], &["followers"]),
    (&["names of followees"], &["follows"]),
    (&["devices"], &["devices"]),
    // Any of them can change the response.
    (&["suggestions"], &["follows"]),
    (&["thread"], &["replies"]),
    // A list skips its members' direct messages, and after 10,000 says where to continue.
    (&["list"], &["messages"]),
    // Each post is compared with every keyword.
    (&["at", "one", "versions", "thread", "search", "hashtag", "by", "profile posts"], &["filters"]),
    (&["home", "home with history", "public", "readable"], &["filters"]),
    // Each account that has boosted the post is notified.
    (&["edit"], &["boosts"]),
    // The post names all of its author's exclusions.
    (&["post privately"], &["blocks"]),
    // These write one batch, and leave the rest to background steps.
    (&["lock", "unlock", "suspend"], &["followers", "follow requests"]),
    (&["suspend", "delete the account"], &["follows", "posts", "private posts", "conversations"]),
];

/// A site on which account 0 has a post with a poll, a friend, a list and a filter.
fn community(accounts: u32) -> (Site, PostId) {
    let mut site = Site::new(accounts);
    let filter = FilterSettings { title: "words".into(), contexts: vec![FilterContext::Home], ..Default::default() };
    let list = ListSettings { title: "friends".into(), ..Default::default() };
    let member = ListMember { account: user(1) };
    site.run_all([
        (0, Operation::follow(name(1))),
        (1, Operation::follow(name(0))),
        (0, Operation::set_password("password").unwrap()),
        (0, Operation::set(Collection::Filter, numbered::key(1, 0), Value::of(&filter))),
        (0, Operation::set(Collection::List, numbered::key(1, 0), Value::of(&list))),
        (0, Operation::set(Collection::ListMember, numbered::member_key(1, user(1)), Value::of(&member))),
    ]);
    let post = site.run(0, with_poll());
    (site, post)
}

/// The cost of each request. Writes are undone.
fn costs(site: &mut Site, post: &PostId) -> BTreeMap<String, usize> {
    // Other accounts go on posting, so the site's newest posts are always a mix.
    site.run_all((3..FIRST).map(|who| (who, hello())));
    site.run(0, Operation::offer_code("code", Wall(site.host.wall.0 + 60_000_000)).unwrap());
    site.settle();
    let mut costs = BTreeMap::new();
    for (label, who, query) in requests::queries(site, post) {
        let request = site.request(who, query);
        let cache = &mut Cache::default();
        if request.query.is_home_page() {
            site.measure(&request, cache);
        }
        costs.insert(label, site.measure(&request, cache).1);
    }
    let rules = site.host.rules.clone();
    let commands = requests::commands(post).into_iter().map(|(label, who, command)| {
        let id = "command".parse().unwrap();
        (
            label,
            Write::Command(CommandRequest {
                site: Default::default(),
                terms: None,
                key: key(who),
                id,
                command,
                rules: rules.clone(),
            }),
        )
    });
    let operations = requests::operations(post).into_iter().map(|(label, who, op)| (label, site.write(who, op)));
    for (label, write) in Vec::from_iter(operations.chain(commands)) {
        let (outcomes, rows) = site.commit(vec![write], limits::LOG_BLOCK_ENTRIES);
        let is_done = matches!(outcomes[0].1, WriteOutcome::Request(Ok(_)) | WriteOutcome::Command(Ok(_)));
        assert!(is_done, "{label}: {outcomes:?}");
        assert_eq!(costs.insert(label, rows.cost.get()), None);
        rows.rows.undo();
    }
    costs
}

#[test]
fn no_cost_grows_faster_than_its_result_needs() {
    let small = community(FIRST);
    let large = community(FIRST + 101 * USUAL);
    let mut failures = Vec::new();
    for Dimension { name, grow } in DIMENSIONS {
        let (base, post) = if *name == "accounts" { &small } else { &large };
        let mut site = base.copy();
        if *name == "follow requests" {
            site.run(0, Operation::set_own(Collection::Locked, Value::On));
        }
        let [usual, tenfold, hundredfold] = [0..USUAL, USUAL..10 * USUAL, 10 * USUAL..100 * USUAL].map(|units| {
            site.run_all(units.flat_map(|unit| grow(post, FIRST + unit)));
            costs(&mut site, post)
        });
        for (label, usual) in usual {
            let found = [usual, tenfold[&label], hundredfold[&label]];
            let may_grow = LINEAR.iter().any(|(labels, with)| labels.contains(&label.as_str()) && with.contains(name));
            let growth = if may_grow { ROWS_PER_UNIT * USUAL as usize } else { 0 };
            if found[1] > 2 * usual + SLACK + 10 * growth || found[2] > 2 * usual + SLACK + 100 * growth {
                failures.push(format!("{label} grows with {name}: {found:?}"));
            }
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

/// With options, each repeat is stored.
#[test]
fn a_mute_costs_the_same_however_often_it_was_repeated() {
    let (mut site, _) = community(FIRST);
    let options = MuteOptions { keeps_notifications: true, expires: None };
    site.run(0, relate(Collection::Mute, 1));
    site.run(0, Operation::set_account(Collection::MuteOptions, name(1), Value::of(&options)));
    let [usual, tenfold] = [USUAL, 10 * USUAL].map(|repeats| {
        site.run_all((0..repeats).map(|_| (0, relate(Collection::Mute, 1))));
        let write = site.write(0, relate(Collection::Mute, 1));
        let (outcomes, rows) = site.commit(vec![write], limits::LOG_BLOCK_ENTRIES);
        assert!(matches!(outcomes[0].1, WriteOutcome::Request(Ok(_))), "{outcomes:?}");
        let cost = rows.cost.get();
        rows.rows.undo();
        cost
    });
    assert!(tenfold <= usual + SLACK, "{usual} and {tenfold}");
}

#[test]
fn an_imported_follow_or_like_visits_few_rows() {
    let mut site = Site::at("a");
    site.host.wall = Wall(THEN + THEN / 10);
    site.run_all((0..=100).map(|who| (who, register(who))));
    let post = site.run(100, Operation::post(text("hello")));
    site.host.rules = AdmissionRules::of_import();
    let costs = [Operation::follow(format!("~{}", user(100))), mark(Collection::Like, &post)].map(|op| {
        let Operation::Record(record) = op else { panic!("not a record") };
        let line = |who| {
            let at = Hlc::at(Wall(THEN + u64::from(who) * 2 + record.collection as u64));
            site.write(who, Operation::Dated(Dated::from_parts(at, DatedWrite::Record(record.clone())).into()))
        };
        let writes = (0..100).map(line).collect();
        let (outcomes, rows) = site.commit(writes, limits::LOG_BLOCK_ENTRIES);
        assert!(outcomes.iter().all(|(_, outcome)| matches!(outcome, WriteOutcome::Request(Ok(_)))));
        rows.cost.get() / 100
    });
    // Each is its account's first, so it also writes the card.
    println!("rows of a follow and of a like: {costs:?}");
    assert!(costs[0] <= 69 && costs[1] <= 52, "{costs:?}");
    site.assert_exact();
}
