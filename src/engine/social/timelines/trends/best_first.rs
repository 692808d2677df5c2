//! Fagin's threshold algorithm: the best items by a score that sorted lists bound, without reading the lists to their ends.

use std::collections::{BTreeSet, BinaryHeap};
use std::iter::from_fn;

/// Yields the items of some lists by descending score, except those without one.
///
/// Each list is sorted by a descending number. `combine` folds an item's numbers in all lists into an upper bound of its
/// score. So no unread item can beat one whose score reaches the combined numbers at the heads of the lists.
pub(super) fn best_first<T: Ord + Clone>(
    lists: impl Iterator<Item = impl Iterator<Item = (u64, T)>>,
    combine: fn(u64, u64) -> u64,
    score: impl Fn(&T) -> Option<u64>,
) -> impl Iterator<Item = T> {
    let mut lists: Vec<_> = lists.map(Iterator::peekable).collect();
    let mut seen = BTreeSet::new();
    let mut scored = BinaryHeap::<(u64, T)>::new();
    from_fn(move || {
        while let Some(bound) = lists.iter_mut().filter_map(|list| Some(list.peek()?.0)).reduce(combine)
            && scored.peek().is_none_or(|(best, _)| *best < bound)
        {
            let new = lists.iter_mut().filter_map(Iterator::next).filter(|(_, item)| seen.insert(item.clone()));
            scored.extend(new.filter_map(|(_, item)| Some((score(&item)?, item))));
        }
        scored.pop().map(|(_, item)| item)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn the_order_is_that_of_a_full_sort(items in proptest::collection::vec([0..9_u64, 0..9, 0..90], 0..30)) {
            let score = |item: &usize| Some(items[*item].iter().sum::<u64>());
            let list = |at: usize| items.iter().map(|numbers| numbers[at]).zip(0..).collect::<BTreeSet<_>>().into_iter().rev();
            let found: Vec<usize> = best_first((0..3).map(list), u64::saturating_add, score).collect();
            assert!(found.len() == items.len() && found.iter().rev().is_sorted_by_key(score));
        }
    }
}
