//! The web UI's files, and generated avatars. The UI itself is in `../static`, and uses the same API as any app.

mod aliases;
mod assets;
mod avatars;
mod emoji;
mod icon;
mod manifest;
pub mod previews;
mod rate_limit;

use crate::server::state::Routes;
use gaggle_base::topology::Web;

/// The routes of the web UI, including the fallback for every unknown path.
pub(crate) fn routes(web: &Web) -> Routes {
    let routes = assets::routes().merge(avatars::routes()).merge(icon::routes()).merge(manifest::routes());
    rate_limit::wrap(routes.merge(aliases::routes()).merge(previews::routes()), web.clone())
}
