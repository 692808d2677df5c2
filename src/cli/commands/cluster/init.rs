//! `init`.

use std::net::{AddrParseError, IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use clap::Args;
use rustix::process::geteuid;
use serde_json::json;

use crate::commands::account::device::new_code;
use crate::commands::data::backup::SourceOptions;
use crate::context::{Context, TopologyFile};
use crate::failure::Failure;
use crate::folder_owner::FolderOwner;
use crate::output::seconds_text;
use crate::runner::{CliCommand, cancellable, interruptible, on_one_thread};
use gaggle_base::id::HostId;
use gaggle_base::topology::{Web, origin};
use gaggle_engine::hosts::Machine;
use gaggle_ops::federation::disclosure;
use gaggle_ops::hosts::address::normalized;
use gaggle_ops::hosts::init::NewMachine;
use gaggle_ops::hosts::restore::{Changes, Restored};
use gaggle_ops::hosts::{Https, NewCluster, Token, write_file};
use gaggle_ops::keepalived;
use gaggle_ops::topology_file::{SYSTEM_TOPOLOGY, shown};
use gaggle_web::delegation;

/// The first UDP port of a new cluster's hosts.
const PORT: u16 = 6101;
/// The URL of a practice restore that names none. With the original's, it would claim the floating address and order certificates.
const DRILL_URL: &str = "http://localhost:6080";
/// The standard port of DNS.
const DNS_PORT: u16 = 53;

/// Set this machine up as the first host of a new or restored cluster, or add it to one
#[derive(Debug, Args)]
#[command(
    after_help = "An https URL gets a certificate from Let's Encrypt, whose terms you thereby accept.\n\nExamples:\n  gaggle init ourclub --url https://social.example --address 192.0.2.1\n  gaggle init --token TOKEN --address 192.0.2.2\n  gaggle init --restore /mnt/backups --identity backup.key --address 192.0.2.1"
)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub(crate) struct Init {
    /// The new cluster's permanent name
    #[arg(required_unless_present_any = ["token", "restore"], conflicts_with = "token")]
    cluster: Option<String>,
    /// Join the cluster that printed this token in `gaggle host add`
    #[arg(long)]
    token: Option<String>,
    #[command(flatten)]
    addresses: AddressOptions,
    #[command(flatten)]
    name: NameOptions,
    #[command(flatten)]
    https: HttpsOptions,
    /// Restore the data and settings of the newest automatic backup in this folder or bucket
    #[arg(long, value_name = "FROM", conflicts_with = "token")]
    restore: Option<String>,
    /// Practise the restore: send no e-mail, push messages or alerts, do not federate, and make no backups. A --url on loopback implies it
    #[arg(long, requires = "restore", conflicts_with = "floating_address")]
    drill: bool,
    /// Exchange posts with Mastodon and other ActivityPub servers; the URL then becomes permanent
    #[arg(long, conflicts_with_all = ["token", "restore"])]
    federate: bool,
    #[command(flatten)]
    source: SourceOptions,
}

#[derive(Debug, Args)]
struct AddressOptions {
    /// The IP address or DNS name at which other machines reach this one
    #[arg(long)]
    address: String,
    /// The first of four UDP ports [default: 6101, or the cluster's]
    #[arg(long)]
    port: Option<u16>,
    /// The address to bind, behind NAT or in a container
    #[arg(long, value_name = "IP")]
    listen: Option<IpAddr>,
    /// The address that the cluster's DNS gives to apps
    #[arg(long, value_name = "IP")]
    public_address: Option<IpAddr>,
    /// Where the gateway listens [default: the URL's port]
    #[arg(long, value_name = "IP:PORT")]
    http: Option<SocketAddr>,
    /// Where metrics are served [default: loopback, at the first port]
    #[arg(long, value_name = "IP:PORT")]
    metrics: Option<SocketAddr>,
}

#[derive(Debug, Args)]
#[group(conflicts_with = "token")]
struct NameOptions {
    /// The public URL, such as `https://social.example`
    #[arg(long, required_unless_present_any = ["token", "restore"])]
    url: Option<String>,
    /// This host's name [default: a, or that of the restored backup]
    #[arg(long, value_name = "NAME")]
    host: Option<HostId>,
    /// An address that moves to another machine when its holder dies
    #[arg(long, value_name = "IP", value_parser = single_address)]
    floating_address: Option<IpAddr>,
    /// Move that address with this shell command instead of keepalived
    #[arg(long, value_name = "COMMAND", requires_all = ["floating_address", "url"])]
    failover_command: Option<String>,
    /// Answer DNS queries for the URL's name
    #[arg(long, requires = "url")]
    dns: bool,
    /// The port for --dns [default: 53]
    #[arg(long, value_name = "PORT", requires = "dns")]
    dns_port: Option<u16>,
}

#[derive(Debug, Args)]
#[group(conflicts_with = "token", requires = "url")]
struct HttpsOptions {
    /// The directory of another ACME server
    #[arg(long, value_name = "URL")]
    acme_directory: Option<String>,
    /// The roots to trust for that server
    #[arg(long, value_name = "FILE")]
    acme_ca: Option<PathBuf>,
    /// The ACME account's e-mail address
    #[arg(long, value_name = "EMAIL")]
    acme_contact: Option<String>,
    /// The port for ACME challenges [default: 80]
    #[arg(long, value_name = "PORT")]
    acme_http_port: Option<u16>,
    /// Use this certificate chain instead of ACME
    #[arg(long, value_name = "FILE", requires = "key")]
    cert: Option<PathBuf>,
    /// Its private key
    #[arg(long, value_name = "FILE", requires = "cert")]
    key: Option<PathBuf>,
    /// A reverse proxy terminates TLS; gateways listen on 127.0.0.1:6080, or on --http
    #[arg(long, conflicts_with = "cert")]
    behind_proxy: bool,
}

impl CliCommand for Init {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let invalid = |error: &str| Failure::usage(error).hint("copy the whole command that `gaggle host add` printed");
        let token: Option<Token> = self.token.as_deref().map(str::parse).transpose().map_err(invalid)?;
        let machine = self.addresses.machine(token.as_ref().map_or(PORT, Token::port));
        let new = NewMachine { path: context.path_for_init()?, machine };
        new.check()?;
        if self.restore.is_none() && self.source != SourceOptions::default() {
            return Err(Failure::usage("these flags choose a backup").hint("add --restore FROM"));
        }
        if let Some(token) = token {
            return on_one_thread(interruptible(async {
                let owner = FolderOwner::assume(&new.path)?;
                let file = new.join(&token, context.options.timeout).await?;
                drop(owner);
                report(context, &file, token.grant.name, Setup::Joined)
            }));
        }
        let NameOptions { url, host, floating_address, failover_command, dns, dns_port } = self.name;
        let url = url.or_else(|| self.drill.then(|| DRILL_URL.to_owned()));
        // The topology's parser reports an invalid URL.
        let url = url.map(|url| origin(&url).unwrap_or(url));
        let https = url.as_ref().map(|url| self.https.choose(url)).transpose()?;
        let cluster = url.zip(https).map(|(url, https)| NewCluster {
            name: self.cluster.clone().unwrap_or_default(),
            url,
            https,
            floating_address,
            failover_command,
            dns_port: dns.then(|| dns_port.unwrap_or(DNS_PORT)),
            federates: self.federate,
        });
        if let Some(from) = &self.restore {
            // Root's key and credentials are read before it acts as another user.
            let source = self.source.open(context, Some(from), self.cluster)?;
            let changes = Changes::new(cluster.as_ref(), floating_address, host)?;
            let is_drill = self.drill || cluster.is_some_and(|site| matches!(site.https, Https::None));
            let changes = if is_drill { changes.for_drill() } else { changes };
            return on_one_thread(async {
                let restored = cancellable(move |cancel| {
                    let _owner = FolderOwner::assume(&new.path)?;
                    Ok(new.restore(&source, changes, cancel)?)
                })
                .await?;
                report(context, &restored.file, restored.id.host, Setup::Restored(&restored))
            });
        }
        let cluster = cluster.ok_or_else(|| Failure::usage("a new cluster needs --url"))?;
        let host = host.map_or_else(|| "a".parse::<HostId>(), Ok).map_err(|error| Failure::usage(error.to_string()))?;
        let plan = new.plan(&cluster, host)?;
        let invite = new_code(4)?;
        let owner = FolderOwner::assume(&new.path)?;
        let file = new.found(&plan, &invite)?;
        drop(owner);
        report(context, &file, host, Setup::Founded(&invite))
    }
}

/// An IP address, which providers often show as a network of one address.
fn single_address(typed: &str) -> Result<IpAddr, AddrParseError> {
    typed.strip_suffix(if typed.contains(':') { "/128" } else { "/32" }).unwrap_or(typed).parse()
}

impl AddressOptions {
    fn machine(self, default_port: u16) -> Machine {
        let Self { address, port, listen, public_address, http, metrics } = self;
        let address = normalized(&address);
        Machine { address, port: port.unwrap_or(default_port), listen, public: public_address, http, metrics }
    }
}

impl HttpsOptions {
    fn choose(self, url: &str) -> Result<Https, Failure> {
        let Self { acme_directory: directory, acme_ca: ca, acme_contact: contact, acme_http_port: port, .. } = self;
        let has_acme_flags = directory.is_some() || ca.is_some() || contact.is_some() || port.is_some();
        let web = Web { url: Some(url.to_owned()), ..Web::default() };
        let host = web.host().unwrap_or_default().trim_start_matches('[').trim_end_matches(']');
        let ip = host.parse::<IpAddr>().ok();
        let is_plain = url.starts_with("http://");
        let is_local = host == "localhost" || ip.is_some_and(|ip| ip.is_loopback());
        let https = match self.cert.zip(self.key) {
            Some(_) if is_plain => return Err(Failure::usage("--cert needs an https URL")),
            Some((cert, key)) => Https::Files { cert, key },
            None if self.behind_proxy => Https::Proxy,
            None if is_plain && is_local => Https::None,
            None if is_plain => {
                return Err(Failure::usage("passwords would cross the network unencrypted").hint("use an https URL"));
            }
            None if ip.is_some() || is_local => {
                return Err(Failure::usage("automatic certificates need a public DNS name in --url")
                    .hint("otherwise pass --cert and --key, or --behind-proxy"));
            }
            None => return Ok(Https::Acme { directory, ca, contact, port }),
        };
        if has_acme_flags {
            return Err(Failure::usage("the --acme flags need an https URL, and neither --cert nor --behind-proxy"));
        }
        Ok(https)
    }
}

/// Writes keepalived's configuration. It runs commands as root, so with the package it goes where only root can write.
fn write_keepalived(file: &TopologyFile, host: HostId) -> Result<PathBuf, Failure> {
    let beside = if file.is_of_package() && geteuid().is_root() { Path::new(SYSTEM_TOPOLOGY) } else { &file.path };
    let path = beside.with_file_name("keepalived.conf");
    let text = keepalived::configuration(&file.topology, &file.settings, host)
        .map_err(|error| Failure::failed(error.to_string()))?;
    write_file(&path, text.as_bytes())?;
    Ok(path)
}

/// How this machine became a host.
#[derive(Clone, Copy)]
enum Setup<'a> {
    /// With the first user's invite.
    Founded(&'a str),
    Joined,
    Restored(&'a Restored),
}

/// Prints what was set up and what to do next.
fn report(context: &Context, file: &TopologyFile, host: HostId, setup: Setup<'_>) -> Result<(), Failure> {
    let invite = if let Setup::Founded(invite) = setup { Some(invite) } else { None };
    let topology = &file.topology;
    let settings = &file.settings;
    let url = topology.web.url.clone().unwrap_or_default();
    let start = context.start_command(file);
    let mut lines = vec![format!("this machine is the host {host} of {} ({})", topology.cluster, shown(&file.path))];
    let keepalived = settings.floating_address.filter(|_| settings.failover.is_none()).and_then(|_| {
        let not_written = |failure: &Failure| {
            let message = format!("this machine will not hold the floating address: {}", failure.message);
            context.output.notice("keepalived", &message);
        };
        write_keepalived(file, host).inspect_err(not_written).ok()
    });
    lines.extend(keepalived.iter().flat_map(|path| keepalived::next_steps(file, path)));
    let records = delegation(topology, settings);
    if !records.is_empty() {
        lines.push("add these records to the parent DNS zone:".to_owned());
        lines.extend(records.iter().map(|record| format!("  {record}")));
    } else if let Some(floating) = settings.floating_address.filter(|_| keepalived.is_none()) {
        lines.push(format!("add a DNS record that points {} to {floating}", topology.web.host().unwrap_or_default()));
    } else if settings.floating_address.is_none() && settings.is_https(topology) {
        lines.push(format!("add a DNS record that points {} to this machine", topology.web.host().unwrap_or_default()));
    }
    lines.extend(topology.web.tls.iter().map(|(cert, key)| {
        format!("the user that runs Gaggle must be able to read {} and {}", cert.display(), key.display())
    }));
    lines.push(format!("start it:\n  {start}"));
    let link = invite.map(|invite| format!("{url}/signup?invite={invite}"));
    lines.extend(
        link.iter()
            .map(|link| format!("then register the first user:\n  {link}\nand add machines:\n  gaggle host add")),
    );
    let mut value = json!({
        "cluster": topology.cluster,
        "host": host.to_string(),
        "topology": file.path.to_string_lossy(),
        "start": start,
        "keepalived": keepalived.as_ref().map(|path| path.to_string_lossy()),
        "dns": records,
        "invite": invite,
        "url": link.unwrap_or(url),
    });
    if let (Setup::Founded(_), Some(federation)) = (setup, &settings.federation) {
        context.output.notice("federation", &disclosure(&federation.url));
    }
    if let Setup::Restored(Restored { id, warnings, .. }) = setup {
        warnings.iter().for_each(|warning| context.output.notice("restore", warning));
        lines.insert(0, format!("restored the backup {id}"));
        lines.push("then add machines:\n  gaggle host add".to_owned());
        lines.push(format!("and repeat all suspensions, revocations and deletions since {}", seconds_text(id.made())));
        value["restored"] = json!(id.to_string());
    }
    context.output.print(value, &lines.join("\n"))
}
