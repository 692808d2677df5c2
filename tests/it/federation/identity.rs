//! The identity of accounts across servers: handles, moves, restored accounts, suspensions and verified links.

use serde_json::{Value, json};
use tokio::task::block_in_place;

use super::admin::{add_rule, admin};
use super::peer::{Peer, Served, copy, path, uri};
use super::{handle, home, id_of, list, relationship, resolve, send, site, until, user};
use gaggle_testkit::http::archives::import;
use gaggle_testkit::processes::App;
use gaggle_testkit::processes::app::text;

fn check_handles(peer: &Peer, vanity: &Peer, ann: &App) {
    peer.actor("ida", json!({"preferredUsername": "IdaEider"}));
    let on_server = peer.handle("idaeider");
    let canonical = vanity.handle("idaeider");
    [&on_server, &canonical].into_iter().for_each(|handle| peer.finger(handle, &canonical, "ida"));
    let template = peer.url(".well-known/webfinger?resource={uri}");
    vanity.serve(".well-known/host-meta", Served::Page(format!("<XRD><Link rel='lrdd' template='{template}'/></XRD>")));
    let message = send(ann, "statuses", json!({"status": format!("@{on_server} psst"), "visibility": "direct"}));
    assert_eq!(message["mentions"][0]["acct"], vanity.handle("IdaEider"));
    assert_eq!(peer.take("Create")["to"], json!([peer.url("ida")]));
    assert_eq!(resolve(ann, "accounts", &canonical.to_uppercase()).unwrap()["username"], "IdaEider");

    let own = ann.post("mine");
    peer.serve("copy", Served::Redirect(text(&own["uri"])));
    assert_eq!(resolve(ann, "statuses", &peer.url("copy")).unwrap()["id"], own["id"]);
}

fn check_move(peer: &Peer, [ann, cat, kit]: [&App; 3]) {
    peer.actor("old", json!({}));
    let old = peer.followed_by("old", ann);
    let friends = send(ann, "lists", json!({"title": "friends"}));
    let members = format!("lists/{}/accounts", text(&friends["id"]));
    send(ann, &members, json!({"account_ids": [old]}));
    send(ann, &format!("accounts/{old}/follow"), json!({"reblogs": false, "notify": true}));
    for (user, action) in [(ann, "mute"), (cat, "block"), (kit, "note")] {
        send(user, &format!("accounts/{old}/{action}"), json!({"comment": "met once", "notifications": false}));
    }
    peer.actor("new", json!({"alsoKnownAs": peer.url("old")}));
    peer.actor("old", json!({"movedTo": peer.url("new")}));
    let announce =
        || peer.deliver("old", json!({"type": "Move", "object": peer.url("old"), "target": peer.url("new")}));
    announce();
    let new = text(&resolve(ann, "accounts", &peer.handle("old")).unwrap()["moved"]["id"]);
    let chosen = relationship(ann, &new);
    assert_eq!(
        ["muting", "muting_notifications", "notifying", "showing_reblogs"].map(|key| &chosen[key]),
        [true, false, true, false]
    );
    assert_eq!(list(ann, &members)[0]["id"], new);
    assert_eq!(
        json!([relationship(cat, &new)["blocking"], relationship(kit, &new)["note"]]),
        json!([true, "met once"])
    );
    send(cat, &format!("accounts/{new}/unblock"), json!({}));
    announce();
    assert_eq!(relationship(cat, &new)["blocking"], false);

    let report = import(kit, "name=following_accounts.csv", peer.handle("old").as_bytes());
    assert!(report.to_string().contains("has moved"), "{report}");
    assert_eq!([&old, &new].map(|id| relationship(kit, id)["requested"].clone()), [false, true]);
}

fn check_return(peer: &Peer, ann: &App) {
    let lee = peer.actor("lee", json!({}));
    let id = peer.followed_by("lee", ann);
    peer.create("lee", "before", json!({}));
    let farewell = peer.act("lee", "Delete", &lee["id"]);
    peer.act("lee", "Undo", &farewell);
    peer.create("lee", "after", json!({}));
    peer.act("lee", "Follow", &uri(ann));
    assert_eq!((home(ann), peer.take("Accept")["actor"].clone()), (vec!["after".to_owned()], uri(ann)));

    peer.act("lee", "Delete", &lee["id"]);
    peer.serve("lee", Served::Missing);
    assert_eq!(resolve(ann, "accounts", &peer.handle("lee")), None);
    peer.actor("lee", json!({"publicKey": {"id": peer.url("lee#key"), "publicKeyPem": "another"}}));
    assert_eq!(id_of(ann, &peer.handle("lee")), id);
    assert_eq!(["following", "followed_by"].map(|key| relationship(ann, &id)[key].clone()), [false, false]);
}

fn check_links(peer: &Peer, kit: &App) {
    let finger = kit.get(&format!("/.well-known/webfinger?resource=acct:kit-._@{}", kit.gateways[0]));
    assert_eq!(peer.fetch(&finger["links"][1]["href"])["preferredUsername"], "kit-._");
    assert!(text(&finger["links"][2]["template"]).ends_with("/authorize_interaction?uri={uri}"));

    let page = text(&finger["aliases"][0]);
    let own = peer.url("blog");
    let other = peer.url("other");
    peer.serve(&own, Served::Page(format!("<a rel=me href={page}></a><link rel=me href={}>", peer.url("max"))));
    peer.serve(&other, Served::Page(format!("<a href={page}></a>")));
    let fields = [&own, &other].map(|url| json!({"name": "Site", "value": url}));
    kit.call("PATCH", "/api/v1/accounts/update_credentials", "", &json!({"fields_attributes": fields}));
    let field = |label| json!({"type": "PropertyValue", "name": "Site", "value": format!("<a href={own}>{label}</a>")});
    peer.actor("max", json!({"attachment": [field(own.as_str()), field("blog")]}));
    for name in [handle(kit), peer.handle("max")] {
        until([true, false], || {
            [0, 1].map(|at| resolve(kit, "accounts", &name).unwrap()["fields"][at]["verified_at"].is_string())
        });
    }
    let html = kit.agent.get(page).call().unwrap().body_mut().read_to_string().unwrap();
    assert!(html.contains(&format!("<link rel=\"me\" href=\"{own}\">")), "{html}");
}

fn check_moderation(peer: &Peer, ann: &App, cat: &App) {
    let [rex, _] = ["rex", "staff"].map(|name| peer.actor(name, json!({})));
    let post = cat.post("a question");
    let reply = peer.create("rex", "rude", json!({"inReplyTo": post["uri"]}));
    let unrelated = peer.note("rex", "elsewhere", json!({}));
    copy(ann, &unrelated);
    for note in [&unrelated, &reply] {
        peer.act("staff", "Flag", &json!([rex["id"], note["id"]]));
    }
    assert_eq!(
        Vec::from_iter(list(ann, "admin/reports").iter().map(|report| &report["statuses"][0]["uri"])),
        [&reply["id"]]
    );

    cat.call("DELETE", &path(&post, ""), "", &Value::Null);
    assert_eq!(peer.take("Delete")["to"], json!([gaggle_federation::PUBLIC]));
    send(ann, &format!("admin/accounts/{}/action", cat.id), json!({"type": "suspend"}));
    let actor = peer.take("Update")["object"].clone();
    assert_eq!([&actor["suspended"], &peer.fetch(&actor["id"])["suspended"]], [true, true]);

    add_rule(ann, "block", json!({"domain": peer.domain, "severity": "silence"}));
    peer.actor("sly", json!({}));
    peer.act("sly", "Follow", &uri(ann));
    assert_eq!(list(ann, "follow_requests")[0]["username"], "sly");
}

#[tokio::test(flavor = "multi_thread")]
async fn accounts_keep_their_identity_across_handles_moves_and_deletions() {
    let here = site("").await;
    let peer = Peer::start(here.gateway()).await;
    let vanity = Peer::start(here.gateway()).await;
    block_in_place(|| {
        let ann = admin(&here, "ann");
        let [cat, kit] = ["cat", "kit-"].map(|name| user(&here, name));
        check_return(&peer, &ann);
        check_handles(&peer, &vanity, &ann);
        check_move(&peer, [&ann, &cat, &kit]);
        check_links(&peer, &kit);
        check_moderation(&peer, &ann, &cat);
    });
}
