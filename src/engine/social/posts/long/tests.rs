//! Long posts: their gate, their history, and what older clients get.

use crate::replica::rows::Table;
use crate::service::testing::club::{ANN, club, merge, replica_of, text};
use crate::service::testing::host::Host;
use gaggle_base::id::PostText;
use gaggle_base::limits;
use gaggle_protocol::model::posts::post::NewPost;
use gaggle_protocol::model::requests::operation::Operation;

fn long(letter: &str, count: usize) -> PostText {
    PostText::stored(letter.repeat(count)).unwrap()
}

fn roomy(mut host: Host) -> Host {
    host.site.settings.post_chars = Some(limits::LONG_POST_CHARS_MAX);
    host.site.hosts = 3;
    host
}

#[test]
fn a_long_post_has_up_to_the_limit_of_the_site() {
    let mut host = roomy(club());
    host.run(ANN, Operation::post(long("雁", 10_000)));
    assert!(host.try_run(ANN, Operation::post(long("雁", 10_001))).unwrap_err().message.contains("10000 characters"));
}

#[test]
fn a_delete_erases_a_long_edit_that_it_did_not_know() {
    let mut one = roomy(club());
    let post = one.publish(ANN, NewPost::new(long("x", 10_000)));
    let mut other = roomy(replica_of(&one));
    other.run(ANN, Operation::edit(post.clone(), long("x", 9_000)));
    one.run(ANN, Operation::delete(post));
    merge(&mut one, &mut other);
    for table in [Table::Posts, Table::Requests, Table::Settings] {
        let mut rows = [&one, &other].into_iter().flat_map(|host| host.rows.table(table));
        assert!(rows.all(|(_, row)| !row.windows(8).any(|part| part == b"xxxxxxxx")));
    }
}

#[test]
fn the_edits_of_a_post_stay_within_a_frame() {
    let mut host = roomy(club());
    for (letter, expected) in [("雁", 30), ("🇯🇵", 13)] {
        let post = host.publish(ANN, NewPost::new(text("short")));
        let is_accepted =
            |count: &usize| host.try_run(ANN, Operation::edit(post.clone(), long(letter, *count))).is_ok();
        assert_eq!((9_970..10_000).take_while(is_accepted).count(), expected);
    }
}
