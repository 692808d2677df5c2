//! The settings that belong to the cluster, and how they combine with a machine's topology file.
//!
//! Each [`Setting`] is a replicated record, and the highest stamp wins. A process needs its settings before it can open
//! its store, so every machine keeps a [`LocalCopy`] beside its keys. [`Layers`] reads the file and the copy, and decides
//! which value is in effect. Nothing here writes: `gaggle_node::settings` does.

mod change;
mod copy;
mod keys;
mod layers;
#[cfg(test)]
mod tests;
mod typed_values;

pub use super::typed::Overrides;
pub use change::{Change, SettingError};
pub use copy::{LocalCopy, Location, Setting};
pub use keys::{KEYS, Key, Kind, Scope};
pub use layers::{Layers, Origin, Resolved, load};
