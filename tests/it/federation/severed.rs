//! What users and visitors learn of the site's block of a server.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::admin::{add_rule, admin};
use super::{follow, handle, list, relationship, site, until, user};
use gaggle_testkit::http::actions::each;
use gaggle_testkit::http::archives::download;
use gaggle_testkit::processes::App;

#[tokio::test(flavor = "multi_thread")]
async fn a_user_learns_which_follows_the_sites_block_has_cut_and_still_exports_them() {
    let (here, there) = tokio::join!(site(""), site(""));
    block_in_place(|| {
        let moe = admin(&here, "moe");
        let ann = user(&here, "ann");
        let [bob, cat] = ["bob", "cat"].map(|name| user(&there, name));
        let [bob_here, _] = [&bob, &cat].map(|other| follow(&ann, &handle(other)));
        follow(&bob, &handle(&ann));
        let rule = json!({"domain": there.gateway(), "severity": "suspend", "public_comment": "Spam", "private_comment": "secret"});
        let rule = add_rule(&moe, "block", rule);
        let severed = || each(&ann.get("/api/gaggle/severed"), "/acct");
        until([handle(&bob), handle(&cat)], severed);
        let notices = |user| list(user, "notifications?types[]=severed_relationships");
        until(1, || notices(&ann).len());
        let event = ["type", "followers_count", "following_count"].map(|key| notices(&ann)[0]["event"][key].clone());
        assert_eq!(json!(event), json!(["domain_block", 1, 2]));
        assert!(String::from_utf8(download(&ann, "following_accounts.csv")).unwrap().contains(&handle(&bob)));

        assert_eq!(ann.get("/api/v1/instance/domain_blocks"), json!([]));
        moe.call("PATCH", "/api/gaggle/admin/site", "", &json!({"publish_blocks": true}));
        let published = ann.get("/api/v1/instance/domain_blocks");
        assert_eq!([&published[0]["severity"], &published[0]["comment"]], ["suspend", "Spam"]);
        assert!(!published.to_string().contains("secret"));

        moe.call("DELETE", &rule, "", &Value::Null);
        until(0, || severed().len());
        assert_eq!(relationship(&ann, &bob_here)["following"], true);
        assert_eq!([notices(&ann).len(), notices(&moe).len()], [1, 0]);
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn a_private_site_publishes_no_blocks() {
    let here = site("[people]\npublic = false\n").await;
    block_in_place(|| {
        let moe = admin(&here, "moe");
        add_rule(&moe, "block", json!({"domain": "spam.example", "severity": "suspend"}));
        moe.call("PATCH", "/api/gaggle/admin/site", "", &json!({"publish_blocks": true}));
        assert_eq!(App::at(vec![here.gateway()], "").get("/api/v1/instance/domain_blocks"), json!([]));
    });
}
