//! `export`: prints the cluster's history as JSON lines.

use clap::Args;

use crate::cli::context::Context;
use crate::cli::escape::json_line;
use crate::cli::failure::Failure;
use crate::cli::output::Output;
use crate::cli::runner::{Verb, as_operator};
use crate::client::v2::Scope;
use crate::convert;
use crate::ops::export::line::Line;
use crate::ops::export::{Exporter, Until};

/// Export accounts, posts and follows as JSON lines
#[derive(Debug, Args)]
#[command(
    after_help = "For operators. The export contains private and direct posts; their lines have a `visibility` key.\n\nExamples:\n  gaggle export > all.jsonl\n  gaggle export --follow --since \"$(tail -n 1 all.jsonl | jq -r .cursor)\" >> all.jsonl"
)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub(crate) struct Export {
    /// Keep printing new events until interrupted
    #[arg(long)]
    follow: bool,
    /// Resume after the line with this cursor
    #[arg(long, value_name = "CURSOR")]
    since: Option<String>,
    /// Leave out private and direct posts, and every line that refers to one
    #[arg(long)]
    no_private_posts: bool,
}

impl Verb for Export {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let invalid =
            || Failure::usage("invalid cursor").hint("pass the 'cursor' field of the last line that you have");
        let since = self.since.as_deref().map(|text| convert::from_text(text).ok_or_else(invalid)).transpose()?;
        let until = if self.follow { Until::Interrupted } else { Until::CaughtUp };
        let scope = if self.no_private_posts { Scope::Unrestricted } else { Scope::All };
        as_operator(context, async |session| {
            let mut exporter =
                Exporter::new(session.client(), scope, since.unwrap_or_default(), until, &context.output);
            while let Some(page) = exporter.next_page().await? {
                print(context.output, &page.lines)?;
            }
            Ok(())
        })
    }
}

/// Blocks while it prints, so that a signal cannot cut off the last line, whose cursor is needed to resume.
fn print(output: Output, lines: &[Line]) -> Result<(), Failure> {
    let mut text = String::new();
    for line in lines {
        text += &json_line(&serde_json::to_string(line).map_err(|error| Failure::failed(error.to_string()))?);
        text.push('\n');
    }
    if text.is_empty() { Ok(()) } else { output.raw(&text) }
}
