//! Edits and deletes, also when they are retried or arrive out of order.

use crate::replica::digest::digest_of;
use crate::replica::memory_tables::Tables;
use crate::replica::rows::Table;
use crate::service::testing::host::{Host, entry, refused, say, user};
use crate::service::testing::public_site::{newest_posts, three_users};
use gaggle_base::error::ErrorCode;
use gaggle_base::limits;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::Change;
use gaggle_protocol::model::posts::post::Revision;
use gaggle_protocol::model::posts::post::{Post, PostId, Presentation};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::Timeline;
use gaggle_protocol::model::requests::response::PostView;

// An entry that other hosts reject would block the replication of every later entry from this host.

#[test]
fn an_edit_that_one_host_admits_is_valid_at_other_hosts() {
    let mut a = Host::new("a", 1_000);
    let mut b = Host::new("b", 1_000);
    a.register(1, "ann");
    a.try_ask(1, "post", say(&"x".repeat(950))).unwrap();
    let edit = |warning: String| {
        let presentation = Presentation { warning: Some(warning.parse().unwrap()), ..Presentation::default() };
        let post = PostId { author: user(1), request: "post".parse().unwrap() };
        let text = Some("x".repeat(950).parse().unwrap());
        Operation::Revision(Revision {
            post,
            change: Change { text, presentation: Some(Box::new(presentation)), ..Change::default() },
        })
    };
    assert_eq!(refused(a.try_ask(1, "long", edit("y".repeat(51)))), ErrorCode::BadRequest);
    a.try_ask(1, "edit", edit("y".repeat(50))).unwrap();
    b.pull(&a);
}

#[test]
fn an_edited_post_has_all_its_versions() {
    let mut host = three_users();
    let post = host.say(2, "one", None);
    let versions = |host: &Host| {
        let versions = host.posts(1, Timeline::Versions(post.clone()));
        versions.into_iter().map(|post| (post.text, post.details.edited.is_some())).collect::<Vec<_>>()
    };
    assert_eq!(versions(&host), [("one".to_owned(), false)]);
    for text in ["two", "three"] {
        host.ask(2, Operation::edit(post.clone(), text.parse().unwrap()));
    }
    assert_eq!(versions(&host), [("one".to_owned(), false), ("two".to_owned(), true), ("three".to_owned(), true)]);
    host.ask(2, Operation::delete(post.clone()));
    let gone = (user(1), newest_posts(Timeline::Versions(post.clone()), 9));
    assert_eq!(host.read(&gone).unwrap_err().code, ErrorCode::UnknownPost);
}

#[test]
fn an_edit_changes_the_text_and_nothing_else() {
    let mut host = three_users();
    let post = host.say(2, "helo #wrold", None);
    host.say(2, "later", None);
    let edit = Operation::edit(post.clone(), "hello #world".parse().unwrap());
    assert_eq!(refused(host.try_ask(1, "e", edit.clone())), ErrorCode::NotAuthor);
    let first = host.try_ask(2, "e", edit.clone()).unwrap();
    host.ask(2, Operation::edit(post.clone(), "hello, #world!".parse().unwrap()));
    let other = Operation::edit(post.clone(), "goodbye".parse().unwrap());
    assert_eq!(refused(host.try_ask(2, "e", other)), ErrorCode::IdReused);
    assert_eq!(host.try_ask(2, "e", edit).unwrap().entry, first.entry, "a retry does not undo a later edit");
    assert_eq!(host.texts(1, Timeline::Home), ["hello, #world!", "later"]);
    assert!(host.posts(1, Timeline::Home)[0].details.edited.is_some());
    assert_eq!(host.texts(1, Timeline::Hashtag("#World".into())), ["hello, #world!"]);
    assert_eq!(host.texts(1, Timeline::Hashtag("wrold".into())), [""; 0]);
    assert_eq!(host.texts(1, Timeline::Search("WORLD hello".into())), ["hello, #world!"]);
    assert_eq!(host.store_state().digest, digest_of(&host.rows));
}

#[test]
fn an_edit_retried_at_another_host_does_not_undo_a_later_edit() {
    let mut here = three_users();
    let post = here.say(2, "hello", None);
    let mut there = Host::new("b", 9_000);
    there.pull(&here);
    let edit = |text: &str, warning: &str| {
        let presentation = Presentation { warning: Some(warning.parse().unwrap()), ..Presentation::default() };
        let text = Some(text.parse().unwrap());
        let presentation = Some(Box::new(presentation));
        Operation::Revision(Revision { post: post.clone(), change: Change { text, presentation, ..Change::default() } })
    };
    here.try_ask(2, "e", edit("one", "first")).unwrap();
    here.ask(2, edit("two", "second"));
    there.try_ask(2, "e", edit("one", "first")).unwrap();
    here.pull(&there);
    let shown = |of| {
        let posts = here.posts(2, of).into_iter();
        let warning = |post: PostView| (post.text, post.details.presentation.and_then(|how| how.warning));
        posts.map(warning).map(|(text, warning)| format!("{text} {warning:?}")).collect::<Vec<_>>()
    };
    let versions = shown(Timeline::Versions(post.clone()));
    assert_eq!(versions[1..], [r#"one Some("first")"#, r#"two Some("second")"#]);
    assert_eq!(shown(Timeline::Home), versions[2..]);
}

#[test]
fn a_delete_removes_the_text_from_all_tables_in_any_order_of_arrival() {
    let post =
        entry("a", 1, 10, 1, "id", Payload::Post(Post::from_parts("a secret".parse().unwrap(), Default::default())));
    let id = PostId { author: user(1), request: "id".parse().unwrap() };
    let revise = |seq, text: Option<&str>| {
        let text = text.map(|text| text.parse().unwrap());
        entry(
            "b",
            seq,
            20 + seq,
            1,
            &format!("r{seq}"),
            Payload::Revision(Revision {
                post: id.clone(),
                change: Change { text, presentation: None, ..Change::default() },
            }),
        )
    };
    let entries = [post, revise(1, Some("another secret")), revise(2, None)];
    let mut all = Vec::new();
    for order in [[0, 1, 2], [2, 1, 0], [1, 2, 0], [2, 0, 1]] {
        let mut rows = Tables::default();
        order.into_iter().for_each(|at: usize| rows.apply(&entries[at]));
        let mut merged = Table::ALL.into_iter().filter(|table| table.merged()).flat_map(|table| rows.table(table));
        assert!(merged.all(|(_, value)| !value.windows(6).any(|bytes| bytes == b"secret")));
        assert_eq!(rows.table(Table::Posts), []);
        all.push(rows);
    }
    assert!(all.windows(2).all(|pair| pair[0] == pair[1]));
}

#[test]
fn an_edit_has_the_same_limit_on_hashtags_as_a_post() {
    let mut host = three_users();
    let post = host.say(1, "hello", None);
    let text = "#tag ".repeat(limits::POST_TOPICS_MAX + 1).parse().unwrap();
    assert_eq!(host.try_ask(1, "e", Operation::edit(post, text)).unwrap_err().code, ErrorCode::BadRequest);
}
