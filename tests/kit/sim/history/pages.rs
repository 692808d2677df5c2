//! Checks pagination through one author's posts: no post is skipped or repeated (P8).

use std::collections::BTreeSet;

use gaggle_base::id::{RequestId, VersionVector};
use gaggle_protocol::model::requests::response::PostView;

use super::{CallFacts, Extent, Guarantee, History, PostFacts, Verdict, never};

/// The most posts in one page.
pub(crate) const PAGE_POSTS: usize = 3;

/// A reader's progress through an author's posts.
#[derive(Debug)]
pub(crate) struct Walk {
    pub(crate) of: usize,
    pub(crate) cursor: VersionVector,
    /// The posts before the cursor, which later pages must not repeat.
    read: BTreeSet<RequestId>,
}

impl Walk {
    /// Starts at the author's first post.
    pub(crate) fn of(author: usize) -> Self {
        Self { of: author, cursor: VersionVector::new(), read: BTreeSet::new() }
    }
}

impl History {
    pub(super) fn on_page(
        &mut self,
        person: usize,
        asked: &CallFacts,
        of: usize,
        posts: &[PostView],
        cursor: &VersionVector,
        extent: Extent,
    ) -> Verdict {
        self.check_list(person, posts)?;
        let Some(walk) = self.people[person].walk.as_ref().filter(|walk| walk.of == of) else { return Ok(()) };
        for post in posts {
            let Some(facts) = self.posts.get(&post.id) else { continue };
            never(facts.author != of, Guarantee::Rules, || {
                format!("person{person} pages through person{of}, and is shown {post:?}")
            })?;
            // A retried post has several entries. It may repeat, because no cursor covers it until the entry that
            // decides its position is visible.
            let twice = walk.read.contains(&post.id) && facts.entries.len() == 1;
            never(twice, Guarantee::P8, || {
                format!("a page of person{person} from {:?} has {post:?} again", walk.cursor)
            })?;
        }
        let at_the_end = extent == Extent::All && posts.len() < PAGE_POSTS;
        let passed = |id: &RequestId| walk.read.contains(id) || posts.iter().any(|post| post.id == *id);
        let passed_over = |(id, facts): &(&RequestId, &PostFacts)| {
            let known = || facts.entries.keys().any(|entry| asked.token.vector.holds(*entry));
            facts.author == of && !passed(id) && known() && !self.trimmed(id)
        };
        if at_the_end && let Some((id, _)) = self.posts.iter().find(passed_over) {
            let token = &asked.token;
            let what = || {
                format!("person{person} comes to the end of person{of}'s posts without {id:?}, asked with {token:?}")
            };
            never(true, Guarantee::P8, what)?;
        }
        self.advance_walk(person, posts, cursor);
        Ok(())
    }

    /// Moves the cursor past the page, or past one of its posts, so that both kinds of cursor are tested. In the second
    /// case, the next page repeats the rest of this one.
    fn advance_walk(&mut self, person: usize, posts: &[PostView], cursor: &VersionVector) {
        let Some(walk) = &mut self.people[person].walk else { return };
        let line = walk.read.len() % (posts.len() + 1);
        let (cursor, taken) = match posts.get(line) {
            Some(post) => (&post.cursor, line + 1),
            None => (cursor, posts.len()),
        };
        walk.cursor.clone_from(cursor);
        walk.read.extend(posts[..taken].iter().map(|post| post.id.clone()));
    }
}
