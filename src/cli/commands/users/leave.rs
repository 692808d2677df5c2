//! `leave`.

use clap::Args;

use crate::commands::users::join::join;
use crate::failure::Failure;
use crate::options::RequestOptions;
use crate::runner::UserCommand;
use crate::session::Session;
use gaggle_client::v2::Value;

/// Unfollow a user or hashtag, or withdraw a follow request
#[derive(Debug, Args)]
#[command(visible_alias = "unfollow", after_help = "Example:\n  gaggle leave bob")]
pub(crate) struct Leave {
    /// A user name, a name@domain or a '#hashtag'
    name: String,
    #[command(flatten)]
    request: RequestOptions,
}

impl UserCommand for Leave {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        let answer = session.write(self.request.id(session.client()), join(self.name, Value::Off)?, None).await?;
        answer.print_person(session.output(), "unfollowed")
    }
}
