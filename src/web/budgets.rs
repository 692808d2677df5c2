//! What one address or one person may use of a door, so that nobody's haste costs others their share. This machine's own address is
//! no exception.

use std::collections::BTreeMap;
use std::future::{Ready, ready};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use axum::Extension;
use axum::body::Bytes;
use axum::extract::ConnectInfo;
use axum::http::{Extensions, HeaderMap};
use axum::middleware::AddExtension;
use axum_server::accept::Accept;
use futures_util::future::Either;
use tokio::net::TcpStream;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;
use tower::Layer;

use crate::budget::Budget;
use crate::client::{Place, Places};
use crate::convert;
use crate::id::{PublicKey, UserId};
use crate::limits;
use crate::topology::Web;
use crate::web::error::{ApiError, ApiResult};

/// Connections of browsers and apps to one door. One that has become a WebSocket counts among those instead.
const CONNECTIONS_MAX: usize = 32_768;
/// Live streams of one person or address, and as many WebSockets.
const STREAMS_MAX: usize = crate::limits::PERSON_FEEDS_MAX;
/// Requests of one person or address that have no answer yet. All people of a door share the calls to a server.
const UNDER_WAY_MAX: usize = 192;
/// So many of them are reads that are worked on. The others wait: all answers of a door are made on one thread.
const TURNS_MAX: usize = 4;

/// An answer counts with each so many bytes until it is sent: 32 MiB of an address, and 256 MiB of all. Most are smaller.
pub(super) const ANSWER_PART_BYTES: usize = 128 << 10;
const ANSWER_PARTS_MAX: usize = 256;
const ALL_ANSWER_PARTS_MAX: usize = 8 * ANSWER_PARTS_MAX;

/// Whom a request is counted for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Payer {
    Address(IpAddr),
    /// All apps of a person.
    Apps(UserId),
    /// The browsers of a person, apart from them: else an app could keep its owner from revoking it.
    Browsers(UserId),
}

/// What is left to everybody.
pub(super) struct Budgets {
    start: Instant,
    /// Requests of an address without a valid token: 1,000 at once, then 100 a second.
    strangers: Mutex<Budget<IpAddr>>,
    /// Requests of a person: 2,000 at once, then 500 a second.
    people: Mutex<Budget<Payer>>,
    /// Names registered from an address.
    registrations: Mutex<Budget<IpAddr>>,
    /// Apps registered from an address: some do so at each login.
    apps: Mutex<Budget<IpAddr>>,
    /// Names and apps of all addresses together: they are stored for good. One address can take half of it.
    all_new: Mutex<Budget<()>>,
    /// Attempts to log in from an address: 300 at once, then one a second.
    logins: Mutex<Budget<IpAddr>>,
    /// Attempts to set a password, or to end the account, with one token: whoever guesses in a stolen browser must not stop the owner
    /// elsewhere.
    new_passwords: Mutex<Budget<PublicKey>>,
    /// Items of the streams of a person or address: 2,000 at once, then 1,000 a second.
    items: Mutex<Budget<Payer>>,
    /// Streams that they open at a cursor: 40 at once, then 10 a second. The server sends some items ahead, whether they are taken or not.
    catch_ups: Mutex<Budget<Payer>>,
    turns: Mutex<BTreeMap<Payer, Weak<Semaphore>>>,
    streams: Arc<Places<Payer>>,
    sockets: Arc<Places<Payer>>,
    under_way: Arc<Places<Payer>>,
    answers: Arc<Places<IpAddr>>,
}

impl Budgets {
    pub(super) fn new(registrations_per_hour: u64) -> Self {
        let budget = |amount, seconds| Mutex::new(Budget::new(amount, Duration::from_secs(seconds)));
        Self {
            start: Instant::now(),
            strangers: budget(1_000, 10),
            people: Mutex::new(Budget::new(2_000, Duration::from_secs(4))),
            registrations: budget(registrations_per_hour, 3_600),
            apps: budget(registrations_per_hour, 3_600),
            all_new: Mutex::new(Budget::new(registrations_per_hour.saturating_mul(4), Duration::from_secs(3_600))),
            logins: Mutex::new(Budget::new(limits::CODES_MAX, limits::CODES_PERIOD)),
            new_passwords: Mutex::new(Budget::new(10, Duration::from_secs(600))),
            items: Mutex::new(Budget::new(2_000, Duration::from_secs(2))),
            catch_ups: Mutex::new(Budget::new(40, Duration::from_secs(4))),
            turns: Mutex::default(),
            streams: Places::new(limits::DOOR_FEEDS_MAX, STREAMS_MAX),
            sockets: Places::new(limits::DOOR_FEEDS_MAX, STREAMS_MAX),
            under_way: Places::new(usize::MAX, UNDER_WAY_MAX),
            answers: Places::new(ALL_ANSWER_PARTS_MAX, ANSWER_PARTS_MAX),
        }
    }

    fn now(&self) -> crate::time::Instant {
        crate::time::Instant::default() + self.start.elapsed()
    }

    /// Takes one from a budget, or says when to come back.
    fn take<K: Ord>(&self, budget: &Mutex<Budget<K>>, user: K) -> ApiResult<()> {
        let taken = budget.lock().unwrap_or_else(PoisonError::into_inner).take(self.now(), user, 1);
        taken.map_err(|wait| ApiError::too_many(wait.as_secs() + 1))
    }

    /// A request.
    pub(super) fn request(&self, payer: Payer) -> ApiResult<()> {
        match payer {
            Payer::Address(addr) => self.take(&self.strangers, addr),
            Payer::Apps(_) | Payer::Browsers(_) => self.take(&self.people, payer),
        }
    }

    /// A request, which is under way for as long as this is held.
    pub(super) fn begin(&self, payer: Payer) -> ApiResult<Place<Payer>> {
        self.request(payer)?;
        self.place(payer)
    }

    /// The same without counting it.
    pub(super) fn place(&self, payer: Payer) -> ApiResult<Place<Payer>> {
        self.under_way.take(payer).ok_or_else(|| ApiError::too_many(1))
    }

    /// Waits until a read may be worked on, which it is for as long as this is held.
    pub(super) async fn turn(&self, payer: Payer) -> Option<OwnedSemaphorePermit> {
        let turns = {
            let mut all = self.turns.lock().unwrap_or_else(PoisonError::into_inner);
            all.get(&payer).and_then(Weak::upgrade).unwrap_or_else(|| {
                all.retain(|_, turns| turns.strong_count() > 0);
                let turns = Arc::new(Semaphore::new(TURNS_MAX));
                all.insert(payer, Arc::downgrade(&turns));
                turns
            })
        };
        turns.acquire_owned().await.ok()
    }

    /// Waits until a stream may take another item. All feeds of a door come over the connection that has its answers.
    pub(super) async fn item(&self, payer: Payer) {
        self.wait_for(&self.items, payer).await;
    }

    /// Waits until a stream may begin at a cursor.
    pub(super) async fn catch_up(&self, payer: Payer) {
        self.wait_for(&self.catch_ups, payer).await;
    }

    /// Whoever gives up meanwhile has used nothing, and so leaves no debts.
    async fn wait_for(&self, budget: &Mutex<Budget<Payer>>, payer: Payer) {
        let take = || budget.lock().unwrap_or_else(PoisonError::into_inner).take(self.now(), payer, 1);
        while let Err(wait) = take() {
            tokio::time::sleep(wait).await;
        }
    }

    /// A new name.
    pub(super) fn registration(&self, addr: IpAddr) -> ApiResult<()> {
        self.take(&self.registrations, addr)?;
        self.take(&self.all_new, ())
    }

    /// A new app.
    pub(super) fn app(&self, addr: IpAddr) -> ApiResult<()> {
        self.take(&self.apps, addr)?;
        self.take(&self.all_new, ())
    }

    /// A password or code that may be a guess.
    pub(super) fn login(&self, addr: IpAddr) -> ApiResult<()> {
        self.take(&self.logins, addr)
    }

    /// A password that a person sets in place of another, with the token of this key.
    pub(super) fn new_password(&self, token: PublicKey) -> ApiResult<()> {
        self.take(&self.new_passwords, token)
    }

    /// The same bytes, which count for this address until the last of them is sent.
    pub(super) fn answer(&self, addr: IpAddr, bytes: Bytes) -> ApiResult<Bytes> {
        let parts = (0..bytes.len() / ANSWER_PART_BYTES).map(|_| self.answers.take(addr));
        let _places = parts.collect::<Option<_>>().ok_or_else(|| ApiError::too_many(10))?;
        Ok(Bytes::from_owner(Counted { bytes, _places }))
    }

    /// A live stream, for as long as this is held.
    pub(super) fn stream(&self, payer: Payer) -> ApiResult<Place<Payer>> {
        take_live(&self.streams, payer)
    }

    /// A WebSocket, for as long as this is held. HTTP has let go of its connection, and so of the place of that.
    pub(super) fn socket(&self, payer: Payer) -> ApiResult<Place<Payer>> {
        take_live(&self.sockets, payer)
    }
}

/// Half of these places are kept for people with a name, because anybody can have many addresses.
fn take_live(places: &Arc<Places<Payer>>, payer: Payer) -> ApiResult<Place<Payer>> {
    let is_kept = matches!(payer, Payer::Address(_)) && places.free() <= limits::DOOR_FEEDS_MAX / 2;
    places.take(payer).filter(|_| !is_kept).ok_or_else(|| ApiError::too_many(60))
}

/// An answer, and its places.
struct Counted {
    bytes: Bytes,
    _places: Vec<Place<IpAddr>>,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Lets in so many connections of each address, and of all. An idle one costs an open file and some memory.
#[derive(Clone)]
pub(super) struct Connections<A> {
    inner: A,
    places: Arc<Places<IpAddr>>,
}

impl<A> Connections<A> {
    /// Behind a proxy, all come from one address.
    pub(super) fn new(inner: A, web: &Web) -> Self {
        let each = if web.behind_proxy { CONNECTIONS_MAX } else { limits::ADDRESS_CLIENTS_MAX };
        Self { inner, places: Places::new(CONNECTIONS_MAX, each) }
    }
}

/// A service that holds a connection's place.
type Placed<S> = AddExtension<S, Arc<Place<IpAddr>>>;

impl<S, A: Accept<TcpStream, Placed<S>>> Accept<TcpStream, S> for Connections<A> {
    type Stream = A::Stream;
    type Service = A::Service;
    type Future = Either<Ready<io::Result<(A::Stream, A::Service)>>, A::Future>;

    fn accept(&self, stream: TcpStream, service: S) -> Self::Future {
        let place = stream.peer_addr().ok().and_then(|addr| self.places.take(convert::network(addr.ip())));
        match place {
            Some(place) => Either::Right(self.inner.accept(stream, Extension(Arc::new(place)).layer(service))),
            None => Either::Left(ready(Err(io::Error::other("too many connections from this address")))),
        }
    }
}

/// The address that a request comes from. A proxy names it last; from anybody else such a header would be a lie.
pub(super) fn address(extensions: &Extensions, headers: &HeaderMap, web: &Web) -> IpAddr {
    let peer = extensions.get::<ConnectInfo<SocketAddr>>().map(|ConnectInfo(addr)| addr.ip());
    let named = || {
        headers.get_all("x-forwarded-for").iter().next_back()?.to_str().ok()?.rsplit(',').next()?.trim().parse().ok()
    };
    let addr = if web.behind_proxy { named().or(peer) } else { peer };
    convert::network(addr.unwrap_or(IpAddr::from([0, 0, 0, 0])))
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_budget_ends_for_one_address_only() {
        let budgets = Budgets::new(300);
        let addr = |last| IpAddr::from([10, 0, 0, last]);
        let taken = (0..2_000).take_while(|_| budgets.request(Payer::Address(addr(1))).is_ok()).count();
        assert!(taken >= 1_000, "{taken}");
        assert!(budgets.request(Payer::Address(addr(2))).is_ok());
        assert!((0..100_000).any(|_| budgets.request(Payer::Apps(UserId([1; 16]))).is_err()));
        assert!(budgets.request(Payer::Browsers(UserId([1; 16]))).is_ok());
    }

    #[tokio::test]
    async fn who_reads_much_waits_alone() {
        let (budgets, [ann, bob]) = (Budgets::new(300), [1, 2].map(|byte| Payer::Apps(UserId([byte; 16]))));
        let mut turns: Vec<_> = (0..100).map_while(|_| budgets.turn(ann).now_or_never()).collect();
        assert_eq!(turns.len(), TURNS_MAX);
        assert!(budgets.turn(bob).now_or_never().is_some());
        turns.pop();
        assert!(budgets.turn(ann).now_or_never().is_some());

        let opened = (0..10_000).filter_map(|_| budgets.catch_up(ann).now_or_never()).count();
        assert!((40..1_000).contains(&opened), "{opened}");
        assert!(budgets.catch_up(bob).now_or_never().is_some());
        tokio::time::timeout(Duration::from_secs(60), budgets.catch_up(ann)).await.expect("no debts");
    }

    #[test]
    fn many_addresses_register_only_as_much_as_a_few() {
        let budgets = Budgets::new(2);
        let addresses = (0..100).map(|last| IpAddr::from([10, 0, 0, last]));
        let taken = addresses.flat_map(|addr| [budgets.app(addr), budgets.registration(addr)]).flatten().count();
        assert_eq!(taken, 8);
    }

    /// The client library would keep one more waiting, and its app would hear nothing.
    #[test]
    fn a_stream_too_many_for_the_door_is_refused() {
        let budgets = Budgets::new(300);
        let take_all = |payer: fn([u8; 16]) -> Payer| -> Vec<_> {
            (0..10_000_u128).map_while(|number| budgets.stream(payer(number.to_be_bytes())).ok()).collect()
        };
        let strangers = take_all(|bytes| Payer::Address(bytes.into()));
        let members = take_all(|bytes| Payer::Apps(UserId(bytes)));
        assert_eq!([strangers.len(), members.len()], [limits::DOOR_FEEDS_MAX / 2; 2]);
    }

    #[test]
    fn large_answers_count_until_they_are_sent() {
        let (budgets, large) = (Budgets::new(300), Bytes::from(vec![0; 10 << 20]));
        let answer = |last| budgets.answer(IpAddr::from([10, 0, 0, last]), large.clone());
        let mut unread: Vec<_> = (0..10).map_while(|_| answer(1).ok()).collect();
        assert_eq!((unread.len(), answer(2).is_ok()), (3, true));
        unread.pop();
        assert!(answer(1).is_ok());
    }

    #[test]
    fn only_a_proxy_names_another_address() {
        let mut headers = HeaderMap::new();
        headers.insert("x-forwarded-for", "1.1.1.1, 2.2.2.2".parse().unwrap());
        let mut extensions = Extensions::new();
        extensions.insert(ConnectInfo(SocketAddr::from(([127, 0, 0, 1], 9))));
        assert_eq!(address(&extensions, &headers, &Web::default()), IpAddr::from([127, 0, 0, 1]));
        assert_eq!(
            address(&extensions, &headers, &Web { behind_proxy: true, ..Web::default() }),
            IpAddr::from([2, 2, 2, 2])
        );
    }

    #[tokio::test]
    async fn a_connection_has_its_place_until_it_ends() {
        let door = Connections { inner: axum_server::accept::DefaultAcceptor::new(), places: Places::new(2, 1) };
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let addr = listener.local_addr().unwrap();
        let mut clients = Vec::new();
        let mut accept = async || {
            clients.push(TcpStream::connect(addr).await.unwrap());
            door.accept(listener.accept().await.unwrap().0, ()).await
        };
        let first = accept().await.unwrap();
        assert!(accept().await.is_err());
        drop(first);
        assert!(accept().await.is_ok());
    }
}
