//! What anonymous clients can store or use up, and accounts whose ids collide.

use gaggle_base::id::{PublicKey, UserId};
use gaggle_client::token_key;
use gaggle_client::v2::access::AppSlot;
use gaggle_client::v2::{Client, Collection, Operation, Value};

use super::start;
use crate::site::Site;
use gaggle_testkit::http::forms::{act, authorize, cookie_of, log_in, register_app, send, with_token};
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;
use gaggle_testkit::processes::site::eventually;

/// A site that trusts `X-Forwarded-For`, with these settings under `[people]`, and an app without a token.
fn start_behind_proxy(people: &str) -> (Site, App) {
    let site = Site::behind_proxy(&format!("[people]\n{people}"));
    let anonymous = site.anonymous();
    (site, anonymous)
}

/// Overwrites the slot of a secret, as one of many thousand later items would.
async fn displace(operator: &Client, kind: &str, secret: &str) {
    let UserId([first, second, ..]) = UserId::of(&token_key(secret));
    let owner = token_key(&format!("{kind} slot {}", u16::from_be_bytes([first, second]) % 16_384));
    let other = Value::of(&AppSlot { key: token_key("another"), text: "valid".into() });
    operator.on_behalf_of(owner).write(Operation::set_own(Collection::AppSlot, other)).await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_apps_that_a_user_has_authorized_are_stored_permanently() {
    let (site, anonymous) = start();
    let operator = site.operator().await;
    let [unused, by_sign_up, by_code, by_password] = [(); 4].map(|()| register_app(&anonymous, "urn:x", "read"));
    let grant = |app: &str, kind| send(&anonymous, "POST", "/oauth/token", &[], format!("{app}&grant_type={kind}"));
    let own_token = |app: &str| with_token(&anonymous, &text(&grant(app, "client_credentials").json["access_token"]));
    act(&own_token(&by_sign_up), "accounts", "username=ann&password=correct+horse");
    let cookie = cookie_of(&log_in(&App { name: "ann".into(), ..anonymous.clone() }, ""));
    assert_eq!(authorize(&anonymous, &cookie, &by_code).status, 303);
    assert_eq!(grant(&by_password, "password&username=ann&password=correct+horse").status, 200);
    assert_eq!(grant(&unused, "password&username=ann&password=wrong").status, 400);

    for (app, expected) in [(unused, 401), (by_sign_up, 200), (by_code, 200), (by_password, 200)] {
        let token = own_token(&app);
        let read = || send(&token, "GET", "/api/v1/timelines/public", &[], "").status;
        assert_eq!(read(), 200);
        displace(&operator, "token", &token.token).await;
        displace(&operator, "app", app.rsplit('=').next().unwrap()).await;
        assert_eq!([read(), grant(&app, "client_credentials").status], [expected; 2]);
    }
    let long = format!("client_name={}&redirect_uris=urn:x", "x".repeat(1_000));
    assert_eq!(send(&anonymous, "POST", "/api/v1/apps", &[], long).status, 422, "it could never become permanent");
}

/// With 64 requests under way, about four of these tokens would draw a slot that is still free but about to be written.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn app_tokens_that_are_issued_at_the_same_time_are_all_valid() {
    let (_site, anonymous) = start_behind_proxy("registrations_per_hour = 10000");
    let grant = format!("{}&grant_type=client_credentials", register_app(&anonymous, "urn:x", "read"));
    let issue_and_use = |number: u8| {
        let address = format!("192.0.2.{number}");
        let from = [("x-forwarded-for", address.as_str())];
        let tokens = [(); 16].map(|()| send(&anonymous, "POST", "/oauth/token", &from, grant.clone()));
        for token in tokens {
            let app = with_token(&anonymous, &text(&token.json["access_token"]));
            assert_eq!(send(&app, "GET", "/api/v1/apps/verify_credentials", &from, "").status, 200);
        }
    };
    std::thread::scope(|scope| (1..=64).for_each(|number| drop(scope.spawn(move || issue_and_use(number)))));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_later_of_two_accounts_with_one_api_id_is_suspended() {
    let (site, anonymous) = start();
    let operator = site.operator().await;
    // A birthday search found these keys, whose ids share seven bytes. The later account gets the lower id.
    let mut keys = [0x62_2cbb_69cf_3c24_u64, 0x44_7bf9_8b05_26f6]
        .map(|start| PublicKey([&start.to_le_bytes()[..], &[0; 24]].concat().try_into().unwrap()));
    keys.sort_by_key(UserId::of);
    let [late, early] = keys.map(|key| operator.on_behalf_of(key));
    early.login("early").await.unwrap();
    assert!(late.login("late").await.unwrap_err().to_string().contains("too similar"));
    // An import skips that check, like a host that has not seen the first registration.
    late.import("name".parse().unwrap(), Operation::register("late".parse().unwrap())).await.unwrap();
    late.import("post".parse().unwrap(), Operation::post("by late".parse().unwrap())).await.unwrap();
    late.post("more").await.unwrap_err();
    early.post("by early").await.unwrap();

    let id =
        eventually(
            "the suspension",
            async || match &anonymous.get("/api/v1/timelines/public").as_array().unwrap()[..] {
                [only] => Ok(text(&only["account"]["id"])),
                more => Err(more.len()),
            },
        )
        .await;
    assert_eq!(anonymous.get(&format!("/api/v1/accounts/{id}"))["acct"], "early");
    let ann = App::register(anonymous.gateways.clone(), "ann");
    act(&ann, &format!("accounts/{id}/block"), "");
    assert_eq!(ann.get("/api/v1/timelines/public"), serde_json::json!([]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn other_addresses_cannot_crowd_out_an_invited_user() {
    let (site, anonymous) = start_behind_proxy("registration = \"invite\"\nregistrations_per_hour = 1");
    anonymous.get("/api/v2/instance");
    let invite = text(&site.gaggle(&["invite", "--json"]).await.json()["invite"]);
    let sign_up = |number: u8, invite: &str| {
        let form = format!("username=ann&password=correct+horse&invite_code={invite}");
        send(&anonymous, "POST", "/api/v1/accounts", &[("x-forwarded-for", &format!("192.0.2.{number}"))], form).status
    };
    assert_eq!([1, 2, 3, 4, 5].map(|number| sign_up(number, "abcd-efgh-ijkl-mnop")), [422, 422, 422, 422, 429]);
    assert_eq!(sign_up(6, &invite), 200);
}
