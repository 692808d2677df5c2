//! `doctor`: prints the findings of [`diagnose`].

use clap::Args;
use serde_json::json;

use crate::context::Context;
use crate::display::escape::escape;
use crate::failure::{Failure, Kind};
use crate::output::{Output, Paint, read_or_not};
use crate::runner::{CliCommand, interruptible, on_one_thread};
use gaggle_ops::doctor::{Finding, diagnose};

/// Diagnose this machine and its connection to the cluster
#[derive(Debug, Args)]
#[command(
    after_help = "Run it on a machine of the cluster, as the user that runs the processes. It exits with status 8 if it finds a problem.\n\nExample:\n  gaggle doctor"
)]
pub(crate) struct Doctor {}

impl CliCommand for Doctor {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let file = context.topology()?;
        on_one_thread(interruptible(async { print(context.output, &diagnose(&file).await) }))
    }
}

fn print(output: Output, findings: &[Finding]) -> Result<(), Failure> {
    for Finding { check, message, hint, .. } in findings {
        let value = json!({"check": check, "ok": hint.is_none(), "message": message, "hint": hint});
        let (mark, text) = match hint {
            Some(hint) => (output.paint(Paint::Bad, "!"), format!("{message}: {hint}")),
            None => (output.paint(Paint::Good, "ok"), message.clone()),
        };
        read_or_not(output.print(value, &format!("{mark} {check}: {}", escape(&text))))?;
    }
    if findings.iter().all(|finding| finding.hint.is_none()) { Ok(()) } else { Err(Failure::status(Kind::Degraded)) }
}
