//! Clients: who is connected, with which key, and whom this process serves.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use crate::core::io::{Output, Outputs, Rank};
use crate::core::share::Share;
use crate::wire::client::ServerFrame;
use gaggle_base::budget::Budget;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::{ClientId, Epoch, PublicKey, UserId};
use gaggle_base::limits;
use gaggle_base::time::Instant;
use gaggle_base::topology::Budgets;
use gaggle_protocol::model::record::operator_key;

const HOUR: Duration = Duration::from_secs(3_600);
/// A front door that has asked nothing for so long serves nobody: its connection stays.
const DOOR_REST: Duration = Duration::from_secs(60);

/// One client's connection.
#[derive(Debug)]
struct Client {
    key: Option<PublicKey>,
    rank: Rank,
    addr: IpAddr,
    /// For whom it counts, once the store has told whose its key is.
    share: Option<Share>,
    session: Session,
    /// When it last asked as a person.
    asked_at: Instant,
}

/// Whether a person is served on a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Session {
    /// It only asked where to go, or nothing.
    None,
    /// It has asked as a person.
    Open,
    /// It has also asked for a name, which is counted once.
    Named,
}

/// All clients of a process.
#[derive(Debug)]
pub(crate) struct Sessions {
    clients: BTreeMap<ClientId, Client>,
    /// Names asked for, by address.
    names: Budget<IpAddr>,
    /// Passwords and codes shown, by address.
    codes: Budget<IpAddr>,
    /// Two-factor codes shown, by the hash of the password that came with them.
    second_factors: Budget<UserId>,
    /// The epoch under which they were last told that this process serves.
    told: Option<Epoch>,
}

impl Sessions {
    /// No clients yet.
    pub(crate) fn new(budgets: Budgets) -> Self {
        let names = Budget::new(budgets.registrations_per_hour, HOUR);
        let codes = Budget::new(limits::CODES_MAX, limits::CODES_PERIOD);
        let second_factors = Budget::new(limits::SECOND_FACTORS_PER_HOUR, HOUR);
        Self { clients: BTreeMap::new(), names, codes, second_factors, told: None }
    }

    /// A client has connected.
    pub(crate) fn open(&mut self, client: ClientId, key: Option<PublicKey>, rank: Rank, addr: IpAddr) {
        self.clients.insert(
            client,
            Client { key, rank, addr, share: None, session: Session::None, asked_at: Instant::default() },
        );
    }

    /// The store has told whom a client's key speaks for.
    pub(crate) fn on_identified(&mut self, client: ClientId, share: Share) {
        if let Some(client) = self.clients.get_mut(&client) {
            client.share = Some(share);
        }
    }

    /// A client is gone.
    pub(crate) fn close(&mut self, client: ClientId) {
        self.clients.remove(&client);
    }

    /// A client asks as a person: the key that speaks, and for whom that counts. The key is its own, unless it is a front door
    /// and names another. All operators speak with one.
    pub(crate) fn log_in(
        &mut self,
        now: Instant,
        client: ClientId,
        named: Option<PublicKey>,
    ) -> Result<(PublicKey, Share), Refusal> {
        let client = self.clients.get_mut(&client).filter(|client| client.key.is_some());
        let Some(Client { key: Some(own), rank, share, session, asked_at, .. }) = client else {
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
        *asked_at = now;
        let key = named.unwrap_or_else(|| match rank {
            Rank::Person => *own,
            Rank::Operator => operator_key(),
        });
        Ok((key, share.unwrap_or_else(|| Share::Key(UserId::of(&key)))))
    }

    /// A client asks for a name. A front door counts the names of its people itself.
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

    /// A client shows a password or a code, which may be a guess. A front door counts those of its people itself.
    pub(crate) fn show_code(&mut self, now: Instant, client: ClientId) -> Result<(), Refusal> {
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
    pub(crate) fn show_second_factor(&mut self, now: Instant, password: UserId) -> Result<(), Refusal> {
        self.second_factors.take(now, password, 1).map_err(|wait| {
            let message = format!("too many two-factor codes were tried: try again in {} s", wait.as_secs() + 1);
            Refusal::new(ErrorCode::OverBudget, message)
        })
    }

    pub(crate) fn is_operator(&self, client: ClientId) -> bool {
        self.clients.get(&client).is_some_and(|client| client.rank == Rank::Operator)
    }

    /// Counts front doors no more that have asked nothing for a while, and behind which nobody reads along.
    pub(crate) fn rest(&mut self, now: Instant, reads_along: impl Fn(ClientId) -> bool) {
        for (id, client) in &mut self.clients {
            let is_idle = client.rank == Rank::Operator && now >= client.asked_at + DOOR_REST;
            if is_idle && client.session != Session::None && !reads_along(*id) {
                client.session = Session::None;
            }
        }
    }

    /// Connections on which a person is served.
    pub(crate) fn count(&self) -> u32 {
        let open = self.clients.values().filter(|client| client.session != Session::None).count();
        u32::try_from(open).unwrap_or(u32::MAX)
    }

    /// Tells every client when this process begins or ceases to serve. `epoch` is its own while it serves, `newest` the
    /// newest that it knows.
    pub(crate) fn on_serving(&mut self, epoch: Option<Epoch>, newest: Epoch, out: &mut Outputs) {
        if self.told != epoch {
            self.told = epoch;
            self.tell_all(&ServerFrame::Serving { serving: epoch.is_some(), epoch: newest }, out);
        }
    }

    /// Sends a frame to every client.
    pub(crate) fn tell_all(&self, frame: &ServerFrame, out: &mut Outputs) {
        out.extend(self.clients.keys().map(|client| Output::Reply { client: *client, frame: frame.clone() }));
    }
}
