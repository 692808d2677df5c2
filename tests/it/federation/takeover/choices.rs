//! What members and staff have chosen stays.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::gotosocial::{self, TO_0_21, TO_0_22, id};
use super::story::*;
use super::{list, mastodon, send};
use crate::organisation::provider::{Provider, SECRET};
use crate::organisation::visitor::Visitor;
use gaggle_testkit::http::actions::each;
use gaggle_testkit::http::browser::Browser;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::{Postgres, skip};

/// The lines of a member's notification about the takeover.
fn changes(scene: &Scene, name: &str) -> String {
    list(&scene.app(name), "notifications").iter().filter_map(|one| one["changes"].as_str()).collect()
}

fn has_password(scene: &Scene, name: &str) -> bool {
    Browser::at(&scene.site.gateway()).log_in(name, PASSWORD, "").status == 200
}

/// Sets single sign-on up, and logs a user of the provider in.
async fn log_in(scene: &Scene, provider: &Provider, user: &str) -> Visitor {
    let settings = [("sso.issuer", provider.issuer()), ("sso.client_id", "gaggle"), ("sso.client_secret", "-")];
    let mut command = vec!["config", "set"];
    command.extend(settings.into_iter().flat_map(<[&str; 2]>::from));
    assert_eq!(scene.site.gaggle(&command, SECRET.as_bytes()).await.status, Some(0));
    block_in_place(|| {
        let mut visitor = Visitor::at(&scene.site.gateway());
        visitor.log_in(provider, user);
        visitor
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn the_choices_at_a_gotosocial_stay() {
    let scene = Scene::start().await;
    let provider = Provider::start().await;
    let (mut known, database) = block_in_place(|| gotosocial::write(&scene));
    let [first, formatted, remote, ann, bob, subscription] = [1, 2, 5, 11, 12, 60].map(id);
    let limit = json!({"CanReply": {"Always": ["author", "following"], "WithApproval": ["public"]}, "CanAnnounce": {}});
    let default = json!({"CanReply": {"Always": ["author", "mentioned"]}});
    let rows = format!(
        "{TO_0_21}; {TO_0_22};
         UPDATE statuses SET interaction_policy = '{limit}' WHERE id = '{first}';
         UPDATE statuses SET interaction_policy = '{default}' WHERE id = '{remote}';
         UPDATE statuses SET text = '**bold**', content = '<p><strong>bold</strong></p>' WHERE id = '{formatted}';
         INSERT INTO account_settings (account_id, enable_rss, interaction_policy_public) VALUES ('{ann}', 0, '{default}'), ('{bob}', 1, NULL);
         UPDATE users SET external_id = 'B-1', two_factor_enabled_at = NULL WHERE id = '{bob}';
         UPDATE users SET admin = 1 WHERE id = '{ann}'; UPDATE tokens SET scope = 'read write admin' WHERE id = '{ann}';
         INSERT INTO domain_permission_subscriptions (id, permission_type, as_draft, remove_retracted, uri, created_by_account_id, successfully_fetched_at)
         VALUES ('{subscription}', 1, 0, 1, 'https://lists.test/a.csv', '{ann}', datetime());
         INSERT INTO domain_blocks (id, domain, subscription_id) VALUES ('1', 'listed.test', '{subscription}'), ('2', 'own.test', NULL);
         INSERT INTO domain_limits VALUES ('1', 'loud.test', NULL, 3, 1, 3, 1), ('2', 'a.own.test', NULL, 3, 1, 1, 1);
         INSERT INTO emoji_categories (id, name) VALUES ('1', 'Birds');
         INSERT INTO emojis (id, shortcode, category_id, image_path, image_content_type)
         VALUES ('1', 'duck', '1', 'duck.png', 'image/png'), ('2', 'Duck', NULL, 'other.png', 'image/png')"
    );
    database.execute_batch(&rows).unwrap();
    ["duck.png", "other.png"].into_iter().for_each(|path| scene.add_picture(path));
    let config = scene.site.path("config.yaml");
    let text_of_config = format!(
        "host: {}\noidc-enabled: true\noidc-allowed-groups: [staff, Guests]\noidc-issuer: {}",
        scene.site.gateway(),
        provider.issuer()
    );
    std::fs::write(&config, text_of_config).unwrap();
    known.command.extend(["--config".to_owned(), config.to_str().unwrap().to_owned()]);
    scene.take_over_with(&known, &["--ahead"]).await.json();
    scene.finish(&known).await;

    block_in_place(|| {
        let [ann, bob] = ["ann", "bob"].map(|name| scene.app(name));
        let groups = |status: &Value| status["interaction_policy"]["can_reply"]["automatic_approval"].clone();
        let limited = bob.get(&format!("/api/v1/statuses/{first}"));
        assert_eq!(groups(&limited), json!(["author", "following", "mentioned", "me"]));
        assert_eq!(limited["quote_approval"]["automatic"], json!([]));
        assert_eq!(
            groups(&send(&ann, "statuses", json!({"status": "new", "visibility": "public"}))),
            json!(["author", "mentioned", "me"])
        );
        assert_eq!(bob.get(&format!("/api/v1/statuses/{formatted}"))["content"], "<p><strong>bold</strong></p>");
        assert_eq!(
            ["ann", "bob"].map(|name| Browser::at(&scene.site.gateway()).get(&format!("/@{name}.rss")).status),
            [404, 200]
        );
        let told = changes(&scene, "ann");
        assert!(told.contains("can no longer reply") && told.contains("limits on likes and boosts end"), "{told}");
        assert_eq!(changes(&scene, "bob"), "");
        assert!(told.contains("not linked to single sign-on"), "{told}");
        assert_eq!(["ann", "bob"].map(|name| has_password(&scene, name)), [true, false]);
        let reply = json!({"status": "no", "in_reply_to_id": remote}).to_string();
        let (status, error) = bob.ask("POST", "/api/v1/statuses", &reply);
        assert_eq!(status, 403, "{error}");
        assert!(scene.exceptions().contains(r#"sso.allowed_groups "staff, Guests", sso.only true"#));

        let rule = |block: &Value| {
            json!([block["domain"], block["severity"], block["reject_media"], block["blocklists"]]).to_string()
        };
        let mut rules = Vec::from_iter(list(&ann, "admin/domain_blocks").iter().map(rule));
        rules.sort();
        let listed = r#"["listed.test","suspend",false,["https://lists.test/a.csv"]]"#;
        assert_eq!(rules, [listed, r#"["loud.test","silence",true,null]"#, r#"["own.test","suspend",false,null]"#]);
        assert_eq!(each(&ann.get("/api/v1/custom_emojis"), "/category"), ["Birds"]);
        assert!(scene.exceptions().contains("emojis 2\tits name differs only in case"), "{}", scene.exceptions());
    });
    assert_eq!(log_in(&scene, &provider, "B-1").await.me().ok()["acct"], "bob");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn the_choices_at_a_mastodon_stay() {
    let Some(postgres) = Postgres::start().await else { return skip("this machine has no PostgreSQL") };
    let scene = Scene::start().await;
    let provider = Provider::start().await;
    let known = mastodon::write(&scene, &postgres).await;
    let [first, remote, ann, bob] = [1, 5, 11, 12].map(known.id);
    let relay = scene.peer.url("inbox");
    let rows = format!(
        "INSERT INTO user_roles (id, permissions) VALUES (1, 1); UPDATE users SET role_id = 1 WHERE id = 12;
         UPDATE oauth_access_tokens SET scopes = 'read admin:read' WHERE id = 12;
         INSERT INTO account_statuses_cleanup_policies (id, account_id, enabled, min_status_age, keep_direct, keep_pinned, keep_polls, keep_media,
                                                        keep_self_fav, keep_self_bookmark, min_favs)
         VALUES (1, {ann}, true, 2629746, true, false, false, false, false, false, 3);
         INSERT INTO account_warnings (id, account_id, target_account_id, action, text, overruled_at)
         VALUES (1, {bob}, {ann}, 0, 'Be kind', NULL), (2, {bob}, {ann}, 3000, 'Too loud', now());
         INSERT INTO account_moderation_notes (id, account_id, target_account_id, content) VALUES (1, {bob}, {ann}, repeat('n', 600));
         INSERT INTO relays (id, inbox_url, state) VALUES (1, '{relay}', 2), (2, 'https://idle.test/inbox', 0);
         INSERT INTO identities (id, user_id, provider, uid) VALUES (1, 11, 'openid_connect', 'A-1');
         UPDATE users SET encrypted_password = '' WHERE id = 13;
         UPDATE statuses SET quote_approval_policy = 4 << 16 WHERE id = {remote};
         UPDATE accounts SET followers_url = uri || '/followers' WHERE domain IS NOT NULL;
         INSERT INTO tags (id, name, usable) VALUES (1, 'banned', false)"
    );
    postgres.client().await.batch_execute(&rows).await.unwrap();
    let path = scene.site.path("env");
    let environment = std::fs::read_to_string(&path).unwrap();
    let sso = format!("OMNIAUTH_ONLY=true\nOIDC_ENABLED=true\nOIDC_ISSUER={}", provider.issuer());
    std::fs::write(&path, format!("{environment}\n{sso}")).unwrap();
    scene.take_over_with(&known, &["--ahead"]).await.json();
    scene.finish(&known).await;

    block_in_place(|| {
        let [member, admin] = ["ann", "bob"].map(|name| scene.app(name));
        assert_eq!(member.ask("GET", &format!("/api/v1/statuses/{first}"), "").0, 200);
        assert!(!has_password(&scene, "ann"));
        let quotes = &member.get(&format!("/api/v1/statuses/{remote}"))["quote_approval"];
        assert_eq!(quotes["automatic"], json!(["followers"]));

        assert_eq!(each(&admin.get(&format!("/api/gaggle/admin/accounts/{ann}/warnings")), "/text"), ["Be kind"]);
        let log = admin.get(&format!("/api/gaggle/admin/log?account_id={ann}"));
        let mut entries = Vec::from_iter(
            log.as_array().unwrap().iter().map(|one| (text(&one["action"]), text(&one["detail"]).len())),
        );
        entries.sort();
        let expected = [("note_account", 100), ("note_account", 500), ("silence_account", 35), ("warn_account", 7)];
        assert_eq!(entries, expected.map(|(action, length)| (action.to_owned(), length)));
        assert_eq!(member.get("/api/v1/notifications/unread_count")["count"], 1);
        assert_eq!(scene.peer.take("Follow")["actor"], format!("{}/actor", scene.base()));
        assert!(
            changes(&scene, "cat").contains("needs a password reset") && !changes(&scene, "ann").contains("password")
        );
        assert!(scene.exceptions().contains("tags 1\tGaggle cannot ban a hashtag"));
    });
    let mut ann = log_in(&scene, &provider, "A-1").await;
    let policy = ann.get("/api/gaggle/auto_delete").ok();
    assert_eq!(
        json!(["days", "keep_direct", "keep_pinned", "min_favs"].map(|name| &policy[name])),
        json!([31, true, false, 3])
    );
    assert!(policy["starts_at"].is_string());
}
