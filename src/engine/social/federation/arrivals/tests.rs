//! Seeded runs of the inbox: activities arrive repeatedly, in any order and at any host, during partitions (P5, P14).
//!
//! Afterwards the hosts must agree, and show what they would if each activity had arrived once and in order.
//! `GAGGLE_JOBS_SEEDS=N` runs more seeds.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{RngCore, SeedableRng};

use crate::service::Write;
use crate::service::read_log;
use crate::service::testing::club::{ANN, text};
use crate::service::testing::federation::{EVE, FAY, HOUR, NOW, Remote, current, site};
use crate::service::testing::host::{Host, user};
use crate::social::counts;
use crate::social::tables::records;
use gaggle_base::convert::to_usize;
use gaggle_base::time::Wall;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::federation::{Activity, Outgoing, Received, RemoteDraft, Toggle};
use gaggle_protocol::model::posts::poll::Poll;
use gaggle_protocol::model::posts::post::{NewPost, PostId};
use gaggle_protocol::model::record::{RecordKey, key_of};
use gaggle_protocol::model::requests::query::{Query, Timeline};
use gaggle_protocol::model::requests::response::QueryResponse;

const SEEDS: u64 = 8;
const HOSTS: usize = 3;
const HOURS: usize = 4;
const ACTORS: [Remote<'static>; 3] = [EVE, FAY, Remote("gus")];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mutant {
    /// The id of a post does not derive from its URI.
    FreshIds,
    /// The delete of an unknown post is ignored.
    EarlyDeleteIgnored,
    /// An undo does not name the activity that it undoes.
    UnrelatedUndo,
    /// A host that is cut off ignores an undo that has only a URI.
    BareUndoIgnored,
    /// The version of a post that arrives last wins.
    ArrivalOrder,
    /// An id that has arrived before always counts as a retry.
    KnownIdIgnored,
}

/// What Ann sees.
#[derive(Debug, Default, PartialEq, Eq)]
struct Seen {
    posts: Vec<String>,
    notifications: Vec<String>,
    likes: u32,
    boosts: u32,
    followers: u32,
    votes: u32,
}

struct World {
    random: ChaCha8Rng,
    mutant: Option<Mutant>,
    hosts: Vec<Host>,
    sides: [u64; HOSTS],
    /// Ann's poll.
    poll: PostId,
    /// What arrives in each hour.
    arrivals: [Vec<(Remote<'static>, Received)>; HOURS],
    expected: Seen,
}

impl World {
    fn new(seed: u64, mutant: Option<Mutant>) -> Self {
        let mut first = site();
        let poll = Some(Box::new(Poll { multiple: true, ..Poll::new(&["yes".into(), "no".into()], 86_400) }));
        let poll = first.publish(ANN, NewPost { poll, ..NewPost::new(text("well?")) });
        let mut hosts = Vec::from(["b", "c"].map(|name| current(name, Some(&first))));
        hosts.push(first);
        let random = ChaCha8Rng::seed_from_u64(seed);
        Self {
            random,
            mutant,
            hosts,
            sides: Default::default(),
            poll,
            arrivals: Default::default(),
            expected: Default::default(),
        }
    }

    fn roll(&mut self, below: u64) -> u64 {
        self.random.next_u64() % below
    }

    fn send(&mut self, actor: Remote<'static>, received: &Received) {
        self.send_in(0, actor, received);
    }

    /// Lets an activity arrive once or twice, at random places in the order of an hour.
    fn send_in(&mut self, hour: usize, actor: Remote<'static>, received: &Received) {
        let repeats = self.roll(2);
        self.send_repeated(hour, repeats, actor, received);
    }

    fn send_repeated(&mut self, hour: usize, repeats: u64, actor: Remote<'static>, received: &Received) {
        for _ in 0..=repeats {
            let place = to_usize(self.roll(self.arrivals[hour].len() as u64 + 1));
            self.arrivals[hour].insert(place, (actor, received.clone()));
        }
    }

    fn write_post(&mut self, actor: Remote<'static>, path: &str) {
        let edits = self.roll(3);
        let words = |version| format!("{} {path} {version}", actor.0);
        for version in 0..=edits {
            let mut draft = RemoteDraft { mentions: vec![user(ANN)], ..actor.note(path, &words(version)) };
            draft.post.updated = (version > 0).then_some(Wall(version));
            self.send(actor, &Received::Post(Box::new(draft)));
        }
        if self.roll(3) == 0 {
            return self.send(actor, &Received::Delete(actor.url(path)));
        }
        self.expected.posts.push(words(edits));
        self.expected.notifications.push(format!("Mention {}", actor.handle()));
    }

    /// Turns a toggle on and off. Gus uses one URI and takes an hour for each step. Returns 1 if it stays on.
    fn toggle(&mut self, actor: Remote<'static>, kind: &str, toggle: &Toggle) -> u32 {
        let has_one_uri = actor.0 == "gus";
        let stays_on = self.roll(2);
        let hours = if has_one_uri { 2 } else { 0 };
        let undone = self.roll(3 - stays_on * u64::from(has_one_uri));
        for round in 0..undone + stays_on {
            let uri = actor.url(&format!("{kind}{}", if has_one_uri { 0 } else { round }));
            let hour = to_usize(round) * hours;
            // A repeat that arrives after its undo counts as a new activity.
            let repeats = if round < undone { 0 } else { self.roll(2) };
            self.send_repeated(hour, repeats, actor, &Received::Toggle(uri.clone(), toggle.clone()));
            if round < undone {
                let is_named = self.roll(2) == 0;
                self.send_in(hour + hours / 2, actor, &Received::Undo(uri, is_named.then(|| toggle.clone())));
            }
        }
        self.expected.notifications.extend((stays_on == 1).then(|| format!("{kind} {}", actor.handle())));
        u32::from(stays_on == 1)
    }

    /// A follow that an older one has overtaken may end, but only if its server gets a `Reject`.
    fn expect_rejections(&mut self) {
        let rejects = self.hosts[0].outbox().into_iter().filter(|(_, outgoing)| outgoing.activity == Activity::Reject);
        for (_, Outgoing { to, .. }) in rejects {
            let actor = ACTORS.into_iter().find(|actor| to == [actor.id()]).unwrap();
            let notification = format!("Follow {}", actor.handle());
            let follows =
                records::is_on(&self.hosts[0].rows, actor.id(), Collection::Follow, &RecordKey::Account(user(ANN)));
            if let Some(at) = self.expected.notifications.iter().position(|one| *one == notification && !follows) {
                self.expected.notifications.remove(at);
                self.expected.followers -= 1;
            }
        }
    }

    fn plan(&mut self) {
        for actor in ACTORS {
            ["1", "2"].into_iter().for_each(|path| self.write_post(actor, path));
            self.expected.likes += self.toggle(actor, "Like", &Toggle::Like(self.poll.clone()));
            self.expected.boosts += self.toggle(actor, "Boost", &Toggle::Boost(self.poll.clone()));
            self.expected.followers += self.toggle(actor, "Follow", &Toggle::Follow(user(ANN)));
            for option in ["yes", "no"] {
                self.send(actor, &Received::Vote(actor.url(option), self.poll.clone(), option.into()));
                self.expected.votes += 1;
            }
        }
        self.expected.posts.sort();
        self.expected.notifications.sort();
    }

    /// Replicates within each side, until its hosts hold the same entries.
    fn replicate(&mut self) {
        let pairs = (0..HOSTS).flat_map(|to| (0..HOSTS).map(move |from| (to, from)));
        let pairs = Vec::from_iter(pairs.filter(|(to, from)| self.sides[*to] == self.sides[*from]));
        let vectors = |hosts: &[Host]| Vec::from_iter(hosts.iter().map(|host| host.store_state().vector));
        while let held = vectors(&self.hosts)
            && let Some(&(to, from)) = pairs.iter().find(|(to, from)| !held[*to].covers(&held[*from]))
        {
            let after = Vec::from_iter(held[from].iter().map(|(origin, _)| (origin, held[to].get(origin))));
            let batches = read_log(&self.hosts[from].rows, &after, usize::MAX).batches;
            self.hosts[to].commit(batches.into_iter().map(Write::Batch).collect());
            assert_ne!(self.hosts[to].store_state().vector, held[to], "replication is stuck");
        }
    }

    fn arrive(&mut self, number: u64, actor: Remote<'_>, mut received: Received) {
        if self.roll(8) == 0 {
            self.sides = [0, self.roll(2), self.roll(3)];
            self.replicate();
        }
        let at = to_usize(self.roll(HOSTS as u64));
        let skew = self.roll(5_000);
        // A host notices a partition only after a while.
        let has_noticed = self.roll(2) == 0;
        let host = &mut self.hosts[at];
        let is_split = self.sides != [0; HOSTS];
        host.wall = Wall(host.wall.0.max(NOW + number * 1_000 + skew));
        host.rules.is_cut_off = is_split && has_noticed;
        match (self.mutant, &mut received) {
            (Some(Mutant::FreshIds), Received::Post(draft)) => draft.post.key = key_of(number.to_be_bytes()),
            (Some(Mutant::ArrivalOrder), Received::Post(draft)) => draft.post.updated = Some(Wall(number)),
            (Some(Mutant::EarlyDeleteIgnored), Received::Delete(uri)) if host.lookup(uri).is_none() => return,
            (Some(Mutant::UnrelatedUndo), Received::Undo(uri, Some(_))) => uri.push('!'),
            (Some(Mutant::BareUndoIgnored), Received::Undo(_, None)) if is_split => return,
            (Some(Mutant::KnownIdIgnored), Received::Toggle(..)) if number * 1_000 > HOUR => return,
            (_, _) => {}
        }
        if host.lookup(&actor.url("actor")).is_none() {
            host.meet(actor);
        }
        host.receive(actor, received);
        self.replicate();
    }

    fn seen(&self, host: &Host) -> Seen {
        let mut posts = host.sees(ANN, Timeline::Remote);
        let mut notifications = Vec::from_iter(host.notifiers(ANN).iter().map(|(kind, by)| format!("{kind:?} {by}")));
        posts.sort();
        notifications.sort();
        let QueryResponse::Profiles { profiles, .. } = host.response(ANN, Query::Profile(None)) else { panic!() };
        let details = host.view(ANN, &self.poll).unwrap().details;
        let followers = profiles[0].followers;
        let votes = details.poll.as_ref().unwrap().votes;
        Seen { posts, notifications, likes: details.likes, boosts: details.boosts, followers, votes }
    }
}

fn simulate(seed: u64, mutant: Option<Mutant>) -> Result<(), String> {
    let mut world = World::new(seed, mutant);
    world.plan();
    for (hour, arrivals) in (0..).zip(std::mem::take(&mut world.arrivals)) {
        for (number, (actor, received)) in (hour * HOUR / 1_000 + 1..).zip(arrivals) {
            world.arrive(number, actor, received);
        }
    }
    world.sides = [0; HOSTS];
    world.replicate();
    world.expect_rejections();
    for host in &world.hosts {
        assert_eq!(host.store_state().digest, world.hosts[0].store_state().digest, "seed {seed}");
        assert_eq!(counts::verify(&host.rows), Some(Vec::new()), "seed {seed}");
        let seen = world.seen(host);
        if seen != world.expected {
            return Err(format!("{seen:?}, not {:?}", world.expected));
        }
    }
    Ok(())
}

#[test]
fn each_activity_has_one_effect_in_any_order_and_partition() {
    for seed in 0..std::env::var("GAGGLE_JOBS_SEEDS").map_or(SEEDS, |seeds| seeds.parse().unwrap()) {
        simulate(seed, None).unwrap_or_else(|reason| panic!("seed {seed}: {reason}"));
    }
}

#[test]
fn the_simulation_catches_its_mutants() {
    use Mutant::*;
    let mutants = [FreshIds, EarlyDeleteIgnored, UnrelatedUndo, BareUndoIgnored, ArrivalOrder, KnownIdIgnored];
    for mutant in mutants {
        let caught = (0..SEEDS).find(|seed| simulate(*seed, Some(mutant)).is_err());
        println!("{mutant:?}: seed {caught:?}");
        assert!(caught.is_some(), "{mutant:?} survives");
    }
}
