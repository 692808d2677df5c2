//! Golden bytes of version 12: the cutoffs that erase entries.

use super::{check, host, sample};
use crate::replica::payload::{EntrySet, Payload as _, Scope};
use gaggle_base::id::Origin;
use gaggle_base::time::Hlc;
use gaggle_protocol::model::payload::Payload;

#[test]
fn version_12_has_its_golden_bytes() {
    let origin = Origin { host: host(), incarnation: 1 };
    let scope = Scope::Entries(EntrySet { origin, block: 2, newest: Hlc(400), bits: vec![5, 0, 128] });
    assert_eq!(Payload::cutoff(&scope).since(), 12);
    check(
        "wire-12.txt",
        vec![sample("Cutoff.Entries", Payload::cutoff(&scope)), sample("Cutoff.Entries.owner", scope.owner())],
    );
}
