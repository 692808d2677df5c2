//! `takeover`: opens a former server, runs its [takeover](gaggle_takeover), and prints the table of what was taken.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::context::Context;
use crate::failure::Failure;
use crate::output::{Output, bytes_text, read_or_not};
use crate::runner::{CliCommand, as_operator, interruptible, on_one_thread};
use crate::table::table_within;
use gaggle_base::topology::BackupTarget;
use gaggle_takeover::{
    Changes, Estimate, Media, Outcome, Pass, Reading, Source, Summary, Tally, check, gotosocial, mastodon,
};

/// Move a Mastodon or GoToSocial server into this new cluster, under the same domain
#[derive(Debug, Args)]
#[command(
    after_help = "Stop the server before --finish. Its data is only read, and nothing is sent. An interrupted takeover can be run again.\n\nExamples:\n  gaggle takeover gotosocial --database sqlite.db --media storage --config config.yaml --check\n  gaggle takeover mastodon --database postgres:///mastodon_production --media public/system --env .env.production --check"
)]
pub(crate) struct Takeover {
    #[command(subcommand)]
    server: Server,
}

#[derive(Debug, Subcommand)]
enum Server {
    /// Take over a GoToSocial
    #[command(
        after_help = "Example:\n  gaggle takeover gotosocial --database sqlite.db --media storage --config config.yaml --check"
    )]
    Gotosocial {
        /// Its SQLite file, or the address of its PostgreSQL database
        #[arg(long, value_name = "FILE|URL")]
        database: String,
        /// Its configuration, which has the domain of its handles, its federation mode and its limits
        #[arg(long, value_name = "FILE")]
        config: Option<PathBuf>,
        #[command(flatten)]
        options: Options,
    },
    /// Take over a Mastodon, a glitch-soc or a Hometown
    #[command(
        after_help = "Example:\n  gaggle takeover mastodon --database postgres:///mastodon_production --media public/system --env .env.production --check"
    )]
    Mastodon {
        /// The address of its PostgreSQL database; PGPASSWORD or ~/.pgpass can hold the password
        #[arg(long, value_name = "URL")]
        database: String,
        /// The file with its environment, which has its domains and secrets
        #[arg(long, value_name = "FILE")]
        env: PathBuf,
        #[command(flatten)]
        options: Options,
    },
}

#[derive(Debug, Args)]
struct Options {
    /// The folder with its media files, or their bucket: https://HOST/BUCKET[/PREFIX] or s3://BUCKET[/PREFIX]
    #[arg(long, value_name = "FOLDER|URL")]
    media: PathBuf,
    /// A file with the bucket's AWS variables; the environment's by default
    #[arg(long, value_name = "FILE")]
    s3_credentials: Option<PathBuf>,
    #[command(flatten)]
    mode: Mode,
    /// Finish although media files are missing that no earlier pass has listed
    #[arg(long, requires = "finish")]
    accept_missing_files: bool,
    /// Where passes remember what they have sent; the last one deletes it
    #[arg(long, value_name = "FILE", default_value = "takeover-journal.sqlite")]
    journal: PathBuf,
    /// Where to list each row that is narrowed or omitted
    #[arg(long, value_name = "FILE", default_value = "takeover-exceptions.txt")]
    exceptions: PathBuf,
}

#[derive(Debug, Args)]
#[group(required = true, multiple = false)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
struct Mode {
    /// Only report what would be taken and the disk space that it needs; this needs no cluster
    #[arg(long)]
    check: bool,
    /// Copy while the server still runs; a later run sends only the differences
    #[arg(long)]
    ahead: bool,
    /// Run the last pass, after the server has stopped, and open the site; this cannot be repeated
    #[arg(long)]
    finish: bool,
}

impl Options {
    fn media(&self) -> Result<Media, Failure> {
        // The text is not quoted, because it may contain a password.
        let location = match self.media.to_str() {
            Some(text) => BackupTarget::parse(text, self.s3_credentials.clone()),
            None => Some(BackupTarget::Folder(self.media.clone())),
        };
        let expected =
            "--media must be a folder, https://HOST/BUCKET[/PREFIX] or s3://BUCKET[/PREFIX], without credentials";
        let location = location.ok_or_else(|| Failure::usage(expected))?;
        if self.s3_credentials.is_some() && matches!(location, BackupTarget::Folder(_)) {
            return Err(Failure::usage("--s3-credentials needs the bucket's URL in --media"));
        }
        Ok(Media::open(&location)?)
    }
}

impl Server {
    async fn open(&self, reading: Reading, output: Output) -> Result<Source, Failure> {
        let source = match self {
            Self::Gotosocial { database, config, .. } => gotosocial::open(database, config.as_deref(), reading).await?,
            Self::Mastodon { database, env, .. } => mastodon::open(database, env, reading).await?,
        };
        source.warning.iter().for_each(|warning| output.notice("warning", warning));
        Ok(source)
    }
}

impl CliCommand for Takeover {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let (Server::Gotosocial { options, .. } | Server::Mastodon { options, .. }) = &self.server;
        let Options { mode, journal, exceptions, .. } = options;
        let accepts_missing_files = options.accept_missing_files;
        let media = &options.media()?;
        let output = context.output;
        if mode.check {
            return on_one_thread(interruptible(async {
                let source = self.server.open(Reading::Live, output).await?;
                print_estimate(output, &check(&source, media, exceptions, &output).await?, exceptions)
            }));
        }

        let topology = &context.topology()?;
        let (pass, reading) = if mode.ahead { (Pass::Ahead, Reading::Live) } else { (Pass::Last, Reading::Snapshot) };
        as_operator(context, async |session| {
            let source = &self.server.open(reading, output).await?;
            let client = session.client();
            let reporter = &output;
            let takeover = gaggle_takeover::Takeover {
                pass,
                accepts_missing_files,
                source,
                media,
                topology,
                client,
                journal,
                exceptions,
                reporter,
            };
            match takeover.run().await? {
                Outcome::Passed(summary) => print_summary(output, pass, &summary, exceptions),
                Outcome::FinishedEarlier => {
                    let text = "this cluster has finished its takeover already, so nothing was written";
                    read_or_not(output.print(json!({"finished": true, "written": false}), text))
                }
            }
        })
    }
}

/// The table of the rows and the list of the settings, as JSON and as lines. `verb` stands between a setting and its value.
fn overview(tallies: &[Tally], settings: &[(&str, String)], verb: &str, exceptions: &Path) -> (Value, Vec<String>) {
    let row = |Tally { what, taken, narrowed, omitted }: &Tally| json!({"what": what, "read": taken + omitted, "taken": taken, "narrowed": narrowed, "omitted": omitted});
    let rows = Vec::from_iter(tallies.iter().map(row));
    let mut lines = vec![table_within(rows.clone(), None, &[]), String::new()];
    lines.extend(settings.iter().map(|(key, value)| format!("{key} {verb} {value}")));
    if tallies.iter().any(|tally| tally.narrowed + tally.omitted > 0) {
        lines.push(format!("{} lists each row that is narrowed or omitted", exceptions.display()));
    }
    (json!({"rows": rows, "settings": Value::from_iter(settings.iter().cloned()), "exceptions": exceptions}), lines)
}

fn print_estimate(output: Output, estimate: &Estimate, exceptions: &Path) -> Result<(), Failure> {
    let Estimate { tallies, settings, writes, files, store_bytes, media_bytes, work_bytes } = estimate;
    let (mut value, mut lines) = overview(tallies, settings, "would be", exceptions);
    let [store, media, work] = [*store_bytes, *media_bytes, *work_bytes].map(bytes_text);
    lines.extend([
        format!("a takeover would send {writes} writes and {files} files"),
        format!("each host needs about {store} for its store, and {media} for the files"),
        format!("the command needs about {work} for its journal and temporary files"),
    ]);

    value["writes"] = json!(writes);
    value["files"] = json!(files);
    value["bytes"] = json!({"store": store_bytes, "media": media_bytes, "command": work_bytes});
    read_or_not(output.print(value, &lines.join("\n")))
}

fn print_summary(output: Output, pass: Pass, summary: &Summary, exceptions: &Path) -> Result<(), Failure> {
    let Summary { tallies, settings, changes: Changes { writes, erased, files, unchanged }, links } = summary;
    let (mut value, mut lines) = overview(tallies, settings, "is now", exceptions);
    lines.push(format!("this pass sent {writes} writes and {files} files, and erased {erased} earlier writes"));
    if pass == Pass::Last {
        lines.push("the takeover has finished, and the cluster serves the site".to_owned());
    } else {
        lines.extend(links.iter().map(|(name, link)| format!("{name} can read the copy until the next pass: {link}")));
        lines.push("the site stays closed until you stop the server, and run this with --finish".to_owned());
        value["links"] = Value::from_iter(links.iter().cloned());
    }

    value["finished"] = json!(pass == Pass::Last);
    value["written"] = json!(true);
    value["changes"] = json!({"writes": writes, "erased": erased, "files": files, "unchanged": unchanged});
    read_or_not(output.print(value, &lines.join("\n")))
}
