//! Moderation and packing on a full disk.

use serde_json::json;

use gaggle_testkit::http::browser::{Browser, post, report};
use gaggle_testkit::http::forms::wait_for_current_version;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{App, Cluster, Status, User, skip};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs to mount a file system"]
async fn on_a_full_disk_a_suspension_takes_effect_and_its_report_stays_open() {
    let mut cluster = Cluster::prepare_one_process();
    let [gateway, ..] = cluster.gateways();
    if let Err(why) = cluster.give_small_disk("lenss3", "256m").await {
        return skip(&format!("no disk can be filled, because this machine does not let us mount one: {why}"));
    }
    cluster.start_host("lenss3");
    cluster.wait("healthy", Status::is_healthy).await;
    let anonymous = App::at(vec![gateway.clone()], "");
    tokio::task::block_in_place(|| wait_for_current_version(&anonymous));
    let [mut ann, mut bob] = ["ann", "bob"].map(|name| {
        let mut user = Browser { base: format!("http://{gateway}"), cookie: String::new() };
        user.sign_up(name, json!({})).ok();
        user
    });
    cluster.gaggle(&["admin", "grant", "ann", "--json"]).await.json();
    let spam = post(&mut bob, json!({"status": "spam"}));
    let filed = report(&mut ann, &spam);

    cluster.fill_disk("lenss3", 48 << 20);
    cluster.wait("a full disk", |status| status.alarms.iter().any(|alarm| alarm.contains("lenss3 is full"))).await;
    let action = format!("/api/v1/admin/accounts/{}/action", text(&spam["account"]["id"]));
    ann.post(&action, json!({"type": "suspend", "report_id": filed})).is(507, "full");
    assert!(!bob.is_logged_in());
    assert_eq!(ann.get(&format!("/api/v1/admin/reports/{filed}")).ok()["action_taken"], false);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs to mount a file system"]
async fn a_store_that_lacks_the_space_to_be_packed_raises_an_alarm() {
    let mut cluster = Cluster::prepare_one_process();
    if let Err(why) = cluster.give_small_disk("lenss3", "320m").await {
        return skip(&format!("no disk can be filled, because this machine does not let us mount one: {why}"));
    }
    cluster.start_host("lenss3");
    cluster.wait("healthy", Status::is_healthy).await;
    let ballast = cluster.fill_disk("lenss3", 250 << 20);
    let ann = User::login_at(&cluster, "ann", "lenss3").await.client;
    // Only a table with over 2,048 rows is packed, and the newest rows are still in the journal.
    for _ in 0..150 {
        futures_util::future::try_join_all((0..20).map(|_| async { ann.post("hello").await })).await.unwrap();
    }
    cluster.wait("the alarm", |status| status.alarms.iter().any(|alarm| alarm.contains("to be packed"))).await;
    std::fs::remove_file(ballast).unwrap();
    cluster.wait("its end", Status::is_healthy).await;
}
