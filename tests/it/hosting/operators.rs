//! What operators' commands report while hosts are down.

use tokio::time::Instant;

use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{Cluster, PATIENCE, Status, Ups, cli};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn commands_that_print_no_copy_count_still_warn_of_too_few_copies() {
    let mut cluster = Cluster::start_small(Ups::ForEachHost).await;
    cluster.gaggle(&["login", "ann", "--via", "lenss3", "--json"]).await.json();
    for host in ["lenss1", "lenss4"] {
        cluster.kill_host(host).await;
    }
    let profile = cluster.gaggle(&["profile", "--about", "alone"]).await;
    let added = cluster.gaggle(&["device", "add"]).await;
    let code = added.out.split_once("--code ").unwrap().1.lines().next().unwrap();
    let mut login = cluster.command(&["login", "ann", "--code", code]);
    let login = cli::run(login.env("GAGGLE_HOME", cluster.path("laptop")), "").await;
    for ran in [&profile, &added, &login] {
        assert!(ran.status == Some(0) && ran.err.contains("only 1 of 2 copies"), "{ran:?}");
    }
}

/// An attacker who is logged in at the unreachable host could still add a device there.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow: waits for timers"]
async fn a_stolen_account_is_not_called_safe_while_a_host_is_away() {
    let mut cluster = Cluster::start_small(Ups::ForEachHost).await;
    cluster.gaggle(&["login", "jonas", "--json"]).await.json();
    cluster.invite_back("jonas").await;
    cluster.gaggle(&["login", "ann", "--json"]).await.json();
    let invite = text(&cluster.gaggle(&["invite", "--json"]).await.json()["invite"]);
    cluster.kill_host("lenss4").await;
    let undone = cluster.gaggle(&["invite", "--undo", &invite]).await;
    assert!(undone.out.contains("except on hosts") && undone.err.contains(" of 3 copies"), "{undone:?}");
    let password = cli::run(&mut cluster.command(&["password", "--as", "ann"]), "correct horse\n").await;
    assert!(password.out.contains("old one still works") && password.err.contains(" of 3 copies"), "{password:?}");
    let unknown = cluster.gaggle(&["invite", "--undo", "aaaa-bbbb-cccc-dddd"]).await;
    assert!(unknown.err.contains("nothing was revoked") && unknown.err.contains("--back NAME"), "{unknown:?}");
    let early = cluster.gaggle(&["invite", "--back", "jonas"]).await;
    assert!(early.out.contains("this again once all hosts are up") && early.err.contains(" of 3 copies"), "{early:?}");
    cluster.start_host("lenss4");
    cluster.wait("healthy", Status::is_healthy).await;
    let deadline = Instant::now() + PATIENCE;
    // The third copy may be late.
    let late = loop {
        let late = cluster.gaggle(&["invite", "--back", "jonas"]).await;
        if !late.err.contains(" of 3 copies") || Instant::now() > deadline {
            break late;
        }
    };
    assert!(late.out.contains("password, devices and apps of jonas are revoked"), "{late:?}");
}
