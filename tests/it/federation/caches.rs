//! A fetch can return an older document than the activity before it.

use serde_json::{Value, json};

use super::neighbours::{Neighbours, edited};
use super::peer::{copy, path, with};
use super::{id_of, until};
use gaggle_testkit::processes::app::text;

fn a_forwarded_edit_is_fetched_again(Neighbours { ann, near, far, .. }: &Neighbours) {
    far.restart_cache();
    let note = far.note("cy", "old", json!({}));
    let status = copy(ann, &note);
    near.deliver("bob", json!({"type": "Update", "actor": far.url("cy"), "object": far.put(edited(&note, 1, "new"))}));
    assert_eq!(ann.get(&path(&status, ""))["content"], "<p>old</p>");
    far.restart_cache();
    until("<p>new</p>", || ann.get(&path(&status, ""))["content"].clone());
}

fn a_new_bio_stays(Neighbours { ann, near, .. }: &Neighbours) {
    near.restart_cache();
    let old = near.actor("eve", json!({"summary": "old"}));
    near.act("eve", "Update", &old);
    let new = near.actor("eve", json!({"summary": "new", "name": "Eve"}));
    let id = near.url(&format!("eve#updates/{}", jiff::Timestamp::now().as_second()));
    near.deliver("eve", json!({"id": id, "type": "Update", "object": new}));
    near.put(json!({"id": near.url("eve/followers"), "type": "OrderedCollection", "totalItems": 7}));
    let opened = || ann.get(&format!("/api/v1/accounts/lookup?acct={}", near.handle("eve")));
    until(7, || opened()["followers_count"].clone());
    assert!(text(&opened()["note"]).contains("new") && opened()["display_name"] == "Eve");
}

fn a_move_shows(Neighbours { ann, near, far, .. }: &Neighbours) {
    let old = near.actor("fay", json!({}));
    let id = near.followed_by("fay", ann);
    let new = far.actor("fay", json!({"alsoKnownAs": [old["id"]]}));
    near.actor("fay", json!({"movedTo": new["id"]}));
    near.deliver("fay", json!({"type": "Move", "object": old["id"], "target": new["id"]}));
    assert_eq!(ann.get(&format!("/api/v1/accounts/{id}"))["moved"]["id"], id_of(ann, &far.handle("fay")));
}

fn votes_and_policies_stay(Neighbours { ann, near, .. }: &Neighbours) {
    let poll = |votes: u32, quoters: &str| {
        let options = ["yes", "no"].map(|name| json!({"name": name, "replies": {"totalItems": votes}}));
        json!({"type": "Question", "oneOf": options, "interactionPolicy": {"canQuote": {"automaticApproval": quoters}}})
    };
    let note = near.note("bob", "Tea?", poll(0, gaggle_federation::PUBLIC));
    let status = copy(ann, &note);
    let opened = || -> Value {
        ann.get(&path(&status, "/context"));
        ann.get(&path(&status, ""))
    };
    near.act("bob", "Update", &near.put(with(note.clone(), poll(2, &near.url("bob")))));
    let shown = opened();
    assert_eq!(json!([shown["poll"]["votes_count"], shown["quote_approval"]["current_user"]]), json!([4, "denied"]));
    near.put(with(note, poll(3, &near.url("bob"))));
    near.restart_cache();
    until(6, || opened()["poll"]["votes_count"].clone());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cached_document_undoes_no_activity() {
    Neighbours::run(&[a_forwarded_edit_is_fetched_again, a_new_bio_stays, a_move_shows, votes_and_policies_stay]).await;
}
