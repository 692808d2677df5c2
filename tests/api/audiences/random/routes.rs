//! Every request that a reader can make, from the router's own list of routes.

use axum::http::Method;

/// The word that every post has, also as a hashtag.
pub(super) const TOPIC: &str = "tea";

/// What the parameters of a route can name.
#[derive(Default)]
pub(super) struct Things {
    pub(super) accounts: Vec<Account>,
    pub(super) posts: Vec<Item>,
    /// The ids of the reader's notifications, groups of them, conversations and lists, by the segment before them.
    pub(super) own: Vec<(&'static str, String)>,
}

pub(super) struct Account {
    pub(super) name: String,
    pub(super) id: String,
    /// The id in its ActivityPub URIs.
    pub(super) key: String,
}

/// A post or a boost.
#[derive(Clone)]
pub(super) struct Item {
    pub(super) id: String,
    pub(super) url: String,
    /// The last segment of a post's URI.
    pub(super) slug: String,
}

/// The segments whose parameter names nothing that a post or a boost could be part of.
const UNRELATED: [&str; 9] = [
    "/api/v1/admin/",
    "/api/gaggle/admin/",
    "/api/v1/filters/",
    "/api/v2/filters/",
    "/api/v1/instance/terms_of_service/",
    "/api/v1/notifications/requests/",
    "/api/gaggle/export/",
    "/avatars/",
    "/static/",
];

/// The paths of all routes that respond with text. Streams are read apart.
pub(super) fn all() -> Vec<String> {
    let api = gaggle_web_api::resources();
    let api = api.iter().filter(|route| route.method == Method::GET).map(|route| route.path.to_owned());
    // A router lists its paths only in this form.
    let pages = format!("{:?}", gaggle_web::page_routes());
    let pages = pages.split('"').filter(|part| part.starts_with('/') && !part.contains("__private__"));

    let mut paths = Vec::from_iter(api.chain(pages.map(str::to_owned)));
    let is_icon = |path: &str| [".png", ".ico"].iter().any(|end| path.ends_with(end));
    paths.retain(|path| !path.starts_with("/api/v1/streaming") && !is_icon(path));
    assert!(["/@{name}", "/ap/{user}/{name}"].iter().all(|page| paths.contains(&(*page).to_owned())), "{paths:?}");
    paths
}

impl Things {
    /// The requests to a route. A route with a parameter that is not known here fails the test.
    pub(super) fn requests(&self, route: &str) -> Vec<String> {
        let accounts = |path: &dyn Fn(&Account) -> String| Vec::from_iter(self.accounts.iter().map(path));
        let posts = |path: &dyn Fn(&Item) -> String| Vec::from_iter(self.posts.iter().map(path));
        let fixed = |values: &[&str]| Vec::from_iter(values.iter().map(|value| (*value).to_owned()));
        let first = &self.accounts[0];

        let Some((start, rest)) = route.split_once('{') else {
            let queries = match route {
                "/api/v1/statuses" => vec![posts(&|post| format!("id[]={}", post.id)).join("&")],
                "/api/v1/accounts" | "/api/v1/accounts/relationships" | "/api/v1/accounts/familiar_followers" => {
                    vec![accounts(&|account| format!("id[]={}", account.id)).join("&")]
                }
                "/api/v2/search" => {
                    [posts(&|post| format!("q={}", post.url)), fixed(&["q=tea", "q=w&type=hashtags"])].concat()
                }
                "/api/oembed" | "/api/v1/timelines/link" => posts(&|post| format!("url={}", post.url)),
                "/api/v1/accounts/lookup" => accounts(&|account| format!("acct={}", account.name)),
                "/api/v1/accounts/search" => fixed(&["q=ann"]),
                "/api/v1/domain_blocks/preview" => fixed(&["domain=far.example"]),
                _ => fixed(&["limit=40"]),
            };
            return queries.iter().map(|query| format!("{route}?{query}")).collect();
        };

        let end = rest.split_once('}').unwrap().1;
        let values = match (start, end) {
            ("/api/v1/statuses/" | "/api/v1/polls/" | "/api/v1/scheduled_statuses/" | "/api/v1/media/", _) => {
                posts(&|post| post.id.clone())
            }
            ("/api/v1/accounts/", "/statuses") => {
                let queries = ["limit=40", "pinned=true", "tagged=tea"]
                    .map(|query| accounts(&|one| format!("{start}{}{end}?{query}", one.id)));
                return queries.concat();
            }
            ("/api/v1/accounts/", _) => accounts(&|account| account.id.clone()),
            ("/api/v1/tags/" | "/api/v1/timelines/tag/", _) => fixed(&[TOPIC]),
            ("/@" | "/%40", "" | "/") => {
                [accounts(&|one| one.name.clone()), accounts(&|one| format!("{}.rss", one.name))].concat()
            }
            ("/@" | "/%40", "/{*rest}") => return posts(&|post| format!("{start}{}/{}", first.name, post.id)),
            ("/ap/", "/{name}") => {
                let names =
                    ["outbox?before=now", "featured"].map(|name| accounts(&|one| format!("/ap/{}/{name}", one.key)));
                return names.concat();
            }
            ("/ap/", "/replies/{post}" | "/quotes/{post}") => {
                return posts(&|post| format!("/ap/{}{}", first.key, end.replace("{post}", &post.slug)));
            }
            ("/ap/", _) => accounts(&|account| account.key.clone()),
            (_, _) if UNRELATED.iter().any(|unrelated| start.starts_with(unrelated)) => Vec::new(),
            (_, _) => {
                let own = Vec::from_iter(self.own.iter().filter(|(segment, _)| start.ends_with(segment)));
                assert!(!own.is_empty(), "say in this file what the parameters of {route} name");
                own.iter().map(|(_, id)| id.clone()).collect()
            }
        };
        values.iter().map(|value| format!("{start}{value}{end}")).collect()
    }
}
