//! The mirror behind PgBouncer in transaction mode.

use std::process::Stdio;

use tokio::task::block_in_place;

use gaggle_testkit::processes::cli::binary;
use gaggle_testkit::processes::site::eventually;
use gaggle_testkit::processes::{App, Postgres, skip};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL and PgBouncer"]
async fn the_mirror_works_when_each_transaction_gets_another_connection() {
    let Some(postgres) = Postgres::start().await else { return skip("this machine has no PostgreSQL") };
    let Some((_pool, address)) = postgres.pool().await else { return skip("this machine has no PgBouncer") };
    let site = crate::access::start("").await;
    let ann = block_in_place(|| App::register(vec![site.gateway()], "ann"));
    let database = postgres.client().await;

    for (count, words) in (1..).zip(["first", "after a restart"]) {
        let mut mirror = site.program(binary()).args(["mirror", &address]).stderr(Stdio::null()).spawn().unwrap();
        block_in_place(|| ann.post(words));
        eventually(words, async || {
            let rows = database.query("SELECT text FROM gaggle_posts", &[]).await.unwrap_or_default();
            (rows.len() == count).then_some(()).ok_or(rows.len())
        })
        .await;
        mirror.kill().await.unwrap();
    }
}
