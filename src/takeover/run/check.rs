//! Plans a takeover without a cluster, and estimates the disk space that it needs.

use std::collections::BTreeMap;
use std::path::Path;

use futures_util::stream::{self, StreamExt as _, TryStreamExt as _};

use super::begin;
use super::planning::{FILES_IN_FLIGHT, Outlet, Planner};
use super::survey::MediaCheck;
use crate::items::{File, OldId};
use crate::journal::Journal;
use crate::media::{Found, Media};
use crate::report::{Report, Tally};
use crate::source::table::Source;
use crate::writer::plan::Plan;
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::v2::{FileHash, FileRef, tagged};
use gaggle_node::files::disk;
use gaggle_ops::Work;
use gaggle_ops::error::Error;
use gaggle_ops::reporter::Reporter;

/// What a write takes in a store with its indexes and its entry in the log: so many bytes, and a multiple of its own size.
/// Both are fitted to the benchmark of a takeover, and rounded up.
const STORE_BYTES_PER_WRITE: u64 = 400;
const STORE_BYTES_PER_BYTE: u64 = 3;
/// What a write takes in the command's journal and temporary files, in the same way.
const WORK_BYTES_PER_WRITE: u64 = 400;
const WORK_BYTES_PER_BYTE: u64 = 3;

/// What a takeover would do.
#[derive(Debug, Default)]
pub struct Estimate {
    pub tallies: Vec<Tally>,
    /// The settings that it would set, with their values.
    pub settings: Vec<(&'static str, String)>,
    pub writes: u64,
    pub files: u64,
    /// The bytes that each host needs for its store, and for the files.
    pub store_bytes: u64,
    pub media_bytes: u64,
    /// The bytes that the command needs while it runs.
    pub work_bytes: u64,
}

struct Estimator<'a> {
    media: &'a Media,
    check: MediaCheck,
    estimate: Estimate,
}

impl Outlet for Estimator<'_> {
    fn now(&self) -> Wall {
        disk::now()
    }

    async fn files(&mut self, files: BTreeMap<&str, &File>) -> Result<BTreeMap<String, Found<FileRef>>, Error> {
        let media = self.media;
        let measure = async |file: &File| Ok::<_, Error>((file.clone(), media.size(&file.path).await?));
        let sizes: Vec<_> =
            stream::iter(files.into_values()).map(measure).buffered(FILES_IN_FLIGHT).try_collect().await?;

        let mut found = BTreeMap::new();
        for (file, size) in sizes {
            self.check.note(&file.path, &size);
            self.estimate.files += u64::from(size.is_ok());
            self.estimate.media_bytes += size.as_ref().unwrap_or(&0);
            // No file is read, so the hash of its path stands in for that of its content.
            let hash = FileHash(*blake3::hash(file.path.as_bytes()).as_bytes());
            found.insert(file.path, size.map(|bytes| FileRef { hash, bytes, content_type: file.content_type }));
        }
        Ok(found)
    }

    async fn timestamps(&self, posts: &[&str]) -> Result<BTreeMap<OldId, Hlc>, Error> {
        Ok(posts.iter().map(|id| ((*id).to_owned(), Hlc::at(self.now()))).collect())
    }

    fn take(&mut self, _stage: u8, plan: Plan) -> Result<Option<Plan>, Error> {
        for request in plan.writes.iter().flat_map(|write| write.requests()) {
            let bytes = tagged::encode(request).len() as u64;
            self.estimate.writes += 1;
            self.estimate.store_bytes += STORE_BYTES_PER_WRITE + STORE_BYTES_PER_BYTE * bytes;
            self.estimate.work_bytes += WORK_BYTES_PER_WRITE + WORK_BYTES_PER_BYTE * bytes;
        }
        Ok(Some(plan))
    }

    fn journal(&mut self) -> Option<&mut Journal> {
        None
    }
}

/// Reads a source as a takeover would, and lists the exceptions in a file.
pub fn check<'a>(
    source: &'a Source,
    media: &'a Media,
    exceptions: &'a Path,
    reporter: &'a dyn Reporter,
) -> Work<'a, Estimate> {
    let estimate = async move {
        let writer = begin::writer(&source.site, disk::now());
        let mut planner = Planner::new(source, reporter, writer, Report::create(exceptions)?);
        let mut estimator = Estimator { media, check: MediaCheck::default(), estimate: Estimate::default() };
        planner.tables(&mut estimator, |_| true).await?;
        planner.report_rest().await?;
        estimator.check.finish()?;
        Ok(Estimate { tallies: planner.report.finish()?, settings: source.site.settings.clone(), ..estimator.estimate })
    };
    Box::pin(async move {
        let result = estimate.await;
        reporter.progress("");
        result
    })
}
