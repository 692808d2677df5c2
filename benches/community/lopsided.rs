//! A site on which a few accounts have most of the data, each in another way.
//!
//! What a request wants is old and rare, and lies behind a flood that grows with the site.

use gaggle_base::id::UserId;
use gaggle_base::time::{DAY, micros};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::media::attachment::Attachment;
use gaggle_protocol::model::media::files::{FileHash, FileRef, MediaFiles, MediaId};
use gaggle_protocol::model::numbered::{key, member_key};
use gaggle_protocol::model::posts::post::{Post, Presentation, Restriction, Visibility};
use gaggle_protocol::model::record::{RecordKey, Value, operator_id};
use gaggle_protocol::model::remote::Federated;
use gaggle_protocol::model::users::admin::Role;
use gaggle_protocol::model::users::personal::{ListMember, ListSettings};
use gaggle_protocol::model::users::preferences::WebVisibility;

use crate::Result;
use crate::seed::{Accounts, Seeder};

/// An admin whom everybody follows and likes, and who follows and lists most accounts.
pub(crate) const STAR: u64 = 0;
/// Replies to strangers.
pub(crate) const TALKER: u64 = 1;
/// Posts for members only.
pub(crate) const INSIDER: u64 = 2;
/// Boosts.
pub(crate) const BOOSTER: u64 = 3;
/// Posts for followers only.
pub(crate) const HERMIT: u64 = 4;
/// Writes unlisted posts with the popular hashtag, and hides those from visitors.
pub(crate) const BOT: u64 = 5;
/// Has flooded the site, and is suspended.
pub(crate) const SPAMMER: u64 = 6;
/// Follows only the talker.
pub(crate) const LISTENER: u64 = 7;
/// Has ten ordinary follows, and a page of ordinary notifications.
pub(crate) const ORDINARY: u64 = 8;
/// The first of all other accounts.
pub(crate) const CROWD: u64 = 10;

/// The numbers of the first posts: one with many replies and likes, one without any, and one with two replies.
pub(crate) const HOT_POST: u64 = 0;
pub(crate) const LONE_POST: u64 = 1;
pub(crate) const SHORT_THREAD: u64 = 2;
pub(crate) const LINK: &str = "https://lake.example/geese";
/// The items that a flood buries. They fill a page.
const RARE: u64 = 25;
/// An upper bound of the writes for each account.
const WRITES: u64 = 60;
const TEXT: &str = "Counted forty geese over the lake this morning, all of them flying south.";

/// The accounts of a site. Its writes fill five days before today, so that they count for trends.
pub(crate) fn accounts(count: u64) -> Result<Accounts> {
    let today = u64::try_from(jiff::Timestamp::now().as_second())? / DAY.as_secs();
    let step = 5 * micros(DAY) / (WRITES * count);
    Ok(Accounts { count, is_remote: |account| account % 10 == 9, step, first: (today - 5) * micros(DAY) })
}

pub(crate) fn fill(seeder: &mut Seeder, accounts: Accounts) -> Result<()> {
    let crowd = Vec::from_iter((CROWD..accounts.count).filter(|account| !(accounts.is_remote)(*account)));
    add_rare_items(seeder, &crowd)?;
    add_relations(seeder, &crowd)?;
    let remote = Vec::from_iter((0..accounts.count).filter(|account| (accounts.is_remote)(*account)));
    add_floods(seeder, &crowd, &remote, 2 * accounts.count)?;
    seeder.set(operator_id(), Collection::Suspend, RecordKey::Account(seeder.user(SPAMMER)), Value::On)
}

fn shared(post: &mut Post) {
    post.extension.federated = Some(Box::new(Federated::default()));
}

fn with_picture(post: &mut Post) {
    let file = FileRef { hash: FileHash([1; 32]), bytes: 1, content_type: "image/jpeg".to_owned() };
    let files = MediaFiles { id: MediaId(UserId([1; 16])), original: Some(file), preview: None };
    post.extension.attachments = Some(vec![Attachment::new(files)]);
    shared(post);
}

fn restricted(visibility: Visibility, recipients: Vec<UserId>) -> impl FnOnce(&mut Post) {
    move |post| post.extension.restriction = Some(Restriction { visibility, recipients, ..Restriction::NOBODY })
}

fn add_rare_items(seeder: &mut Seeder, crowd: &[u64]) -> Result<()> {
    for author in [STAR, ORDINARY, ORDINARY] {
        seeder.post_with(author, TEXT, None, shared)?;
    }
    crowd[..2].iter().try_for_each(|author| seeder.post(*author, TEXT, Some(SHORT_THREAD)))?;
    for (index, other) in crowd.iter().copied().enumerate().take(RARE as usize) {
        for author in STAR..=BOT {
            seeder.post_with(author, "Geese on the lake #hot #rare", None, with_picture)?;
        }
        seeder.post(other, &format!("Read this: {LINK}"), None)?;
        seeder.post(other, &format!("Hello @u{STAR}"), None)?;
        seeder.post(crowd[index + 1], &format!("Hello @u{STAR} and @u{ORDINARY}"), None)?;
        let own = seeder.post_with(ORDINARY, TEXT, None, shared)?;
        seeder.mark(other, Collection::Like, own, Value::On)?;
        seeder.follow(other, ORDINARY)?;
    }
    for (author, tag) in [STAR, TALKER, BOT].into_iter().flat_map(|author| [(author, "hot"), (author, "rare")]) {
        seeder.set(seeder.user(author), Collection::FeaturedTag, RecordKey::Tag(tag.parse()?), Value::On)?;
    }
    Ok(())
}

fn add_relations(seeder: &mut Seeder, crowd: &[u64]) -> Result<()> {
    let star = seeder.user(STAR);
    seeder.set(operator_id(), Collection::Role, RecordKey::Account(star), Value::of(&Role::Admin))?;
    seeder.set(seeder.user(BOT), Collection::WebVisibility, RecordKey::Own, WebVisibility::Public.value())?;
    seeder.follow(LISTENER, TALKER)?;
    crowd[..10].iter().try_for_each(|other| seeder.follow(ORDINARY, *other))?;
    let list = ListSettings { title: "most".to_owned(), ..ListSettings::default() };
    seeder.set(star, Collection::List, key(1, 0), Value::of(&list))?;
    for (index, other) in crowd.iter().copied().enumerate() {
        let account = seeder.user(other);
        seeder.follow(other, STAR)?;
        if index % 4 == 3 {
            seeder.set(star, Collection::Mute, RecordKey::Account(account), Value::On)?;
        } else {
            seeder.follow(STAR, other)?;
            seeder.set(star, Collection::ListMember, member_key(1, account), Value::of(&ListMember { account }))?;
        }
        if index % 2 == 0 {
            seeder.post_with(other, TEXT, None, restricted(Visibility::Direct, vec![star]))?;
            seeder.post_with(other, TEXT, Some(HOT_POST), shared)?;
        }
    }
    Ok(())
}

fn add_floods(seeder: &mut Seeder, crowd: &[u64], remote: &[u64], size: u64) -> Result<()> {
    let unlisted = |post: &mut Post| {
        post.presentation = Some(Box::new(Presentation { unlisted: true, ..Presentation::default() }));
    };
    let mut liked = HOT_POST;
    for index in 0..size as usize {
        let other = crowd[index % crowd.len()];
        // Each of the star's posts gets a like from everybody.
        if index > 0 && index % crowd.len() == 0 {
            liked = seeder.post_with(STAR, TEXT, None, shared)?;
        }
        seeder.mark(other, Collection::Like, liked, Value::On)?;
        let post = seeder.post_with(other, &format!("{TEXT} #hot"), None, shared)?;
        seeder.post_with(TALKER, "Indeed, they are loud", Some(post), shared)?;
        seeder.mark(BOOSTER, Collection::Boost, post, Value::On)?;
        seeder.mark(STAR, Collection::Bookmark, post, Value::On)?;
        seeder.post_with(INSIDER, TEXT, None, |post| post.extension.members_only = Some(true))?;
        seeder.post_with(HERMIT, TEXT, None, restricted(Visibility::Private, Vec::new()))?;
        seeder.post_with(BOT, "The weather is fine #hot", None, unlisted)?;
    }
    for index in 0..size as usize {
        seeder.post(remote[index % remote.len()], TEXT, None)?;
    }
    (0..size).try_for_each(|_| seeder.post(SPAMMER, "Buy ducks #hot", None))
}
