//! The records through which the replication engine reports what it has removed or repaired.

use crate::replica::cutoff::Scope;
use crate::replica::fork::Missed;
use crate::replica::rows;
use crate::social::declaration::prelude::*;

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(
        Collection::Cutoff,
        Own,
        Typed(|bytes| rows::decode::<Scope>(bytes).is_some()),
        Owner(ANY),
        Local,
        Always("the merge needs it"),
    )
    .flags(&[KeepsHistory, Cutoffs, NoText])
    .admission(only_primary),
    declare(
        Collection::DependentCutoff,
        Own,
        Typed(|bytes| rows::decode::<Scope>(bytes).is_some()),
        Owner(ANY),
        Local,
        Always("the merge needs it"),
    )
    .flags(&[Expires, Cutoffs, NoText])
    .admission(only_primary),
    declare(
        Collection::RepairNotice,
        Id,
        Typed(|bytes| rows::decode::<Missed>(bytes).is_some()),
        Operators,
        Local,
        WithSite,
    )
    .admission(only_primary)
    .flags(&[NoText]),
];
