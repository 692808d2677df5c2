//! Moves data between clusters: what an export has, and how an import admits its lines.

pub(crate) mod dated_writes;
pub(crate) mod export;
pub(crate) mod imported_ids;
