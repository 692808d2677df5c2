//! Writes the lines of an export into a cluster.
//!
//! Many lines are in flight at once, and a failover may reorder them. So a line waits for earlier lines that change the same
//! record, and a rejected line is retried once after all earlier lines have finished. Request ids make an import idempotent.

use std::collections::{BTreeSet, VecDeque};
use std::time::Duration;

use tokio_util::task::AbortOnDropHandle;

use crate::client::{Client, ClientError, WriteOp};
use crate::error::{ErrorCode, Refusal};
use crate::id::UserId;
use crate::limits;
use crate::ops::error::Error;
use crate::ops::export::line::{Line, Request};
use crate::ops::reporter::Reporter;

/// Lines in flight: enough to share syncs, and fewer than one connection may have pending.
const IN_FLIGHT_MAX: usize = 256;
const _: () = assert!(IN_FLIGHT_MAX < limits::CLIENT_REQUESTS_MAX);
/// The delay before a write with an unknown outcome is retried.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// The result of an import that ran to the end of its valid input.
#[derive(Debug, Default)]
pub(crate) struct Summary {
    /// Lines that are in the cluster, from this import or an earlier one.
    pub(crate) imported: u64,
    /// Imported lines that fewer hosts acknowledged than the cluster asks for.
    pub(crate) under_replicated: u64,
    /// Lines without effect, because their target is gone or already in that state.
    pub(crate) unchanged: u64,
    /// Why the last skipped line was skipped.
    pub(crate) skipped: Option<ErrorCode>,
    /// The invalid line that ended the import early. All lines before it were processed.
    pub(crate) invalid: Option<Error>,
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

/// Imports lines through an operator's client.
pub(crate) struct Importer<'a> {
    pub(crate) client: &'a Client,
    /// The number of hosts in the cluster.
    pub(crate) hosts: u32,
    pub(crate) reporter: &'a dyn Reporter,
}

impl Importer<'_> {
    /// Imports the numbered lines that `next_line` yields, which must be cancel-safe. Run this on a single-threaded runtime,
    /// where requests are sent in the order in which they are spawned.
    pub(crate) async fn run(
        &self,
        mut next_line: impl AsyncFnMut() -> Option<(u64, String)>,
    ) -> Result<Summary, Error> {
        let (mut summary, mut in_flight, mut names) = (Summary::default(), VecDeque::new(), BTreeSet::new());
        let (mut is_input_open, mut next) = (true, None::<(u64, Request)>);
        while is_input_open || !in_flight.is_empty() || next.is_some() {
            let is_free =
                |request: &Request| !in_flight.iter().any(|sent: &InFlight| sent.request.conflicts_with(request));
            if let Some((number, request)) = next.take_if(|(_, request)| is_free(request)) {
                in_flight.push_back(self.send(number, request));
            }
            tokio::select! {
                biased;
                response = first_response(&mut in_flight), if !in_flight.is_empty() => {
                    let Some(sent) = in_flight.pop_front() else { break };
                    self.finish(sent, response?, &mut summary).await?;
                }
                line = next_line(), if is_input_open && next.is_none() && in_flight.len() < IN_FLIGHT_MAX => match line {
                    Some((_, text)) if text.trim().is_empty() => {}
                    Some((number, text)) => match self.validate(number, &text, &mut names).await {
                        Ok(request) => next = Some((number, request)),
                        Err(error) => (is_input_open, summary.invalid) = (false, Some(error.at_line(number))),
                    },
                    None => is_input_open = false,
                },
            }
        }
        Ok(summary)
    }

    /// Parses a line into its request. `names` are the user names that earlier lines registered.
    async fn validate(&self, number: u64, text: &str, names: &mut BTreeSet<String>) -> Result<Request, Error> {
        let hint = match number {
            1 => "the file must come from `gaggle export`; for data from Mastodon, see docs/how-to/export.md",
            _ => "fix the line and import the file again",
        };
        let request = Line::parse(text).and_then(Line::request).map_err(|reason| Error::invalid(reason).hint(hint))?;
        self.check_name(&request, names).await.map(|()| request)
    }

    /// Rejects a name that another account has in this cluster. If the file has a name twice, the second account gets a
    /// suffix, as it did in the source cluster.
    async fn check_name(&self, request: &Request, names: &mut BTreeSet<String>) -> Result<(), Error> {
        let WriteOp::Register(login) = &request.op else { return Ok(()) };
        if !names.insert(login.name.folded()) {
            return Ok(());
        }
        let owners = self.client.relations(vec![login.name.to_string()]).await?;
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
    loop {
        return match client.import(request.id.clone(), request.op.clone()).await {
            Ok(written) if written.lacks_copies(hosts) => Ok(Outcome::UnderReplicated),
            Ok(_) => Ok(Outcome::Imported),
            Err(ClientError::OutcomeUnknown { .. }) => {
                tokio::time::sleep(RETRY_DELAY).await;
                continue;
            }
            Err(ClientError::Refused(error)) if has_no_effect(error.code) => Ok(Outcome::Unchanged),
            Err(error) => Err(error),
        };
    }
}
