//! CHAT on a terminal: the real program, on a pseudo-terminal that a test reads and types into.

use std::process::Stdio;

use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::time::timeout;

use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::terminal::Terminal;
use gaggle_testkit::processes::{Cluster, HOSTS, PATIENCE, Status, Ups, cli};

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
    let mut lines = BufReader::new(up.stdout.take().unwrap()).lines();
    let mut has_url = false;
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
async fn chat_says_when_a_post_has_one_copy() {
    let mut cluster = Cluster::start_small(Ups::ForEachHost).await;
    cluster.gaggle(&["login", "ann", "--json", "--via", "lenss3"]).await.json();
    cluster.kill_host("lenss1").await;
    cluster.kill_host("lenss4").await;
    let chat = ["chat", "--via", "lenss3"];
    let warning = "only 1 of 2 copies";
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
async fn a_line_that_was_never_stored_is_given_back() {
    let mut cluster = Cluster::start_small(Ups::ForEachHost).await;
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
    // The cluster restarts empty, without any account.
    std::fs::rename(cluster.path("data"), cluster.path("lost")).unwrap();
    HOSTS.into_iter().for_each(|host| cluster.start_host(host));
    stays.shows("not stored: one").await;
    leaves.shows("not stored: two").await;
}
