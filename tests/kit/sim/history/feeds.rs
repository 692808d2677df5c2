//! What live feeds tell.

use std::collections::BTreeSet;

use gaggle_base::id::{RequestId, SessionToken, VersionVector};
use gaggle_engine::service::query::{FeedItem, ShownPost};

use super::{Guarantee, History, Session, StreamFacts, UserOp, Verdict, entry_of, never};

impl History {
    /// A feed begins where an answer ended.
    pub(crate) fn on_feed_begun(&mut self, person: usize, posts: &[ShownPost], cursor: &VersionVector) {
        let before = posts.iter().map(|post| post.id.clone()).collect();
        self.people[person].feed =
            Some(StreamFacts { cursor: cursor.clone(), before, told: BTreeSet::new(), lacking: false });
    }

    /// What a host that tells a feed something holds at that moment.
    pub(crate) fn on_feed_read(&mut self, person: usize, held: &VersionVector) {
        let me = &mut self.people[person];
        if let Some(state) = &mut me.feed {
            state.lacking |= !held.covers(&me.token.vector) || !held.covers(&state.cursor);
        }
    }

    /// A feed tells posts; `doing` is what the person wants meanwhile.
    pub(crate) fn on_items(
        &mut self,
        person: usize,
        doing: Option<&UserOp>,
        items: Vec<FeedItem>,
        cursor: &VersionVector,
        token: &SessionToken,
    ) -> Verdict {
        let (mut posts, mut edited) = (Vec::new(), Vec::new());
        for item in items {
            match item {
                FeedItem::Post(post) => posts.push(post),
                FeedItem::Deleted { post, .. } => {
                    let unasked = !self.deleted.contains(&post.request);
                    never(unasked, Guarantee::Rules, || format!("person{person}'s feed tells a delete of {post:?}"))?;
                }
                FeedItem::Edited(post) => edited.push(post),
                FeedItem::Gone { .. } | FeedItem::Notification { .. } => {}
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
            let twice = state.before.contains(&post.id) || !state.told.insert(post.id.clone());
            never(twice && !state.lacking, Guarantee::P8, || format!("person{person}'s feed tells {post:?} twice"))?;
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
                format!("person{person}'s feed tells {:?}, and its token lacks it", entry_of(post))
            }),
            None => Ok(()),
        }
    }

    /// P4: what a told post answers was told or shown before, if this person is to see it at all.
    fn check_parent(&self, person: usize, doing: Option<&UserOp>, post: &ShownPost) -> Verdict {
        let Some(state) = &self.people[person].feed else { return Ok(()) };
        // Whom a LEAVE under way concerns is left already, or not yet.
        let left = |parent: &RequestId| match doing {
            Some(UserOp::Leave(whom)) => self.posts.get(parent).is_some_and(|facts| facts.author == *whom),
            _ => false,
        };
        let shown = |parent: &RequestId| state.before.contains(parent) || state.told.contains(parent);
        let lost = self.parent_lost(person, post, |parent| state.lacking || shown(parent) || left(parent));
        never(lost, Guarantee::P4, || format!("person{person}'s feed tells {post:?} before what it answers"))
    }
}
