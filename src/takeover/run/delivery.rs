//! Makes the cluster hold exactly the writes that a pass has planned.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::stream::{self, FuturesOrdered, StreamExt as _};

use super::planning::{FILES_IN_FLIGHT, Outlet};
use crate::cluster::{BATCH_REQUESTS_MAX, Cluster};
use crate::items::{File, OldId};
use crate::journal::{Journal, Name, Round};
use crate::media::{Found, Media};
use crate::queue::{Pending, Queue};
use crate::writer::plan::{Plan, Write};
use gaggle_base::time::{Hlc, Wall};
use gaggle_client::v2::FileRef;
use gaggle_ops::error::Error;
use gaggle_ops::media_folder::MediaFolder;

/// The pages that are on their way at once. The primary then commits one while its replicas commit another.
const PAGES_IN_FLIGHT: usize = 4;

/// What a row lacks in the cluster, or why it is not there.
pub(super) type Verdict = Result<Vec<String>, String>;

/// What a pass has changed in the cluster.
#[derive(Debug, Default, Clone, Copy)]
pub struct Changes {
    pub writes: u64,
    /// The writes of earlier passes that it has erased.
    pub erased: u64,
    pub files: u64,
    /// The rows that it has not planned, because their memos held.
    pub unchanged: u64,
}

pub(super) struct Delivery<'a> {
    pub(super) cluster: Cluster<'a>,
    pub(super) media: &'a Media,
    /// The hosts that take files.
    pub(super) hosts: MediaFolder,
    pub(super) journal: Journal,
    pub(super) queue: Queue,
    pub(super) changes: Changes,
    /// The paths of the files that cannot be read, unless an earlier pass has listed them.
    pub(super) missing: BTreeSet<String>,
    /// Whether a later pass is expected, which has a use for memos.
    pub(super) is_ahead: bool,
}

impl Outlet for Delivery<'_> {
    fn now(&self) -> Wall {
        self.cluster.client.cluster_time()
    }

    async fn files(&mut self, files: BTreeMap<&str, &File>) -> Result<BTreeMap<String, Found<FileRef>>, Error> {
        let mut found = BTreeMap::new();
        let mut new = Vec::new();
        for file in files.into_values() {
            match self.journal.file(&file.path)? {
                Some(copy) => {
                    let copy = FileRef { hash: copy.hash, bytes: copy.bytes, content_type: file.content_type.clone() };
                    found.insert(file.path.clone(), Ok(copy));
                }
                None => new.push(file),
            }
        }
        if new.is_empty() {
            return Ok(found);
        }

        let copy = async |file: &File| (file.path.clone(), copy(self.media, &self.hosts, file).await);
        let mut copies = stream::iter(new).map(copy).buffer_unordered(FILES_IN_FLIGHT);
        while let Some((path, copy)) = copies.next().await {
            let copy = copy?;
            if let Ok(copy) = &copy {
                self.journal.add_file(&path, copy)?;
                self.changes.files += 1;
            } else if !self.journal.was_missing(&path)? {
                self.missing.insert(path.clone());
            }
            found.insert(path, copy);
        }
        self.journal.save().map(|()| found)
    }

    async fn timestamps(&self, posts: &[&str]) -> Result<BTreeMap<OldId, Hlc>, Error> {
        self.cluster.timestamps(posts).await
    }

    fn take(&mut self, stage: u8, plan: Plan) -> Result<Option<Plan>, Error> {
        let pending = self.compare(plan)?;
        if !pending.missing.is_empty() {
            return self.queue.add(stage, &pending).map(|()| None);
        }
        self.remember(&pending.plan).map(|()| Some(pending.plan))
    }

    fn journal(&mut self) -> Option<&mut Journal> {
        Some(&mut self.journal)
    }
}

/// Stores a file in the cluster, without decoding it.
async fn copy(media: &Media, hosts: &MediaFolder, file: &File) -> Result<Found<FileRef>, Error> {
    let content = match media.file(&file.path).await? {
        Ok(opened) => hosts.store(opened).await?.map_err(|error| error.to_string()),
        Err(reason) => Err(reason),
    };
    Ok(content.map(|content| FileRef {
        hash: content.hash,
        bytes: content.bytes,
        content_type: file.content_type.clone(),
    }))
}

/// Judges a plan, given why each of its requests was rejected. Adds the writes that the cluster lacks to `rejected`.
fn judge(pending: &Pending, reasons: &mut impl Iterator<Item = Option<String>>, rejected: &mut Vec<Name>) -> Verdict {
    let mut narrowings = pending.plan.narrowings.clone();
    let mut omission = None;
    for write in pending.writes() {
        for (index, reason) in reasons.take(1 + write.edits.len()).enumerate() {
            let Some(reason) = reason else { continue };
            rejected.push(write.name());
            // Nobody may read an earlier version of a post as its last one.
            let is_earlier_edit = index > 0 && index < write.edits.len();
            if write.is_essential && !is_earlier_edit {
                omission.get_or_insert(reason);
            } else {
                narrowings.push(reason);
            }
        }
    }
    omission.map_or(Ok(narrowings), Err)
}

/// Plans that the cluster has received.
struct Sent {
    plans: Vec<Pending>,
    /// The number of their last write in the journal.
    last: usize,
    /// For each request, why it was rejected, if it was.
    reasons: Vec<Option<String>>,
}

impl<'a> Delivery<'a> {
    /// Finds the writes of a plan that the cluster lacks, and keeps the others.
    pub(super) fn compare(&mut self, mut plan: Plan) -> Result<Pending, Error> {
        let mut missing = Vec::new();
        for (index, write) in plan.writes.iter().enumerate() {
            match self.journal.keep(write)? {
                Some(number) => Plan::note_write(&mut plan.memo, Some(number)),
                None => missing.push(index),
            }
        }
        Ok(Pending { plan, missing })
    }

    /// Remembers a plan whose writes are all in the journal.
    fn remember(&self, plan: &Plan) -> Result<(), Error> {
        plan.memo.iter().filter(|_| self.is_ahead).try_for_each(|(key, memo)| self.journal.remember(key, memo))
    }

    /// Erases what a round has not kept, once it has planned all its rows.
    pub(super) async fn erase_stale(&mut self, round: Round) -> Result<(), Error> {
        self.journal.find_stale(round).await?;
        let mut stale = self.journal.stale(BATCH_REQUESTS_MAX)?;
        if !stale.is_empty() {
            self.cluster.hear_all_hosts().await?;
        }
        while !stale.is_empty() {
            self.erase(&stale).await?;
            self.journal.forget_stale(stale.len())?;
            self.changes.erased += stale.len() as u64;
            stale = self.journal.stale(BATCH_REQUESTS_MAX)?;
        }
        Ok(())
    }

    /// Sends what the cluster lacks of one plan.
    pub(super) async fn send(&mut self, pending: Pending, round: Round) -> Result<Verdict, Error> {
        let sent = self.begin(vec![pending], round)?.await?;
        Ok(self.settle(sent).await?.pop().map_or(Ok(Vec::new()), |(_, verdict)| verdict))
    }

    /// Sends the queued plans, and passes each to `done` with its stage and its verdict.
    pub(super) async fn send_queue(
        &mut self,
        round: Round,
        mut done: impl FnMut(u8, &Plan, Verdict) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let mut queue = std::mem::replace(&mut self.queue, Queue::new()?);
        let mut in_flight = FuturesOrdered::new();
        let mut stage = 0;
        let mut next = queue.page()?;
        loop {
            let has_room = in_flight.len() < PAGES_IN_FLIGHT;
            if let Some(page) = next.take_if(|page| in_flight.is_empty() || (has_room && page.may_overtake(stage))) {
                stage = page.stage;
                in_flight.push_back(self.begin(page.plans, round)?);
                next = queue.page()?;
            } else if let Some(sent) = in_flight.next().await {
                for (plan, verdict) in self.settle(sent?).await? {
                    done(stage, &plan, verdict)?;
                }
            } else {
                return self.journal.save();
            }
        }
    }

    /// Records plans in the journal. The future sends them.
    fn begin(
        &mut self,
        mut plans: Vec<Pending>,
        round: Round,
    ) -> Result<impl Future<Output = Result<Sent, Error>> + use<'a>, Error> {
        for pending in &mut plans {
            let mut memo = pending.plan.memo.take();
            for write in pending.writes() {
                Plan::note_write(&mut memo, self.journal.record(write, round)?);
            }
            pending.plan.memo = memo;
            self.remember(&pending.plan)?;
        }
        let last = self.journal.save_recorded()?;
        let cluster = self.cluster;
        Ok(async move {
            let requests = Vec::from_iter(plans.iter().flat_map(Pending::writes).flat_map(Write::requests));
            let reasons = cluster.import(&requests).await?;
            Ok(Sent { plans, last, reasons })
        })
    }

    /// Judges plans that were sent, after all earlier ones. Of a row that the cluster has rejected, nothing stays.
    async fn settle(&mut self, Sent { plans, last, reasons }: Sent) -> Result<Vec<(Plan, Verdict)>, Error> {
        self.changes.writes += reasons.len() as u64;
        let mut reasons = reasons.into_iter();
        let mut rejected = Vec::new();
        let mut remains = Vec::new();
        let mut verdicts = Vec::new();
        for pending in plans {
            let verdict = judge(&pending, &mut reasons, &mut rejected);
            if verdict.is_err() {
                remains.extend(pending.plan.writes.iter().map(Write::name));
            }
            verdicts.push((pending.plan, verdict));
        }

        self.journal.distrust(&rejected)?;
        self.erase(&remains).await?;
        self.journal.confirm(last);
        self.note_entries();
        Ok(verdicts)
    }

    async fn erase(&mut self, names: &[Name]) -> Result<(), Error> {
        if names.is_empty() {
            return Ok(());
        }
        // The source may get its earlier state back, and a pass after a crash must not rely on these writes then.
        self.journal.distrust(names)?;
        self.journal.save()?;
        self.cluster.erase(names).await?;
        self.note_entries();
        Ok(())
    }

    /// Notes in the journal which entries it relies on.
    fn note_entries(&mut self) {
        self.journal.state.entries.merge(&self.cluster.acknowledged.borrow());
    }
}
