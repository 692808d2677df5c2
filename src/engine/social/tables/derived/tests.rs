//! Derived rows are exact after any writes, merges and interrupted builds, and change no response.

use proptest::prelude::*;

use crate::replica::caching::cache::Cache;
use crate::replica::rows::RowsMut as _;
use crate::replica::rows::Table;
use crate::service::testing::entries::{entries, recipes};
use crate::service::testing::requests;
use crate::service::testing::scale::{OPERATOR, Site, mark, name, poll, private, quote, text, user, with_poll};
use crate::service::{Write, WriteOutcome, forget_origin};
use crate::social::counts::verify;
use crate::social::tables::cards::Card;
use crate::social::tables::derived;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::posts::post::PostId;
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Timeline;
use gaggle_protocol::model::users::access::EmailAddress;

const ACCOUNTS: u32 = 4;

/// The kind of a write, its sender, the account or post that it is about, and its value.
type Recipe = (u8, u32, u32, u8);

fn operation((kind, who, other, value): Recipe, posts: &[PostId]) -> (u32, Operation) {
    let post = posts[if other % 2 == 0 { 0 } else { other as usize / 2 % posts.len() }].clone();
    let other = name(other % ACCOUNTS);
    let toggle = if value == 0 { Value::Off } else { Value::On };
    let op = match kind {
        0 => Operation::post(text("hello #vote")),
        1 => Operation::reply(post, text("hello")),
        2 => quote(&post),
        3 => private("hello"),
        4 => private(&format!("hello @{other}")),
        5 => Operation::direct(vec![other], text("hello")),
        6 => Operation::delete(posts[posts.len() - 1].clone()),
        7 => Operation::edit(post, text("changed #tag")),
        8 => Operation::vote(post, &poll(), [u32::from(value % 2)]),
        9 => Operation::set_post(Collection::Like, post, toggle),
        10 | 11 => Operation::set_post(Collection::Boost, post, toggle),
        12 => Operation::set_post(Collection::QuoteRevocation, posts[posts.len() - 1].clone(), toggle),
        13 => Operation::set_account(Collection::Block, other, toggle),
        14 => Operation::set_account(Collection::Mute, other, toggle),
        15 => Operation::set_own(Collection::Locked, toggle),
        16 => Operation::approve_follower(other),
        17 => {
            Operation::set_own(Collection::DisplayName, Value::Text(text(["Zoë", "A. Zoey", "Bo"][usize::from(value)])))
        }
        18 => {
            let address = EmailAddress { address: "ann@example.org".into(), confirmation: None };
            Operation::set_own(Collection::EmailAddress, if value == 0 { toggle } else { Value::of(&address) })
        }
        19 => Operation::set(Collection::AnnouncementReaction, RecordKey::Id(user(0)), toggle),
        20 => return (OPERATOR, Operation::set_account(Collection::Suspend, name(who.max(2)), toggle)),
        21 => return (OPERATOR, Operation::set_post(Collection::Remove, posts[posts.len() - 1].clone(), toggle)),
        _ => Operation::set_account(Collection::Follow, other, toggle),
    };
    (who, op)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(24))]

    /// Two hosts accept writes during a partition. One has its derived rows from the start, and the other builds them meanwhile.
    #[test]
    fn stored_rows_equal_a_recount_and_give_the_responses_of_a_scan(
        writes in prop::collection::vec((0..2_usize, (0..28_u8, 0..ACCOUNTS, 0..64_u32, 0..3_u8)), 60..140),
    ) {
        let mut sites = [Site::new(ACCOUNTS), Site::at("b")];
        sites[1].host.rows = sites[1].backup();
        let mut posts = vec![sites[0].run(0, with_poll()), sites[0].run(1, with_poll())];
        let heal = |[one, other]: &mut [Site; 2]| {
            one.host.pull(&other.host);
            other.host.pull(&one.host);
        };
        for (step, (side, recipe)) in writes.into_iter().enumerate() {
            if step % 16 == 0 {
                heal(&mut sites);
            }
            let site = &mut sites[side];
            let (who, op) = operation(recipe, &posts);
            let is_post = matches!(op, Operation::Post(_));
            let write = site.write(who, op);
            if matches!(site.host.write(write), WriteOutcome::Request(Ok(_))) && is_post {
                posts.push(PostId { author: user(who), request: site.last_id() });
            }
            if step > 30 {
                site.commit(vec![Write::Index], 1);
            }
        }
        heal(&mut sites);
        for site in &mut sites {
            site.settle();
            site.assert_exact();
        }
        let [site, other] = &mut sites;
        prop_assert_eq!(site.host.store_state().digest, other.host.store_state().digest);
        let plain = site.backup();
        for (label, who, query) in requests::queries(site, &posts[0]) {
            let request = site.request(who, query);
            prop_assert_eq!(request.evaluate_cached(&site.metered(), &mut Cache::default()), request.evaluate(&plain), "{}", label);
        }
    }

    /// These entries reuse request ids, claim the same names and trim.
    #[test]
    fn entries_in_any_order_keep_the_rows_exact(shuffled in recipes().prop_map(|all| entries(&all)).prop_shuffle()) {
        let mut site = Site::at("d");
        shuffled.iter().for_each(|entry| site.host.rows.apply(entry));
        site.assert_exact();
    }
}

#[test]
fn a_build_takes_bounded_steps() {
    let mut site = Site::new(100);
    let post = site.run(0, with_poll());
    site.run_all((1..100).map(|who| (who, mark(Collection::Like, &post))));
    site.host.rows = site.backup();
    for what in ["a store without derived rows", "a restore"] {
        assert_eq!(verify(&site.host.rows), None, "{what}");
        while derived::is_due(&site.host.rows) {
            assert!(site.commit(vec![Write::Index], 8).1.cost.get() < 300, "{what}");
            assert_eq!(site.posts(0, Timeline::One(post.clone()))[0].details.likes, 99, "{what}");
        }
        site.assert_exact();
        site.host.rows = site.backup();
        forget_origin(&mut site.host.rows);
    }
}

/// An unlock approves all requests with one timestamp.
#[test]
fn followers_with_the_same_timestamp_have_the_order_of_a_scan() {
    let mut site = Site::new(ACCOUNTS);
    let post = site.run(0, with_poll());
    site.run(0, Operation::set_own(Collection::Locked, Value::On));
    site.run_all((1..ACCOUNTS).map(|who| (who, Operation::follow(name(0)))));
    site.run(0, Operation::set_own(Collection::Locked, Value::Off));
    assert_responses_of_a_scan(&mut site, &post);
}

#[test]
fn a_public_post_is_the_last_one_although_a_private_one_has_the_same_time() {
    let [mut site, mut other] = [Site::new(ACCOUNTS), Site::at("b")];
    let post = site.run(0, with_poll());
    other.host.pull(&site.host);
    site.host.wall.0 += 1_000_000;
    other.host.wall = site.host.wall;
    let tied = [site.run(0, Operation::post(text("public"))), other.run(0, private("hidden"))];
    other.run(0, private("later"));
    site.host.pull(&other.host);
    let [public, hidden] = tied.map(|id| crate::social::tables::posts::find(&site.host.rows, &id).unwrap().0);
    assert!(public.hlc == hidden.hlc && public < hidden);
    assert_responses_of_a_scan(&mut site, &post);
}

fn assert_responses_of_a_scan(site: &mut Site, post: &PostId) {
    site.settle();
    let plain = site.backup();
    for (label, who, query) in requests::queries(site, post) {
        let request = site.request(who, query);
        assert_eq!(request.evaluate(&site.metered()), request.evaluate(&plain), "{label}");
    }
}

/// A store from before version 14 has the other rows, and no cards.
#[test]
fn cards_are_added_after_the_upgrade_while_the_other_rows_serve() {
    let mut site = Site::new(100);
    let post = site.run(0, with_poll());
    site.settle();
    let cards = |site: &Site| (0..100).filter_map(|who| Card::load(&site.host.rows, user(who))).count();
    // It lacks the position of their build too.
    let is_of_cards =
        |key: &[u8]| key == b"xs cards" || (0..100).any(|who| key == crate::social::tables::cards::key(user(who)));
    for (key, _) in site.host.rows.table(Table::Meta).iter().filter(|(key, _)| is_of_cards(key)) {
        site.host.rows.delete(Table::Meta, key);
    }
    assert_eq!(cards(&site), 0);
    for step in 1..=10 {
        assert!(derived::build_progress(&site.host.rows).unwrap().ends_with("% of the account cards"));
        site.commit(vec![Write::Index], 10);
        site.run(step, mark(Collection::Like, &post));
        assert_eq!(site.posts(step, Timeline::One(post.clone()))[0].details.marks, [Collection::Like]);
        assert_eq!((cards(&site), derived::Derived::open(&site.host.rows).is_some()), (10 * step as usize, true));
    }
    site.assert_exact();
}
