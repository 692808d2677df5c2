//! `export`: prints the cluster's history as JSON lines.

use std::path::PathBuf;

use clap::Args;

use crate::context::Context;
use crate::display::escape::json_line;
use crate::failure::Failure;
use crate::output::Output;
use crate::runner::{CliCommand, as_operator};
use gaggle_base::convert;
use gaggle_client::v2::Scope;
use gaggle_ops::export::line::Line;
use gaggle_ops::export::{Exporter, Until};

/// Export accounts, posts and follows as JSON lines
#[derive(Debug, Args)]
#[command(
    after_help = "For operators. The export contains private and direct posts; the `visibility` of their lines is `private` or `direct`.\n\nExamples:\n  gaggle export > all.jsonl\n  gaggle export --follow --since \"$(tail -n 1 all.jsonl | jq -r .cursor)\" >> all.jsonl"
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
    /// Save the pictures, videos and audio files of the exported lines in this folder
    #[arg(long, value_name = "FOLDER")]
    media: Option<PathBuf>,
}

impl CliCommand for Export {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let invalid =
            || Failure::usage("invalid cursor").hint("pass the 'cursor' field of the last line that you have");
        let since = self.since.as_deref().map(|text| convert::from_text(text).ok_or_else(invalid)).transpose()?;
        let until = if self.follow { Until::Interrupted } else { Until::CaughtUp };
        let scope = if self.no_private_posts { Scope::Public } else { Scope::All };
        let media = self.media.map(|folder| context.media_folder(folder)).transpose()?;
        as_operator(context, async |session| {
            let mut exporter =
                Exporter::new(session.client(), scope, since.unwrap_or_default(), until, &context.output);
            let mut unsaved = 0_u64;
            let mut private = 0;
            while let Some(page) = exporter.next_page().await? {
                // Before the lines, so that an import at the other end of a pipe finds the files.
                for file in page.lines.iter().flat_map(|line| &line.files) {
                    let notice = match &media {
                        Some(media) if media.save(file).await? => continue,
                        Some(_) => Some(format!("no reachable host has the media file {}", file.hash)),
                        None => (unsaved == 0).then(|| "media files are not saved without --media FOLDER".to_owned()),
                    };
                    if let Some(message) = notice {
                        context.output.notice("missing-media", &message);
                    }
                    unsaved += 1;
                }
                print(context.output, &page.lines)?;
                private += page.lines.iter().filter(|line| line.is_private_post()).count();
                // With --follow there is no end to wait for.
                if private > 0 && exporter.has_caught_up() {
                    report_private(context.output, std::mem::take(&mut private));
                }
            }
            if media.is_some() && unsaved > 0 {
                let hint = "export again when `gaggle status` reports healthy";
                return Err(Failure::failed(format!("{unsaved} media files were not saved")).hint(hint));
            }
            Ok(())
        })
    }
}

fn report_private(output: Output, count: usize) {
    let posts = if count == 1 { "post" } else { "posts" };
    let message = format!("exported {count} private or direct {posts}; --no-private-posts leaves such posts out");
    output.notice("private-posts", &message);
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
