//! Random acts, as apps send them. Each changes the site and the model.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::RngCore;
use serde_json::{Value, json};

use super::model::{Level, Name, Post, REMOTE};
use super::{AUTHORS, HEIR, MEMBERS, World};
use crate::visibility::{path_of, update};
use gaggle_testkit::http::archives::{download, import};
use gaggle_testkit::http::peer::with;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::archives::{PUBLIC, create, zip};

const LEVELS: [Level; 4] = [Level::Public, Level::Unlisted, Level::Private, Level::Direct];

fn name(level: Level) -> String {
    format!("{level:?}").to_lowercase()
}

pub(super) struct Dice(pub(super) ChaCha8Rng);

impl Dice {
    fn below(&mut self, end: usize) -> usize {
        usize::try_from(self.0.next_u32()).unwrap() % end
    }

    fn pick<T: Clone>(&mut self, values: &[T]) -> T {
        values[self.below(values.len())].clone()
    }

    fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }
}

impl World {
    /// Takes one step, and returns a post that it may have affected. The first three write something for the others.
    pub(super) fn step(&mut self, dice: &mut Dice, number: usize) -> Option<usize> {
        let author = dice.pick(&AUTHORS);
        let is_usable = |post: &usize| self.model.posts[*post].author != HEIR && !self.model.posts[*post].is_deleted;
        let posts = Vec::from_iter((0..self.model.posts.len()).filter(is_usable));
        if posts.is_empty() {
            if dice.one_in(4) {
                self.import_old(author)
            } else {
                self.write(dice, author, None)
            }
            return self.statuses.len().checked_sub(1);
        }

        let post = dice.pick(&posts);
        let next = self.statuses.len();
        match dice.below(if number < 3 { 4 } else { 20 }) {
            0 | 1 => self.write(dice, author, None),
            2..=5 => self.write(dice, author, Some(post)),
            6..=8 => self.boost(dice, author, post),
            9 => self.unboost(dice),
            10 | 11 => self.edit(dice, post),
            12 => self.redraft(post),
            13 => self.retry(dice),
            14..=16 => self.change_relationship(dice, author),
            17 | 18 => self.change_setting(dice, author),
            _ => self.share(post),
        }
        Some(if self.statuses.len() > next { next } else { post })
    }

    /// Sends a request, and returns the response unless the site rejects it.
    fn send(&mut self, user: Name, method: &str, path: &str, key: &str, body: &Value) -> Option<Value> {
        let app = &self.apps[user];
        let (status, response) = app.send(&app.gateways[0], method, path, key, &body.to_string()).unwrap();
        self.history.push(format!("{user}: {method} {path} {body} -> {status}"));
        assert!(matches!(status, 200 | 403 | 404 | 422), "{response}\n{}", self.history.join("\n"));
        (status == 200).then(|| serde_json::from_str(&response).unwrap())
    }

    /// Writes a post, perhaps one that replies to, quotes or links to another.
    fn write(&mut self, dice: &mut Dice, author: Name, source: Option<usize>) {
        let requested = (!dice.one_in(3)).then(|| dice.pick(&[&LEVELS[..], &[Level::Public; 2]].concat()));
        let flags = [json!({"local_only": true}), json!({"members_only": true}), json!({"federated": false})];
        let is_for_members = dice.one_in(3);
        let mut body = if is_for_members { dice.pick(&flags) } else { json!({"local_only": false}) };
        body["visibility"] = json!(requested.map(name));

        let mut post = Post { author, level: self.model.default_of(author), is_for_members, ..Post::default() };
        post.mentions.extend(dice.one_in(4).then(|| dice.pick(&MEMBERS)));
        let mut words = Vec::from_iter(post.mentions.iter().map(|name| format!("@{name}")));

        if let Some(index) = source {
            let source = &self.model.posts[index];
            let status = &self.statuses[index];
            let key = dice.pick(&["in_reply_to_id", "quoted_status_id", "link"]);
            if key == "link" {
                words.push(text(&status["url"]));
                self.linked.insert(index);
            } else {
                self.quoted.extend((key == "quoted_status_id").then_some(index));
                body[key] = status["id"].clone();
                post.level = post.level.max(source.level);
                post.is_for_members |= source.is_for_members;
                post.stays = source.stays;
            }
            if key == "in_reply_to_id" && requested.is_none() {
                post.mentions.insert(source.author);
                post.mentions.extend(source.mentions.iter().filter(|_| source.level >= Level::Private));
            }
        }
        post.level = requested.unwrap_or(post.level);
        self.publish(post, &words.join(" "), body);
    }

    fn publish(&mut self, post: Post, start: &str, mut body: Value) {
        let word = self.new_word();
        body["status"] = format!("{start} {word} #tea #{word} tea").into();
        if let Some(status) = self.send(post.author, "POST", "/api/v1/statuses", &word, &body) {
            self.sent.push((post.author, word.clone(), body));
            self.add(post, status, word);
        }
    }

    /// Repeats an earlier request with its key, which must change nothing.
    fn retry(&mut self, dice: &mut Dice) {
        if !self.sent.is_empty() {
            let (author, key, body) = dice.pick(&self.sent);
            self.send(author, "POST", "/api/v1/statuses", &key, &body);
        }
    }

    /// Corrects a typo in an app that takes a missing `local_only` for false, or that sends its own defaults.
    fn edit(&mut self, dice: &mut Dice, index: usize) {
        let author = self.model.posts[index].author;
        let path = path_of(&self.statuses[index]);
        let status = self.apps[author].get(&path);
        let word = self.new_word();
        let source = self.apps[author].get(&format!("{path}/source"));
        let more = dice.pick(&[
            json!({"local_only": status["local_only"] == true, "visibility": status["visibility"]}),
            json!({"local_only": false, "visibility": "public"}),
            json!({"local_only": false}),
        ]);
        let body = with(json!({"status": format!("{} {word}", text(&source["text"]))}), more);
        if self.send(author, "PUT", &path, "", &body).is_some() {
            self.words.push((word, index));
        }
    }

    /// Deletes a post, and writes it again with what its status says.
    fn redraft(&mut self, index: usize) {
        let Post { author, level, is_for_members, stays, .. } = self.model.posts[index];
        let status = self.send(author, "DELETE", &path_of(&self.statuses[index]), "", &Value::Null).unwrap();
        self.model.posts[index].is_deleted = true;

        let post = Post { author, level, is_for_members: is_for_members || stays, ..Post::default() };
        self.publish(post, "", json!({"visibility": status["visibility"], "local_only": status["local_only"]}));
    }

    fn share(&mut self, index: usize) {
        let path = format!("/api/gaggle/statuses/{}/share", text(&self.statuses[index]["id"]));
        if self.send(self.model.posts[index].author, "POST", &path, "", &Value::Null).is_some() {
            self.model.posts[index].stays = false;
        }
    }

    fn boost(&mut self, dice: &mut Dice, mut by: Name, mut index: usize) {
        if !self.model.boosts.is_empty() && dice.one_in(2) {
            (by, index) = dice.pick(&Vec::from_iter(self.model.boosts.keys().copied()));
        }
        let requested = dice.pick(&[None, Some(Level::Public), Some(Level::Unlisted), Some(Level::Private)]);
        let path = format!("{}/reblog", path_of(&self.statuses[index]));
        let Some(boost) = self.send(by, "POST", &path, "", &json!({"visibility": requested.map(name)})) else { return };

        let of_post = self.model.posts[index].level;
        let current = self.model.boosts.get(&(by, index)).copied();
        let level = requested.max(current).unwrap_or(self.model.default_of(by).max(of_post).min(Level::Private));
        self.model.boosts.insert((by, index), if of_post >= Level::Private { of_post } else { level });
        self.boosts.insert(text(&boost["id"]), (by, index));
    }

    fn unboost(&mut self, dice: &mut Dice) {
        if self.model.boosts.is_empty() {
            return;
        }
        let (by, index) = dice.pick(&Vec::from_iter(self.model.boosts.keys().copied()));
        self.send(by, "POST", &format!("{}/unreblog", path_of(&self.statuses[index])), "", &Value::Null);
        self.model.boosts.remove(&(by, index));
    }

    fn change_relationship(&mut self, dice: &mut Dice, author: Name) {
        let other = dice.pick(&[&MEMBERS[..], &REMOTE[1..]].concat());
        let actions = ["remove_from_followers", "block", "unblock", "follow", "follow", "unfollow"];
        let action = dice.pick(&actions[..if REMOTE.contains(&other) { 1 } else { 6 }]);
        let (actor, target) = if action.ends_with("follow") { (other, author) } else { (author, other) };
        let path = format!("/api/v1/accounts/{}/{action}", self.ids[target]);
        if self.send(actor, "POST", &path, "", &Value::Null).is_none() {
            return;
        }

        let model = &mut self.model;
        match action {
            "follow" if model.locked.contains(author) => false,
            "follow" => model.follows.insert((other, author)),
            "block" => model.blocks.insert((author, other)) | model.follows.remove(&(other, author)),
            "unblock" => model.blocks.remove(&(author, other)),
            _ => model.follows.remove(&(other, author)),
        };
    }

    fn change_setting(&mut self, dice: &mut Dice, author: Name) {
        let body = match dice.below(5) {
            0 => {
                self.model.locked.insert(author);
                json!({"locked": true})
            }
            1 | 2 => {
                let level = dice.pick(&LEVELS[..3]);
                self.model.defaults.insert(author, level);
                json!({"source": {"privacy": name(level)}})
            }
            _ => {
                let choices = [("none", Level::Public), ("public", Level::Unlisted), ("unlisted", Level::Private)];
                let (shown, hidden) = dice.pick(&choices);
                self.model.hidden.insert(author, hidden);
                json!({"web_visibility": shown})
            }
        };
        self.history.push(format!("{author}: {body}"));
        update(&self.apps[author], &body);
    }

    /// Imports a public post from another site.
    fn import_old(&mut self, author: Name) {
        let word = self.new_word();
        let outbox = json!({"orderedItems": [create(1, PUBLIC, &format!("{word} tea"), &Value::Null)]});
        import(&self.apps[author], "", &zip(&vec![("outbox.json", outbox.to_string().into())]));
        self.history.push(format!("{author} imports {word}"));

        let status = self.posts_of(author).into_iter().find(|status| status.to_string().contains(&word)).unwrap();
        self.add(Post { author, stays: true, ..Post::default() }, status, word);
    }

    /// Imports an author's archive into a new account.
    pub(super) fn move_archive(&mut self, dice: &mut Dice) {
        let author = dice.pick(&AUTHORS);
        import(&self.apps[HEIR], "", &download(&self.apps[author], "archive.zip"));
        self.history.push(format!("{HEIR} imports the archive of {author}"));
        // An imported quote is a link.
        self.linked.extend(&self.quoted);
        if let Some(hidden) = self.model.hidden.get(author) {
            self.model.hidden.insert(HEIR, *hidden);
        }

        for status in self.posts_of(HEIR) {
            let words =
                Vec::from_iter(self.words.iter().filter(|(word, _)| text(&status["content"]).contains(word)).cloned());
            let original = &self.model.posts[words[0].1];
            let level = original.level.max(if original.is_for_members { Level::Private } else { Level::Public });
            let copy = self.model.posts.len();
            self.model.posts.push(Post { author: HEIR, level, stays: true, ..Post::default() });
            self.statuses.push(status);
            self.words.extend(words.into_iter().map(|(word, _)| (word, copy)));
        }
    }

    fn posts_of(&self, author: Name) -> Vec<Value> {
        let all = self.apps[author].get(&format!("/api/v1/accounts/{}/statuses?limit=40", self.ids[author]));
        all.as_array().unwrap().clone()
    }

    fn new_word(&self) -> String {
        format!("w{}x{}x", self.history.len(), self.words.len())
    }

    fn add(&mut self, post: Post, status: Value, word: String) {
        self.words.push((word, self.statuses.len()));
        self.model.posts.push(post);
        self.statuses.push(status);
    }
}
