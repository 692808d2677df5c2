//! The bounds of a page in a list that is ordered by time.

use minicbor::{Decode, Encode};

use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;

/// One page of a list that is ordered by time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct TimeRange {
    /// Only items before this timestamp.
    #[n(0)]
    pub before: Option<Hlc>,
    /// Only items after this timestamp.
    #[n(1)]
    pub after: Option<Hlc>,
    /// Whether the page holds the oldest items of the range instead of the newest.
    #[n(2)]
    pub from_oldest: bool,
    /// The maximum number of items to return.
    #[n(3)]
    pub limit: u32,
    /// In a list of related accounts: also the accounts below this id that have the timestamp `before`. An unlock approves
    /// all follow requests with one timestamp.
    #[n(4)]
    pub before_account: Option<UserId>,
    /// Likewise, the accounts above this id that have the timestamp `after`.
    #[n(5)]
    pub after_account: Option<UserId>,
}

impl TimeRange {
    /// Every item, the newest first.
    pub const ALL: Self = Self {
        before: None,
        after: None,
        from_oldest: false,
        limit: u32::MAX,
        before_account: None,
        after_account: None,
    };

    /// Whether an account that entered a list at this timestamp is in the range.
    pub fn has_account(&self, at: Hlc, account: UserId) -> bool {
        let is_below = |before| at < before || (at == before && self.before_account.is_some_and(|id| account < id));
        let is_above = |after| at > after || (at == after && self.after_account.is_some_and(|id| account > id));
        self.before.is_none_or(is_below) && self.after.is_none_or(is_above)
    }

    /// The page of these items, the newest first. `load` is called only until the page is full, and may omit an item.
    pub fn select<K, T>(&self, mut items: Vec<(Hlc, K)>, load: impl Fn(K) -> Option<T>) -> Vec<(Hlc, T)> {
        items.retain(|(at, _)| self.before.is_none_or(|before| *at < before) && Some(*at) > self.after);
        items.sort_by_key(|(at, _)| if self.from_oldest { at.0 } else { u64::MAX - at.0 });
        let loaded = items.into_iter().filter_map(|(at, key)| Some((at, load(key)?)));
        let mut page: Vec<_> = loaded.take(to_usize(self.limit)).collect();
        if self.from_oldest {
            page.reverse();
        }
        page
    }
}
