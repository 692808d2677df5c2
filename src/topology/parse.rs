//! From the text of a topology file to a checked [`Topology`], or to the line that is wrong.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::num::NonZeroU64;
use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use serde::Deserialize;
use toml::Spanned;

use super::model::{AckLevel, Budgets, HostSpec, PostsKept, ProcessSpec, Readers, Registration, Role, Topology, Web};
use crate::id::{HostId, ProcessId, is_word};
use crate::limits::{HOST_PROCESSES_MAX, HOSTS_MAX, POSTS_AGE_MIN};

/// The default of `[log] kept`: some minutes of a busy cluster, so that a restarted host catches up from the log,
/// without a snapshot.
const LOG_ENTRIES_KEPT: u64 = 100_000;
/// The default of `[log] max`. It bounds the disk space that a missing host costs the others.
const LOG_ENTRIES_MAX: u64 = 2_000_000;

/// What is wrong with a topology file, and where.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{file}:{line}: {reason}")]
pub struct TopologyError {
    file: String,
    line: usize,
    reason: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawTopology {
    cluster: Spanned<String>,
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
}

#[derive(Deserialize, Default)]
#[serde(deny_unknown_fields)]
struct RawPeople {
    registration: Option<Registration>,
    public: Option<bool>,
    megabytes_per_day: Option<NonZeroU64>,
    registrations_per_hour: Option<NonZeroU64>,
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
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawHost {
    name: Spanned<String>,
    #[serde(default)]
    process: Vec<RawProcess>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RawProcess {
    id: Spanned<String>,
    role: Role,
    addr: Spanned<String>,
    http: Option<Spanned<String>>,
    metrics: Option<Spanned<String>>,
}

/// Reads `90d` or `36h`.
fn age(text: &str) -> Option<Duration> {
    let (number, hour) = (text.get(..text.len().checked_sub(1)?)?, 3_600);
    let unit = match text.as_bytes().last()? {
        b'd' => 24 * hour,
        b'h' => hour,
        _ => return None,
    };
    let digits = number.bytes().all(|byte| byte.is_ascii_digit());
    let number: u32 = number.parse().ok().filter(|_| digits)?;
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
    text: &'a str,
    file: &'a str,
    hosts: BTreeMap<HostId, usize>,
    ids: BTreeMap<ProcessId, usize>,
    addrs: BTreeMap<SocketAddr, usize>,
    /// Addresses of TCP, which do not collide with those of UDP.
    https: BTreeMap<SocketAddr, usize>,
    is_http_safe: bool,
}

impl Topology {
    /// Reads the text of a topology file. `file_name` appears in the error only.
    pub fn parse(text: &str, file_name: &str) -> Result<Self, TopologyError> {
        let mut checker = Checker {
            text,
            file: file_name,
            hosts: BTreeMap::new(),
            ids: BTreeMap::new(),
            addrs: BTreeMap::new(),
            https: BTreeMap::new(),
            is_http_safe: false,
        };
        let raw: RawTopology = toml::from_str(text)
            .map_err(|error| checker.refuse(error.span().unwrap_or(0..0), one_line(error.message())))?;
        checker.topology(raw)
    }
}

fn one_line(message: &str) -> String {
    message.lines().map(str::trim).filter(|line| !line.is_empty()).collect::<Vec<_>>().join(", ")
}

/// Whether only this machine reaches the cluster.
fn is_local(web: &Web, hosts: &[HostSpec]) -> bool {
    let mut addrs =
        hosts.iter().flat_map(|host| &host.processes).flat_map(|process| [Some(process.addr), process.http]);
    web.url.is_none() && !web.behind_proxy && addrs.all(|addr| addr.is_none_or(|addr| addr.ip().is_loopback()))
}

impl Checker<'_> {
    fn line(&self, span: &Range<usize>) -> usize {
        let start = span.start.min(self.text.len());
        1 + self.text.as_bytes()[..start].iter().filter(|byte| **byte == b'\n').count()
    }

    fn refuse(&self, span: Range<usize>, reason: impl Into<String>) -> TopologyError {
        TopologyError { file: self.file.to_owned(), line: self.line(&span), reason: reason.into() }
    }

    fn topology(&mut self, raw: RawTopology) -> Result<Topology, TopologyError> {
        let cluster = raw.cluster.get_ref();
        if cluster.is_empty() || cluster.len() > 32 || !is_word(cluster) {
            let reason = format!("a cluster name must be 1 to 32 letters, digits, '_' or '-', not {cluster:?}");
            return Err(self.refuse(raw.cluster.span(), reason));
        }
        let kept = raw.log.kept.unwrap_or(LOG_ENTRIES_KEPT);
        let max = raw.log.max.as_ref().map_or_else(|| LOG_ENTRIES_MAX.max(kept), |max| *max.get_ref());
        if let Some(stated) = &raw.log.max
            && max < kept
        {
            let reason = format!("[log] max is {max}, but must be at least [log] kept ({kept})");
            return Err(self.refuse(stated.span(), reason));
        }
        let posts = self.posts(&raw.posts)?;
        if raw.host.is_empty() {
            return Err(self.refuse(0..0, "there is no host: add a [[host]] with at least one [[host.process]]"));
        }
        if let Some(host) = raw.host.get(HOSTS_MAX) {
            return Err(self.refuse(host.name.span(), format!("a cluster has at most {HOSTS_MAX} hosts")));
        }
        let web = self.web(&raw.web)?;
        // Passwords and tokens must not cross a network in the clear.
        self.is_http_safe = web.tls.is_some() || web.behind_proxy;
        let hosts = raw.host.iter().map(|host| self.host(host)).collect::<Result<Vec<_>, _>>()?;
        let is_local = is_local(&web, &hosts);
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
        if let Some(url) = &raw.url {
            let host = ["https://", "http://"].iter().find_map(|scheme| url.get_ref().strip_prefix(scheme));
            if host.is_none_or(|host| host.is_empty() || host.contains(['/', ' '])) {
                let reason = "url must be a scheme and a host, such as \"https://social.example\"";
                return Err(self.refuse(url.span(), format!("{reason}, not {:?}", url.get_ref())));
            }
        }
        let tls = match (&raw.cert, &raw.key) {
            (Some(cert), Some(key)) => Some((cert.get_ref().clone(), key.get_ref().clone())),
            (None, None) => None,
            (Some(one), None) | (None, Some(one)) => {
                return Err(self.refuse(one.span(), "cert and key must be set together"));
            }
        };
        let url = raw.url.as_ref().map(|url| as_origin(url.get_ref()));
        Ok(Web { url, tls, behind_proxy: raw.behind_proxy, contact: raw.contact.clone() })
    }

    fn addr(&self, what: &str, example: &str, raw: &Spanned<String>) -> Result<SocketAddr, TopologyError> {
        let text = raw.get_ref();
        let reason = || format!("{what} must be IP:PORT, such as {example}, not {text:?}; DNS names are not supported");
        text.parse().map_err(|_| self.refuse(raw.span(), reason()))
    }

    fn http(&mut self, raw: &Spanned<String>) -> Result<SocketAddr, TopologyError> {
        let (span, addr) = (raw.span(), self.addr("http", "127.0.0.1:6080", raw)?);
        if !addr.ip().is_loopback() && !self.is_http_safe {
            let reason = format!(
                "{addr} can be reached from other machines: set [web] cert and key, or behind_proxy = true if a proxy \
                 terminates TLS"
            );
            return Err(self.refuse(span, reason));
        }
        self.only(addr, span)
    }

    fn metrics(&mut self, raw: &Spanned<String>) -> Result<SocketAddr, TopologyError> {
        let addr = self.addr("metrics", "127.0.0.1:6090", raw)?;
        self.only(addr, raw.span())
    }

    /// Refuses a second use of an address for HTTP.
    fn only(&mut self, addr: SocketAddr, span: Range<usize>) -> Result<SocketAddr, TopologyError> {
        match self.https.insert(addr, self.line(&span)) {
            Some(line) => Err(self.refuse(span, format!("address {addr} is already used on line {line}"))),
            None => Ok(addr),
        }
    }

    fn posts(&self, raw: &RawPosts) -> Result<PostsKept, TopologyError> {
        let max_age = match &raw.max_age {
            None => None,
            Some(text) => {
                let age = age(text.get_ref());
                Some(age.filter(|age| *age >= POSTS_AGE_MIN).ok_or_else(|| {
                    let reason = "max_age must be whole days or hours, such as \"90d\" or \"36h\", and at least \"1h\"";
                    self.refuse(text.span(), format!("{reason}, not {:?}", text.get_ref()))
                })?)
            }
        };
        if let Some(count) = raw.max_count.as_ref().filter(|count| *count.get_ref() == 0) {
            return Err(self.refuse(count.span(), "max_count must be at least 1"));
        }
        Ok(PostsKept { max_age, max_count: raw.max_count.as_ref().map(|count| *count.get_ref()) })
    }

    fn host(&mut self, raw: &RawHost) -> Result<HostSpec, TopologyError> {
        let span = raw.name.span();
        let id: HostId = raw.name.get_ref().parse().map_err(|error| self.refuse(span.clone(), format!("{error}")))?;
        if let Some(line) = self.hosts.insert(id, self.line(&span)) {
            return Err(self.refuse(span, format!("host {id} is already defined on line {line}")));
        }
        if raw.process.is_empty() {
            return Err(self.refuse(span, format!("host {id} has no process: add a [[host.process]]")));
        }
        if let Some(process) = raw.process.get(HOST_PROCESSES_MAX) {
            let reason = format!("host {id} has more than {HOST_PROCESSES_MAX} processes");
            return Err(self.refuse(process.id.span(), reason));
        }
        let processes = raw.process.iter().map(|process| self.process(id, process)).collect::<Result<_, _>>()?;
        Ok(HostSpec { id, processes })
    }

    fn process(&mut self, host: HostId, raw: &RawProcess) -> Result<ProcessSpec, TopologyError> {
        let span = raw.id.span();
        let id: ProcessId = raw.id.get_ref().parse().map_err(|error| self.refuse(span.clone(), format!("{error}")))?;
        if let Some(line) = self.ids.insert(id, self.line(&span)) {
            return Err(self.refuse(span, format!("process {id} is already defined on line {line}")));
        }
        let (span, addr) = (raw.addr.span(), self.addr("an address", "127.0.0.1:6001", &raw.addr)?);
        if addr.port() == 0 || addr.ip().is_unspecified() {
            return Err(self.refuse(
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
            return Err(self.refuse(span, reason));
        }
        let is_v4 = |addr: &SocketAddr| addr.ip().to_canonical().is_ipv4();
        if let Some((other, line)) = self.addrs.iter().find(|(other, _)| is_v4(other) != is_v4(&addr)) {
            let reason =
                format!("{addr} cannot reach {other} on line {line}: the addresses must be all IPv4 or all IPv6");
            return Err(self.refuse(span, reason));
        }
        if let Some(line) = self.addrs.insert(addr, self.line(&span)) {
            return Err(self.refuse(span, format!("address {addr} is already used on line {line}")));
        }
        let http = raw.http.as_ref().map(|http| self.http(http)).transpose()?;
        let metrics = raw.metrics.as_ref().map(|metrics| self.metrics(metrics)).transpose()?;
        Ok(ProcessSpec { id, host, role: raw.role, addr, http, metrics })
    }
}

/// An address as browsers name it in `Origin`: in small letters, and without the usual port.
fn as_origin(url: &str) -> String {
    let url = url.to_ascii_lowercase();
    let usual = if url.starts_with("https:") { ":443" } else { ":80" };
    url.strip_suffix(usual).unwrap_or(&url).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SMALL: &str = "cluster = \"c\"\n[[host]]\nname = \"a\"\n[[host.process]]\nid = \"A1\"\nrole = \"worker\"\naddr = \"127.0.0.1:7001\"\n";

    fn refusal(text: &str) -> String {
        Topology::parse(text, "t.toml").unwrap_err().to_string()
    }

    fn process(id: &str, port: u16) -> String {
        format!("[[host.process]]\nid = \"{id}\"\nrole = \"worker\"\naddr = \"127.0.0.1:{port}\"\n")
    }

    #[test]
    fn addresses_that_do_not_reach_each_other_are_refused() {
        let second = |addr: &str| format!("{SMALL}{}", process("A2", 7002).replace("127.0.0.1:7002", addr));
        assert!(refusal(&second("[::1]:7002")).contains("[::1]:7002 cannot reach 127.0.0.1:7001 on line 7"));
        assert!(refusal(&second("[fe80::1]:7002")).contains("[fe80::1%2]:7002"));
        assert!(refusal(&second("a.example:7002")).contains("DNS names are not supported"));
        assert!(Topology::parse(&second("[::ffff:127.0.0.1]:7002"), "t.toml").is_ok());
    }

    #[test]
    fn the_smallest_file_has_defaults() {
        let topology = Topology::parse(SMALL, "t.toml").unwrap();
        assert_eq!(topology.ack, AckLevel::Peer);
        assert_eq!((topology.data, topology.certs), ("data".into(), "certs".into()));
        assert_eq!(topology.log_entries_kept, LOG_ENTRIES_KEPT);
        assert_eq!(topology.hosts.len(), 1);
        assert_eq!(topology.hosts[0].processes[0].id, "A1".parse().unwrap());
    }

    #[test]
    fn the_files_of_this_repository_are_valid() {
        let lenss = Topology::parse(include_str!("../../topology/lenss.toml"), "lenss.toml").unwrap();
        let placed: Vec<String> = lenss
            .processes()
            .map(|process| format!("{} {} {} {}", process.host, process.id, process.role, process.addr.port()))
            .collect();
        assert_eq!(
            placed,
            [
                "lenss1 M1 master 6001",
                "lenss1 M2 master 6002",
                "lenss1 M3 master 6003",
                "lenss1 M4 connector 6004",
                "lenss3 W5 worker 6005",
                "lenss3 W6 worker 6006",
                "lenss3 W7 connector 6007",
                "lenss4 W8 worker 6008",
                "lenss4 W9 worker 6009",
                "lenss4 W10 connector 6010",
            ]
        );
        let spread = Topology::parse(include_str!("../../topology/spread.toml"), "spread.toml").unwrap();
        assert_eq!(spread.hosts.iter().map(|host| host.processes.len()).collect::<Vec<_>>(), [4, 4, 4]);
        assert_ne!(lenss.hash(), spread.hash());
    }

    #[test]
    fn unknown_keys_are_refused_with_their_line() {
        assert!(refusal(&format!("colour = 1\n{SMALL}")).starts_with("t.toml:1: unknown field `colour`"));
        assert!(refusal(&format!("{SMALL}weight = 3\n")).starts_with("t.toml:8: unknown field `weight`"));
        assert!(refusal(&SMALL.replace("name = \"a\"", "name = \"a\"\nrack = 1")).starts_with("t.toml:4: "));
        assert!(refusal(&format!("{SMALL}[log]\nsize = 3\n")).starts_with("t.toml:9: unknown field `size`"));
    }

    #[test]
    fn duplicates_are_refused_with_both_lines() {
        assert_eq!(
            refusal(&format!("{SMALL}{}", process("A1", 7002))),
            "t.toml:9: process A1 is already defined on line 5"
        );
        assert_eq!(
            refusal(&format!("{SMALL}{}", process("A2", 7001))),
            "t.toml:11: address 127.0.0.1:7001 is already used on line 7"
        );
        assert_eq!(
            refusal(&format!("{SMALL}[[host]]\nname = \"a\"\n{}", process("A2", 7002))),
            "t.toml:9: host a is already defined on line 3"
        );
    }

    #[test]
    fn a_host_without_a_process_is_refused() {
        assert!(refusal(&format!("{SMALL}[[host]]\nname = \"b\"\n")).starts_with("t.toml:9: host b has no process"));
        assert!(refusal("cluster = \"c\"\n").starts_with("t.toml:1: there is no host"));
    }

    #[test]
    fn too_many_are_refused() {
        let many: String = (0..16).map(|n| process(&format!("B{n}"), 8000 + n)).collect();
        assert_eq!(refusal(&format!("{SMALL}{many}")), "t.toml:69: host a has more than 16 processes");
        let hosts: String =
            (0..16).map(|n| format!("[[host]]\nname = \"h{n}\"\n{}", process(&format!("B{n}"), 8000 + n))).collect();
        assert_eq!(refusal(&format!("{SMALL}{hosts}")), "t.toml:99: a cluster has at most 16 hosts");
    }

    #[test]
    fn bad_names_roles_and_addresses_are_refused() {
        assert!(refusal(&SMALL.replace("\"A1\"", "\"A 1\"")).starts_with("t.toml:5: a process id must be"));
        assert!(refusal(&SMALL.replace("\"a\"", "\"\"")).starts_with("t.toml:3: a host name must be"));
        assert!(refusal(&SMALL.replace("\"c\"", "\"a/b\"")).starts_with("t.toml:1: a cluster name must be"));
        assert!(refusal(&SMALL.replace("worker", "king")).starts_with("t.toml:6: unknown variant `king`"));
        assert!(refusal(&SMALL.replace("127.0.0.1:7001", "here")).starts_with("t.toml:7: an address must be"));
        assert!(
            refusal(&SMALL.replace("127.0.0.1:7001", "0.0.0.0:7001")).starts_with("t.toml:7: other processes cannot")
        );
        assert!(refusal(&SMALL.replace(":7001", ":0")).starts_with("t.toml:7: other processes cannot"));
        assert!(refusal(&format!("ack = \"some\"\n{SMALL}")).starts_with("t.toml:1: unknown variant `some`"));
        assert!(refusal(&format!("{SMALL}[log]\nkept = 9\nmax = 3\n")).starts_with("t.toml:10: [log] max is 3"));
        assert!(refusal("cluster = \n").starts_with("t.toml:1: "));
    }

    #[test]
    fn posts_are_limited_by_age_and_count() {
        let posts = |text: &str| Topology::parse(&format!("{SMALL}[posts]\n{text}"), "t.toml").unwrap().posts;
        let days = |days: u32| Some(crate::time::DAY * days);
        assert_eq!(posts(""), PostsKept::default());
        assert_eq!(posts("max_age = \"90d\"\n"), PostsKept { max_age: days(90), max_count: None });
        assert_eq!(posts("max_age = \"48h\"\nmax_count = 7\n"), PostsKept { max_age: days(2), max_count: Some(7) });
        for wrong in ["", "d", "0h", "90", "9m", "+1d", "1.5d", "99999999999d", "1é"] {
            let text = refusal(&format!("{SMALL}[posts]\nmax_age = \"{wrong}\"\n"));
            assert!(text.starts_with("t.toml:9: max_age must be whole days or hours"), "{text}");
        }
        assert!(refusal(&format!("{SMALL}[posts]\nmax_count = 0\n")).starts_with("t.toml:9: max_count must be"));
        for budget in ["megabytes_per_day", "registrations_per_hour"] {
            assert!(refusal(&format!("{SMALL}[people]\n{budget} = 0\n")).starts_with("t.toml:9: "), "{budget}");
        }
        assert!(refusal(&format!("{SMALL}[posts]\nage = 3\n")).starts_with("t.toml:9: unknown field `age`"));
    }

    #[test]
    fn browsers_are_served_in_the_clear_on_this_machine_only() {
        let web = |addr: &str, web: &str| format!("{SMALL}http = \"{addr}\"\n[web]\n{web}");
        let topology = Topology::parse(&web("127.0.0.1:6080", "url = \"https://G.example:443\"\n"), "t.toml").unwrap();
        assert_eq!(topology.hosts[0].processes[0].http, Some("127.0.0.1:6080".parse().unwrap()));
        assert_eq!(topology.web.url.as_deref(), Some("https://g.example"));
        assert!(refusal(&web("0.0.0.0:6080", "")).starts_with("t.toml:8: 0.0.0.0:6080 can be reached from other"));
        for safe in ["behind_proxy = true\n", "cert = \"a.pem\"\nkey = \"b.pem\"\n"] {
            assert!(Topology::parse(&web("0.0.0.0:6080", safe), "t.toml").is_ok());
        }
        assert!(refusal(&web("here", "")).starts_with("t.toml:8: http must be"));
        let metrics = |addr: &str| format!("{SMALL}http = \"127.0.0.1:6080\"\nmetrics = \"{addr}\"\n");
        let topology = Topology::parse(&metrics("127.0.0.1:6090"), "t.toml").unwrap();
        assert_eq!(topology.hosts[0].processes[0].metrics, Some("127.0.0.1:6090".parse().unwrap()));
        assert!(refusal(&metrics("127.0.0.1:6080")).contains("already used on line 8"));
        assert!(refusal(&web("127.0.0.1:1", "cert = \"a\"\n")).starts_with("t.toml:10: cert and key"));
        assert!(refusal(&web("127.0.0.1:1", "url = \"g.example\"\n")).starts_with("t.toml:10: url must be"));
    }

    #[test]
    fn a_cluster_that_others_reach_takes_and_shows_nothing_without_being_told() {
        let rules = |text: &str| {
            let topology = Topology::parse(text, "t.toml").unwrap();
            (topology.registration, topology.readers)
        };
        let away = SMALL.replace("127.0.0.1", "192.0.2.1");
        assert_eq!(rules(SMALL), (Registration::Open, Readers::Everybody));
        assert_eq!(rules(&away), (Registration::Invite, Readers::People));
        assert_eq!(rules(&format!("{SMALL}[web]\nbehind_proxy = true\n")), (Registration::Invite, Readers::People));
        let told = format!("{away}[people]\nregistration = \"closed\"\npublic = true\n");
        assert_eq!(rules(&told), (Registration::Closed, Readers::Everybody));
    }

    #[test]
    fn the_hash_ignores_comments_and_folders() {
        let topology = Topology::parse(SMALL, "t.toml").unwrap();
        let commented = Topology::parse(&format!("# a comment\ndata = \"elsewhere\"\n{SMALL}"), "t.toml").unwrap();
        let other = Topology::parse(&SMALL.replace("7001", "7002"), "t.toml").unwrap();
        assert_eq!(topology.hash(), commented.hash());
        assert_ne!(topology.hash(), other.hash());
        let posts = |text: &str| Topology::parse(&format!("{SMALL}[posts]\n{text}"), "t.toml").unwrap().hash();
        assert_eq!(topology.hash(), posts(""));
        assert_ne!(topology.hash(), posts("max_count = 7\n"));
        assert_eq!(topology.hash(), 0x65ae_4cce, "hosts with different versions compare their hashes");
    }
}
