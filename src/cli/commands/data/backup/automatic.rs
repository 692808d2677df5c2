//! `backup now`, `list` and `check`: the automatic backups at `[backup] to`.

use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use super::place::{local_host_place, report_crashes, wait_for_writes};
use crate::arguments::typed_path;
use crate::context::{Context, TopologyFile};
use crate::display::escape::escape;
use crate::display::wrap::columns;
use crate::failure::Failure;
use crate::folder_owner::FolderOwner;
use crate::output::{Output, bytes_text, rfc3339};
use crate::runner::{cancellable, interruptible};
use crate::table::table_within;
use gaggle_base::id::HostId;
use gaggle_base::topology::BackupTarget;
use gaggle_node::machine::run_in_background;
use gaggle_node::runtime::hosts_here;
use gaggle_ops::backups::scheduler::{POSTPONED, become_child};
use gaggle_ops::backups::{
    self, Backup, BackupId, Coverage, Created, Destination, Identities, Job, Manifest, OnDamagedMedia, Source,
};
use gaggle_ops::hosts::restore::founder;

/// The pause between attempts to start while the host is being backed up.
const BUSY_PAUSE: Duration = Duration::from_millis(250);

/// Run the automatic backup now, on this machine
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle backup now")]
#[expect(clippy::struct_excessive_bools, reason = "they are flags")]
pub(super) struct Now {
    /// The host to read [default: the first on this machine]
    #[arg(long, value_name = "NAME")]
    host: Option<HostId>,
    /// Back up only if one is due, and the host runs. The scheduler passes this to its child process
    #[arg(long, hide = true)]
    scheduled: bool,
    /// Only compare the backups with the host's store, for the scheduler
    #[arg(long, hide = true)]
    compare: bool,
}

/// List the automatic backups
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gaggle backup list\n  gaggle backup list https://s3.example/backups --s3-credentials s3.env"
)]
pub(super) struct List {
    /// A folder or the URL of a bucket [default: backup.to]
    from: Option<String>,
    /// A file with the bucket's AWS variables [default: the environment]
    #[arg(long, value_name = "FILE")]
    s3_credentials: Option<PathBuf>,
}

/// Download and decrypt an automatic backup, to check that it can be restored
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle backup check --identity backup.key")]
pub(super) struct Check {
    /// A folder or the URL of a bucket [default: backup.to]
    from: Option<String>,
    #[command(flatten)]
    source: SourceOptions,
}

// The flags that choose and open a backup. A doc comment would replace the help of the commands that include them.
#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(crate) struct SourceOptions {
    /// The backup to read [default: the newest]
    #[arg(long, value_name = "ID")]
    backup: Option<BackupId>,
    /// The file with the age private key of an encrypted backup
    #[arg(long, value_name = "FILE")]
    identity: Option<PathBuf>,
    /// A file with the AWS variables of the backup's bucket [default: the environment]
    #[arg(long, value_name = "FILE")]
    s3_credentials: Option<PathBuf>,
    /// Continue without media files that are damaged in the backup
    #[arg(long)]
    skip_damaged_media: bool,
}

impl SourceOptions {
    /// Reads the key and the credentials.
    pub(crate) fn open(
        self,
        context: &Context,
        from: Option<&str>,
        cluster: Option<String>,
    ) -> Result<Source, Failure> {
        Ok(Source {
            destination: destination(context, from, self.s3_credentials)?,
            identities: self.identity.as_deref().map(Identities::read).transpose()?.unwrap_or_default(),
            cluster,
            id: self.backup,
            on_damaged_media: if self.skip_damaged_media { OnDamagedMedia::Skip } else { OnDamagedMedia::Fail },
        })
    }
}

/// The named destination, or the cluster's.
fn destination(context: &Context, from: Option<&str>, credentials: Option<PathBuf>) -> Result<Destination, Failure> {
    let Some(from) = from else {
        if credentials.is_some() {
            return Err(Failure::usage("--s3-credentials needs the bucket's URL"));
        }
        let file = context.topology()?;
        return Ok(Destination::open(&file.backup()?.to, &file.base())?);
    };
    // The text is not quoted, because it may contain a password.
    let target = BackupTarget::parse(&typed_path(from).to_string_lossy(), credentials).ok_or_else(|| {
        Failure::usage("expected a folder, https://HOST/BUCKET[/PREFIX] or s3://BUCKET[/PREFIX], without credentials")
    })?;
    if matches!(&target, BackupTarget::Folder(path) if path.is_file()) {
        return Err(Failure::usage(format!("{from} is a file, not a folder of automatic backups"))
            .hint("pass the value of backup.to; for a single file, see `gaggle backup restore --help`"));
    }
    Ok(Destination::open(&target, Path::new(""))?)
}

impl Now {
    pub(super) async fn run(self, context: &Context) -> Result<(), Failure> {
        if self.scheduled {
            become_child();
        }
        let file = context.topology()?;
        let output = context.output;
        file.backup()?;
        let host = self.host.or_else(|| hosts_here(&file.topology, &file.base()).first().copied());
        let place = local_host_place(&file, host)?;
        let coverage = interruptible(wait_for_writes(context, place.host)).await;
        let coverage = coverage.and_then(|coverage| Ok(coverage.check(place.host).map(|()| coverage)?));
        if self.scheduled && !coverage.as_ref().is_ok_and(|coverage| coverage.is_running) {
            return print_skipped(output, POSTPONED);
        }
        let coverage = coverage?;
        // The next backup removes the temporary files.
        report_crashes(context, &place, || {})?;
        cancellable(move |cancel| {
            // Not earlier: on a busy machine the request for the status would time out, and postpone the backup each time.
            run_in_background();
            let _owner = FolderOwner::assume(&place.folder().join("store"))?;
            self.back_up(output, &file, place.host, &coverage, cancel)
        })
        .await
    }

    fn back_up(
        &self,
        output: Output,
        file: &TopologyFile,
        host: HostId,
        coverage: &Coverage,
        cancel: &CancellationToken,
    ) -> Result<(), Failure> {
        if self.compare {
            let is_decided = backups::compare_series(file, host, founder(file)?, coverage)?;
            return print_skipped(output, if is_decided { "compared" } else { POSTPONED });
        }
        let job = loop {
            match Job::try_new(file, host, founder(file)?)? {
                Some(job) => break job,
                None if self.scheduled => return print_skipped(output, POSTPONED),
                None if cancel.is_cancelled() => return Err(Failure::interrupted()),
                None => output.progress("waiting for the backup that is running"),
            }
            std::thread::sleep(BUSY_PAUSE);
        };
        output.progress("");
        if self.scheduled && !job.is_due(coverage)? {
            return print_skipped(output, "not due");
        }
        let Created { backup, new_media_files, pruned } = job.run(coverage, cancel)?;
        let mut value = to_json(&backup);
        value["new_media_files"] = json!(new_media_files);
        value["pruned"] = json!(pruned);
        let text = format!(
            "saved and verified {}; {new_media_files} were new; deleted {pruned} old backups",
            to_text(&backup)
        );
        output.print(value, &text)
    }
}

fn print_skipped(output: Output, reason: &str) -> Result<(), Failure> {
    output.print(json!({"backup": reason}), reason)
}

impl List {
    pub(super) fn run(self, context: &Context) -> Result<(), Failure> {
        let destination = destination(context, self.from.as_deref(), self.s3_credentials)?;
        let all = backups::list(&destination)?;
        if all.is_empty() {
            context.output.notice("empty", &format!("{destination} has no backups"));
            return Ok(());
        }
        if context.output.is_json() {
            return all.iter().try_for_each(|backup| context.output.print(to_json(backup), ""));
        }
        for Backup { id, manifest, .. } in all.chunk_by(|one, next| one.series == next.series).filter_map(<[_]>::last) {
            if let Some(unknown) = manifest.as_ref().map(|one| &one.unknown).filter(|unknown| !unknown.is_empty()) {
                let others = escape(&Vec::from_iter(unknown.iter().cloned()).join(", "));
                context
                    .output
                    .notice("history", &format!("{id} is of another history than {others}, and lacks writes"));
            }
        }
        let row = |backup: &Backup| {
            let one = to_json(backup);
            let key = backup.manifest.as_ref().map_or(Some("(damaged)"), |one| one.encrypted_to.as_deref());
            json!({"id": one["id"], "cluster": escape(&backup.series), "data_bytes": one["bytes"],
                   "media_bytes": one["media_bytes"], "files": one["media_files"],
                   "missing": one["missing_media_files"], "key": key.map(escape)})
        };
        context.output.line(&table_within(
            all.iter().map(row).collect(),
            columns(),
            &["files", "missing", "media_bytes"],
        ))
    }
}

impl Check {
    pub(super) async fn run(self, context: &Context) -> Result<(), Failure> {
        let own = self.from.is_none().then(|| context.topology()).transpose()?;
        let source = self.source.open(context, self.from.as_deref(), own.map(|file| file.topology.cluster))?;
        let (backup, damaged) = cancellable(move |cancel| {
            run_in_background();
            let scratch = tempfile::Builder::new().permissions(PermissionsExt::from_mode(0o700)).tempdir();
            let scratch = scratch.map_err(|error| Failure::failed(error.to_string()).hint("check TMPDIR"))?;
            let fetched = source.fetch(scratch.path(), cancel)?;
            let damaged = fetched.media(cancel, &|_, _| Ok(()))?;
            Ok((fetched.backup, damaged))
        })
        .await?;
        let mut value = to_json(&backup);
        value["damaged_media_files"] = json!(damaged);
        context.output.print(value, &format!("checked {}; {damaged} are damaged", to_text(&backup)))
    }
}

fn to_json(Backup { series, id, manifest }: &Backup) -> Value {
    let manifest = manifest.as_ref();
    json!({
        "id": id.to_string(),
        "cluster": manifest.map(|one| &one.cluster),
        "series": series,
        "host": id.host.to_string(),
        "made": rfc3339(id.made()),
        "readable": manifest.is_some(),
        "encrypted_to": manifest.map(|one| &one.encrypted_to),
        "bytes": manifest.map(Manifest::bytes),
        "media_files": manifest.map(|one| one.media_files),
        "media_bytes": manifest.map(|one| one.media_bytes),
        "missing_media_files": manifest.map(|one| one.missing_media_files),
        "unreached_hosts": manifest.map(|one| &one.unreached_hosts),
        "other_history": manifest.map(|one| &one.unknown),
    })
}

fn to_text(Backup { id, manifest, .. }: &Backup) -> String {
    let manifest = manifest.clone().unwrap_or_default();
    let kind = if manifest.encrypted_to.is_some() { "encrypted" } else { "unencrypted" };
    let missing = match manifest.missing_media_files {
        0 => String::new(),
        count => format!(" (without {count} that no reachable host had)"),
    };
    format!(
        "the {kind} backup {id}: {} and {} media files{missing}",
        bytes_text(manifest.bytes()),
        manifest.media_files
    )
}
