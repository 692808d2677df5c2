//! One attempt to obtain a certificate and store it. The gateways respond to the CA's challenge, so the attempt itself
//! can run in any client with an operator's key.

use std::path::PathBuf;
use std::time::Duration;

use rustls::pki_types::PrivateKeyDer;
use tokio::time::{sleep, timeout};

use super::challenge::THUMBPRINT_TTL;
use super::order::{Authority, Failure, Issued};
use super::schedule::{self, ATTEMPT_MAX, FailureKind};
use super::{exposure, renewal_info};
use crate::server::connections::tls::unix_now;
use gaggle_base::id::{ProcessId, UserId};
use gaggle_base::topology::Acme;
use gaggle_client::ClientError;
use gaggle_client::v2::acme::{Attempt, Certificate, Issuer};
use gaggle_client::v2::{Client, key_of};
use gaggle_node::certificate::{KeyedChain, Validity};

/// How often storing a new certificate is tried, and the pause in between. Another order would use up the CA's quota.
const STORE_TRIES: u32 = 60;
const STORE_PAUSE: Duration = Duration::from_secs(5);

/// Why an attempt brought no certificate.
#[derive(Debug, thiserror::Error)]
pub enum AttemptError {
    /// The order failed, and the cluster has recorded this reason.
    #[error("{0}")]
    Order(String),
    /// The attempt could not be recorded.
    #[error(transparent)]
    Cluster(#[from] ClientError),
}

/// Obtains certificates for one name.
pub struct Issuance {
    pub(super) client: Client,
    pub(super) settings: Acme,
    /// The folder that `settings.ca` is relative to.
    pub(super) base: PathBuf,
    pub(super) name: String,
}

/// The record key of the account at an ACME server. Accounts that both sides of a partition create have the same key, so
/// the later one replaces the other everywhere.
pub(super) fn account_key(settings: &Acme) -> UserId {
    key_of(&settings.directory)
}

impl Issuance {
    /// Prepares to obtain certificates for `name`. `client` must have an operator's key.
    pub fn new(client: Client, settings: Acme, base: PathBuf, name: &str) -> Self {
        Self { client, settings, base, name: name.to_ascii_lowercase() }
    }

    /// The record key of the certificate and of the attempt.
    pub(super) fn key(&self) -> UserId {
        key_of(format!("{} {}", self.settings.directory, self.name))
    }

    /// Makes an [attempt](Self::attempt) on behalf of a gateway, regardless of the schedule.
    pub async fn renew_now(&self, gateway: ProcessId) -> Result<u64, AttemptError> {
        // The backoff starts again, so that an operator's tries never postpone the next automatic one for long.
        let begun = schedule::begin(unix_now(), gateway, None);
        self.client.put_record(self.key(), &begun).await?;
        self.attempt(&begun).await
    }

    /// Orders a certificate and records the outcome. Returns the certificate's expiry, in seconds since 1970.
    pub(super) async fn attempt(&self, begun: &Attempt) -> Result<u64, AttemptError> {
        let (ended, outcome) = match self.obtain().await {
            Ok(validity) => (schedule::succeeded(unix_now(), begun, validity), Ok(validity.until)),
            Err(Failure { kind, message, .. }) => {
                (schedule::failed(unix_now(), begun, kind, message.clone()), Err(AttemptError::Order(message)))
            }
        };
        self.client.put_record(self.key(), &ended).await?;
        outcome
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
        let authority = Authority::new(&self.settings, &self.base)?;
        let key = account_key(&self.settings);
        let old = self.client.record::<Certificate>(self.key()).await.map_err(unstored)?;
        let replaces = old.and_then(|old| renewal_info::identifier(&old.der));
        match exposure::account(&self.client, key).await.map_err(unstored)? {
            Some((account, true)) => authority.deactivate(&account).await?,
            Some((account, false)) => match authority.order(&account, &self.name, replaces).await {
                Err(failure) if failure.is_account_lost => {
                    tracing::warn!("the CA rejects the ACME account: creating another");
                }
                result => return result,
            },
            None => {}
        }
        let account = authority.register().await?;
        self.client.put_record(key, &account).await.map_err(unstored)?;
        // Wait until no gateway can respond to a challenge with the old account's cached thumbprint.
        sleep(THUMBPRINT_TTL).await;
        authority.order(&account, &self.name, None).await
    }

    /// Stores a certificate. Its issuers are written first, so that a gateway that sees it also sees its whole chain.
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
