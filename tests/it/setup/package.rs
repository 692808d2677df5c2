//! A machine as the package runs it. No systemd runs here: the tests provide its environment, and run the units' commands.

use std::fs::{self, File};
use std::net::TcpListener;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;

use rustix::process::{Pid, Signal, kill_process};
use tokio::process::Command;

use super::{Machine, assert_fails};
use gaggle_testkit::processes::cli::{Ended, binary, run};
use gaggle_testkit::processes::keeper::Up;
use gaggle_testkit::processes::ports::Ports;
use gaggle_testkit::processes::site::eventually;
use gaggle_testkit::processes::{PATIENCE, skip};

const PACKAGING: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/packaging");

fn packaged(name: &str) -> String {
    fs::read_to_string(Path::new(PACKAGING).join(name)).unwrap()
}

/// The script that a unit runs after its process has ended.
fn stop_script(unit: &str) -> String {
    packaged(unit).split_once("\nExecStopPost=").unwrap().1.split('\'').nth(1).unwrap().replace("$$", "$")
}

async fn shell(script: &str) -> Ended {
    let ended = run(Command::new("sh").args(["-c", script]), "").await;
    assert_eq!(ended.status, Some(0), "{ended:?}");
    ended
}

async fn has_namespaces() -> bool {
    run(Command::new("unshare").args(["--map-root-user", "--mount", "--net", "true"]), "").await.status == Some(0)
}

impl Machine {
    /// Runs `up` as the last arguments of another command.
    fn up_within(&self, wrapper: &[&str]) -> Up {
        let wrapper = Vec::from_iter(wrapper.iter().map(ToString::to_string));
        let up = Up::start(&wrapper, &self.path("topology.toml"), &[], self.home.path().join("up.log"));
        up.wait_ready(PATIENCE);
        up
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_journal_gets_the_priorities_of_the_childrens_lines() {
    let ports = Ports::reserve();
    let a = Machine::new(1);
    a.found(&ports).await;
    let path = a.home.path().join("up.log");
    let journal = File::create(&path).and_then(|file| file.metadata()).unwrap();
    let _up = a.up_within(&["env", &format!("JOURNAL_STREAM={}:{}", journal.dev(), journal.ino())]);
    a.wait_healthy(&["a"]).await;
    let pid = a.gaggle("status").await.json()["hosts"][0]["processes"][2]["pid"].as_i64().unwrap();
    kill_process(Pid::from_raw(pid.try_into().unwrap()).unwrap(), Signal::KILL).unwrap();
    fs::write(a.path("topology.toml"), "invalid").unwrap();
    for (priority, text) in [("<6>", " INFO up "), ("<4>", " WARN not restarting"), ("<4>", "exited: signal")] {
        eventually(text, async || {
            let log = fs::read_to_string(&path).unwrap();
            log.lines().any(|line| line.starts_with(priority) && line.contains(text)).then_some(()).ok_or(log)
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn status_says_why_the_service_does_not_start_until_it_has() {
    let ports = Ports::reserve();
    let a = Machine::new(1);
    a.found(&ports).await;
    let taken = TcpListener::bind(("127.0.0.1", ports.get(8))).unwrap();
    assert_fails(&a.gaggle("up").await, 1, "in use by another program");
    assert_fails(&a.gaggle("status").await, 6, &format!("the last start of a failed: 127.0.0.1:{}", ports.get(8)));
    drop(taken);
    let up = a.up();
    assert_fails(&a.gaggle("up").await, 1, "already running");
    up.signal(Signal::TERM);
    assert_eq!(up.wait(PATIENCE), Some(0));
    assert_fails(&a.gaggle("status").await, 6, "is not running");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a network namespace"]
async fn behind_nat_a_machine_serves_without_a_route_to_its_own_address() {
    if !has_namespaces().await {
        return skip("this machine allows no namespaces");
    }
    let script = r#"ip link set lo up
        "$0" init club --url http://localhost:6080 --address 192.0.2.1 --listen 0.0.0.0
        "$0" up &
        until curl --silent --fail --noproxy '*' http://localhost:6080/readyz && "$0" status; do sleep 0.2; done"#;
    let home = tempfile::tempdir().unwrap();
    let mut command = Command::new("unshare");
    command.args(["--map-root-user", "--net", "--pid", "--kill-child", "--mount-proc", "sh", "-ec", script, binary()]);
    command.env("GAGGLE_HOME", home.path()).env("GAGGLE_TOPOLOGY", home.path().join("topology.toml"));
    let ended = run(&mut command, "").await;
    assert!(ended.out.contains("healthy") && ended.out.contains("192.0.2.1:6101"), "{ended:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a mount namespace"]
async fn a_backup_from_a_shell_does_not_hide_that_the_services_cannot_make_one() {
    if !has_namespaces().await {
        return skip("this machine allows no namespaces");
    }
    let ports = Ports::reserve();
    let a = Machine::new(1);
    a.found(&ports).await;
    drop(a.up());
    ports.wait_until_free();
    let to = format!("{}/to", a.home.path().display());
    assert_eq!(a.gaggle(&format!("config set backup.to {to} --offline")).await.status, Some(0));
    a.gaggle("backup now").await.json();
    let after_timer = stop_script("gaggle-backup.service").replace("/var/lib/gaggle/", a.path("").to_str().unwrap());
    shell(&format!("SERVICE_RESULT=oom-kill; {after_timer}")).await;

    let sandbox = r#"mount --bind -o ro "$0" "$0" && exec "$@""#;
    let _up = a.up_within(&["unshare", "--map-root-user", "--mount", "sh", "-c", sandbox, &to]);
    a.wait_for("status", "gaggle-backup.service failed on a (oom-kill)").await;
    shell(&format!("SERVICE_RESULT=success; {after_timer}")).await;
    a.wait_for("status", "Read-only file system").await;
    a.gaggle(&format!("config set backup.to {to}-writable")).await;
    a.wait_healthy(&["a"]).await;
}

#[tokio::test]
async fn keepalived_is_stopped_only_when_the_service_will_not_restart() {
    for (status, calls) in [("2", "--no-block stop gaggle-keepalived.service\n"), ("1", ""), ("KILL", "")] {
        let script =
            format!(r#"systemctl() {{ echo "$*"; }}; EXIT_STATUS={status}; {}"#, stop_script("gaggle.service"));
        assert_eq!(shell(&script).await.out, calls);
    }
}

#[tokio::test]
async fn the_package_installs_although_it_cannot_change_the_backup_folder() {
    let mocks = r#"PATH=; getent() { :; }; systemctl() { echo "$*"; }
        install() { case "$*" in */var/backups/*) return 1; esac; }"#;
    let postinst = packaged("debian/postinst").replace("/run/systemd/system", "/dev/null");
    let ended = shell(&format!("{mocks}; set -- configure\n{postinst}")).await;
    assert!(ended.out == "enable gaggle.target\n" && ended.err.contains("/var/backups/gaggle"), "{ended:?}");
}

#[tokio::test]
#[ignore = "needs dpkg-deb"]
async fn a_release_has_compose_files_that_need_no_source() {
    let folder = tempfile::tempdir().unwrap();
    let cargo = folder.path().join("cargo");
    let root = folder.path().display();
    let built = format!("{root}/$(uname -m)-unknown-linux-gnu/dist");
    fs::write(&cargo, format!("#!/bin/sh\nmkdir -p {built}; echo 'int main() {{}}' | cc -x c -o {built}/gaggle -"))
        .unwrap();
    fs::set_permissions(&cargo, PermissionsExt::from_mode(0o755)).unwrap();
    let variables = format!("PATH={root}:$PATH CARGO_TARGET_DIR={root} GAGGLE_BUILD=test");
    let sums = shell(&format!("{variables} '{PACKAGING}/build' $(dpkg --print-architecture)")).await.out;
    for name in ["compose.yaml", "compose-three.yaml"] {
        let text = fs::read_to_string(folder.path().join("packages").join(name)).unwrap();
        assert!(
            sums.contains(name) && text.contains("image:") && text.contains("volumes:") && !text.contains("build:")
        );
    }
}
