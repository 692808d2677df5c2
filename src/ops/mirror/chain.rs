//! Verifies the server certificates that libpq accepts and the web's rules do not.
//!
//! PostgreSQL's manual has operators make certificates that name the host only in the common name, and that are either
//! self-signed with `CA:TRUE` or X.509 v1. webpki rejects all three. This module accepts only simple chains: one with name
//! constraints or an unknown critical extension is left to webpki.

use std::net::IpAddr;

use rustls::pki_types::{SignatureVerificationAlgorithm, SubjectPublicKeyInfoDer, UnixTime};
use webpki::RawPublicKeyEntity;
use x509_cert::Certificate;
use x509_cert::der::asn1::AnyRef;
use x509_cert::der::oid::AssociatedOid;
use x509_cert::der::oid::db::rfc4519::CN;
use x509_cert::der::oid::db::rfc5280::ID_KP_SERVER_AUTH;
use x509_cert::der::{Decode, Encode};
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{BasicConstraints, ExtendedKeyUsage, KeyUsage, KeyUsages, NameConstraints, SubjectAltName};

/// The most certificates between a server's and its root.
const INTERMEDIATES_MAX: u8 = 6;

/// Signature algorithms.
pub(super) type Algorithms = &'static [&'static dyn SignatureVerificationAlgorithm];

/// What a server's certificate is verified against.
pub(super) struct Trust<'a> {
    pub(super) roots: &'a [Certificate],
    pub(super) algorithms: Algorithms,
    pub(super) now: UnixTime,
}

impl Trust<'_> {
    /// Whether a server's certificate is a root, or leads to one through these intermediates.
    pub(super) fn accepts(&self, server: &Certificate, intermediates: &[Certificate]) -> bool {
        if !self.is_usable(server) {
            return false;
        }
        let mut current = server;
        for depth in 0..=INTERMEDIATES_MAX {
            let is_issuer = |issuer: &Certificate| self.has_issued(issuer, current, depth);
            // An X.509 v1 root cannot say that it is a CA.
            let is_v1_root = |root: &Certificate| {
                root.tbs_certificate.extensions.is_none() && root.tbs_certificate.issuer == root.tbs_certificate.subject
            };
            if self.roots.iter().any(|root| root == current || ((is_ca(root) || is_v1_root(root)) && is_issuer(root))) {
                return true;
            }
            match intermediates.iter().find(|issuer| is_ca(issuer) && is_issuer(issuer)) {
                Some(issuer) => current = issuer,
                None => return false,
            }
        }
        false
    }

    /// Whether a certificate is current, may be used for TLS servers, and has no rule that this module does not enforce.
    fn is_usable(&self, certificate: &Certificate) -> bool {
        let tbs = &certificate.tbs_certificate;
        let [from, until] = [tbs.validity.not_before, tbs.validity.not_after].map(|at| at.to_unix_duration().as_secs());
        let known = [BasicConstraints::OID, KeyUsage::OID, ExtendedKeyUsage::OID, SubjectAltName::OID];
        let mut extensions = tbs.extensions.iter().flatten();
        let usage = tbs.get::<ExtendedKeyUsage>();
        (from..=until).contains(&self.now.as_secs())
            && extensions
                .all(|one| known.contains(&one.extn_id) || (!one.critical && one.extn_id != NameConstraints::OID))
            && usage.is_ok_and(|usage| usage.is_none_or(|(_, usage)| usage.0.contains(&ID_KP_SERVER_AUTH)))
    }

    /// Whether `issuer` has signed `subject`, and was allowed to with `depth` intermediates below it.
    fn has_issued(&self, issuer: &Certificate, subject: &Certificate, depth: u8) -> bool {
        let tbs = &issuer.tbs_certificate;
        let depth_max = tbs.get::<BasicConstraints>().ok().flatten().and_then(|(_, basic)| basic.path_len_constraint);
        let may_sign = |(_, usage): (bool, KeyUsage)| usage.0.contains(KeyUsages::KeyCertSign);
        tbs.subject == subject.tbs_certificate.issuer
            && self.is_usable(issuer)
            && depth_max.is_none_or(|max| depth <= max)
            && tbs.get::<KeyUsage>().is_ok_and(|usage| usage.is_none_or(may_sign))
            && self.has_signed(issuer, subject) == Some(true)
    }

    fn has_signed(&self, issuer: &Certificate, subject: &Certificate) -> Option<bool> {
        let named = subject.signature_algorithm.to_der().ok()?;
        let key = public_key(issuer)?;
        let named = AnyRef::from_der(&named).ok()?.value();
        let algorithms = self.algorithms.iter().copied().filter(|algorithm| *algorithm.signature_alg_id() == *named);
        let message = subject.tbs_certificate.to_der().ok()?;
        let signature = subject.signature.as_bytes()?;
        Some(is_signature(&key, algorithms, &message, signature))
    }
}

fn is_ca(certificate: &Certificate) -> bool {
    matches!(certificate.tbs_certificate.get::<BasicConstraints>(), Ok(Some((_, basic))) if basic.ca)
}

/// The key that a certificate is about.
pub(super) fn public_key(certificate: &Certificate) -> Option<SubjectPublicKeyInfoDer<'static>> {
    Some(certificate.tbs_certificate.subject_public_key_info.to_der().ok()?.into())
}

/// Whether the key has made this signature with one of the algorithms.
pub(super) fn is_signature(
    key: &SubjectPublicKeyInfoDer<'_>,
    mut algorithms: impl Iterator<Item = &'static dyn SignatureVerificationAlgorithm>,
    message: &[u8],
    signature: &[u8],
) -> bool {
    let Ok(key) = RawPublicKeyEntity::try_from(key) else { return false };
    algorithms.any(|algorithm| key.verify_signature(algorithm, message, signature).is_ok())
}

/// Whether a certificate is for this DNS name or IP address. The common name counts only if the certificate has no alternative
/// name of that kind.
pub(super) fn is_for(certificate: &Certificate, host: &str) -> bool {
    let tbs = &certificate.tbs_certificate;
    let ip = host.parse::<IpAddr>().ok();
    let Ok(alternatives) = tbs.get::<SubjectAltName>() else { return false };
    let mut has_same_kind = false;
    for name in alternatives.iter().flat_map(|(_, names)| &names.0) {
        let is_match = if let GeneralName::DnsName(name) = name {
            has_same_kind |= ip.is_none();
            matches(name.as_bytes(), host)
        } else if let (GeneralName::IpAddress(octets), Some(ip)) = (name, ip) {
            has_same_kind = true;
            match ip {
                IpAddr::V4(ip) => octets.as_bytes() == ip.octets(),
                IpAddr::V6(ip) => octets.as_bytes() == ip.octets(),
            }
        } else {
            false
        };
        if is_match {
            return true;
        }
    }
    let common_name = tbs.subject.0.iter().flat_map(|part| part.0.iter()).find(|attribute| attribute.oid == CN);
    !has_same_kind && common_name.is_some_and(|name| matches(name.value.value(), host))
}

/// A leading `*` stands for one label of a DNS name.
fn matches(pattern: &[u8], host: &str) -> bool {
    let parent = host.split_once('.').filter(|_| host.parse::<IpAddr>().is_err()).map(|(_, parent)| parent);
    match (pattern.strip_prefix(b"*."), parent) {
        (Some(pattern), Some(parent)) => pattern.eq_ignore_ascii_case(parent.as_bytes()),
        (_, _) => pattern.eq_ignore_ascii_case(host.as_bytes()),
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rcgen::{CertificateParams, DnType, ExtendedKeyUsagePurpose, GeneralSubtree, IsCa, Issuer, KeyPair};

    use super::*;

    type Made = (Certificate, Issuer<'static, KeyPair>);

    fn make(name: &str, issuer: Option<&Made>, change: impl FnOnce(&mut CertificateParams)) -> Made {
        let mut params = CertificateParams::default();
        let key = KeyPair::generate().unwrap();
        params.distinguished_name.push(DnType::CommonName, name);
        change(&mut params);
        let made = issuer.map_or_else(|| params.self_signed(&key), |(_, issuer)| params.signed_by(&key, issuer));
        (Certificate::from_der(made.unwrap().der()).unwrap(), Issuer::new(params, key))
    }

    fn ca(params: &mut CertificateParams) {
        params.is_ca = IsCa::Ca(rcgen::BasicConstraints::Unconstrained);
    }

    fn accepts(root: &Made, chain: &[&Made]) -> bool {
        let algorithms = rustls::crypto::ring::default_provider().signature_verification_algorithms.all;
        let now = UnixTime::since_unix_epoch(Duration::from_secs(1_800_000_000));
        let chain: Vec<_> = chain.iter().map(|made| made.0.clone()).collect();
        Trust { roots: std::slice::from_ref(&root.0), algorithms, now }.accepts(&chain[0], &chain[1..])
    }

    #[test]
    fn only_a_valid_chain_to_a_root_is_accepted() {
        let root = make("root", None, ca);
        let server = |issuer: &Made| make("db", Some(issuer), |_| {});
        let middle = make("middle", Some(&root), ca);
        assert!(accepts(&root, &[&root]) && accepts(&root, &[&server(&root)]));
        assert!(accepts(&root, &[&server(&middle), &middle]) && !accepts(&root, &[&server(&middle)]));

        let impostor = make("root", None, ca);
        let not_a_ca = server(&root);
        assert!(!accepts(&root, &[&impostor]) && !accepts(&root, &[&server(&impostor), &impostor]));
        assert!(!accepts(&root, &[&server(&not_a_ca), &not_a_ca]));
        let defects: [fn(&mut CertificateParams); 3] = [
            |params| params.not_after = rcgen::date_time_ymd(2020, 1, 1),
            |params| params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth],
            |params| {
                let permitted_subtrees = vec![GeneralSubtree::DnsName("other".into())];
                params.name_constraints =
                    Some(rcgen::NameConstraints { permitted_subtrees, excluded_subtrees: vec![] });
            },
        ];
        for defect in defects {
            let defective = make("middle", Some(&root), |params| [ca, defect].iter().for_each(|change| change(params)));
            assert!(!accepts(&root, &[&defective]) && !accepts(&root, &[&server(&defective), &defective]));
        }
        let short = make("root", None, |params| params.is_ca = IsCa::Ca(rcgen::BasicConstraints::Constrained(0)));
        let middle = make("middle", Some(&short), ca);
        assert!(accepts(&short, &[&server(&short)]) && !accepts(&short, &[&server(&middle), &middle]));
    }

    #[test]
    fn the_common_name_counts_only_without_an_alternative_name_of_the_hosts_kind() {
        for (common, alternative, host, is_match) in [
            ("DB.example", None, "db.example", true),
            ("*.example", None, "db.example", true),
            ("*.example", None, "a.db.example", false),
            ("*.0.2.1", None, "192.0.2.1", false),
            ("db.example", Some("other.example"), "db.example", false),
            ("db.example", Some("192.0.2.1"), "db.example", true),
            ("db.example", Some("192.0.2.1"), "192.0.2.1", true),
            ("192.0.2.1", Some("db.example"), "192.0.2.1", true),
            ("192.0.2.1", Some("192.0.2.2"), "192.0.2.1", false),
        ] {
            let names =
                CertificateParams::new(Vec::from_iter(alternative.map(str::to_owned))).unwrap().subject_alt_names;
            let (certificate, _) = make(common, None, |params| params.subject_alt_names = names);
            assert_eq!(is_for(&certificate, host), is_match, "{common} {alternative:?} {host}");
        }
    }
}
