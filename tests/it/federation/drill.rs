//! A practice restore of a federating site, which has the site's key, followers and outbox.

use tokio::task::block_in_place;

use super::{follow, handle, home, site, until, user};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::site::eventually;

#[tokio::test(flavor = "multi_thread")]
async fn a_drill_ends_only_after_confirmation_and_federates_only_at_the_pinned_url() {
    let (mut here, mut there) = tokio::join!(site(""), site(""));
    let gaggle = async |site: &Single, line: &str| site.gaggle(&Vec::from_iter(line.split(' ')), b"").await;
    for site in [&here, &there] {
        let is_ready = async || gaggle(site, "federation status --json").await.out.find(r#""ready":true"#).ok_or(());
        eventually("the site's key", is_ready).await;
    }
    let (ann, bob) = block_in_place(|| (user(&here, "ann"), user(&there, "bob")));
    block_in_place(|| follow(&bob, &handle(&ann)));
    there.stop();
    block_in_place(|| ann.post("queued"));

    // The same data serves as a drill at another address.
    here.stop();
    let file = here.path("topology.toml");
    let elsewhere = format!("127.0.0.1:{}", here.ports.get(3));
    let original = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, original.replace(&here.gateway(), &elsewhere)).unwrap();
    gaggle(&here, "config set backup.drill true --offline --json").await.json();
    tokio::join!(here.start(), there.start());
    let asked = gaggle(&here, "config unset backup.drill").await;
    let when = format!("are sent once this cluster federates at http://{}", here.gateway());
    assert!(asked.status == Some(2) && asked.err.contains(&when) && !asked.err.contains("; 0 activities"), "{asked:?}");
    assert_eq!(gaggle(&here, "config get backup.drill --json").await.json()["value"], true);

    gaggle(&here, "config unset backup.drill --yes --json").await.json();
    eventually("the alarm", async || {
        let status = gaggle(&here, "status --json").await;
        if status.out.contains("federation is paused: other servers know this site as") { Ok(()) } else { Err(status) }
    })
    .await;
    assert_eq!(gaggle(&here, "federation status --json").await.json()["ready"], false);
    block_in_place(|| {
        assert_eq!(App::at(vec![elsewhere], "").ask("POST", "/inbox", "{}").0, 503);
        assert_eq!(home(&bob), [""; 0]);
    });

    std::fs::write(&file, original).unwrap();
    block_in_place(|| until(["queued"], || home(&bob)));
}
