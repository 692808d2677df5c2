//! The web UI's files, and generated avatars. The UI itself is in `../static`, and uses the same API as any app.

mod assets;
mod avatars;
mod icon;
mod manifest;
pub(crate) mod previews;

use crate::server::state::Routes;

/// The routes of the web UI, including the fallback for every unknown path.
pub(crate) fn routes() -> Routes {
    assets::routes().merge(avatars::routes()).merge(icon::routes()).merge(manifest::routes()).merge(previews::routes())
}
