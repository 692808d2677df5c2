//! `thread`.

use clap::Args;

use crate::display::remote_posts::whole_text;
use crate::display::when::Reading;
use crate::failure::Failure;
use crate::runner::UserCommand;
use crate::session::Session;
use gaggle_base::limits;
use gaggle_client::v2::{PostView, Timeline};

/// Show a post's thread: its parents and replies, oldest first
#[derive(Debug, Args)]
#[command(after_help = "Shows at most 500 posts, and at most 250 by one author.\n\nExample:\n  gaggle thread 7hd4mc")]
pub(crate) struct Thread {
    /// A post id from `gaggle timeline`, a post URL, or 'last' for your latest post
    post: String,
}

impl UserCommand for Thread {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let thread = Timeline::Thread(session.find_post(&self.post).await?);
        show_whole(session, session.timeline(thread, limits::ANSWER_POSTS_MAX, None).await?.posts)
    }
}

/// Prints posts in full, even those that are long or have a content warning.
pub(crate) fn show_whole(session: &Session, mut posts: Vec<PostView>) -> Result<(), Failure> {
    session.keep_ids(&posts);
    for post in &mut posts {
        if let Some(text) = whole_text(post) {
            post.text = text;
        }
    }
    session.output().opened().posts(&posts, Reading::Now)
}
