//! `whoami`.

use clap::Args;

use crate::failure::Failure;
use crate::runner::UserCommand;
use crate::session::Session;

/// Show your user name, and the process that serves you
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle whoami --as bob")]
pub(crate) struct Whoami {}

impl UserCommand for Whoami {
    async fn run_in(self, session: &Session) -> Result<(), Failure> {
        session.who_am_i().await?.print(session.output(), "you are")
    }
}
