//! The version 7 messages for invites, sign-ups and the protection of accounts.

use crate::wire::client::{RequestBody, Response};
use crate::wire::golden::{Sample, sample, user};
use gaggle_base::id::PublicKey;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::job::Task;
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::requests::query::Query;
use gaggle_protocol::model::requests::response::QueryResponse;
use gaggle_protocol::model::users::access::{
    EmailAddress, InviteTerms, Mail, Mailbox, OpenInvite, Security, SignUp, Totp,
};

pub(super) fn samples() -> Vec<Sample> {
    let value = |name, value| sample(name, Response::Queried(QueryResponse::Value(value)));
    let mail = |mail| Value::of(&Task::Mail("https://example.org".into(), mail));
    let address = || "ann@example.org".to_owned();
    let terms = InviteTerms { max_uses: 3, note: "choir".into() };
    let invite = OpenInvite { id: user(), terms, created: Hlc(400), until: Wall(500), uses: 1 };
    let email = Some(EmailAddress { address: address(), confirmation: Some("abcd".into()) });
    let key = PublicKey([7; 32]);
    let name = "ann".parse().unwrap();
    let sign_up = SignUp { key, name, reason: "tea".into(), email: Some(address()), device: "Firefox".into() };
    vec![
        sample("Query.Invites", RequestBody::Query(Query::Invites(Wall(400)))),
        sample("Query.Mailboxes", RequestBody::Query(Query::Mailboxes(address()))),
        sample("Query.Security", RequestBody::Query(Query::Security)),
        value("Queried.Invites", Value::of(&vec![invite])),
        value("Queried.Mailboxes", Value::of(&vec![Mailbox { user: user(), name: "ann".into(), address: address() }])),
        value("Queried.Security", Value::of(&Security { recovery_codes: Some(9), email })),
        value("Task.Mail.Invite", mail(Mail::Invite(address(), 7, Wall(400)))),
        value("Task.Mail.Reset", mail(Mail::Reset(user(), 9))),
        value("Task.Mail.Confirmation", mail(Mail::Confirmation(user(), "ann".into(), Wall(400)))),
        value("Queried.SignUp", Value::of(&sign_up)),
        value("Queried.Totp", Value::of(&Totp::new(vec![1, 2, 3]))),
    ]
}
