//! `backup`: saves one host's data, and restores it, on the machine of that host.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::{Map, Value, json};
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::context::{Context, TopologyFile, TopologyFileExt as _};
use crate::escape::escape;
use crate::failure::{Failure, Kind};
use crate::output::{bytes_text, rfc3339, seconds_text};
use crate::runner::{Verb, on_one_thread};
use crate::session::{Credentials, Session};
use crate::tasks::interrupted;
use gaggle_base::id::HostId;
use gaggle_base::topology::BucketConfig;
use gaggle_node::runtime::{BackupContents, create, exit_on_crash, remove_drafts, restore, verify};
use gaggle_node::runtime::{BackupError, BackupHead, BackupSummary, Blame, HostPlace, hosts_here};
use gaggle_ops::export::check_has_all_data;

/// How long a running cluster may take to say how its hosts are.
const STATUS_WAIT: Duration = Duration::from_secs(3);

const HELP: &str = "A backup contains the data of one host. Create it on that host's machine; the host may be running. It contains no keys, so back up the folder `certs/private` as well.\n\nExamples:\n  gaggle backup create lenss3.backup --host lenss3\n  gaggle backup verify lenss3.backup\n  gaggle backup restore lenss3.backup --host lenss3";

/// Create, verify or restore a backup of a host
#[derive(Debug, Args)]
#[command(after_help = HELP)]
pub(crate) struct Backup {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Save a host's data to a new file; the host may be running
    #[command(after_help = "Example:\n  gaggle backup create lenss3.backup --host lenss3")]
    Create {
        /// The backup file to create
        file: PathBuf,
        /// The host; needed only if several hosts have their data on this machine
        #[arg(long, value_name = "NAME")]
        host: Option<HostId>,
    },
    /// Verify a backup's checksums, and show what it contains
    #[command(after_help = "Example:\n  gaggle backup verify lenss3.backup")]
    Verify {
        /// The backup file
        file: PathBuf,
    },
    /// Restore a host that is stopped and has no data
    #[command(after_help = "Example:\n  gaggle backup restore lenss3.backup --host lenss3")]
    Restore {
        /// The backup file
        file: PathBuf,
        /// The host to restore; it must be the one that was backed up
        #[arg(long, value_name = "NAME")]
        host: HostId,
    },
}

impl Verb for Backup {
    fn run(self, context: &Context) -> Result<(), Failure> {
        on_one_thread(backup(context, self.action))
    }
}

impl From<BackupError> for Failure {
    fn from(error: BackupError) -> Self {
        let kind = match error.blame {
            Blame::Request => Kind::Usage,
            Blame::Machine => Kind::Failed,
            Blame::Interrupted => Kind::Interrupted,
        };
        Self::new(kind, error.message).hint(error.hint)
    }
}

/// An interruption cancels the work, which then removes what it has written.
async fn backup(context: &Context, action: Action) -> Result<(), Failure> {
    let stop = interrupted();
    let (work, bucket) = match action {
        Action::Create { file, host } => {
            let topology = context.topology()?;
            let place = local_host_place(&topology, host)?;
            check_has_its_data(context, place.host).await?;
            let (output, path, folder) = (context.output, file.clone(), place.folder());
            let report = move |problem| {
                remove_drafts(&path);
                let failure = Failure::failed(format!("{}: {problem}", folder.display()));
                output.failure(&failure.hint("the store is damaged: back up another host"));
            };
            exit_on_crash(&place, report).map_err(|error| Failure::failed(error.to_string()))?;
            (Work::Create(place, file), topology.settings.bucket)
        }
        Action::Verify { file } => (Work::Verify(file), None),
        Action::Restore { file, host } => {
            let topology = context.topology()?;
            topology.check_user()?;
            (Work::Restore(host_place(&topology, host)?, file), topology.settings.bucket)
        }
    };
    let cancel = CancellationToken::new();
    let (ours, theirs) = (work.clone(), cancel.clone());
    let mut working = tokio::task::spawn_blocking(move || ours.perform(bucket.as_ref(), &theirs));
    let joined = tokio::select! {
        joined = &mut working => joined,
        () = stop => {
            cancel.cancel();
            working.await
        }
    };
    let contents = joined.map_err(|error| Failure::failed(format!("the backup was interrupted: {error}")))??;
    if contents.missing_files > 0 {
        let message = format!("the backup lacks {} media files, which no reachable host had", contents.missing_files);
        context.output.notice("missing-media", &message);
    }
    context.output.print(work.to_json(&contents), &work.to_text(&contents))
}

/// Refuses a host that has begun with an empty disk, and waits for its data: the file would be sound, and worthless. Its store
/// does not show that. If nobody answers, the host is taken to be stopped.
async fn check_has_its_data(context: &Context, host: HostId) -> Result<(), Failure> {
    let ask = async {
        let session = Session::open(context, &context.target()?, Credentials::None).await?;
        Ok::<_, Failure>(session.client().status().await?)
    };
    let Ok(Ok(status)) = timeout(STATUS_WAIT, ask).await else { return Ok(()) };
    Ok(check_has_all_data(&status, host)?)
}

/// What to do with which file.
#[derive(Debug, Clone)]
enum Work {
    Create(HostPlace, PathBuf),
    Verify(PathBuf),
    Restore(HostPlace, PathBuf),
}

fn host_place(file: &TopologyFile, host: HostId) -> Result<HostPlace, Failure> {
    file.check_host(host)?;
    Ok(file.place(host))
}

/// The named host, or the only one whose store is on this machine.
fn local_host_place(file: &TopologyFile, named: Option<HostId>) -> Result<HostPlace, Failure> {
    if let Some(host) = named {
        return host_place(file, host);
    }
    let here = hosts_here(&file.topology, &file.base());
    match here.as_slice() {
        [host] => host_place(file, *host),
        [] => {
            let data = file.base().join(&file.topology.data);
            Err(Failure::usage(format!("no host of {} has its store in {}", file.topology.cluster, data.display()))
                .hint("run this on the machine of a host, as the user that runs its processes, or specify the topology file with --topology FILE"))
        }
        [_, ..] => {
            let names = here.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            let hint = format!("choose one, for example --host {}", here[0]);
            Err(Failure::usage(format!("several hosts have their stores here: {names}")).hint(hint))
        }
    }
}

impl Work {
    fn perform(
        &self,
        bucket: Option<&BucketConfig>,
        cancel: &CancellationToken,
    ) -> Result<BackupContents, BackupError> {
        match self {
            Self::Create(place, file) => create(place, bucket, file, cancel),
            Self::Verify(file) => verify(file, file, cancel),
            Self::Restore(place, file) => restore(place, bucket, file, cancel),
        }
    }

    fn to_json(&self, contents: &BackupContents) -> Value {
        let BackupSummary { head, rows, bytes } = &contents.summary;
        let vector: Map<String, Value> =
            head.vector.iter().map(|(origin, seq)| (origin.to_string(), json!(seq.0))).collect();
        let (done, file) = match self {
            Self::Create(_, file) => ("created", file),
            Self::Verify(file) => ("verified", file),
            Self::Restore(_, file) => ("restored", file),
        };
        json!({"backup": done, "file": file.display().to_string(), "cluster": head.cluster,
               "host": head.host.to_string(), "made": rfc3339(head.made), "entries": head.entries, "vector": vector,
               "digest": head.digest.to_string(), "rows": rows, "bytes": bytes, "media_files": contents.files,
               "missing_media_files": contents.missing_files})
    }

    fn to_text(&self, contents: &BackupContents) -> String {
        let BackupSummary { head, rows, bytes } = &contents.summary;
        let made = seconds_text(head.made);
        let (bytes, digest) = (bytes_text(*bytes), head.digest.to_string());
        let BackupHead { host, entries, cluster, .. } = head;
        // Anybody may have written the file.
        let cluster = escape(cluster);
        let media = if contents.files > 0 { format!("{} media files, ", contents.files) } else { String::new() };
        let what = format!(
            "host {host} of {cluster} at {made}: {entries} entries, {rows} rows, {media}{bytes}, digest {digest:.12}"
        );
        match self {
            Self::Create(_, file) => format!("{}: saved {what}", escape(&file.to_string_lossy())),
            Self::Verify(file) => format!("{}: valid backup of {what}", escape(&file.to_string_lossy())),
            Self::Restore(..) => {
                format!(
                    "restored {what}\nstart {host} now: it will fetch newer entries from any host that still has data\n\
                     if no host does, repeat all suspensions, removals, revocations and deletions since {made}"
                )
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gaggle_base::topology::Topology;

    #[test]
    fn a_host_is_left_out_only_where_one_is_here() {
        let folder = tempfile::tempdir().unwrap();
        let mut text = "cluster = \"c\"\n".to_owned();
        for (host, port) in [("a", 7001), ("b", 7002)] {
            text += &format!(
                "[[host]]\nname = \"{host}\"\n[[host.process]]\nid = \"{host}1\"\nrole = \"worker\"\naddr = \"127.0.0.1:{port}\"\n"
            );
        }
        let topology = Topology::parse(&text, "t.toml").unwrap();
        let data = folder.path().join(&topology.data);
        let file = || TopologyFile {
            path: folder.path().join("t.toml"),
            topology: topology.clone(),
            settings: Default::default(),
        };
        let here = |named: Option<&str>| {
            let place = local_host_place(&file(), named.map(|host| host.parse().unwrap()));
            place.map(|place| place.host.to_string()).map_err(|failure| (failure.kind, failure.message))
        };
        let is_usage = |outcome: Result<String, (Kind, String)>, words: &str| {
            let (kind, message) = outcome.unwrap_err();
            assert!(kind == Kind::Usage && message.contains(words), "{message}");
        };
        is_usage(here(None), "no host of c");
        is_usage(here(Some("z")), "no host z");
        for host in ["a", "b"] {
            std::fs::create_dir_all(data.join(host).join("store")).unwrap();
            for file in ["data.mdb", "lock.mdb"] {
                std::fs::write(data.join(host).join("store").join(file), "").unwrap();
            }
            if host == "a" {
                assert_eq!(here(None), Ok("a".into()));
            }
        }
        is_usage(here(None), "several hosts have their stores here: a, b");
        assert_eq!(here(Some("b")), Ok("b".into()));
    }
}
