//! Keeps one gateway's certificate current: it follows the replicated records, and orders when its turn has come.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use tokio::time::{sleep, timeout};

use super::challenge::THUMBPRINT_TTL;
use super::exposure;
use super::order::{Authority, Failure, Issued};
use super::schedule::{self, ATTEMPT_MAX, FailureKind, Schedule};
use crate::client::v2::acme::{Attempt, Certificate, Issuer};
use crate::client::v2::{Client, key_of};
use crate::client::{Alarm, ClientError, LocalStatus};
use crate::id::UserId;
use crate::topology::Acme;
use crate::web::server::tls::{CurrentCertificate, KeyedChain, Validity, shown_time, unix_now};

/// The seconds between reads of the records: while a certificate is due, and at most.
const PAUSE: u64 = 1;
const PAUSE_MAX: u64 = 20;
/// How often storing a new certificate is tried, and the pause in between. Another order would use up the CA's quota.
const STORE_TRIES: u32 = 60;
const STORE_PAUSE: Duration = Duration::from_secs(5);

/// The advice while no attempt has failed.
pub(super) const WAIT: &str = "wait until the cluster has obtained one by ACME";

/// The task that renews the certificate for one name.
pub(super) struct Renewal {
    pub(super) client: Client,
    pub(super) settings: Acme,
    /// The folder that `settings.ca` is relative to.
    pub(super) base: PathBuf,
    pub(super) name: String,
    pub(super) schedule: Schedule,
    pub(super) current: Arc<CurrentCertificate>,
}

/// The record key of the account at an ACME server. Accounts that both sides of a partition create have the same key, so
/// the later one replaces the other everywhere.
pub(super) fn account_key(settings: &Acme) -> UserId {
    key_of(&settings.directory)
}

impl Renewal {
    pub(super) async fn run(self) {
        loop {
            let pause = self.step().await.unwrap_or_else(|error| {
                tracing::debug!(%error, "cannot use the certificate's records");
                self.current.set_next_step(format!("the cluster cannot store or read one: {error}"));
                PAUSE
            });
            sleep(Duration::from_secs(pause)).await;
        }
    }

    /// The record key of the certificate and of the attempt.
    fn key(&self) -> UserId {
        key_of(format!("{} {}", self.settings.directory, self.name))
    }

    /// Applies the records, and orders if it is this gateway's turn. Returns the seconds until the next step.
    async fn step(&self) -> Result<u64, ClientError> {
        // In this order, because a success writes the certificate first.
        let last = self.client.record::<Attempt>(self.key()).await?;
        let validity = self.install().await?;
        let exposed = exposure::since(&self.client, account_key(&self.settings), self.key()).await?;
        let now = unix_now();
        if now < self.schedule.turn(now, validity, exposed, last.as_ref()) {
            let until_due =
                validity.filter(|_| exposed.is_none()).map_or(0, schedule::renewal_time).saturating_sub(now);
            // After a partition, a failure on one side may be newer than the other side's success.
            self.report(last.as_ref().filter(|_| until_due == 0), validity.filter(|validity| now <= validity.until));
            return Ok(until_due.clamp(PAUSE, PAUSE_MAX));
        }
        let begun = self.schedule.begin(now, last.as_ref());
        self.client.put_record(self.key(), &begun).await?;
        // Of two gateways that begin at once, the one with the later timestamp continues.
        if self.client.record::<Attempt>(self.key()).await?.as_ref() == Some(&begun) {
            let ended = match self.obtain().await {
                Ok(validity) => schedule::succeeded(unix_now(), &begun, validity),
                Err(Failure { kind, message, .. }) => {
                    tracing::warn!(name = self.name, error = message, "cannot obtain a certificate");
                    schedule::failed(unix_now(), &begun, kind, message)
                }
            };
            self.client.put_record(self.key(), &ended).await?;
            self.install().await?;
        }
        Ok(PAUSE)
    }

    /// Presents the stored certificate, and returns its validity.
    async fn install(&self) -> Result<Option<Validity>, ClientError> {
        let Some(stored) = self.client.record::<Certificate>(self.key()).await? else { return Ok(None) };
        if let Some(current) = self.current.get().filter(|current| current.starts_with(&stored.der)) {
            return Ok(current.validity);
        }
        let issuers = self.client.records::<Issuer>().await?;
        let issuer =
            |key: &UserId| issuers.iter().find(|issuer| issuer.key == *key).map(|issuer| issuer.value.der.clone());
        let chain = [stored.der].into_iter().chain(stored.issuers.iter().filter_map(issuer)).map(CertificateDer::from);
        let chain = KeyedChain::new(chain.collect(), PrivateKeyDer::Pkcs8(stored.key.into()));
        let Ok(chain) = chain.inspect_err(|error| tracing::warn!(%error, "the stored certificate is unusable")) else {
            return Ok(None);
        };
        tracing::info!(
            name = self.name,
            until = chain.validity.map(|validity| shown_time(validity.until)),
            "new certificate"
        );
        self.current.set(chain.clone());
        Ok(chain.validity)
    }

    /// Shows the last failure: as the gateway's own problem, or as an alarm while the old certificate is still valid.
    fn report(&self, last: Option<&Attempt>, valid: Option<Validity>) {
        let (name, port) = (&self.name, self.settings.http);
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

    /// Orders a certificate, checks it and stores it.
    async fn obtain(&self) -> Result<Validity, Failure> {
        let rejected = |message: String| Failure::new(FailureKind::Rejected, message);
        let ordered = timeout(Duration::from_secs(ATTEMPT_MAX), self.order()).await;
        let issued = ordered.map_err(|_| rejected(format!("the order took more than {ATTEMPT_MAX} seconds")))??;
        let chain = KeyedChain::new(issued.chain.clone(), PrivateKeyDer::Pkcs8(issued.key.clone().into())).ok();
        let validity = chain.and_then(|chain| chain.validity);
        let validity = validity.ok_or_else(|| rejected("the CA returned an unusable certificate".to_owned()))?;
        let mut tries = 1;
        while let Err(error) = self.store(&issued).await {
            if tries == STORE_TRIES {
                return Err(rejected(format!("cannot store the certificate: {error}")));
            }
            tries += 1;
            sleep(STORE_PAUSE).await;
        }
        Ok(validity)
    }

    async fn order(&self) -> Result<Issued, Failure> {
        let unstored =
            |error| Failure::new(FailureKind::NoOrder, format_args!("cannot store the ACME account: {error}"));
        let (authority, key) = (Authority::new(&self.settings, &self.base)?, account_key(&self.settings));
        match exposure::account(&self.client, key).await.map_err(unstored)? {
            Some((account, true)) => authority.deactivate(&account).await?,
            Some((account, false)) => match authority.order(&account, &self.name).await {
                Err(failure) if failure.is_account_lost => {
                    tracing::warn!("the CA rejects the ACME account: creating another");
                }
                result => return result,
            },
            None => {}
        }
        let account = authority.register().await?;
        self.client.put_record(key, &account).await.map_err(unstored)?;
        // Until then, a gateway may answer with what it has cached.
        sleep(THUMBPRINT_TTL).await;
        authority.order(&account, &self.name).await
    }

    /// Writes the issuers first, so that whoever sees the certificate sees its whole chain.
    async fn store(&self, issued: &Issued) -> Result<(), ClientError> {
        let mut chain = issued.chain.iter().map(|der| der.to_vec());
        let mut certificate =
            Certificate { der: chain.next().unwrap_or_default(), key: issued.key.clone(), issuers: Vec::new() };
        for der in chain {
            let key = key_of(&der);
            if self.client.record::<Issuer>(key).await?.is_none() {
                self.client.put_record(key, &Issuer { der }).await?;
            }
            certificate.issuers.push(key);
        }
        self.client.put_record(self.key(), &certificate).await.map(drop)
    }
}
