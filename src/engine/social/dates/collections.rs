//! The record of a corrected clock.

use crate::social::declaration::prelude::*;
use crate::social::model::calendar::Correction;

pub(crate) const COLLECTIONS: &[Declaration] =
    &[declare(Collection::ClockCorrection, Id, typed::<Correction>(), Operators, Local).admission(only_primary)];
