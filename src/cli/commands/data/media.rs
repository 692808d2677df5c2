//! `media`: manages the media files on this machine.

use clap::{Args, Subcommand};
use serde_json::json;

use crate::context::{Context, TopologyFileExt as _};
use crate::failure::Failure;
use crate::output::bytes_text;
use crate::runner::{CliCommand, interruptible, on_one_thread};
use gaggle_ops::media_move::{Moved, move_to_bucket};

const MOVE_HELP: &str = "First run `gaggle config set media.s3 URL`. A file leaves the disk only after it was read back from the bucket. Hosts may be running.\n\nExample:\n  gaggle media move";

/// Manage the media files on this machine
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle media move")]
pub(crate) struct Media {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Move this machine's media files into the S3 bucket
    #[command(after_help = MOVE_HELP)]
    Move,
}

impl CliCommand for Media {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let Action::Move = self.action;
        let file = context.topology()?;
        file.check_user()?;
        on_one_thread(async {
            let work = async { Ok(move_to_bucket(&file, &context.output).await?) };
            let Moved { files, bytes, damaged } = interruptible(work).await?;
            let text = format!("moved {files} media files ({}) to the bucket", bytes_text(bytes));
            context.output.print(json!({"moved": files, "bytes": bytes, "damaged": damaged}), &text)?;
            if damaged > 0 {
                let hint = "run this again when `gaggle status` shows no missing media";
                return Err(Failure::failed(format!("{damaged} damaged files stay on the disk")).hint(hint));
            }
            Ok(())
        })
    }
}
