//! A cluster that has imported an export reads as the one that wrote it.

use serde_json::{Value, json};

use crate::data::released::columns;
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::site::eventually;

/// The time, kind and author of each line of an export, sorted.
pub(crate) fn events(export: &str) -> Vec<String> {
    let lines = export.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let event = |line: Value| json!([line["at"], line["kind"], line["setting"], line["by"]["name"]]).to_string();
    let mut events: Vec<String> = lines.map(event).collect();
    events.sort();
    events
}

async fn run(single: &Single, command: &str) -> Value {
    let arguments: Vec<&str> = command.split(' ').chain(["--json"]).collect();
    columns(
        &single.gaggle(&arguments, b"").await,
        &["text", "at", "edited", "boosted_by", "likes", "kind", "by", "name"],
    )
}

const HISTORY: &str = "\
post early --id b0 --as bob
post far --id c0 --as cat
join bob --as ann
boost cat/c0 --as bob
post root --id b1 --as bob
reply bob/b1 middle --id b2 --as bob
reply bob/b2 leaf --id b3 --as bob
like bob/b1 --as ann
edit bob/b1 edited --as bob
delete bob/b2 --as bob
post top --id c1 --as cat
reply cat/c1 @ann --id c2 --visibility direct --as cat
reply cat/c2 bottom --id c3 --visibility public --as cat
delete cat/c2 --as cat
post own --as ann
profile --locked --as bob
join bob --as cat
post hush --visibility followers --as bob";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn timelines_threads_and_notifications_read_as_before() {
    let mut old = Single::prepare();
    let mut new = Single::prepare();
    old.start().await;
    for name in ["ann", "bob", "cat"] {
        run(&old, &format!("login {name}")).await;
    }
    eventually("the current cluster version", async || {
        let ended = old.gaggle(&["profile", "--default-visibility", "public"], b"").await;
        if ended.status == Some(0) { Ok(()) } else { Err(ended) }
    })
    .await;
    for command in HISTORY.lines() {
        run(&old, command).await;
    }
    let export = old.gaggle(&["export"], b"").await;
    assert!(export.err.contains("exported 1 private or direct post;"), "{export:?}");
    assert_eq!(old.gaggle(&["export", "--no-private-posts"], b"").await.err, "");

    new.start().await;
    for _ in 0..2 {
        assert_eq!(new.gaggle(&["import", "-", "--json"], export.out.as_bytes()).await.json()["idle"], 0);
        assert_eq!(events(&new.gaggle(&["export"], b"").await.out), events(&export.out));
    }
    for name in ["ann", "bob", "cat"] {
        let key = format!("home/.local/share/gaggle/profiles/{name}/key");
        std::fs::create_dir_all(new.path(&key).parent().unwrap()).unwrap();
        std::fs::copy(old.path(&key), new.path(&key)).unwrap();
        run(&new, &format!("login {name}")).await;
    }
    for (command, count) in [
        ("timeline --as ann", 5),
        ("timeline --as cat", 3),
        ("thread cat/c1 --as ann", 2),
        ("thread cat/c3 --as bob", 1),
        ("thread bob/b1 --as ann", 2),
        ("thread bob/b3 --as ann", 2),
        ("notifications --all --as bob", 3),
        ("requests --as bob", 1),
    ] {
        let before = run(&old, command).await;
        assert_eq!(before.as_array().unwrap().len(), count, "{command}: {before}");
        assert_eq!(run(&new, command).await, before, "{command}");
    }
}
