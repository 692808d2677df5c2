//! `import`: feeds an export to an [`Importer`], and prints the summary. A user's own files go to [`import_own`].

use std::fs::File;
use std::path::PathBuf;

use clap::Args;
use serde_json::json;

use super::import_own;
use futures_util::stream;

use crate::context::Context;
use crate::failure::{Failure, Kind};
use crate::input;
use crate::output::{Output, read_or_not};
use crate::runner::{CliCommand, as_operator, as_person};
use gaggle_archive::{ListKind, Options};
use gaggle_client::v2::Visibility;
use gaggle_ops::import::{Importer, Summary};

/// Import your Mastodon or Twitter archive, a CSV list, or a cluster's export
#[derive(Debug, Args)]
#[command(
    after_help = "Archives and lists go into the current profile's account. Exports are for operators. Importing a file again doubles nothing.\n\nExamples:\n  gaggle import archive.zip\n  gaggle import following_accounts.csv\n  gaggle import all.jsonl\n  gaggle export --topology old.toml | gaggle import -"
)]
pub(crate) struct Import {
    /// A zip or tar.gz archive, a CSV list, or a file written by `gaggle export`; '-' reads an export from standard input
    file: PathBuf,
    /// What a CSV file lists, if its name and header do not say
    #[arg(long, value_name = "KIND", ignore_case = true, conflicts_with_all = ["media", "visibility"])]
    list: Option<ListKind>,
    /// The widest visibility that an archive's posts get: public, unlisted, followers or direct
    #[arg(long, conflicts_with = "media")]
    visibility: Option<Visibility>,
    /// The folder that `gaggle export --media` filled
    #[arg(long, value_name = "FOLDER")]
    media: Option<PathBuf>,
}

impl CliCommand for Import {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let unreadable = |error| Failure::usage(format!("{}: {error}", self.file.display()));
        if self.list.is_some() || (self.media.is_none() && import_own::recognises(&self.file)) {
            let file = File::open(&self.file).map_err(unreadable)?;
            let name = import_own::name_of(&self.file);
            let options = Options { name, list: self.list, visibility: self.visibility, scratch: std::env::temp_dir() };
            return as_person(context, async |session| import_own::run(session, file, options).await);
        }
        if self.visibility.is_some() {
            return Err(Failure::usage(format!("--visibility needs an archive, and {} is none", self.file.display())));
        }
        let mut lines = if self.file.as_os_str() == "-" {
            input::lines()
        } else {
            input::lines_of(File::open(&self.file).map_err(unreadable)?)
        };
        let hosts = context.target()?.file.map_or(1, |file| file.topology.hosts.len());
        let hosts = u32::try_from(hosts).unwrap_or(u32::MAX);
        if let Some(folder) = self.media.as_ref().filter(|folder| !folder.is_dir()) {
            return Err(Failure::usage(format!("{} is not a folder", folder.display())));
        }
        let media = self.media.map(|folder| context.media_folder(folder)).transpose()?;
        as_operator(context, async |session| {
            // An unreadable line ends the input. The lines before it are still imported.
            let mut unreadable = None;
            let mut numbered = |line: Option<input::Line>| {
                let input::Line { number, text } = line?;
                let text = text.map_err(|failure| unreadable = Some(failure.at_line(number))).ok()?;
                Some((number, text))
            };
            let lines = Box::pin(stream::poll_fn(move |task| lines.poll_recv(task).map(&mut numbered)));
            let summary =
                Importer { client: session.client(), hosts, media, reporter: &context.output }.run(lines).await?;
            print(context.output, &summary)?;
            let skipped = summary.skipped.map(|code| Failure::status(Kind::Refused(code)));
            unreadable.or(summary.invalid.map(Failure::from)).or(skipped).map_or(Ok(()), Err)
        })
    }
}

fn print(output: Output, summary: &Summary) -> Result<(), Failure> {
    let Summary { imported, unchanged, under_replicated, absent_files, under_replicated_files, .. } = summary;
    let others = if *unchanged > 0 { format!("; {unchanged} more had no effect") } else { String::new() };
    let text = format!("imported {imported} {}{others}", if *imported == 1 { "line" } else { "lines" });
    read_or_not(output.print(json!({"imported": imported, "idle": unchanged}), &text))?;
    if *absent_files > 0 {
        let next = "export them with --media FOLDER, and import again with the same option";
        output.notice("missing-media", &format!("{absent_files} media files were not imported: {next}"));
    }
    let next = "keep the file, and import it again when `gaggle status` reports healthy";
    if *under_replicated_files > 0 {
        output.notice("few-copies", &format!("{under_replicated_files} media files had too few copies: {next}"));
    }
    if *under_replicated > 0 {
        output.notice("few-copies", &format!("{under_replicated} of them had too few copies: {next}"));
    }
    Ok(())
}
