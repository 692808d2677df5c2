//! What a suspended user can and cannot do, and what outlives a deleted account.

use std::io::{Cursor, read_to_string};

use serde_json::{Value, json};

use super::{STANDING, id, members, sanction, unsuspend};
use crate::site::Site;
use gaggle_client::v2::admin_model::Event;
use gaggle_client::v2::{Collection, Operation, Value as Stored};
use gaggle_testkit::http::archives::download;
use gaggle_testkit::http::browser::{Browser, PASSWORD, post, report, turn_on};
use gaggle_testkit::http::posts::eventually;
use gaggle_testkit::http::uploads::{fetch, upload};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::samples::media as samples;

const BULK: &str = "/api/gaggle/admin/bulk_actions";

/// The browser's session, for requests with binary bodies.
fn session(site: &Site, user: &Browser) -> App {
    App::at(vec![site.gateway()], user.cookie.split_once('=').unwrap().1)
}

fn delete(user: &mut Browser, password: &str) -> u16 {
    user.send("DELETE", "/api/gaggle/account", &json!({"current_password": password})).status
}

#[test]
fn a_suspended_user_logs_in_reads_the_reason_and_can_do_nothing_else() {
    let site = Site::start();
    let [mut ann, mut eve] = members(&site, ["ann", "eve"]);
    let [bot] = site.users(["bot"]);
    let eve_id = id(&mut eve);
    let (_, codes) = turn_on(&mut eve);
    ann.send("PUT", &format!("/api/gaggle/admin/roles/{eve_id}"), &json!({"role": "moderator"})).ok();
    sanction(&mut ann, &eve_id, "suspend", "Threats");
    sanction(&mut ann, &bot.id, "suspend", "");
    assert_eq!(ann.get("/api/v1/instance").ok()["stats"]["user_count"], 1);

    let mut phone = Browser::at(&site.gateway());
    phone.log_in("eve", "not the password", &codes[0]).is(400, "invalid_grant");
    phone.log_in("eve", PASSWORD, "").is(400, "mfa_required");
    assert_eq!(phone.get(STANDING).status, 401);
    phone.log_in("eve", PASSWORD, &codes[0]).is(403, "suspended");
    let standing = phone.get(STANDING).ok();
    assert_eq!(json!([standing["suspended"], standing["strikes"][0]["text"]]), json!([true, "Threats"]));
    for path in [
        "v1/accounts/verify_credentials",
        "v1/timelines/home",
        "v1/conversations",
        "gaggle/access",
        "gaggle/admin/appeals",
    ] {
        phone.get(&format!("/api/{path}")).is(403, "suspended");
    }
    for path in ["v1/statuses", "gaggle/password", "gaggle/import"] {
        phone.post(&format!("/api/{path}"), json!({"status": "hi", "password": PASSWORD})).is(403, "suspended");
    }
    assert_eq!([STANDING, "/api/gaggle/export/archive.zip"].map(|path| bot.ask("GET", path, "").0), [403; 2]);

    let cookie = phone.cookie.clone();
    phone.post("/logout", json!({})).ok();
    phone.cookie = cookie;
    assert_eq!(phone.get(STANDING).status, 401, "the logout has revoked the token");
    phone.log_in("eve", PASSWORD, &codes[1]).is(403, "suspended");
    unsuspend(&mut ann, &eve_id);
    assert!(phone.is_logged_in());
    eve.post("/api/gaggle/password", json!({"current_password": PASSWORD, "password": "battery staple"})).ok();
    assert!(!phone.is_logged_in(), "a new password also ends a session that began during the suspension");
    assert_eq!(eve.get(STANDING).ok()["suspended"], false);
    assert_eq!(ann.get("/api/v1/instance").ok()["stats"]["user_count"], 2);
}

/// Whether Eve's session and password give any access. All routes must agree with what staff see.
fn is_locked(site: &Site, staff: &mut Browser, eve: &mut Browser) -> bool {
    let is_locked = staff.get("/api/v2/admin/accounts?username=eve").ok()[0]["locked_out"] == true;
    let mut phone = Browser::at(&site.gateway());
    phone.log_in("eve", PASSWORD, "").is(403, "suspended");
    assert_eq!(phone.cookie.is_empty(), is_locked);
    for path in [STANDING, "/api/gaggle/export/following_accounts.csv"] {
        assert_eq!(eve.get(path).status, if is_locked { 403 } else { 200 }, "{path}");
    }
    if is_locked {
        assert_eq!([eve.get("/api/gaggle/export/archive.zip").status, delete(eve, PASSWORD)], [403; 2]);
    }
    is_locked
}

#[tokio::test(flavor = "multi_thread")]
async fn a_suspension_of_an_earlier_release_is_a_lock_until_staff_decide_otherwise() {
    let site = Site::start();
    let [mut ann, mut eve] = members(&site, ["ann", "eve"]);
    let operator = site.operator().await;
    let eve_id = id(&mut eve);
    sanction(&mut ann, &eve_id, "none", "a private review");
    let user = operator.profile(Some("eve".into())).await.unwrap().user;
    let event = Event::new("suspend_account").account(user).detail("a private note");
    operator.moderate(vec![event], vec![Operation::set_account(Collection::Suspend, "eve", Stored::On)]).await.unwrap();
    assert!(is_locked(&site, &mut ann, &mut eve));
    for kind in ["silence", "suspend"] {
        sanction(&mut ann, &eve_id, kind, "");
    }
    assert!(is_locked(&site, &mut ann, &mut eve), "a repeat is no decision to unlock");

    ann.post(&format!("/api/v1/admin/accounts/{eve_id}/action"), json!({"type": "suspend", "lock": false})).ok();
    let standing = eve.get(STANDING).ok();
    assert!(standing["suspended"] == true && !standing.to_string().contains("private"), "{standing}");
    let strike = text(&standing["strikes"][0]["id"]);
    eve.post(&format!("/api/gaggle/strikes/{strike}/appeal"), json!({"text": "Why?"})).ok();
    ann.post(&format!("/api/gaggle/admin/appeals/{strike}/approve"), json!({})).ok();
    assert!(eve.is_logged_in());
    assert_eq!(eve.get(STANDING).ok()["strikes"][0]["appeal"]["state"], "approved");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_lasts_as_long_as_its_suspension() {
    let site = Site::start();
    let [mut ann, mut eve] = members(&site, ["ann", "eve"]);
    let eve_id = id(&mut eve);
    let action = format!("/api/v1/admin/accounts/{eve_id}/action");
    ann.post(&action, json!({"type": "silence", "lock": true})).is(422, "Only a suspension");
    for lock in [true, false, true] {
        ann.post(&action, json!({"type": "suspend", "lock": lock})).ok();
        assert_eq!(is_locked(&site, &mut ann, &mut eve), lock);
    }
    unsuspend(&mut ann, &eve_id);
    let bulk = |ann: &mut Browser, kind: &str| {
        let id = text(&ann.post(BULK, json!({"type": kind, "account_ids": [eve_id]})).ok()["id"]);
        eventually("the bulk action", || (ann.get(&format!("{BULK}/{id}")).ok()["done"] == 1).then_some(()));
        format!("{BULK}/{id}/undo")
    };
    for flags in [&[][..], &["--lock"]] {
        site.gaggle(&[&["suspend", "eve", "--json"], flags].concat()).await.json();
        assert_eq!(is_locked(&site, &mut ann, &mut eve), !flags.is_empty());
        let undo = bulk(&mut ann, "unsuspend");
        assert_eq!(eve.is_logged_in(), flags.is_empty(), "no bulk action opens a stolen account");
        ann.post(&undo, json!({})).ok();
        eventually("its undo", || (!eve.is_logged_in()).then_some(()));
        assert_eq!(is_locked(&site, &mut ann, &mut eve), !flags.is_empty(), "the undo restores the same state");
    }

    unsuspend(&mut ann, &eve_id);
    let undo = bulk(&mut ann, "suspend");
    for lock in [true, false] {
        ann.post(&action, json!({"type": "suspend", "lock": lock})).ok();
    }
    ann.post(&undo, json!({})).ok();
    eventually("one cause", || ann.get("/api/v2/admin/accounts?username=eve").ok()[0]["causes"][1].as_null());
    assert!(!is_locked(&site, &mut ann, &mut eve), "an undo does not lock it again");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lock_outlasts_an_earlier_appeal_and_its_retry_has_no_effect() {
    let site = Site::start();
    let [mut ann, mut eve] = members(&site, ["ann", "eve"]);
    let eve_id = id(&mut eve);
    let lock = ["suspend", "eve", "--lock", "--id", "once", "--json"];
    sanction(&mut ann, &eve_id, "suspend", "Spam");
    let strike = text(&eve.get(STANDING).ok()["strikes"][0]["id"]);
    eve.post(&format!("/api/gaggle/strikes/{strike}/appeal"), json!({"text": "It is really me"})).ok();
    site.gaggle(&lock).await.json();
    ann.post(&format!("/api/gaggle/admin/appeals/{strike}/approve"), json!({})).is(422, "locked");
    unsuspend(&mut ann, &eve_id);
    site.gaggle(&lock).await.json();
    assert!(eve.is_logged_in());
}

#[test]
fn the_text_of_a_suspension_is_private_unless_the_request_shows_it() {
    let site = Site::start();
    let [mut ann, mut eve] = members(&site, ["ann", "eve"]);
    let eve_id = id(&mut eve);
    for (flag, is_set) in [("warn", false), ("warn", true), ("send_email_notification", true)] {
        let form = json!({"type": "suspend", "text": "Threats", "note": "reported by fay", flag: is_set});
        ann.post(&format!("/api/v1/admin/accounts/{eve_id}/action"), form).ok();
        ann.get("/api/gaggle/admin/log?limit=1").is(200, "reported by fay / Threats");
        let strike = eve.get(STANDING).ok()["strikes"][0].to_string();
        unsuspend(&mut ann, &eve_id);
        for seen in [strike, eve.get("/api/v1/notifications?limit=1").body] {
            assert!(seen.contains("Threats") == is_set && !seen.contains("by fay"), "{flag}: {seen}");
        }
    }
}

#[test]
fn a_suspended_user_downloads_everything_and_leaves() {
    let site = Site::start();
    let [mut ann, mut eve] = members(&site, ["ann", "eve"]);
    let ann_id = id(&mut ann);
    let eve_id = id(&mut eve);
    let picture = upload(&session(&site, &eve), &samples::photo());
    post(&mut eve, json!({"status": "my diary", "visibility": "private", "media_ids": [picture["id"]]}));
    post(&mut eve, json!({"status": "for later", "scheduled_at": "2099-01-01T00:00:00Z"}));
    let mention = post(&mut ann, json!({"status": "hello @eve"}));
    ann.post(&format!("/api/v1/accounts/{eve_id}/follow"), json!({})).ok();
    for path in [
        format!("accounts/{ann_id}/follow"),
        format!("accounts/{ann_id}/note"),
        "tags/geese/follow".into(),
        "domain_blocks".into(),
        "filters".into(),
    ] {
        let form = json!({"comment": "the admin", "domain": "loud.example", "phrase": "spider", "context": ["home"]});
        eve.post(&format!("/api/v1/{path}"), form).ok();
    }
    sanction(&mut ann, &eve_id, "suspend", "Threats");

    let mut archive = zip::ZipArchive::new(Cursor::new(download(&session(&site, &eve), "archive.zip"))).unwrap();
    let mut read = |name: &str| read_to_string(archive.by_name(name).expect(name)).unwrap();
    for (file, part) in [
        ("outbox.json", "my diary"),
        ("scheduled_posts.json", "for later"),
        ("following_accounts.csv", "ann@"),
        ("blocked_domains.csv", "loud.example"),
        ("filters.json", "spider"),
        ("hashtags.json", "geese"),
        ("relationships.json", r#""followers":["ann"]"#),
        ("relationships.json", "the admin"),
        ("preferences.json", "privacy"),
        ("strikes.json", "Threats"),
    ] {
        assert!(read(file).contains(part), "{file}: {}", read(file));
    }
    let outbox: Value = read("outbox.json").parse().unwrap();
    let file = text(&outbox["orderedItems"][0]["object"]["attachment"][0]["url"]);
    assert!(archive.by_name(&file[1..]).unwrap().size() > 0);
    let shown = ann.get(&format!("/api/v1/statuses/{}", text(&mention["id"]))).ok();
    assert_eq!(shown["mentions"], json!([]), "the export has filled no shared cache");
    assert_eq!(ann.get(&format!("/api/v1/accounts/{eve_id}")).status, 404);

    assert_eq!([delete(&mut eve, "not the password"), delete(&mut eve, PASSWORD)], [422, 200]);
    eve.get(STANDING).is(403, "deleted");
    ann.get("/api/gaggle/admin/log?limit=1").is(200, "delete_account");
    assert_eq!(ann.get(&format!("/api/v1/admin/accounts/{eve_id}")).status, 404);
}

#[test]
fn a_report_and_its_copy_outlive_both_accounts() {
    let site = Site::start();
    let [mut moe, mut ann, mut eve] = members(&site, ["moe", "ann", "eve"]);
    let picture = upload(&session(&site, &eve), &samples::photo());
    let threat =
        post(&mut eve, json!({"status": "@ann a threat", "visibility": "direct", "media_ids": [picture["id"]]}));
    let path = format!("/api/v1/admin/reports/{}", report(&mut ann, &threat));
    for user in [&mut ann, &mut eve] {
        assert_eq!(delete(user, PASSWORD), 200);
        moe.get("/api/v1/admin/reports").is(200, "a threat");
        let found = moe.get(&path).ok();
        assert_eq!([&found["account"]["username"], &found["target_account"]["username"]], ["ann", "eve"]);
        assert_eq!(fetch(&found["statuses"][0]["media_attachments"][0]["url"], &[]).status(), 200);
    }
    assert_eq!(moe.post(&format!("{path}/resolve"), json!({})).ok()["action_taken"], true);
    eventually("one user", || (moe.get("/nodeinfo/2.0").ok()["usage"]["users"]["total"] == 1).then_some(()));
}
