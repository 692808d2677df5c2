//! A seeded search for leaks. Users act at random, and after each step all that each reader can get is compared with a model.
//!
//! `GAGGLE_AUDIENCE_SEEDS=0..500` runs other seeds than the first.

mod checks;
mod model;
mod routes;
mod steps;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::SeedableRng;
use serde_json::{Value, json};
use tokio::task::block_in_place;

use crate::site::{OPEN, Site};
use crate::visibility::{Lines, act, open_socket};
use gaggle_testkit::http::federation::{FEDERATING, id_of, user_at};
use gaggle_testkit::http::peer::{Peer, uri};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use model::{Model, Name, REMOTE, VISITOR};
use steps::Dice;

const SEEDS: Range<u64> = 0..1;
const STEPS: usize = 12;

const AUTHORS: [Name; 2] = ["ann", "bob"];
/// At first a member, a follower and a former follower of both authors.
const MEMBERS: [Name; 3] = ["mel", "fay", "fox"];
/// The account that imports an archive.
const HEIR: Name = "heir";
/// The account whose posts mark the end of a step in streams and inboxes.
const CLOCK: Name = "clock";

/// A site, and what the model says about it.
struct World {
    seed: u64,
    site: Site,
    routes: Vec<String>,
    apps: BTreeMap<Name, App>,
    sockets: BTreeMap<Name, Lines>,
    /// The servers of the remote accounts.
    servers: [Peer; 2],
    /// The id of each account in the API, and that in its URIs.
    ids: BTreeMap<Name, String>,
    keys: BTreeMap<Name, String>,

    model: Model,
    history: Vec<String>,
    /// The status of each post of the model.
    statuses: Vec<Value>,
    /// A word that only one version of a post has, with that post.
    words: Vec<(String, usize)>,
    /// The account and the post of each boost, by its id.
    boosts: BTreeMap<String, (Name, usize)>,
    /// The posts whose address is in the text of another.
    linked: BTreeSet<usize>,
    quoted: BTreeSet<usize>,
    /// The author, the key and the body of each request for a new post.
    sent: Vec<(Name, String, Value)>,

    /// The routes that reject a reader.
    closed: BTreeSet<(Name, String)>,
    /// What each reader could read at some time.
    known: BTreeSet<(Name, String)>,
    known_posts: BTreeSet<(Name, usize)>,
    known_boosts: BTreeSet<(Name, Name, usize)>,
}

impl World {
    fn new(seed: u64, site: Site, servers: [Peer; 2]) -> Self {
        let names = AUTHORS.into_iter().chain(MEMBERS).chain([HEIR, CLOCK]);
        let mut apps = BTreeMap::from_iter(names.map(|name| (name, user_at(site.gateway(), name))));
        let mut ids = BTreeMap::from_iter(apps.iter().map(|(name, app)| (*name, app.id.clone())));
        let key = |app: &App| text(&uri(app)).rsplit('~').next().unwrap().to_owned();
        let keys = apps.iter().map(|(name, app)| (*name, key(app))).collect();

        for (name, server) in REMOTE.into_iter().zip(&servers) {
            server.actor(name, json!({}));
            for followee in AUTHORS.into_iter().chain([CLOCK]) {
                server.act(name, "Follow", &uri(&apps[followee]));
                server.take("Accept");
            }
            ids.insert(name, id_of(&apps[CLOCK], &server.handle(name)));
        }
        let mut model = Model::default();
        for author in AUTHORS {
            for follower in AUTHORS.into_iter().chain(["fay", "fox"]).filter(|follower| *follower != author) {
                act(&apps[follower], &format!("accounts/{}/follow", ids[author]));
                model.follows.insert((follower, author));
            }
            act(&apps["fox"], &format!("accounts/{}/unfollow", ids[author]));
            model.follows.remove(&("fox", author));
            model.follows.extend(REMOTE.map(|name| (name, author)));
        }
        let list = apps["fay"].call("POST", "/api/v1/lists", "", &json!({"title": "authors"}));
        let members = json!({"account_ids": AUTHORS.map(|author| &ids[author])});
        apps["fay"].call("POST", &format!("/api/v1/lists/{}/accounts", text(&list["id"])), "", &members);

        apps.insert(VISITOR, site.anonymous());
        let streams = ["public", "public:local", "hashtag", "user", "direct"];
        let mut sockets = BTreeMap::from(MEMBERS.map(|name| (name, open_socket(&apps[name], &streams))));
        sockets.insert(VISITOR, open_socket(&apps[VISITOR], &streams[..3]));

        Self {
            seed,
            site,
            routes: routes::all(),
            apps,
            sockets,
            servers,
            ids,
            keys,
            model,
            history: Vec::new(),
            statuses: Vec::new(),
            words: Vec::new(),
            boosts: BTreeMap::new(),
            linked: BTreeSet::new(),
            quoted: BTreeSet::new(),
            sent: Vec::new(),
            closed: BTreeSet::new(),
            known: BTreeSet::new(),
            known_posts: BTreeSet::new(),
            known_boosts: BTreeSet::new(),
        }
    }

    fn run(mut self) {
        let mut dice = Dice(ChaCha8Rng::seed_from_u64(self.seed));
        for number in 0..STEPS {
            let before = self.history.len();
            let post = self.step(&mut dice, number);
            if self.history.len() > before {
                self.check(post.as_slice());
            }
        }
        assert!(!self.statuses.is_empty(), "the site has rejected every post of seed {}", self.seed);

        let originals = Vec::from_iter(0..self.statuses.len());
        self.move_archive(&mut dice);
        self.check(&originals);
        self.check_export();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nobody_reads_more_than_an_author_chose() {
    let chosen = std::env::var("GAGGLE_AUDIENCE_SEEDS").ok().map(|range| {
        let (first, end) = range.split_once("..").expect("a range such as 0..500");
        first.parse().unwrap()..end.parse().unwrap()
    });
    for seed in chosen.unwrap_or(SEEDS) {
        let site = Site::with(&format!("{OPEN}{FEDERATING}"));
        let servers = [Peer::start(site.gateway()).await, Peer::start(site.gateway()).await];
        block_in_place(|| World::new(seed, site, servers).run());
    }
}
