//! Later releases of GoToSocial, forks of Mastodon, and the rows that only an old server has.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::gotosocial::{self, TO_0_21, TO_0_22, id};
use super::story::*;
use super::{fetch_status, list, mastodon, posts, texts};
use gaggle_testkit::http::browser::Browser;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{Postgres, skip};

const MEMBERS: [&str; 3] = ["ann", "bob", "cat"];

/// The members who can read a post, and the empty name if a visitor can.
fn readers(scene: &Scene, post: &str) -> Vec<&'static str> {
    let reads = |name: &&str| scene.app(name).ask("GET", &format!("/api/v1/statuses/{post}"), "").0 == 200;
    MEMBERS.into_iter().chain([""]).filter(reads).collect()
}

fn status(scene: &Scene, post: &str) -> Value {
    scene.app("ann").get(&format!("/api/v1/statuses/{post}"))
}

async fn check_gotosocial(migrations: &[&str], postgres: Option<&Postgres>) {
    let scene = Scene::start().await;
    let (mut known, database) = block_in_place(|| gotosocial::write(&scene));
    let [private, pending, deleted, ann, bob, cat] = [2, 8, 9, 11, 12, 13].map(id);
    let more = format!(
        "INSERT INTO statuses (id, account_id, text, visibility, local, federated, pending_approval, in_reply_to_account_id, uri)
         VALUES ('{pending}', '{cat}', 'pending', 2, 1, 1, 1, '{bob}', '-');
         UPDATE statuses SET pinned_at = created_at, sensitive = 1 WHERE id = '{private}'"
    );
    for sql in [more.as_str()].iter().chain(migrations) {
        database.execute_batch(sql).unwrap();
    }
    let has_flags = migrations.contains(&TO_0_22);
    if has_flags {
        let stub = format!(
            "INSERT INTO statuses (id, account_id, visibility, flags, uri) VALUES ('{deleted}', '{ann}', 2, 88, '-')"
        );
        database.execute_batch(&stub).unwrap();
        scene.check_stops(&known, "the value 88 of flags").await;
        database.execute_batch("UPDATE statuses SET flags = 26 WHERE flags = 88").unwrap();
    }
    postgres.into_iter().for_each(|postgres| gotosocial::copy_to(postgres, &database, &mut known));

    scene.finish(&known).await;
    block_in_place(|| {
        posts(&scene, &known, &MEMBERS);
        assert_eq!([readers(&scene, &pending), readers(&scene, &deleted)], [&["bob", "cat"][..], &[]]);
        let pinned = list(&scene.app("bob"), &format!("accounts/{bob}/statuses?pinned=true"));
        assert_eq!((texts(&pinned), &pinned[0]["sensitive"]), (vec!["followers".to_owned()], &json!(true)));
        assert_eq!(scene.app("").get("/api/v2/instance")["title"] == "The Pond", has_flags);
        super::other_server(&scene, &known);
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn the_posts_of_a_gotosocial_0_21_keep_their_readers() {
    check_gotosocial(&[TO_0_21], None).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_posts_of_a_gotosocial_0_22_keep_their_readers() {
    check_gotosocial(&[TO_0_21, TO_0_22], None).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn the_posts_of_a_gotosocial_on_postgresql_keep_their_readers() {
    let Some(postgres) = Postgres::start().await else { return skip("this machine has no PostgreSQL") };
    check_gotosocial(&[TO_0_21, TO_0_22], Some(&postgres)).await;
}

/// Takes a fork over whose seventh post is local-only, and which has scheduled posts with these parameters. Returns for each
/// whether it is for members only.
async fn check_fork(scene: &Scene, postgres: &Postgres, changes: &str, scheduled: &[Value]) -> (Known, Vec<bool>) {
    let known = mastodon::write(scene, postgres).await;
    let [seventh, ann] = [7, 11].map(known.id);
    let mut sql = format!(
        "ALTER TABLE statuses ADD local_only boolean; UPDATE statuses SET deleted_at = NULL, local_only = true WHERE id = {seventh};
         {changes};"
    );
    for (day, params) in (1..).zip(scheduled) {
        sql += &format!("INSERT INTO scheduled_statuses VALUES ({ann}, {day}, '{params}', '2090-01-0{day}');");
    }
    postgres.client().await.batch_execute(&sql).await.unwrap();
    scene.finish(&known).await;
    block_in_place(|| posts(scene, &known, &MEMBERS));

    let mut all = block_in_place(|| list(&scene.app("ann"), "scheduled_statuses"));
    all.sort_by_key(|one| text(&one["scheduled_at"]));
    (known, all.iter().map(|one| one["params"]["members_only"] == true).collect())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_glitch_soc_keeps_its_local_posts_and_its_formats() {
    let Some(postgres) = Postgres::start().await else { return skip("this machine has no PostgreSQL") };
    let scene = Scene::start().await;
    // Without the setting, its timelines are hidden too.
    let changes = "ALTER TABLE statuses ADD content_type text; ALTER TABLE status_edits ADD content_type text; DELETE FROM settings;
                   UPDATE statuses SET content_type = 'text/markdown', text = '**bold**' WHERE text = 'followers';
                   UPDATE statuses SET content_type = 'text/html', text = '<b>bold</b><script>x</script>' WHERE local_only";
    let scheduled = [
        json!({"text": "open"}),
        json!({"text": "here", "local_only": "1"}),
        json!({"text": "here \u{1f441}\u{fe0f}"}),
    ];
    let (known, stay) = check_fork(&scene, &postgres, changes, &scheduled).await;
    assert_eq!(stay, [false, true, true]);
    let contents = [2, 7].map(|number| block_in_place(|| status(&scene, &(known.id)(number)))["content"].take());
    assert_eq!(contents, ["<p><strong>bold</strong></p>"; 2]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_hometown_keeps_its_local_posts_and_their_default() {
    let Some(postgres) = Postgres::start().await else { return skip("this machine has no PostgreSQL") };
    let scene = Scene::start().await;
    let changes = r#"ALTER TABLE statuses ADD activity_pub_type text DEFAULT 'Article';
                     UPDATE users SET settings = '{"default_federation": false, "norss": true}' WHERE id = 11"#;
    let scheduled = [
        json!({"text": "usual"}),
        json!({"text": "open", "local_only": false}),
        json!({"text": ":local_only:", "local_only": false}),
    ];
    assert_eq!(check_fork(&scene, &postgres, changes, &scheduled).await.1, [true, false, true]);
    block_in_place(|| {
        let is_public =
            |body: Value| readers(&scene, &text(&super::send(&scene.app("ann"), "statuses", body)["id"])).contains(&"");
        assert_eq!(
            [json!({"status": "usual"}), json!({"status": "open", "local_only": false})].map(is_public),
            [false, true]
        );
        assert_eq!(
            ["ann", "bob"].map(|name| Browser::at(&scene.site.gateway()).get(&format!("/@{name}.rss")).status),
            [404, 200]
        );
    });
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn an_old_mastodon_loses_no_message_result_or_link() {
    let Some(postgres) = Postgres::start().await else { return skip("this machine has no PostgreSQL") };
    let scene = Scene::start().await;
    let known = mastodon::write(&scene, &postgres).await;
    let [first, private, message, asked, ann, bob, cat, old, gone] = [1, 2, 8, 9, 11, 12, 13, 15, 16].map(known.id);
    let changes = format!(
        "INSERT INTO accounts (id, username, domain, uri, inbox_url) VALUES ({old}, 'old', 'old.test', '', '');
         INSERT INTO statuses (id, account_id, text, visibility, uri)
         VALUES ({message}, {old}, '<p>hi</p>', 3, 'tag:old.test,2017-04-20:objectId=1:objectType=Status');
         INSERT INTO mentions (id, status_id, account_id) VALUES (2, {message}, {ann});
         INSERT INTO statuses (id, account_id, text, visibility, poll_id) VALUES ({asked}, {ann}, 'which?', 0, 1);
         INSERT INTO polls (id, status_id, options, cached_tallies, voters_count, expires_at)
         VALUES (1, {asked}, '[\"a\", \"b\"]', '[7, 2]', 9, '2024-05-02');
         INSERT INTO poll_votes (id, poll_id, account_id, choice) VALUES (1, 1, {bob}, 1);
         INSERT INTO accounts (id, username, suspended_at) VALUES ({gone}, 'gone', now());
         UPDATE accounts SET suspended_at = now() WHERE id = {cat}; INSERT INTO account_deletion_requests (id, account_id) VALUES (1, {cat});
         INSERT INTO media_attachments (id, status_id, type, file_file_name, file_content_type) VALUES (33, {private}, 0, 'Köln.gif', 'image/gif');
         INSERT INTO media_attachments (id, status_id, type, file_file_name, file_content_type) VALUES (34, {first}, 0, 'old.png', 'image/png');
         UPDATE status_edits SET ordered_media_attachment_ids = '{{31, 34}}' WHERE id = 1;
         UPDATE statuses SET ordered_media_attachment_ids = '{{31}}' WHERE id = {first};
         UPDATE media_attachments SET shortcode = 'code' || id;
         INSERT INTO settings (id, var, value) VALUES (2, 'site_extended_description', '--- <h2>Our club</h2>')"
    );
    postgres.client().await.batch_execute(&changes).await.unwrap();
    for file in ["033/original/Köln.gif", "033/small/Köln.png", "034/original/old.png", "034/small/old.png"] {
        scene.add_picture(&format!("media_attachments/files/000/000/{file}"));
    }
    scene.finish(&known).await;

    block_in_place(|| {
        assert_eq!(readers(&scene, &message), ["ann"], "{}", scene.exceptions());
        let poll = &status(&scene, &asked)["poll"];
        assert_eq!(
            [&poll["options"][0]["votes_count"], &poll["options"][1]["votes_count"], &poll["voters_count"]],
            [7, 2, 9]
        );
        let actor = |path: &str| fetch_status(&scene.app(""), &json!(format!("{}{path}", scene.base())));
        assert_eq!(["/users/gone", &format!("/ap/users/{cat}")].map(actor), [410, 200]);
        let about = text(&scene.app("").get("/api/v1/instance/extended_description")["content"]);
        assert_eq!(about, "<p><strong>Our club</strong></p>");

        let found = |path: &str| Browser::at(&scene.site.gateway()).get(path).status;
        let folder = "media_attachments/files/000/000/033";
        for (path, expected) in [
            (format!("/web/statuses/{first}"), 303),
            (format!("/web/@ann/{first}"), 303),
            (format!("/web/accounts/{ann}"), 303),
            ("/media/31".to_owned(), 200),
            ("/media/code31".to_owned(), 200),
            // Only an earlier version of the post has this one.
            ("/media/code34".to_owned(), 200),
            // Those of a followers-only post could be guessed.
            ("/media/code33".to_owned(), 404),
            ("/media/33".to_owned(), 404),
            (format!("/files/{folder}/original/K%C3%B6ln.gif"), 200),
            (format!("/system/{folder}/small/K%C3%B6ln.png"), 200),
        ] {
            assert_eq!(found(&path), expected, "{path}");
        }
    });
}
