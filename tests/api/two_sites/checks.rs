//! What must hold after the faults. The site of an account decides what is true about its acts.
//!
//! - Both sites have the same follows, requests and blocks, and no like outlasts its undo. A like of a public post
//!   arrives, unless there was a block.
//! - No copy of a deleted post is shown, and a reply has its parent if both are stored.
//! - A site with a steady follower has each post with its last text, unless there was a domain block.
//! - Any other copy of a public post has its last text and its public parent once a user has opened it.
//! - A followers-only post is sent only to a site with a follower.

use std::time::Duration;

use super::network::Delivery;
use super::users::{ACTIVE, Community, Post, others, pairs};
use super::world::World;
use gaggle_client::v2::delivery_model::DeferredPart;
use gaggle_client::v2::federation_model::Object;
use gaggle_client::v2::{Collection, PostView, RecordKey, Value, reads};

/// Returns the problems that remain.
pub(super) fn all(world: &mut World, community: &mut Community) -> Vec<String> {
    let mut problems = settle(world, community);
    if problems.is_empty() {
        problems = write_for_followers(world, community);
    }
    let leaked = community.posts.iter().enumerate().filter(|(_, post)| has_leaked(world, community, post));
    problems.extend(leaked.map(|(number, _)| format!("privacy: p{number} was sent after the last follower's Undo")));
    problems
}

/// Waits until nothing is left to send and the sites agree.
fn settle(world: &mut World, community: &Community) -> Vec<String> {
    let start = world.trace.now_ms;
    let mut pause = 500;
    loop {
        world.skip(Duration::from_secs(20));
        world.pass(pause);
        let is_quiet = is_quiet(world);
        let is_late = world.trace.now_ms > start + world.options.settle_ms;
        pause += 100;
        if is_quiet || is_late {
            let mut problems = [relationships(world, community), posts(world, community)].concat();
            problems.extend((!is_quiet).then(|| "queues: deliveries or replication do not end".to_owned()));
            if problems.is_empty() || is_late {
                return problems;
            }
            world.trace.note(format!("not yet: {}", problems[0]));
            pause = (2 * pause).min(10_000);
        } else if world.trace.now_ms > start + 2_000 {
            world.retry_after_partition();
        }
    }
}

fn is_quiet(world: &mut World) -> bool {
    let is_done = |world: &mut World, host| {
        world.at(host, async |client| {
            let hosts = client.status().await?.hosts;
            Ok(hosts.iter().all(|host| host.up && host.vector == hosts[0].vector)
                && client.records::<DeferredPart>().await?.is_empty()
                && client.read(reads::federation::outbox(None)).await?.items.is_empty()
                && client.read(reads::federation::delayed(None)).await?.items.is_empty())
        })
    };
    (0..world.hosts.len()).all(|host| is_done(world, host)) && world.network.is_idle()
}

fn relationships(world: &mut World, Community { users, .. }: &Community) -> Vec<String> {
    let shown =
        Vec::from_iter((0..ACTIVE).map(|user| users[user].relationships(world, others(user).map(|one| &users[one]))));
    let stored = [0, 1].map(|site| {
        let host = world.any_host(site);
        let ids = Vec::from_iter(users.iter().map(|user| user.ids[site]));
        world.at(host, async move |client| {
            let mut found = Vec::new();
            for (user, other) in pairs() {
                let read = |collection| client.account_record(ids[user], collection, RecordKey::Account(ids[other]));
                found.push([read(Collection::Follow).await?, read(Collection::Block).await?]);
            }
            Ok(found)
        })
    });
    let mut problems = Vec::new();
    for (index, (user, other)) in pairs().enumerate() {
        let [own, theirs] = [user, other].map(|one| &stored[one % 2][index]);
        let names = [user, other].map(|one| users[one].name);
        let following = &shown[user][other / 2]["following"];
        let followed = &shown[other][user / 2]["followed_by"];
        if own != theirs {
            problems
                .push(format!("records: follow and block of {names:?} are {own:?}, but {theirs:?} on the other site"));
        } else if following != followed || following.is_null() {
            problems.push(format!("approval: {names:?} has following {following}, but followed_by {followed}"));
        }
    }
    problems
}

/// A post as a site shows it to its author, and whether each user of the other site than the author's likes it.
struct Shown {
    view: PostView,
    likes: [Value; 2],
}

fn read_posts(world: &mut World, Community { users, posts, .. }: &Community, site: usize) -> Vec<Option<Shown>> {
    let uris = Vec::from_iter(posts.iter().map(|post| post.uri.clone()));
    let likers = Vec::from_iter(posts.iter().map(|post| others(post.author).map(|user| users[user].ids[site])));
    let host = world.any_host(site);
    world.at(host, async move |client| {
        let mut found = Vec::new();
        for (uri, [first, second]) in uris.iter().zip(likers) {
            let mut shown = None;
            if let Some(Object::Post(id)) = client.lookup_uri(uri).await?
                && let Some(view) = client.federated_post(id.author, id.clone()).await?
            {
                let like = async |user| match view.details.likes {
                    0 => Ok(Value::Off),
                    _ => client.account_record(user, Collection::Like, RecordKey::Post(id.clone())).await,
                };
                let likes = [like(first).await?, like(second).await?];
                shown = Some(Shown { view, likes });
            }
            found.push(shown);
        }
        Ok(found)
    })
}

fn posts(world: &mut World, community: &Community) -> Vec<String> {
    let shown = [0, 1].map(|site| read_posts(world, community, site));
    let mut problems = Vec::new();
    let original = |number: usize| shown[community.posts[number].author % 2][number].as_ref();
    for (number, post) in community.posts.iter().enumerate() {
        let away = 1 - post.author % 2;
        let mut report = |what: &str| problems.push(format!("{what}: p{number}"));
        let is_public = |parent: &usize| !community.posts[*parent].is_private;
        // A site rejects a reply to its own post from somebody who may not read that.
        let is_welcome = |parent: usize| is_public(&parent) || community.posts[parent].author % 2 != away;
        let is_owed = !world.had_block
            && others(post.author).iter().any(|user| community.steady.contains(&(*user, post.author)))
            && post.parent.is_none_or(|parent| is_welcome(parent) && !community.estranged.contains(&post.author));
        match (original(number), &shown[away][number]) {
            (None, Some(_)) => report("deleted, but shown"),
            (Some(_), None) if is_owed => report("missing"),
            (_, None) => {}
            (Some(own), Some(copy)) => {
                // A block also ends the edits and the threads below the blocker's posts.
                let is_free = post.parent.is_none() || !community.estranged.contains(&post.author);
                let is_readable = |parent: &usize| is_public(parent) || community.posts[*parent].author == post.author;
                let parent = post.parent.filter(|parent| is_free && original(*parent).is_some() && is_readable(parent));
                let stored_parent = parent.and_then(|parent| Some(shown[away][parent].as_ref()?.view.post_id()));
                let is_due = |parent: usize| is_public(&parent) && !may_reject(community, away, parent);
                let lacks_parent = parent.is_some_and(is_due) && stored_parent.is_none();
                let is_stale = is_free && own.view.text != copy.view.text;
                if stored_parent.is_some() && copy.view.details.reply_to != stored_parent {
                    report("not joined to its parent");
                }
                if is_stale && is_owed {
                    report("an edit was lost");
                } else if !post.is_private && (is_stale || lacks_parent) {
                    report(if is_stale { "an old text" } else { "no parent" });
                    community.users[ACTIVE + away].open(world, post);
                }
                if own.likes.iter().zip(&copy.likes).any(|likes| likes == (&Value::On, &Value::Off)) {
                    report("an undone like");
                }
                let is_welcome = !post.is_private && !world.had_block && !community.estranged.contains(&post.author);
                if is_welcome && own.likes != copy.likes {
                    report("a different like");
                }
            }
        }
    }
    problems
}

/// Whether a post replies to one of this site's, which its author may be unable to read or blocked from.
fn may_reject(Community { posts, estranged, .. }: &Community, site: usize, number: usize) -> bool {
    let post = &posts[number];
    let parent = post.parent.map(|parent| &posts[parent]).filter(|parent| parent.author % 2 == site);
    parent.is_some_and(|parent| parent.is_private || estranged.contains(&post.author))
}

fn is_about(delivery: &Delivery, post: &Post) -> bool {
    delivery.activity["object"]["id"] == post.uri && delivery.activity["object"]["content"].is_string()
}

/// Everybody writes a followers-only post. It must be sent exactly if the other site says that it has a follower.
fn write_for_followers(world: &mut World, community: &mut Community) -> Vec<String> {
    let first = community.posts.len();
    let users = &community.users;
    let shown =
        Vec::from_iter((0..ACTIVE).map(|user| users[user].relationships(world, others(user).map(|one| &users[one]))));
    // Every gateway reads the end of a domain block within two seconds.
    world.pass(if world.had_block && world.hosts.len() > 2 { 2_500 } else { 0 });
    for author in 0..ACTIVE {
        community.publish(world, author, "private", None).expect("a post fails");
    }
    let mut problems = settle(world, community);
    for (number, post) in community.posts.iter().enumerate().skip(first) {
        let has_follower = others(post.author).iter().any(|user| shown[*user][post.author / 2]["following"] == true);
        for user in others(post.author).into_iter().filter(|user| shown[*user][post.author / 2]["following"] == true) {
            if community.users[user].find(world, post).is_none() {
                problems.push(format!("audience: {} follows, but cannot read p{number}", community.users[user].name));
            }
        }
        if world.network.deliveries.iter().any(|delivery| is_about(delivery, post)) != has_follower {
            problems.push(format!("audience: p{number} has a follower: {has_follower}; was sent: {}", !has_follower));
        }
    }
    problems
}

/// Whether a followers-only post was sent although its site had got the `Undo` of every follow before it was written.
/// A host that is cut off cannot know that, and a reply also goes to its parent's author.
fn has_leaked(world: &World, community: &Community, post: &Post) -> bool {
    let all = &world.network.deliveries;
    let author = &community.users[post.author].uri;
    let of_kind = |kind: &'static str| all.iter().filter(move |one| one.activity["type"] == kind);
    let is_undone = |follow: &Delivery| {
        let mut undos = of_kind("Undo").filter(|undo| undo.activity["object"]["id"] == follow.activity["id"]);
        undos.any(|undo| undo.answered_ms.is_some_and(|at| at + 200 < post.written_ms))
    };
    let has_no_follower = |sent: &Delivery| {
        of_kind("Follow").filter(|one| one.activity["object"] == *author && one.sent_ms <= sent.sent_ms).all(is_undone)
    };
    post.is_private
        && post.parent.is_none()
        && !world.was_split[post.author % 2]
        && all.iter().filter(|one| is_about(one, post)).any(has_no_follower)
}
