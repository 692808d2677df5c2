//! Writes the lines of an export into a cluster.
//!
//! Many lines are in flight at once, and a failover may reorder them. So a line waits for the earlier lines whose order
//! matters to it ([`order`]), and a rejected line is retried once after all earlier lines have finished. Request ids make an import idempotent.

mod order;

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use futures_util::stream::{LocalBoxStream, StreamExt as _};
use tokio_util::task::AbortOnDropHandle;

use crate::Work;
use crate::error::Error;
use crate::export::line::{Line, Request};
use crate::export::respell::respelled;
use crate::media_folder::{MediaFolder, Pushed};
use crate::reporter::Reporter;
use gaggle_base::capability;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_client::ClientError;
use gaggle_client::v2::{Client, Operation};
use order::{Claimed, Claims};

/// Lines in flight: nearly all that a client may have pending, because the lines of one commit share its pages.
const IN_FLIGHT_MAX: usize = 880;
const _: () = assert!(IN_FLIGHT_MAX < limits::CLIENT_REQUESTS_MAX);
/// The delay before a write with an unknown outcome is retried.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Retries of a write that needs a newer cluster version. A new cluster takes a few seconds to agree on its version.
const UPGRADE_RETRIES_MAX: u32 = 15;

/// The result of an import that ran to the end of its valid input.
#[derive(Debug, Default)]
pub struct Summary {
    /// Lines that are in the cluster, from this import or an earlier one.
    pub imported: u64,
    /// Imported lines that fewer hosts acknowledged than the cluster asks for.
    pub under_replicated: u64,
    /// Lines without effect, because their target is gone or already in that state.
    pub unchanged: u64,
    /// Media files that the lines refer to and that were not given.
    pub absent_files: u64,
    /// Media files that fewer hosts stored than the cluster asks for.
    pub under_replicated_files: u64,
    /// Why the last skipped line was skipped.
    pub skipped: Option<ErrorCode>,
    /// The invalid line that ended the import early. All lines before it were processed.
    pub invalid: Option<Error>,
}

/// What happened to one line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Outcome {
    Imported,
    UnderReplicated,
    Unchanged,
}

/// A line whose response is pending.
struct InFlight {
    number: u64,
    request: Request,
    response: AbortOnDropHandle<Result<Outcome, ClientError>>,
}

/// What the earlier lines have shown.
#[derive(Default)]
struct Known {
    /// The user names that they registered.
    names: BTreeSet<String>,
}

/// Imports lines through an operator's client.
pub struct Importer<'a> {
    pub client: &'a Client,
    /// The number of hosts in the cluster.
    pub hosts: u32,
    /// The media files of the export.
    pub media: Option<MediaFolder>,
    pub reporter: &'a dyn Reporter,
}

impl Importer<'_> {
    /// Imports numbered lines. Run this on a single-threaded runtime, where requests are sent in the order in which they
    /// are spawned.
    pub fn run<'a>(&'a self, lines: LocalBoxStream<'a, (u64, String)>) -> Work<'a, Summary> {
        Box::pin(self.import(lines))
    }

    async fn import(&self, mut lines: LocalBoxStream<'_, (u64, String)>) -> Result<Summary, Error> {
        let mut summary = Summary::default();
        let mut in_flight = VecDeque::new();
        let mut known = Known::default();
        let mut is_input_open = true;
        let mut next = None::<(u64, Claims, Request)>;
        let mut claimed = Claimed::default();
        // The highest line version that the cluster has accepted. Later lines must not overtake one that waits for an upgrade.
        let mut accepted = 1;
        while is_input_open || !in_flight.is_empty() || next.is_some() {
            let may_wait = |sent: &Request| sent.version > accepted;
            let is_held_up = in_flight.back().is_some_and(|last: &InFlight| may_wait(&last.request));
            if let Some((number, claims, request)) =
                next.take_if(|(_, claims, _)| !is_held_up && !claimed.blocks(claims))
            {
                claimed.add(claims);
                in_flight.push_back(self.send(number, request));
            }
            tokio::select! {
                biased;
                response = first_response(&mut in_flight), if !in_flight.is_empty() => {
                    let Some(sent) = in_flight.pop_front() else { break };
                    claimed.remove(&Claims::of(&sent.request));
                    accepted = accepted.max(sent.request.version);
                    self.finish(sent, response?, &mut summary).await?;
                }
                line = lines.next(), if is_input_open && next.is_none() && in_flight.len() < IN_FLIGHT_MAX => match line {
                    Some((_, text)) if text.trim().is_empty() => {}
                    Some((number, text)) => match self.prepare(number, &text, &mut known, &mut summary).await {
                        Ok(request) => next = Some((number, Claims::of(&request), request)),
                        Err(error) => (is_input_open, summary.invalid) = (false, Some(error.at_line(number))),
                    },
                    None => is_input_open = false,
                },
            }
        }
        Ok(summary)
    }

    /// Parses a line into its request, and stores its media files.
    async fn prepare(
        &self,
        number: u64,
        text: &str,
        known: &mut Known,
        summary: &mut Summary,
    ) -> Result<Request, Error> {
        let hint = match number {
            1 => {
                "the file must come from `gaggle export`, with one JSON object per line; for data from Mastodon, see docs/how-to/move.md"
            }
            _ => "fix the line and import the file again",
        };
        let line = Line::parse(text).or_else(|error| Line::parse(&respelled(text).ok_or(error)?));
        let request = line.and_then(Line::request).map_err(|reason| Error::invalid(reason).hint(hint))?;
        self.check_name(&request, &mut known.names).await?;
        if request.dated.as_ref().is_some_and(|dated| dated.is_pending.is_some()) {
            self.client.require(capability::ONE_AUDIENCE).await?;
        }
        for file in request.files() {
            match if let Some(media) = &self.media { media.push(&file).await? } else { Pushed::Absent } {
                Pushed::Replicated => {}
                Pushed::UnderReplicated => summary.under_replicated_files += 1,
                Pushed::Absent => summary.absent_files += 1,
            }
        }
        Ok(request)
    }

    /// Rejects a name that another account has in this cluster. If the file has a name twice, the second account gets a
    /// suffix, as it did in the source cluster.
    async fn check_name(&self, request: &Request, names: &mut BTreeSet<String>) -> Result<(), Error> {
        let Operation::Register(login) = &request.op else { return Ok(()) };
        if !names.insert(login.name.folded()) {
            return Ok(());
        }
        let owners = self.client.relationships(vec![login.name.to_string()]).await?;
        if owners.iter().all(|owner| request.key.is_some_and(|key| UserId::of(&key) == owner.user)) {
            return Ok(());
        }
        let message = format!("another account has the name {}: change it in that line and import again", login.name);
        Err(ClientError::Refused(Refusal::new(ErrorCode::NameTaken, message)).into())
    }

    #[expect(clippy::disallowed_methods, reason = "the task is aborted when its handle is dropped")]
    fn send(&self, number: u64, request: Request) -> InFlight {
        let client = request.key.map_or_else(|| self.client.clone(), |key| self.client.on_behalf_of(key));
        let response = AbortOnDropHandle::new(tokio::spawn(write(client, request.clone(), self.hosts)));
        InFlight { number, request, response }
    }

    /// Counts a line, after all earlier lines have finished. If it had no effect it is sent once more, because it may have
    /// overtaken a line that it depends on.
    async fn finish(
        &self,
        InFlight { number, request, .. }: InFlight,
        mut response: Result<Outcome, ClientError>,
        summary: &mut Summary,
    ) -> Result<(), Error> {
        if !matches!(response, Ok(Outcome::Imported | Outcome::UnderReplicated)) {
            response = self.send(number, request).response.await?;
        }
        match response {
            Ok(Outcome::Imported) => summary.imported += 1,
            Ok(Outcome::UnderReplicated) => {
                summary.imported += 1;
                summary.under_replicated += 1;
            }
            Ok(Outcome::Unchanged) => summary.unchanged += 1,
            // Any user can cause such lines, by using two ids that an import treats as equal. They must not block the rest.
            Err(ClientError::Refused(error)) if matches!(error.code, ErrorCode::IdReused | ErrorCode::BadRequest) => {
                self.reporter.notice("left-out", &format!("skipped line {number}: {error}"));
                summary.skipped = Some(error.code);
            }
            Err(error) => return Err(Error::from(error).at_line(number)),
        }
        Ok(())
    }
}

/// Waits for the response to the oldest line in flight. Cancel-safe: the line stays in the queue.
async fn first_response(in_flight: &mut VecDeque<InFlight>) -> Result<Result<Outcome, ClientError>, Error> {
    match in_flight.front_mut() {
        Some(sent) => Ok((&mut sent.response).await?),
        None => std::future::pending().await,
    }
}

/// Sends one request until its outcome is known.
async fn write(client: Client, request: Request, hosts: u32) -> Result<Outcome, ClientError> {
    let has_no_effect = |code| matches!(code, ErrorCode::AlreadyJoined | ErrorCode::NotJoined | ErrorCode::UnknownPost);
    let mut upgrade_retries = 0;
    let op = request.dated.map_or(request.op, |dated| Operation::Dated(dated.into()));
    loop {
        match client.import(request.id.clone(), op.clone()).await {
            Ok(written) if written.lacks_copies(hosts) => return Ok(Outcome::UnderReplicated),
            Ok(_) => return Ok(Outcome::Imported),
            Err(ClientError::Refused(error)) if has_no_effect(error.code) => return Ok(Outcome::Unchanged),
            Err(ClientError::Refused(error))
                if error.code == ErrorCode::NeedsUpgrade && upgrade_retries < UPGRADE_RETRIES_MAX =>
            {
                upgrade_retries += 1;
            }
            Err(ClientError::OutcomeUnknown { .. }) => {}
            Err(error) => return Err(error),
        }
        tokio::time::sleep(RETRY_DELAY).await;
    }
}
