//! The supervisor, with shell scripts as children.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::time::Duration;

use super::*;
use gaggle_engine::mesh::testing::{TWO_HOSTS, pair};

/// Supervises W1 and W2. Each runs `script`, and then loops until it gets SIGTERM.
fn start(folder: &Path, script: &str) -> (Supervisor, mpsc::Receiver<ChildEvent>) {
    let program = folder.join("program");
    let begin = format!("#!/bin/sh\ncd {}\nid=$2\ntrap 'exit 0' TERM", folder.display());
    std::fs::write(&program, format!("{begin}\n{script}\nwhile :; do sleep 0.05; done\n")).unwrap();
    std::fs::set_permissions(&program, std::fs::Permissions::from_mode(0o755)).unwrap();
    let options = UpOptions { topology_path: folder.join("t.toml"), topology: pair(), hosts: vec![], log: None };
    Supervisor::start_program(program, options).unwrap()
}

/// Describes the next event without its pid, skipping `Ready` and log lines.
async fn next(events: &mut mpsc::Receiver<ChildEvent>) -> String {
    loop {
        let event = tokio::time::timeout(Duration::from_secs(20), events.recv()).await.unwrap().unwrap();
        match event {
            ChildEvent::Started { id, .. } => return format!("{id} started"),
            ChildEvent::Died { id, how } => return format!("{id} died: {how}"),
            ChildEvent::Restarting { id, after } => return format!("{id} again after {after:?}"),
            ChildEvent::Failed { id, message, .. } => return format!("{id} failed: {message}"),
            ChildEvent::Ready { .. } | ChildEvent::Line { .. } => {}
        }
    }
}

async fn take(events: &mut mpsc::Receiver<ChildEvent>, count: usize) -> Vec<String> {
    let mut seen = Vec::new();
    while seen.len() < count {
        seen.push(next(events).await);
    }
    seen
}

#[tokio::test]
async fn a_dead_child_is_started_again_and_stop_ends_all() {
    let folder = tempfile::tempdir().unwrap();
    // W1 dies once, after W2 runs.
    let script = r#"echo "{\"ready\":\"$id\"}"
        if [ $id = W1 ] && [ ! -e died ]; then
            while [ ! -e w2 ]; do sleep 0.05; done
            touch died; kill -9 $$
        fi
        if [ $id = W2 ]; then touch w2; fi"#;
    let (supervisor, mut events) = start(folder.path(), script);
    let seen = take(&mut events, 5).await;
    let expected = ["W1 started", "W2 started", "W1 died: signal: 9 (SIGKILL)", "W1 again after 100ms", "W1 started"];
    assert_eq!(seen, expected);
    supervisor.stop().await;
    let mut last = Vec::new();
    while let Ok(event) = events.try_recv() {
        last.push(event);
    }
    let died = last.iter().filter(|event| matches!(event, ChildEvent::Died { .. })).count();
    assert_eq!(died, 2, "{last:?}");
}

#[tokio::test]
async fn a_dead_child_is_not_started_while_restarts_are_held() {
    let folder = tempfile::tempdir().unwrap();
    let (supervisor, mut events) = start(folder.path(), "");
    assert_eq!(take(&mut events, 2).await, ["W1 started", "W2 started"]);
    supervisor.hold_restarts();
    supervisor.signal(vec!["W1".parse().unwrap()], Signal::KILL).await.unwrap();
    assert_eq!(take(&mut events, 2).await, ["W1 died: signal: 9 (SIGKILL)", "W1 again after 100ms"]);
    assert!(tokio::time::timeout(Duration::from_millis(400), next(&mut events)).await.is_err());
    supervisor.allow_restarts();
    assert_eq!(next(&mut events).await, "W1 started");
    supervisor.stop().await;
}

#[tokio::test]
async fn a_failed_restart_is_tried_again() {
    let folder = tempfile::tempdir().unwrap();
    // W1 moves the program away and dies, so its restart fails.
    let script = r#"echo "{\"ready\":\"$id\"}"
        if [ $id = W1 ] && [ ! -e died ]; then
            while [ ! -e w2 ]; do sleep 0.05; done
            touch died; mv program hidden; kill -9 $$
        fi
        if [ $id = W2 ]; then touch w2; fi"#;
    let (supervisor, mut events) = start(folder.path(), script);
    let seen = take(&mut events, 5).await;
    assert_eq!(seen[2..], ["W1 died: signal: 9 (SIGKILL)", "W1 again after 100ms", "W1 again after 200ms"]);
    std::fs::rename(folder.path().join("hidden"), folder.path().join("program")).unwrap();
    while next(&mut events).await != "W1 started" {}
    supervisor.stop().await;
}

#[tokio::test]
async fn a_removed_child_waits_for_the_topology_while_a_dead_one_restarts() {
    let folder = tempfile::tempdir().unwrap();
    let script = r#"echo "{\"ready\":\"$id\"}"
        if [ $id = W2 ] && [ ! -e back ]; then echo '{"removed":"W2"}'; exit 0; fi
        if [ ! -e died ]; then sleep 0.5; touch died; kill -9 $$; fi"#;
    let (supervisor, mut events) = start(folder.path(), script);
    let seen = take(&mut events, 6).await;
    assert_eq!(seen[2], "W2 died: exit status: 0");
    assert_eq!(seen[3..], ["W1 died: signal: 9 (SIGKILL)", "W1 again after 100ms", "W1 started"]);
    std::fs::write(folder.path().join("back"), []).unwrap();
    std::fs::write(folder.path().join("t.toml"), TWO_HOSTS).unwrap();
    assert_eq!(next(&mut events).await, "W2 started");
    supervisor.stop().await;
}

#[tokio::test]
async fn a_child_that_exits_cleanly_is_restarted() {
    let folder = tempfile::tempdir().unwrap();
    let script = r#"echo "{\"ready\":\"$id\"}"
        if [ $id = W2 ] && [ ! -e left ]; then touch left; exit 0; fi"#;
    let (supervisor, mut events) = start(folder.path(), script);
    let seen = take(&mut events, 5).await;
    assert_eq!(seen[2..], ["W2 died: exit status: 0", "W2 again after 100ms", "W2 started"]);
    supervisor.stop().await;
}

#[tokio::test]
async fn a_failed_start_is_reported_and_retried_without_stopping_other_children() {
    let folder = tempfile::tempdir().unwrap();
    let script = r#"if [ $id = W2 ] && [ ! -e mended ]; then echo "port 2 is in use" >&2; exit 1; fi
        echo "{\"ready\":\"$id\"}""#;
    let (supervisor, mut events) = start(folder.path(), script);
    let seen = take(&mut events, 4).await;
    assert_eq!(seen[2..], ["W2 died: exit status: 1", "W2 failed: port 2 is in use"]);
    assert!(supervisor.signal(vec!["W2".parse().unwrap()], Signal::CONT).await.is_err(), "W2 is not running");
    std::fs::write(folder.path().join("mended"), []).unwrap();
    assert_eq!(next(&mut events).await, "W2 started");
    supervisor.stop().await;
    let died = [next(&mut events).await, next(&mut events).await];
    assert!(["W1 died", "W2 died"].iter().all(|one| died.iter().any(|event| event.starts_with(one))), "{died:?}");
}

#[tokio::test]
async fn signals_reach_only_the_named_child_and_a_stopped_child_exits_cleanly() {
    let folder = tempfile::tempdir().unwrap();
    let script = r#"echo "{\"ready\":\"$id\"}""#;
    let (supervisor, mut events) = start(folder.path(), script);
    let one: ProcessId = "W1".parse().unwrap();
    let other: ProcessId = "W2".parse().unwrap();
    let mut ready = 0;
    while ready < 2 {
        ready += usize::from(matches!(events.recv().await.unwrap(), ChildEvent::Ready { .. }));
    }
    supervisor.signal(vec![one], Signal::KILL).await.unwrap();
    assert_eq!(next(&mut events).await, "W1 died: signal: 9 (SIGKILL)");
    assert_eq!(take(&mut events, 2).await, ["W1 again after 100ms", "W1 started"]);
    supervisor.signal(vec![other], Signal::STOP).await.unwrap();
    supervisor.stop().await;
    let died = [next(&mut events).await, next(&mut events).await];
    assert!(died.contains(&"W2 died: exit status: 0".to_owned()), "{died:?}");
}
