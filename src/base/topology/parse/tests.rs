//! Valid and invalid topology files.

use super::*;

const SMALL: &str = "cluster = \"c\"\n[[host]]\nname = \"a\"\n[[host.process]]\nid = \"A1\"\nrole = \"worker\"\naddr = \"127.0.0.1:7001\"\n";

fn error_of(text: &str) -> String {
    Topology::parse(text, "t.toml").unwrap_err().to_string()
}

fn process(id: &str, port: u16) -> String {
    format!("[[host.process]]\nid = \"{id}\"\nrole = \"worker\"\naddr = \"127.0.0.1:{port}\"\n")
}

#[test]
fn addresses_that_do_not_reach_each_other_are_rejected() {
    let second = |addr: &str| format!("{SMALL}{}", process("A2", 7002).replace("127.0.0.1:7002", addr));
    assert!(error_of(&second("[::1]:7002")).contains("[::1]:7002 cannot reach 127.0.0.1:7001 on line 7"));
    assert!(error_of(&second("[fe80::1]:7002")).contains("[fe80::1%2]:7002"));
    assert!(error_of(&second("10.0.0.256:7002")).contains("an address must be IP:PORT or NAME:PORT"));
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
    let lenss = Topology::parse(include_str!("../../../../topology/lenss.toml"), "lenss.toml").unwrap();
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
    let spread = Topology::parse(include_str!("../../../../topology/spread.toml"), "spread.toml").unwrap();
    assert_eq!(spread.hosts.iter().map(|host| host.processes.len()).collect::<Vec<_>>(), [4, 4, 4]);
    assert_ne!(lenss.hash(), spread.hash());
}

#[test]
fn unknown_keys_are_rejected_with_their_line() {
    assert!(error_of(&format!("colour = 1\n{SMALL}")).starts_with("t.toml:1: unknown field `colour`"));
    assert!(error_of(&format!("{SMALL}weight = 3\n")).starts_with("t.toml:8: unknown field `weight`"));
    assert!(error_of(&SMALL.replace("name = \"a\"", "name = \"a\"\nrack = 1")).starts_with("t.toml:4: "));
    assert!(error_of(&format!("{SMALL}[log]\nsize = 3\n")).starts_with("t.toml:9: unknown field `size`"));
}

#[test]
fn duplicates_are_rejected_with_both_lines() {
    assert_eq!(
        error_of(&format!("{SMALL}{}", process("A1", 7002))),
        "t.toml:9: process A1 is already defined on line 5"
    );
    assert_eq!(
        error_of(&format!("{SMALL}{}", process("A2", 7001))),
        "t.toml:11: address 127.0.0.1:7001 is already used on line 7"
    );
    assert_eq!(
        error_of(&format!("{SMALL}[[host]]\nname = \"a\"\n{}", process("A2", 7002))),
        "t.toml:9: host a is already defined on line 3"
    );
}

#[test]
fn a_host_without_a_process_is_rejected() {
    assert!(error_of(&format!("{SMALL}[[host]]\nname = \"b\"\n")).starts_with("t.toml:9: host b has no process"));
    assert!(error_of("cluster = \"c\"\n").starts_with("t.toml:1: there is no host"));
}

#[test]
fn too_many_hosts_or_processes_are_rejected() {
    let many: String = (0..16).map(|n| process(&format!("B{n}"), 8000 + n)).collect();
    assert_eq!(error_of(&format!("{SMALL}{many}")), "t.toml:69: host a has more than 16 processes");
    let hosts: String =
        (0..16).map(|n| format!("[[host]]\nname = \"h{n}\"\n{}", process(&format!("B{n}"), 8000 + n))).collect();
    assert_eq!(error_of(&format!("{SMALL}{hosts}")), "t.toml:99: a cluster has at most 16 hosts");
}

#[test]
fn bad_names_roles_and_addresses_are_rejected() {
    assert!(error_of(&SMALL.replace("\"A1\"", "\"A 1\"")).starts_with("t.toml:5: a process id must be"));
    assert!(error_of(&SMALL.replace("\"a\"", "\"\"")).starts_with("t.toml:3: a host name must be"));
    assert!(error_of(&SMALL.replace("\"c\"", "\"a/b\"")).starts_with("t.toml:1: a cluster name must be"));
    assert!(error_of(&SMALL.replace("worker", "king")).starts_with("t.toml:6: unknown variant `king`"));
    assert!(error_of(&SMALL.replace("127.0.0.1:7001", "here")).starts_with("t.toml:7: an address must be"));
    assert!(error_of(&SMALL.replace("127.0.0.1:7001", "0.0.0.0:7001")).starts_with("t.toml:7: other processes cannot"));
    assert!(error_of(&SMALL.replace(":7001", ":0")).starts_with("t.toml:7: other processes cannot"));
    assert!(error_of(&format!("ack = \"some\"\n{SMALL}")).starts_with("t.toml:1: unknown variant `some`"));
    assert!(error_of(&format!("{SMALL}[log]\nkept = 9\nmax = 3\n")).starts_with("t.toml:10: [log] max is 3"));
    assert!(error_of("cluster = \n").starts_with("t.toml:1: "));
}

#[test]
fn posts_are_limited_by_age_and_count() {
    let posts = |text: &str| Topology::parse(&format!("{SMALL}[posts]\n{text}"), "t.toml").unwrap().posts;
    let days = |days: u32| Some(crate::time::DAY * days);
    assert_eq!(posts(""), PostsKept::default());
    assert_eq!(posts("max_age = \"90d\"\n"), PostsKept { max_age: days(90), max_count: None });
    assert_eq!(posts("max_age = \"48h\"\nmax_count = 7\n"), PostsKept { max_age: days(2), max_count: Some(7) });
    for wrong in ["", "d", "0h", "90", "9m", "+1d", "1.5d", "99999999999d", "1é"] {
        let text = error_of(&format!("{SMALL}[posts]\nmax_age = \"{wrong}\"\n"));
        assert!(text.starts_with("t.toml:9: max_age must be whole days or hours"), "{text}");
    }
    assert!(error_of(&format!("{SMALL}[posts]\nmax_count = 0\n")).starts_with("t.toml:9: max_count must be"));
    for budget in ["megabytes_per_day", "registrations_per_hour"] {
        assert!(error_of(&format!("{SMALL}[people]\n{budget} = 0\n")).starts_with("t.toml:9: "), "{budget}");
    }
    assert!(error_of(&format!("{SMALL}[posts]\nage = 3\n")).starts_with("t.toml:9: unknown field `age`"));
}

#[test]
fn plain_http_needs_loopback_or_a_proxy() {
    let web = |addr: &str, web: &str| format!("{SMALL}http = \"{addr}\"\n[web]\n{web}");
    let topology = Topology::parse(&web("127.0.0.1:6080", "url = \"https://G.example:443\"\n"), "t.toml").unwrap();
    assert_eq!(topology.hosts[0].processes[0].http, Some("127.0.0.1:6080".parse().unwrap()));
    assert_eq!(topology.web.url.as_deref(), Some("https://g.example"));
    assert!(error_of(&web("0.0.0.0:6080", "")).starts_with("t.toml:8: 0.0.0.0:6080 can be reached from other"));
    for safe in ["behind_proxy = true\n", "cert = \"a.pem\"\nkey = \"b.pem\"\n"] {
        assert!(Topology::parse(&web("0.0.0.0:6080", safe), "t.toml").is_ok());
    }
    assert!(error_of(&web("here", "")).starts_with("t.toml:8: http must be"));
    let metrics = |addr: &str| format!("{SMALL}http = \"127.0.0.1:6080\"\nmetrics = \"{addr}\"\n");
    let topology = Topology::parse(&metrics("127.0.0.1:6090"), "t.toml").unwrap();
    assert_eq!(topology.hosts[0].processes[0].metrics, Some("127.0.0.1:6090".parse().unwrap()));
    assert!(error_of(&metrics("127.0.0.1:6080")).contains("already used on line 8"));
    assert!(error_of(&web("127.0.0.1:1", "cert = \"a\"\n")).starts_with("t.toml:10: cert and key"));
    assert!(error_of(&web("127.0.0.1:1", "url = \"g.example\"\n")).starts_with("t.toml:10: url must be"));
}

#[test]
fn a_reachable_cluster_is_private_and_needs_invites_by_default() {
    let rules = |text: &str| {
        let topology = Topology::parse(text, "t.toml").unwrap();
        (topology.registration, topology.readers)
    };
    let away = SMALL.replace("127.0.0.1", "192.0.2.1");
    assert_eq!(rules(SMALL), (Registration::Open, Readers::Everybody));
    assert_eq!(rules(&away), (Registration::Invite, Readers::People));
    assert_eq!(rules(&format!("{SMALL}[web]\nbehind_proxy = true\n")), (Registration::Invite, Readers::People));
    let explicit = format!("{away}[people]\nregistration = \"closed\"\npublic = true\n");
    assert_eq!(rules(&explicit), (Registration::Closed, Readers::Everybody));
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

fn machine(host: &str, addr: &str, more: &str) -> String {
    format!(
        "[[host]]\nname = \"{host}\"\n[[host.process]]\nid = \"{host}1\"\nrole = \"master\"\naddr = \"{addr}\"\n{more}\n"
    )
}

#[test]
fn machines_may_use_the_same_tcp_addresses() {
    let same = "http = \"0.0.0.0:443\"\nmetrics = \"127.0.0.1:6090\"";
    let file = |a: &str, b: &str| {
        format!("cluster = \"c\"\n[web]\nbehind_proxy = true\n{}{}", machine("a", a, same), machine("b", b, same))
    };
    assert!(Topology::parse(&file("192.0.2.1:1", "192.0.2.2:1"), "t.toml").is_ok());
    assert!(Topology::parse(&file("a.example:1", "b.example:1"), "t.toml").is_ok());
    for (a, b) in [("192.0.2.1:1", "192.0.2.1:2"), ("127.0.0.1:1", "127.0.0.2:1"), ("a.example:1", "A.example:2")] {
        assert!(error_of(&file(a, b)).contains("0.0.0.0:443 is already used on line 10"), "{a} {b}");
    }
    assert!(error_of(&file("a.example:1", "a.example:1")).contains("a.example:1 is already used on line 9"));
}

#[test]
fn names_resolve_to_one_family_and_may_fail_to() {
    let hosts = [machine("a", "a.example:1", ""), machine("b", "b.example:2", "listen = \"10.0.0.2:3\"")].concat();
    let (parsed, settings) = Topology::parse_with_settings(&format!("cluster = \"c\"\n{hosts}"), "t.toml").unwrap();
    let addrs = |topology: &Topology| topology.processes().map(|one| one.addr.to_string()).collect::<Vec<_>>();
    let only_a = |ips: &'static [&str]| {
        move |name: &str| ips.iter().filter(|_| name == "a.example").map(|ip| ip.parse().unwrap()).collect::<Vec<_>>()
    };
    let resolved = settings.resolved(&parsed, only_a(&["2001:db8::1", "192.0.2.9"]));
    assert_eq!(addrs(&resolved), ["192.0.2.9:1", "0.0.0.0:2"]);
    assert_eq!(addrs(&settings.bound(&resolved)), ["0.0.0.0:1", "10.0.0.2:3"]);
    assert_eq!(settings.unresolved(&resolved), parsed);
    assert_eq!(settings.resolved(&resolved, only_a(&["192.0.2.1", "192.0.2.9"])), resolved);
    assert_eq!(settings.resolved(&resolved, only_a(&[])), resolved);
    assert_eq!(addrs(&settings.resolved(&resolved, only_a(&["192.0.2.1"])))[0], "192.0.2.1:1");
    assert_eq!(parsed.registration, Registration::Invite);
}

#[test]
fn a_cluster_that_listens_beyond_loopback_is_not_open_by_default() {
    let topology = Topology::parse(&format!("{SMALL}listen = \"0.0.0.0:7001\"\n"), "t.toml").unwrap();
    assert_eq!((topology.registration, topology.readers), (Registration::Invite, Readers::People));
}

#[test]
fn acme_and_dns_need_a_name() {
    let file = |url: &str, tables: &str| format!("{SMALL}http = \"0.0.0.0:443\"\n[web]\nurl = \"{url}\"\n{tables}\n");
    let (topology, settings) =
        Topology::parse_with_settings(&file("https://g.example:8443", "[acme]\n[dns]"), "").unwrap();
    assert_eq!(topology.web.host(), Some("g.example"));
    assert_eq!(settings.acme.map(|acme| acme.http), Some(80));
    assert_eq!(settings.dns.map(|dns| (dns.port, dns.ttl)), Some((53, 10)));
    assert!(error_of(&file("https://192.0.2.1", "[acme]")).starts_with("t.toml:11: [acme] needs"));
    assert!(error_of(&file("http://g.example", "[acme]")).starts_with("t.toml:11: [acme] needs"));
    assert!(error_of(&file("https://g.example", "behind_proxy = true\n[acme]")).contains("cannot be combined"));
    assert!(error_of(&file("https://[::1]", "behind_proxy = true\n[dns]")).starts_with("t.toml:12: [dns] needs"));
}

#[test]
fn a_file_means_the_same_however_it_is_typed() {
    let clean = format!(
        "ack = \"all\"\n{SMALL}http = \"127.0.0.1:6080\"\n[web]\nurl = \"https://xn--mller-kva.example\"\nbehind_proxy = true\n\
         [people]\nregistration = \"closed\"\n[posts]\nmax_age = \"90d\"\n"
    );
    let parse = |text: &str| Topology::parse_with_settings(text, "t.toml");
    let expected = parse(&clean).unwrap();
    let url = "https://xn--mller-kva.example";
    for (written, typed) in [
        ("worker", "Worker"),
        ("\"all\"", "\" ALL \""),
        ("closed", "Closed"),
        ("90d", "90 Days"),
        ("\"A1\"", "\"A1 \""),
        ("\"c\"", "“c”"),
        ("role =", "Role\u{a0}="),
        ("[web]", "[WEB]"),
        ("behind_proxy = true", "behind-proxy = True # nginx"),
        ("127.0.0.1:7001", " 127.0.0.1:7001"),
        ("127.0.0.1:6080", "Localhost:6080"),
        ("127.0.0.1:6080", "http://127.0.0.1:6080/"),
        (url, "HTTPS://MÜLLER.example/"),
        (url, " https://müller.example.:443// "),
        (clean.as_str(), &format!("```toml\n{clean}```\n")),
    ] {
        assert_eq!(parse(&clean.replace(written, typed)).as_ref(), Ok(&expected), "{typed}");
    }
    assert!(error_of(&format!("{SMALL}Role = \"master\"\n")).contains("`role` appears in two spellings"));
    assert!(error_of(&clean.replace(url, "https://g.example/path")).starts_with("t.toml:11: url must be"));
    assert!(error_of(&"#".repeat(CONFIGURATION_BYTES_MAX + 1)).contains("limit of 1024 KiB"));
}

#[test]
fn names_in_addresses_are_normalised_and_localhost_is_loopback() {
    let parse = |name: &str| Topology::parse_with_settings(&SMALL.replace("127.0.0.1", name), "").unwrap();
    assert_eq!(parse("Müller.example."), parse("xn--mller-kva.example"));
    let (topology, settings) = parse("LocalHost");
    assert_eq!(settings.listen(&topology.hosts[0].processes[0]).to_string(), "127.0.0.1:7001");
    assert_eq!(topology.registration, Registration::Open);
}
