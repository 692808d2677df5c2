//! `thread`.

use clap::Args;

use crate::cli::failure::Failure;
use crate::cli::runner::PersonVerb;
use crate::cli::session::Session;
use crate::cli::when::Reading;
use crate::client::PostList;
use crate::limits;

/// Show a post with all that it answers and all that answers it, oldest first
#[derive(Debug, Args)]
#[command(
    after_help = "Of a long thread, up to 500 posts are shown, and up to 250 of one author.\n\nExample:\n  gaggle thread 7hd4mc"
)]
pub(crate) struct Thread {
    /// The post's id as `gaggle timeline` shows it, its link, or 'last' for your newest post
    post: String,
}

impl PersonVerb for Thread {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let thread = PostList::Thread(session.find_post(&self.post).await?);
        let posts = session.timeline(thread, limits::ANSWER_POSTS_MAX, None).await?.posts;
        session.keep_ids(&posts);
        session.output().opened().posts(&posts, Reading::Now)
    }
}
