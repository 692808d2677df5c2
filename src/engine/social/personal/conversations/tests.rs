//! Grouping direct messages into conversations, and marking those as read or removed.

use crate::service::testing::club::{ANN, BOB, DAN, club, new_post};
use crate::service::testing::host::{Host, user};
use gaggle_protocol::model::posts::post::{ConversationId, Visibility};
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::{Query, Timeline};
use gaggle_protocol::model::requests::response::QueryResponse;

impl Host {
    /// The last message of each conversation, and whether it is unread.
    fn inbox(&self, who: u8) -> Vec<(String, bool)> {
        let QueryResponse::Conversations { found, .. } = self.response(who, Query::conversations(40)) else { panic!() };
        found.into_iter().map(|conversation| (conversation.last.text, conversation.unread)).collect()
    }
}

fn unread(text: &str) -> (String, bool) {
    (text.to_owned(), true)
}

fn read(text: &str) -> (String, bool) {
    (text.to_owned(), false)
}

#[test]
fn messages_among_the_same_accounts_form_one_conversation() {
    let mut host = club();
    host.publish(ANN, new_post(Visibility::Direct, "@bob one"));
    host.publish(ANN, new_post(Visibility::Direct, "@bob @cat two"));
    host.publish(BOB, new_post(Visibility::Direct, "@ann three"));
    assert_eq!(host.inbox(ANN), [unread("@ann three"), read("@bob @cat two")]);
    assert_eq!(host.inbox(BOB), [read("@ann three"), unread("@bob @cat two")]);
    assert_eq!(host.inbox(DAN), []);
    let pair = Timeline::Conversation(ConversationId::of([BOB, ANN].map(user)));
    assert_eq!(host.sees(ANN, pair), ["@bob one", "@ann three"]);
}

#[test]
fn a_read_or_removed_conversation_returns_with_the_next_message() {
    let mut host = club();
    let id = ConversationId::of([ANN, BOB].map(user));
    let first = host.publish(ANN, new_post(Visibility::Direct, "@bob one"));
    let upto = host.view(BOB, &first).unwrap().details.created;
    host.run(BOB, Operation::read_conversation(id, upto));
    assert_eq!(host.inbox(BOB), [read("@bob one")]);
    host.run(BOB, Operation::remove_conversation(id, upto));
    assert_eq!((host.inbox(BOB), host.inbox(ANN)), (vec![], vec![read("@bob one")]));
    let second = host.publish(ANN, new_post(Visibility::Direct, "@bob two"));
    assert_eq!(host.inbox(BOB), [unread("@bob two")]);
    host.run(ANN, Operation::delete(second));
    assert_eq!((host.inbox(BOB), host.inbox(ANN)), (vec![], vec![read("@bob one")]));
}
