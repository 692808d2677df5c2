//! The record of a corrected clock.

use crate::social::declaration::prelude::*;
use gaggle_protocol::model::cluster::calendar::Correction;

pub(crate) const COLLECTIONS: &[Declaration] =
    &[declare(Collection::ClockCorrection, Id, typed::<Correction>(), Operators, Local, WithSite)
        .admission(only_primary)
        .flags(&[NoText])];
