//! The event queue. Events are ordered by time, and ties by the order of scheduling, which keeps runs deterministic.
//!
//! Pushing and popping events is half of a run's work. So the heap holds only small keys, and the larger events stay in
//! fixed slots until they are due.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

use super::world::Event;

/// An event's sort key: its time and its serial number.
pub(crate) type Due = (u64, u64);

/// The scheduled events.
#[derive(Debug, Default)]
pub(crate) struct Queue {
    scheduled: u64,
    /// A min-heap of each event's key and its index in `slots`.
    order: BinaryHeap<Reverse<(Due, usize)>>,
    slots: Vec<Option<Event>>,
    free: Vec<usize>,
}

impl Queue {
    pub(crate) fn push(&mut self, at: u64, event: Event) {
        self.scheduled += 1;
        let slot = self.free.pop().unwrap_or_else(|| {
            self.slots.push(None);
            self.slots.len() - 1
        });
        self.slots[slot] = Some(event);
        self.order.push(Reverse(((at, self.scheduled), slot)));
    }

    /// Removes the earliest event, unless it is due after `until`.
    pub(crate) fn pop_until(&mut self, until: u64) -> Option<(Due, Event)> {
        let Reverse(((at, _), _)) = self.order.peek()?;
        if *at > until {
            return None;
        }
        let Reverse((due, slot)) = self.order.pop()?;
        self.free.push(slot);
        self.slots[slot].take().map(|event| (due, event))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_are_ordered_by_time_then_by_insertion() {
        let mut queue = Queue::default();
        for (proc, at) in [5, 3, 5, 4].into_iter().enumerate() {
            queue.push(at, Event::Start { proc });
        }
        let mut next = |until| match queue.pop_until(until) {
            Some(((at, _), Event::Start { proc })) => Some((at, proc)),
            _ => None,
        };
        assert_eq!([next(2), next(4), next(4), next(4)], [None, Some((3, 1)), Some((4, 3)), None]);
        assert_eq!([next(9), next(9), next(9)], [Some((5, 0)), Some((5, 2)), None]);
    }
}
