//! Contested names, their suffixes, and account ids with the same prefix.

use crate::replica::memory_tables::Tables;
use crate::service::testing::host::{Host, entry, key, user};
use crate::service::testing::public_site::names;
use crate::social::tables::names::{resolve_name, shown_name};
use crate::social::tables::schema::Entry;
use gaggle_base::id::{UserId, VersionVector};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::requests::query::ListPart;
use gaggle_protocol::model::users::account::Register;

#[test]
fn the_later_claim_of_a_name_gets_a_suffix_and_loses_nothing_else() {
    let mut a = Host::new("a", 1_000);
    let mut b = Host::new("b", 2_000);
    a.register(1, "Ann");
    b.register(2, "ann");
    b.post(2, "from the other side");
    a.pull(&b);
    b.pull(&a);
    assert_eq!(a.store_state().digest, b.store_state().digest);
    let suffixed = format!("ann~{}", &user(2).to_string()[..4]);
    assert_eq!(shown_name(&a.rows, user(1)), Some("Ann".into()));
    assert_eq!(shown_name(&a.rows, user(2)), Some(suffixed.clone()));
    assert_eq!(resolve_name(&a.rows, "ANN"), Some(user(1)));
    assert_eq!(resolve_name(&a.rows, &suffixed.to_uppercase()), Some(user(2)));
    assert_eq!(resolve_name(&a.rows, "ann~"), None);
    assert_eq!(resolve_name(&a.rows, "ann~0000"), None);
    assert_eq!(names(&a.rows, &a.store_state().vector, 1, ListPart::Users), ["Ann".to_owned(), suffixed.clone()]);
    // The later claimant can still log in with the original name.
    assert_eq!(b.try_ask(2, "again", Operation::register("ann".parse().unwrap())).unwrap().name, suffixed);
    a.register(3, "carl");
    assert_eq!(a.join(3, &suffixed).name, suffixed);
    assert_eq!(names(&a.rows, &a.store_state().vector, 3, ListPart::Joined), [suffixed]);
}

#[test]
fn a_suffix_grows_until_it_is_unique() {
    let mut rows = Tables::default();
    let id = |last: u8| UserId([0xab, 0xcd, 0xe0 + last, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0]);
    for last in 0..3 {
        let op = Payload::Register(Register { key: key(last), name: "ann".parse().unwrap() });
        let made = entry("a", u64::from(last) + 1, u64::from(last) + 1, last, "r", op);
        rows.apply(&Entry { user: id(last), ..made });
    }
    assert_eq!(shown_name(&rows, id(0)), Some("ann".into()));
    assert_eq!(shown_name(&rows, id(1)), Some("ann~abcde1".into()));
    assert_eq!(resolve_name(&rows, "ann~abcde2"), Some(id(2)));
    assert_eq!(resolve_name(&rows, "ann~abcd"), None);
}

#[test]
fn an_account_is_listed_once_either_registration_is_visible() {
    let mut a = Host::new("a", 1_000);
    let mut b = Host::new("b", 2_000);
    a.register(1, "ann");
    b.register(1, "ann");
    let shown = b.store_state().vector;
    b.pull(&a);
    assert_eq!(names(&b.rows, &shown, 1, ListPart::Users), ["ann"]);
    assert_eq!(names(&b.rows, &VersionVector::new(), 1, ListPart::Users), Vec::<String>::new());
}

/// Apps identify an account by a prefix of its id. Two keys with the same prefix can be found in hours, and a block
/// would then hit the wrong account.
#[test]
fn an_id_with_the_prefix_of_another_account_is_detected() {
    let mut host = Host::new("a", 1_000);
    host.register(1, "ann");
    let mut twin = user(1);
    twin.0[7] ^= 1;
    assert_eq!(
        [twin, user(1), user(2)].map(|user| crate::social::tables::names::has_twin(&host.rows, user)),
        [true, false, false]
    );
}
