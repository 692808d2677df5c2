//! Which collection holds each type of the cluster's own records.

use minicbor::{Decode, Encode};

use super::blocklist::{Blocklist, ListedBlock};
use super::cluster::alert::Incident;
use super::cluster::{acme, host};
use super::collection::Collection;
use super::delivery::{DeferredPart, DeliveryRetry};
use super::federation::{DomainRule, FederationSite, ServerStatus};
use super::job;
use super::relay::Relay;
use super::users::sign_up_guards::{EmailBlock, IpBlock};
use super::users::{access, sso};
use gaggle_base::topology::shared::Setting;

/// The value type of a collection of the cluster's own records.
pub trait OperatorRecord: Encode<()> + for<'a> Decode<'a, ()> {
    /// The collection that holds values of this type.
    const COLLECTION: Collection;
}

impl OperatorRecord for access::SignUp {
    const COLLECTION: Collection = Collection::SignUp;
}

impl OperatorRecord for acme::Account {
    const COLLECTION: Collection = Collection::AcmeAccount;
}

impl OperatorRecord for acme::Certificate {
    const COLLECTION: Collection = Collection::AcmeCertificate;
}

impl OperatorRecord for acme::Issuer {
    const COLLECTION: Collection = Collection::AcmeIssuer;
}

impl OperatorRecord for acme::Attempt {
    const COLLECTION: Collection = Collection::AcmeAttempt;
}

impl OperatorRecord for Incident {
    const COLLECTION: Collection = Collection::Incident;
}

impl OperatorRecord for job::Job {
    const COLLECTION: Collection = Collection::Job;
}

impl OperatorRecord for job::PushKey {
    const COLLECTION: Collection = Collection::PushKey;
}

impl OperatorRecord for host::Member {
    const COLLECTION: Collection = Collection::HostMember;
}

impl OperatorRecord for host::Grant {
    const COLLECTION: Collection = Collection::HostGrant;
}

impl OperatorRecord for host::Relocation {
    const COLLECTION: Collection = Collection::HostRelocation;
}

impl OperatorRecord for Setting {
    const COLLECTION: Collection = Collection::ClusterSetting;
}

impl OperatorRecord for host::Removal {
    const COLLECTION: Collection = Collection::HostRemoval;
}

impl OperatorRecord for host::ConfigurationPart {
    const COLLECTION: Collection = Collection::HostConfiguration;
}

impl OperatorRecord for FederationSite {
    const COLLECTION: Collection = Collection::FederationSite;
}

impl OperatorRecord for super::former::FormerAccount {
    const COLLECTION: Collection = Collection::FormerAccount;
}

impl OperatorRecord for super::former::FormerKey {
    const COLLECTION: Collection = Collection::FormerKey;
}

impl OperatorRecord for DomainRule {
    const COLLECTION: Collection = Collection::DomainRule;
}

impl OperatorRecord for ServerStatus {
    const COLLECTION: Collection = Collection::ServerStatus;
}

impl OperatorRecord for DeliveryRetry {
    const COLLECTION: Collection = Collection::DeliveryRetry;
}

impl OperatorRecord for DeferredPart {
    const COLLECTION: Collection = Collection::Deferred;
}

impl OperatorRecord for Relay {
    const COLLECTION: Collection = Collection::Relay;
}

impl OperatorRecord for IpBlock {
    const COLLECTION: Collection = Collection::IpBlock;
}

impl OperatorRecord for EmailBlock {
    const COLLECTION: Collection = Collection::EmailBlock;
}

impl OperatorRecord for sso::Member {
    const COLLECTION: Collection = Collection::SsoMember;
}

impl OperatorRecord for Blocklist {
    const COLLECTION: Collection = Collection::Blocklist;
}

impl OperatorRecord for ListedBlock {
    const COLLECTION: Collection = Collection::ListedBlock;
}
