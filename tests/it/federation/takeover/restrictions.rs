//! A takeover loses and opens nothing without a word.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::story::*;
use super::{gotosocial, list, mastodon, until};
use gaggle_testkit::http::browser::Browser;
use gaggle_testkit::processes::{Postgres, skip};

#[tokio::test(flavor = "multi_thread")]
async fn the_last_pass_is_asked_for_and_gives_up_no_file_unseen() {
    let scene = Scene::start().await;
    let (known, database) = block_in_place(|| gotosocial::write(&scene));
    let ended = scene.take_over_with(&known, &[]).await;
    assert!(ended.status == Some(2) && ended.err.contains("--finish"), "{ended:?}");
    scene.take_over_with(&known, &["--ahead"]).await.json();

    let runtime = tokio::runtime::Handle::current();
    let shows =
        |command| runtime.block_on(scene.site.gaggle(&[command], b"")).out.contains("takeover has not finished");
    block_in_place(|| until([true; 2], || ["status", "doctor"].map(shows)));
    let doctor = scene.site.gaggle(&["doctor"], b"").await.out;
    assert!(!doctor.contains("cannot discover"), "{doctor}");

    // The copy of the media is from before this picture.
    let [post, media] = [2, 60].map(gotosocial::id);
    let change = format!(
        "INSERT INTO media_attachments (id, type, file_path, file_content_type) VALUES ('{media}', 1, 'new.png', 'image/png');
         UPDATE statuses SET attachments = json_array('{media}') WHERE id = '{post}'"
    );
    database.execute_batch(&change).unwrap();
    for _ in 0..2 {
        let ended = scene.take_over_with(&known, &["--finish"]).await;
        assert!(ended.status == Some(2) && ended.err.contains("lacks 1 of the files, such as new.png"), "{ended:?}");
    }
    scene.add_picture("new.png");
    assert_eq!(scene.take_over_with(&known, &["--finish"]).await.json()["finished"], true);
    block_in_place(|| {
        until(200, || scene.status());
        let post = scene.app("bob").get(&format!("/api/v1/statuses/{post}"));
        assert_eq!(post["media_attachments"].as_array().unwrap().len(), 1);
        until(false, || shows("status"));
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_check_rejects_a_wrong_configuration_and_twins_and_lists_blocks_beyond_the_limit() {
    let scene = Scene::start().await;
    let (known, database) = block_in_place(|| gotosocial::write(&scene));
    let config = scene.site.path("config.yaml");
    let check = async |text: &str| {
        std::fs::write(&config, text.replace("HOST", &scene.site.gateway())).unwrap();
        scene.take_over_with(&known, &["--check", "--config", config.to_str().unwrap()]).await
    };
    for (text, cause) in [
        ("services:\n  gts:\n    environment:\n      GTS_ACCOUNT_DOMAIN: club.example", "has no `host`"),
        ("host: HOST\nstatuses-max-chars: many", "statuses-max-chars"),
        ("host: HOST\naccounts-registration-open: perhaps", "accounts-registration-open"),
    ] {
        let ended = check(text).await;
        assert!(ended.status == Some(2) && ended.err.contains(cause), "{ended:?}");
    }
    let settings =
        check("Host: HOST\nstatuses-max-chars: \"8000\"\naccounts: {registration-open: 'true'}").await.json();
    let settings = ["posts.max_characters", "people.registration"].map(|key| &settings["settings"][key]);
    assert_eq!(settings, ["8000", "open"]);

    let [ann, cat, cy] = [11, 13, 14].map(gotosocial::id);
    let blocks = format!(
        "CREATE TEMP TABLE numbers AS WITH RECURSIVE n(i) AS (SELECT 10000 UNION ALL SELECT i + 1 FROM n WHERE i < 15000) SELECT i FROM n;
         INSERT INTO accounts (id, username, domain, uri, inbox_uri, public_key_uri, public_key, actor_type)
         SELECT 'A' || i, 'u' || i, domain, uri || i, inbox_uri, uri || i || '#key', public_key, 4
         FROM numbers, accounts WHERE id = '{cy}';
         INSERT INTO blocks (id, account_id, target_account_id, uri) SELECT 'B' || i, '{ann}', 'A' || i, '-' FROM numbers"
    );
    database.execute_batch(&blocks).unwrap();
    let rows = check("host: HOST").await.json()["rows"].take();
    let row = rows.as_array().unwrap().iter().find(|row| row["what"] == "blocks").unwrap();
    assert_eq!([&row["taken"], &row["omitted"]], [5_000, 1]);
    assert!(scene.exceptions().contains("omitted\tblocks B15000\t"));

    database.execute_batch(&format!("UPDATE accounts SET username = 'Ann' WHERE id = '{cat}'")).unwrap();
    scene.check_stops(&known, &format!("ann (accounts {ann}) and Ann (accounts {cat})")).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn what_a_mastodon_has_restricted_or_kept_for_its_staff_stays() {
    let Some(postgres) = Postgres::start().await else { return skip("this machine has no PostgreSQL") };
    let scene = Scene::start().await;
    let known = mastodon::write(&scene, &postgres).await;
    let [own, remote, deleted, ann, bob, cat, cy] = [1, 5, 7, 11, 12, 13, 14].map(known.id);
    let changes = format!(
        "INSERT INTO settings (id, var, value) VALUES (2, 'registrations_mode', '--- open');
         INSERT INTO user_roles (id, permissions) VALUES (1, 1); UPDATE users SET role_id = 1 WHERE id = 12;
         UPDATE oauth_access_tokens SET scopes = 'read admin:read' WHERE id = 12;
         UPDATE accounts SET suspended_at = now() WHERE id = {cat};
         UPDATE accounts SET sensitized_at = now() WHERE id = {ann};
         UPDATE statuses SET deleted_at = now() WHERE id = {remote};
         INSERT INTO invites (id, user_id, code) VALUES (1, 13, 'ofbanned'), (2, 11, 'isendless');
         INSERT INTO reports (id, account_id, target_account_id, category, status_ids)
         VALUES (1, {bob}, {ann}, 0, '{{{deleted}}}'), (2, {cat}, {ann}, 0, '{{{deleted}}}'), (3, {bob}, {cy}, 0, '{{{remote}}}')"
    );
    postgres.client().await.batch_execute(&changes).await.unwrap();

    let path = scene.site.path("env");
    let environment = std::fs::read_to_string(&path).unwrap();
    for (name, value, registration) in [
        ("OTHER", "", "open"),
        ("SINGLE_USER_MODE", "true", "closed"),
        ("EMAIL_DOMAIN_ALLOWLIST", "club.test", "invite"),
    ] {
        std::fs::write(&path, format!("{environment}\n{name}={value}")).unwrap();
        let estimate = scene.take_over_with(&known, &["--check"]).await.json();
        assert_eq!(estimate["settings"]["people.registration"], registration);
        assert_eq!(scene.exceptions().contains(name), registration != "open");
    }

    scene.take_over_with(&known, &["--ahead"]).await.json();
    scene.take_over_with(&known, &["--finish"]).await.json();
    block_in_place(|| {
        until(200, || scene.status());
        let signs_up =
            |code: &str| Browser::at(&scene.site.gateway()).sign_up(code, json!({"invite_code": code})).status;
        assert_eq!(["ofbanned", "isendless"].map(|code| signs_up(code) == 200), [false, true]);

        let admin = scene.app("bob");
        assert_eq!(admin.get(&format!("/api/v1/statuses/{own}"))["sensitive"], true);
        let copy = |report: &Value| json!([report["statuses"][0]["content"], report["statuses"][0]["since_report"]]);
        let mut copies = Vec::from_iter(list(&admin, "admin/reports").iter().map(|report| copy(report).to_string()));
        copies.sort();
        let expected =
            ["deleted", "deleted", "remote"].map(|words| json!([format!("<p>{words}</p>"), "deleted"]).to_string());
        assert_eq!(copies, expected, "{}", scene.exceptions());
        for post in [deleted, remote] {
            assert_eq!(scene.app("ann").ask("GET", &format!("/api/v1/statuses/{post}"), "").0, 404);
        }
    });
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_mastodon_that_was_closed_between_two_passes_has_no_address_to_guess() {
    let Some(postgres) = Postgres::start().await else { return skip("this machine has no PostgreSQL") };
    let scene = Scene::start().await;
    let known = mastodon::write(&scene, &postgres).await;
    scene.take_over_with(&known, &["--ahead"]).await.json();

    let path = scene.site.path("env");
    let environment = std::fs::read_to_string(&path).unwrap();
    std::fs::write(&path, format!("{environment}\nDISALLOW_UNAUTHENTICATED_API_ACCESS=true")).unwrap();
    scene.take_over(&known).await.json();
    block_in_place(|| {
        until(200, || scene.status());
        let found = |path: &str| Browser::at(&scene.site.gateway()).get(path).status;
        assert_eq!([&known.picture, "/media/31"].map(found), [200, 404]);
    });
}
