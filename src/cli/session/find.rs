//! Finds the post that a person names: among those that were shown, and then in the cluster.

use std::sync::atomic::Ordering;

use super::Session;
use crate::display::short_id::short_id;
use crate::failure::{Failure, Kind};
use crate::output::prefix;
use crate::posts::{self, KnownPost};
use crate::profile::Profile;
use gaggle_base::error::{ErrorCode, WHY_MISSING};
use gaggle_base::id::RequestId;
use gaggle_base::time::Hlc;
use gaggle_client::PostId;
use gaggle_client::v2::{Collection, Timeline};

impl Session {
    /// The post that a person means in this request. A retry means the same one, even if `last` has moved meanwhile.
    pub(crate) async fn post_for(&self, request: &RequestId, text: &str) -> Result<PostId, Failure> {
        let Some(path) = self.0.profile.as_ref().map(Profile::last_path) else { return self.find_post(text).await };
        let naming = posts::naming(request, text);
        if let Some(post) = posts::meant(&path, &naming) {
            return Ok(post);
        }
        self.find_post(text).await.inspect(|post| posts::note_meant(&path, &naming, post))
    }

    /// The same for a reply, which has failed if there is none.
    pub(crate) async fn parent_for(&self, request: &RequestId, text: &str) -> Result<PostId, Failure> {
        let found = self.post_for(request, text).await;
        // A reply to `last` must find it at its next attempt.
        self.0.has_post_failed.fetch_or(found.is_err() && text != "last", Ordering::Relaxed);
        found
    }

    /// The post that a person means: `last`, an id, the end of one, NAME/ID, or a link. Posts that the person was shown come first.
    pub(crate) async fn find_post(&self, text: &str) -> Result<PostId, Failure> {
        let text = text.trim();
        // The URLs of other servers can look like this site's.
        if let Some(post) = self.remote_post(text).await? {
            return Ok(post);
        }
        if let Some(post) = posts::id_of_link(text) {
            return Ok(post);
        }
        if let Some(made) = posts::clock_of_link(text) {
            for list in [Timeline::At(made), Timeline::Marked(Collection::Remove)] {
                let posts = self.timeline(list, posts::ASKED_MAX, None).await?.posts;
                if let Some(post) = posts.iter().find(|post| [post.details.created, post.timestamp.hlc].contains(&made))
                {
                    return Ok(post.post_id());
                }
            }
            return Err(unknown(format!("there is no post {text}: {WHY_MISSING}")));
        }
        // In chat, the command may have been typed before the answer came.
        if text == "last" && self.0.has_post_failed.load(Ordering::Relaxed) {
            return Err(unknown("your last post failed: specify the post by its id".to_owned()));
        }
        let shown = self.shown_posts();
        let me = self.0.profile.as_ref().map(|profile| profile.file.name.as_str());
        if text != "last"
            && let Some(post) = posts::find(shown, text, me)?
        {
            return Ok(post);
        }
        let own = match &self.0.profile {
            Some(_) => Timeline::By(self.who_am_i().await?.name),
            // Operators have no name. What they removed is theirs.
            None => Timeline::Marked(Collection::Remove),
        };
        if text == "last" {
            return self.last_post(own).await;
        }
        // People can delete what operators have removed.
        for list in [own, Timeline::Readable, Timeline::Marked(Collection::Remove)] {
            let page = self.timeline(list, posts::ASKED_MAX, None).await?;
            if let Some(post) = posts::find(page.posts.iter().map(KnownPost::from).collect(), text, me)? {
                return Ok(post);
            }
        }
        if let Some((name, id)) = text.split_once('/')
            && let (Ok(author), Ok(request)) = (self.0.client.profile(Some(name.to_owned())).await, id.parse())
        {
            return Ok(PostId { author: author.user, request });
        }
        Err(unknown(format!(
            "no recent post has the id {text}: `{}timeline` shows the ids; for an older post, use its URL, or NAME/ID with \
             the full id from --json",
            prefix()
        )))
    }

    /// The newest post of the user's own timeline.
    async fn last_post(&self, own: Timeline) -> Result<PostId, Failure> {
        // Operators may have removed it, or its host is down: an older post must not be taken for it, and perhaps be deleted.
        let post = self.timeline(own, 1, None).await?.posts.pop();
        let removed = match self.0.profile {
            Some(_) => self.timeline(Timeline::Marked(Collection::Remove), posts::ASKED_MAX, None).await?.posts,
            None => Vec::new(),
        };
        let made = post.as_ref().map_or(Hlc::ZERO, |post| post.details.created);
        if let Some(newer) = removed.iter().find(|removed| removed.details.created > made) {
            let id = short_id(newer.id.as_str());
            let message = format!("your last post, {id}, was removed by an operator");
            return Err(unknown(message).hint("specify the post by its id"));
        }
        let noted = self.0.profile.as_ref().and_then(|profile| posts::newest(&profile.newest_path()));
        if let Some((at, newest)) = noted
            && post.as_ref().is_none_or(|post| post.details.created < at && post.post_id() != newest)
        {
            let id = short_id(newest.request.as_str());
            return Err(unknown(format!("your last post, {id}, was not found: {WHY_MISSING}"))
                .hint("specify the post by its id"));
        }
        let done = if self.0.profile.is_some() { "posted" } else { "removed" };
        post.map(|post| post.post_id()).ok_or_else(|| unknown(format!("you have not {done} anything yet")))
    }
}

fn unknown(message: String) -> Failure {
    Failure::new(Kind::Refused(ErrorCode::UnknownPost), message)
}
