//! The automatic deletion of an account's old posts.
//!
//! A delete is final, so posts do not age by the wall clock alone. Each policy has a clock of its own. It starts at a time
//! on which the user's device and the cluster agree, and [advances](gaggle_base::steady::advance) as the steady clock does.

use minicbor::{Decode, Encode};

use crate::model::posts::post::PostId;
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall};

/// Which of an account's posts are deleted.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Policy {
    /// The age from which posts are deleted and boosts are undone.
    #[n(0)]
    pub days: u32,
    #[n(1)]
    pub keep: Vec<Exception>,
    /// Posts with at least so many likes stay.
    #[n(2)]
    pub min_likes: Option<u32>,
    /// Posts with at least so many boosts stay.
    #[n(3)]
    pub min_boosts: Option<u32>,
    /// The time at which its clock starts.
    #[n(4)]
    pub saved: Wall,
    /// Set if it does not apply at once.
    #[n(5)]
    pub delay: Option<Delay>,
}

/// The time in which a user can still take a policy back.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub struct Delay {
    /// Replaces the policy's `saved`. That is zero, so that an older host, which ignores the delay, finds no post old.
    #[n(0)]
    pub saved: Wall,
    /// Nothing is deleted until the policy's clock shows this time.
    #[n(1)]
    pub until: Wall,
}

impl Policy {
    /// The same policy, deleting nothing before a time.
    #[must_use]
    pub fn delayed(self, until: Wall) -> Self {
        Self { saved: Wall(0), delay: Some(Delay { saved: self.saved, until }), ..self }
    }

    /// When it begins to delete, if that is after `now`.
    pub fn waits_until(&self, now: Wall) -> Option<Wall> {
        self.delay.map(|delay| delay.until).filter(|until| now < *until)
    }

    /// Whether it may delete a post that another policy keeps.
    pub fn is_wider_than(&self, other: &Self) -> bool {
        let needs_more =
            |own: Option<u32>, other: Option<u32>| other.is_some_and(|other| own.is_none_or(|own| own > other));
        self.days < other.days
            || other.keep.iter().any(|exception| !self.keep.contains(exception))
            || needs_more(self.min_likes, other.min_likes)
            || needs_more(self.min_boosts, other.min_boosts)
    }
}

/// A kind of post that stays.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode)]
#[cbor(index_only)]
pub enum Exception {
    #[n(0)]
    Direct,
    #[n(1)]
    Pinned,
    /// Liked by its author.
    #[n(2)]
    Liked,
    /// Bookmarked by its author.
    #[n(3)]
    Bookmarked,
    #[n(4)]
    Polls,
    #[n(5)]
    Media,
}

/// What one step of the job removes.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
#[cbor(map)]
pub struct Expired {
    #[n(0)]
    pub posts: Vec<PostId>,
    /// The posts whose boosts are undone.
    #[n(1)]
    pub boosts: Vec<PostId>,
    /// Where the next step starts, unless this is the last.
    #[n(2)]
    pub next: Option<Hlc>,
}

/// A read that a gateway sends for itself. [`crate::reads::auto_delete`] describes each.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
#[cbor(map)]
pub enum AutoDeleteQuery {
    #[n(0)]
    Clocks(#[n(0)] Option<UserId>),
    #[n(1)]
    Expired(#[n(0)] UserId, #[n(1)] Hlc, #[n(2)] Wall),
    #[n(2)]
    Preview(#[n(0)] UserId, #[n(1)] Hlc, #[n(2)] Policy),
}
