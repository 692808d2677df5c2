//! The clients that are connected to this process: their keys, their sessions and the rate limits on logging in.
//!
//! A connection has no session until it makes a user's request, and only sessions count as the host's load. A gateway
//! connects with an operator's key and names a user's key in each request. It stays connected even without users, so
//! its session expires when it is idle.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use crate::mesh::io::{Output, Outputs, Rank};
use crate::mesh::share::Share;
use crate::wire::client::ServerFrame;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{ClientId, Epoch, PublicKey, UserId};
use gaggle_base::limits;
use gaggle_base::rate_limit::RateLimit;
use gaggle_base::time::Instant;
use gaggle_base::topology::Budgets;
use gaggle_protocol::model::record::operator_key;

const HOUR: Duration = Duration::from_secs(3_600);
/// A gateway that has sent no user's request for this long no longer counts as a session.
const GATEWAY_IDLE: Duration = Duration::from_secs(60);

/// One client's connection.
#[derive(Debug)]
struct Client {
    key: Option<PublicKey>,
    rank: Rank,
    addr: IpAddr,
    /// Whose quota the client uses, once the store has identified its key.
    share: Option<Share>,
    session: Session,
    /// When the client last made a user's request.
    requested_at: Instant,
}

/// Whether a connection serves a user.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Session {
    /// The client has made no user's request, or is an idle gateway.
    None,
    /// The client has made a user's request.
    Open,
    /// The client has also tried to register, which counts against the rate limit once per connection.
    Named,
}

/// All clients of a process.
#[derive(Debug)]
pub(crate) struct Sessions {
    clients: BTreeMap<ClientId, Client>,
    /// The rate limit on registrations, by address.
    names: RateLimit<IpAddr>,
    /// The rate limit on attempts with passwords and codes, by address.
    codes: RateLimit<IpAddr>,
    /// The rate limit on two-factor codes, by the hash of the password that came with them.
    second_factors: RateLimit<UserId>,
    /// The epoch in which clients were last notified that this process serves, or `None` if it does not.
    announced: Option<Epoch>,
}

impl Sessions {
    /// Starts with no clients, and with these rate limits.
    pub(crate) fn new(budgets: Budgets) -> Self {
        let names = RateLimit::new(budgets.registrations_per_hour, HOUR);
        let codes = RateLimit::new(limits::CODES_MAX, limits::CODES_PERIOD);
        let second_factors = RateLimit::new(limits::SECOND_FACTORS_PER_HOUR, HOUR);
        Self { clients: BTreeMap::new(), names, codes, second_factors, announced: None }
    }

    /// Adds a client that has connected.
    pub(crate) fn open(&mut self, client: ClientId, key: Option<PublicKey>, rank: Rank, addr: IpAddr) {
        self.clients.insert(
            client,
            Client { key, rank, addr, share: None, session: Session::None, requested_at: Instant::default() },
        );
    }

    /// Records whose quota a client uses.
    pub(crate) fn on_identified(&mut self, client: ClientId, share: Share) {
        if let Some(client) = self.clients.get_mut(&client) {
            client.share = Some(share);
        }
    }

    /// Removes a client that has disconnected.
    pub(crate) fn close(&mut self, client: ClientId) {
        self.clients.remove(&client);
    }

    /// Opens the client's session, and returns the key that its request acts with and the quota that it uses.
    ///
    /// Only an operator, such as a gateway, may act with a `named` key. Otherwise a user acts with the connection's
    /// key, and all operators share one key.
    pub(crate) fn log_in(
        &mut self,
        now: Instant,
        client: ClientId,
        named: Option<PublicKey>,
    ) -> Result<(PublicKey, Share), Refusal> {
        let client = self.clients.get_mut(&client).filter(|client| client.key.is_some());
        let Some(Client { key: Some(own), rank, share, session, requested_at, .. }) = client else {
            return Err(Refusal::new(ErrorCode::NotLoggedIn, "this connection has no user key: log in first"));
        };
        if named.is_some() && *rank != Rank::Operator {
            return Err(Refusal::new(
                ErrorCode::NotOperator,
                "only processes of the cluster may send requests for another user",
            ));
        }

        if *session == Session::None {
            *session = Session::Open;
        }
        *requested_at = now;

        let key = named.unwrap_or_else(|| match rank {
            Rank::User => *own,
            Rank::Operator => operator_key(),
        });
        Ok((key, share.unwrap_or_else(|| Share::Key(UserId::of(&key)))))
    }

    /// Counts a registration against the client's address. Gateways are exempt, because they limit their users
    /// themselves.
    pub(crate) fn register(&mut self, now: Instant, client: ClientId) -> Result<(), Refusal> {
        let Some(client) = self.clients.get_mut(&client) else { return Ok(()) };
        if client.session == Session::Named || client.rank == Rank::Operator {
            return Ok(());
        }
        self.names.take(now, client.addr, 1).map_err(|wait| {
            let wait = wait.as_secs() + 1;
            let message = format!("too many names were registered from your address: try again in {wait} s");
            Refusal::new(ErrorCode::OverBudget, message)
        })?;
        client.session = Session::Named;
        Ok(())
    }

    /// Counts an attempt with a password or a code against the client's address. Gateways limit their users themselves.
    pub(crate) fn count_code_attempt(&mut self, now: Instant, client: ClientId) -> Result<(), Refusal> {
        let Some(client) = self.clients.get(&client).filter(|client| client.rank != Rank::Operator) else {
            return Ok(());
        };
        self.codes.take(now, client.addr, 1).map_err(|wait| {
            let wait = wait.as_secs() + 1;
            let message = format!("too many passwords and codes were tried from your address: try again in {wait} s");
            Refusal::new(ErrorCode::OverBudget, message)
        })
    }

    /// Counts a two-factor code, from whichever address or gateway it comes: six digits could be guessed from many.
    pub(crate) fn count_second_factor_attempt(&mut self, now: Instant, password: UserId) -> Result<(), Refusal> {
        self.second_factors.take(now, password, 1).map_err(|wait| {
            let message = format!("too many two-factor codes were tried: try again in {} s", wait.as_secs() + 1);
            Refusal::new(ErrorCode::OverBudget, message)
        })
    }

    pub(crate) fn is_operator(&self, client: ClientId) -> bool {
        self.clients.get(&client).is_some_and(|client| client.rank == Rank::Operator)
    }

    /// Ends the sessions of gateways that have been idle for a while and have no open stream.
    pub(crate) fn expire_idle_gateways(&mut self, now: Instant, has_streams: impl Fn(ClientId) -> bool) {
        for (id, client) in &mut self.clients {
            let is_idle = client.rank == Rank::Operator && now >= client.requested_at + GATEWAY_IDLE;
            if is_idle && client.session != Session::None && !has_streams(*id) {
                client.session = Session::None;
            }
        }
    }

    /// The number of sessions, which is the load that the director balances.
    pub(crate) fn count(&self) -> u32 {
        let open = self.clients.values().filter(|client| client.session != Session::None).count();
        u32::try_from(open).unwrap_or(u32::MAX)
    }

    /// Notifies every client when this process starts or stops serving. `epoch` is set while it serves, and `newest` is
    /// the newest known epoch.
    pub(crate) fn on_serving(&mut self, epoch: Option<Epoch>, newest: Epoch, out: &mut Outputs) {
        if self.announced != epoch {
            self.announced = epoch;
            self.broadcast(&ServerFrame::Serving { serving: epoch.is_some(), epoch: newest }, out);
        }
    }

    /// Sends a frame to every client.
    pub(crate) fn broadcast(&self, frame: &ServerFrame, out: &mut Outputs) {
        out.extend(self.clients.keys().map(|client| Output::Reply { client: *client, frame: frame.clone() }));
    }
}
