//! `backup`: saves one host's data, and restores it, on the machine of that host.

mod automatic;
mod place;

use std::convert::Infallible;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::{Map, Value, json};
use tokio_util::sync::CancellationToken;

use crate::context::{Context, TopologyFileExt as _};
use crate::display::escape::escape;
use crate::failure::Failure;
use crate::output::{bytes_text, rfc3339, seconds_text};
use crate::runner::{CliCommand, cancellable, interruptible, on_one_thread};
pub(crate) use automatic::SourceOptions;
use gaggle_base::id::HostId;
use gaggle_base::topology::BucketConfig;
use gaggle_node::runtime::{BackupContents, create, remove_drafts, restore, verify};
use gaggle_node::runtime::{BackupError, BackupHead, BackupSummary, HostPlace};
use gaggle_ops::backups::{Succession, succession};
use gaggle_ops::error::Error;
use place::{host_place, local_host_place, report_crashes, wait_for_writes};

const HELP: &str = "After `gaggle config set backup.to FOLDER-OR-URL`, the cluster backs itself up daily. `now`, `list` and `check` are for those backups, and `gaggle init --restore` restores them.\n\n`create`, `verify` and `restore` work on a single file with the data of one host. It lacks the processes' keys, so back up the folder `certs/private` as well.\n\nExamples:\n  gaggle backup list\n  gaggle backup create lenss3.backup --host lenss3\n  gaggle backup verify lenss3.backup\n  gaggle backup restore lenss3.backup --host lenss3";

/// Create, list, verify or restore backups
#[derive(Debug, Args)]
#[command(after_help = HELP)]
pub(crate) struct Backup {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    Now(automatic::Now),
    List(automatic::List),
    Check(automatic::Check),
    /// Save a host's data to a new file; the host may be running
    #[command(after_help = "Example:\n  gaggle backup create lenss3.backup --host lenss3")]
    Create {
        /// The backup file to create
        file: PathBuf,
        /// The host; needed only if several hosts have their data on this machine
        #[arg(long, value_name = "NAME")]
        host: Option<HostId>,
        /// An earlier backup that you will delete afterwards: fail if the store may lack its writes, or those of a newer
        /// file with the same folder and extension; the new backup is then saved beside it, as NAME.suspect-1.EXTENSION
        #[arg(long, value_name = "FILE")]
        supersedes: Option<PathBuf>,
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

impl CliCommand for Backup {
    fn run(self, context: &Context) -> Result<(), Failure> {
        on_one_thread(backup(context, self.action))
    }
}

/// An interruption cancels the work, which then removes what it has written.
async fn backup(context: &Context, action: Action) -> Result<(), Failure> {
    let mut superseded = Vec::new();
    let (work, bucket) = match action {
        Action::Now(now) => return now.run(context).await,
        Action::List(list) => return list.run(context),
        Action::Check(check) => return check.run(context).await,
        Action::Create { file, host, supersedes } => {
            let topology = context.topology()?;
            let place = local_host_place(&topology, host)?;
            let coverage = interruptible(wait_for_writes(context, place.host)).await?;
            // Only warn about a lagging host: its data may be all that can be saved.
            if let Err(error) = coverage.check(place.host) {
                context.output.notice("behind", &format!("{}, so the backup lacks them", error.message));
            }
            let path = file.clone();
            report_crashes(context, &place, move || remove_drafts(&path))?;
            match supersedes.map(|old| succession(&place, &old, &coverage)).transpose()? {
                Some(Succession::Beside(reason, path)) => {
                    let saved = match save_as(context, place, topology.settings.bucket, &path).await {
                        Ok(()) => format!("the new backup is {}", path.display()),
                        Err(failure) => format!("the new backup has failed too: {}", failure.message),
                    };
                    return Err(Failure::failed(format!("{reason}; {saved}")).hint("see `gaggle status`"));
                }
                Some(Succession::Replace(paths)) => superseded = paths,
                None => {}
            }
            (Work::Create(place, file), topology.settings.bucket)
        }
        Action::Verify { file } => (Work::Verify(file), None),
        Action::Restore { file, host } => {
            let topology = context.topology()?;
            topology.check_user()?;
            (Work::Restore(host_place(&topology, host)?, file), topology.settings.bucket)
        }
    };
    let contents = run(context, work.clone(), bucket).await?;
    for path in superseded {
        if let Err(error) = std::fs::remove_file(&path) {
            context.output.notice("superseded", &format!("cannot delete {}: {error}", path.display()));
        }
    }
    let keeps_files = || context.topology().is_ok_and(|file| file.settings.bucket.is_some_and(|one| !one.may_delete));
    if matches!(work, Work::Restore(..)) && keeps_files() {
        let message = "the cluster now deletes nothing from its media bucket; once no other cluster uses that, run \
                       `gaggle config unset media.s3_delete`";
        context.output.notice("restore", message);
    }
    context.output.print(work.to_json(&contents), &work.to_text(&contents))
}

/// Creates a backup that replaces the file at `path`, if there is one.
async fn save_as(
    context: &Context,
    place: HostPlace,
    bucket: Option<BucketConfig>,
    path: &Path,
) -> Result<(), Failure> {
    let draft = path.with_file_name(format!(".gaggle-backup-{}", std::process::id()));
    run(context, Work::Create(place, draft.clone()), bucket).await?;
    std::fs::rename(draft, path).map_err(|error| Failure::failed(format!("{}: {error}", path.display())))
}

/// Does the work, and shows its progress.
async fn run(context: &Context, work: Work, bucket: Option<BucketConfig>) -> Result<BackupContents, Failure> {
    let working = cancellable(move |cancel| {
        // During a restore, the host serves nobody.
        if !matches!(work, Work::Restore(..)) {
            gaggle_node::machine::run_in_background();
        }
        Ok(work.perform(bucket.as_ref(), cancel).map_err(Error::from)?)
    });
    let contents = tokio::select! {
        contents = working => contents,
        never = show_progress(context) => match never {},
    };
    context.output.progress("");
    let contents = contents?;
    if contents.missing_files > 0 {
        let message = format!("the backup lacks {} media files, which no reachable host had", contents.missing_files);
        context.output.notice("missing-media", &message);
    }
    Ok(contents)
}

/// Shows the bytes that this process has written and read. The store is mapped, so only the backup counts as read.
async fn show_progress(context: &Context) -> Infallible {
    loop {
        tokio::time::sleep(Duration::from_secs(1)).await;
        let counters = std::fs::read_to_string("/proc/self/io").unwrap_or_default();
        let bytes =
            |name: &str| counters.lines().find_map(|line| line.strip_prefix(name)?.parse().ok()).map(bytes_text);
        if let Some((written, read)) = bytes("wchar: ").zip(bytes("rchar: ")) {
            context.output.progress(&format!("{written} written, {read} read and verified"));
        }
    }
}

/// An operation on a single backup file.
#[derive(Debug, Clone)]
enum Work {
    Create(HostPlace, PathBuf),
    Verify(PathBuf),
    Restore(HostPlace, PathBuf),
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
        let bytes = bytes_text(*bytes);
        let digest = head.digest.to_string();
        let BackupHead { host, entries, cluster, .. } = head;
        // The file is untrusted, so its text must not reach the terminal unescaped.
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
