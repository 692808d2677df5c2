//! `thread`.

use clap::Args;

use crate::cli::failure::Failure;
use crate::cli::runner::PersonVerb;
use crate::cli::session::Session;
use crate::cli::when::Reading;
use crate::client::v2::Timeline;
use crate::limits;

/// Show a post's thread: its parents and replies, oldest first
#[derive(Debug, Args)]
#[command(after_help = "Shows at most 500 posts, and at most 250 by one author.\n\nExample:\n  gaggle thread 7hd4mc")]
pub(crate) struct Thread {
    /// A post id from `gaggle timeline`, a post URL, or 'last' for your latest post
    post: String,
}

impl PersonVerb for Thread {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let thread = Timeline::Thread(session.find_post(&self.post).await?);
        let posts = session.timeline(thread, limits::ANSWER_POSTS_MAX, None).await?.posts;
        session.keep_ids(&posts);
        session.output().opened().posts(&posts, Reading::Now)
    }
}
