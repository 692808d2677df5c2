//! Three hosts with real tables, admission, replication and decisions, and with simulated disks, links, clocks and a bucket.
//!
//! Each method is one atomic step, so a test can interleave the steps of uploads, posts and rounds of collection.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::files::plan::{self, KnownFiles, Listed, Object, Survey};
use gaggle_base::error::Refusal;
use gaggle_base::id::{Epoch, HostId, Origin, PublicKey, UserId, VersionVector};
use gaggle_base::limits;
use gaggle_base::time::{Wall, micros};
use gaggle_engine::dispatch::admission::OperationRequest;
use gaggle_engine::replica::memory_tables::Tables;
use gaggle_engine::replica::meta::WriterMark;
use gaggle_engine::service;
use gaggle_engine::service::read_log;
use gaggle_engine::service::{Write, WriteId, WriteOutcome};
use gaggle_engine::social::context::{AdmissionRules, Source};
use gaggle_engine::social::posts::uploads;
use gaggle_engine::social::tables::records;
use gaggle_engine::wire::files::{Consent, Proposal};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::media::attachment::Attachment;
use gaggle_protocol::model::media::files::{FileHash, FileRef, MediaFiles, MediaId};
use gaggle_protocol::model::posts::post::{NewPost, PostId};
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::operation::Operation;

pub(super) const HOSTS: usize = 3;
pub(super) const ALL: [usize; HOSTS] = [0, 1, 2];
/// The bucket's number among the holders of copies, which are otherwise hosts.
pub(super) const BUCKET: usize = HOSTS;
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
    /// The hosts are asked only once.
    SkipsSecondRound,
    /// A file may be deleted as soon as it is stored.
    HasNoGrace,
    /// The age of a file is not checked again when it is deleted.
    SkipsRecheck,
    /// An upload is acknowledged with two copies after one.
    SkipsPush,
    /// A damaged file counts as present.
    TrustsDamagedFiles,
    /// A gateway changes an upload without reading its record, and so recreates one that a lost disk has taken.
    RecreatesUploads,
    /// Collection deletes all objects of a file, as it would if each file had one key.
    DeletesByHash,
    /// A copy leaves the disk if the bucket has any object of the file.
    MovesToAnyObject,
    /// Of two objects, the newer one is deleted.
    KeepsOldestObject,
    /// A file that no host knows counts as released.
    DeletesUnknownFiles,
    /// A host keeps no ledger.
    HasNoLedger,
}

pub(super) struct Host {
    pub(super) rows: Tables,
    epoch: Epoch,
    pub(super) disk: BTreeMap<FileHash, Listed>,
    ledger: KnownFiles,
    /// Whether its topology names the bucket.
    pub(super) has_bucket: bool,
    pub(super) round: Option<Round>,
    /// After the loss of its disk, what the other hosts held then.
    forgotten: Vec<VersionVector>,
}

/// The store of each host, with the ledger beside it.
pub(super) type Stores = [(Tables, KnownFiles); HOSTS];

/// A round of collection.
pub(super) struct Round {
    proposal: Proposal,
    /// The released files on the disk.
    files: Vec<FileHash>,
    /// The unused objects, as they were listed before.
    objects: BTreeMap<FileHash, Object>,
    consents: BTreeMap<HostId, Consent>,
    /// Whether the hosts are being asked for the second time.
    is_second: bool,
}

/// An upload whose files are stored.
pub(super) struct Upload {
    pub(super) attachment: Attachment,
    pub(super) hash: FileHash,
    /// The holders whose copies the acknowledgement counts, less those whose disks have failed since.
    pub(super) copies: BTreeSet<usize>,
}

pub(super) struct World {
    pub(super) hosts: Vec<Host>,
    pub(super) bucket: BTreeSet<Object>,
    pub(super) uploads: Vec<Upload>,
    /// The number of files that were collected.
    pub(super) collected: usize,
    /// The ledger of a lost disk. Its unfinished uploads stay in the bucket until an operator accepts the store.
    lost_ledger: KnownFiles,
    /// The steady clock, where that is behind the hosts' clocks.
    pub(super) measured: Wall,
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
        let mark = WriterMark { process: "P".parse().unwrap(), pid: 1, version: 6 };
        let epoch = service::take_epoch(&mut rows, &mark).epoch;
        Self {
            rows,
            epoch,
            disk: BTreeMap::new(),
            ledger: KnownFiles::default(),
            has_bucket: false,
            round: None,
            forgotten: Vec::new(),
        }
    }

    pub(super) fn held(&self) -> VersionVector {
        service::store_state(&self.rows).vector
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
        let mut world = Self {
            hosts,
            bucket: BTreeSet::new(),
            uploads: Vec::new(),
            collected: 0,
            lost_ledger: KnownFiles::default(),
            measured: Wall(u64::MAX),
            now,
            requests: 0,
            mutant,
        };
        (0..HOSTS).for_each(|host| world.begin(host, 1));
        world.request(0, Operation::register("ann".parse().unwrap())).unwrap();
        world.converge();
        world
    }

    fn begin(&mut self, host: usize, incarnation: u32) {
        let incarnation = incarnation * 16 + u32::try_from(host).unwrap();
        self.write(host, Write::SetOrigin(Origin { host: name(host), incarnation }));
        self.write(host, Write::RaiseVersion(6));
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
        service::commit(rows, *epoch, wall, &[(WriteId(0), write)]).unwrap().outcomes.pop().unwrap().1
    }

    /// Sends a request of the account. Returns the id that it has if it is a post.
    pub(super) fn request_from(&mut self, source: Source, host: usize, op: Operation) -> Result<PostId, Refusal> {
        self.send(KEY, source, host, op)
    }

    /// Sends a request of another account.
    pub(super) fn request_as(&mut self, key: PublicKey, host: usize, op: Operation) -> Result<PostId, Refusal> {
        self.send(key, Source::Gateway, host, op)
    }

    fn send(&mut self, key: PublicKey, source: Source, host: usize, op: Operation) -> Result<PostId, Refusal> {
        self.requests += 1;
        let post = PostId { author: UserId::of(&key), request: format!("r{}", self.requests).parse().unwrap() };
        let rules = AdmissionRules { source, ..AdmissionRules::default() };
        let request = OperationRequest::from_parts(key, post.request.clone(), op, rules);
        let WriteOutcome::Request(result) = self.write(host, Write::Operation(request)) else { panic!("no result") };
        result.map(|_| post)
    }

    /// Sends a request through a gateway.
    pub(super) fn request(&mut self, host: usize, op: Operation) -> Result<PostId, Refusal> {
        self.request_from(Source::Gateway, host, op)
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

    /// Where a host keeps new files.
    pub(super) fn holder(&self, host: usize) -> usize {
        if self.hosts[host].has_bucket { BUCKET } else { host }
    }

    /// Whether a host's disk or the bucket has a file.
    pub(super) fn holds(&self, holder: usize, hash: FileHash) -> bool {
        if holder == BUCKET { self.newest(hash).is_some() } else { self.hosts[holder].has(hash) }
    }

    fn newest(&self, hash: FileHash) -> Option<Object> {
        self.bucket.iter().rfind(|object| object.hash == hash).copied()
    }

    fn install(&mut self, host: usize, hash: FileHash) {
        let stored = self.clock(host);
        self.hosts[host].ledger.raise(KnownFiles::key(hash), stored);
        if self.hosts[host].has_bucket {
            self.bucket.insert(Object { hash, stored, bytes: BYTES });
        } else {
            self.hosts[host].disk.insert(hash, Listed { bytes: BYTES, stored, is_damaged: false });
        }
    }

    /// Stores a file through these hosts, of which the first is the gateway's, and returns the number of the upload. Equal
    /// contents are one file.
    pub(super) fn store(&mut self, hosts: &[usize], content: u8) -> usize {
        let hash = FileHash([content; 32]);
        let hosts = if self.hosts[hosts[0]].has_bucket { &hosts[..1] } else { hosts };
        let stored = if self.mutant == Some(Mutant::SkipsPush) { &hosts[..1] } else { hosts };
        stored.iter().for_each(|host| self.install(*host, hash));
        let copies = hosts.iter().map(|host| self.holder(*host)).collect();
        let id = MediaId::new((self.uploads.len() as u128).to_be_bytes());
        let original = Some(FileRef { hash, bytes: BYTES, content_type: "image/png".into() });
        let attachment = Attachment::new(MediaFiles { id, original, preview: None });
        self.uploads.push(Upload { attachment, hash, copies });
        self.uploads.len() - 1
    }

    /// The write of an upload's record.
    pub(super) fn describe(&self, upload: usize) -> Operation {
        let attachment = &self.uploads[upload].attachment;
        Operation::set(Collection::Upload, attachment.files.id.key(), Value::of(attachment))
    }

    /// Changes an upload as a gateway does, which first reads its record.
    pub(super) fn change(&mut self, host: usize, upload: usize) {
        let key = self.uploads[upload].attachment.files.id.key();
        let is_known = records::last(&self.hosts[host].rows, owner(), Collection::Upload, &key).is_some();
        if is_known || self.mutant == Some(Mutant::RecreatesUploads) {
            let _ = self.request(host, self.describe(upload));
        }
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

    fn ledger(&self, host: usize) -> KnownFiles {
        if self.mutant == Some(Mutant::HasNoLedger) { KnownFiles::default() } else { self.hosts[host].ledger.clone() }
    }

    fn new_survey(&self, host: usize) -> Survey {
        Survey { ledger: self.ledger(host), ..Survey::default() }
    }

    /// Updates a host's ledger after a survey, and returns the unused files that any host knows.
    fn released(&mut self, host: usize, survey: &mut Survey) -> Vec<FileHash> {
        survey.renewed.0.iter().for_each(|(key, until)| self.hosts[host].ledger.raise(*key, *until));
        let hashes = Vec::from_iter(survey.unknown.keys().copied());
        for other in ALL {
            survey.explain(&hashes, &self.ledger(other).with_tables(&self.hosts[other].rows, &hashes));
        }
        if self.mutant == Some(Mutant::DeletesUnknownFiles) { survey.unused.clone() } else { survey.released() }
    }

    pub(super) fn stores(&self) -> Stores {
        ALL.map(|host| (self.hosts[host].rows.clone(), self.hosts[host].ledger.clone()))
    }

    /// Restarts all hosts with other stores, beside the same files.
    pub(super) fn start_with(&mut self, stores: Stores) {
        for (host, (rows, ledger)) in self.hosts.iter_mut().zip(stores) {
            host.rows = rows;
            host.ledger = ledger;
            host.round = None;
        }
    }

    /// All copies of files, each with its holder and the time at which it was stored. Superseded objects are left out.
    pub(super) fn copies(&self) -> BTreeSet<(usize, FileHash, Wall)> {
        let on_disks = ALL.map(|host| self.hosts[host].disk.iter().map(move |(hash, file)| (host, *hash, file.stored)));
        let objects = self.bucket.iter().filter_map(|object| self.newest(object.hash));
        on_disks.into_iter().flatten().chain(objects.map(|object| (BUCKET, object.hash, object.stored))).collect()
    }

    pub(super) fn survey(&self, host: usize) -> Survey {
        let mut survey = self.new_survey(host);
        let now = self.clock(host);
        let mut disk = self.hosts[host].disk.clone();
        if self.mutant == Some(Mutant::TrustsDamagedFiles) {
            disk.values_mut().for_each(|file| file.is_damaged = false);
        }
        survey.add(&uploads::needed(&self.hosts[host].rows, &[], now), &disk, self.grace(), now);
        survey
    }

    /// The bucket as a host sees it; nothing if the host does not use it.
    fn survey_bucket(&self, host: usize) -> Survey {
        let mut survey = self.new_survey(host);
        let now = self.clock(host);
        if self.hosts[host].has_bucket {
            let needed = uploads::needed(&self.hosts[host].rows, &[], now);
            survey.add_objects(&needed, self.bucket.iter().copied().collect(), self.grace(), now);
        }
        survey
    }

    /// Repairs a host's disk or the bucket, with the help of another host.
    pub(super) fn repair(&mut self, host: usize, from: usize) {
        let survey = if self.hosts[host].has_bucket { self.survey_bucket(host) } else { self.survey(host) };
        for (hash, _) in survey.missing {
            if [host, from, self.holder(from)].into_iter().any(|holder| self.holds(holder, hash)) {
                self.install(host, hash);
            }
        }
    }

    /// `gaggle media move`, on a host that has the bucket.
    pub(super) fn move_to_bucket(&mut self, host: usize) {
        for (hash, file) in self.hosts[host].disk.clone().into_iter().filter(|(_, file)| !file.is_damaged) {
            let is_enough = |object: Object| object.replaces(&file) || self.mutant == Some(Mutant::MovesToAnyObject);
            if !self.newest(hash).is_some_and(is_enough) {
                self.install(host, hash);
            }
            self.hosts[host].disk.remove(&hash);
            for upload in self.uploads.iter_mut().filter(|upload| upload.hash == hash) {
                if upload.copies.remove(&host) {
                    upload.copies.insert(BUCKET);
                }
            }
        }
    }

    /// Deletes superseded objects, and begins a round of collection.
    pub(super) fn propose(&mut self, host: usize) {
        let mut disk = self.survey(host);
        let mut bucket = self.survey_bucket(host);
        let files = self.released(host, &mut disk);
        let in_bucket = self.released(host, &mut bucket);
        let Survey { superseded, unused_objects: mut objects, .. } = bucket;
        objects.retain(|hash, _| in_bucket.contains(hash));
        for older in superseded {
            let newer = self.newest(older.hash).filter(|_| self.mutant == Some(Mutant::KeepsOldestObject));
            self.bucket.remove(&newer.unwrap_or(older));
        }
        let unused = [&files[..], &in_bucket].concat();
        let proposal = plan::propose(&self.hosts[host].rows, &names(), &unused, self.clock(host));
        self.hosts[host].round = Some(Round { proposal, files, objects, consents: BTreeMap::new(), is_second: false });
        self.ask(host, host);
    }

    /// Gets the response of another host to a host's proposal.
    pub(super) fn ask(&mut self, host: usize, other: usize) {
        let Some(mut proposal) = self.hosts[host].round.as_ref().map(|round| round.proposal.clone()) else { return };
        let rows = &self.hosts[other].rows;
        let now = self.clock(other).min(self.measured);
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
            consent.files = proposal.files.iter().map(|(hash, _)| *hash).collect();
        }
        if let Some(Round { consents, .. }) = &mut self.hosts[host].round {
            consents.entry(name(other)).or_insert(consent);
        }
    }

    /// Ends a round, and returns the next one with what was agreed.
    fn tally(&mut self, host: usize) -> Option<Round> {
        let Round { proposal, files, objects, consents, .. } = self.hosts[host].round.take()?;
        let asked =
            if self.mutant == Some(Mutant::IgnoresSilentHosts) { consents.keys().copied().collect() } else { names() };
        let proposal = plan::agreed(&asked, proposal, &consents);
        Some(Round { proposal, files, objects, consents: BTreeMap::new(), is_second: true })
    }

    fn needs_second_round(&self, host: usize) -> bool {
        self.mutant != Some(Mutant::SkipsSecondRound)
            && self.hosts[host].round.as_ref().is_some_and(|round| !round.is_second)
    }

    /// Begins the second round, or ends it.
    pub(super) fn advance(&mut self, host: usize) {
        if self.needs_second_round(host) { self.confirm(host, &[host]) } else { self.finish(host) }
    }

    /// Begins the second round, unless it has begun, and asks these hosts.
    pub(super) fn confirm(&mut self, host: usize, asked: &[usize]) {
        if self.needs_second_round(host) {
            self.hosts[host].round = self.tally(host);
        }
        asked.iter().for_each(|other| self.ask(host, *other));
    }

    /// Ends the second round, and deletes what was agreed.
    pub(super) fn finish(&mut self, host: usize) {
        assert!(!self.needs_second_round(host));
        let Some(Round { proposal, files, objects, .. }) = self.tally(host) else { return };
        for (hash, _) in proposal.files {
            if let Some(object) = objects.get(&hash) {
                let is_by_hash = self.mutant == Some(Mutant::DeletesByHash);
                self.bucket.retain(|other| if is_by_hash { other.hash != hash } else { other != object });
                self.collected += 1;
            }
            let is_old =
                self.hosts[host].disk.get(&hash).is_some_and(|file| file.is_past(self.grace(), self.clock(host)));
            if files.contains(&hash) && (is_old || self.mutant == Some(Mutant::SkipsRecheck)) {
                self.hosts[host].disk.remove(&hash);
                self.collected += 1;
            }
        }
    }

    /// Both rounds with all hosts.
    pub(super) fn collect(&mut self, host: usize) {
        self.propose(host);
        (0..HOSTS).for_each(|other| self.ask(host, other));
        self.confirm(host, &ALL);
        self.finish(host);
    }

    /// Gives a host an empty disk.
    pub(super) fn lose_disk(&mut self, host: usize) {
        let forgotten = (0..HOSTS).filter(|other| *other != host).map(|other| self.hosts[other].held()).collect();
        self.lost_ledger = self.hosts[host].ledger.clone();
        self.hosts[host] = Host { has_bucket: self.hosts[host].has_bucket, forgotten, ..Host::empty() };
        self.begin(host, 2);
        self.forget_copies(host);
    }

    /// Does what `gaggle store accept` would do about the strays of a lost disk.
    pub(super) fn accept_strays(&mut self) {
        self.lost_ledger.0.iter().for_each(|(key, until)| self.hosts[0].ledger.raise(*key, *until));
    }

    /// Damages all files of a host, as its scrub then finds.
    pub(super) fn damage(&mut self, host: usize) {
        self.hosts[host].disk.values_mut().for_each(|file| file.is_damaged = true);
        self.forget_copies(host);
    }

    fn forget_copies(&mut self, host: usize) {
        self.uploads.iter_mut().for_each(|upload| upload.copies.retain(|copy| *copy != host));
    }

    /// The guarantee: while any host serves an upload, every acknowledged copy of it exists. A host that is replaying the
    /// log onto a new disk does not count: it passes through posts whose delete it had confirmed.
    pub(super) fn check(&self) -> Result<(), String> {
        let counts = |host: &Host| host.forgotten.iter().all(|forgotten| host.held().covers(forgotten));
        for (number, upload) in self.uploads.iter().enumerate() {
            if let Some(lacking) = upload.copies.iter().find(|holder| !self.holds(**holder, upload.hash))
                && let Some(serving) = (0..HOSTS).find(|host| self.serves(*host, number) && counts(&self.hosts[*host]))
            {
                return Err(format!("holder {lacking} has lost its copy of upload {number}, which h{serving} serves"));
            }
        }
        Ok(())
    }
}
