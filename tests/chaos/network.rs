//! A virtual network whose links can fail. Each host has a network namespace, and the clients stay in this program's. A
//! bridge in one more namespace, the switch, connects them all, and drops or delays packets on request.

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

/// The index of the clients' link. Each host's link has the index of the host in [`HOSTS`].
pub(crate) const CLIENTS: usize = HOSTS.len();
/// The name of a link's interface on the side of the host or the clients.
const LINK: &str = "link0";
/// The switch's nftables table. Its `drops` chain starts empty, so all packets pass.
const TABLE: &str = "table bridge chaos { chain drops { type filter hook forward priority 0; policy accept; }; }\n";

/// What the switch drops.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Drops {
    Nothing,
    /// The packets between these `(from, to)` pairs of link indexes.
    Links(Vec<(usize, usize)>),
    /// This percentage of all UDP packets, at random.
    Percent(u32),
}

/// A network namespace, which a child process keeps alive until this value is dropped. The child exits when its
/// standard input closes, so it also ends if this program is killed.
#[derive(Debug)]
struct Namespace(Child);

impl Namespace {
    fn new() -> Self {
        let mut command = Command::new("unshare");
        command.args(["--net", "sh", "-c", "echo && exec cat"]).stdin(Stdio::piped()).stdout(Stdio::piped());
        // Its own process group shields it from Ctrl-C, because the hosts need their network to shut down cleanly.
        let mut child = command.process_group(0).spawn().unwrap();
        // The child prints a newline once it is in the new namespace.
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
    /// Creates the network. This requires the sandbox, because it adds the clients' link to this program's namespace.
    pub(crate) fn start() -> Self {
        assert!(crate::sandbox::is_inside(), "no network but our own may be touched");
        let switch = Namespace::new();
        switch.run(&["ip", "link", "add", "name", "switch", "up", "type", "bridge"], "");
        switch.run(&["nft", "-f", "-"], TABLE);
        let hosts: Vec<Namespace> = HOSTS.iter().map(|_| Namespace::new()).collect();
        for (index, host) in hosts.iter().enumerate() {
            connect(&switch, &host.pid(), index);
            host.run(&["ip", "-batch", "-"], &setup(index));
        }
        connect(&switch, &std::process::id().to_string(), CLIENTS);
        run(Command::new("ip").args(["-batch", "-"]), &setup(CLIENTS)).unwrap();
        Self { switch, hosts }
    }

    /// The command prefix that runs a program in a host's namespace.
    pub(crate) fn wrapper(&self, index: usize) -> Vec<String> {
        self.hosts[index].wrapper()
    }

    /// Replaces the switch's drop rules.
    pub(crate) fn drop_only(&self, drops: &Drops) {
        self.switch.run(&["nft", "-f", "-"], &rules(drops));
    }

    /// Delays every packet until `lasting` has passed.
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
fn port(index: usize) -> String {
    format!("port{index}")
}

/// The address of a host, or of the clients.
pub(crate) fn addr(index: usize) -> Ipv4Addr {
    Ipv4Addr::new(10, 77, 0, u8::try_from(index + 1).unwrap())
}

/// Makes a link between the switch and the namespace of a process.
fn connect(switch: &Namespace, pid: &str, index: usize) {
    let port = port(index);
    switch.run(&["ip", "link", "add", "name", &port, "type", "veth", "peer", "name", LINK, "netns", pid], "");
    switch.run(&["ip", "link", "set", &port, "master", "switch", "up"], "");
}

/// The `ip` commands that configure a link's end outside the switch. Segmentation offload is turned off, so that a loss
/// hits one packet, as on a real wire, and not a whole burst that QUIC passed to the kernel.
fn setup(index: usize) -> String {
    let addr = addr(index);
    format!("link set lo up\naddr add {addr}/24 dev {LINK}\nlink set {LINK} gso_max_segs 1\nlink set {LINK} up\n")
}

/// The script that replaces the drop rules. `nft` applies it atomically.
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
