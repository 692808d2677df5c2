//! The process that keepalived starts to apply the [`Veto`]. It reads keepalived's state from a FIFO, and writes the veto
//! to a file that keepalived tracks. It needs nothing from the cluster, so it works while Gaggle is down.

use std::fs::{self, File, Permissions};
use std::io::{self, BufRead, BufReader, ErrorKind, Write};
use std::net::IpAddr;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use rustix::fs::{Mode, OFlags};

use super::link::Link;
use super::veto::{Rank, Role, TICK, Veto};
use gaggle_base::id::HostId;
use gaggle_node::veto::veto_file;

/// A veto is written again after this many ticks, so that the gateway can tell it from one that was left behind.
const REWRITE_TICKS: u64 = 20;

/// Guards the floating address on `host`'s machine until keepalived closes `fifo`. Needs root.
pub fn guard(host: HostId, interface: &str, floating: IpAddr, fifo: &Path) -> io::Result<()> {
    let fifo = File::from(rustix::fs::open(fifo, OFlags::RDONLY | OFlags::NONBLOCK, Mode::empty())?);
    let link = Link::open(interface, floating)?;
    let file = veto_file(host, floating);
    fs::write(&file, "0\n")?;
    fs::set_permissions(&file, Permissions::from_mode(0o644))?;
    // The veto races with keepalived, which has this priority too. A container may forbid it for both.
    let _ = rustix::process::setpriority_process(None, -20);
    watch(&link, BufReader::new(fifo), &file).and(fs::write(&file, "0\n"))
}

fn watch(link: &Link, mut fifo: impl BufRead, file: &Path) -> io::Result<()> {
    let mut veto = Veto::default();
    let mut role = Role::Standby;
    let mut priority = 0;
    for tick in 0..u64::MAX {
        loop {
            // keepalived writes whole lines.
            let mut line = String::new();
            match fifo.read_line(&mut line) {
                Ok(0) => return Ok(()),
                Ok(_) => (role, priority) = parse_state(&line).unwrap_or((role, priority)),
                Err(error) if error.kind() == ErrorKind::WouldBlock => break,
                Err(error) => return Err(error),
            }
        }
        let was_active = veto.is_active();
        if let Some(broadcast) = veto.tick(role, Rank { priority, mac: link.mac }, &link.receive()) {
            // This fails while the link is down, which keepalived handles.
            let _ = link.send(broadcast);
        }
        if veto.is_active() != was_active || (was_active && tick.is_multiple_of(REWRITE_TICKS)) {
            // Without truncation, because an empty file would read as no veto.
            let text = if veto.is_active() { b"1\n" } else { b"0\n" };
            File::options().write(true).open(file)?.write_all(text)?;
        }
        std::thread::sleep(TICK);
    }
    Ok(())
}

/// Parses a line such as `INSTANCE "gaggle" MASTER_PRIORITY 240`.
fn parse_state(line: &str) -> Option<(Role, u8)> {
    let (state, priority) = line.strip_prefix("INSTANCE \"gaggle\" ")?.trim_end().split_once(' ')?;
    Some((if state.starts_with("MASTER") { Role::Holder } else { Role::Standby }, priority.parse().ok()?))
}
