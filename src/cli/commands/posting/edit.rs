//! `edit`.

use clap::Args;

use crate::failure::Failure;
use crate::input::post_text;
use crate::options::RequestOptions;
use crate::runner::UserCommand;
use crate::session::Session;
use gaggle_client::v2::Operation;

/// Edit one of your posts; earlier versions stay visible until you delete it
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle edit last 'Hello, world!'")]
pub(crate) struct Edit {
    /// A post id from `gaggle timeline`, a post URL, or 'last' for your latest post
    post: String,
    /// The new text
    #[arg(allow_hyphen_values = true)]
    text: String,
    #[command(flatten)]
    request: RequestOptions,
}

impl UserCommand for Edit {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let text = post_text(&self.text)?;
        let id = self.request.id(session.client());
        let op = Operation::edit(session.post_for(&id, &self.post).await?, text);
        session.write(id, op, None).await?.print_post(session.output(), "edited")
    }
}
