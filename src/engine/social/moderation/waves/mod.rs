//! Spam waves: one [payload] that [newcomers](super::newcomers) send to many who did not ask for it.
//!
//! One gateway reads unsolicited [contacts](contact) from the log ([`scan`]), and finds waves among them
//! (`crate::jobs::WaveDetector`). It stores each wave's [sketch], and lists of its posts for staff. Whether a post is
//! [held](hold) follows from the sketch, so that applies to earlier posts too, and to later ones as they arrive.
//! An upgrade that changes the [rules] judges no post again.

pub(crate) mod contact;
pub(crate) mod hold;
pub(crate) mod payload;
pub(crate) mod rules;
pub(crate) mod scan;
pub(crate) mod sketch;
pub(crate) mod stored;

use crate::social::declaration::prelude::*;
use gaggle_protocol::model::users::wave::{Member, Wave};

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::Wave, Id, typed::<Wave>(), Operators, Cluster, Always(MODERATION)).flags(&[NoText]),
    declare(Collection::WavePart, Id, typed::<Vec<Member>>(), Operators, Cluster, Always(MODERATION)).flags(&[NoText]),
    declare(Collection::WaveDismissal, Id, Toggle, Operators, Local, Always(MODERATION))
        .verb("dismiss", "dismissed")
        .flags(&[ForModerators]),
    declare(Collection::HoldingWaves, Own, Toggle, Operators, Cluster, WithSite),
];
