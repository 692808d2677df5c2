//! Who may read what (P12).
//!
//! Responses and stream events carry a post only as a `PostView`. The [`Renderer`] is the only code that builds one from
//! a row, and it returns an opaque [`Rendered`], which caches and streams share among readers. [`Viewer::reveal`] is the
//! only way to open that. Counts, deletes and writes that refer to a post ask [`Viewer::may_know`].
//!
//! When in doubt, the viewer hides: a block, an unfollow or a lock counts as soon as the host stores it, while a follow
//! or an approval counts only once readers see it. The simulator checks this in `tests/sim`.

mod access;
mod admitted;
pub(crate) mod consent;
pub(crate) mod embeds;
pub(crate) mod event;
mod interests;
pub(crate) mod mutes;
mod narrowing;
mod opt_outs;
mod outsiders;
mod preferences;
pub(crate) mod previews;
pub(crate) mod reach;
mod reader;
mod render;
mod rendered;

#[cfg(test)]
mod tests;

pub(crate) use crate::social::tables::follows::Follows;
pub(crate) use access::{Viewer, unknown_post};
pub(crate) use admitted::Admitted;
pub(crate) use interests::Interests;
pub(crate) use previews::Linked;
pub(crate) use reader::{Filter, Reader};
pub(crate) use render::Renderer;
pub(crate) use rendered::Rendered;
