//! `mirror`: runs a [`mirror::Mirror`] until it is interrupted.

use clap::Args;

use crate::context::Context;
use crate::failure::Failure;
use crate::runner::{CliCommand, as_operator};
use gaggle_base::convert::text;
use gaggle_ops::mirror;

/// The longest connection string on standard input.
const ADDRESS_BYTES_MAX: usize = 64 << 10;

/// Mirror accounts, public posts and follows into PostgreSQL
#[derive(Debug, Args)]
#[command(
    after_help = "For operators. It runs until interrupted, and resumes where it stopped. Private and direct posts are never mirrored.\n\nExamples:\n  gaggle mirror postgres://gaggle:PASSWORD@db.example.org/gaggle\n  gaggle mirror 'host=/var/run/postgresql dbname=gaggle'"
)]
pub(crate) struct Mirror {
    /// As for psql: a postgres:// URL, 'host=... dbname=...' or a database name; '-' reads it from standard input
    database: String,
}

impl CliCommand for Mirror {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let mut address = self.database;
        if address == "-" {
            // Arguments are visible in the process list, and the address may contain a password.
            address = text::read(std::io::stdin(), ADDRESS_BYTES_MAX)
                .map_err(|error| Failure::usage(format!("cannot read the address: {error}")))?;
        }
        let database = &mirror::Connector::new(&address)?;
        let cluster = &context.target()?.cluster;
        as_operator(context, async |session| {
            Ok(mirror::Mirror { client: session.client(), cluster, database, reporter: &context.output }.run().await?)
        })
    }
}
