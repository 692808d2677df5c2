//! Automatic certificates by ACME (RFC 8555).
//!
//! The account, the certificate and the last attempt are secret records of the cluster. Every gateway presents the stored
//! certificate, answers challenges and may renew, so no host is special and a new one needs no copy.
//!
//! | module | job |
//! |---|---|
//! | [`renewal`] | follows the records, and orders when it is this gateway's turn |
//! | [`issuance`] | one attempt, by a gateway or by `gaggle cert renew` |
//! | [`renewal_info`] | asks the CA when to renew |
//! | [`challenge`] | the plain HTTP port |
//! | [`exposure`] | which keys a removed host knows |
//! | [`order`] | talks to the ACME server |
//! | [`schedule`] | decides when and who; pure |
//!
//! `tests/it/hosting/acme.rs` runs it against Pebble.
//!
//! Renewal shares the turns, backoff and HTTP client of jobs, but keeps its own record.

mod challenge;
mod exposure;
mod issuance;
mod order;
mod renewal;
mod renewal_info;
mod schedule;

use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::sync::Arc;

use axum::Router;

use crate::server::connections::tls::{CurrentCertificate, unix_now};
use crate::server::state::Gateway;
use gaggle_base::id::ProcessId;
use gaggle_base::topology::{Acme, Web};
use gaggle_engine::jobs::Turns;
pub use issuance::{AttemptError, Issuance};
use renewal::Renewal;
use renewal_info::RenewalInfo;
use schedule::Schedule;

/// What a gateway needs for automatic certificates.
pub(crate) struct AcmeService<'a> {
    pub(crate) settings: &'a Acme,
    /// The folder that paths in the settings are relative to.
    pub(crate) base: &'a Path,
    pub(crate) me: ProcessId,
    /// The address on which the plain port is bound.
    pub(crate) ip: IpAddr,
    pub(crate) current: Arc<CurrentCertificate>,
}

/// The certificate of a gateway that has not read the records yet.
pub(crate) fn no_certificate(web: &Web) -> Arc<CurrentCertificate> {
    CurrentCertificate::new(web, None, renewal::WAIT.to_owned())
}

impl AcmeService<'_> {
    /// Starts the renewal and the plain port, which also serves `other_routes`.
    pub(crate) fn start(self, gateway: &Gateway, other_routes: Router) {
        let Self { settings, base, me, ip, current } = self;
        let topology = &gateway.topology;
        // The topology's parser guarantees both.
        let Some((url, name)) = topology.web.url.clone().zip(topology.web.host()) else { return };
        let routes = challenge::routes(gateway.client(), issuance::account_key(settings), url).merge(other_routes);
        gateway.tasks.spawn(challenge::serve(routes, SocketAddr::new(ip, settings.http), topology.clone(), me));
        let renewal = Renewal {
            issuance: Issuance::new(gateway.client(), settings.clone(), base.to_owned(), name),
            info: RenewalInfo::default(),
            schedule: Schedule { turns: Turns::new(topology, me), started: unix_now(), suggested: None },
            current,
        };
        gateway.tasks.spawn(renewal.run());
    }
}
