//! Replies that arrive before their parents.

use crate::service::testing::club::{ANN, merge, text};
use crate::service::testing::federation::{BASE, EVE, FAY, HOUR, Remote, connected, current};
use crate::service::testing::host::{Host, user};
use crate::social::counts;
use gaggle_protocol::model::federation::post_uri;
use gaggle_protocol::model::posts::post::{NewPost, PostId, Visibility};
use gaggle_protocol::model::record::key_of;
use gaggle_protocol::model::remote::RemoteContent;

fn orphan(host: &mut Host, author: Remote<'_>, path: &str, parent: &str) -> PostId {
    let mut draft = author.note(path, path);
    draft.post.missing_parent = Some(key_of(parent));
    draft.mentions = vec![user(ANN)];
    host.store_with(author, draft, &RemoteContent { parent: Some(parent.to_owned()), ..author.content(path, path) })
}

fn parent(host: &Host, reply: &PostId) -> Option<PostId> {
    host.view(ANN, reply).unwrap().details.reply_to
}

fn two_hosts() -> [Host; 2] {
    let first = connected();
    [current("b", Some(&first)), first]
}

#[test]
fn a_reply_joins_its_parent_from_the_other_side_of_a_partition() {
    let [mut one, mut other] = two_hosts();
    let reply = orphan(&mut one, FAY, "reply", &EVE.url("root"));
    let root = other.store(EVE, "root", |_| {});
    other.pull(&one);
    merge(&mut one, &mut other);
    for host in &[one, other] {
        let details = host.view(ANN, &reply).unwrap().details;
        assert_eq!((details.reply_to, details.edited), (Some(root.clone()), None));
        assert_eq!(host.view(ANN, &root).unwrap().details.replies, 1);
        assert_eq!(counts::verify(&host.rows), Some(Vec::new()));
    }
}

#[test]
fn a_reply_keeps_the_parent_that_only_the_host_with_its_edit_had() {
    let [mut one, mut other] = two_hosts();
    let reply = orphan(&mut one, FAY, "reply", &EVE.url("root"));
    other.wall.0 += HOUR;
    let root = other.store(EVE, "root", |_| {});
    let mut draft = FAY.note("reply", "edited");
    draft.parent = Some(root.clone());
    draft.post.updated = Some(other.wall);
    other.store_with(FAY, draft, &RemoteContent { parent: Some(EVE.url("root")), ..FAY.content("reply", "edited") });
    other.pull(&one);
    merge(&mut one, &mut other);
    assert_eq!((parent(&one, &reply), one.view(ANN, &reply).unwrap().text.as_str()), (Some(root), "edited"));
}

#[test]
fn only_its_audience_joins_a_local_post() {
    let [mut one, mut other] = two_hosts();
    let root = one.publish(ANN, NewPost { visibility: Some(Visibility::Private), ..NewPost::new(text("hi")) });
    let replies = [EVE, FAY].map(|author| orphan(&mut other, author, "reply", &post_uri(BASE, &root)));
    other.pull(&one);
    assert_eq!(replies.map(|reply| parent(&other, &reply)), [Some(root), None]);
}

#[test]
fn replies_form_no_cycle() {
    let mut host = connected();
    let [a, b, c] = [("a", "b"), ("b", "a"), ("c", "c")].map(|(own, to)| orphan(&mut host, FAY, own, &FAY.url(to)));
    assert_eq!([&a, &b, &c].map(|post| parent(&host, post)), [None, Some(a.clone()), None]);
}
