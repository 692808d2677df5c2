//! From the text of a topology file to a checked [`Topology`], or to the line that is wrong.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::num::NonZeroU64;
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use serde::Deserialize;
use toml::Spanned;

use super::acme::RawAcme;
use super::address::{LOCALHOST, name_and_port, origin, socket_addr, unresolved};
use super::alerts::RawAlerts;
use super::backup::RawBackup;
use super::dns::RawDns;
use super::email::RawEmail;
use super::failover::RawFailover;
use super::federation::RawFederation;
use super::media::RawMedia;
use super::model::{AckLevel, Budgets, HostSpec, PostsKept, ProcessSpec, Readers, Registration, Role, Topology, Web};
use super::settings::{EngineSettings, Settings};
use super::source::{Source, TopologyError};
use super::sso::RawSso;
use super::store::RawStore;
use super::translation::RawTranslation;
use super::typed::{self, Overrides};
use crate::id::{HostId, ProcessId, is_word};
use crate::limits;
use crate::limits::{CONFIGURATION_BYTES_MAX, HOST_PROCESSES_MAX, HOSTS_MAX, POSTS_AGE_MIN};

/// The default of `[log] kept`: some minutes of a busy cluster, so that a restarted host catches up from the log,
/// without a snapshot.
const LOG_ENTRIES_KEPT: u64 = 100_000;
/// The default of `[log] max`. It bounds the disk space that a missing host costs the others.
const LOG_ENTRIES_MAX: u64 = 2_000_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawTopology {
    cluster: Spanned<String>,
    this_host: Option<Spanned<String>>,
    #[serde(default = "default_data")]
    data: PathBuf,
    #[serde(default = "default_certs")]
    certs: PathBuf,
    #[serde(default)]
    ack: AckLevel,
    #[serde(default)]
    log: RawLog,
    #[serde(default)]
    posts: RawPosts,
    #[serde(default)]
    web: RawWeb,
    #[serde(default)]
    people: RawPeople,
    #[serde(default)]
    media: RawMedia,
    #[serde(default)]
    store: RawStore,
    #[serde(default)]
    moderation: RawModeration,
    #[serde(default)]
    outbound: RawOutbound,
    #[serde(default)]
    alerts: RawAlerts,
    #[serde(default)]
    backup: RawBackup,
    #[serde(default)]
    federation: RawFederation,
    #[serde(default)]
    failover: RawFailover,
    #[serde(default)]
    sso: RawSso,
    #[serde(default)]
    translation: RawTranslation,
    acme: Option<Spanned<RawAcme>>,
    dns: Option<Spanned<RawDns>>,
    email: Option<RawEmail>,
    #[serde(default)]
    host: Vec<RawHost>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
struct RawWeb {
    url: Option<Spanned<String>>,
    cert: Option<Spanned<PathBuf>>,
    key: Option<Spanned<PathBuf>>,
    #[serde(default)]
    behind_proxy: bool,
    contact: Option<String>,
    floating_address: Option<IpAddr>,
    ipv6: Option<bool>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
struct RawPeople {
    registration: Option<Registration>,
    public: Option<bool>,
    megabytes_per_day: Option<NonZeroU64>,
    registrations_per_hour: Option<NonZeroU64>,
    #[serde(default)]
    confirm_email: bool,
}

impl RawPeople {
    fn budgets(&self) -> Budgets {
        let usual = Budgets::default();
        let bytes = self.megabytes_per_day.map(|megabytes| megabytes.get().saturating_mul(1_000_000));
        Budgets {
            bytes_per_day: bytes.unwrap_or(usual.bytes_per_day),
            registrations_per_hour: self.registrations_per_hour.map_or(usual.registrations_per_hour, NonZeroU64::get),
        }
    }
}

#[derive(Deserialize, Default)]
#[serde(default, deny_unknown_fields)]
struct RawModeration {
    hold_waves: bool,
}

#[derive(Deserialize, Default)]
#[serde(default, deny_unknown_fields)]
struct RawOutbound {
    allow_private: bool,
    link_previews: Option<bool>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
struct RawLog {
    kept: Option<u64>,
    max: Option<Spanned<u64>>,
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
struct RawPosts {
    max_age: Option<Spanned<String>>,
    max_count: Option<Spanned<u64>>,
    max_characters: Option<Spanned<usize>>,
    max_attachments: Option<Spanned<usize>>,
}

impl RawPosts {
    fn engine_settings(&self, source: &Source<'_>) -> Result<EngineSettings, TopologyError> {
        // Programs rely on the defaults, so a limit can only be raised.
        let raised = |key: &str, value: Option<&Spanned<usize>>, default: usize, max: usize| match value {
            Some(value) if !(default..=max).contains(value.get_ref()) => {
                Err(source.error(value.span(), format!("{key} must be a number from {default} to {max}")))
            }
            Some(_) | None => Ok(value.map(|value| *value.get_ref()).filter(|value| *value != default)),
        };
        Ok(EngineSettings {
            post_chars: raised(
                "max_characters",
                self.max_characters.as_ref(),
                limits::POST_CHARS_MAX,
                limits::LONG_POST_CHARS_MAX,
            )?,
            attachments: raised(
                "max_attachments",
                self.max_attachments.as_ref(),
                limits::POST_ATTACHMENTS_MAX,
                limits::WIDE_ATTACHMENTS_MAX,
            )?,
            ..EngineSettings::default()
        })
    }
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawHost {
    name: Spanned<String>,
    public: Option<IpAddr>,
    #[serde(default)]
    process: Vec<RawProcess>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawProcess {
    id: Spanned<String>,
    role: Role,
    addr: Spanned<String>,
    listen: Option<Spanned<String>>,
    http: Option<Spanned<String>>,
    metrics: Option<Spanned<String>>,
}

/// Reads `90d`, `90 days`, `36h` or `36 hours`. Older posts are deleted, so `6m`, which may mean months, is no duration here.
fn age(text: &str) -> Option<Duration> {
    let (number, unit) = text.split_at(text.find(|char: char| !char.is_ascii_digit())?);
    let hour = 3_600;
    let unit = match unit.trim_start() {
        "d" | "day" | "days" => 24 * hour,
        "h" | "hour" | "hours" => hour,
        _ => return None,
    };
    let number: u32 = number.parse().ok()?;
    Some(Duration::from_secs(u64::from(number) * unit))
}

fn default_data() -> PathBuf {
    "data".into()
}

fn default_certs() -> PathBuf {
    "certs".into()
}

/// Checks a file, and remembers in which line each name and address was defined.
struct Checker<'a> {
    source: Source<'a>,
    settings: Settings,
    hosts: BTreeMap<HostId, usize>,
    ids: BTreeMap<ProcessId, usize>,
    addrs: BTreeMap<SocketAddr, usize>,
    named_addrs: BTreeMap<(String, u16), usize>,
    /// The `http` and `metrics` addresses so far.
    tcp: Vec<TcpUse>,
    is_http_safe: bool,
}

/// Identifies the machine of a process by its `addr`.
#[derive(Clone, PartialEq, Eq)]
enum Machine {
    Loopback,
    Ip(IpAddr),
    Name(String),
}

/// A TCP address that a process listens on.
struct TcpUse {
    addr: SocketAddr,
    host: HostId,
    machine: Machine,
    line: usize,
}

impl Topology {
    /// Reads the text of a topology file. `file_name` appears in the error only. DNS names are not resolved: a process that has
    /// one gets the unspecified address, `0.0.0.0`, with its port. A `~` in a path is not expanded.
    pub fn parse(text: &str, file_name: &str) -> Result<Self, TopologyError> {
        Self::parse_with_settings(text, file_name).map(|(topology, _)| topology)
    }

    /// Like [`Self::parse`], and also returns the file's other settings.
    pub fn parse_with_settings(text: &str, file_name: &str) -> Result<(Self, Settings), TopologyError> {
        Self::parse_overridden(text, file_name, &Overrides::new())
    }

    /// Like [`Self::parse_with_settings`], with some values replaced.
    pub fn parse_overridden(
        text: &str,
        file_name: &str,
        overrides: &Overrides,
    ) -> Result<(Self, Settings), TopologyError> {
        if text.len() > CONFIGURATION_BYTES_MAX {
            let reason = format!("it is larger than the limit of {} KiB", CONFIGURATION_BYTES_MAX >> 10);
            return Err(Source { text, file: file_name }.error(0..0, reason));
        }
        let text = typed::repaired(text);
        let mut checker = Checker {
            source: Source { text: &text, file: file_name },
            settings: Settings::default(),
            hosts: BTreeMap::new(),
            ids: BTreeMap::new(),
            addrs: BTreeMap::new(),
            named_addrs: BTreeMap::new(),
            tcp: Vec::new(),
            is_http_safe: false,
        };
        let raw: RawTopology = typed::deserialize(&checker.source, overrides)?;
        Ok((checker.topology(raw)?, checker.settings))
    }
}

/// Whether only this machine reaches the cluster.
fn is_local(web: &Web, hosts: &[HostSpec], settings: &Settings) -> bool {
    let is_local = |process: &ProcessSpec| {
        let mut bound = [settings.listen(process)].into_iter().chain(process.http);
        settings.is_on_loopback(process) && bound.all(|addr| addr.ip().is_loopback())
    };
    web.url.is_none() && !web.behind_proxy && hosts.iter().flat_map(|host| &host.processes).all(is_local)
}

impl Checker<'_> {
    fn topology(&mut self, raw: RawTopology) -> Result<Topology, TopologyError> {
        let cluster = raw.cluster.get_ref();
        if cluster.is_empty() || cluster.len() > 32 || !is_word(cluster) {
            let reason = format!("a cluster name must be 1 to 32 letters, digits, '_' or '-', not {cluster:?}");
            return Err(self.source.error(raw.cluster.span(), reason));
        }
        let kept = raw.log.kept.unwrap_or(LOG_ENTRIES_KEPT);
        let max = raw.log.max.as_ref().map_or_else(|| LOG_ENTRIES_MAX.max(kept), |max| *max.get_ref());
        if let Some(stated) = &raw.log.max
            && max < kept
        {
            let reason = format!("[log] max is {max}, but must be at least [log] kept ({kept})");
            return Err(self.source.error(stated.span(), reason));
        }
        let posts = self.posts(&raw.posts)?;
        if raw.host.is_empty() {
            return Err(self.source.error(0..0, "there is no host: add a [[host]] with at least one [[host.process]]"));
        }
        if let Some(host) = raw.host.get(HOSTS_MAX) {
            return Err(self.source.error(host.name.span(), format!("a cluster has at most {HOSTS_MAX} hosts")));
        }
        let web = self.web(&raw.web)?;
        self.settings = self.settings(&raw, &web)?;
        // Passwords and tokens must not cross a network in the clear.
        self.is_http_safe = web.tls.is_some() || web.behind_proxy || self.settings.acme.is_some();
        let hosts = raw.host.iter().map(|host| self.host(host)).collect::<Result<Vec<_>, _>>()?;
        let is_local = is_local(&web, &hosts, &self.settings);
        let registration = if is_local { Registration::Open } else { Registration::Invite };
        let readers = if raw.people.public.unwrap_or(is_local) { Readers::Everybody } else { Readers::People };
        Ok(Topology {
            cluster: cluster.clone(),
            hosts,
            data: raw.data,
            certs: raw.certs,
            ack: raw.ack,
            log_entries_kept: kept,
            log_entries_max: max,
            posts,
            web,
            registration: raw.people.registration.unwrap_or(registration),
            readers,
            budgets: raw.people.budgets(),
        })
    }

    fn web(&self, raw: &RawWeb) -> Result<Web, TopologyError> {
        let url = raw.url.as_ref().map(|url| {
            let reason = "url must be a scheme and a host, such as \"https://social.example\"";
            origin(url.get_ref())
                .ok_or_else(|| self.source.error(url.span(), format!("{reason}, not {:?}", url.get_ref())))
        });
        let url = url.transpose()?;
        let tls = match (&raw.cert, &raw.key) {
            (Some(cert), Some(key)) => Some((cert.get_ref().clone(), key.get_ref().clone())),
            (None, None) => None,
            (Some(one), None) | (None, Some(one)) => {
                return Err(self.source.error(one.span(), "cert and key must be set together"));
            }
        };
        Ok(Web { url, tls, behind_proxy: raw.behind_proxy, contact: raw.contact.clone() })
    }

    /// Validates the tables that only [`Settings`] holds. Hosts and processes add their own keys later.
    fn settings(&self, raw: &RawTopology, web: &Web) -> Result<Settings, TopologyError> {
        let source = &self.source;
        let this_host = |name: &Spanned<String>| {
            name.get_ref().parse::<HostId>().map_err(|error| source.error(name.span(), error.to_string()))
        };
        let first_gateway = raw.host.iter().flat_map(|host| &host.process).find_map(|process| process.http.as_ref());
        let first_gateway = first_gateway.map(|addr| format!("http://{}", addr.get_ref()));
        let sso = raw.sso.check(source)?;
        let is_sso_only = sso.as_ref().is_some_and(|sso| sso.is_only);
        Ok(Settings {
            engine: EngineSettings { is_sso_only, ..raw.posts.engine_settings(source)? },
            sso,
            translation: raw.translation.check(source)?,
            federation: raw.federation.check(source, web.url.as_deref(), first_gateway)?,
            this_host: raw.this_host.as_ref().map(this_host).transpose()?,
            acme: raw.acme.as_ref().map(|table| RawAcme::check(table, source, web)).transpose()?,
            dns: raw.dns.as_ref().map(|table| RawDns::check(table, source, web)).transpose()?,
            email: raw.email.as_ref().map(|table| table.check(source)).transpose()?,
            alerts: raw.alerts.check(source)?,
            backup: raw.backup.check(source)?,
            is_drill: raw.backup.drill,
            floating_address: raw.web.floating_address,
            failover: raw.failover.config(),
            has_ipv6: raw.web.ipv6.unwrap_or(false),
            media: raw.media.config(),
            store_limit: raw.store.limit(source)?,
            allows_private_outbound: raw.outbound.allow_private,
            has_link_previews: raw.outbound.link_previews.unwrap_or(web.url.is_some()),
            holds_waves: raw.moderation.hold_waves,
            bucket: raw.media.bucket(source)?,
            confirms_email: raw.people.confirm_email,
            ..Settings::default()
        })
    }

    /// An address that a process binds.
    fn local_addr(&self, key: &str, example: &str, raw: &Spanned<String>) -> Result<SocketAddr, TopologyError> {
        let text = raw.get_ref();
        let reason = || format!("{key} must be IP:PORT, such as {example}, not {text:?}");
        socket_addr(text).ok_or_else(|| self.source.error(raw.span(), reason()))
    }

    fn http(&mut self, raw: &Spanned<String>, host: HostId, machine: &Machine) -> Result<SocketAddr, TopologyError> {
        let span = raw.span();
        let addr = self.local_addr("http", "127.0.0.1:6080", raw)?;
        if !addr.ip().is_loopback() && !self.is_http_safe {
            let reason = format!(
                "{addr} can be reached from other machines: set [web] cert and key, add [acme], or set behind_proxy = true \
                 if a proxy terminates TLS"
            );
            return Err(self.source.error(span, reason));
        }
        self.claim_tcp(addr, span, host, machine)
    }

    fn metrics(&mut self, raw: &Spanned<String>, host: HostId, machine: &Machine) -> Result<SocketAddr, TopologyError> {
        let addr = self.local_addr("metrics", "127.0.0.1:6090", raw)?;
        self.claim_tcp(addr, raw.span(), host, machine)
    }

    /// Rejects a second use of a TCP address on one machine.
    fn claim_tcp(
        &mut self,
        addr: SocketAddr,
        span: Range<usize>,
        host: HostId,
        machine: &Machine,
    ) -> Result<SocketAddr, TopologyError> {
        let collides = |other: &&TcpUse| other.addr == addr && (other.host == host || other.machine == *machine);
        if let Some(TcpUse { line, .. }) = self.tcp.iter().find(collides) {
            return Err(self.source.error(span, format!("address {addr} is already used on line {line}")));
        }
        self.tcp.push(TcpUse { addr, host, machine: machine.clone(), line: self.source.line(&span) });
        Ok(addr)
    }

    fn posts(&self, raw: &RawPosts) -> Result<PostsKept, TopologyError> {
        let max_age = match &raw.max_age {
            None => None,
            Some(text) => {
                let age = age(text.get_ref());
                Some(age.filter(|age| *age >= POSTS_AGE_MIN).ok_or_else(|| {
                    let reason = "max_age must be whole days or hours, such as \"90d\" or \"36h\", and at least \"1h\"";
                    self.source.error(text.span(), format!("{reason}, not {:?}", text.get_ref()))
                })?)
            }
        };
        if let Some(count) = raw.max_count.as_ref().filter(|count| *count.get_ref() == 0) {
            return Err(self.source.error(count.span(), "max_count must be at least 1"));
        }
        Ok(PostsKept { max_age, max_count: raw.max_count.as_ref().map(|count| *count.get_ref()) })
    }

    fn host(&mut self, raw: &RawHost) -> Result<HostSpec, TopologyError> {
        let span = raw.name.span();
        let id: HostId =
            raw.name.get_ref().parse().map_err(|error| self.source.error(span.clone(), format!("{error}")))?;
        if let Some(line) = self.hosts.insert(id, self.source.line(&span)) {
            return Err(self.source.error(span, format!("host {id} is already defined on line {line}")));
        }
        if raw.process.is_empty() {
            return Err(self.source.error(span, format!("host {id} has no process: add a [[host.process]]")));
        }
        if let Some(process) = raw.process.get(HOST_PROCESSES_MAX) {
            let reason = format!("host {id} has more than {HOST_PROCESSES_MAX} processes");
            return Err(self.source.error(process.id.span(), reason));
        }
        let processes = raw.process.iter().map(|process| self.process(id, process)).collect::<Result<_, _>>()?;
        self.settings.public.extend(raw.public.map(|ip| (id, ip)));
        Ok(HostSpec { id, processes })
    }

    fn process(&mut self, host: HostId, raw: &RawProcess) -> Result<ProcessSpec, TopologyError> {
        let span = raw.id.span();
        let id: ProcessId =
            raw.id.get_ref().parse().map_err(|error| self.source.error(span.clone(), format!("{error}")))?;
        if let Some(line) = self.ids.insert(id, self.source.line(&span)) {
            return Err(self.source.error(span, format!("process {id} is already defined on line {line}")));
        }
        let (addr, machine) = self.advertised(id, &raw.addr)?;
        if let Some(listen) = &raw.listen {
            let local = self.local_addr("listen", "0.0.0.0:6001", listen)?;
            if local.port() == 0 {
                return Err(self.source.error(listen.span(), "listen needs a nonzero port"));
            }
            self.settings.listen.insert(id, local);
        }
        let http = raw.http.as_ref().map(|http| self.http(http, host, &machine)).transpose()?;
        let metrics = raw.metrics.as_ref().map(|metrics| self.metrics(metrics, host, &machine)).transpose()?;
        Ok(ProcessSpec { id, host, role: raw.role, addr, http, metrics })
    }

    /// The address at which others reach a process, and the machine that it identifies.
    fn advertised(&mut self, id: ProcessId, raw: &Spanned<String>) -> Result<(SocketAddr, Machine), TopologyError> {
        let span = raw.span();
        let text = raw.get_ref();
        if let Ok(addr) = text.parse::<SocketAddr>() {
            let ip = addr.ip().to_canonical();
            return Ok((self.literal(addr, span)?, if ip.is_loopback() { Machine::Loopback } else { Machine::Ip(ip) }));
        }
        let Some((name, port)) = name_and_port(text).filter(|(_, port)| *port != 0) else {
            let reason = format!("an address must be IP:PORT or NAME:PORT, such as 127.0.0.1:6001, not {text:?}");
            return Err(self.source.error(span, reason));
        };
        if let Some(line) = self.named_addrs.insert((name.clone(), port), self.source.line(&span)) {
            return Err(self.source.error(span, format!("address {text} is already used on line {line}")));
        }
        self.settings.names.insert(id, name.clone());
        Ok((unresolved(port), if name == LOCALHOST { Machine::Loopback } else { Machine::Name(name) }))
    }

    /// Rejects an IP address that other processes cannot connect to.
    fn literal(&mut self, addr: SocketAddr, span: Range<usize>) -> Result<SocketAddr, TopologyError> {
        if addr.port() == 0 || addr.ip().is_unspecified() {
            return Err(self.source.error(
                span,
                format!("other processes cannot connect to {addr}: use the machine's IP address and a nonzero port"),
            ));
        }
        if let SocketAddr::V6(v6) = addr
            && v6.ip().is_unicast_link_local()
            && v6.scope_id() == 0
        {
            let reason =
                format!("{addr} needs the index of its network interface, as in [{}%2]:{}", v6.ip(), v6.port());
            return Err(self.source.error(span, reason));
        }
        let is_v4 = |addr: &SocketAddr| addr.ip().to_canonical().is_ipv4();
        if let Some((other, line)) = self.addrs.iter().find(|(other, _)| is_v4(other) != is_v4(&addr)) {
            let reason =
                format!("{addr} cannot reach {other} on line {line}: the addresses must be all IPv4 or all IPv6");
            return Err(self.source.error(span, reason));
        }
        if let Some(line) = self.addrs.insert(addr, self.source.line(&span)) {
            return Err(self.source.error(span, format!("address {addr} is already used on line {line}")));
        }
        Ok(addr)
    }
}

#[cfg(test)]
mod tests;
