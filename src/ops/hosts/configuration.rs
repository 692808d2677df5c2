//! The configuration that all machines start with: how `init` writes it, and how it reaches a new machine.

use std::net::IpAddr;
use std::path::{Path, PathBuf};

use minicbor::{Decode, Encode};

use super::files::{Files, file_error};
use crate::error::Error;
use crate::topology_file::TopologyFile;
use gaggle_base::convert::text::read_file;
use gaggle_base::id::{HostId, UserId};
use gaggle_base::limits;
use gaggle_client::v2::Client;
use gaggle_engine::hosts::{self, ConfigurationPart, key_of};

/// The file beside the topology with the roots of a private ACME server.
pub(super) const ACME_CA: &str = "acme-ca.pem";
/// The largest configuration, including those roots.
const BYTES_MAX: usize = 64 << 10;
/// The bytes in one record, which also holds a hash and an index.
const PART_BYTES: usize = limits::RECORD_BYTES_MAX - 64;

/// The settings of a new cluster.
#[derive(Debug)]
pub struct NewCluster {
    pub name: String,
    pub url: String,
    pub https: Https,
    pub floating_address: Option<IpAddr>,
    /// The command that moves that address, if keepalived does not.
    pub failover_command: Option<String>,
    /// The port of the cluster's DNS service, if it has one.
    pub dns_port: Option<u16>,
    /// Whether it exchanges posts with other servers.
    pub federates: bool,
}

/// Who terminates TLS, and with which certificate.
#[derive(Debug)]
pub enum Https {
    /// Nobody: the URL is on loopback.
    None,
    /// The gateways, with a certificate from an ACME server. `None` stands for the default of that key of `[acme]`.
    Acme { directory: Option<String>, ca: Option<PathBuf>, contact: Option<String>, port: Option<u16> },
    /// The gateways, with files that the operator puts on every machine.
    Files { cert: PathBuf, key: PathBuf },
    /// A reverse proxy.
    Proxy,
}

/// The operator's part of the topology file without `this_host`, and the file that it refers to.
#[derive(Debug, Encode, Decode)]
#[cbor(map)]
pub(super) struct Configuration {
    #[n(0)]
    pub(super) settings: String,
    /// The content of `[acme] ca`.
    #[n(1)]
    pub(super) acme_ca: Option<String>,
}

/// A line of TOML with a string value.
fn line(key: &str, value: impl ToString) -> String {
    format!("{key} = {}\n", toml::Value::String(value.to_string()))
}

fn read_roots(path: &Path) -> Result<String, Error> {
    std::fs::metadata(path).map_err(|error| file_error(path, &error))?;
    let text = read_file(path, BYTES_MAX).ok();
    // It is sent to other machines and is readable by all, so it must not hold a key.
    text.filter(|text| text.contains("-----BEGIN CERTIFICATE-----") && !text.contains("PRIVATE KEY")).ok_or_else(|| {
        Error::invalid(format!("{} must be a PEM file of at most 64 KiB with only certificates", path.display()))
    })
}

impl Configuration {
    /// The configuration of a new cluster.
    pub(super) fn new(cluster: &NewCluster) -> Result<Self, Error> {
        let mut settings =
            "# Change settings with `gaggle config set`. `gaggle config get` shows the values in effect.\n".to_owned();
        settings += &format!("{}\n[web]\n{}", line("cluster", &cluster.name), line("url", &cluster.url));
        settings.extend(cluster.floating_address.map(|ip| line("floating_address", ip)));
        if matches!(cluster.https, Https::Files { .. } | Https::Acme { .. }) {
            settings += "ipv6 = true\n";
        }
        let mut acme_ca = None;
        match &cluster.https {
            Https::None => {}
            Https::Proxy => settings += "behind_proxy = true\n",
            Https::Files { cert, key } => {
                for (name, path) in [("cert", cert), ("key", key)] {
                    settings +=
                        &line(name, std::path::absolute(path).map_err(|error| file_error(path, &error))?.display());
                }
            }
            Https::Acme { directory, ca, contact, port } => {
                acme_ca = ca.as_deref().map(read_roots).transpose()?;
                settings += "\n[acme]\n";
                settings.extend(directory.iter().map(|url| line("directory", url)));
                settings.extend(ca.iter().map(|_| line("ca", ACME_CA)));
                settings.extend(contact.iter().map(|address| line("contact", address)));
                settings.extend(port.map(|port| format!("http = {port}\n")));
            }
        }
        settings.extend(cluster.dns_port.map(|port| format!("\n[dns]\nport = {port}\n")));
        settings.extend(cluster.failover_command.iter().map(|text| format!("\n[failover]\n{}", line("command", text))));
        if cluster.federates {
            if !cluster.url.starts_with("https://") {
                return Err(
                    Error::invalid("federation needs an https URL").hint("change --url, or leave out --federate")
                );
            }
            settings += "\n[federation]\nenabled = true\n";
        }
        Ok(Self { settings: settings + "\n", acme_ca })
    }

    /// This machine's current configuration. Roots travel only if they are in the file that `init` wrote.
    pub(super) fn of(file: &TopologyFile) -> Result<Self, Error> {
        let files = Files::of(file);
        let settings = hosts::typed_settings(&files.text()?).ok_or_else(|| files.no_marker())?;
        let ca = file.settings.acme.as_ref().and_then(|acme| acme.ca.as_ref()).filter(|ca| *ca == Path::new(ACME_CA));
        Ok(Self { settings, acme_ca: ca.map(|ca| read_roots(&file.base().join(ca))).transpose()? })
    }

    /// The operator's part of the topology file of a host.
    pub(super) fn settings_for(&self, host: HostId) -> String {
        line("this_host", host) + &self.settings
    }

    /// Stores it in the cluster, and returns its hash.
    pub(super) async fn store(&self, client: &Client) -> Result<UserId, Error> {
        let bytes = hosts::encode(self);
        if bytes.len() > BYTES_MAX {
            return Err(Error::invalid("the topology's settings exceed 64 KiB").hint("remove some comments"));
        }
        let configuration = key_of(&bytes);
        for (index, bytes) in (0_u32..).zip(bytes.chunks(PART_BYTES)) {
            let part = ConfigurationPart { configuration, index, bytes: bytes.to_vec() };
            client.put_record(key_of(format!("{configuration} {index}")), &part).await?;
        }
        Ok(configuration)
    }

    /// Reads the configuration with this hash from the cluster.
    pub(super) async fn fetch(client: &Client, hash: UserId) -> Result<Self, Error> {
        let stored = client.records::<ConfigurationPart>().await?.into_iter().map(|stored| stored.value);
        let mut parts: Vec<_> = stored.filter(|part| part.configuration == hash).collect();
        parts.sort_by_key(|part| part.index);
        let bytes: Vec<u8> = parts.into_iter().flat_map(|part| part.bytes).collect();
        if key_of(&bytes) != hash {
            return Err(Error::failed("the cluster does not have the token's configuration"));
        }
        hosts::decode(&bytes).map_err(Error::failed)
    }
}
