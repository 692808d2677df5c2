//! `doctor`.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File, Metadata};
use std::io::{ErrorKind, Write};
use std::net::TcpStream;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::Instant;

use crate::cli::alarms::RENEW;
use crate::cli::context::{Context, SYSTEM_HOME, TopologyFile, is_elsewhere};
use crate::cli::escape::escape;
use crate::cli::failure::{Failure, Kind};
use crate::cli::output::{Paint, read_or_not};
use crate::cli::profile::ProcessRow;
use crate::cli::runner::{Verb, interruptible, on_one_thread};
use crate::client::{
    Client, ClientError, ClientOptions, ClusterStatus, HostReport, HostStatus, Identity, IdentityError, Life,
    ServerAddr,
};
use crate::id::{HostId, ProcessId};
use crate::limits;
use crate::runtime::{LocalNode, Occupied, check_data, disk_bytes, occupied};
use crate::time::micros;
use crate::topology::{HostSpec, ProcessSpec};

/// How long a process may take to answer.
const ANSWER_WAIT: Duration = Duration::from_secs(3);
/// Writes by which the disk is judged: the median counts.
const WRITES: usize = 15;
/// A clock that is off by more than this is wrong. What the cluster says of its own may be some seconds old.
const CLOCK_OFF: Duration = Duration::from_secs(5);

/// Check this machine and its way to the cluster; exit 8 if there is something to do
#[derive(Debug, Args)]
#[command(
    after_help = "Run it on a machine of the cluster, as the user who runs the processes.\n\nExample:\n  gaggle doctor"
)]
pub(crate) struct Doctor {}

/// What one check found.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Finding {
    check: &'static str,
    message: String,
    /// What to do; none if all is well.
    hint: Option<String>,
}

fn good(check: &'static str, message: impl Into<String>) -> Finding {
    Finding { check, message: message.into(), hint: None }
}

fn bad(check: &'static str, message: impl Into<String>, hint: impl Into<String>) -> Finding {
    Finding { check, message: message.into(), hint: Some(hint.into()) }
}

impl Verb for Doctor {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let file = context.topology()?;
        on_one_thread(interruptible(examine(context, &file)))
    }
}

async fn examine(context: &Context, file: &TopologyFile) -> Result<(), Failure> {
    let findings = find(file).await;
    for Finding { check, message, hint } in &findings {
        let value = json!({"check": check, "ok": hint.is_none(), "message": message, "hint": hint});
        let mark = match hint {
            Some(_) => context.output.paint(Paint::Bad, "!"),
            None => context.output.paint(Paint::Good, "ok"),
        };
        let hint = hint.as_ref().map(|hint| format!(": {hint}")).unwrap_or_default();
        read_or_not(context.output.print(value, &format!("{mark} {check}: {}", escape(&(message.clone() + &hint)))))?;
    }
    let is_well = findings.iter().all(|finding| finding.hint.is_none());
    if is_well { Ok(()) } else { Err(Failure::status(Kind::Degraded)) }
}

async fn find(file: &TopologyFile) -> Vec<Finding> {
    let here = file.hosts_here();
    let has_key = |host: &HostSpec| host.processes.iter().any(|one| file.private_key(one.id).exists());
    let has_run = file.topology.hosts.iter().any(|host| has_key(host) || file.place(host.id).folder().exists());
    if !has_run && file.known_processes().is_ok_and(|known| known.is_empty()) {
        return vec![check_buffers(), never_run(file, &here)];
    }
    // If none is here any more, an address is wrong.
    let is_here = |host: HostId| here.contains(&host) || (here.is_empty() && has_run);
    let mut findings = check_keys(file, is_here);
    findings.push(check_buffers());
    findings.extend(file.certificate_trouble().map(|trouble| bad("web", trouble, RENEW)));
    if file.topology.hosts.iter().any(|host| here.contains(&host.id) && !has_key(host)) {
        findings.push(good(
            "data",
            "not checked for hosts without a private key in reach: root can check those of this machine",
        ));
    }
    let mut stopped = Vec::new();
    for host in file.topology.hosts.iter().filter(|host| is_here(host.id) && has_key(host)) {
        let found = occupied(&file.topology, &file.base(), host.id);
        let frozen = frozen(file, host);
        match &found {
            Ok(Some(Occupied::Running(running))) if frozen.len() < running.len() => {
                findings.extend(check_doors(host, &frozen))
            }
            // The other program may be this host under another name, and then it tells so.
            Ok(Some(Occupied::InUse(_, addr))) if host.processes.iter().any(|process| process.addr == *addr) => {}
            Ok(None | Some(Occupied::Running(_) | Occupied::InUse(..))) => stopped.push(host.id),
            Ok(Some(Occupied::Elsewhere(..))) | Err(_) => {}
        }
        findings.push(check_frozen(host, &frozen).unwrap_or_else(|| check_ports(file, host, found)));
        let folder = file.place(host.id).folder();
        let there = folder.ancestors().find(|folder| folder.exists()).unwrap_or(&folder);
        findings.extend(check_disk(&there.canonicalize().unwrap_or_else(|_| there.to_owned())));
        findings.extend(check_rows(file, host.id));
        let (key, certs) = (file.private_key(host.processes[0].id), file.certs());
        // Root may keep `certs`, or have copied the keys there.
        let is_of_user = |path: &&PathBuf| fs::metadata(path).is_ok_and(|found| found.uid() != 0);
        let own = [&certs, &key, &folder].into_iter().find(is_of_user).unwrap_or(&certs);
        let right = if file.is_of_package() { Path::new(SYSTEM_HOME) } else { own };
        findings.extend(check_owner(right, &key, &folder));
    }
    let known = file.known_processes().unwrap_or_default().into_iter().filter(|row| is_here(row.host));
    let own = known.filter_map(|row| {
        Identity::load(&file.private_key(row.id)).ok().filter(|own| row.public_key() == Some(own.public_key()))
    });
    let own = own.collect();
    findings.extend(check_cluster(file, &stopped, own).await);
    findings
}

/// What to do on a machine without keys and data, where these hosts belong.
fn never_run(file: &TopologyFile, here: &[HostId]) -> Finding {
    if here.is_empty() {
        let hint =
            "if it is to run a host, correct the address (`ip address` shows its own); else copy the *.pub files here";
        return bad("keys", format!("no address in {} is of this machine, and it has no keys", file.shown()), hint);
    }
    let hint = format!("`{}` makes its keys, and starts it", file.start_command(here));
    bad("keys", format!("{} has never run here", file.topology.cluster), hint)
}

/// Whether a folder belongs to whoever asks.
fn is_mine(folder: &Path) -> bool {
    fs::metadata(folder).is_ok_and(|found| found.uid() == rustix::process::geteuid().as_raw())
}

/// Every process must have a public key here, which fits the private one, and nobody else may read that.
fn check_keys(file: &TopologyFile, is_here: impl Fn(HostId) -> bool) -> Vec<Finding> {
    let mut findings = Vec::new();
    let known = file.known_processes().unwrap_or_default();
    for process in file.topology.processes() {
        let public = file.certs().join(format!("{}.pub", process.id));
        findings.extend(check_public_key(&public, process, &known, &is_here));
        let private = file.private_key(process.id);
        let known = known.iter().find(|row| row.id == process.id).and_then(ProcessRow::public_key);
        let found = Identity::load(&private);
        let (own, known_at) = (private.display(), public.display());
        if found.as_ref().is_ok_and(|own| known.is_some_and(|known| known != own.public_key())) {
            let hint = match is_here(process.host) {
                true => format!("restore it, or delete {known_at} on every machine and start {} again", process.id),
                false => format!("{} runs on another machine: `rm {own}`", process.host),
            };
            findings.push(bad("keys", format!("{own} does not fit {known_at}"), hint));
        }
        if matches!(found, Err(IdentityError::Content { .. })) {
            let hint =
                format!("restore it, or delete it and {known_at} on every machine, and start {} again", process.id);
            findings.push(bad("keys", format!("{own} is damaged"), hint));
        }
        let has_run = known.is_some() && is_here(process.host) && file.place(process.host).folder().exists();
        if has_run && matches!(found, Err(IdentityError::Missing { .. })) {
            let hint = format!("restore it, or delete {known_at} on every machine and start {} again", process.id);
            findings.push(bad("keys", format!("{own} is missing"), hint));
        }
        // Whoever does not run the processes cannot read it, and need not.
        if matches!(found, Err(IdentityError::File { .. })) && is_mine(&file.certs()) {
            let (certs, folder) = (file.certs(), private.parent().unwrap_or(&private));
            let hint = format!("`chown -R --reference={} {}`", certs.display(), folder.display());
            findings.push(bad("keys", format!("{own} cannot be read"), hint));
        }
        if fs::metadata(&private).is_ok_and(|found| found.permissions().mode() & 0o077 != 0) {
            let path = private.display();
            findings.push(bad("keys", format!("others may read {path}"), format!("`chmod 600 {path}`")));
        }
    }
    // Root would not notice, and has perhaps run `chmod` on all that is in `certs`.
    let private = file.certs().join("private");
    if fs::metadata(&private).is_ok_and(|found| found.mode() & 0o700 != 0o700) {
        let path = private.display();
        findings.push(bad("keys", format!("the processes cannot use {path}"), format!("`chmod 700 {path}`")));
    }
    if findings.is_empty() { vec![good("keys", "all are here, and the private ones are private")] } else { findings }
}

/// The file must be there, hold a key, and be readable for the processes.
fn check_public_key(
    public: &Path,
    process: &ProcessSpec,
    known: &[ProcessRow],
    is_here: impl Fn(HostId) -> bool,
) -> Option<Finding> {
    let (is_known, is_here) = (known.iter().any(|row| row.id == process.id), is_here(process.host));
    let folder = public.parent().and_then(|folder| fs::metadata(folder).ok());
    let can_read = |key: &Metadata| {
        let is_of =
            |folder: &Metadata| folder.uid() == key.uid() || (folder.gid() == key.gid() && key.mode() & 0o040 != 0);
        key.mode() & 0o004 != 0 || folder.as_ref().is_some_and(is_of)
    };
    let (path, ProcessSpec { id, host, .. }) = (public.display(), process);
    let (message, hint) = match File::open(public).and_then(|file| file.metadata()) {
        // Root copied it and can read it, but the processes run as another user.
        Ok(found) if !can_read(&found) => (format!("the processes cannot read {path}"), format!("`chmod 644 {path}`")),
        Ok(_) if is_known => return None,
        Ok(_) if is_here => {
            (format!("{path} holds no key of {id}"), format!("delete it, and start {id} again, which writes it"))
        }
        Ok(_) => (format!("{path} holds no key of {id}"), format!("copy it again from the machine of {host}")),
        Err(error) if error.kind() != ErrorKind::NotFound => (
            format!("cannot read {path}: {error}"),
            "let people read it and its folder, but not `private` in that".to_owned(),
        ),
        Err(_) if is_here => (format!("{path} is missing"), format!("start {id} again, which writes it")),
        Err(_) => (
            format!("{path} is missing"),
            format!("copy it from the machine of {host}, where the first start makes it"),
        ),
    };
    Some(bad("keys", message, hint))
}

fn check_buffers() -> Finding {
    let setting = fs::read_to_string("/proc/sys/net/core/rmem_max").unwrap_or_default();
    match setting.trim().parse::<usize>() {
        // The kernel grants twice what it is asked for.
        Ok(max) if max.saturating_mul(2) < limits::SOCKET_BUFFER_BYTES => {
            let hint = format!(
                "`sysctl -w net.core.rmem_max={}`, also in a file of /etc/sysctl.d, then `gaggle restart`",
                limits::SOCKET_BUFFER_BYTES
            );
            bad("buffers", format!("the system allows {max} bytes for UDP, and packets may be lost under load"), hint)
        }
        Ok(_) | Err(_) => good("buffers", "the system allows enough for UDP"),
    }
}

fn check_ports(file: &TopologyFile, host: &HostSpec, found: std::io::Result<Option<Occupied>>) -> Finding {
    let (check, name) = ("ports", host.id);
    if let Some(ProcessSpec { id, addr, .. }) = host.processes.iter().find(|process| is_elsewhere(process)) {
        let hint = format!("`ip address` shows what it has; else correct {}", file.shown());
        return bad(check, format!("{addr} of {id} is not an address of this machine"), hint);
    }
    match found {
        Ok(Some(Occupied::Running(running))) if running.len() < host.processes.len() => {
            let missing = host.processes.iter().filter(|one| running.iter().all(|(id, _)| *id != one.id));
            let missing: Vec<String> = missing.map(|process| process.id.to_string()).collect();
            let hint = "the log says why: `journalctl -u 'gaggle@*'`, or what `gaggle up` prints";
            bad(check, format!("{name} runs without {}", missing.join(" and ")), hint)
        }
        Ok(Some(Occupied::Running(_))) => good(check, format!("all processes of {name} run")),
        Ok(Some(Occupied::InUse(id, addr))) => {
            bad(check, format!("another program uses {addr}, the address of {id}"), "`ss -ltunp` shows which")
        }
        Ok(None | Some(Occupied::Elsewhere(..))) => {
            bad(check, format!("no process of {name} runs"), format!("`{}`", file.start_command(&[name])))
        }
        Err(error) => bad(check, format!("cannot see what runs: {error}"), "run it as the user of the processes"),
    }
}

/// The processes of a host that a signal has stopped, with their pids. Their ports stay open.
fn frozen(file: &TopologyFile, host: &HostSpec) -> BTreeMap<ProcessId, u32> {
    let nodes = LocalNode::all(&file.topology, &file.base()).unwrap_or_default();
    let nodes = nodes.iter().filter(|node| host.processes.iter().any(|process| process.id == node.id));
    nodes.filter_map(|node| Some((node.id, node.stopped()?))).collect()
}

fn check_frozen(host: &HostSpec, frozen: &BTreeMap<ProcessId, u32>) -> Option<Finding> {
    let (ids, pids): (Vec<_>, Vec<_>) = frozen.iter().map(|(id, pid)| (id.to_string(), pid.to_string())).unzip();
    let message = format!("a signal has stopped {} of {}", ids.join(", "), host.id);
    (!frozen.is_empty()).then(|| bad("ports", message, format!("`kill -CONT {}`", pids.join(" "))))
}

/// A process goes on if it cannot serve browsers and apps, so its door is tried.
fn check_doors(host: &HostSpec, frozen: &BTreeMap<ProcessId, u32>) -> Vec<Finding> {
    let awake = host.processes.iter().filter(|process| !frozen.contains_key(&process.id));
    let doors = awake.filter_map(|process| Some((process.id, process.http?)));
    let check = |(id, addr)| match TcpStream::connect_timeout(&addr, ANSWER_WAIT) {
        Ok(_) => good("web", format!("{id} takes browsers and apps at {addr}")),
        Err(error) => {
            let hint = format!("its log says why: `journalctl -u gaggle@{id}`, or what `gaggle up` prints");
            bad("web", format!("{id} does not take browsers and apps at {addr} ({error})"), hint)
        }
    };
    doors.map(check).collect()
}

/// A damaged row is noticed only when somebody reads it.
fn check_rows(file: &TopologyFile, host: HostId) -> Option<Finding> {
    match check_data(&file.place(host)) {
        Ok(None) => None,
        Ok(Some(count)) => Some(good("data", format!("all {count} rows of {host} are whole"))),
        Err(error) => Some(bad("data", format!("{host}: {error}"), "then run `gaggle doctor` again")),
    }
}

/// Whoever ran a command as root may have left files that the processes cannot use. `right` belongs to who runs them.
fn check_owner(right: &Path, key: &Path, folder: &Path) -> Option<Finding> {
    let owner = |path: &Path| fs::metadata(path).ok().map(|found| found.uid());
    let user = owner(right)?;
    let inner = [folder.join("run"), folder.join("store")];
    let files = inner.iter().filter_map(|inner| fs::read_dir(inner).ok()).flatten().flatten().map(|file| file.path());
    let data = folder.parent().unwrap_or(folder);
    if !folder.exists() && owner(data).is_some_and(|owner| owner != user) {
        let message = format!("{} is missing, and only others may make it", folder.display());
        return Some(bad("data", message, format!("`install -d -o {user} {}`", folder.display())));
    }
    let mut all = [key, folder].map(Path::to_owned).into_iter().chain(inner.iter().cloned()).chain(files);
    let other = all.find(|path| owner(path).is_some_and(|owner| owner != user))?;
    let message = format!("{} belongs to another user than {}", other.display(), right.display());
    let whole = if other == key { key.parent().unwrap_or(key) } else { folder };
    Some(bad("data", message, format!("`chown -R --reference={} {}`", right.display(), whole.display())))
}

fn check_disk(folder: &Path) -> [Finding; 2] {
    let (check, shown) = ("disk", folder.display());
    let space = match disk_bytes(folder) {
        Ok((free, size)) => {
            let message = format!("{} MiB are free for {shown}", free >> 20);
            let is_low = free < limits::disk_low_bytes(size);
            if is_low { bad(check, message, "free some space: `df -h`") } else { good(check, message) }
        }
        Err(error) => bad(check, format!("{shown}: {error}"), "correct `data` in the topology file"),
    };
    let speed = match sync_time(folder) {
        Ok(took) => {
            let message = format!("a write to {shown} takes {:.1} ms", took.as_secs_f64() * 1e3);
            // A commit waits for two.
            let is_slow = took * 2 > limits::COMMIT_SLOW;
            if is_slow { bad(check, message, "`iostat -x 1` shows how busy the disk is") } else { good(check, message) }
        }
        Err(error) => {
            let is = |kind| error.kind() == kind;
            let hint = if is(ErrorKind::StorageFull) {
                "free some space: `df -h`, or, if there is some, remove files: `df -i`"
            } else if is(ErrorKind::PermissionDenied) {
                "run it as the user of the processes"
            } else {
                "`dmesg` says whether the disk fails"
            };
            bad(check, format!("cannot write to {shown}: {error}"), hint)
        }
    };
    [space, speed]
}

/// The median time until a small write is on the disk.
fn sync_time(folder: &Path) -> std::io::Result<Duration> {
    let path = folder.join(format!("doctor-{}", std::process::id()));
    let measure = |mut file: File| {
        let write = |_| {
            let begun = Instant::now();
            file.write_all(&[0; 4_096])?;
            file.sync_data()?;
            Ok(begun.elapsed())
        };
        (0..WRITES).map(write).collect::<std::io::Result<Vec<_>>>()
    };
    let times = File::create_new(&path).and_then(measure);
    let _ = fs::remove_file(&path);
    let mut times = times?;
    times.sort_unstable();
    Ok(times[WRITES / 2])
}

/// Asks every process, each by itself, and one of them how the cluster is. Of hosts that are known to be stopped, none can answer.
///
/// `own` are the keys of this machine's processes. The others must know them, so the processes are asked with these in turn.
async fn check_cluster(file: &TopologyFile, stopped: &[HostId], own: Vec<Identity>) -> Vec<Finding> {
    let servers = match ClientOptions::from_topology(&file.path) {
        Ok(options) => options.servers().to_vec(),
        Err(error) => return vec![bad("network", error.to_string(), "copy the public keys of all processes here")],
    };
    let mut asked = JoinSet::new();
    let may_run =
        |server: &ServerAddr| file.topology.process(server.id).is_some_and(|process| !stopped.contains(&process.host));
    for (place, server) in servers.into_iter().filter(may_run).enumerate() {
        let key = own.get(place % own.len().max(1)).cloned();
        asked.spawn(async move { (server, ask(server, key).await) });
    }
    let (mut findings, mut status, mut strange) = (Vec::new(), None, BTreeSet::new());
    let mut failed = BTreeMap::<_, BTreeSet<String>>::new();
    while let Some(answer) = asked.join_next().await {
        match answer {
            Ok((ServerAddr { id, .. }, Ok(mut found))) => {
                found.alarms.extend(file.difference(&found));
                if !own.is_empty() && is_for_strangers(&found) {
                    strange.extend(file.topology.process(id).map(|process| process.host));
                }
                status = Some(found);
            }
            Ok((ServerAddr { id, addr, .. }, Err(error))) => {
                let host = file.topology.process(id).map(|process| process.host);
                let has_other_key = matches!(error, ClientError::Identity { .. });
                failed.entry((host, has_other_key)).or_default().insert(format!("{id} at {addr}"));
            }
            Err(_) => {}
        }
    }
    findings.extend(failed.into_iter().map(|((_, has_other_key), processes)| {
        let processes = Vec::from_iter(processes).join(", ");
        if has_other_key {
            let message = format!("another key answers than the one that is here for {processes}");
            return bad("keys", message, "copy the present *.pub of that machine here, or correct the address in the topology file");
        }
        let hint = "start what does not run, correct the address in the topology file, open the UDP port, or let packets of 1,280 \
                    bytes pass (`ip link` shows the MTU)";
        bad("network", format!("no answer from {processes}"), hint)
    }));
    findings.extend(strange.into_iter().map(|host| {
        let message = format!("{host} does not know the present keys of this machine, and refuses its processes");
        bad("keys", message, format!("copy the *.pub files of this machine's processes to that of {host}"))
    }));
    findings.sort_by(|one, other| one.message.cmp(&other.message));
    if findings.is_empty() && status.is_some() {
        let who = if stopped.is_empty() { "every process with a known key answers" } else { "the other hosts answer" };
        findings.push(good("network", who));
    }
    if let Some(status) = &mut status {
        // It has been said why.
        status.alarms.retain(|alarm| !stopped.iter().any(|host| alarm.starts_with(&format!("{host} is down"))));
    }
    findings.extend(status.iter().flat_map(check_status));
    findings
}

async fn ask(server: ServerAddr, key: Option<Identity>) -> Result<ClusterStatus, ClientError> {
    let options = ClientOptions::new([server]).timeout(ANSWER_WAIT);
    Client::connect(key.into_iter().fold(options, ClientOptions::identity)).await?.status().await
}

/// Only who has the key of a process is told where the processes are.
fn is_for_strangers(status: &ClusterStatus) -> bool {
    status.hosts.iter().flat_map(|host| &host.processes).all(|process| process.addr.is_none())
}

#[expect(clippy::disallowed_methods, reason = "the clock of this machine is what is checked")]
fn check_status(status: &ClusterStatus) -> Vec<Finding> {
    let up = || status.hosts.iter().filter(|host| host.up);
    let reports = || up().filter_map(|host| host.report.as_ref());
    let newest = reports().map(|report| report.at.wall().0).max();
    // A host that has just come back has not said yet what it runs.
    let is_present =
        |report: &&HostReport| newest < Some(report.at.wall().0.saturating_add(micros(limits::REPORT_MEMORY)));
    let mut findings = Vec::new();
    let ours = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    if let Some(newest) = newest {
        let off = ours.abs_diff(Duration::from_micros(newest));
        // The cluster's time never goes back, so it is wrong for as long as one host's clock was ahead. An alarm names that host, or says that it
        // takes days.
        let told = ["the clock", "new posts "];
        let is_told = status.alarms.iter().any(|alarm| told.iter().any(|begin| alarm.starts_with(begin)));
        if off <= CLOCK_OFF {
            findings.push(good("clock", "as the cluster's"));
        } else if !is_told {
            let message = format!("the cluster's time and this machine's clock differ by {} s", off.as_secs());
            let hint =
                "`timedatectl` on each machine shows whose clock is wrong; if none is, one was ahead, and this passes";
            findings.push(bad("clock", message, hint));
        }
    }
    // Of a process that does not run nobody knows.
    let runs = |host: &&HostStatus| host.processes.iter().all(|process| process.life == Life::Up);
    let versions = || up().filter(runs).filter_map(|host| host.report.as_ref()).filter(is_present).map(|one| one.wire);
    findings.push(if versions().min() == versions().max() {
        good("versions", "all hosts run compatible programs")
    } else {
        bad("versions", "some hosts run an older program", "upgrade them: docs/formats.md")
    });
    findings.extend(status.alarms.iter().map(|alarm| match alarm.split_once(": ") {
        Some((message, hint)) => bad("cluster", message, hint),
        None => bad("cluster", alarm, "`gaggle status` shows more"),
    }));
    findings
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cluster_of_one() -> (tempfile::TempDir, TopologyFile) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("t.toml");
        let text = "cluster = \"c\"\ncerts = \"certs\"\n[[host]]\nname = \"a\"\n[[host.process]]\nid = \"A1\"\nrole = \"worker\"\naddr = \"127.0.0.1:7001\"\n";
        fs::write(&path, text).unwrap();
        let file = TopologyFile::read(&path).unwrap();
        let own = Identity::load_or_make(&file.private_key("A1".parse().unwrap())).unwrap();
        fs::write(file.certs().join("A1.pub"), own.public_key().to_string()).unwrap();
        (folder, file)
    }

    #[test]
    fn a_key_that_does_not_fit_is_named() {
        let (_folder, file) = cluster_of_one();
        assert!(check_keys(&file, |_| true).iter().all(|finding| finding.hint.is_none()));
        fs::write(file.certs().join("A1.pub"), "00".repeat(32)).unwrap();
        for (is_here, advice) in [(true, "restore it"), (false, "a runs on another machine: `rm ")] {
            let found = check_keys(&file, |_| is_here);
            assert!(found.len() == 1 && found[0].hint.as_ref().unwrap().starts_with(advice), "{found:?}");
        }
        fs::write(file.private_key("A1".parse().unwrap()), "").unwrap();
        let found = check_keys(&file, |_| true);
        assert!(found.len() == 1 && found[0].message.ends_with("A1.key is damaged"), "{found:?}");
    }

    #[test]
    fn a_public_key_that_is_cut_short_is_named() {
        let (_folder, file) = cluster_of_one();
        fs::write(file.certs().join("A1.pub"), "").unwrap();
        let found = check_keys(&file, |_| true);
        assert!(found.len() == 1 && found[0].message.contains("A1.pub holds no key"), "{found:?}");
    }

    #[test]
    fn a_public_key_that_only_root_can_read_is_named() {
        let (_folder, file) = cluster_of_one();
        let path = file.certs().join("A1.pub");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).unwrap();
        assert!(check_keys(&file, |_| true).iter().all(|finding| finding.hint.is_none()));
        // Only root can give files away.
        if std::os::unix::fs::chown(file.certs(), Some(1), Some(1)).is_ok() {
            let found = check_keys(&file, |_| true);
            assert!(found.len() == 1 && found[0].message.starts_with("the processes cannot read"), "{found:?}");
        }
    }

    #[test]
    fn a_folder_of_keys_that_only_root_can_use_is_named() {
        let (_folder, file) = cluster_of_one();
        fs::set_permissions(file.certs().join("private"), fs::Permissions::from_mode(0o644)).unwrap();
        let found = check_keys(&file, |_| true);
        assert!(found.iter().any(|finding| finding.message.starts_with("the processes cannot use")), "{found:?}");
    }

    #[test]
    fn files_of_another_user_are_named() {
        let folder = tempfile::tempdir().unwrap();
        let (key, data) = (folder.path().join("A1.key"), folder.path().join("a"));
        fs::create_dir_all(data.join("run")).unwrap();
        fs::write(data.join("run/A1"), "").unwrap();
        fs::write(&key, "").unwrap();
        assert_eq!(check_owner(&key, &key, &data), None);
        // Only root can give files away.
        if std::os::unix::fs::chown(&key, Some(1), None).is_ok() {
            let found = check_owner(&key, &key, &data).unwrap();
            assert!(found.message.contains("belongs to another user") && found.hint.unwrap().starts_with("`chown -R"));
        }
    }

    #[test]
    fn a_disk_is_measured_and_left_as_it_was() {
        let folder = tempfile::tempdir().unwrap();
        let found = check_disk(folder.path());
        assert!(found.iter().all(|finding| finding.check == "disk") && found[1].message.starts_with("a write to"));
        assert_eq!(fs::read_dir(folder.path()).unwrap().count(), 0);
        let missing = check_disk(&folder.path().join("missing"));
        assert!(missing.iter().all(|finding| finding.hint.is_some()), "{missing:?}");
    }
}
