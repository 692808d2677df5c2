//! [`Client`]: connecting, calling and closing. Each kind of call is defined in its own file.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU16, AtomicU64, Ordering};
use std::time::Duration;

use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::act::AppRequest;
use crate::attached::Attached;
use crate::driver;
use crate::error::ClientError;
use crate::messages::{DriverMessage, Shared};
use crate::options::{ClientOptions, ServerAddr};
use crate::session::{Ask, CallId};
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{HostId, ProcessId, PublicKey, SessionToken};
use gaggle_base::limits;
use gaggle_base::time::{Wall, micros};
use gaggle_net::tasks::Tracker;
use gaggle_protocol::wire::client::{ActTerms, RequestBody, Response};

/// The limit of concurrent calls; further ones wait. It is below a server's limit per connection, so that the session's own
/// requests (probes, assignments, retried writes) always fit.
const CALLS_MAX: usize = limits::CLIENT_REQUESTS_MAX - 128;

/// A session with the cluster.
///
/// Clones share the session, which ends when the last one is dropped. [`Client::close`] ends it at once, and waits until
/// the servers have been notified.
///
/// Calls may be concurrent; above a limit they wait. Sequential calls take effect in their order, and concurrent calls
/// in any order.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Client {
    pub(super) session: Arc<Handle>,
    /// The caller, if it is not the session's own key.
    key: Option<PublicKey>,
    /// Whether the session's own key is that of a process of the cluster.
    is_process: bool,
    /// The HTTP request that its writes belong to.
    pub(super) act: Option<Arc<AppRequest>>,
    /// Set if pages are to come with their accounts.
    pub(super) attached: Option<Arc<Attached>>,
    /// The process that gets its calls, in place of the one that the session would choose.
    pub(super) process: Option<ProcessId>,
    /// Whether its queries ignore suspensions.
    pub(super) reads_own_data: bool,
}

/// What the clones of a client share.
#[derive(Debug)]
pub(super) struct Handle {
    pub(super) commands: mpsc::Sender<DriverMessage>,
    pub(super) shared: Arc<Shared>,
    permits: Arc<Semaphore>,
    next_id: AtomicU64,
    timeout: Duration,
    pub(super) cancel: CancellationToken,
    _stop: DropGuard,
    pub(super) tasks: Tracker,
    /// One permit for each checkpoint of an inbox that may be in progress.
    pub(super) checkpoints: Arc<Semaphore>,
    /// The highest cluster version that it has learned.
    pub(super) version: AtomicU16,
}

impl Client {
    /// Connects to the cluster. It returns once a director has assigned a primary; calls wait for that connection.
    /// It needs a tokio runtime.
    pub async fn connect(options: ClientOptions) -> Result<Self, ClientError> {
        let timeout = options.timeout;
        let shared = Arc::new(Shared::new(options.token.clone()));
        let cancel = CancellationToken::new();
        let (commands, tasks) = driver::start(options, Arc::clone(&shared), cancel.clone())?;
        let permits = Arc::new(Semaphore::new(CALLS_MAX));
        let next_id = AtomicU64::new(0);
        let _stop = cancel.clone().drop_guard();
        let checkpoints = Arc::new(Semaphore::new(limits::INBOX_CHECKPOINTS_MAX));
        let session = Handle {
            commands,
            shared,
            permits,
            next_id,
            timeout,
            cancel,
            _stop,
            tasks,
            checkpoints,
            version: AtomicU16::new(0),
        };
        let client = Self {
            session: Arc::new(session),
            key: None,
            is_process: false,
            act: None,
            attached: None,
            process: None,
            reads_own_data: false,
        };
        client.call(RequestBody::Assign, client.deadline(), |_| Some(())).await?;
        Ok(client)
    }

    /// The same session, acting for another key that this program has authenticated. Servers accept that only from
    /// processes of the cluster.
    #[must_use]
    pub fn on_behalf_of(&self, key: PublicKey) -> Self {
        Self { key: Some(key), reads_own_data: false, ..self.clone() }
    }

    /// The same client, whose writes belong to this HTTP request, or to none.
    #[must_use]
    pub fn acting(mut self, act: Option<Arc<AppRequest>>) -> Self {
        self.act = act;
        self
    }

    /// The same client, which asks for the accounts of each page, and collects them there.
    #[must_use]
    pub fn collecting(mut self, attached: Option<Arc<Attached>>) -> Self {
        self.attached = attached;
        self
    }

    /// The same session with its own key, outside any HTTP request.
    #[must_use]
    pub fn as_process(&self) -> Self {
        Self { key: None, act: None, reads_own_data: false, ..self.clone() }
    }

    /// The same client, which reads only the user's own data, and reads it as if no account were suspended. Only for
    /// gateways, which must not share its results among users.
    #[must_use]
    pub fn for_own_data(self) -> Self {
        Self { reads_own_data: true, ..self }
    }

    /// The HTTP request that its writes belong to.
    pub fn act(&self) -> Option<&Arc<AppRequest>> {
        self.act.as_ref()
    }

    /// Marks the session's key as that of a process. A primary that lacks its public key takes it for a user without an
    /// account. Its own requests then fail with [`ErrorCode::NotOperator`], as those for users do, so that a gateway does
    /// not blame its caller's credentials.
    #[must_use]
    pub fn of_process(self) -> Self {
        Self { is_process: true, ..self }
    }

    /// Replaces the servers after a change of the topology or of a key. Calls and streams continue.
    pub async fn set_servers(&self, servers: impl IntoIterator<Item = ServerAddr>) {
        let servers = servers.into_iter().collect();
        // A session that has ended needs no servers.
        let _ = self.session.commands.send(DriverMessage::Servers(servers)).await;
    }

    /// The caller, if it is not the session's own key.
    pub(super) fn key(&self) -> Option<PublicKey> {
        self.key
    }

    /// The session token, which covers all completed calls. Pass it to the next session's
    /// [`ClientOptions::token`], so that it reads nothing older.
    pub fn token(&self) -> SessionToken {
        self.session.shared.read(|snapshot| snapshot.token.clone())
    }

    /// The current time: this machine's, or that of the host that responded last if that is later.
    pub fn time(&self) -> Wall {
        self.session.shared.now()
    }

    /// The time after `span`, by the clock of the host that responded last. Use it for expiry times, which hosts check.
    pub fn time_in(&self, span: Duration) -> Wall {
        Wall(self.session.shared.host_time().0.saturating_add(micros(span)))
    }

    /// The process that directs clients, for the next session's [`ClientOptions::director`].
    pub fn director(&self) -> Option<ProcessId> {
        self.session.shared.read(|snapshot| snapshot.director)
    }

    /// The host and process that serve this client; `None` during a failover.
    pub fn served_by(&self) -> Option<(HostId, ProcessId)> {
        self.session.shared.read(|snapshot| snapshot.served_by)
    }

    /// Ends the session and notifies the servers. Reads in progress fail with [`ClientError::Closed`], and writes with
    /// [`ClientError::OutcomeUnknown`].
    pub async fn close(self) {
        self.session.cancel.cancel();
        self.session.tasks.wait().await;
    }

    pub(super) fn deadline(&self) -> Instant {
        Instant::now() + self.session.timeout
    }

    /// A number for a call or a feed.
    pub(super) fn next_id(&self) -> u64 {
        self.session.next_id.fetch_add(1, Ordering::Relaxed)
    }

    /// Sends a request and waits for its response, across failovers. `take` picks the result from the response, and
    /// returns `None` for one of another kind.
    pub(super) async fn call<T>(
        &self,
        body: RequestBody,
        deadline: Instant,
        take: impl FnOnce(Response) -> Option<T>,
    ) -> Result<T, ClientError> {
        let response = self.boxed_exchange(body, deadline).await?;
        take(response).ok_or_else(|| ClientError::Protocol("it is the response to another request".into()))
    }

    /// Boxed, so that the exchange is compiled once, and the futures of its hundreds of callers stay small.
    fn boxed_exchange(
        &self,
        body: RequestBody,
        deadline: Instant,
    ) -> Pin<Box<dyn Future<Output = Result<Response, ClientError>> + Send + Sync + '_>> {
        match self.act.as_deref().filter(|_| body.write_id().is_some()) {
            Some(act) => Box::pin(self.exchange_for_app(act, body, deadline)),
            None => Box::pin(self.exchange(body, None, deadline)),
        }
    }

    pub(super) async fn exchange(
        &self,
        body: RequestBody,
        mut terms: Option<ActTerms>,
        deadline: Instant,
    ) -> Result<Response, ClientError> {
        if !body.fits(|| self.token().vector.len()) {
            return Err(ClientError::Invalid("the request is too large".to_owned()));
        }
        let permit = timeout_at(deadline, Arc::clone(&self.session.permits).acquire_owned()).await;
        let busy = |_| ClientError::Unreachable { why: "too many other calls are waiting for a response".to_owned() };
        let permit = permit.map_err(busy)?.map_err(|_| ClientError::Closed)?;
        let (reply, answer) = oneshot::channel();
        let write = body.write_id().cloned();
        tracing::trace!(key = ?self.key, "call");
        let unknown = |id| ClientError::OutcomeUnknown { id, why: "the client was closed".to_owned() };
        if self.attached.is_some() && (terms.is_some() || matches!(body, RequestBody::Query(_))) {
            terms.get_or_insert_default().with_accounts = Some(true);
        }
        let ask = Ask { key: self.key, body, terms, process: self.process };
        let command = DriverMessage::Call { call: CallId(self.next_id()), ask, deadline, reply, permit };
        self.session.commands.send(command).await.map_err(|_| ClientError::Closed)?;
        match answer.await.map_err(|_| write.map_or(ClientError::Closed, unknown))? {
            Err(ClientError::Refused(error))
                if error.code == ErrorCode::NotRegistered && self.is_process && self.key.is_none() =>
            {
                Err(Refusal::new(ErrorCode::NotOperator, "the primary lacks the public key of this process").into())
            }
            Ok(mut response) => {
                self.attached.iter().for_each(|attached| attached.collect(&mut response));
                Ok(response)
            }
            failed => failed,
        }
    }
}
