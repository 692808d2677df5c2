//! Rate and concurrency limits per address and per user, so that one client cannot starve the others. Loopback addresses
//! are limited too.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, OnceLock, PoisonError, Weak};
use std::time::Duration;

use axum::body::Bytes;
use axum::extract::ConnectInfo;
use axum::http::{Extensions, HeaderMap};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use crate::error::{ApiError, ApiResult};
use crate::server::quotas::rate_headers::{self, Allowance};
use gaggle_base::convert;
use gaggle_base::id::{PublicKey, UserId};
use gaggle_base::limits;
use gaggle_base::rate_limit::RateLimit;
use gaggle_base::topology::Web;
use gaggle_client::{Place, Places};

/// The most streams per user or address, and also the most WebSockets.
const STREAMS_MAX: usize = limits::ACCOUNT_FEEDS_MAX;
/// The most requests in flight per user or address. All users of a gateway share its connection to the primary.
const IN_FLIGHT_MAX: usize = 192;
/// The most reads that run at once per user or address. The rest wait, so that one client cannot occupy every thread.
const CONCURRENT_READS_MAX: usize = 4;

/// Unsent responses are counted in parts of this size: up to 32 MiB per address and 256 MiB in total.
pub(crate) const RESPONSE_PART_BYTES: usize = 128 << 10;
const RESPONSE_PARTS_MAX: usize = 256;
const ALL_RESPONSE_PARTS_MAX: usize = 8 * RESPONSE_PARTS_MAX;

/// Whom a request is counted against.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Principal {
    Address(IpAddr),
    /// All apps of a user.
    Apps(UserId),
    /// All browsers of a user. They are separate from the apps, or an app could keep its owner from revoking it.
    Browsers(UserId),
}

/// A request extension through which the middleware learns that the handler has authenticated a user.
#[derive(Debug, Clone, Default)]
pub(crate) struct LoginMark(Arc<OnceLock<()>>);

impl LoginMark {
    pub(crate) fn set(&self) {
        self.0.get_or_init(|| ());
    }
}

/// The remaining allowance of every user and address.
pub struct RateLimits {
    start: Instant,
    /// Requests per address without a valid token: a burst of 1,000, then 100 a second.
    anonymous: Mutex<RateLimit<IpAddr>>,
    /// Requests per user: a burst of 2,000, then 500 a second.
    users: Mutex<RateLimit<Principal>>,
    /// Sign-ups per address.
    registrations: Mutex<RateLimit<IpAddr>>,
    /// App registrations per address. Some apps register at every login.
    apps: Mutex<RateLimit<IpAddr>>,
    /// Tokens that apps obtain for themselves, per address. A bot may ask at every start.
    app_tokens: Mutex<RateLimit<IpAddr>>,
    /// Sign-ups without an invite and app registrations, of all addresses together. One address can use half.
    all_new: Mutex<RateLimit<()>>,
    /// Login attempts per address: a burst of 300, then one a second.
    logins: Mutex<RateLimit<IpAddr>>,
    /// Attempts per token to change the password or delete the account. Guesses in a stolen browser must not lock the
    /// owner out elsewhere.
    new_passwords: Mutex<RateLimit<PublicKey>>,
    /// Stream items per user or address: a burst of 2,000, then 1,000 a second.
    items: Mutex<RateLimit<Principal>>,
    /// Streams opened at a cursor: a burst of 40, then 10 a second. The primary sends items ahead even if they are not read.
    catch_ups: Mutex<RateLimit<Principal>>,
    /// Translations per user that are not cached: a burst of 60, then one a second.
    translations: Mutex<RateLimit<Principal>>,
    read_permits: Mutex<BTreeMap<Principal, Weak<Semaphore>>>,
    streams: Arc<Places<Principal>>,
    sockets: Arc<Places<Principal>>,
    in_flight: Arc<Places<Principal>>,
    responses: Arc<Places<IpAddr>>,
}

impl RateLimits {
    pub(crate) fn new(registrations_per_hour: u64) -> Self {
        let budget = |amount, seconds| Mutex::new(RateLimit::new(amount, Duration::from_secs(seconds)));
        Self {
            start: Instant::now(),
            anonymous: budget(1_000, 10),
            users: Mutex::new(RateLimit::new(2_000, Duration::from_secs(4))),
            registrations: budget(registrations_per_hour, 3_600),
            apps: budget(registrations_per_hour, 3_600),
            app_tokens: budget(registrations_per_hour.max(300), 3_600),
            all_new: Mutex::new(RateLimit::new(registrations_per_hour.saturating_mul(4), Duration::from_secs(3_600))),
            logins: Mutex::new(RateLimit::new(limits::CODES_MAX, limits::CODES_PERIOD)),
            new_passwords: Mutex::new(RateLimit::new(10, Duration::from_secs(600))),
            items: Mutex::new(RateLimit::new(2_000, Duration::from_secs(2))),
            catch_ups: Mutex::new(RateLimit::new(40, Duration::from_secs(4))),
            translations: Mutex::new(RateLimit::new(60, Duration::from_secs(60))),
            read_permits: Mutex::default(),
            streams: Places::new(limits::GATEWAY_FEEDS_MAX, STREAMS_MAX),
            sockets: Places::new(limits::GATEWAY_FEEDS_MAX, STREAMS_MAX),
            in_flight: Places::new(usize::MAX, IN_FLIGHT_MAX),
            responses: Places::new(ALL_RESPONSE_PARTS_MAX, RESPONSE_PARTS_MAX),
        }
    }

    /// The number of open WebSockets.
    pub(crate) fn open_sockets(&self) -> usize {
        limits::GATEWAY_FEEDS_MAX - self.sockets.free()
    }

    fn now(&self) -> gaggle_base::time::Instant {
        gaggle_base::time::Instant::default() + self.start.elapsed()
    }

    /// Takes one unit, or fails with the time to wait.
    fn take<K: Ord + Copy>(&self, budget: &Mutex<RateLimit<K>>, user: K) -> ApiResult<()> {
        let taken = budget.lock().unwrap_or_else(PoisonError::into_inner).take(self.now(), user, 1);
        rate_headers::note(self.allowance(budget, user));
        taken.map_err(|wait| ApiError::rate_limited(wait.as_secs() + 1))
    }

    fn allowance<K: Ord + Copy>(&self, budget: &Mutex<RateLimit<K>>, user: K) -> Allowance {
        let (limit, remaining, refill) = budget.lock().unwrap_or_else(PoisonError::into_inner).level(self.now(), &user);
        Allowance { limit, remaining, refill }
    }

    /// What an address has left for requests without a token.
    pub(crate) fn anonymous_allowance(&self, addr: IpAddr) -> Allowance {
        self.allowance(&self.anonymous, addr)
    }

    /// Counts a request.
    pub fn request(&self, principal: Principal) -> ApiResult<()> {
        match principal {
            Principal::Address(addr) => self.take(&self.anonymous, addr),
            Principal::Apps(_) | Principal::Browsers(_) => self.take(&self.users, principal),
        }
    }

    /// Counts a request, which is in flight until the permit is dropped.
    pub(crate) fn begin(&self, principal: Principal) -> ApiResult<Place<Principal>> {
        self.request(principal)?;
        self.in_flight(principal)
    }

    /// Marks work as in flight without counting it as a request.
    pub fn in_flight(&self, principal: Principal) -> ApiResult<Place<Principal>> {
        self.in_flight.take(principal).ok_or_else(|| ApiError::rate_limited(1))
    }

    /// Waits until a read may run. It counts as running until the permit is dropped.
    pub async fn read_permit(&self, principal: Principal) -> Option<OwnedSemaphorePermit> {
        let permits = {
            let mut all = self.read_permits.lock().unwrap_or_else(PoisonError::into_inner);
            all.get(&principal).and_then(Weak::upgrade).unwrap_or_else(|| {
                all.retain(|_, permits| permits.strong_count() > 0);
                let permits = Arc::new(Semaphore::new(CONCURRENT_READS_MAX));
                all.insert(principal, Arc::downgrade(&permits));
                permits
            })
        };
        permits.acquire_owned().await.ok()
    }

    /// Waits until a stream may deliver another item. Streams share the connection that carries all responses.
    pub async fn item(&self, principal: Principal) {
        self.wait_for(&self.items, principal).await;
    }

    /// Waits until a stream may start at a cursor.
    pub async fn catch_up(&self, principal: Principal) {
        self.wait_for(&self.catch_ups, principal).await;
    }

    /// Waits for one unit. A caller that gives up has consumed nothing.
    async fn wait_for(&self, budget: &Mutex<RateLimit<Principal>>, principal: Principal) {
        let take = || budget.lock().unwrap_or_else(PoisonError::into_inner).take(self.now(), principal, 1);
        while let Err(wait) = take() {
            tokio::time::sleep(wait).await;
        }
    }

    /// Counts a sign-up.
    pub(crate) fn registration(&self, addr: IpAddr) -> ApiResult<()> {
        self.take(&self.registrations, addr)?;
        self.take(&self.all_new, ())
    }

    /// Counts a sign-up with an invite, which other addresses cannot crowd out.
    pub(crate) fn invited_registration(&self, addr: IpAddr) -> ApiResult<()> {
        self.take(&self.registrations, addr)
    }

    /// Counts an app registration.
    pub fn app(&self, addr: IpAddr) -> ApiResult<()> {
        self.take(&self.apps, addr)?;
        self.take(&self.all_new, ())
    }

    /// Counts a token that an app obtains for itself.
    pub(crate) fn app_token(&self, addr: IpAddr) -> ApiResult<()> {
        self.take(&self.app_tokens, addr)
    }

    /// Counts an attempt to log in with a password or a code.
    pub(crate) fn login(&self, addr: IpAddr) -> ApiResult<()> {
        self.take(&self.logins, addr)
    }

    /// Counts a request to the server that translates posts.
    pub(crate) fn translation(&self, principal: Principal) -> ApiResult<()> {
        self.take(&self.translations, principal)
    }

    /// Counts a check of the current password, made with the token that has this key.
    pub fn new_password(&self, token: PublicKey) -> ApiResult<()> {
        self.take(&self.new_passwords, token)
    }

    /// Wraps a response body so that it counts against this address until it has been sent. Half of the memory is reserved
    /// for logged-in users.
    pub(crate) fn response(&self, addr: IpAddr, login: &LoginMark, bytes: Bytes) -> ApiResult<Bytes> {
        let reserved = if login.0.get().is_some() { 0 } else { ALL_RESPONSE_PARTS_MAX / 2 };
        let parts = (0..bytes.len() / RESPONSE_PART_BYTES)
            .map(|_| self.responses.take(addr).filter(|_| self.responses.free() >= reserved));
        let _places = parts.collect::<Option<_>>().ok_or_else(|| ApiError::rate_limited(10))?;
        Ok(Bytes::from_owner(Counted { bytes, _places }))
    }

    /// Admits a stream, which counts until the permit is dropped.
    pub fn stream(&self, principal: Principal) -> ApiResult<Place<Principal>> {
        take_live(&self.streams, principal)
    }

    /// Admits a WebSocket. After the upgrade it no longer counts as an HTTP connection.
    pub fn socket(&self, principal: Principal) -> ApiResult<Place<Principal>> {
        take_live(&self.sockets, principal)
    }
}

/// Reserves half of the permits for logged-in users, because one client can have many addresses.
fn take_live(places: &Arc<Places<Principal>>, principal: Principal) -> ApiResult<Place<Principal>> {
    let is_reserved = matches!(principal, Principal::Address(_)) && places.free() <= limits::GATEWAY_FEEDS_MAX / 2;
    places.take(principal).filter(|_| !is_reserved).ok_or_else(|| ApiError::rate_limited(60))
}

/// A response body with its permits.
struct Counted {
    bytes: Bytes,
    _places: Vec<Place<IpAddr>>,
}

impl AsRef<[u8]> for Counted {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// The client's address. `X-Forwarded-For` is trusted only behind a declared proxy, and only its last entry.
pub(crate) fn address(extensions: &Extensions, headers: &HeaderMap, web: &Web) -> IpAddr {
    convert::network(exact_address(extensions, headers, web))
}

/// [`address`] with all bits of an IPv6 address.
pub(crate) fn exact_address(extensions: &Extensions, headers: &HeaderMap, web: &Web) -> IpAddr {
    let peer = extensions.get::<ConnectInfo<SocketAddr>>().map(|ConnectInfo(addr)| addr.ip());
    let named = || {
        let last = headers.get_all("x-forwarded-for").iter().next_back()?.to_str().ok()?.rsplit(',').next()?.trim();
        // Some load balancers add the port, or put IPv6 in brackets.
        last.parse().map(|addr: SocketAddr| addr.ip()).or_else(|_| last.trim_matches(['[', ']']).parse()).ok()
    };
    let addr = if web.behind_proxy { named().or(peer) } else { peer };
    addr.unwrap_or(IpAddr::from([0, 0, 0, 0])).to_canonical()
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn a_rate_limit_applies_to_one_address_only() {
        let rate_limits = RateLimits::new(300);
        let addr = |last| IpAddr::from([10, 0, 0, last]);
        let taken = (0..2_000).take_while(|_| rate_limits.request(Principal::Address(addr(1))).is_ok()).count();
        assert!(taken >= 1_000, "{taken}");
        assert!(rate_limits.request(Principal::Address(addr(2))).is_ok());
        assert!((0..100_000).any(|_| rate_limits.request(Principal::Apps(UserId([1; 16]))).is_err()));
        assert!(rate_limits.request(Principal::Browsers(UserId([1; 16]))).is_ok());
    }

    #[tokio::test]
    async fn a_heavy_reader_delays_nobody_else() {
        let rate_limits = RateLimits::new(300);
        let [ann, bob] = [1, 2].map(|byte| Principal::Apps(UserId([byte; 16])));
        let mut turns: Vec<_> = (0..100).map_while(|_| rate_limits.read_permit(ann).now_or_never()).collect();
        assert_eq!(turns.len(), CONCURRENT_READS_MAX);
        assert!(rate_limits.read_permit(bob).now_or_never().is_some());
        turns.pop();
        assert!(rate_limits.read_permit(ann).now_or_never().is_some());

        let opened = (0..10_000).filter_map(|_| rate_limits.catch_up(ann).now_or_never()).count();
        assert!((40..1_000).contains(&opened), "{opened}");
        assert!(rate_limits.catch_up(bob).now_or_never().is_some());
        tokio::time::timeout(Duration::from_secs(60), rate_limits.catch_up(ann)).await.expect("no debts");
    }

    #[test]
    fn many_addresses_register_only_as_much_as_a_few() {
        let rate_limits = RateLimits::new(2);
        let addresses = (0..100).map(|last| IpAddr::from([10, 0, 0, last]));
        let taken =
            addresses.flat_map(|addr| [rate_limits.app(addr), rate_limits.registration(addr)]).flatten().count();
        assert_eq!(taken, 8);
    }

    /// The client library would queue the extra stream, and its app would receive nothing.
    #[test]
    fn streams_beyond_the_limit_are_rejected() {
        let rate_limits = RateLimits::new(300);
        let take_all = |principal: fn([u8; 16]) -> Principal| -> Vec<_> {
            (0..10_000_u128).map_while(|number| rate_limits.stream(principal(number.to_be_bytes())).ok()).collect()
        };
        let anonymous = take_all(|bytes| Principal::Address(bytes.into()));
        let members = take_all(|bytes| Principal::Apps(UserId(bytes)));
        assert_eq!([anonymous.len(), members.len()], [limits::GATEWAY_FEEDS_MAX / 2; 2]);
    }

    #[test]
    fn large_responses_count_until_they_are_sent() {
        let rate_limits = RateLimits::new(300);
        let large = Bytes::from(vec![0; 10 << 20]);
        let answer = |last| rate_limits.response(IpAddr::from([10, 0, 0, last]), &LoginMark::default(), large.clone());
        let mut unread: Vec<_> = (0..10).map_while(|_| answer(1).ok()).collect();
        assert_eq!((unread.len(), answer(2).is_ok()), (3, true));
        unread.pop();
        assert!(answer(1).is_ok());
    }

    #[test]
    fn anonymous_clients_leave_users_half_of_the_memory_for_responses() {
        let rate_limits = RateLimits::new(300);
        let large = Bytes::from(vec![0; 8 << 20]);
        let login = LoginMark::default();
        let respond = |last| rate_limits.response(IpAddr::from([10, 0, 0, last]), &login, large.clone()).ok();
        let anonymous: Vec<_> = (0..100).map_while(respond).collect();
        login.set();
        let users: Vec<_> = (100..200).map_while(respond).collect();
        assert_eq!([anonymous.len(), users.len()], [16, 16]);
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
}
