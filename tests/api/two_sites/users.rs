//! The users of both sites, who act through the API at any host.

use std::collections::BTreeSet;

use axum::http::Request;
use serde_json::{Value, json};

use super::host::DOMAINS;
use super::world::World;
use gaggle_base::id::UserId;
use gaggle_client::v2::federation_model::account_uri;
use gaggle_client::v2::remote::remote_id;
use gaggle_testkit::processes::app::text;
use gaggle_web::ids;
use gaggle_web::scopes::Scopes;
use gaggle_web::token::Token;

/// Users are on the sites in turn. The last two only read, so nobody blocks them.
const NAMES: [&str; 6] = ["ann", "bob", "amy", "ben", "reader_a", "reader_b"];
pub(super) const ACTIVE: usize = 4;

/// The active users of the other site.
pub(super) fn others(user: usize) -> [usize; 2] {
    [1 - user % 2, 3 - user % 2]
}

/// Each active user with each of the other site.
pub(super) fn pairs() -> impl Iterator<Item = (usize, usize)> {
    (0..ACTIVE).flat_map(|user| others(user).map(|other| (user, other)))
}

pub(super) struct User {
    pub(super) name: &'static str,
    pub(super) uri: String,
    /// Its id on each site.
    pub(super) ids: [UserId; 2],
    site: usize,
    token: Token,
}

impl User {
    pub(super) fn register(world: &mut World, site: usize, name: &'static str) -> Self {
        let token = Token::new(Scopes::of("read write"), "").unwrap();
        let key = token.key();
        let host = world.any_host(site);
        // The token is the account's first key, which saves hashing a password.
        world.at(host, async move |client| client.on_behalf_of(key).login(name).await.map(drop));
        let uri = account_uri(&format!("https://{}", DOMAINS[site]), UserId::of(&key));
        world.trace.names.push((uri.clone(), name.to_owned()));
        let ids = [0, 1].map(|at| if at == site { UserId::of(&key) } else { remote_id(&uri) });
        Self { name, uri, ids, site, token }
    }

    /// Sends `METHOD path`. Returns `None` for an error, because users also try what is not possible.
    pub(super) fn call(&self, world: &mut World, what: &str, line: &str, body: &Value) -> Option<Value> {
        let (method, path) = line.split_once(' ').unwrap();
        let host = world.any_host(self.site);
        let request = Request::builder()
            .method(method)
            .uri(format!("/api/{path}"))
            .header("authorization", format!("Bearer {}", self.token.text()))
            .header("content-type", "application/json")
            .body(if method == "GET" { Vec::new() } else { body.to_string().into_bytes() });
        if !what.is_empty() {
            world.trace.note(format!("{} at {}: {what}", self.name, world.hosts[host].name));
        }
        let response = world.hosts[host].request(request.unwrap());
        let response = world.wait(response);
        if !response.status().is_success() {
            world.trace.note(format!("  fails: {} {:?}", response.status().as_u16(), response.body()));
            return None;
        }
        serde_json::from_slice(response.body()).ok()
    }

    /// The id of an account or a status, which is fetched unless it is stored.
    fn resolve(&self, world: &mut World, kind: &str, uri: &str) -> Option<String> {
        let found = self.call(world, "", &format!("GET v2/search?resolve=true&type={kind}&q={uri}"), &Value::Null)?;
        found[kind][0]["id"].as_str().map(str::to_owned)
    }

    pub(super) fn find(&self, world: &mut World, post: &Post) -> Option<String> {
        if post.author % 2 == self.site { Some(post.id.clone()) } else { self.resolve(world, "statuses", &post.uri) }
    }

    pub(super) fn open(&self, world: &mut World, post: &Post) -> Option<Value> {
        let line = format!("GET v1/statuses/{}/context", self.find(world, post)?);
        self.call(world, &format!("open {}", post.uri), &line, &Value::Null)
    }

    pub(super) fn relate(&self, world: &mut World, verb: &str, other: &Self) -> Option<Value> {
        let resource = if matches!(verb, "authorize" | "reject") { "follow_requests" } else { "accounts" };
        let line = format!("POST v1/{resource}/{}/{verb}", ids::of_user(other.ids[self.site]));
        self.call(world, &format!("{verb} {}", other.name), &line, &json!({}))
    }

    fn lock(&self, world: &mut World, locked: &Value) -> Option<Value> {
        let line = "PATCH v1/accounts/update_credentials";
        self.call(world, &format!("lock: {locked}"), line, &json!({"locked": locked}))
    }

    /// Its relationships with two accounts.
    pub(super) fn relationships(&self, world: &mut World, with: [&Self; 2]) -> [Value; 2] {
        let ids = with.map(|other| ids::of_user(other.ids[self.site]));
        let line = format!("GET v1/accounts/relationships?id[]={}&id[]={}", ids[0], ids[1]);
        let all = self.call(world, "", &line, &Value::Null).unwrap_or_default();
        ids.map(|id| all.as_array().into_iter().flatten().find(|one| one["id"] == id).cloned().unwrap_or_default())
    }
}

pub(super) struct Post {
    pub(super) author: usize,
    pub(super) uri: String,
    pub(super) parent: Option<usize>,
    pub(super) is_private: bool,
    pub(super) written_ms: usize,
    /// Its id on its own site.
    id: String,
}

pub(super) struct Community {
    pub(super) users: Vec<User>,
    pub(super) posts: Vec<Post>,
    /// The follows from before the faults that nobody has touched since.
    pub(super) steady: BTreeSet<(usize, usize)>,
    /// The users that have ever blocked or been blocked.
    pub(super) estranged: BTreeSet<usize>,
    /// The last pair of users that an act was about, and the last like. Acts on one thing come in bursts.
    focus: (usize, usize),
    last_like: Option<(usize, usize)>,
    /// Most deleted posts, which nobody tries to use any more.
    deleted: BTreeSet<usize>,
}

impl Community {
    pub(super) fn register(world: &mut World) -> Self {
        let users = Vec::from_iter((0..NAMES.len()).map(|number| User::register(world, number % 2, NAMES[number])));
        Self {
            users,
            posts: Vec::new(),
            steady: BTreeSet::new(),
            estranged: BTreeSet::new(),
            focus: (0, 1),
            last_like: None,
            deleted: BTreeSet::new(),
        }
    }

    /// Makes each site fetch the other's active users.
    pub(super) fn introduce(&self, world: &mut World) {
        let users = &self.users;
        for (number, user) in users[..ACTIVE].iter().enumerate() {
            // An account is published once all hosts know it.
            let found = (0..100).find_map(|_| users[others(number)[0]].resolve(world, "accounts", &user.uri));
            assert!(found.is_some(), "{} is not found", user.name);
        }
        world.pass(200);
    }

    /// Registers the users and lets some follow others. One account may be locked.
    pub(super) fn join(world: &mut World) -> Self {
        let community = Self::register(world);
        let users = &community.users;
        let locked = world.dice.below(2 * ACTIVE);
        if let Some(user) = users[..ACTIVE].get(locked) {
            user.lock(world, &json!(true));
            world.pass(100);
        }
        community.introduce(world);
        let steady = BTreeSet::from_iter(pairs().filter(|_| world.dice.one_in(2)));
        for (user, other) in &steady {
            users[*user].relate(world, "follow", &users[*other]).expect("a follow fails");
        }
        let accepted = |world: &World| {
            let answered = world.network.deliveries.iter().filter(|one| one.answered_ms.is_some());
            let accepts = answered.filter(|one| one.activity["type"] == "Accept");
            BTreeSet::from_iter(accepts.map(|one| text(&one.activity["object"]["id"]))).len()
        };
        while accepted(world) < steady.len() {
            assert!(world.trace.now_ms < 60_000, "a follow is not accepted");
            world.pass(200);
            for (user, _) in steady.iter().filter(|(_, other)| *other == locked) {
                users[locked].relate(world, "authorize", &users[*user]);
            }
        }
        Self { steady, ..community }
    }

    /// One random act.
    pub(super) fn act(&mut self, world: &mut World) -> Option<Value> {
        let kind = world.dice.below(20);
        let user = world.dice.below(ACTIVE);
        let kind = match kind {
            _ if !world.options.only_toggles => kind,
            0..14 => 0,
            _ => 19,
        };
        let visibility = if world.dice.one_in(3) { "private" } else { "public" };
        if kind < 8 {
            return self.change_relationship(world, user);
        }
        let mut live = (0..self.posts.len()).rev().filter(|number| !self.deleted.contains(number));
        let Some(number) = live.nth(world.dice.below(3)).filter(|_| kind >= 10) else {
            return self.publish(world, user, visibility, None);
        };
        self.deleted.extend((kind == 16 && !world.dice.one_in(3)).then_some(number));
        let post = &self.posts[number];
        let revise = |world: &mut World, method: &str| {
            let what = format!("{method} {}", post.uri);
            let line = format!("{method} v1/statuses/{}", post.id);
            let body = json!({"status": format!("p{number} edited at {}", world.trace.now_ms)});
            self.users[post.author].call(world, &what, &line, &body)
        };
        match kind {
            10 | 11 => self.publish(world, user, visibility, Some(number)),
            12 | 13 => self.publish(world, post.author, visibility, Some(number)),
            14 | 15 => revise(world, "PUT"),
            16 => revise(world, "DELETE"),
            17 => self.users[others(post.author)[user / 2]].open(world, post),
            _ => self.like(world, (others(post.author)[user / 2], number)),
        }
    }

    fn change_relationship(&mut self, world: &mut World, user: usize) -> Option<Value> {
        if world.dice.one_in(4) {
            self.focus = (user, others(user)[world.dice.below(2)]);
        }
        let (follower, followee) = self.focus;
        let (user, verb, other) = match world.dice.below(16) {
            14 | 15 => {
                let is_locked = world.dice.one_in(2);
                return self.users[followee].lock(world, &json!(is_locked));
            }
            0..4 => (follower, "follow", followee),
            4..7 => (follower, "unfollow", followee),
            7 => (followee, "remove_from_followers", follower),
            8 => (followee, "authorize", follower),
            9 => (followee, "block", follower),
            10 | 11 => (followee, "unblock", follower),
            12 => (follower, "block", followee),
            _ => (follower, "unblock", followee),
        };
        self.steady.remove(&self.focus);
        if verb == "block" {
            self.steady.remove(&(followee, follower));
            self.estranged.extend([user, other]);
        }
        self.users[user].relate(world, verb, &self.users[other])
    }

    /// Likes a post, or undoes or repeats the last like.
    fn like(&mut self, world: &mut World, new: (usize, usize)) -> Option<Value> {
        let last = self.last_like.filter(|_| !world.dice.one_in(4));
        let verb = if last.is_some() && world.dice.one_in(2) { "unfavourite" } else { "favourite" };
        let (user, post) = *self.last_like.insert(last.unwrap_or(new));
        let user = &self.users[user];
        let post = &self.posts[post];
        let line = format!("POST v1/statuses/{}/{verb}", user.find(world, post)?);
        user.call(world, &format!("{verb} {}", post.uri), &line, &json!({}))
    }

    pub(super) fn publish(
        &mut self,
        world: &mut World,
        author: usize,
        visibility: &str,
        parent: Option<usize>,
    ) -> Option<Value> {
        let user = &self.users[author];
        let name = format!("p{}", self.posts.len());
        let mut body = json!({"status": name, "visibility": visibility});
        let mut what = format!("write {visibility} {name}");
        if let Some(parent) = parent {
            body["in_reply_to_id"] = user.find(world, &self.posts[parent])?.into();
            what += &format!(" below p{parent}");
        }
        let written_ms = world.trace.now_ms;
        let status = user.call(world, &what, "POST v1/statuses", &body)?;
        let uri = text(&status["uri"]);
        let id = text(&status["id"]);
        let is_private = status["visibility"] != "public";
        world.trace.names.push((uri.clone(), name));
        self.posts.push(Post { author, uri, parent, is_private, written_ms, id });
        Some(status)
    }
}
