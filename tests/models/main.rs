//! Stateright models of the two protocols behind the guarantees. [`election`] checks which process of a host may write.
//! [`replication`] checks acknowledgements, reads and entry ids across hosts.
//!
//! The checker visits every state within the bounds. A model that cannot fail proves nothing, so each one also has
//! variants with deliberate bugs, and a test fails if the checker misses one. `cargo test --test models -- --nocapture`
//! prints the numbers of states and the shortest counterexamples.
//!
//! Both models omit time, merge rules, snapshots, retention, causal order between origins and `ack = "all"`.

#![expect(clippy::unwrap_used, reason = "test code: a missing discovery is the failure")]

mod election;
mod replication;

use std::fmt::Debug;
use std::hash::Hash;

use stateright::{Checker, HasDiscoveries, Model};

/// Visits every state, and asserts that each `always` property holds and each `sometimes` property is reached.
fn holds<M>(name: &str, model: M)
where
    M: Model + Send + Sync + 'static,
    M::State: Clone + Debug + Hash + PartialEq + Send + Sync + 'static,
    M::Action: Clone + Debug + PartialEq + Send + Sync + 'static,
{
    let checker = model.checker().threads(2).spawn_bfs().join();
    println!("{name}: {} states, at most {} steps", checker.unique_state_count(), checker.max_depth());
    checker.assert_properties();
}

/// Asserts that the model violates `property`, and that the shortest counterexample has `steps` actions.
fn breaks<M>(name: &str, model: M, property: &'static str, steps: usize)
where
    M: Model + Clone + Send + Sync + 'static,
    M::State: Clone + Debug + Hash + PartialEq + Send + Sync + 'static,
    M::Action: Clone + Debug + PartialEq + Send + Sync + 'static,
{
    let mut shortest: Option<Vec<M::Action>> = None;
    let mut states = 0;
    loop {
        let wanted = HasDiscoveries::AnyOf([property].into());
        // The checker works in blocks of states and keeps the last counterexample of a block, which may not be the
        // shortest. So search again with a lower depth limit until none is found. The initial state has depth 1, and
        // states at the limit are skipped.
        let depth = shortest.as_ref().map_or(usize::MAX, |actions| actions.len() + 1);
        let checker = model.clone().checker().finish_when(wanted).target_max_depth(depth).spawn_bfs().join();
        states += checker.unique_state_count();
        match checker.discovery(property) {
            Some(found) => shortest = Some(found.into_actions()),
            None => break,
        }
    }
    assert!(shortest.is_some(), "{name}: nothing breaks {property:?} in {states} states");
    let actions = shortest.unwrap();
    println!("{name}: breaks {property:?} in {} steps ({states} states): {actions:?}", actions.len());
    assert_eq!(actions.len(), steps, "{name}: the shortest counterexample has changed");
}
