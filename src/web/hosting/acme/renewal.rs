//! Keeps one gateway's certificate current: it follows the replicated records, and orders when its turn has come.

use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::time::sleep;

use super::exposure;
use super::issuance::{AttemptError, Issuance, account_key};
use super::order::Authority;
use super::renewal_info::RenewalInfo;
use super::schedule::{self, Schedule};
use crate::server::connections::tls::{CurrentCertificate, unix_now};
use gaggle_base::id::UserId;
use gaggle_client::v2::acme::{Attempt, Certificate, Issuer};
use gaggle_client::{Alarm, ClientError, LocalStatus};
use gaggle_node::certificate::{KeyedChain, Validity, shown_time};

/// The seconds between reads of the records: while a certificate is due, and at most.
const PAUSE: u64 = 1;
const PAUSE_MAX: u64 = 5;

/// The advice while no attempt has failed.
pub(super) const WAIT: &str = "wait until the cluster has obtained one by ACME";

/// The task that renews the certificate for one name.
pub(super) struct Renewal {
    pub(super) issuance: Issuance,
    pub(super) info: RenewalInfo,
    pub(super) schedule: Schedule,
    pub(super) current: Arc<CurrentCertificate>,
}

impl Renewal {
    pub(super) async fn run(mut self) {
        loop {
            let pause = self.step().await.unwrap_or_else(|error| {
                tracing::debug!(%error, "cannot use the certificate's records");
                self.current.set_next_step(format!("the cluster cannot store or read one: {error}"));
                PAUSE
            });
            sleep(Duration::from_secs(pause)).await;
        }
    }

    /// Applies the records, and orders if it is this gateway's turn. Returns the seconds until the next step.
    async fn step(&mut self) -> Result<u64, ClientError> {
        let suggested_for = self.read_suggestion().await?;
        // In this order, because a success writes the certificate first.
        let last = self.issuance.client.record::<Attempt>(self.issuance.key()).await?;
        let validity = self.install().await?;
        // Another gateway may have replaced the certificate meanwhile.
        let is_same = self.current.get().is_some_and(|current| current.starts_with(&suggested_for));
        self.schedule.suggested = self.info.renew_at.filter(|_| is_same);
        let exposed =
            exposure::since(&self.issuance.client, account_key(&self.issuance.settings), self.issuance.key()).await?;
        let now = unix_now();
        if now < self.schedule.turn(now, validity, exposed, last.as_ref()) {
            let until_due = validity
                .filter(|_| exposed.is_none())
                .map_or(0, |validity| self.schedule.renewal_time(validity))
                .saturating_sub(now);
            // After a partition, a failure on one side may be newer than the other side's success.
            self.report(last.as_ref().filter(|_| until_due == 0), validity.filter(|validity| now <= validity.until));
            return Ok(until_due.clamp(PAUSE, PAUSE_MAX));
        }
        let begun = schedule::begin(now, self.schedule.turns.me, last.as_ref());
        self.issuance.client.put_record(self.issuance.key(), &begun).await?;
        // Of two gateways that begin at once, the one with the later timestamp continues.
        if self.issuance.client.record::<Attempt>(self.issuance.key()).await?.as_ref() == Some(&begun) {
            match self.issuance.attempt(&begun).await {
                Ok(_) => {}
                Err(AttemptError::Order(error)) => {
                    tracing::warn!(name = self.issuance.name, error, "cannot obtain a certificate")
                }
                Err(AttemptError::Cluster(error)) => return Err(error),
            }
            self.install().await?;
        }
        Ok(PAUSE)
    }

    /// Asks the CA when to renew the stored certificate, if that is due. Returns that certificate, as DER.
    async fn read_suggestion(&mut self) -> Result<Vec<u8>, ClientError> {
        let der = self
            .issuance
            .client
            .record::<Certificate>(self.issuance.key())
            .await?
            .map(|stored| stored.der)
            .unwrap_or_default();
        // A gateway presents a certificate first, so that a slow CA does not delay its start.
        if self.info.follow(&der, unix_now())
            && self.current.get().is_some_and(|current| current.starts_with(&der))
            && let Ok(authority) = Authority::new(&self.issuance.settings, &self.issuance.base)
        {
            self.info.refresh(authority.http(), &self.issuance.settings.directory, unix_now()).await;
        }
        Ok(der)
    }

    /// Presents the stored certificate, and returns its validity.
    async fn install(&self) -> Result<Option<Validity>, ClientError> {
        let Some(stored) = self.issuance.client.record::<Certificate>(self.issuance.key()).await? else {
            return Ok(None);
        };
        if let Some(current) = self.current.get().filter(|current| current.starts_with(&stored.der)) {
            return Ok(current.validity);
        }
        let issuers = self.issuance.client.records::<Issuer>().await?;
        let issuer =
            |key: &UserId| issuers.iter().find(|issuer| issuer.key == *key).map(|issuer| issuer.value.der.clone());
        let chain = [stored.der].into_iter().chain(stored.issuers.iter().filter_map(issuer)).map(CertificateDer::from);
        let chain = KeyedChain::new(chain.collect(), PrivateKeyDer::Pkcs8(stored.key.into()));
        let Ok(chain) = chain.inspect_err(|error| tracing::warn!(%error, "the stored certificate is unusable")) else {
            return Ok(None);
        };
        tracing::info!(
            name = self.issuance.name,
            until = chain.validity.map(|validity| shown_time(validity.until)),
            "new certificate"
        );
        self.current.set(chain.clone());
        Ok(chain.validity)
    }

    /// Shows the last failure: as the gateway's own problem, or as an alarm while the old certificate is still valid.
    fn report(&self, last: Option<&Attempt>, valid: Option<Validity>) {
        let name = &self.issuance.name;
        let port = self.issuance.settings.http;
        let advice = last.and_then(|last| {
            Some(format!(
                "the last order failed ({}); check that the gateways reach the CA, and that it reaches port {port} of {name}; \
                 the next attempt is at {}",
                last.error.as_ref()?,
                shown_time(last.retry_at)
            ))
        });
        let alarm = advice.as_ref().zip(valid).map(|(advice, validity)| {
            let problem =
                format!("the certificate for {name} is not renewed, and expires at {}", shown_time(validity.until));
            Alarm::new("renewal_failed", problem, advice)
        });
        LocalStatus::get().set_alarms("acme", Vec::from_iter(alarm));
        self.current.set_next_step(advice.unwrap_or_else(|| WAIT.to_owned()));
    }
}
