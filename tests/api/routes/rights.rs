//! No cache of a gateway extends anybody's rights, on any route.

use std::time::Duration;

use tokio::task::block_in_place;

use super::documented::{Row, rows};
use super::start;
use gaggle_base::id::UserId;
use gaggle_client::v2::admin_model::Role;
use gaggle_client::v2::{Collection, Operation, RecordKey, Value};
use gaggle_testkit::http::forms::{act, send, with_scopes};
use gaggle_testkit::processes::App;
use gaggle_web::token::Token;

/// The longest time for which a gateway believes a token's last lookup, and some more.
const BELIEF: Duration = Duration::from_millis(1_100);
const LOSSES: [&str; 5] = ["revoked", "suspended", "locked", "demoted", "blocked"];

/// Whether a response is right for a user who has lost this.
fn is_right(loss: &str, row: &Row, status: u16, body: &str) -> bool {
    match loss {
        "revoked" => status == 401,
        "suspended" | "locked" => status == 403,
        "demoted" => status == 403 || !row.scope.starts_with("admin") || row.path.ends_with("/offer"),
        _ => !body.contains("classified"),
    }
}

/// A rejected request makes the gateway forget its token. So each route that needs no profile gets a token of its own.
#[tokio::test(flavor = "multi_thread")]
async fn a_lost_right_is_lost_on_every_route_within_a_second() {
    let (site, _) = block_in_place(start);
    let operator = site.operator().await;
    let key = |user: &App| Token::parse(&user.token).unwrap().key();
    let served = gaggle_web_api::resources();
    let is_one_call =
        |row: &Row| served.iter().any(|one| one.is_one_call && one.path == row.path && one.method == *row.method);
    let rows = Vec::from_iter(rows().into_iter().filter(|row| row.scope != "-" && row.parameters != ["UNSUPPORTED"]));
    let [ann] = block_in_place(|| site.users(["ann"]));
    let mut wrong = Vec::new();
    for loss in LOSSES {
        let set = |collection, value| Operation::set_account(collection, loss, value);
        let [user] = block_in_place(|| site.users([loss]));
        operator.write(set(Collection::Role, Value::of(&Role::Admin))).await.unwrap();
        let (post, tokens) = block_in_place(|| {
            act(&user, &format!("accounts/{}/follow", ann.id), "");
            let post = act(&ann, "statuses", &format!("status=@{loss}+classified&visibility=private"));
            let used = || {
                let token = with_scopes(&user, "read+write+push+admin:read+admin:write");
                token.get(&format!("/api/v1/statuses/{post}"));
                token
            };
            let shared = used();
            (
                post.clone(),
                Vec::from_iter(rows.iter().map(|row| if is_one_call(row) { used() } else { shared.clone() })),
            )
        });
        // The changes bypass the gateway, as if another host had made them.
        let demotion = set(Collection::Role, Value::Off);
        let suspension = set(Collection::Suspend, Value::On);
        let revocation = |token| Operation::set(Collection::Device, RecordKey::Id(UserId::of(&key(token))), Value::Off);
        operator.write(demotion).await.unwrap();
        let (writer, mut writes) = match loss {
            "revoked" => (operator.on_behalf_of(key(&user)), tokens.iter().map(revocation).collect()),
            "suspended" => (operator.clone(), vec![suspension]),
            "locked" => (operator.clone(), vec![suspension, set(Collection::SuspensionLock, Value::On)]),
            "blocked" => (operator.on_behalf_of(key(&ann)), vec![set(Collection::Block, Value::On)]),
            _ => (operator.clone(), Vec::new()),
        };
        writes.dedup();
        for write in writes {
            writer.write_all(vec![write]).await.unwrap();
        }
        tokio::time::sleep(BELIEF).await;
        let is_tried = |row: &Row| match loss {
            "demoted" => row.scope.starts_with("admin"),
            "blocked" => (row.method == "GET" || row.path.contains("statuses")) && !row.path.contains("streaming"),
            _ => true,
        };
        for (number, (row, token)) in rows.iter().zip(&tokens).enumerate().filter(|(_, (row, _))| is_tried(row)) {
            let id = if row.path.contains("accounts/") { &ann.id } else { &post };
            let path = format!("{}?{}", row.path.replace("{id}", id), row.required).replace(['{', '}'], "");
            let address = format!("10.0.{}.{}", number / 200, number % 200);
            let reply = block_in_place(|| send(token, &row.method, &path, &[("x-forwarded-for", &address)], ""));
            if !is_right(loss, row, reply.status, &reply.json.to_string()) {
                wrong.push(format!("{loss}: {} {} gives {}", row.method, row.path, reply.status));
            }
        }
    }
    assert_eq!(wrong, [""; 0]);
}
