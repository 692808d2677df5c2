//! `export`: everything that happened, and what happens, as JSON lines.

use std::time::Duration;

use clap::Args;

use crate::cli::context::Context;
use crate::cli::copies::Line;
use crate::cli::escape::json_line;
use crate::cli::failure::{Failure, Kind};
use crate::cli::output::Output;
use crate::cli::runner::{Verb, as_operator};
use crate::cli::session::Session;
use crate::cli::verbs::backup::check_is_whole;
use crate::client::{ExportCursor, Exported};
use crate::convert;

/// How often `--follow` looks for what is new.
pub(super) const LOOK_EVERY: Duration = Duration::from_millis(100);

/// When an export ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Until {
    /// When everything is told.
    Now,
    /// When it is interrupted.
    Interrupted,
}

/// For operators: print everything that happened as JSON lines
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gaggle export > all.jsonl\n  gaggle export --follow --since \"$(tail -n 1 all.jsonl | jq -r .cursor)\" >> all.jsonl"
)]
pub(crate) struct Export {
    /// Go on printing what happens until interrupted
    #[arg(long)]
    follow: bool,
    /// Print only what came after the line with this cursor
    #[arg(long, value_name = "CURSOR")]
    since: Option<String>,
}

impl Verb for Export {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let unknown =
            || Failure::usage("this is not a cursor").hint("give the 'cursor' of the last line that you have");
        let since = self.since.as_deref().map(|text| convert::from_text(text).ok_or_else(unknown)).transpose()?;
        as_operator(context, async |session| {
            let until = if self.follow { Until::Interrupted } else { Until::Now };
            export(session, since.unwrap_or_default(), until).await
        })
    }
}

async fn export(session: &Session, mut cursor: ExportCursor, until: Until) -> Result<(), Failure> {
    loop {
        let (lines, reached, more) = next(session, cursor, until).await?;
        print(session.output(), &lines)?;
        cursor = reached;
        if !more {
            if until == Until::Now {
                // Its host may have lost its disk a moment ago.
                let Some((host, _)) = session.served_by() else { return Ok(()) };
                return check_is_whole(&session.client().status().await?, host);
            }
            tokio::time::sleep(LOOK_EVERY).await;
        }
    }
}

/// What comes next. Whoever follows waits for it as long as no host serves.
pub(super) async fn next(
    session: &Session,
    cursor: ExportCursor,
    until: Until,
) -> Result<(Vec<Exported>, ExportCursor, bool), Failure> {
    loop {
        match session.export(cursor.clone()).await {
            Err(failure) if until == Until::Interrupted && failure.kind == Kind::Unreachable => {
                session.output().notice("unreachable", &format!("{}: waiting", failure.message));
            }
            result => return result,
        }
    }
}

/// Not aside, as other verbs that follow do: a signal must not cut a line, because the last one has the cursor.
fn print(output: Output, lines: &[Exported]) -> Result<(), Failure> {
    let mut text = String::new();
    for line in lines.iter().filter_map(Line::of) {
        text += &json_line(&serde_json::to_string(&line).map_err(|error| Failure::failed(error.to_string()))?);
        text.push('\n');
    }
    if text.is_empty() { Ok(()) } else { output.raw(&text) }
}
