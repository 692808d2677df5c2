//! Three hosts with real tables, admission, replication and decisions, and with simulated disks, links and clocks.
//!
//! Each method is one atomic step, so a test can interleave the steps of uploads, posts and rounds of collection.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::error::Refusal;
use crate::files::plan::{self, Listed, Survey};
use crate::id::{Epoch, HostId, Origin, PublicKey, UserId, VersionVector};
use crate::limits;
use crate::service::admission::{AdmissionRules, OperationRequest, Source};
use crate::service::commit::{self, Write, WriteId, WriteOutcome, WriterMark};
use crate::service::log::read_log;
use crate::service::tables::Tables;
use crate::social::model::attachment::Attachment;
use crate::social::model::collection::Collection;
use crate::social::model::files::{FileHash, FileRef, MediaFiles, MediaId};
use crate::social::model::operation::Operation;
use crate::social::model::post::{NewPost, PostId};
use crate::social::model::query::Scope;
use crate::social::model::record::Value;
use crate::social::tables::records;
use crate::social::uploads;
use crate::time::{Wall, micros};
use crate::wire::files::Proposal;

pub(super) const HOSTS: usize = 3;
/// The size of every file.
pub(super) const BYTES: u64 = 100;
const KEY: PublicKey = PublicKey([1; 32]);

/// A deliberate defect, which the checks must notice.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mutant {
    /// Hosts that did not respond count as consenting.
    IgnoresSilentHosts,
    /// A host consents before it has passed the delete.
    IgnoresLag,
    /// A host consents although it has a live reference.
    IgnoresOwnReferences,
    /// A host consents although it knows other references than the proposer.
    IgnoresFingerprint,
    /// A file may be deleted as soon as it is stored.
    HasNoGrace,
    /// The age of a file is not checked again when it is deleted.
    SkipsRecheck,
    /// An upload is acknowledged with two copies after one.
    SkipsPush,
    /// A damaged file counts as present.
    TrustsDamagedFiles,
}

pub(super) struct Host {
    pub(super) rows: Tables,
    epoch: Epoch,
    pub(super) disk: BTreeMap<FileHash, Listed>,
    /// The round of collection that it runs, and the consents so far.
    pub(super) round: Option<(Proposal, BTreeMap<HostId, BTreeSet<FileHash>>)>,
}

/// An upload whose files are stored.
pub(super) struct Upload {
    pub(super) attachment: Attachment,
    pub(super) hash: FileHash,
    /// The hosts whose copies the acknowledgement counts, less those whose disks have failed since.
    pub(super) copies: BTreeSet<usize>,
}

pub(super) struct World {
    pub(super) hosts: Vec<Host>,
    pub(super) uploads: Vec<Upload>,
    /// The number of files that were collected.
    pub(super) collected: usize,
    now: Wall,
    requests: u32,
    mutant: Option<Mutant>,
}

pub(super) fn owner() -> UserId {
    UserId::of(&KEY)
}

fn name(host: usize) -> HostId {
    format!("h{host}").parse().unwrap()
}

pub(super) fn names() -> BTreeSet<HostId> {
    (0..HOSTS).map(name).collect()
}

impl Host {
    fn empty() -> Self {
        let mut rows = Tables::default();
        let mark = WriterMark { process: "P".parse().unwrap(), pid: 1, version: limits::VERSION_5 };
        let epoch = commit::take_epoch(&mut rows, &mark).epoch;
        Self { rows, epoch, disk: BTreeMap::new(), round: None }
    }

    pub(super) fn held(&self) -> VersionVector {
        commit::store_state(&self.rows).vector
    }

    pub(super) fn has(&self, hash: FileHash) -> bool {
        self.disk.get(&hash).is_some_and(|file| !file.is_damaged)
    }
}

impl World {
    /// A cluster in which all hosts know one account.
    pub(super) fn new(mutant: Option<Mutant>) -> Self {
        let hosts = (0..HOSTS).map(|_| Host::empty()).collect();
        let now = Wall(1_800_000_000_000_000);
        let mut world = Self { hosts, uploads: Vec::new(), collected: 0, now, requests: 0, mutant };
        (0..HOSTS).for_each(|host| world.begin(host, 1));
        world.request(0, Operation::register("ann".parse().unwrap())).unwrap();
        world.converge();
        world
    }

    fn begin(&mut self, host: usize, incarnation: u32) {
        let incarnation = incarnation * 16 + u32::try_from(host).unwrap();
        self.write(host, Write::SetOrigin(Origin { host: name(host), incarnation }));
        self.write(host, Write::RaiseVersion(limits::VERSION_5));
    }

    /// The clock of a host. They differ by seconds.
    pub(super) fn clock(&self, host: usize) -> Wall {
        Wall(self.now.0 + 2_000_000 * host as u64)
    }

    pub(super) fn wait(&mut self, time: Duration) {
        self.now.0 += micros(time);
    }

    pub(super) fn write(&mut self, host: usize, write: Write) -> WriteOutcome {
        self.wait(Duration::from_millis(1));
        let wall = self.clock(host);
        let Host { rows, epoch, .. } = &mut self.hosts[host];
        commit::commit(rows, *epoch, wall, &[(WriteId(0), write)]).unwrap().outcomes.pop().unwrap().1
    }

    /// Sends a request of the account. Returns the id that it has if it is a post.
    pub(super) fn request_from(&mut self, source: Source, host: usize, op: Operation) -> Result<PostId, Refusal> {
        self.requests += 1;
        let post = PostId { author: owner(), request: format!("r{}", self.requests).parse().unwrap() };
        let rules = AdmissionRules { source, ..AdmissionRules::default() };
        let request = OperationRequest { key: KEY, id: post.request.clone(), op, rules, scope: Scope::All };
        let WriteOutcome::Request(result) = self.write(host, Write::Operation(request)) else { panic!("no result") };
        result.map(|_| post)
    }

    /// Sends a request through a gateway.
    pub(super) fn request(&mut self, host: usize, op: Operation) -> Result<PostId, Refusal> {
        self.request_from(Source::Door, host, op)
    }

    /// Copies about so many bytes of the log, and at least one entry.
    pub(super) fn replicate(&mut self, from: usize, to: usize, bytes: usize) {
        let held = self.hosts[to].held();
        let after: Vec<_> = self.hosts[from].held().iter().map(|(origin, _)| (origin, held.get(origin))).collect();
        for batch in read_log(&self.hosts[from].rows, &after, bytes).batches {
            assert_eq!(self.write(to, Write::Batch(batch)), WriteOutcome::Done);
        }
    }

    /// Replicates until all hosts hold the same.
    pub(super) fn converge(&mut self) {
        while self.hosts.iter().any(|host| host.held() != self.hosts[0].held()) {
            (0..HOSTS).for_each(|from| self.replicate(from, (from + 1) % HOSTS, usize::MAX));
        }
    }

    fn install(&mut self, host: usize, hash: FileHash) {
        let file = Listed { bytes: BYTES, stored: self.clock(host), is_damaged: false };
        self.hosts[host].disk.insert(hash, file);
    }

    /// Stores a file on these hosts, and returns the number of the upload. Equal contents are one file.
    pub(super) fn store(&mut self, hosts: &[usize], content: u8) -> usize {
        let hash = FileHash([content; 32]);
        let stored = if self.mutant == Some(Mutant::SkipsPush) { &hosts[..1] } else { hosts };
        stored.iter().for_each(|host| self.install(*host, hash));
        let id = MediaId::new((self.uploads.len() as u128).to_be_bytes());
        let original = Some(FileRef { hash, bytes: BYTES, content_type: "image/png".into() });
        let attachment = Attachment::new(MediaFiles { id, original, preview: None });
        self.uploads.push(Upload { attachment, hash, copies: hosts.iter().copied().collect() });
        self.uploads.len() - 1
    }

    /// The write of an upload's record.
    pub(super) fn describe(&self, upload: usize) -> Operation {
        let attachment = &self.uploads[upload].attachment;
        Operation::set(Collection::Upload, attachment.files.id.key(), Value::of(attachment))
    }

    /// Whether a host has any write of an upload's record.
    pub(super) fn has_record(&self, host: usize, upload: usize) -> bool {
        let key = self.uploads[upload].attachment.files.id.key();
        records::last(&self.hosts[host].rows, owner(), Collection::Upload, &key).is_some()
    }

    /// The tombstone of an upload.
    pub(super) fn end(&self, upload: usize) -> Operation {
        Operation::set(Collection::Upload, self.uploads[upload].attachment.files.id.key(), Value::Off)
    }

    pub(super) fn post(&self, upload: usize) -> Operation {
        let attachments = Some(vec![self.uploads[upload].attachment.clone()]);
        Operation::Post(NewPost { attachments, ..NewPost::new("a picture".parse().unwrap()) })
    }

    pub(super) fn edit(&self, post: PostId, upload: usize) -> Operation {
        let Operation::Revision(mut revision) = Operation::edit(post, "another".parse().unwrap()) else { panic!() };
        revision.change.attachments = Some(vec![self.uploads[upload].attachment.clone()]);
        Operation::Revision(revision)
    }

    pub(super) fn avatar(&self, upload: usize) -> Operation {
        Operation::set_own(Collection::Avatar, Value::of(&self.uploads[upload].attachment))
    }

    /// Whether a host serves the URL of an upload.
    pub(super) fn serves(&self, host: usize, upload: usize) -> bool {
        let id = self.uploads[upload].attachment.files.id;
        uploads::served(&self.hosts[host].rows, owner(), id, self.clock(host)).is_some()
    }

    fn grace(&self) -> Duration {
        if self.mutant == Some(Mutant::HasNoGrace) { Duration::ZERO } else { limits::FILE_GRACE }
    }

    pub(super) fn survey(&self, host: usize) -> Survey {
        let (mut survey, now, mut disk) = (Survey::default(), self.clock(host), self.hosts[host].disk.clone());
        if self.mutant == Some(Mutant::TrustsDamagedFiles) {
            disk.values_mut().for_each(|file| file.is_damaged = false);
        }
        survey.add(&uploads::needed(&self.hosts[host].rows, &[], now), &disk, self.grace(), now);
        survey
    }

    /// Fetches what a host lacks from another.
    pub(super) fn repair(&mut self, host: usize, from: usize) {
        for (hash, _) in self.survey(host).missing {
            if self.hosts[from].has(hash) {
                self.install(host, hash);
            }
        }
    }

    /// Begins a round of collection.
    pub(super) fn propose(&mut self, host: usize) {
        let proposal = plan::propose(&self.hosts[host].rows, &names(), &self.survey(host).unused, self.clock(host));
        self.hosts[host].round = Some((proposal, BTreeMap::new()));
        self.ask(host, host);
    }

    /// Gets the response of another host to a host's proposal.
    pub(super) fn ask(&mut self, host: usize, other: usize) {
        let Some((mut proposal, _)) = self.hosts[host].round.clone() else { return };
        let (rows, now) = (&self.hosts[other].rows, self.clock(other));
        if self.mutant == Some(Mutant::IgnoresLag) {
            proposal.held = VersionVector::new();
        }
        if self.mutant == Some(Mutant::IgnoresFingerprint) {
            for (hash, known) in &mut proposal.files {
                *known = uploads::released(rows, *hash, now).unwrap_or(*known);
            }
        }
        let mut consent = plan::consent(rows, &names(), &proposal, now);
        if self.mutant == Some(Mutant::IgnoresOwnReferences) && self.hosts[other].held().covers(&proposal.held) {
            consent = proposal.files.iter().map(|(hash, _)| *hash).collect();
        }
        if let Some((_, consents)) = &mut self.hosts[host].round {
            consents.entry(name(other)).or_insert_with(|| consent.into_iter().collect());
        }
    }

    /// Ends a round, and deletes what was agreed.
    pub(super) fn finish(&mut self, host: usize) {
        let Some((proposal, consents)) = self.hosts[host].round.take() else { return };
        let asked =
            if self.mutant == Some(Mutant::IgnoresSilentHosts) { consents.keys().copied().collect() } else { names() };
        for hash in plan::collectable(&asked, &proposal, &consents) {
            let is_old =
                self.hosts[host].disk.get(&hash).is_some_and(|file| file.is_past(self.grace(), self.clock(host)));
            if is_old || self.mutant == Some(Mutant::SkipsRecheck) {
                self.hosts[host].disk.remove(&hash);
                self.collected += 1;
            }
        }
    }

    /// A whole round with all hosts.
    pub(super) fn collect(&mut self, host: usize) {
        self.propose(host);
        (0..HOSTS).for_each(|other| self.ask(host, other));
        self.finish(host);
    }

    /// Gives a host an empty disk.
    pub(super) fn lose_disk(&mut self, host: usize) {
        self.hosts[host] = Host::empty();
        self.begin(host, 2);
        self.forget_copies(host);
    }

    /// Damages all files of a host, as its scrub then finds.
    pub(super) fn damage(&mut self, host: usize) {
        self.hosts[host].disk.values_mut().for_each(|file| file.is_damaged = true);
        self.forget_copies(host);
    }

    fn forget_copies(&mut self, host: usize) {
        self.uploads.iter_mut().for_each(|upload| upload.copies.retain(|copy| *copy != host));
    }

    /// The guarantee: while any host serves an upload, every acknowledged copy of it exists.
    pub(super) fn check(&self) -> Result<(), String> {
        for (number, upload) in self.uploads.iter().enumerate() {
            if let Some(lacking) = upload.copies.iter().find(|host| !self.hosts[**host].has(upload.hash))
                && let Some(serving) = (0..HOSTS).find(|host| self.serves(*host, number))
            {
                return Err(format!("h{lacking} has lost its copy of upload {number}, which h{serving} serves"));
            }
        }
        Ok(())
    }
}
