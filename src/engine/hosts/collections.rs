//! The cluster's members, settings, certificates and incidents.
//!
//! A declaration names the collection, its keys, its values, who writes it and who reads it. The first one says that each
//! record of `HostMember` has an opaque id as its key and a `Member` as its value, that only operators write it, and that
//! only the cluster's processes and operators read it. The verbs are for messages. With `ConfiguresHosts`, not even an
//! admin's account may write it.

use crate::social::declaration::prelude::*;
use gaggle_base::topology::shared::Setting;
use gaggle_protocol::model::cluster::acme::{self, Attempt, Certificate, Issuer};
use gaggle_protocol::model::cluster::alert::Incident;
use gaggle_protocol::model::cluster::host::{ConfigurationPart, Grant, Member, Relocation, Removal};

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::HostMember, Id, typed::<Member>(), Operators, Cluster, WithSite)
        .verb("enrol", "enrolled")
        .flags(&[ConfiguresHosts, NoText]),
    declare(Collection::HostGrant, Id, typed::<Grant>(), Operators, Cluster, WithSite)
        .verb("issue", "issued")
        .flags(&[ConfiguresHosts, NoText]),
    declare(Collection::HostRemoval, Id, typed::<Removal>(), Operators, Cluster, WithSite)
        .verb("remove", "removed")
        .flags(&[ConfiguresHosts, NoText]),
    declare(Collection::HostConfiguration, Id, typed::<ConfigurationPart>(), Operators, Cluster, WithSite)
        .flags(&[ConfiguresHosts, NoText]),
    declare(Collection::HostRelocation, Id, typed::<Relocation>(), Operators, Cluster, WithSite)
        .verb("move", "moved")
        .flags(&[ConfiguresHosts, NoText]),
    declare(Collection::ClusterSetting, Id, typed::<Setting>(), Operators, Cluster, WithSite)
        .verb("set", "set")
        .flags(&[ConfiguresHosts]),
    declare(Collection::Incident, Id, large::<Incident>(), Operators, Cluster, WithSite).flags(&[NoText]),
    declare(Collection::AcmeAccount, Id, typed::<acme::Account>(), Operators, Cluster, WithSite),
    declare(Collection::AcmeCertificate, Id, typed::<Certificate>(), Operators, Cluster, WithSite),
    declare(Collection::AcmeIssuer, Id, typed::<Issuer>(), Operators, Cluster, WithSite),
    declare(Collection::AcmeAttempt, Id, typed::<Attempt>(), Operators, Cluster, WithSite).flags(&[NoText]),
];
