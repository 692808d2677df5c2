//! Random decisions of two ranks of staff on two sides of a partition, against a list of facts.

use std::collections::{BTreeMap, BTreeSet};

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{RngCore, SeedableRng};

use crate::service::testing::club::{ANN, BOB, CAT, DAN, merge};
use crate::service::testing::federation::{EVE, FAY};
use crate::service::testing::host::{Host, user};
use crate::service::testing::staff::hosts;
use crate::social::tables::records;
use gaggle_base::id::UserId;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::admin::Role;
use gaggle_protocol::model::users::bulk::Measure;
use gaggle_protocol::model::users::sanction::{Source, Step};
use gaggle_protocol::model::users::strike::{self, Appeal, Decision, Strike};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Fact {
    /// With the key of its strike.
    Sanction(UserId),
    Pardon,
    Block,
    Unblock,
    /// The decision of this turn is undone or overturned.
    Void(usize),
}

/// What one side knows.
#[derive(Default, Clone)]
struct Model {
    facts: BTreeSet<(usize, UserId, Fact)>,
    actions: BTreeMap<usize, UserId>,
}

impl Model {
    fn about(&self, account: UserId) -> impl DoubleEndedIterator<Item = (usize, Fact)> {
        self.facts.iter().filter(move |(_, of, _)| *of == account).map(|(turn, _, fact)| (*turn, *fact))
    }

    /// The turns and strikes of the sanctions that are not void, after the last pardon that is not.
    fn decisions(&self, account: UserId) -> Vec<(usize, UserId)> {
        let valid =
            self.about(account).rev().filter(|(turn, _)| self.about(account).all(|(_, one)| one != Fact::Void(*turn)));
        let current = valid.take_while(|(_, fact)| *fact != Fact::Pardon);
        current
            .filter_map(|(turn, fact)| if let Fact::Sanction(strike) = fact { Some((turn, strike)) } else { None })
            .collect()
    }

    fn is_blocked(&self, account: UserId) -> bool {
        self.about(account).map(|(_, fact)| fact).rfind(|fact| matches!(fact, Fact::Block | Fact::Unblock))
            == Some(Fact::Block)
    }
}

/// The moderator Cat, the member Dan, and two remote accounts. Ann is the admin, and Bob the other moderator.
fn accounts() -> [UserId; 4] {
    [user(CAT), user(DAN), EVE.id(), FAY.id()]
}

/// Takes one random decision on one side, and returns the facts that it should add.
fn decide(
    host: &mut Host,
    model: &mut Model,
    of: Collection,
    turn: usize,
    pick: &mut dyn FnMut(usize) -> usize,
) -> Vec<(UserId, Fact)> {
    let by = [ANN, BOB][pick(2)];
    let index = pick(4);
    let is_local = index < 2;
    let may = |account: &UserId| by == ANN || *account != user(CAT);
    let account = accounts()[index];
    let some = Vec::from_iter(accounts().into_iter().filter(|one| *one == account || pick(3) == 0));
    let set = |value| Operation::set_account(of, format!("~{account}"), value);
    let by = Some(by);
    let (measure, impose, lift) = match of == Collection::Suspend {
        true => (strike::Measure::Suspend, Measure::Suspend, Measure::Unsuspend),
        false => (strike::Measure::Silence, Measure::Silence, Measure::Unsilence),
    };
    let facts = match pick(9) {
        0 => {
            let strike = is_local.then(|| Strike::new(account, measure, "").write(turn.to_string()));
            assert_eq!(host.moderate(by, [set(Value::On)].into_iter().chain(strike).collect()), may(&account));
            vec![(account, Fact::Sanction(Strike::key(account, turn.to_string())))]
        }
        1 => {
            assert_eq!(host.moderate(by, vec![set(Value::Off)]), may(&account));
            vec![(account, Fact::Pardon)]
        }
        2 => {
            let id = *model.actions.entry(turn).or_insert(host.bulk(by, impose, &some));
            some.iter().map(|one| (*one, Fact::Sanction(Strike::key(*one, id.0)))).collect()
        }
        3 => {
            model.actions.insert(turn, host.bulk(by, lift, &some));
            some.iter().filter(|one| !model.decisions(**one).is_empty()).map(|one| (*one, Fact::Pardon)).collect()
        }
        4 | 5 => {
            let Some((ordered, id)) = model.actions.iter().nth_back(pick(3)) else { return Vec::new() };
            host.undo_bulk(by, *id);
            accounts().map(|one| (one, Fact::Void(*ordered))).into()
        }
        _ if is_local => {
            let Some(&(imposed, strike)) = model.decisions(account).get(pick(2)) else { return Vec::new() };
            let record = |of, value| vec![Operation::set(of, RecordKey::Id(strike), value)];
            let is_approved = pick(4) > 0;
            host.moderate(None, record(Collection::Appeal, Value::of(&Appeal { account, text: "why".into() })));
            let decision = Value::of(&Decision { is_approved, base: String::new() });
            assert_eq!(host.moderate(by, record(Collection::AppealDecision, decision)), may(&account));
            Vec::from_iter(is_approved.then_some((account, Fact::Void(imposed))))
        }
        _ => {
            let (step, value, fact) = match model.is_blocked(account) {
                true => (Step::Unblock, Value::Off, Fact::Unblock),
                false => (Step::Impose(Source::Block), Value::On, Fact::Block),
            };
            let id = step.request_id(&host.timed_id());
            assert!(host.moderate_as(None, id, vec![set(value)]));
            vec![(account, fact)]
        }
    };
    facts.into_iter().filter(|(account, _)| may(account)).collect()
}

fn run(seed: u64) {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut hosts = hosts();
    let mut models = <[Model; 2]>::default();
    let mut pick = |below: usize| usize::try_from(random.next_u32()).unwrap() % below;
    let of = [Collection::Suspend, Collection::Silence][pick(2)];
    hosts[0].register(DAN, "dan");
    for (who, role) in [(ANN, Role::Admin), (BOB, Role::Moderator), (CAT, Role::Moderator)] {
        hosts[0].run_as_operator(Role::change(user(who), Some(role)).1);
    }
    for turn in 0..=60 {
        let side = pick(2);
        let now = hosts[0].wall.max(hosts[1].wall).0 + 1_000_000;
        hosts.iter_mut().for_each(|host| (host.wall.0, host.rules.is_cut_off) = (now, true));
        if turn % 60 == 0 || pick(6) == 0 {
            let [one, other] = &mut hosts;
            // Each gets the other's writes before its corrections.
            let missed = other.missing_batches(one);
            one.pull(other);
            missed.into_iter().for_each(|batch| drop(other.write(batch)));
            merge(one, other);
            let [mut known, more] = models;
            known.facts.extend(more.facts);
            known.actions.extend(more.actions);
            models = [known.clone(), known];
            hosts[side].compact_after([0, 10][pick(2)]);
        } else {
            let facts = decide(&mut hosts[side], &mut models[side], of, turn, &mut pick);
            models[side].facts.extend(facts.into_iter().map(|(account, fact)| (turn, account, fact)));
        }
        for ((host, model), account) in hosts.iter().zip(&models).flat_map(|side| accounts().map(|one| (side, one))) {
            let expected = model.is_blocked(account) || !model.decisions(account).is_empty();
            let found = records::has_owner(&host.rows, of, &RecordKey::Account(account));
            assert_eq!(found, expected, "seed {seed}, turn {turn}: {:?}", Vec::from_iter(model.about(account)));
        }
    }
}

#[test]
fn each_account_is_in_the_state_of_the_model() {
    (0..200).for_each(run);
}
