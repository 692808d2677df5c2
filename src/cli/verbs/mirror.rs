//! `mirror`: runs a [`mirror::Mirror`] until it is interrupted.

use clap::Args;

use crate::cli::context::Context;
use crate::cli::failure::Failure;
use crate::cli::runner::{Verb, as_operator};
use crate::ops::mirror;

/// Mirror accounts, public posts and follows into PostgreSQL
#[derive(Debug, Args)]
#[command(
    after_help = "For operators. It runs until interrupted, and resumes where it stopped. Private and direct posts are never mirrored.\n\nExamples:\n  gaggle mirror postgres://gaggle:PASSWORD@db.example.org/gaggle\n  gaggle mirror 'host=/var/run/postgresql dbname=gaggle'"
)]
pub(crate) struct Mirror {
    /// A postgres:// URL or a connection string such as 'host=... dbname=...'; '-' reads it from standard input
    database: String,
}

impl Verb for Mirror {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let mut address = self.database;
        if address == "-" {
            // Arguments are visible in the process list, and the address may contain a password.
            address = std::io::read_to_string(std::io::stdin()).map_err(|error| Failure::failed(error.to_string()))?;
        }
        let (database, cluster) = (&mirror::parse_address(&address)?, &context.target()?.cluster);
        as_operator(context, async |session| {
            Ok(mirror::Mirror { client: session.client(), cluster, database, reporter: &context.output }.run().await?)
        })
    }
}
