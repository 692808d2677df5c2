//! Attaches to a page of posts or notifications the accounts that it names.

use std::collections::BTreeMap;

use super::profile;
use crate::social::tables::view::View;
use crate::social::tables::{calendar, names};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_protocol::model::requests::accounts::Accounts;
use gaggle_protocol::model::requests::response::{PostView, QueryResponse};

/// The bytes after which no further profile is attached. A gateway looks the others up.
const BYTES_MAX: usize = 128 << 10;

pub(crate) fn attach(view: View<'_>, reader: UserId, response: &mut QueryResponse) {
    let mut profiles = Vec::new();
    let mut bytes = 0;
    // An encoded profile lacks the corrections of its dates.
    let count = if calendar::load(view.rows).0.is_empty() { limits::ANSWER_PEOPLE_MAX } else { 0 };
    for (name, user) in named(response).into_iter().take(count) {
        if bytes < BYTES_MAX
            && let Some(user) = user.or_else(|| names::resolve_name(view.rows, name))
            && let Some(encoded) = profile::encoded(view, user, None)
        {
            bytes += encoded.len();
            profiles.push((name.to_lowercase(), encoded.into()));
        }
    }
    if let Some(place) = response.accounts_mut() {
        *place = Some(Box::new(Accounts { reader, profiles }));
    }
}

/// The names in a response, with the ids of the authors among them.
fn named(response: &QueryResponse) -> BTreeMap<&str, Option<UserId>> {
    let mut all = BTreeMap::new();
    let mut listed: Vec<&PostView> = Vec::new();
    if let QueryResponse::Posts { posts, .. } = response {
        listed.extend(posts);
    } else if let QueryResponse::Notifications { found, .. } = response {
        listed.extend(found.iter().flat_map(|one| &one.post));
        let further = found.iter().flat_map(|one| &one.further).flatten();
        all.extend(found.iter().chain(further).map(|one| (one.by.as_str(), None)));
    }
    for post in listed.into_iter().flat_map(|post| post.quoted().into_iter().chain([post])) {
        all.insert(&post.author, Some(post.details.user));
        let others = post.details.boosted_by.iter().chain(&post.details.recipient_names).map(String::as_str);
        // Parsing a text is slow, and most have no mention.
        let mentions = (post.text.contains('@') || post.details.federated.is_some()).then(|| post.mentions());
        for name in others.chain(mentions.into_iter().flatten()) {
            all.entry(name).or_default();
        }
    }
    all
}
