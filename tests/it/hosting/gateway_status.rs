//! Any host's `status` says whether each gateway really serves.

use std::fs::File;
use std::net::{Ipv4Addr, TcpListener};
use std::time::SystemTime;

use gaggle_client::Identity;
use rustix::process::Signal;

use gaggle_testkit::processes::https::{get_tls, self_signed};
use gaggle_testkit::processes::site::{NAME, Site, eventually, states};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn another_host_shows_why_a_gateway_does_not_serve() {
    let local = Some(Ipv4Addr::LOCALHOST);
    let processes = [("A1", local), ("A2", None), ("B1", local), ("B2", local)];
    let mut site = Site::new(&processes, "cert = \"c.pem\"\nkey = \"c.key\"");
    let root = self_signed(&site.path("a"), NAME);
    let other_program = TcpListener::bind(site.gateway("B2")).unwrap();
    site.start(&["A1", "A2", "B1", "B2"]).await;

    site.wait("A1", "a missing certificate", |status| states(status) == ["ready", "no_certificate", "no_certificate"])
        .await;
    let shown = site.gaggle("A1", &["status"]).await;
    assert_eq!(shown.status, Some(8), "{shown:?}");
    assert!(shown.out.contains("the gateway B1 of b does not serve: cannot use the certificate"), "{shown:?}");
    assert!(shown.out.contains("install a valid certificate") && !shown.out.contains("healthy"), "{shown:?}");
    let anonymous = site.client(Identity::load_or_make(&site.path("user.key")).unwrap()).await;
    let alarms = eventually("the alarm for users", async || {
        let alarms = anonymous.status().await.unwrap().alarms.join("\n");
        if alarms.contains("B1 of b does not serve") { Ok(alarms) } else { Err(alarms) }
    });
    assert!(!alarms.await.contains("c.pem"), "users see no paths");

    let wrong = self_signed(&site.path("b"), "other.test");
    site.wait("A1", "two other problems", |status| states(status) == ["ready", "certificate_name", "address_in_use"])
        .await;
    let probe = get_tls(site.gateway("B1"), "other.test", &wrong, "/readyz").unwrap();
    assert_eq!((probe.status, probe.body.as_str()), (503, "certificate_name\n"));

    let doctor = site.gaggle("B1", &["doctor"]).await.out;
    let about_b1: Vec<&str> = doctor.lines().filter(|line| line.contains("gateway B1")).collect();
    assert!(
        matches!(about_b1[..], [line] if line.starts_with("! web") && line.contains("not for gaggle.test")),
        "{doctor}"
    );

    drop(other_program);
    let right = self_signed(&site.path("b"), NAME);
    site.wait("A1", "health", |status| states(status) == ["ready"; 3] && status["degraded"] == false).await;
    assert_eq!(get_tls(site.gateway("B1"), NAME, &right, "/readyz").unwrap().status, 200);

    site.kill("B2");
    site.wait("A1", "a dead process", |status| states(status) == ["ready", "ready", "down"]).await;
    let probe = |path| get_tls(site.gateway("A1"), NAME, &root, path).unwrap().status;
    let peers = async |wanted| Some(probe("/readyz?peers")).filter(|status| *status == wanted).ok_or("another status");
    eventually("peers", async || peers(200).await).await;
    site.running["B1"].signal(Signal::STOP);
    site.wait("A1", "a silent host", |status| states(status) == ["ready", "down", "down"]).await;
    eventually("no peers", async || peers(503).await).await;
    assert_eq!(probe("/readyz"), 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_certificate_with_the_modification_time_of_the_last_one_is_loaded() {
    let mut site = Site::new(&[("A1", Some(Ipv4Addr::LOCALHOST))], "cert = \"live/c.pem\"\nkey = \"live/c.key\"");
    let install = |site: &Site, version: &str| {
        let folder = site.path("a").join(version);
        std::fs::create_dir(&folder).unwrap();
        let root = self_signed(&folder, NAME);
        for file in ["c.pem", "c.key"] {
            File::open(folder.join(file)).unwrap().set_modified(SystemTime::UNIX_EPOCH).unwrap();
        }
        std::os::unix::fs::symlink(version, site.path("a/next")).unwrap();
        std::fs::rename(site.path("a/next"), site.path("a/live")).unwrap();
        root
    };
    let first = install(&site, "first");
    site.start(&["A1"]).await;
    eventually("the first certificate", async || get_tls(site.gateway("A1"), NAME, &first, "/readyz")).await;
    let second = install(&site, "second");
    eventually("the second certificate", async || get_tls(site.gateway("A1"), NAME, &second, "/readyz")).await;
}
