//! Notices of sanctions, and appeals against them.

use serde_json::{Value, json};

use super::{STANDING, id, members, notifications, sanction, unsuspend};
use crate::site::Site;
use gaggle_testkit::http::browser::{Browser, Reply, post};
use gaggle_testkit::http::posts::eventually;
use gaggle_testkit::processes::app::text;

const APPEALS: &str = "/api/gaggle/admin/appeals";
const BULK: &str = "/api/gaggle/admin/bulk_actions";

/// Orders or undoes a bulk action, and returns it once it is finished.
fn bulk(staff: &mut Browser, path: &str, form: Value) -> Value {
    let path = format!("{BULK}/{}", text(&staff.post(path, form).ok()["id"]));
    eventually("the bulk action", || Some(staff.get(&path).ok()).filter(|action| action["finished"] == true))
}

fn newest(user: &mut Browser) -> Value {
    user.get(STANDING).ok()["strikes"][0].take()
}

fn appeal(user: &mut Browser, strike: &Value, words: &str) -> Reply {
    user.post(&format!("/api/gaggle/strikes/{}/appeal", text(&strike["id"])), json!({"text": words}))
}

fn decide(staff: &mut Browser, strike: &Value, verdict: &str) -> u16 {
    staff.post(&format!("{APPEALS}/{}/{verdict}", text(&strike["id"])), json!({})).status
}

#[test]
fn staff_decide_one_appeal_for_each_suspension() {
    let site = Site::start();
    let [mut ann, mut eve, mut bob] = members(&site, ["ann", "eve", "bob"]);
    let eve_id = id(&mut eve);
    sanction(&mut ann, &eve_id, "suspend", &"🪿".repeat(2_000));
    let first = newest(&mut eve);
    let longest = "🪿".repeat(1_000);
    assert_eq!(appeal(&mut bob, &first, "Not mine").status, 404);
    let attempts = [" ", &"a".repeat(1_001), &longest, &longest, "Another"];
    assert_eq!(attempts.map(|words| appeal(&mut eve, &first, words).status), [422, 422, 200, 200, 422]);
    assert_eq!(notifications(&mut ann, "admin.appeal").len(), 1);
    assert_eq!(ann.get(APPEALS).ok()[0]["appeal"]["text"], longest);
    assert_eq!(
        [bob.get(APPEALS).status, decide(&mut bob, &first, "approve"), decide(&mut ann, &first, "reject")],
        [403, 403, 200]
    );
    assert_eq!(newest(&mut eve)["appeal"]["state"], "rejected");
    assert_eq!(ann.get(APPEALS).ok(), json!([]));
    ann.get(&format!("{APPEALS}?resolved=true")).is(200, "rejected");

    unsuspend(&mut ann, &eve_id);
    sanction(&mut ann, &eve_id, "suspend", "Again");
    assert_eq!(decide(&mut ann, &first, "approve"), 200);
    assert!(!eve.is_logged_in(), "an old appeal lifts no later suspension");
    let second = newest(&mut eve);
    appeal(&mut eve, &second, "A mistake").ok();
    assert_eq!(["approve", "approve", "reject"].map(|verdict| decide(&mut ann, &second, verdict)), [200, 200, 422]);
    assert!(eve.is_logged_in());
    ann.get("/api/gaggle/admin/log?limit=1").is(200, "approve_appeal");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_author_learns_of_a_removal_and_can_appeal() {
    let site = Site::start();
    let [mut ann, mut moe] = members(&site, ["ann", "moe"]);
    site.gaggle(&["admin", "grant", "moe", "--moderator", "--json"]).await.json();
    let rude = post(&mut moe, json!({"status": "rude"}));
    for _ in 0..2 {
        ann.send("PUT", &format!("/api/gaggle/admin/removed/{}", text(&rude["id"])), &json!({"text": "Be kind"})).ok();
    }
    let found = notifications(&mut moe, "moderation_warning");
    let warning = &found[0]["moderation_warning"];
    let shown = json!([found.len(), warning["action"], warning["text"], warning["status_ids"]]);
    assert_eq!(shown, json!([1, "delete_statuses", "Be kind", [rude["id"]]]));

    let strike = newest(&mut moe);
    assert_eq!(strike["status_text"], "rude");
    appeal(&mut moe, &strike, "It was a joke").ok();
    assert_eq!(moe.get(APPEALS).ok(), json!([]), "moderators do not decide their own appeals");
    assert_eq!([decide(&mut moe, &strike, "approve"), decide(&mut ann, &strike, "approve")], [404, 200]);
    ann.get(&format!("/api/v1/statuses/{}", text(&rude["id"]))).is(200, "rude");

    site.gaggle(&["remove", &text(&rude["url"]), "--json"]).await.json();
    assert_eq!(notifications(&mut moe, "moderation_warning").len(), 2);
}

#[test]
fn an_appeal_belongs_to_one_cause_and_returns_with_it() {
    let site = Site::start();
    let [mut ann, mut eve] = members(&site, ["ann", "eve"]);
    let eve_id = id(&mut eve);
    sanction(&mut ann, &eve_id, "suspend", "Spam");
    let spam = newest(&mut eve);
    appeal(&mut eve, &spam, "A mistake").ok();
    let before = [eve.get(STANDING).ok(), ann.get(APPEALS).ok()];
    let pardon = bulk(&mut ann, BULK, json!({"type": "unsuspend", "account_ids": [eve_id]}));
    assert!(eve.is_logged_in());
    bulk(&mut ann, &format!("{BULK}/{}/undo", text(&pardon["id"])), json!({}));
    assert_eq!([eve.get(STANDING).ok(), ann.get(APPEALS).ok()], before);

    sanction(&mut ann, &eve_id, "suspend", "Threats");
    assert_eq!((decide(&mut ann, &spam, "approve"), eve.is_logged_in()), (200, false));
    let causes = ann.get(&format!("/api/v1/admin/accounts/{eve_id}")).ok()["causes"].take();
    let shown = json!([causes[0]["type"], causes[0]["by"], causes[0]["text"], causes[0]["strike_id"], causes[1]]);
    assert_eq!(shown, json!(["decision", "ann", "Threats", newest(&mut eve)["id"], null]));
}

#[test]
fn only_the_admin_decides_about_a_moderator() {
    let site = Site::start();
    let [mut ann, mut moe, mut max, mut bob] = members(&site, ["ann", "moe", "max", "bob"]);
    for staff in [&mut moe, &mut max] {
        ann.send("PUT", &format!("/api/gaggle/admin/roles/{}", id(staff)), &json!({"role": "moderator"})).ok();
    }
    let action = bulk(&mut ann, BULK, json!({"type": "suspend", "account_ids": [id(&mut max), id(&mut bob)]}));
    for (user, status) in [(&mut max, 403), (&mut bob, 200)] {
        let strike = newest(user);
        appeal(user, &strike, "Why?").ok();
        assert_eq!(decide(&mut moe, &strike, "reject"), status);
    }
    assert_eq!(ann.get(APPEALS).ok()[0]["id"], newest(&mut max)["id"]);
    for (staff, kept) in [(&mut moe, 1), (&mut ann, 0)] {
        let undone = bulk(staff, &format!("{BULK}/{}/undo", text(&action["id"])), json!({}));
        assert_eq!(json!([undone["kept"], bob.is_logged_in(), max.is_logged_in()]), json!([kept, true, kept == 0]));
    }
}
