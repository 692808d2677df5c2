//! `takeover`: opens a former server, runs its [takeover](gaggle_takeover), and prints the table of what was taken.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::context::Context;
use crate::failure::Failure;
use crate::output::{Output, read_or_not};
use crate::runner::{CliCommand, as_operator};
use crate::table::table_within;
use gaggle_takeover::{Outcome, Summary, Tally, gotosocial, mastodon};

/// Move a Mastodon or GoToSocial server into this new cluster, under the same domain
#[derive(Debug, Args)]
#[command(
    after_help = "Stop the server first. Its data is only read, and nothing is sent. An interrupted takeover can be run again.\n\nExamples:\n  gaggle takeover gotosocial --database sqlite.db --media storage --config config.yaml\n  gaggle takeover mastodon --database postgres:///mastodon_production --media public/system --env .env.production"
)]
pub(crate) struct Takeover {
    #[command(subcommand)]
    server: Server,
}

#[derive(Debug, Subcommand)]
enum Server {
    /// Take over a GoToSocial
    #[command(
        after_help = "Example:\n  gaggle takeover gotosocial --database sqlite.db --media storage --config config.yaml"
    )]
    Gotosocial {
        /// Its SQLite database
        #[arg(long, value_name = "FILE")]
        database: PathBuf,
        /// Its configuration, which has the domain of its handles, its federation mode and its limits
        #[arg(long, value_name = "FILE")]
        config: Option<PathBuf>,
        #[command(flatten)]
        files: Files,
    },
    /// Take over a Mastodon
    #[command(
        after_help = "Example:\n  gaggle takeover mastodon --database postgres:///mastodon_production --media public/system --env .env.production"
    )]
    Mastodon {
        /// The address of its PostgreSQL database; PGPASSWORD or ~/.pgpass can hold the password
        #[arg(long, value_name = "URL")]
        database: String,
        /// The file with its environment, which has its domains and secrets
        #[arg(long, value_name = "FILE")]
        env: PathBuf,
        #[command(flatten)]
        files: Files,
    },
}

#[derive(Debug, Args)]
struct Files {
    /// The folder with its media files
    #[arg(long, value_name = "FOLDER")]
    media: PathBuf,
    /// Where to list each row that is narrowed or omitted
    #[arg(long, value_name = "FILE", default_value = "takeover-exceptions.txt")]
    exceptions: PathBuf,
}

impl CliCommand for Takeover {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let (Server::Gotosocial { files, .. } | Server::Mastodon { files, .. }) = &self.server;
        let Files { media, exceptions } = files;
        if !media.is_dir() {
            return Err(Failure::usage(format!("{} is not a folder", media.display())));
        }
        let topology = &context.topology()?;
        let output = context.output;

        as_operator(context, async |session| {
            let source = &match &self.server {
                Server::Gotosocial { database, config, .. } => gotosocial::open(database, config.as_deref()).await?,
                Server::Mastodon { database, env, .. } => mastodon::open(database, env).await?,
            };
            source.warning.iter().for_each(|warning| output.notice("warning", warning));

            let client = session.client();
            match (gaggle_takeover::Takeover { source, media, topology, client, exceptions, reporter: &output })
                .run()
                .await?
            {
                Outcome::Finished(summary) => print(output, &summary, exceptions),
                Outcome::FinishedEarlier => {
                    let text = "this cluster has finished its takeover already, so nothing was written";
                    read_or_not(output.print(json!({"finished": true, "written": false}), text))
                }
            }
        })
    }
}

fn print(output: Output, Summary { tallies, settings }: &Summary, exceptions: &Path) -> Result<(), Failure> {
    let row = |Tally { what, taken, narrowed, omitted }: &Tally| json!({"what": what, "read": taken + omitted, "taken": taken, "narrowed": narrowed, "omitted": omitted});
    let rows = Vec::from_iter(tallies.iter().map(row));
    let mut lines = vec![table_within(rows.clone(), None, &[]), String::new()];
    lines.extend(settings.iter().map(|(key, value)| format!("{key} is now {value}")));
    if tallies.iter().any(|tally| tally.narrowed + tally.omitted > 0) {
        lines.push(format!("{} lists what was narrowed or omitted", exceptions.display()));
    }
    lines.push("the takeover has finished, and the cluster serves the site".to_owned());

    let settings = Value::from_iter(settings.iter().cloned());
    let value =
        json!({"finished": true, "written": true, "rows": rows, "settings": settings, "exceptions": exceptions});
    read_or_not(output.print(value, &lines.join("\n")))
}
