//! Chat and the prompt on a pseudo-terminal.

use rustix::process::Signal;

use super::private_posts::Users;
use crate::site::{OPEN, Site};
use gaggle_testkit::processes::terminal::Terminal;
use gaggle_testkit::processes::{Chat, Cluster, cli};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chat_shows_and_sends_posts_and_restores_the_terminal() {
    let cluster = Site::replicated(OPEN);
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
    // `last` is the previous line, although it is not acknowledged yet.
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
    let mut users = Users::start().await;
    let mut ann = Terminal::start(&users.cluster, &["chat", "--as", "ann"]);
    let mut eve = Terminal::of_kind("dumb", (24, 80), &users.cluster, &["chat", "--as", "eve"]);
    ann.shows("your timeline is empty").await;
    ann.types("dm bob mistake\r\r");
    ann.shows("looks like a direct message").await;
    ann.types("\u{15}/md bob mistake\r/dm bob lunch\r");
    ann.shows("[direct to bob]").await;
    ann.types("/post --visibility followers dinner\r");
    ann.shows("[followers only]").await;
    ann.types("/profile --locked\r");
    ann.shows("[locked]").await;
    users.json("ann", &["profile"]).await;

    // Ann does not follow eve.
    eve.types("dm ann mistake\ndm ann mistake\n/dm ann breakfast\n");
    ann.shows("[direct to ann]").await;
    ann.shows("breakfast").await;
    eve.types("/join ann\n");
    ann.shows("requested to follow you (/requests accept eve)").await;
    ann.types("/requests accept eve\r");
    ann.shows("accepted the follow request of eve").await;
    assert_eq!(users.column("ann", &["timeline", "--all"], "text").await, [""; 0]);
    assert_eq!(users.column("ann", &["timeline", "--direct"], "text").await, ["lunch", "breakfast"]);
}

/// As in Emacs, or with a screen reader.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn chat_works_line_by_line_on_a_dumb_terminal() {
    let cluster = Site::start();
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
async fn after_a_failed_post_last_does_not_mean_an_older_one() {
    let cluster = Site::start();
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    cluster.gaggle(&["post", "dear", "--json"]).await.json();
    let mut ann = Terminal::start(&cluster, &["chat"]);
    ann.shows("dear").await;
    for (post, error) in [("ann/nothing", "there is no post"), ("9lr5kx", "no recent post")] {
        ann.types(&format!("\u{15}/reply {post} a typo\r"));
        ann.shows(error).await;
        ann.types("\u{15}/delete last\r");
        ann.shows("your last post failed").await;
        // Commands run in order, so the post is acknowledged before this one.
        ann.types("\u{15}all is well\r/like last\r");
        ann.shows("liked").await;
    }
}

/// The terminal would put the end of a long line at its left edge, where it could pass for one of ours.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_profile_is_wrapped_with_an_indent() {
    let cluster = Site::start();
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    cluster.gaggle(&["profile", "--about", &format!("{} forged", "x".repeat(75)), "--json"]).await.json();
    Terminal::of_kind("xterm", (24, 80), &cluster, &["profile"]).shows("\n    forged").await;
}
