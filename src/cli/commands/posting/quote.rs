//! `quote`.

use clap::Args;

use crate::commands::posting::post::{self, Audience, Labels};
use crate::failure::Failure;
use crate::options::RequestOptions;
use crate::runner::UserCommand;
use crate::session::Session;
use gaggle_client::v2::NewPost;

/// Quote a post, with your own text above it
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle quote 7hd4mc 'Worth reading'")]
pub(crate) struct Quote {
    /// A post id from `gaggle timeline`, a post URL, or 'last' for your latest post
    post: String,
    /// Your text
    #[arg(allow_hyphen_values = true)]
    text: String,
    #[command(flatten)]
    labels: Labels,
    #[command(flatten)]
    audience: Audience,
    #[command(flatten)]
    request: RequestOptions,
}

impl UserCommand for Quote {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let comment = self.labels.before(&self.text)?;
        let id = self.request.id(session.client());
        let quote = Some(session.parent_for(&id, &self.post).await?);
        post::publish(session, id, NewPost { quote, visibility: self.audience.visibility, ..comment }).await
    }
}
