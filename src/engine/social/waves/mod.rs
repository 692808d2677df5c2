//! Spam waves: nearly identical posts by several [newcomers](super::newcomers).
//!
//! One gateway reads [sketches](sketch) of new posts from the log ([`scan`]), and finds waves among them
//! (`crate::jobs::WaveDetector`). It stores each wave's sketch, and lists of its posts for staff. Whether a post is
//! [held](hold) depends only on the sketch, so that holds for earlier posts too, and for later ones as they arrive.

pub(crate) mod candidate;
pub(crate) mod hold;
pub(crate) mod scan;
pub(crate) mod sketch;
pub(crate) mod stored;

use crate::social::declaration::prelude::*;
use gaggle_protocol::model::users::wave::{Member, Wave};

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::Wave, Id, typed::<Wave>(), Operators, Cluster),
    declare(Collection::WavePart, Id, typed::<Vec<Member>>(), Operators, Cluster),
    declare(Collection::WaveDismissal, Id, Toggle, Operators, Local)
        .verb("dismiss", "dismissed")
        .flags(&[ForModerators]),
    declare(Collection::HoldingWaves, Own, Toggle, Operators, Cluster),
];
