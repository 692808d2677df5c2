//! Two sites that run in lockstep, with their partitions and domain blocks.

use std::collections::BTreeSet;
use std::time::Duration;

use tempfile::TempDir;
use tokio::sync::oneshot::{self, error::TryRecvError};

use super::host::{DOMAINS, Host, start_engines};
use super::network::Network;
use super::options::{Dice, Fault, Options, Trace};
use gaggle_base::time::Wall;
use gaggle_client::ClientError;
use gaggle_client::v2::federation_model::{
    DomainRule, FederationSite, RemoteAccount, SITE_KEY, SanctionState, ServerId, Severity,
};
use gaggle_client::v2::{Client, Collection, Operation, RecordKey, Value, key_of, reads};
use gaggle_testkit::memory::Clock;
use gaggle_web::federation::site::Site;

/// How long one request may take, in virtual time.
const PATIENCE_MS: usize = 60_000;
/// How long a site whose hosts are connected may take to apply a block, and to confirm that all of them know it.
const CONFIRMATION_MS: usize = 6_000;

pub(super) struct World {
    pub(super) options: Options,
    pub(super) dice: Dice,
    pub(super) trace: Trace,
    pub(super) network: Network,
    pub(super) hosts: Vec<Host>,
    /// Whether each site was ever partitioned.
    pub(super) was_split: [bool; 2],
    /// Whether either site has ever blocked the other.
    pub(super) had_block: bool,
    /// The host that all users of its site use, in place of a random one.
    pub(super) pinned: Option<usize>,
    /// The host of each site that is cut off.
    isolated: [Option<usize>; 2],
    /// The site that blocks the other.
    blocker: Option<usize>,
    /// When that began.
    blocked_ms: usize,
    clock: Clock,
    _folders: [TempDir; 2],
}

impl World {
    pub(super) fn new(seed: u64, options: Options) -> Self {
        let mut network = Network::new(Dice::new(!seed));
        let mut hosts = Vec::new();
        let clock = Clock::default();
        let date = Wall(jiff::Timestamp::now().as_microsecond().unsigned_abs());
        let _folders = [0, 1].map(|site| {
            let folder = TempDir::new().unwrap();
            let first = hosts.len();
            hosts.extend((1..=options.hosts[site]).map(|number| Host::new(site, number, network.connect())));
            start_engines(&mut hosts[first..], folder.path(), clock, date);
            folder
        });
        let dice = Dice::new(seed);
        let mut world = Self {
            options,
            dice,
            trace: Default::default(),
            network,
            hosts,
            was_split: Default::default(),
            had_block: Default::default(),
            pinned: None,
            isolated: Default::default(),
            blocker: Default::default(),
            blocked_ms: Default::default(),
            clock,
            _folders,
        };
        for stored in [0, 1].map(|site| world.store_identity(site)) {
            world.wait(stored);
        }
        world.hosts.iter().for_each(Host::start_gateway);
        while !world.hosts.iter().all(|host| host.gateway.state().is_some_and(|state| Site::of(&state).is_some())) {
            assert!(world.trace.now_ms < PATIENCE_MS, "a gateway does not start");
            world.pass(1);
        }
        world
    }

    /// Turns federation on, before a gateway can generate a key.
    fn store_identity(&self, site: usize) -> oneshot::Receiver<()> {
        let host = self.hosts.iter().find(|host| host.site == site).unwrap();
        let identity = FederationSite {
            url: format!("https://{}", DOMAINS[site]),
            key: super::replay::site_key(),
            handle_domain: None,
            takeover: None,
        };
        let options = host.client_options();
        host.spawn(async move {
            let client = Client::connect(options).await.unwrap().of_process();
            // A new cluster first raises its version.
            while client.put_record(SITE_KEY, &identity).await.is_err() {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
            client.write(Operation::set_own(Collection::Federating, Value::On)).await.unwrap();
        })
    }

    /// Lets virtual time pass.
    pub(super) fn pass(&mut self, span_ms: usize) {
        for _ in 0..span_ms.div_ceil(self.options.tick_ms) {
            self.trace.now_ms += self.options.tick_ms;
            for host in &self.hosts {
                host.step(self.trace.now_ms);
                self.network.step(&self.hosts, &mut self.trace);
            }
        }
    }

    /// Advances only the date. That ends the pauses between retries, without the heartbeats of so long a time.
    pub(super) fn skip(&mut self, span: Duration) {
        self.clock.advance(span);
        self.network.skipped_ms += usize::try_from(span.as_millis()).unwrap();
    }

    /// Runs the sites until a task has its result.
    pub(super) fn wait<T>(&mut self, mut result: oneshot::Receiver<T>) -> T {
        let deadline = self.trace.now_ms + PATIENCE_MS;
        loop {
            match result.try_recv() {
                Ok(value) => return value,
                Err(TryRecvError::Empty) if self.trace.now_ms < deadline => self.pass(1),
                Err(error) => panic!("a task has no result: {error}"),
            }
        }
    }

    pub(super) fn any_host(&mut self, site: usize) -> usize {
        let pinned = self.pinned.filter(|host| self.hosts[*host].site == site);
        pinned.unwrap_or_else(|| site * self.options.hosts[0] + self.dice.below(self.options.hosts[site]))
    }

    /// Runs a task with the operators' client of a host's gateway.
    pub(super) fn at<T: 'static>(
        &mut self,
        host: usize,
        task: impl AsyncFnOnce(Client) -> Result<T, ClientError> + 'static,
    ) -> T {
        let client = self.hosts[host].gateway.state().unwrap().client();
        let result = self.hosts[host].spawn(async move { task(client).await });
        self.wait(result).unwrap()
    }

    pub(super) fn start_faults(&mut self) {
        self.network.faults.clone_from(&self.options.faults);
        self.trace.note("FAULTS START");
    }

    /// Sometimes starts or ends a partition or a domain block.
    pub(super) fn change_faults(&mut self) {
        for site in 0..2 {
            let is_split = self.isolated[site].is_some();
            let may_split = self.options.faults.contains(&Fault::Partition) && self.options.hosts[site] > 1;
            if may_split && self.dice.one_in(if is_split { 16 } else { 6 }) {
                let host = self.any_host(site);
                self.isolate(site, (!is_split).then_some(host));
            }
        }
        if self.options.faults.contains(&Fault::Block) && self.dice.one_in(10) {
            self.toggle_block();
        }
        if self.dice.one_in(5) {
            self.skip(Duration::from_secs(2));
        }
    }

    pub(super) fn end_faults(&mut self) {
        self.network.faults.clear();
        for site in 0..2 {
            if self.isolated[site].is_some() {
                self.isolate(site, None);
            }
        }
        if self.blocker.is_some() {
            self.toggle_block();
        }
        self.trace.note("FAULTS END");
    }

    /// Presses *Retry* on each site that was partitioned, which would otherwise find the other side's queue within a minute.
    pub(super) fn retry_after_partition(&mut self) {
        for site in 0..2 {
            if self.was_split[site] {
                let host = self.any_host(site);
                let server = ServerId::of(&format!("https://{}", DOMAINS[1 - site]));
                self.at(host, async move |client| client.retry_deliveries(&[server]).await);
            }
        }
    }

    pub(super) fn isolate(&mut self, site: usize, isolated: Option<usize>) {
        self.isolated[site] = isolated;
        self.was_split[site] = true;
        self.trace.note(format!(
            "CUT OFF in {}: {}",
            DOMAINS[site],
            isolated.map_or("no host", |host| &self.hosts[host].name)
        ));
        for (index, host) in self.hosts.iter().enumerate().filter(|(_, host)| host.site == site) {
            let others = (0..self.hosts.len()).filter(|other| (Some(*other) == isolated) != (Some(index) == isolated));
            host.cut.send_replace(BTreeSet::from_iter(others.map(|other| self.hosts[other].addr())));
        }
    }

    fn toggle_block(&mut self) {
        let is_new = self.blocker.is_none();
        let site = self.blocker.unwrap_or_else(|| self.dice.below(2));
        self.blocker = is_new.then_some(site);
        self.had_block = true;
        let rule = DomainRule {
            domain: DOMAINS[1 - site].to_owned(),
            severity: Severity::Suspend,
            rejects_media: false,
            rejects_reports: false,
            public_comment: String::new(),
            private_comment: String::new(),
            is_obfuscated: None,
        };
        // A host that is cut off cannot remove a rule that it lacks, so one host makes all changes.
        let host = self.hosts.iter().rposition(|host| host.site == site).unwrap();
        let since = std::mem::replace(&mut self.blocked_ms, self.trace.now_ms);
        if !is_new && !self.was_split[site] && self.trace.now_ms > since + CONFIRMATION_MS {
            let accounts =
                self.at(host, async |client| client.read(reads::federation::remote_accounts(None)).await).items;
            let is_confirmed =
                |one: &RemoteAccount| one.suspension == SanctionState::ByDomain && one.unconfirmed.is_none();
            assert!(accounts.iter().all(is_confirmed), "the block is not confirmed: {accounts:?}");
        }
        self.trace.note(format!("DOMAIN BLOCK at {}: {is_new}", self.hosts[host].name));
        let value = if is_new { Value::of(&rule) } else { Value::Off };
        let federation = self.hosts[host].gateway.state().unwrap().federation.clone().unwrap();
        self.at(host, async move |client| {
            client.write(Operation::set(Collection::DomainRule, RecordKey::Id(key_of(&rule.domain)), value)).await?;
            federation.reload(&client).await
        });
    }
}
