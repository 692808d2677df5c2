//! Raises an alarm while the site cannot use an outside service that has many recipients, such as e-mail.
//!
//! Whoever sends something reports the outcome here, which costs no I/O. A [`ServiceWatch`] decides whose fault a failure
//! is, and the gateway's monitor copies that decision into the cluster's [`Record`].

mod record;
pub(crate) mod smtp;

use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

use crate::outbound::{Fetched, OutboundError};
use crate::server::state::{Gateway, SERVICES};
use gaggle_base::convert::plain;
use gaggle_base::id::UserId;
use gaggle_base::time::Wall;
use gaggle_client::Alarm;
use gaggle_engine::jobs::{ServiceFailure, ServiceWatch};
use gaggle_protocol::wire::event_states::OutsideService;
pub(crate) use record::{Record, is_failure};

/// An outside service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Service {
    Mail,
    Push,
    Deliveries,
    SingleSignOn,
    Translation,
}

impl Service {
    const ALL: [Self; SERVICES] = [Self::Mail, Self::Push, Self::Deliveries, Self::SingleSignOn, Self::Translation];

    pub(crate) fn subject(self) -> OutsideService {
        match self {
            Self::Mail => OutsideService::Mail,
            Self::Push => OutsideService::Push,
            Self::Deliveries => OutsideService::Deliveries,
            Self::SingleSignOn => OutsideService::SingleSignOn,
            Self::Translation => OutsideService::Translation,
        }
    }

    fn alarm(self, problem: &str) -> Alarm {
        let (code, next_step) = match self {
            Self::Mail => ("mail_failing", "correct the settings under [email], and run `gaggle alerts test`"),
            Self::Push => ("push_failing", "check the gateways' network, clocks and root certificates"),
            Self::Deliveries => ("deliveries_failing", "see `gaggle federation status`, and run `gaggle doctor`"),
            Self::SingleSignOn => {
                ("sso_failing", "check the provider and the settings under [sso]; nobody is logged out")
            }
            Self::Translation => ("translation_failing", "check that server and the settings under [translation]"),
        };
        Alarm::new(code, problem, next_step)
    }

    fn is_used(self, gateway: &Gateway) -> bool {
        match self {
            Self::Mail => gateway.settings.email.is_some(),
            Self::Push => !gateway.settings.is_drill,
            Self::Deliveries => gateway.federation.is_some(),
            Self::SingleSignOn => gateway.settings.sso.is_some(),
            Self::Translation => gateway.settings.translation.is_some(),
        }
    }
}

/// The most characters of a service's own words in an error.
const ANSWER_CHARS_MAX: usize = 300;

/// Why a service that has one server has failed.
#[derive(Debug, Clone, thiserror::Error)]
#[error("{answer}")]
pub(crate) struct ServiceError {
    answer: String,
    /// Whether waiting is unlikely to help.
    pub(crate) is_refusal: bool,
}

impl ServiceError {
    pub(crate) fn refusal(answer: impl ToString) -> Self {
        Self { is_refusal: true, ..Self::outage(answer) }
    }

    pub(crate) fn outage(answer: impl ToString) -> Self {
        let answer = plain(&answer.to_string()).replace('\n', " ").chars().take(ANSWER_CHARS_MAX).collect();
        Self { answer, is_refusal: false }
    }

    /// The response to a request, if it is whole and says nothing of a passing fault.
    pub(crate) fn check(response: Result<Fetched, OutboundError>, bytes_max: usize) -> Result<Fetched, Self> {
        match response.map_err(Self::outage)? {
            fetched if fetched.is_transient() => Err(Self::outage(format!("it responds with {}", fetched.status))),
            fetched if fetched.is_truncated => {
                Err(Self::refusal(format!("its response is larger than the limit of {} KiB", bytes_max >> 10)))
            }
            fetched => Ok(fetched),
        }
    }
}

/// One service, as a gateway uses it.
pub(crate) struct Watched<'a> {
    gateway: &'a Gateway,
    service: Service,
}

impl<'a> Watched<'a> {
    pub(crate) fn new(gateway: &'a Gateway, service: Service) -> Self {
        Self { gateway, service }
    }

    pub(crate) fn watch(&self) -> MutexGuard<'a, ServiceWatch> {
        self.gateway.watches[self.service as usize].lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn now(&self) -> Wall {
        self.gateway.client().cluster_time()
    }

    /// How long an outage may last without an alarm: ten minutes by default.
    fn grace(&self) -> Duration {
        2 * self.gateway.settings.alerts.after
    }

    /// Reports a success.
    pub(crate) fn has_worked(&self, recipient: UserId) {
        self.watch().on_success(self.now(), Some(recipient));
    }

    /// Reports a failure.
    pub(crate) fn has_failed(&self, failure: ServiceFailure) {
        self.watch().on_failure(self.now(), failure, self.grace());
    }

    /// Reports an attempt whose failure no recipient can have caused.
    pub(crate) fn report(&self, outcome: Result<(), &ServiceError>) {
        match outcome {
            Ok(()) => self.watch().on_success(self.now(), None),
            Err(ServiceError { answer, is_refusal }) => {
                let answer = answer.clone();
                self.has_failed(ServiceFailure { answer, is_refusal: *is_refusal, recipient: None, tried_for: None });
            }
        }
    }

    /// Brings the record and the watch up to date with each other. The later knowledge wins.
    async fn update(&self, record: &mut Record) {
        let subject = &self.service.subject();
        let last = record.newest(subject).map(|event| (event.time, is_failure(event)));
        if let Some((at, false)) = last {
            self.watch().on_success(at, None);
        }

        let is_news = |at: Wall| last.is_none_or(|(recorded, _)| at > recorded);
        let fault = self.watch().fault(self.grace()).map(|(at, answer)| (at, answer.to_owned()));
        let sound_at = self.watch().sound_at();
        match fault {
            Some((at, answer)) if is_news(at) => record.set(subject, Err(&answer)).await,
            None if sound_at.is_some_and(is_news) => record.set(subject, Ok(())).await,
            Some(_) | None => {}
        }
    }
}

/// Records what this gateway has learned, and returns an alarm for each service that fails.
pub(crate) async fn alarms(gateway: &Gateway, record: &mut Record) -> Vec<Alarm> {
    let mut alarms = Vec::new();
    for service in Service::ALL.into_iter().filter(|service| service.is_used(gateway)) {
        Watched::new(gateway, service).update(record).await;
        alarms.extend(record.failure(&service.subject()).map(|problem| service.alarm(problem)));
    }
    alarms
}
