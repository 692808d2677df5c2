//! Five simulated users who type into CHAT, and the lines that each one's terminal must show.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::Draw;
use crate::tmux::{Reach, Tmux};
use gaggle_testkit::processes::PATIENCE;

/// The users' names, and the widths of their terminals.
pub(crate) const PEOPLE: [(&str, u16); 5] = [("ann", 80), ("bob", 100), ("carl", 120), ("dora", 80), ("eve", 60)];

/// The texts that they post. A number is appended to make each post unique.
const TEXTS: [&str; 6] = [
    "hello everybody",
    "@bob are you there?",
    "two lines,\nand this is the second of them",
    "日本語 は 広い 🙂 é",
    "a longer text, which takes more than one row on every terminal here, because it goes on and on, up to the end of the \
     second row of the widest of them",
    "#news: it rains",
];
/// How often the terminals are read, which limits the precision of the measured delays.
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// The longest rest between two rounds, in milliseconds.
const REST_MAX: usize = 2_000;
/// How many posts remain candidates for deletion. CHAT eventually forgets older ones.
const OLD_MAX: usize = 50;

#[derive(Debug, Clone)]
struct Post {
    author: usize,
    id: String,
    text: String,
}

/// A line that must appear on one user's terminal.
struct Awaited {
    viewer: usize,
    /// The end of the line. A post's line starts with its time and id, which are not known in advance.
    end: String,
    /// For a post, its author, its text, and when it was sent.
    post: Option<(usize, String, Instant)>,
}

pub(crate) struct People<'a> {
    tmux: &'a Tmux<'a>,
    draw: Draw,
    /// The lines that each user's terminal must contain.
    seen: [Vec<String>; 5],
    /// The posts of the last round, which users reply to and like.
    recent: Vec<Post>,
    /// Posts of earlier rounds, which their authors delete.
    old: Vec<Post>,
    number: usize,
    /// For each post, the time until the last of the five saw it.
    pub(crate) waits: Vec<Duration>,
}

impl<'a> People<'a> {
    pub(crate) async fn start(tmux: &'a Tmux<'a>, draw: Draw) -> Self {
        for (name, columns) in PEOPLE {
            tmux.open(name, columns).await;
        }
        for (name, _) in PEOPLE {
            tmux.wait(name, "nothing new yet").await;
        }
        Self {
            tmux,
            draw,
            seen: Default::default(),
            recent: Default::default(),
            old: Default::default(),
            number: 0,
            waits: Default::default(),
        }
    }

    pub(crate) async fn talk_until(&mut self, end: Instant) {
        while Instant::now() < end {
            self.round().await;
            let rest = self.draw.below(REST_MAX);
            sleep(Duration::from_millis(rest.try_into().unwrap())).await;
        }
    }

    /// Makes each user type something, and waits until all resulting lines have appeared.
    async fn round(&mut self) {
        let recent = std::mem::take(&mut self.recent);
        let mut awaited = Vec::new();
        for me in 0..PEOPLE.len() {
            if self.draw.below(10) == 0 {
                self.mistype(me).await;
            }
            awaited.extend(self.act(me, recent.last()).await);
        }
        self.old.extend(recent);
        self.old.drain(..self.old.len().saturating_sub(OLD_MAX));
        self.wait(awaited).await;
    }

    /// Types a command that does not exist. It does not stay in the input.
    async fn mistype(&mut self, me: usize) {
        self.number += 1;
        let typed = format!("/lkie {}", self.number);
        self.tmux.say(PEOPLE[me].0, &typed).await;
        let reason = "unknown command /lkie; type /help for a list, or // to start a post with a slash";
        self.seen[me].push(format!("{typed}: {reason}"));
    }

    /// Makes a user like, delete, reply or post, and returns the lines that must appear.
    async fn act(&mut self, me: usize, subject: Option<&Post>) -> Vec<Awaited> {
        let name = PEOPLE[me].0;
        let choice = self.draw.below(10);
        let line = |viewer, end| Awaited { viewer, end, post: None };
        if let (0, Some(Post { author, id, text })) = (choice, subject.filter(|post| post.author != me)) {
            self.tmux.say(name, &format!("/like {id}")).await;
            let notification = format!("{name} liked your post {id}: {}", in_one_line(text));
            return vec![line(me, format!("liked {id}")), line(*author, notification)];
        }
        if let (1, Some(at)) = (choice, self.old.iter().position(|post| post.author == me)) {
            let Post { id, text, .. } = self.old.remove(at);
            self.tmux.say(name, &format!("/delete {id}")).await;
            // The author is shown the text, so that it can be posted again.
            let deleted = format!("deleted {id}: {}", in_one_line(&text));
            let expected = |viewer| if viewer == me { deleted.clone() } else { format!("{id} was deleted or hidden") };
            return (0..PEOPLE.len()).map(|viewer| line(viewer, expected(viewer))).collect();
        }
        self.number += 1;
        let typed = format!("{} {}", TEXTS[self.draw.below(TEXTS.len())], self.number);
        let text = typed.clone();
        let (typed, to) = match subject {
            Some(Post { id, .. }) if choice < 4 => (format!("/reply {id} {typed}"), format!(" to {id}")),
            _ => (typed, String::new()),
        };
        let post = Some((me, text.clone(), Instant::now()));
        self.tmux.say(name, &typed).await;
        let end = format!(" {name}{to}: {}", in_one_line(&text));
        let line = |viewer| Awaited { viewer, end: end.clone(), post: post.clone() };
        (0..PEOPLE.len()).map(line).collect()
    }

    async fn wait(&mut self, mut awaited: Vec<Awaited>) {
        let deadline = Instant::now() + PATIENCE;
        let first_wait = self.waits.len();
        while !awaited.is_empty() {
            for (viewer, (name, _)) in PEOPLE.iter().enumerate() {
                let printed = self.tmux.printed(name, Reach::Recent).await;
                let found = awaited.extract_if(.., |awaited| {
                    awaited.viewer == viewer && printed.iter().any(|line| line.ends_with(&awaited.end))
                });
                for Awaited { end, post, .. } in found {
                    let line = printed.iter().find(|line| line.ends_with(&end)).unwrap();
                    self.seen[viewer].push(line.clone());
                    let Some((author, text, since)) = post else { continue };
                    let id = line.split(' ').nth(1).unwrap().to_owned();
                    let at = self.recent.iter().position(|post| post.id == id).unwrap_or_else(|| {
                        self.recent.push(Post { author, id, text });
                        self.waits.push(Duration::ZERO);
                        self.recent.len() - 1
                    });
                    self.waits[first_wait + at] = since.elapsed();
                }
            }
            if let Some(Awaited { viewer, end, .. }) = awaited.first().filter(|_| Instant::now() > deadline) {
                let name = PEOPLE[*viewer].0;
                panic!("{name} does not see {end:?}:\n{}", self.tmux.rows(name, Reach::Recent).await);
            }
            sleep(POLL_INTERVAL).await;
        }
    }

    /// Resizes a terminal while its input holds text. [`check`](Self::check) detects any stale rows that this leaves.
    pub(crate) async fn drag(&self) {
        let (name, columns) = PEOPLE[0];
        self.tmux.write(name, &format!("{} {} finis", TEXTS[4], TEXTS[4])).await;
        self.tmux.wait(name, "finis").await;
        for columns in [45, 100, 50, columns] {
            self.tmux.drag(name, columns).await;
        }
        self.tmux.press(name, "C-c").await;
    }

    /// Checks that each terminal shows each expected line once, and nothing else.
    pub(crate) async fn check(&mut self) {
        for ((name, _), seen) in PEOPLE.iter().zip(&mut self.seen) {
            let mut printed = self.tmux.printed(name, Reach::Whole).await;
            let is_day = |line: &str| line.split(' ').next().is_some_and(|word| word.ends_with("day,"));
            // While a host is down, authors get a warning that a post has too few copies.
            let is_notice = |line: &str| line.starts_with("gaggle: only ");
            let is_greeting = |line: &str| line.starts_with("You are ") || line.starts_with("nothing new yet");
            // A returning user is shown the number of missed notifications.
            let is_count = |line: &str| line.ends_with(" /notifications");
            printed.retain(|line| !is_day(line) && !is_notice(line) && !is_greeting(line) && !is_count(line));
            printed.sort_unstable();
            seen.sort_unstable();
            let more: Vec<_> = printed.iter().filter(|line| seen.binary_search(line).is_err()).collect();
            assert!(more.is_empty(), "{name} sees also {more:#?}");
            let twice: Vec<_> = printed.windows(2).filter(|pair| pair[0] == pair[1]).collect();
            assert!(twice.is_empty(), "{name} sees twice {twice:#?}");
            assert_eq!(printed.len(), seen.len(), "{name} has lost lines");
        }
    }
}

/// A text as [`Tmux::printed`] returns it.
fn in_one_line(text: &str) -> String {
    text.replace('\n', " ")
}
