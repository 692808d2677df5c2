//! Whole forms as apps send them, and the odd values that the first release accepted.

use serde_json::{Value, json};

use super::start;
use gaggle_testkit::http::forms::{act, send, with_scopes};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

fn update(user: &App, form: &str) -> Value {
    let reply = send(user, "PATCH", "/api/v1/accounts/update_credentials", &[], form);
    assert_eq!(reply.status, 200, "{form}: {reply:?}");
    reply.json
}

fn count(list: &Value) -> usize {
    list.as_array().unwrap().len()
}

fn check_private_preset([ann, bob, cat]: &[App; 3], anonymous: &App) {
    for (follower, followee) in [(ann, bob), (bob, ann), (cat, ann)] {
        act(follower, &format!("accounts/{}/follow", followee.id), "");
    }
    act(bob, &format!("statuses/{}/favourite", act(ann, "statuses", "status=quince")), "");
    let lists = |reader: &App| {
        [(ann, "followers"), (ann, "following"), (bob, "followers"), (bob, "following")]
            .map(|(of, list)| count(&send(reader, "GET", &format!("/api/v1/accounts/{}/{list}", of.id), &[], "").json))
    };
    let found = || [ann, bob, cat].map(|user| count(&user.get("/api/v2/search?q=quince")["statuses"]));
    let hints = || {
        let familiar = cat.get(&format!("/api/v1/accounts/familiar_followers?id[]={}", bob.id));
        (count(&familiar[0]["accounts"]), cat.get("/api/v2/suggestions").to_string().contains("friends_of_friends"))
    };
    let me = update(ann, "locked=true&source[privacy]=private&indexable=false&hide_collections=true");
    let shown = json!([me["locked"], me["source"]["privacy"], me["indexable"], me["source"]["hide_collections"]]);
    assert_eq!(shown, json!([true, "private", false, true]));
    assert_eq!([ann, cat, anonymous].map(lists), [[2, 1, 1, 1], [1, 0, 0, 0], [0; 4]]);
    assert_eq!((found(), hints()), ([1, 1, 0], (0, false)));
    update(ann, "locked=false&source[privacy]=public&indexable=true&hide_collections=false");
    assert_eq!((lists(anonymous), found(), hints()), ([2, 1, 1, 1], [1; 3], (1, true)));
}

fn check_profile(ann: &App, bob: &App) {
    let field = |at| format!("fields_attributes[{at}][name]={at:0100}&fields_attributes[{at}][value]={at:0100}");
    update(ann, &[0, 1, 2, 3, 4].map(field).join("&"));
    update(ann, "avatar_description=goose&header_description=pond&attribution_domains[]=https://A.example/");
    let source = &update(ann, "source[quote_policy]=mutuals")["source"];
    assert_eq!(json!([source["attribution_domains"], source["quote_policy"]]), json!([["a.example"], "nobody"]));
    let seen = bob.get(&format!("/api/v1/accounts/{}", ann.id));
    assert_eq!([&seen["avatar_description"], &seen["header_description"]], ["goose", "pond"]);
    assert_eq!(seen["fields"][4]["name"], format!("{:0100}", 4));
    let me = update(ann, &format!("attribution_domains[]=&{}", field(0)));
    assert_eq!([&me["fields"], &me["source"]["attribution_domains"]].map(count), [1, 0]);
}

fn check_odd_values(ann: &App, bob: &App) {
    // 1,000 code points, with a link that is shorter than the 23 that it counts.
    let full = format!("{:x>1000}", format!("+http://{}", bob.gateways[0]));
    let post = act(bob, "statuses", &format!("status={full}&quote_approval_policy=mutuals"));
    assert_eq!(ann.get(&format!("/api/v1/statuses/{post}"))["quote_approval"]["current_user"], "denied");
    assert_eq!(ann.get("/api/v1/timelines/public?max_id=None&since_id=nil")[0]["id"], post);
    assert_eq!(ann.get(&format!("/api/v1/statuses?{}id[]={post}", "id[]=1&".repeat(41)))[0]["id"], post);
    let relate = |verb: &str, body: Value| ann.call("POST", &format!("/api/v1/accounts/{}/{verb}", bob.id), "", &body);
    assert_eq!(relate("follow", json!({"languages": ["en_US"]}))["languages"], json!(["en"]));
    for duration in [json!(-1), json!("null"), Value::Null] {
        relate("mute", json!({"duration": 60}));
        assert_eq!(relate("mute", json!({"duration": duration}))["muting"], true);
        assert_eq!(ann.get("/api/v1/mutes")[0]["mute_expires_at"], Value::Null);
    }
    act(ann, "apps", "client_name=x&redirect_uris=my_app://back");
    for scopes in ["write+read:media", "write:statuses"] {
        let writer = with_scopes(ann, scopes);
        assert_eq!(writer.get("/api/v1/accounts/verify_credentials")["id"], ann.id);
        assert_eq!(send(&writer, "GET", "/api/v1/timelines/home", &[], "").status, 403);
    }
    assert_eq!(send(&with_scopes(ann, "read:media"), "GET", "/api/v1/timelines/home", &[], "").status, 403);
    // Tuba saves a draft this way.
    act(ann, "statuses", "status=draft&scheduled_at=5026-12-28T12:00:00Z");
    let domain = text(&ann.get("/api/v2/instance")["domain"]).to_uppercase();
    assert_eq!(ann.get(&format!("/api/v1/accounts/lookup?acct=Bob@{domain}"))["id"], bob.id);
    assert_eq!(ann.get(&format!("/api/v2/search?q=@bob@{domain}"))["accounts"][0]["id"], bob.id);
    assert_eq!(ann.get("/api/v1/scheduled_statuses")[0]["scheduled_at"], "5026-12-28T12:00:00.000Z");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_field_of_a_form_takes_effect() {
    let (_site, anonymous) = start();
    tokio::task::block_in_place(|| {
        let users = ["ann", "bob", "cat"].map(|name| App::register(anonymous.gateways.clone(), name));
        check_private_preset(&users, &anonymous);
        check_profile(&users[0], &users[1]);
        check_odd_values(&users[0], &users[1]);
    });
}
