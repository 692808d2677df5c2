//! `status`: prints the state of the cluster, once or continuously.

use std::pin::pin;
use std::time::Duration;

use clap::Args;
use tokio::time::timeout;

use crate::context::{Context, TopologyFile};
use crate::failure::{Failure, Kind};
use crate::output::read_or_not;
use crate::runner::{CliCommand, interruptible, on_one_thread};
use crate::screen::Screen;
use crate::session::{Credentials, Session};
use crate::status::{LEGEND, health_json, health_text};
use gaggle_client::{ClusterHealth, ClusterStatus};

/// The pause between two refreshes of `--watch`.
const WATCH_EVERY: Duration = Duration::from_millis(500);
/// How long `--watch` waits before it shows that no process responds. The client keeps retrying for much longer.
const SILENT_WAIT: Duration = Duration::from_secs(2);

/// Show the state of all hosts and processes
#[derive(Debug, Args)]
#[command(after_help = format!("It exits with status 8 if the cluster is degraded.\n\nColumns:\n{LEGEND}\n\nExample:\n  gaggle status --watch"))]
pub(crate) struct Status {
    /// Refresh until interrupted
    #[arg(long)]
    watch: bool,
}

impl CliCommand for Status {
    fn run(self, context: &Context) -> Result<(), Failure> {
        on_one_thread(interruptible(async {
            let target = context.target()?;
            let session = Session::open(context, &target, Credentials::None).await?;
            // Check the local files only on a machine of the cluster, because other machines need not have every key.
            let file = target.file.as_ref().filter(|_| target.operator().is_ok());
            if self.watch { watch(context, &session, file).await } else { show(context, &session, file).await }
        }))
    }
}

async fn ask(session: &Session, file: Option<&TopologyFile>) -> Result<(ClusterStatus, ClusterHealth), Failure> {
    let (mut status, health) = session.client().health().await?;
    status.alarms.extend(file.map(|file| file.alarms(&status)).unwrap_or_default());
    Ok((status, health))
}

async fn show(context: &Context, session: &Session, file: Option<&TopologyFile>) -> Result<(), Failure> {
    let (status, health) = ask(session, file).await?;
    read_or_not(
        context
            .output
            .print(health_json(&status, &health), &health_text(context.output, session.cluster(), &status, &health)),
    )?;
    if status.alarms.is_empty() { Ok(()) } else { Err(Failure::status(Kind::Degraded)) }
}

/// Refreshes the status until interrupted. Errors do not end it, so that the user can watch an outage and the recovery.
async fn watch(context: &Context, session: &Session, file: Option<&TopologyFile>) -> Result<(), Failure> {
    let output = context.output;
    let screen = Screen::of(output);
    loop {
        let mut asked = pin!(ask(session, file));
        let answer = if let Ok(answer) = timeout(SILENT_WAIT, &mut asked).await {
            answer
        } else {
            screen.map_or(Ok(()), |screen| screen.draw("no process responds: retrying", &[]))?;
            asked.await
        };
        match (answer, screen) {
            (Ok((status, health)), None) => {
                output
                    .print(health_json(&status, &health), &health_text(output, session.cluster(), &status, &health))?;
            }
            (Ok((status, health)), Some(screen)) => {
                screen.draw(&health_text(output, session.cluster(), &status, &health), &[])?
            }
            (Err(failure), None) => output.failure(&failure),
            (Err(failure), Some(screen)) => screen.draw(&failure.to_text(), &[])?,
        }
        tokio::time::sleep(WATCH_EVERY).await;
    }
}
