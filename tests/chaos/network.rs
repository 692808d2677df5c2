//! A network that can be broken: a namespace for each host, and one for a switch that joins them and the clients, which
//! stay in the namespace of this program. The switch drops or delays what it is told to.

use std::fmt::Write as _;
use std::io::Read;
use std::net::Ipv4Addr;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use tokio::time::sleep;

use crate::delay::{self, Delay, DelayDevice};
use crate::sandbox::run;
use gaggle_testkit::processes::HOSTS;

/// The end of a link for clients, beside the places of the hosts in [`HOSTS`].
pub(crate) const CLIENTS: usize = HOSTS.len();
/// What the end of a link is called outside the switch.
const LINK: &str = "link0";
/// The switch drops what stands in this chain, and for now nothing.
const TABLE: &str = "table bridge chaos { chain drops { type filter hook forward priority 0; policy accept; }; }\n";

/// What the switch drops.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Drops {
    Nothing,
    /// What goes from the first to the second.
    Links(Vec<(usize, usize)>),
    /// So many of a hundred packets.
    Percent(u32),
}

/// A network namespace that lives as long as this. Its process ends when its standard input does, so it ends with this
/// program, even if that is killed.
#[derive(Debug)]
struct Namespace(Child);

impl Namespace {
    fn new() -> Self {
        let mut command = Command::new("unshare");
        command.args(["--net", "sh", "-c", "echo && exec cat"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        // Ctrl-C is not for it: hosts need their network to say goodbye.
        let mut child = command.process_group(0).spawn().unwrap();
        // It speaks as soon as it is in its namespace.
        child.stdout.take().unwrap().read_exact(&mut [0]).unwrap();
        Self(child)
    }

    fn pid(&self) -> String {
        self.0.id().to_string()
    }

    fn wrapper(&self) -> Vec<String> {
        ["nsenter", "--target", &self.pid(), "--net"].map(str::to_owned).to_vec()
    }

    fn run(&self, words: &[&str], input: &str) {
        let wrapper = self.wrapper();
        run(Command::new(&wrapper[0]).args(&wrapper[1..]).args(words), input).unwrap();
    }
}

impl Drop for Namespace {
    fn drop(&mut self) {
        let _ = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// The switch, and the hosts in the order of [`HOSTS`].
#[derive(Debug)]
pub(crate) struct Network {
    switch: Namespace,
    hosts: Vec<Namespace>,
}

impl Network {
    /// Makes it. Only in a sandbox: the namespace of this program becomes the clients'.
    pub(crate) fn start() -> Self {
        assert!(crate::sandbox::is_inside(), "no network but our own may be touched");
        let switch = Namespace::new();
        switch.run(&["ip", "link", "add", "name", "switch", "up", "type", "bridge"], "");
        switch.run(&["nft", "-f", "-"], TABLE);
        let hosts: Vec<Namespace> = HOSTS.iter().map(|_| Namespace::new()).collect();
        for (place, host) in hosts.iter().enumerate() {
            connect(&switch, &host.pid(), place);
            host.run(&["ip", "-batch", "-"], &setup(place));
        }
        connect(&switch, &std::process::id().to_string(), CLIENTS);
        run(Command::new("ip").args(["-batch", "-"]), &setup(CLIENTS)).unwrap();
        Self { switch, hosts }
    }

    /// Words before the commands of a host.
    pub(crate) fn wrapper(&self, place: usize) -> Vec<String> {
        self.hosts[place].wrapper()
    }

    /// Drops this, and nothing else, from now on.
    pub(crate) fn drop_only(&self, drops: &Drops) {
        self.switch.run(&["nft", "-f", "-"], &rules(drops));
    }

    /// Makes every packet late for so long.
    pub(crate) async fn delay(&self, delay: Delay, lasting: Duration) {
        let device = DelayDevice::start(delay).await;
        run(Command::new("ip").args(["link", "set", delay::DEVICE, "netns", &self.switch.pid()]), "").unwrap();
        self.switch.run(&["ip", "-batch", "-"], &delay::setup());
        let ports: Vec<String> = (0..=CLIENTS).map(port).collect();
        self.switch.run(&["nft", "-f", "-"], &delay::redirect(&ports));
        sleep(lasting).await;
        self.switch.run(&["nft", "-f", "-"], delay::END_REDIRECT);
        device.end().await;
    }
}

/// The name of the switch's end of a link.
fn port(place: usize) -> String {
    format!("port{place}")
}

/// The address of a host, or of the clients.
pub(crate) fn addr(place: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 77, 0, u8::try_from(place + 1).unwrap())
}

/// Makes a link between the switch and the namespace of a process.
fn connect(switch: &Namespace, pid: &str, place: usize) {
    let port = port(place);
    switch.run(&["ip", "link", "add", "name", &port, "type", "veth", "peer", "name", LINK, "netns", pid], "");
    switch.run(&["ip", "link", "set", &port, "master", "switch", "up"], "");
}

/// Commands of `ip` for the other end. Without segmentation offload a loss is of one packet, as on a real wire, and not
/// of a burst that QUIC hands to the kernel as a whole.
fn setup(place: usize) -> String {
    let addr = addr(place);
    format!("link set lo up\naddr add {addr}/24 dev {LINK}\nlink set {LINK} gso_max_segs 1\nlink set {LINK} up\n")
}

/// Commands of `nft`, which it carries out together or not at all.
fn rules(drops: &Drops) -> String {
    let mut text = "flush chain bridge chaos drops\n".to_owned();
    let mut rule = |what: String| writeln!(text, "add rule bridge chaos drops {what} drop").unwrap();
    match drops {
        Drops::Nothing => {}
        Drops::Percent(percent) => rule(format!("ip protocol udp numgen random mod 100 < {percent}")),
        Drops::Links(links) => {
            links.iter().for_each(|(from, to)| rule(format!("ip saddr {} ip daddr {}", addr(*from), addr(*to))));
        }
    }
    text
}
