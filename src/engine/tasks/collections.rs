//! Background jobs that wait, and how far the log is handled.

use crate::social::declaration::prelude::*;
use gaggle_protocol::model::job::{Checkpoint, Job};

pub(crate) const COLLECTIONS: &[Declaration] = &[
    declare(Collection::Job, Id, typed::<Job>(), Operators, Cluster, WithSite),
    declare(Collection::JobCheckpoint, Id, large::<Checkpoint>(), Operators, Cluster, WithSite).flags(&[NoText]),
];
