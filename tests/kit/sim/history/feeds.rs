//! Checks what live streams deliver: no duplicates and no cursor that moves back (P8), and parents before replies (P4).
//!
//! A gap can be distinguished from a delay only once the cluster has settled, so [`super::end`] checks for gaps.

use std::collections::BTreeSet;

use gaggle_base::id::{RequestId, SessionToken, VersionVector};
use gaggle_protocol::model::requests::response::{PostView, StreamEvent};

use super::{Guarantee, History, Session, StreamFacts, UserOp, Verdict, entry_of, never};

impl History {
    /// Records that a stream starts at the cursor of a timeline that contained `posts`.
    pub(crate) fn on_feed_begun(&mut self, person: usize, posts: &[PostView], cursor: &VersionVector) {
        let before = posts.iter().map(|post| post.id.clone()).collect();
        self.people[person].feed =
            Some(StreamFacts { cursor: cursor.clone(), before, delivered: BTreeSet::new(), had_lagging_host: false });
    }

    /// Records whether the host that sends a frame lacks entries that the user has already seen.
    pub(crate) fn on_feed_read(&mut self, person: usize, held: &VersionVector) {
        let me = &mut self.people[person];
        if let Some(state) = &mut me.feed {
            state.had_lagging_host |= !held.covers(&me.token.vector) || !held.covers(&state.cursor);
        }
    }

    /// Checks the items of one frame. `doing` is the user's pending operation, which may already have taken effect.
    pub(crate) fn on_items(
        &mut self,
        person: usize,
        doing: Option<&UserOp>,
        items: Vec<StreamEvent>,
        cursor: &VersionVector,
        token: &SessionToken,
    ) -> Verdict {
        let mut posts = Vec::new();
        let mut edited = Vec::new();
        for item in items {
            match item {
                StreamEvent::Post(post) => posts.push(post),
                StreamEvent::Deleted { post, .. } => {
                    let unasked = !self.deleted.contains(&post.request);
                    never(unasked, Guarantee::Rules, || {
                        format!("person{person}'s stream delivers a delete of {post:?}")
                    })?;
                }
                StreamEvent::Edited(post) => edited.push(post),
                StreamEvent::Gone { .. } | StreamEvent::Notification { .. } => {}
            }
        }
        let posts = &posts[..];
        self.check_posts(person, posts)?;
        self.check_posts(person, &edited)?;
        self.people[person].token.merge(token);
        let mut seen = Vec::new();
        for post in posts {
            let Some(author) = self.posts.get(&post.id).map(|facts| facts.author) else { return Ok(()) };
            self.check_parent(person, doing, post)?;
            let me = &mut self.people[person];
            let Some(state) = me.feed.as_mut() else { return Ok(()) };
            let twice = state.before.contains(&post.id) || !state.delivered.insert(post.id.clone());
            never(twice && !state.had_lagging_host, Guarantee::P8, || {
                format!("person{person}'s stream delivers {post:?} twice")
            })?;
            let since = me.joined.get(&author).copied();
            if author == person || since.is_some_and(|since| since < post.timestamp.hlc) {
                seen.push(post);
            }
        }
        if !matches!(doing, Some(UserOp::Leave(_))) && self.people[person].edges_certain {
            self.remember(person, seen.into_iter());
        }
        let Some(state) = self.people[person].feed.as_mut() else { return Ok(()) };
        let before = std::mem::replace(&mut state.cursor, cursor.clone());
        let falls = !cursor.covers(&before);
        never(falls, Guarantee::P8, || format!("the cursor of person{person}'s feed falls back from {before:?}"))?;
        match posts.iter().find(|post| !self.token_knows(person, post)) {
            Some(post) => never(true, Guarantee::P3(Session::MonotonicReads), || {
                format!("person{person}'s stream delivers {:?}, and its token lacks it", entry_of(post))
            }),
            None => Ok(()),
        }
    }

    /// P4: if a reply's parent belongs in the user's timeline, the user must have received it first.
    fn check_parent(&self, person: usize, doing: Option<&UserOp>, post: &PostView) -> Verdict {
        let Some(state) = &self.people[person].feed else { return Ok(()) };
        // A pending unfollow may already hide the parent.
        let left = |parent: &RequestId| match doing {
            Some(UserOp::Leave(whom)) => self.posts.get(parent).is_some_and(|facts| facts.author == *whom),
            _ => false,
        };
        let shown = |parent: &RequestId| state.before.contains(parent) || state.delivered.contains(parent);
        let lost = self.parent_lost(person, post, |parent| state.had_lagging_host || shown(parent) || left(parent));
        never(lost, Guarantee::P4, || format!("person{person}'s stream delivers {post:?} before its parent"))
    }
}
