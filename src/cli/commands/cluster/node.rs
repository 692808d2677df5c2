//! `node`.

use std::io::{IsTerminal, StderrLock, Write};
use std::net::SocketAddr;
use std::{env, io, thread};

use clap::Args;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::json;
use tracing::Metadata;
use tracing_subscriber::fmt::MakeWriter;

use crate::context::{Context, TopologyFile, TopologyFileExt as _};
use crate::failure::{Failure, Kind};
use crate::journal::{is_journal, priority};
use crate::options::LogOptions;
use crate::output::wants_colours;
use crate::runner::CliCommand;
use gaggle_base::id::ProcessId;
use gaggle_client::Handover;
use gaggle_node::runtime::{
    NodeOptions, RUNNING_GATEWAY, RunError, check_data, check_node, exit_on_crash, exit_on_crash_below, run_node_with,
    tell_removed,
};
use gaggle_ops::hosts::agent;
use gaggle_web::{self as web, GatewayOptions};

/// Open files that a process may need.
const FILES: u64 = 65_536;

/// Run one process of the topology in the foreground
#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  gaggle node W5 --topology topology/lenss.toml\n\nEnvironment:\n  GAGGLE_LOG_FORMAT  set to json to log one JSON object per line"
)]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub(crate) struct Node {
    /// The id of the process in the topology file
    id: ProcessId,
    /// Only check that the process could start with the current files and data
    #[arg(long)]
    check: bool,
    /// Only read all rows of the process's host. `doctor` and the scrub run this as a child process
    #[arg(long, hide = true)]
    verify: bool,
    #[command(flatten)]
    log: LogOptions,
}

impl CliCommand for Node {
    /// Blocks until the process has said goodbye.
    fn run(self, context: &Context) -> Result<(), Failure> {
        let file = context.topology()?;
        file.check_process(self.id).inspect_err(|_| tell_removed(self.id))?;
        let options = NodeOptions { topology: file.topology.clone(), base: file.base(), id: self.id };
        if let Some(process) = file.topology.process(self.id).filter(|_| self.check || self.verify) {
            let place = file.place(process.host);
            let output = context.output;
            let report = move |problem: String| {
                // The exit status reports it too.
                let _ = output.print(json!({"problem": problem}), &problem);
                Failure::failed(problem)
            };
            exit_on_crash(&place, move |problem| output.failure(&report(problem)))
                .map_err(|error| Failure::failed(error.to_string()))?;
            if self.verify {
                gaggle_node::machine::run_in_background();
                let rows = check_data(&place).map_err(|error| report(error.to_string()))?.unwrap_or(0);
                return output.print(json!({"rows": rows}), &format!("all {rows} rows are intact"));
            }
            check_node(&options).map_err(failure)?;
            let open = std::env::var(RUNNING_GATEWAY).ok().and_then(|addr| addr.parse().ok());
            let Some(((gateway, _), open)) = gateway_of(&file, self.id).zip(open) else { return Ok(()) };
            return web::check(&gateway, open).map_err(|error| Failure::failed(error.to_string()));
        }
        start_log(self.log.filter()?);
        report_store_crashes(context, &file)?;
        allow_connections();
        let gateway = file.topology.process(self.id).and_then(|process| process.http);
        Handover::get()
            .receive(gateway)
            .map_err(|error| Failure::failed(format!("cannot keep the restart lock: {error}")))?;
        start_gateway(&file, self.id, context.api)?;
        agent::start(&file, self.id)?;
        gaggle_ops::backups::scheduler::start(&file, self.id)?;
        run_node_with(options, file.settings, file.path).map_err(failure)
    }
}

/// Turns a crash in a store into an error. Before a host starts, the stores of hosts that the topology lacks are opened.
pub(crate) fn report_store_crashes(context: &Context, file: &TopologyFile) -> Result<(), Failure> {
    let data = file.base().join(&file.topology.data);
    let output = context.output;
    exit_on_crash_below(data, move |problem| output.failure(&Failure::failed(problem)))
        .map_err(|error| Failure::failed(error.to_string()))
}

fn failure(error: RunError) -> Failure {
    let kind = match error {
        RunError::UnknownProcess(_) => Kind::Usage,
        RunError::Identity(_) => Kind::Identity,
        RunError::Running { .. } | RunError::Start(_) | RunError::Failed(_) => Kind::Failed,
    };
    Failure::new(kind, error.to_string())
}

fn start_log(filter: String) {
    let log = tracing_subscriber::fmt().with_env_filter(filter).with_writer(Journal).with_target(false);
    // Starting a log fails only if there is one already.
    let _ = if env::var("GAGGLE_LOG_FORMAT").is_ok_and(|format| format.trim().eq_ignore_ascii_case("json")) {
        log.json().flatten_event(true).try_init()
    } else if is_journal() {
        log.compact().with_ansi(false).without_time().try_init()
    } else {
        log.compact().with_ansi(io::stderr().is_terminal() && wants_colours()).try_init()
    };
}

/// Standard error, with the priority of each line if the journal reads it.
struct Journal;

impl MakeWriter<'_> for Journal {
    type Writer = StderrLock<'static>;

    fn make_writer(&self) -> Self::Writer {
        io::stderr().lock()
    }

    fn make_writer_for(&self, line: &Metadata<'_>) -> Self::Writer {
        let mut journal = self.make_writer();
        // Without it, the line counts as information.
        let _ = journal.write_all(priority(*line.level()).as_bytes());
        journal
    }
}

/// The options and the address of a process's gateway, if the topology gives it one.
fn gateway_of(file: &TopologyFile, id: ProcessId) -> Option<(GatewayOptions, SocketAddr)> {
    let addr = file.topology.process(id)?.http?;
    Some((GatewayOptions { topology: file.topology.clone(), file: file.path.clone(), id }, addr))
}

/// Runs the gateway in its own thread, so that it never delays the process's.
fn start_gateway(file: &TopologyFile, id: ProcessId, api: web::Api) -> Result<(), Failure> {
    let Some((options, addr)) = gateway_of(file, id) else { return Ok(()) };
    let builder = thread::Builder::new().name("web".to_owned());
    let settings = file.settings.clone();
    let started = builder.spawn(move || {
        if let Err(error) = web::run_forever(&options, &settings, addr, api) {
            tracing::error!(%addr, %error, "the gateway has stopped");
        }
    });
    started.map(drop).map_err(|error| Failure::failed(format!("cannot start the gateway: {error}")))
}

/// Each connection needs an open file, and the usual limit is 1,024.
fn allow_connections() {
    let limit = getrlimit(Resource::Nofile);
    let wanted = limit.maximum.map_or(FILES, |maximum| maximum.min(FILES));
    if limit.current.is_some_and(|current| current < wanted)
        && let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: Some(wanted), ..limit })
    {
        tracing::warn!(%error, "cannot raise the open file limit: connections may be refused");
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::net::{TcpListener, TcpStream};
    use std::time::Duration;

    use data_encoding::BASE64;

    use super::*;
    use gaggle_ops::clock::now;

    #[test]
    fn a_gateway_starts_once_its_certificate_exists() {
        let folder = tempfile::tempdir().unwrap();
        let addr = TcpListener::bind("127.0.0.1:0").and_then(|free| free.local_addr()).unwrap();
        let path = folder.path().join("t.toml");
        let text = format!(
            "cluster = \"c\"\n[web]\nurl = \"https://c.example\"\ncert = \"c.pem\"\nkey = \"c.key\"\n[[host]]\nname = \"a\"\n[[host.process]]\nid = \"A1\"\nrole = \"worker\"\naddr = \"127.0.0.1:7001\"\nhttp = \"{addr}\"\n"
        );
        fs::write(&path, text).unwrap();
        let file = TopologyFile::read(&path).unwrap();
        let options = GatewayOptions { topology: file.topology.clone(), file: path, id: "A1".parse().unwrap() };
        let refused = web::run(&options, addr, Default::default).unwrap_err().to_string();
        assert!(refused.contains("c.pem") && refused.contains("c.key"), "{refused}");
        start_gateway(&file, options.id, Default::default).unwrap();

        let key = rcgen::KeyPair::generate().unwrap();
        let cert = rcgen::CertificateParams::new(vec!["c.example".to_owned()]).unwrap().self_signed(&key).unwrap();
        let pem = |kind, der: &[u8]| format!("-----BEGIN {kind}-----\n{}\n-----END {kind}-----\n", BASE64.encode(der));
        fs::write(folder.path().join("c.key"), pem("PRIVATE KEY", &key.serialize_der())).unwrap();
        fs::write(folder.path().join("c.pem"), pem("CERTIFICATE", cert.der())).unwrap();
        let begun = now();
        while TcpStream::connect(addr).is_err() {
            assert!(begun.elapsed() < Duration::from_secs(30), "the gateway does not listen");
            thread::sleep(Duration::from_millis(10));
        }
    }
}
