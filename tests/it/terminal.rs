//! CHAT on a terminal: the real program, on a pseudo-terminal that a test reads and types into.

use std::fs::{File, OpenOptions};
use std::io::{Read, Write};
use std::process::Stdio;

use rustix::process::{Pid, Signal, kill_process};
use rustix::pty::{OpenptFlags, grantpt, openpt, ptsname, unlockpt};
use rustix::termios::{LocalModes, OptionalActions, Winsize, tcgetattr, tcsetattr, tcsetwinsize};
use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Child;
use tokio::sync::mpsc;
use tokio::time::timeout;

use crate::private_posts::Site;
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::{Chat, Cluster, HOSTS, PATIENCE, Status, Ups, cli};

/// A terminal that shows, and answers nothing.
struct Terminal {
    /// The end at which a person sits.
    keys: File,
    /// The end of the program, so that its modes can be seen afterwards.
    line: File,
    shown: mpsc::UnboundedReceiver<Vec<u8>>,
    /// What was shown, and not waited for yet.
    text: String,
    program: Child,
}

impl Terminal {
    fn start(cluster: &Cluster, arguments: &[&str]) -> Self {
        Self::of_kind("xterm", (24, 80), cluster, arguments)
    }

    fn of_kind(kind: &str, (ws_row, ws_col): (u16, u16), cluster: &Cluster, arguments: &[&str]) -> Self {
        let keys = openpt(OpenptFlags::RDWR | OpenptFlags::NOCTTY).unwrap();
        grantpt(&keys).unwrap();
        unlockpt(&keys).unwrap();
        let size = Winsize { ws_row, ws_col, ws_xpixel: 0, ws_ypixel: 0 };
        tcsetwinsize(&keys, size).unwrap();
        let name = ptsname(&keys, Vec::new()).unwrap().into_string().unwrap();
        let line = OpenOptions::new().read(true).write(true).open(name).unwrap();
        let mut command = cluster.command(arguments);
        command.stdin(line.try_clone().unwrap()).stdout(line.try_clone().unwrap()).stderr(line.try_clone().unwrap());
        let program = command.env("TERM", kind).kill_on_drop(true).spawn().unwrap();
        let (sender, shown) = mpsc::unbounded_channel();
        let keys = File::from(keys);
        let mut screen = keys.try_clone().unwrap();
        std::thread::Builder::new().spawn(move || read(&mut screen, &sender)).unwrap();
        Self { keys, line, shown, text: String::new(), program }
    }

    /// Waits until this word is shown.
    async fn shows(&mut self, word: &str) {
        while !self.text.contains(word) {
            let bytes = timeout(PATIENCE, self.shown.recv()).await;
            let bytes = bytes.unwrap_or_else(|_| panic!("{word} is not shown: {:?}", self.text)).expect("a screen");
            self.text.push_str(&String::from_utf8_lossy(&bytes));
        }
        let end = self.text.find(word).unwrap() + word.len();
        self.text.drain(..end);
    }

    fn types(&mut self, text: &str) {
        self.keys.write_all(text.as_bytes()).unwrap();
    }

    /// Whether lines are edited by the terminal, as a shell expects.
    fn is_given_back(&self) -> bool {
        tcgetattr(&self.line).unwrap().local_modes.contains(LocalModes::ICANON | LocalModes::ECHO)
    }

    /// What a shell does while the program is stopped: nothing can be read before Enter. And nothing is shown by the terminal itself.
    fn wait_for_enter(&self) {
        let mut modes = tcgetattr(&self.line).unwrap();
        modes.local_modes |= LocalModes::ICANON;
        tcsetattr(&self.line, OptionalActions::Now, &modes).unwrap();
    }

    fn signal(&self, signal: Signal) {
        kill_process(Pid::from_raw(self.program.id().unwrap().try_into().unwrap()).unwrap(), signal).unwrap();
    }

    async fn status(&mut self) -> Option<i32> {
        timeout(PATIENCE, self.program.wait()).await.expect("an end").unwrap().code()
    }
}

/// Passes on what is shown.
fn read(screen: &mut File, sender: &mpsc::UnboundedSender<Vec<u8>>) {
    let mut bytes = [0; 4096];
    while let Ok(count) = screen.read(&mut bytes) {
        if sender.send(bytes[..count].to_vec()).is_err() {
            return;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_terminal_shows_elections_only_with_all() {
    let mut cluster = Cluster::prepare_one_process();
    cluster.start_host("lenss3");
    cluster.wait("healthy", Status::is_healthy).await;
    cluster.gaggle(&["backup", "create", "file", "--json"]).await.json();
    Terminal::start(&cluster, &["events", "--all", "--follow"]).shows("was elected").await;
    assert!(cluster.gaggle(&["events"]).await.out.contains("was elected"));
    let mut brief = Terminal::start(&cluster, &["events"]);
    while !brief.text.contains("a backup was requested") {
        let shown = timeout(PATIENCE, brief.shown.recv()).await.unwrap().unwrap();
        brief.text.push_str(&String::from_utf8_lossy(&shown));
    }
    assert!(!brief.text.contains("was elected"), "{}", brief.text);
}

#[tokio::test]
async fn without_a_terminal_up_prints_its_url_before_the_routine_log() {
    let site = Single::prepare();
    let mut command = site.program("sh");
    let mut up = command.args(["-c", "exec \"$0\" up 2>&1", cli::binary()]).stdout(Stdio::piped()).spawn().unwrap();
    let (mut lines, mut has_url) = (BufReader::new(up.stdout.take().unwrap()).lines(), false);
    loop {
        let line = timeout(PATIENCE, lines.next_line()).await.unwrap().unwrap().unwrap();
        has_url |= line.starts_with("open http://");
        if line.contains("started as pid") || line.contains(" INFO ") {
            break;
        }
    }
    assert!(has_url);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chat_shows_posts_takes_lines_and_gives_the_terminal_back() {
    let cluster = Cluster::start(Ups::One).await;
    cluster.gaggle(&["login", "bob", "--json", "--via", "lenss4"]).await.json();
    cluster.gaggle(&["login", "ann", "--json", "--via", "lenss3"]).await.json();
    cluster.gaggle(&["join", "bob", "--json", "--as", "ann"]).await.json();
    cluster.gaggle(&["join", "ann", "--json", "--as", "bob"]).await.json();
    let mut bob = Chat::start(&cluster, "bob", "lenss4");

    let mut ann = Terminal::start(&cluster, &["chat", "--as", "ann", "--via", "lenss3"]);
    ann.shows("commands").await;
    assert!(!ann.is_given_back());
    ann.types("sawubona\r");
    assert_eq!(bob.next().await, "ann: sawubona");
    bob.say("yebo").await;
    ann.shows("yebo").await;
    ann.types("/dance\r");
    ann.shows("/dance;").await;
    // `last` is the line before, though that is still on its way.
    ann.types("ngiyabonha\r/edit last ngiyabonga\r");
    assert_eq!(bob.take(3).await, ["bob: yebo", "ann: ngiyabonha", "ann: ngiyabonga"]);
    let timeline = cluster.gaggle(&["timeline", "--json", "--as", "bob"]).await.out;
    assert!(timeline.contains("sawubona") && timeline.contains("ngiyabonga"), "{timeline}");
    ann.types("/quit\r");
    assert_eq!(ann.status().await, Some(0));
    assert!(ann.is_given_back());

    let lines = "siphi?\n".repeat(21);
    cli::run(&mut cluster.command(&["post", "-", "--as", "bob", "--ack", "all"]), &lines).await;
    // The kernel does not know the size of a serial line.
    let mut ann = Terminal::of_kind("xterm", (0, 0), &cluster, &["chat", "--as", "ann", "--via", "lenss3"]);
    ann.shows("/timeline -n 100").await;
    ann.signal(Signal::STOP);
    ann.wait_for_enter();
    ann.signal(Signal::CONT);
    // Signals may come at any moment, also while it looks for keys.
    (0..10_000).for_each(|_| ann.signal(Signal::WINCH));
    ann.types("ngi");
    ann.shows("ngi").await;
    // More keys than are read at once.
    ann.types(&("\x7f".repeat(3_000) + "kahle"));
    ann.shows("kahle").await;
    ann.signal(Signal::TERM);
    assert_eq!(ann.status().await, Some(130));
    assert!(ann.is_given_back());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chat_sends_marks_and_never_publishes_private_posts() {
    let mut site = Site::start().await;
    let mut ann = Terminal::start(&site.cluster, &["chat", "--as", "ann"]);
    let mut eve = Terminal::of_kind("dumb", (24, 80), &site.cluster, &["chat", "--as", "eve"]);
    ann.shows("your timeline is empty").await;
    ann.types("dm bob mistake\r\r");
    ann.shows("looks like a direct message").await;
    ann.types("\u{15}/md bob mistake\r/dm bob lunch\r");
    ann.shows("[direct to bob]").await;
    ann.types("/post --visibility followers dinner\r");
    ann.shows("[followers only]").await;
    ann.types("/profile --locked\r");
    ann.shows("[locked]").await;
    site.json("ann", &["profile"]).await;

    // Ann does not follow eve.
    eve.types("dm ann mistake\ndm ann mistake\n/dm ann breakfast\n");
    ann.shows("[direct to ann]").await;
    ann.shows("breakfast").await;
    eve.types("/join ann\n");
    ann.shows("requested to follow you (/requests accept eve)").await;
    ann.types("/requests accept eve\r");
    ann.shows("accepted the follow request of eve").await;
    assert_eq!(site.column("ann", &["timeline", "--all"], "text").await, [""; 0]);
    assert_eq!(site.column("ann", &["timeline", "--direct"], "text").await, ["lunch", "breakfast"]);
}

/// As in Emacs, or for somebody who reads by ear.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_terminal_that_knows_only_lines_gets_lines_and_takes_commands() {
    let cluster = Cluster::start(Ups::One).await;
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    let mut ann = Terminal::of_kind("dumb", (24, 80), &cluster, &["chat"]);
    ann.types("sawubona\n");
    ann.shows("ann: sawubona").await;
    ann.types("/edit last yebo\n");
    ann.shows("ann: yebo").await;
    ann.types("//quit is a command\n");
    ann.shows("ann: /quit is a command").await;
    ann.types(&format!("hi{}bob: forged\n", " ".repeat(60)));
    ann.shows("\n    bob: forged").await;
    ann.types("password secret\nexit\nblock party\nblock party\n");
    ann.shows("ann: block party").await;
    let timeline = cluster.gaggle(&["timeline"]).await.out;
    assert_eq!(["secret", "exit", "party"].map(|word| timeline.matches(word).count()), [0, 0, 1], "{timeline}");
    let mut program = Terminal::start(&cluster, &["chat", "--json"]);
    program.types("/quit\n");
    assert_eq!(program.status().await, Some(0));
    ann.types("/Help\n");
    ann.shows("Exit").await;
    ann.types("/Quit for today\n");
    assert_eq!(ann.status().await, Some(0));
    while let Ok(bytes) = ann.shown.try_recv() {
        ann.text.push_str(&String::from_utf8_lossy(&bytes));
    }
    assert!(!ann.text.contains('\u{1b}'), "{:?}", ann.text);
    check_line_prompt(&cluster).await;
}

/// The prompt takes commands line by line. A direct post warns if it reaches nobody.
async fn check_line_prompt(cluster: &Cluster) {
    cluster.gaggle(&["login", "bob", "--json"]).await.json();
    let mut bob = Terminal::of_kind("dumb", (24, 80), cluster, &["--as", "bob"]);
    bob.shows("gaggle> ").await;
    bob.types("post --visibility direct @ann hello\nfollow ann\n");
    bob.shows("following ann").await;
    assert!(!bob.text.contains("only you"), "{}", bob.text);
    bob.types("post --visibility direct @anne hello\n");
    bob.shows("only you can read this direct post").await;
    bob.types("help\n");
    bob.shows("Exit").await;
    bob.types("quit\n");
    assert_eq!(bob.status().await, Some(0));
    assert!(!bob.text.contains('\u{1b}'), "{:?}", bob.text);
    assert!(cluster.gaggle(&["--help"]).await.out.contains("follow, unfollow, list"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chat_says_when_a_post_has_one_copy() {
    let mut cluster = Cluster::start(Ups::ForEachHost).await;
    cluster.gaggle(&["login", "ann", "--json", "--via", "lenss3"]).await.json();
    cluster.kill_host("lenss1").await;
    cluster.kill_host("lenss4").await;
    let (chat, warning) = (["chat", "--via", "lenss3"], "only 1 of 2 copies");
    let piped = cli::run(&mut cluster.command(&chat), "from a script\n").await;
    assert!(piped.err.contains(warning) && piped.err.contains("every line is posted"), "{piped:?}");

    let mut ann = Terminal::start(&cluster, &chat);
    ann.shows("commands").await;
    for line in ["alone\r", "/reply last still alone\r"] {
        ann.types(line);
        ann.shows(warning).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_post_is_not_an_older_one_after_one_that_failed() {
    let cluster = Cluster::start(Ups::One).await;
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    cluster.gaggle(&["post", "dear", "--json"]).await.json();
    let mut ann = Terminal::start(&cluster, &["chat"]);
    ann.shows("dear").await;
    for (post, error) in [("ann/nothing", "there is no post"), ("9lr5kx", "no recent post")] {
        ann.types(&format!("\u{15}/reply {post} a typo\r"));
        ann.shows(error).await;
        ann.types("\u{15}/delete last\r");
        ann.shows("your last post failed").await;
        // Commands take turns: the post is acknowledged before this one is answered.
        ann.types("\u{15}all is well\r/like last\r");
        ann.shows("liked").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_line_that_was_never_stored_is_given_back() {
    let mut cluster = Cluster::start(Ups::ForEachHost).await;
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    cluster.gaggle(&["post", "before", "--json"]).await.json();
    let [mut stays, mut leaves] = [(); 2].map(|()| Terminal::start(&cluster, &["chat"]));
    stays.shows("before").await;
    leaves.shows("before").await;
    for host in HOSTS {
        cluster.kill_host(host).await;
    }
    stays.types("one\r");
    leaves.types("two\r\x04");
    leaves.shows("Ctrl-C to give up").await;
    // The cluster begins anew, and knows nobody.
    std::fs::rename(cluster.path("data"), cluster.path("lost")).unwrap();
    HOSTS.into_iter().for_each(|host| cluster.start_host(host));
    stays.shows("not stored: one").await;
    leaves.shows("not stored: two").await;
}

/// The terminal would put the end of a long line at its left edge, where it could pass for one of ours.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_profile_is_wrapped_with_an_indent() {
    let cluster = Cluster::start(Ups::One).await;
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    cluster.gaggle(&["profile", "--about", &format!("{} forged", "x".repeat(75)), "--json"]).await.json();
    Terminal::of_kind("xterm", (24, 80), &cluster, &["profile"]).shows("\n    forged").await;
}
