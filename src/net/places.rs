//! A pool of slots with a limit per user, so that nobody can take them all.

use std::sync::{Arc, Mutex, PoisonError};

use gaggle_base::rate_limit::Counts;

/// A pool of slots with a total limit and a limit per user. Dropping a [`Place`] frees its slot.
#[derive(Debug)]
pub struct Places<K> {
    max: usize,
    each_max: usize,
    taken: Mutex<Counts<K>>,
}

impl<K: Ord + Clone> Places<K> {
    /// Creates a pool of `max` slots, of which each user may hold `each_max`.
    pub fn new(max: usize, each_max: usize) -> Arc<Self> {
        Arc::new(Self { max, each_max, taken: Mutex::default() })
    }

    /// Takes a slot; `None` if the pool or this user is at its limit.
    pub fn take(self: &Arc<Self>, user: K) -> Option<Place<K>> {
        let mut taken = self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        if taken.total() >= self.max || taken.of(&user) >= self.each_max {
            return None;
        }
        taken.add(user.clone());
        Some(Place { places: Arc::clone(self), user })
    }

    /// The number of free slots in the pool.
    pub fn free(&self) -> usize {
        self.max - self.taken.lock().unwrap_or_else(PoisonError::into_inner).total()
    }
}

/// One slot of a [`Places`] pool. Dropping it frees the slot.
#[derive(Debug)]
pub struct Place<K: Ord + Clone> {
    places: Arc<Places<K>>,
    user: K,
}

impl<K: Ord + Clone> Place<K> {
    /// The user who holds the slot.
    pub fn user(&self) -> &K {
        &self.user
    }
}

impl<K: Ord + Clone> Drop for Place<K> {
    fn drop(&mut self) {
        self.places.taken.lock().unwrap_or_else(PoisonError::into_inner).remove(&self.user);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nobody_takes_all_places_and_each_is_free_again() {
        let places = Places::new(5, 3);
        let mut ann: Vec<_> = (0..3).map(|_| places.take("ann").unwrap()).collect();
        assert!(places.take("ann").is_none());
        let bob = [places.take("bob").unwrap(), places.take("bob").unwrap()];
        assert!(places.take("bob").is_none() && places.free() == 0, "all are taken");
        ann.pop();
        assert!(places.take("carl").is_some());
        drop((ann, bob));
        assert_eq!(places.free(), 5);
    }
}
