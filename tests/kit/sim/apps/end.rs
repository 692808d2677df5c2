//! The end of a run with apps: the final state is read, and each app polls once more.

use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_base::topology::Readers;
use gaggle_client::v2::{Collection, FollowState, PostView, PostsQuery, Query, QueryResponse, Timeline};
use gaggle_engine::dispatch::query::QueryRequest;

use super::super::history::apps::{FinalPost, FinalState, Intent, Toggle};
use super::super::history::{Guarantee, Violation};
use super::super::world::World;
use super::super::{LOOK_EVERY, WHOLE_WITHIN, settle};
use super::{APPS, key, name};

impl World {
    /// Checks the responses to apps against the converged cluster.
    pub(crate) fn check_apps(&mut self) {
        if self.apps.apps.is_empty() || self.rollbacks.is_forked {
            return;
        }
        self.apps.is_ending = true;
        self.await_apps();
        settle(self);
        if self.failure.is_some() {
            return;
        }
        let state = self.final_state();
        let held = self.disks[0].vector();
        self.apps.gateways.iter_mut().for_each(|gateway| gateway.token.vector.clone_from(&held));
        (0..APPS).for_each(|app| self.begin_act(app, Intent::Poll));
        self.await_apps();
        let verdict = self.history.apps.on_end(&state);
        self.judge(verdict);
    }

    /// Runs until no gateway has a request.
    fn await_apps(&mut self) {
        let deadline = self.clock + WHOLE_WITHIN;
        while self.failure.is_none() && !self.apps.requests.is_empty() {
            let until = self.clock + LOOK_EVERY / 10;
            while self.step(until) {}
            if self.clock >= deadline {
                let what = format!("apps get no response after the faults: {:?}", self.apps.requests);
                self.judge(Err(Violation { promise: Guarantee::P7, what }));
            }
        }
    }

    fn final_state(&self) -> FinalState {
        let mut state = FinalState { lost: self.history.losses.gone.clone(), ..FinalState::default() };
        for app in 0..APPS {
            state.posts.extend(self.final_posts(app, Timeline::By(name(app))).into_iter().map(|post| FinalPost {
                post: post.post_id(),
                id: post.details.created,
                first: post.timestamp.hlc,
                text: post.text,
            }));
        }
        for act in &self.history.apps.acts {
            if let Intent::Set(toggle, _) = &act.intent
                && self.is_finally_on(act.user, toggle)
            {
                state.on.insert((act.user, toggle.clone()));
            }
        }
        state
    }

    fn is_finally_on(&self, app: usize, toggle: &Toggle) -> bool {
        let (post, mark) = match toggle {
            Toggle::Like(_, post) => (post, Collection::Like),
            Toggle::Bookmark(post) => (post, Collection::Bookmark),
            Toggle::Follow(other) => {
                let response = self.final_query(app, Query::Relationships(vec![name(*other)]));
                let Some(QueryResponse::Relationships(found)) = response else { return false };
                return found.iter().any(|one| one.outgoing == FollowState::Following);
            }
        };
        self.final_posts(app, Timeline::One(post.clone())).iter().any(|post| post.details.marks.contains(&mark))
    }

    fn final_posts(&self, app: usize, timeline: Timeline) -> Vec<PostView> {
        let response = self.final_query(app, Query::Posts(PostsQuery::newest(timeline, limits::ANSWER_POSTS_MAX)));
        if let Some(QueryResponse::Posts { posts, .. }) = response { posts } else { Vec::new() }
    }

    /// `None` if the query is rejected, as for an account that was lost with a disk.
    fn final_query(&self, app: usize, query: Query) -> Option<QueryResponse> {
        let request = QueryRequest::new(UserId::of(&key(app)), query, Readers::Everybody, self.disks[0].vector());
        request.evaluate(&self.seen_rows(0)).ok()
    }
}
