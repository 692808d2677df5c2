//! `reply`.

use clap::Args;

use crate::cli::failure::Failure;
use crate::cli::options::RequestOptions;
use crate::cli::runner::PersonVerb;
use crate::cli::session::Session;
use crate::cli::verbs::post::{self, Warning};
use crate::client::{Post, WriteOp};

/// Reply to a post
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle reply 7hd4mc 'I agree'")]
pub(crate) struct Reply {
    /// A post id from `gaggle timeline`, a post URL, or 'last' for your latest post
    post: String,
    /// The text of the reply
    #[arg(allow_hyphen_values = true)]
    text: String,
    #[command(flatten)]
    warning: Warning,
    #[command(flatten)]
    request: RequestOptions,
}

impl PersonVerb for Reply {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let (reply, id) = (self.warning.before(&self.text)?, self.request.id(session.client()));
        let op = WriteOp::Post(Post { reply_to: Some(session.question_for(&id, &self.post).await?), ..reply });
        let answer = session.write(id.clone(), op, None).await?;
        post::print(session.output(), &id, &answer)
    }
}
