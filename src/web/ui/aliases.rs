//! Redirects the paths of Mastodon's web UI, which apps and guides link to, to the matching pages.

use axum::http::Uri;
use axum::response::Redirect;
use axum::routing::get;

use crate::server::state::Routes;

const ALIASES: &[(&str, &[&str])] = &[
    ("/", &["/home", "/auth/sign_in", "/deck/home", "/getting-started", "/web", "/web/home"]),
    ("/about", &["/about/more"]),
    ("/everybody", &["/public/local"]),
    ("/everybody?from=all", &["/public", "/public/remote"]),
    ("/explore", &["/directory", "/explore/links", "/explore/suggestions", "/explore/tags"]),
    ("/forgot", &["/auth/password/new"]),
    ("/settings", &["/auth/edit", "/domain_blocks", "/followed_tags", "/settings/preferences", "/settings/profile"]),
    ("/share", &["/publish"]),
    ("/signup", &["/auth/sign_up"]),
];

pub(super) fn routes() -> Routes {
    let all = ALIASES.iter().flat_map(|(page, paths)| paths.iter().map(|path| (*path, *page)));
    all.fold(Routes::new(), |routes, (path, page)| {
        let redirect = move |uri: Uri| async move {
            let query = uri.query().filter(|_| !page.contains('?'));
            Redirect::to(&query.map_or(page.to_owned(), |query| format!("{page}?{query}")))
        };
        routes.route(path, get(redirect))
    })
}
