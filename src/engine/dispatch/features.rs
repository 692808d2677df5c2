//! The list of features. A collection that is declared twice, or not at all, does not compile.

use crate::social::declaration::{Declaration, Registered};
use gaggle_protocol::model::collection::Collection;

const FEATURES: &[&[Declaration]] = &[
    crate::social::accounts::collections::COLLECTIONS,
    crate::social::admin::announcements::COLLECTIONS,
    crate::social::auth::collections::COLLECTIONS,
    crate::social::auth::sso::COLLECTIONS,
    crate::social::personal::auto_delete::COLLECTIONS,
    crate::social::blocks::COLLECTIONS,
    crate::social::moderation::bulk::COLLECTIONS,
    crate::social::compaction::collections::COLLECTIONS,
    crate::social::personal::conversations::COLLECTIONS,
    crate::social::dates::collections::COLLECTIONS,
    crate::social::personal::domain_blocks::COLLECTIONS,
    crate::social::auth::sign_up_defences::COLLECTIONS,
    crate::social::federation::collections::COLLECTIONS,
    crate::social::personal::filters::COLLECTIONS,
    crate::social::former::COLLECTIONS,
    crate::social::graph::collections::COLLECTIONS,
    crate::hosts::collections::COLLECTIONS,
    crate::tasks::collections::COLLECTIONS,
    crate::social::personal::lists::COLLECTIONS,
    crate::social::posts::marks::COLLECTIONS,
    crate::social::notifications::collections::COLLECTIONS,
    crate::social::posts::polls::COLLECTIONS,
    crate::social::posts::collections::COLLECTIONS,
    crate::social::posts::quotes::COLLECTIONS,
    crate::social::posts::reply_limits::COLLECTIONS,
    crate::social::reports::COLLECTIONS,
    crate::social::moderation::roles::COLLECTIONS,
    crate::social::admin::sanctions::COLLECTIONS,
    crate::social::posts::scheduled::COLLECTIONS,
    crate::social::search::collections::COLLECTIONS,
    crate::social::admin::branding::COLLECTIONS,
    crate::social::standing::COLLECTIONS,
    crate::social::timelines::COLLECTIONS,
    crate::social::timelines::trends::COLLECTIONS,
    crate::social::posts::uploads::COLLECTIONS,
    crate::social::moderation::waves::COLLECTIONS,
];

/// The declarations, arranged for lookups.
struct Registry {
    /// An unused number has any declaration.
    by_number: [&'static Declaration; 256],
    /// Those that block accounts. Each costs every read of a timeline a lookup, so there are few.
    blocking: [Option<&'static Declaration>; 4],
}

static REGISTRY: Registry = {
    let mut registry = Registry { by_number: [&FEATURES[0][0]; 256], blocking: [None; 4] };
    let mut is_declared = [false; 256];
    let mut declared = 0;
    let mut blocking = 0;
    let mut features = FEATURES;
    while let [feature, others @ ..] = features {
        let mut remaining = *feature;
        while let [declaration, rest @ ..] = remaining {
            let number = declaration.collection as usize;
            assert!(!is_declared[number], "a collection is declared twice");
            registry.by_number[number] = declaration;
            is_declared[number] = true;
            if declaration.blocks.is_some() {
                registry.blocking[blocking] = Some(declaration);
                blocking += 1;
            }
            remaining = rest;
            declared += 1;
        }
        features = others;
    }
    assert!(declared == Collection::ALL.len(), "a collection is not declared");
    registry
};

impl Registered for Collection {
    fn declaration(self) -> &'static Declaration {
        REGISTRY.by_number[self as usize]
    }

    fn blocking() -> impl Iterator<Item = &'static Declaration> {
        REGISTRY.blocking.iter().flatten().copied()
    }
}
