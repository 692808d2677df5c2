//! Compares all that each reader gets with the model.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::runtime::Handle;

use super::model::{Level, Name, Post, REMOTE, VISITOR};
use super::routes::{Account, Item, Things};
use super::{AUTHORS, CLOCK, HEIR, MEMBERS, World};
use crate::site::Site;
use crate::visibility::{path_of, read_until, slug};
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{App, LOOK};

/// The status and the body of a response, which waits for the rate limit.
fn fetch(reader: &App, path: &str) -> (u16, String) {
    loop {
        match reader.send(&reader.gateways[0], "GET", path, "", "").unwrap() {
            (429, _) => std::thread::sleep(LOOK),
            response => return response,
        }
    }
}

impl World {
    /// Reads every route as everybody. Those with the id of a post are read for these posts and their boosts.
    pub(super) fn check(&mut self, posts: &[usize]) {
        // A gateway waits for a post that it does not find, while that may be on its way.
        self.site.advance(Duration::from_secs(10));
        for reader in [VISITOR].into_iter().chain(MEMBERS) {
            let app = self.apps[reader].clone();
            self.check_routes(reader, &app, posts);
        }
        self.check_pushes();
    }

    /// The texts that would reveal a post or a boost which the reader must not know now.
    fn secrets(&self, reader: Name) -> Vec<String> {
        let is_known =
            |word: &String| self.words.iter().any(|(same, post)| same == word && self.model.may_read(reader, *post));
        let words = self.words.iter().map(|(word, _)| word).filter(|word| !is_known(word)).cloned();

        // A link names its post. A reply still names a parent that was deleted, or that only a block hides.
        let is_unnamed = |post: &usize| {
            let Post { author, level, is_deleted, .. } = self.model.posts[*post];
            let is_blocked = level < Level::Private && self.model.blocks.contains(&(author, reader));
            !self.linked.contains(post) && !is_deleted && !is_blocked
        };
        let hidden = (0..self.statuses.len()).filter(|post| !self.model.may_read(reader, *post)).filter(is_unnamed);
        let ids = hidden.flat_map(|post| [text(&self.statuses[post]["id"]), slug(&self.statuses[post])]);

        let boosts = self.boosts.iter().filter(|(_, (by, post))| !self.model.may_see_boost(reader, by, *post));
        words.chain(ids).chain(boosts.map(|(id, _)| id.clone())).collect()
    }

    #[track_caller]
    #[expect(clippy::fn_params_excessive_bools, reason = "it is the condition of an assertion")]
    fn require(&self, holds: bool, problem: impl FnOnce() -> String) {
        assert!(holds, "{}\n\nSeed {}:\n{}", problem(), self.seed, self.history.join("\n"));
    }

    #[track_caller]
    fn require_none(&self, secrets: &[String], output: &str, source: impl FnOnce() -> String) {
        let found = secrets.iter().find(|secret| output.contains(*secret));
        self.require(found.is_none(), || format!("{} reveals {found:?}: {output}", source()));
    }

    fn check_routes(&mut self, reader: Name, app: &App, posts: &[usize]) {
        let secrets = self.secrets(reader);
        // Pages, feeds and documents are the same for everybody, also for an account that is blocked.
        let mut of_pages = self.secrets(VISITOR);
        of_pages.retain(|secret| secrets.contains(secret));
        // The document of a reply or a quote names a post that federates.
        let federates = |post: &usize| !self.model.posts[*post].is_for_members && !self.model.posts[*post].stays;
        let named = Vec::from_iter((0..self.statuses.len()).filter(federates).map(|post| slug(&self.statuses[post])));
        let of_documents = Vec::from_iter(of_pages.iter().filter(|secret| !named.contains(secret)).cloned());
        let things = self.things(app, posts);
        for route in self.routes.clone() {
            // A route that needs a login or a role is closed whatever the steps do.
            if self.closed.contains(&(reader, route.clone())) {
                continue;
            }
            for path in things.requests(&route) {
                let (status, body) = fetch(app, &path);
                self.require(status < 500, || format!("{reader} gets {status} for {path}: {body}"));
                let needs_more = status == 422 && body.contains("missing") && route.starts_with("/api/");
                self.require(!needs_more, || format!("say in routes.rs what {path} needs: {body}"));

                // A response may repeat its request.
                let secrets = if route.starts_with("/api/v") {
                    &secrets
                } else if route.starts_with("/ap/") {
                    &of_documents
                } else {
                    &of_pages
                };
                let unnamed = Vec::from_iter(secrets.iter().filter(|secret| !path.contains(*secret)).cloned());
                self.require_none(&unnamed, &body, || format!("{path} to {reader}"));
                if status == 401 || (status == 403 && route.contains("/admin/")) {
                    self.closed.insert((reader, route.clone()));
                    break;
                }
            }
        }
        (0..self.statuses.len()).for_each(|post| self.check_post(reader, app, post));
    }

    /// Whoever may read a post gets it, and learns of exactly the boosts that are for them.
    fn check_post(&self, reader: Name, app: &App, post: usize) {
        let path = path_of(&self.statuses[post]);
        let (status, body) = fetch(app, &path);
        let may_read = self.model.may_read(reader, post);
        self.require((status == 200) == may_read, || format!("{reader} gets {status} for {path}: {body}"));
        if !may_read {
            return;
        }

        let seen = Vec::from_iter(AUTHORS.into_iter().filter(|by| self.model.may_see_boost(reader, by, post)));
        let listed: Vec<Value> = serde_json::from_str(&fetch(app, &format!("{path}/reblogged_by")).1).unwrap();
        let mut listed = Vec::from_iter(listed.iter().map(|account| text(&account["acct"])));
        listed.sort();
        self.require(listed == seen, || format!("{reader} sees boosts of {path} by {listed:?}, not {seen:?}"));

        // A block does not lower a count.
        let is_blocked = |by: &Name| self.model.blocks.contains(&(by, reader));
        let most = seen.len() + AUTHORS.into_iter().filter(is_blocked).count();
        let count = serde_json::from_str::<Value>(&body).unwrap()["reblogs_count"].as_u64().unwrap();
        self.require(count <= most.try_into().unwrap(), || format!("{reader} counts {count} boosts of {path}"));
    }

    fn things(&self, reader: &App, posts: &[usize]) -> Things {
        let account =
            |name: Name| Account { name: name.to_owned(), id: self.ids[name].clone(), key: self.keys[name].clone() };
        let post = |status: &Value| Item { id: text(&status["id"]), url: text(&status["url"]), slug: slug(status) };
        let boost =
            |(id, (_, index)): (&String, &(Name, usize))| Item { id: id.clone(), ..post(&self.statuses[*index]) };
        let boosts = self.boosts.iter().filter(|(_, (_, index))| posts.contains(index));
        let has_heir = self.model.posts.iter().any(|post| post.author == HEIR);

        let mut own = Vec::new();
        for (segment, list, key) in [
            ("/v1/notifications/", "/api/v1/notifications", "id"),
            ("/v2/notifications/", "/api/v1/notifications", "group_key"),
            ("/conversations/", "/api/v1/conversations", "id"),
            ("/list/", "/api/v1/lists", "id"),
            ("/lists/", "/api/v1/lists", "id"),
        ] {
            let items: Vec<Value> = serde_json::from_str(&fetch(reader, list).1).unwrap_or_default();
            own.extend(items.iter().map(|item| text(&item[key])).chain(["1".to_owned()]).map(|id| (segment, id)));
        }
        Things {
            accounts: AUTHORS.into_iter().chain(has_heir.then_some(HEIR)).map(account).collect(),
            posts: posts.iter().map(|index| post(&self.statuses[*index])).chain(boosts.map(boost)).collect(),
            own,
        }
    }

    /// Streams and other servers may also be told about what they could read earlier, as when it is deleted.
    fn check_pushes(&mut self) {
        let word = format!("tick{}x", self.history.len());
        let tick = self.apps[CLOCK].post(&word);

        for reader in [VISITOR].into_iter().chain(MEMBERS).chain(REMOTE) {
            let secrets = self.secrets(reader);
            let known = self.traces().into_iter().filter(|trace| !secrets.contains(trace));
            self.known.extend(known.map(|trace| (reader, trace)));
            let posts = (0..self.statuses.len()).filter(|post| self.model.may_read(reader, *post));
            self.known_posts.extend(posts.map(|post| (reader, post)));
            let boosts = self.model.boosts.keys().filter(|(by, post)| self.model.may_see_boost(reader, by, *post));
            self.known_boosts.extend(boosts.map(|(by, post)| (reader, *by, *post)));
        }

        for reader in [VISITOR].into_iter().chain(MEMBERS) {
            let output = read_until(self.sockets.get_mut(reader).unwrap(), &word);
            let mut secrets = self.secrets(reader);
            secrets.retain(|secret| !self.known.contains(&(reader, secret.clone())));
            // The id of an undone boost also goes to those whom the post's author blocks, as they may have seen it before.
            let is_blocked =
                |(_, post): &(Name, usize)| self.model.blocks.contains(&(self.model.posts[*post].author, reader));
            secrets.retain(|secret| !self.boosts.get(secret).is_some_and(is_blocked));
            self.require_none(&secrets, &output, || format!("a stream of {reader}"));
        }
        for (reader, server) in REMOTE.into_iter().zip(&self.servers) {
            for activity in server.take_until(&json!(format!("{}/activity", text(&tick["uri"])))) {
                self.check_activity(reader, &activity);
            }
        }
    }

    fn traces(&self) -> Vec<String> {
        let ids = self.statuses.iter().flat_map(|status| [text(&status["id"]), slug(status)]);
        ids.chain(self.words.iter().map(|(word, _)| word.clone())).chain(self.boosts.keys().cloned()).collect()
    }

    fn check_activity(&self, reader: Name, activity: &Value) {
        let is_unknown = |post: &usize| !self.known_posts.contains(&(reader, *post));
        let words = self.words.iter().filter(|(_, post)| is_unknown(post)).map(|(word, _)| word.clone());
        // A reply and a quote name their post. Only one that never leaves the site must stay unnamed.
        let stays = |post: &usize| self.model.posts[*post].is_for_members || self.model.posts[*post].stays;
        let unnamed =
            (0..self.statuses.len()).filter(is_unknown).filter(stays).filter(|post| !self.linked.contains(post));
        let secrets = Vec::from_iter(words.chain(unnamed.map(|post| slug(&self.statuses[post]))));
        self.require_none(&secrets, &activity.to_string(), || format!("an activity for {reader}"));

        let announce = if activity["type"] == "Undo" { &activity["object"] } else { activity };
        if announce["type"] == "Announce" {
            let by = AUTHORS.into_iter().find(|name| text(&announce["actor"]).contains(&self.keys[name])).unwrap();
            let post = self.statuses.iter().position(|status| status["uri"] == announce["object"]).unwrap();
            self.require(self.known_boosts.contains(&(reader, by, post)), || format!("{reader} gets {activity}"));
        }
    }

    /// A public export has no private post, and a site that imports the whole one has the same audiences.
    pub(super) fn check_export(&mut self) {
        let run = |site: &Site, arguments: &[&str], input: &str| {
            Handle::current().block_on(site.gaggle_with(arguments, input.as_bytes()))
        };
        let is_open =
            |post: usize| self.model.posts[post].level < Level::Private && !self.model.posts[post].is_for_members;
        let is_public = |word: &String| self.words.iter().any(|(same, post)| same == word && is_open(*post));
        let private = Vec::from_iter(self.words.iter().map(|(word, _)| word).filter(|word| !is_public(word)).cloned());
        self.require_none(&private, &run(&self.site, &["export", "--no-private-posts"], "").out, || "an export".into());

        let copy = Site::start();
        run(&copy, &["import", "-", "--json"], &run(&self.site, &["export"], "").out).json();
        self.history.push("another site imports the export".to_owned());
        let [newcomer] = copy.users(["newcomer"]);
        for (reader, app) in [(VISITOR, copy.anonymous()), ("newcomer", newcomer)] {
            // Posts have other ids there.
            let secrets = self.secrets(reader);
            let lists =
                AUTHORS.into_iter().chain([HEIR]).map(|name| format!("accounts/{}/statuses?limit=40", self.ids[name]));
            let all = String::from_iter(lists.map(|list| fetch(&app, &format!("/api/v1/{list}")).1));
            self.require_none(&secrets, &all, || format!("the copy, to {reader},"));
            for (word, _) in self.words.iter().filter(|(word, _)| !secrets.contains(word)) {
                self.require(all.contains(word), || format!("the copy hides {word} from {reader}"));
            }

            for by in AUTHORS {
                let boosts = app.get(&format!("/api/v1/accounts/{}/statuses?limit=40", self.ids[by]));
                let count = boosts.as_array().unwrap().iter().filter(|status| status["reblog"].is_object()).count();
                let seen = (0..self.statuses.len()).filter(|post| self.model.may_see_boost(reader, by, *post)).count();
                self.require(count == seen, || format!("{reader} sees {count} boosts by {by} in the copy, not {seen}"));

                let followers = app.get(&format!("/api/v1/accounts/{}/followers", self.ids[by])).to_string();
                for member in MEMBERS {
                    let follows = followers.contains(&format!(r#""acct":"{member}""#));
                    self.require(follows == self.model.follows.contains(&(member, by)), || {
                        format!("{member}: {followers}")
                    });
                }
            }
        }
    }
}
