//! The progress of a takeover.

use super::*;
use crate::service::commit::Write;
use crate::service::testing::federation::{BASE, site};
use crate::social::context::AdmissionRules;
use gaggle_base::limits;
use gaggle_base::time::Wall;
use gaggle_protocol::model::federation::{FederationSite, SITE_KEY};
use gaggle_protocol::model::requests::operation::Operation;

#[test]
fn a_site_is_taken_over_only_once() {
    let mut host = site();
    host.write(Write::RaiseVersion(limits::VERSION_17));
    host.rules = AdmissionRules::of_import();
    let first = Takeover { actor: FormerAccount::default(), source: UserId::NOBODY, began: Wall(1), finished: None };
    let end = Takeover { finished: Some(Wall(3)), ..first.clone() };
    let second = Takeover { began: Wall(2), ..first.clone() };

    for (stored, admitted) in [(&first, [true, true, false]), (&end, [false; 3])] {
        let site =
            FederationSite { url: BASE.to_owned(), key: vec![1], handle_domain: None, takeover: Some(stored.clone()) };
        host.run_as_operator(Operation::set(Collection::FederationSite, RecordKey::Id(SITE_KEY), Value::of(&site)));
        assert_eq!([&first, &end, &second].map(|next| check_progress(&host.rows, next).is_ok()), admitted);
    }
}
