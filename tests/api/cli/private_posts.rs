//! Followers-only posts, direct messages and locked accounts, through the command line.
//!
//! Ann writes, bob follows her, and eve must learn nothing. Each uses a different host.

use std::process::Stdio;

use gaggle_base::id::VersionVector;
use serde_json::{Value, json};
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::process::{Child, ChildStdout};
use tokio::time::timeout;

use crate::site::{OPEN, Site};
use gaggle_testkit::processes::PATIENCE;
use gaggle_testkit::processes::cli::{self, Ended};

const USERS: [(&str, &str); 3] = [("ann", "lenss3"), ("bob", "lenss4"), ("eve", "lenss1")];

/// A cluster whose commands each see the effects of all earlier ones, so that a missing post is hidden and not late.
pub(crate) struct Users {
    pub(crate) cluster: Site,
    /// The user of the previous command, whose session token covers everything so far.
    previous: &'static str,
}

impl Users {
    /// Starts a cluster in which bob follows ann.
    pub(crate) async fn start() -> Self {
        let cluster = Site::replicated(OPEN);
        for (name, host) in USERS {
            cluster.gaggle(&["login", name, "--json", "--via", host]).await.json();
        }
        let mut users = Self { cluster, previous: "eve" };
        users.json("bob", &["join", "ann"]).await;
        users
    }

    fn command(&mut self, name: &'static str, arguments: &[&str]) -> tokio::process::Command {
        let token = |name: &str| self.cluster.path(&format!("home/profiles/{name}/token"));
        if name != self.previous {
            std::fs::copy(token(self.previous), token(name)).unwrap();
        }
        self.previous = name;
        let (_, host) = USERS.iter().find(|(user, _)| *user == name).unwrap();
        self.cluster.command(&[arguments, &["--as", name, "--via", host]].concat())
    }

    async fn run(&mut self, name: &'static str, arguments: &[&str]) -> Ended {
        cli::run(&mut self.command(name, arguments), "").await
    }

    /// The text that a command prints.
    async fn text(&mut self, name: &'static str, arguments: &[&str]) -> String {
        let ended = self.run(name, arguments).await;
        assert_eq!(ended.status, Some(0), "{arguments:?}: {ended:?}");
        ended.out
    }

    /// The lines that a command prints with `--json`.
    pub(crate) async fn json(&mut self, name: &'static str, arguments: &[&str]) -> Vec<Value> {
        let text = self.text(name, &[arguments, &["--json"]].concat()).await;
        text.lines().map(|line| serde_json::from_str(line).unwrap()).collect()
    }

    /// One key of each line.
    pub(crate) async fn column(&mut self, name: &'static str, arguments: &[&str], key: &str) -> Vec<Value> {
        self.json(name, arguments).await.into_iter().map(|mut line| line[key].take()).collect()
    }

    /// Starts a command that prints a live stream.
    fn watch(&mut self, name: &'static str, arguments: &[&str]) -> Live {
        let mut command = self.command(name, &[arguments, &["--json"]].concat());
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true).spawn().unwrap();
        Live { lines: BufReader::new(child.stdout.take().unwrap()).lines(), _child: child }
    }
}

struct Live {
    lines: Lines<BufReader<ChildStdout>>,
    _child: Child,
}

impl Live {
    /// The lines before the one that contains `end`.
    async fn before(&mut self, end: &str) -> Vec<String> {
        let mut lines = Vec::new();
        loop {
            let line = timeout(PATIENCE, self.lines.next_line()).await.expect("a line").unwrap().expect("a stream");
            if line.contains(end) {
                return lines;
            }
            lines.push(line);
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_third_user_finds_no_private_post_by_any_command() {
    let mut users = Users::start().await;
    users.json("eve", &["join", "#geese"]).await;
    users.json("ann", &["post", "open #geese", "--id", "open"]).await;
    users.json("ann", &["post", "secret one #geese", "--visibility", "followers", "--id", "hidden-1"]).await;
    users.json("ann", &["pin", "hidden-1"]).await;
    users.json("ann", &["boost", "hidden-1"]).await;
    users.json("ann", &["reply", "open", "secret two", "--visibility", "private", "--id", "hidden-2"]).await;
    users.json("ann", &["dm", "bob", "secret three #geese", "--id", "hidden-3"]).await;
    users.json("bob", &["reply", "hidden-3", "secret four", "--id", "hidden-4"]).await;
    users.json("bob", &["reply", "hidden-1", "in public", "--visibility", "public", "--id", "loud"]).await;

    let seen = users.column("bob", &["timeline", "--user", "ann"], "visibility").await;
    assert_eq!(seen, ["public", "private", "private", "direct"]);
    assert_eq!(users.column("bob", &["thread", "open"], "id").await, ["open", "hidden-2"]);
    assert_eq!(users.column("ann", &["thread", "hidden-3"], "visibility").await, ["direct", "direct"]);
    assert_eq!(users.json("ann", &["search", "secret"]).await.len(), 4);

    let reads: [(&[&str], &[&str]); 10] = [
        (&["timeline"], &["open"]),
        (&["timeline", "--all"], &["open", "loud"]),
        (&["timeline", "--user", "ann"], &["open"]),
        (&["timeline", "--direct"], &[]),
        (&["thread", "open"], &["open"]),
        (&["thread", "loud"], &["loud"]),
        (&["search", "secret"], &[]),
        (&["search", "#geese"], &["open"]),
        (&["notifications", "--all"], &[]),
        (&["dm", "ann,bob"], &[]),
    ];
    for (read, expected) in reads {
        assert_eq!(users.column("eve", read, "id").await, expected, "{read:?}");
        let text = users.text("eve", read).await;
        assert!(!text.contains("hidden") && !text.contains("secret"), "{read:?}: {text}");
    }
    assert!(users.json("eve", &["dm"]).await.is_empty());
    assert!(!users.text("eve", &["profile", "ann"]).await.contains("secret"), "the pinned post");
    assert_eq!(users.column("eve", &["thread", "open"], "replies").await, [0]);

    // Knowing the id does not help, and the error is that of a post that does not exist.
    for command in [&["thread"][..], &["like"], &["boost"], &["bookmark"], &["reply", "hello"]] {
        let mut errors = Vec::new();
        for id in ["hidden-1", "hidden-3", "hidden-9"] {
            let ended = users.run("eve", &[&[command[0], &format!("ann/{id}")], &command[1..]].concat()).await;
            errors.push((ended.status, ended.out, ended.err.replace(id, "ID")));
        }
        assert!(errors[0].0 == Some(3) && errors.iter().all(|error| *error == errors[2]), "{command:?}: {errors:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_third_user_gets_no_private_post_from_a_live_stream() {
    let mut users = Users::start().await;
    users.json("eve", &["join", "#geese"]).await;
    users.json("ann", &["post", "first @eve #geese"]).await;
    let commands: [&[&str]; 5] = [
        &["chat"],
        &["timeline", "--follow"],
        &["timeline", "--all", "--follow"],
        &["timeline", "--user", "ann", "--follow"],
        &["notifications", "--all", "--follow"],
    ];
    let mut eves = commands.map(|command| users.watch("eve", command));
    let mut bobs = users.watch("bob", &["timeline", "--follow"]);
    for stream in eves.iter_mut().chain([&mut bobs]) {
        stream.before("first @eve").await;
    }
    users.json("ann", &["post", "secret one #geese", "--visibility", "followers"]).await;
    bobs.before("secret one").await;
    users.json("ann", &["edit", "last", "secret two #geese"]).await;
    bobs.before("secret two").await;
    users.json("ann", &["delete", "last"]).await;
    users.json("ann", &["dm", "bob", "secret three #geese"]).await;
    bobs.before("secret three").await;
    users.json("ann", &["post", "last @eve #geese"]).await;
    for (stream, command) in eves.iter_mut().zip(commands) {
        assert_eq!(stream.before("last @eve").await, [""; 0], "{command:?}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn direct_messages_form_conversations_with_an_unread_state() {
    let mut users = Users::start().await;
    for _ in 0..2 {
        users.json("eve", &["dm", "ann", "hello", "--id", "once"]).await;
    }
    users.json("bob", &["dm", "ann,eve", "to both", "--id", "both"]).await;
    assert_eq!(users.column("ann", &["dm"], "with").await, [json!(["eve"]), json!(["bob", "eve"])]);
    assert_eq!(users.column("ann", &["dm"], "unread").await, [true, true]);
    assert!(users.text("ann", &["dm"]).await.contains("eve [unread]  eve: hello"));
    assert!(users.text("ann", &["notifications"]).await.contains("eve sent you a message once [direct to ann]: hello"));
    assert_eq!(users.column("ann", &["dm", "eve"], "text").await, ["hello"]);
    assert_eq!(users.column("ann", &["dm"], "unread").await, [false, true]);

    // A reply stays in its conversation.
    users.json("ann", &["reply", "both", "to all of you"]).await;
    users.json("eve", &["reply", "both", "me too", "--visibility", "direct"]).await;
    assert_eq!(users.column("eve", &["dm", "bob,ann"], "text").await, ["to both", "to all of you", "me too"]);
    assert_eq!(users.column("bob", &["timeline", "--direct"], "text").await, ["to both", "to all of you", "me too"]);

    let mistakes: [(&[&str], i32); 5] = [
        (&["dm", "nobody", "lost"], 3),
        (&["dm", "bob", "lost on @eve"], 2),
        (&["dm", "bob", "-"], 2),
        (&["dm", "bob", "lost", "words"], 2),
        (&["post", "lost", "--visibility", "friends"], 2),
    ];
    for (mistake, status) in mistakes {
        assert_eq!(users.run("ann", mistake).await.status, Some(status), "{mistake:?}");
    }
    // A pipe has no commands: it posts every line.
    let piped = cli::run(&mut users.command("ann", &["chat"]), "dm bob for details\n").await;
    assert_eq!(piped.status, Some(0), "{piped:?}");
    let posted = users.column("ann", &["timeline", "--user", "ann"], "text").await;
    assert_eq!(posted, ["to all of you", "dm bob for details"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_locked_account_chooses_its_followers() {
    let mut users = Users::start().await;
    for _ in 0..2 {
        let own = &users.json("ann", &["profile", "--locked", "--default-visibility", "followers"]).await[0];
        assert_eq!((&own["locked"], &own["default_visibility"]), (&json!(true), &json!("private")));
    }
    users.json("ann", &["post", "for friends", "--id", "friends"]).await;
    let of_ann = ["timeline", "--user", "ann"];
    assert!(users.text("bob", &of_ann).await.contains("ann [followers only]: for friends"));

    assert!(users.text("eve", &["join", "ann"]).await.contains("sent a follow request to ann"));
    assert!(users.json("eve", &of_ann).await.is_empty());
    assert_eq!(users.column("ann", &["notifications"], "kind").await, ["join", "follow_request"]);
    assert_eq!(users.column("ann", &["requests"], "name").await, ["eve"]);
    assert_eq!(users.run("ann", &["requests", "reject", "bob"]).await.status, Some(4), "bob is a follower");
    users.json("ann", &["requests", "reject", "eve"]).await;
    assert!(users.json("ann", &["requests"]).await.is_empty());
    assert!(users.json("eve", &of_ann).await.is_empty());

    assert_eq!(users.column("eve", &["join", "ann"], "requested").await, [true]);
    for _ in 0..2 {
        users.json("ann", &["requests", "accept", "eve", "--id", "welcome"]).await;
    }
    assert_eq!(users.column("ann", &["followers"], "name").await, ["bob", "eve"]);
    assert_eq!(users.column("eve", &of_ann, "text").await, ["for friends"]);

    // The reply is followers-only like its parent, and reaches ann although she does not follow eve.
    users.json("eve", &["reply", "friends", "thank you"]).await;
    assert_eq!(users.column("ann", &["thread", "friends"], "visibility").await, ["private", "private"]);
    assert_eq!(users.column("bob", &["thread", "friends"], "text").await, ["for friends"]);

    users.json("ann", &["followers", "remove", "eve"]).await;
    assert!(users.json("eve", &of_ann).await.is_empty());
    assert_eq!(users.column("ann", &["profile", "--unlocked"], "locked").await, [false]);
    assert_eq!(users.column("eve", &["join", "ann"], "requested").await, [false]);

    // A list shows followers-only posts only while the follow lasts.
    users.json("bob", &["lists", "create", "Friends"]).await;
    assert_eq!(users.run("bob", &["lists", "add", "friends", "eve"]).await.status, Some(2), "eve is not followed");
    users.json("bob", &["lists", "add", "friends", "ann"]).await;
    assert_eq!(users.column("bob", &["lists", "members", "Friends"], "name").await, ["ann"]);
    assert_eq!(users.column("bob", &["timeline", "--list", "Friends"], "text").await, ["for friends"]);
    users.json("ann", &["followers", "remove", "bob"]).await;
    assert!(users.json("bob", &["timeline", "--list", "Friends"]).await.is_empty());
    users.json("bob", &["lists", "delete", "Friends"]).await;
    assert!(users.json("bob", &["lists"]).await.is_empty());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unlisted_posts_stay_out_of_public_lists_and_blocked_users_read_nothing() {
    let mut users = Users::start().await;
    users.json("ann", &["post", "quiet", "--visibility", "unlisted"]).await;
    users.json("ann", &["reply", "last", "also quiet"]).await;
    let of_ann = ["timeline", "--user", "ann"];
    assert_eq!(users.column("eve", &of_ann, "visibility").await, ["unlisted", "unlisted"]);
    assert!(users.text("eve", &of_ann).await.contains("ann [unlisted]: quiet"));
    for list in [["timeline", "--all"], ["search", "quiet"]] {
        assert!(users.json("eve", &list).await.is_empty(), "{list:?}");
    }
    users.json("ann", &["block", "eve"]).await;
    assert_eq!(users.run("eve", &of_ann).await.out, "");

    // Operators can moderate what they are not a recipient of.
    users.json("eve", &["dm", "bob", "abuse", "--id", "abuse"]).await;
    assert_eq!(users.column("bob", &["dm", "eve"], "text").await, ["abuse"]);
    users.cluster.wait_converged(&VersionVector::new()).await;
    users.cluster.gaggle(&["remove", "abuse", "--via", "lenss4", "--json"]).await.json();
    assert!(users.json("bob", &["dm", "eve"]).await.is_empty());
}
