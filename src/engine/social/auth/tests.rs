//! What a key without an account can learn or leave behind on a site that needs invites.

use crate::dispatch::admission::OperationRequest;
use crate::dispatch::commands::stored::CommandRequest;
use crate::service::testing::club::{ANONYMOUS, BOB, CAT, club, text};
use crate::service::testing::host::{Host, key, user};
use crate::service::{Write, WriteOutcome};
use crate::social::auth::devices;
use crate::social::context::Source;
use gaggle_base::error::ErrorCode;
use gaggle_base::time::Wall;
use gaggle_base::topology::{Readers, Registration};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, Value, key_of, operator_key};
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::access::InviteTerms;
use gaggle_protocol::model::users::admin::{Event, Role};

const UNTIL: Wall = Wall(1_000_000_000);

fn site() -> Host {
    let mut host = club();
    host.rules.registration = Registration::Invite;
    host
}

fn operate(host: &mut Host, op: Operation) {
    let id = host.fresh_id().parse().unwrap();
    let rules = host.rules.clone();
    let request = OperationRequest::from_parts(operator_key(), id, op, rules);
    let outcome = host.write(Write::Operation(request));
    assert!(matches!(outcome, WriteOutcome::Request(Ok(_))), "{outcome:?}");
}

fn register(name: &str, invite: &str) -> Operation {
    Operation::register_with(name.parse().unwrap(), Some(text(invite)))
}

#[test]
fn on_a_private_site_no_error_reveals_whether_a_name_exists() {
    let mut host = site();
    let [known, unknown] = ["ann", "zoe"].map(|name| {
        let probes = [
            Operation::register_with(name.parse().unwrap(), None),
            register(name, "guess"),
            Operation::add_device(name, text("guess")),
            Operation::add_device_by_password(name, text("guess")),
            Operation::RemoveFollower(name.into()),
            Operation::follow(name),
            Operation::set_account(Collection::Device, name, Value::On),
            Operation::set_account(Collection::Suspend, name, Value::On),
        ];
        probes.map(|op| {
            let id = host.fresh_id().parse().unwrap();
            let rules = host.rules.clone();
            let request = OperationRequest::from_parts(key(ANONYMOUS), id, op, rules);
            let outcome = host.write(Write::Operation(OperationRequest { readers: Readers::People, ..request }));
            let WriteOutcome::Request(result) = outcome else { panic!("not a result") };
            result.unwrap_err()
        })
    });
    assert_eq!(known, unknown);
}

#[test]
fn a_sign_up_stores_its_password_only_with_its_account() {
    let mut host = site();
    operate(&mut host, Operation::invite("one", UNTIL).unwrap());
    let cases = [
        (20, Source::User, "eve", "one", Some(ErrorCode::NotRegistered)),
        (20, Source::Gateway, "ann", "one", Some(ErrorCode::NameTaken)),
        (20, Source::Gateway, "eve", "one", None),
        (20, Source::Gateway, "eve", "one", None),
        (21, Source::Gateway, "fay", "one", Some(ErrorCode::NotInvited)),
    ];
    for (who, source, name, invite, error) in cases {
        host.rules.source = source;
        let command =
            Action::Operations(vec![Operation::set_password("proof").unwrap(), register(name, invite)]).into();
        let request = CommandRequest {
            site: Default::default(),
            terms: None,
            key: key(who),
            id: "id".parse().unwrap(),
            command,
            rules: host.rules.clone(),
        };
        let WriteOutcome::Command(result) = host.write(Write::Command(request)) else { panic!("not a result") };
        assert_eq!(result.err().map(|error| error.code), error);
        assert_eq!(devices::password(&host.rows, user(who)).is_some(), error.is_none());
    }
}

/// Release c640e3dc sent these writes one by one, with unrelated ids.
#[test]
fn what_staff_issued_under_an_earlier_release_ends_with_their_role() {
    let log = |event: Event| {
        let key = RecordKey::Id(key_of(format!("{event:?}")));
        Operation::set(Collection::AuditLog, key, Value::of(&Event { by: Some(user(BOB)), ..event }))
    };
    let terms = |code, note: &str| Operation::invite_terms(code, &InviteTerms { max_uses: 1, note: note.into() });
    let invite = |code| Operation::invite(code, UNTIL).unwrap();
    for keeps_role in [true, false] {
        let mut host = site();
        operate(&mut host, Operation::set_account(Collection::Role, "bob", Value::of(&Role::Admin)));
        let writes = [
            vec![terms("link", ""), log(Event::new("create_invite")), invite("link")],
            vec![log(Event::new("create_invite").detail("by e-mail")), terms("mail", "a@b.example"), invite("mail")],
            vec![terms("operator", ""), invite("operator")],
            vec![log(Event::new("create_reset_link").account(user(CAT))), Operation::lockout(user(CAT)).unwrap()],
            vec![Operation::invite_back(user(CAT), "reset", UNTIL).unwrap()],
            Vec::from_iter((!keeps_role).then(|| Operation::set_account(Collection::Role, "bob", Value::Off))),
        ];
        writes.into_iter().flatten().for_each(|op| operate(&mut host, op));
        let uses = [
            (20, register("eve", "link")),
            (21, register("fay", "mail")),
            (22, Operation::add_device("cat", text("reset"))),
            (23, register("gus", "operator")),
        ];
        let works = uses.map(|(who, op)| host.request(who, op.fixed_id().unwrap().as_str(), op).is_ok());
        assert_eq!(works, [keeps_role, keeps_role, keeps_role, true]);
    }
}
