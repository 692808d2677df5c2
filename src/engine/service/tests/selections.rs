//! Every selection gives what a plain filter over the whole list gives, page by page and in both directions.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use crate::dispatch::query::QueryRequest;
use crate::replica::memory_tables::Tables;
use crate::service::Write;
use crate::service::testing::host::{batch, entry, key, user};
use crate::service::testing::scale::{Site, text};
use gaggle_base::convert::to_usize;
use gaggle_base::id::UserId;
use gaggle_base::time::Hlc;
use gaggle_base::topology::Readers;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::media::attachment::Attachment;
use gaggle_protocol::model::media::files::{FileHash, FileRef, MediaFiles, MediaId};
use gaggle_protocol::model::numbered;
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{Change, Post, PostId, Presentation, Restriction, Revision, Visibility};
use gaggle_protocol::model::record::{Record, RecordKey, Value, key_of, operator_id};
use gaggle_protocol::model::remote::{Body, Federated, RemoteContent, RemoteMedia, RemotePost, remote_key};
use gaggle_protocol::model::requests::post_selection::{Omitted, PostOrigin, PostSelection};
use gaggle_protocol::model::requests::query::{PostsQuery, Query, Timeline};
use gaggle_protocol::model::requests::response::{Notification, NotificationKind, PostView, QueryResponse};
use gaggle_protocol::model::users::account::Register;
use gaggle_protocol::model::users::inbox_selection::{GroupDetail, InboxSelection};
use gaggle_protocol::model::users::personal::{ListMember, ListSettings, PersonalQuery};
use gaggle_protocol::model::users::preferences::WebVisibility;

/// The accounts that write posts. The last one is remote.
const AUTHORS: usize = 4;
const REMOTE: usize = AUTHORS - 1;
/// These and the further accounts like, boost and follow.
const ACCOUNTS: usize = 16;
const VISITOR: usize = 99;
const TAGS: [[&str; 2]; 3] = [["geese", "Geese"], ["creme", "crème"], ["lake", "LAKE"]];
const LINKS: [&str; 2] = ["https://one.example/a", "https://other.example/b"];
const VISIBILITIES: [Visibility; 4] =
    [Visibility::Public, Visibility::Unlisted, Visibility::Private, Visibility::Direct];
const PAGE: usize = 3;

/// Hands out the digits of a random number.
struct Dice(u128);

impl Dice {
    fn below(&mut self, sides: usize) -> usize {
        let digit = self.0 % sides as u128;
        self.0 /= sides as u128;
        usize::try_from(digit).unwrap()
    }

    fn one_in(&mut self, sides: usize) -> bool {
        self.below(sides) == 0
    }

    /// Each hashtag with a chance of one in so many, in any spelling.
    fn tags(&mut self, sides: usize) -> Vec<String> {
        let chosen = Vec::from_iter(TAGS.iter().filter(|_| self.one_in(sides)));
        chosen.into_iter().map(|spellings| self.pick(spellings).to_owned()).collect()
    }

    fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())].clone()
    }
}

fn id(account: usize) -> UserId {
    if account == REMOTE {
        UserId::of(&remote_key("https://far.example/eve"))
    } else {
        user(account.try_into().unwrap())
    }
}

fn name(account: usize) -> String {
    format!("~{}", id(account))
}

/// A site to which two other hosts write entries, some of them at the same time.
struct World {
    site: Site,
    sent: [u64; 2],
    clock: u64,
    /// Each post with its first version.
    posts: BTreeMap<PostId, Post>,
    ids: Vec<PostId>,
}

impl World {
    fn new(seeds: &[u128]) -> Self {
        let mut world =
            Self { site: Site::at("a"), sent: [0; 2], clock: 1_000, posts: BTreeMap::new(), ids: Vec::new() };
        for account in 0..ACCOUNTS {
            let key = if account == REMOTE {
                remote_key("https://far.example/eve")
            } else {
                key(account.try_into().unwrap())
            };
            world.write(id(account), Payload::Register(Register { key, name: format!("u{account}").parse().unwrap() }));
        }
        world.set(id(0), Collection::List, numbered::key(1, 0), Value::of(&ListSettings::default()));
        for account in [id(1), id(REMOTE)] {
            world.set(id(0), Collection::Follow, RecordKey::Account(account), Value::On);
            world.set(
                id(0),
                Collection::ListMember,
                numbered::member_key(1, account),
                Value::of(&ListMember { account }),
            );
        }
        world.post(0, &mut Dice(u128::MAX / 7));
        seeds.iter().for_each(|seed| world.act(&mut Dice(*seed)));
        world.site.settle();
        world
    }

    fn write(&mut self, user: UserId, payload: Payload) -> PostId {
        // Some posts of the second host have the time of the first host's last write.
        let side = usize::from(self.sent[0] > self.sent[1]);
        self.sent[side] += 1;
        let is_tied = side == 1 && self.sent[side].is_multiple_of(2) && matches!(payload, Payload::Post(_));
        self.clock += u64::from(!is_tied);
        let host = ["x", "y"][side];
        let request = format!("{host}{}", self.sent[side]);
        let mut entry = entry(host, self.sent[side], self.clock, 0, &request, payload);
        entry.user = user;
        self.site.commit(vec![Write::Batch(batch(host, self.sent[side], &[entry]))], 64);
        assert_eq!(
            self.site.host.store_state().vector.iter().map(|(_, seq)| seq.0).sum::<u64>(),
            self.sent[0] + self.sent[1]
        );
        PostId { author: user, request: request.parse().unwrap() }
    }

    fn set(&mut self, owner: UserId, collection: Collection, key: RecordKey, value: Value) {
        self.write(owner, Payload::Record(Record { collection, key, value }));
    }

    fn act(&mut self, dice: &mut Dice) {
        let author = dice.below(AUTHORS);
        let anybody = id(dice.below(ACCOUNTS));
        let post = if dice.one_in(2) { self.ids[0].clone() } else { dice.pick(&self.ids) };
        let toggle = if dice.one_in(5) { Value::Off } else { Value::On };
        let target = RecordKey::Post(post.clone());
        match dice.below(40) {
            0..=5 => self.set(anybody, Collection::Like, target, toggle),
            6..=8 => self.set(anybody, Collection::Boost, target, toggle),
            // The boost of a restricted post has no visibility of its own.
            9 if self.posts[&post].extension.restriction.is_none() => {
                let visibility = Value::Text(text(dice.pick(&["unlisted", "private"])));
                self.set(id(author), Collection::BoostVisibility, target.clone(), visibility);
                self.set(id(author), Collection::Boost, target, Value::On);
            }
            10..=12 if anybody != id(author) => {
                self.set(anybody, Collection::Follow, RecordKey::Account(id(author)), toggle)
            }
            13 => {
                let shown = dice.pick(&[WebVisibility::Unlisted, WebVisibility::Public, WebVisibility::None]);
                self.set(id(author), Collection::WebVisibility, RecordKey::Own, shown.value());
            }
            14 if author != 0 => {
                let collection = dice.pick(&[Collection::NotifyOfPosts, Collection::Mute]);
                self.set(id(0), collection, RecordKey::Account(id(author)), toggle);
            }
            15 => match dice.below(3) {
                0 => self.set(operator_id(), Collection::Remove, target, toggle),
                1 => self.set(operator_id(), Collection::Suspend, RecordKey::Account(id(ACCOUNTS - 1)), toggle),
                _ => self.set(id(0), Collection::Locked, RecordKey::Own, toggle),
            },
            16 | 17 if post != self.ids[0] && post.author != id(REMOTE) => {
                let notifies = (post.author != id(0)).then(|| vec![id(0)]);
                let edit = Change { text: Some(text("now #lake for @u0")), notifies, ..Change::default() };
                let change = if dice.one_in(3) { Change::default() } else { edit };
                self.write(post.author, Payload::Revision(Revision { post, change }));
            }
            // One author writes most posts, so that the pages of others' home timelines pass many.
            18..=28 => self.post(1, dice),
            _ => self.post(author, dice),
        }
    }

    fn post(&mut self, author: usize, dice: &mut Dice) {
        let mut words = vec!["hello".to_owned()];
        words.extend(dice.tags(3).iter().map(|tag| format!("#{tag}")));
        words.extend(dice.one_in(4).then(|| dice.pick(&LINKS).to_owned()));
        words.extend(dice.one_in(6).then(|| "@u0".to_owned()));
        let mut post = Post::from_parts(text(&words.join(" ")), Default::default());
        let is_first = self.ids.is_empty();
        let visibility = if is_first || dice.one_in(2) { Visibility::Public } else { dice.pick(&VISIBILITIES) };
        post.presentation =
            Some(Box::new(Presentation { unlisted: visibility == Visibility::Unlisted, ..Default::default() }));
        let recipients = Vec::from_iter(Some(id(dice.below(AUTHORS))).filter(|to| *to != id(author)));
        post.extension.restriction =
            visibility.is_restricted().then_some(Restriction { visibility, recipients, ..Restriction::NOBODY });
        if !is_first {
            // Admission keeps a reply to a post for members among them.
            let is_open = |parent: &PostId| self.posts[parent].extension.members_only.is_none();
            post.reply_to = dice.one_in(2).then(|| dice.pick(&self.ids)).filter(is_open);
            post.extension.quote = dice.one_in(6).then(|| dice.pick(&self.ids));
        }
        let parent = post.reply_to.as_ref().map(|parent| &self.posts[parent]);
        post.extension.has_restricted_parent =
            parent.and_then(|parent| parent.extension.restriction.as_ref()).map(|_| true);

        let has_media = dice.one_in(4);
        if author == REMOTE {
            let uri = format!("https://far.example/{}", self.ids.len());
            let replies_to_other = (post.reply_to.is_none() && dice.one_in(3)).then_some(true);
            let media = Vec::from_iter(has_media.then(RemoteMedia::default));
            let content = RemoteContent { uri: uri.clone(), media, replies_to_other, ..RemoteContent::default() };
            let (body, _) = Body::split(&uri, &content, usize::MAX).unwrap();
            let remote =
                Some(RemotePost { key: key_of(&uri), updated: None, body, missing_parent: None, update: None });
            let mentions = Vec::from_iter(dice.one_in(3).then(|| id(0)));
            post.extension.federated = Some(Box::new(Federated { remote, mentions, ..Federated::default() }));
        } else {
            let file = FileRef { hash: FileHash([1; 32]), bytes: 1, content_type: "image/png".to_owned() };
            let files = MediaFiles { id: MediaId(id(0)), original: Some(file), preview: None };
            post.extension.attachments = has_media.then(|| vec![Attachment::new(files)]);
            match dice.below(4) {
                0 if !is_first => post.extension.members_only = Some(true),
                1 => {}
                _ => post.extension.federated = Some(Box::default()),
            }
        }
        let id = self.write(id(author), Payload::Post(post.clone()));
        self.ids.push(id.clone());
        self.posts.insert(id, post);
    }

    fn read(&self, rows: &Tables, reader: usize, query: Query) -> QueryResponse {
        let vector = self.site.host.store_state().vector;
        QueryRequest::new(id(reader), query, Readers::Everybody, vector).evaluate(rows).unwrap()
    }

    fn page(&self, rows: &Tables, reader: usize, query: PostsQuery) -> Vec<PostView> {
        let QueryResponse::Posts { mut posts, .. } = self.read(rows, reader, Query::Posts(query)) else { panic!() };
        posts.iter_mut().for_each(|post| post.cursor = Default::default());
        posts
    }

    fn inbox(&self, rows: &Tables, before: Option<Hlc>, limit: usize, selection: InboxSelection) -> Vec<Notification> {
        let query = PersonalQuery::InboxPage(before, limit.try_into().unwrap(), Some(Box::new(selection)));
        let QueryResponse::Notifications { found, next, .. } = self.read(rows, 0, Query::Personal(query)) else {
            panic!()
        };
        assert_eq!(next, None);
        found
    }

    /// The meaning of a selection, stated without the code that it tests.
    fn is_selected(&self, selection: &PostSelection, post: &PostView) -> bool {
        let details = &post.details;
        let first = &self.posts[&post.post_id()];
        let is_own = details.boosted_by.is_none();
        let has_tag = |tag: &String| {
            let spellings = TAGS.iter().find(|spellings| spellings.contains(&tag.as_str())).unwrap();
            spellings.iter().any(|spelling| post.text.contains(&format!("#{spelling}")))
        };
        let is_reply =
            details.has_unknown_parent() || details.reply_to.as_ref().is_some_and(|to| to.author != details.user);
        let has_media =
            first.extension.attachments.is_some() || details.remote().is_some_and(|one| !one.media.is_empty());
        let is_remote = details.user == id(REMOTE);
        let is_omitted = |omitted: &Omitted| match omitted {
            Omitted::Replies => is_own && is_reply,
            Omitted::Boosts => !is_own,
            Omitted::WithoutMedia => !(is_own && has_media),
            Omitted::WithoutQuote => post.quoted().is_none(),
            Omitted::LonePost => false,
        };
        let is_from = |origin| match origin {
            PostOrigin::Local => !is_remote,
            PostOrigin::Remote => is_remote,
            PostOrigin::Shared => !is_remote && first.extension.federated.is_some(),
        };
        !selection.omitted.iter().any(is_omitted)
            && selection.narrowest.is_none_or(|narrowest| first.visibility() <= narrowest)
            && selection.origin.is_none_or(is_from)
            && selection.all_tags.iter().all(|tag| is_own && has_tag(tag))
            && !selection.no_tags.iter().any(has_tag)
            && selection.link.as_ref().is_none_or(|link| is_own && post.text.contains(link))
            && selection.author.is_none_or(|author| is_own && author == details.user)
    }
}

fn post_selection(dice: &mut Dice) -> PostSelection {
    let omitted = [Omitted::Replies, Omitted::Boosts, Omitted::WithoutMedia, Omitted::WithoutQuote];
    PostSelection {
        omitted: omitted
            .into_iter()
            .zip([2, 3, 5, 12])
            .filter(|(_, sides)| dice.one_in(*sides))
            .map(|(what, _)| what)
            .collect(),
        narrowest: dice.one_in(4).then(|| dice.pick(&VISIBILITIES)),
        origin: dice.one_in(4).then(|| dice.pick(&[PostOrigin::Local, PostOrigin::Remote, PostOrigin::Shared])),
        all_tags: dice.tags(7),
        no_tags: dice.tags(7),
        link: dice.one_in(8).then(|| dice.pick(&LINKS).to_owned()),
        author: dice.one_in(8).then(|| id(dice.below(AUTHORS))),
    }
}

fn timeline(dice: &mut Dice) -> Timeline {
    let author = name(dice.below(AUTHORS));
    let tag = dice.pick(&TAGS)[1].to_owned();
    let of_site = [Timeline::Public, Timeline::Local, Timeline::Remote, Timeline::Hashtag(tag)];
    let of_accounts = [
        Timeline::By(author.clone()),
        Timeline::Profile(author),
        Timeline::Home,
        Timeline::HomeWithHistory,
        Timeline::List(1),
    ];
    dice.pick(&[&of_site[..], &of_accounts].concat())
}

/// Returns the number of the selected posts.
fn check_posts(world: &World, plain: &Tables, dice: &mut Dice) -> usize {
    let of = timeline(dice);
    let reader = dice.pick(&[0, 0, 1, 2, REMOTE, VISITOR]);
    let selection = if dice.one_in(4) { PostSelection::ALL } else { post_selection(dice) };
    let mut all = world.page(plain, reader, PostsQuery::newest(of.clone(), 500));
    all.retain(|post| world.is_selected(&selection, post));

    let query = PostsQuery { selection: Some(Box::new(selection)), ..PostsQuery::newest(of, PAGE.try_into().unwrap()) };
    for rows in [&world.site.host.rows, plain] {
        for end in (0..=all.len()).rev().step_by(PAGE) {
            let query = PostsQuery { before: all.get(end).map(|post| post.timestamp), ..query.clone() };
            assert_eq!(
                world.page(rows, reader, query.clone()),
                all[end.saturating_sub(PAGE)..end],
                "{reader} {query:?}"
            );
        }
        for after in all.iter().step_by(PAGE).map(|post| post.timestamp.hlc).chain([Hlc::ZERO]) {
            let query = PostsQuery { after: Some(after), ..query.clone() };
            let expected = Vec::from_iter(all.iter().filter(|post| post.timestamp.hlc > after).take(PAGE).cloned());
            assert_eq!(world.page(rows, reader, query.clone()), expected, "{reader} {query:?}");
        }
    }
    all.len()
}

/// Returns the number of the selected notifications.
fn check_notifications(world: &World, all: &[Notification], dice: &mut Dice) -> usize {
    use NotificationKind::{Boost, Follow, FollowRequest, Like, Mention, Quote, Reply, Status};
    let some = [&[Mention, Reply][..], &[Quote], &[Status], &[Like], &[Boost], &[Follow], &[FollowRequest]];
    let kinds =
        Some(some.into_iter().filter(|_| dice.one_in(3)).flatten().copied().collect()).filter(|_| !dice.one_in(5));
    let by = dice.one_in(4).then(|| dice.below(REMOTE)).map(|account| (id(account), format!("u{account}")));
    let selection = InboxSelection { kinds, by, from_oldest: dice.one_in(2), ..InboxSelection::default() };
    let is_from = |one: &Notification| selection.by.as_ref().is_none_or(|(_, name)| *name == one.by);
    let mut all = Vec::from_iter(all.iter().filter(|one| selection.has_kind(one.kind) && is_from(one)).cloned());
    if selection.from_oldest {
        all.reverse();
    }

    let rows = &world.site.host.rows;
    for bound in all.iter().step_by(PAGE).map(|one| Some(one.timestamp.hlc)).chain([None]) {
        let (before, after) = if selection.from_oldest { (None, bound) } else { (bound, None) };
        let is_beyond =
            |one: &&Notification| before.is_none_or(|at| one.timestamp.hlc < at) && Some(one.timestamp.hlc) > after;
        let expected = Vec::from_iter(all.iter().filter(is_beyond).take(PAGE).cloned());
        assert_eq!(
            world.inbox(rows, before, PAGE, InboxSelection { after, ..selection.clone() }),
            expected,
            "{selection:?}"
        );
    }

    // All entries are within one span.
    let group = |one: &Notification| {
        let is_alone = ![Like, Boost, Follow].contains(&one.kind);
        (one.kind, one.post.as_ref().map(PostView::post_id), is_alone.then_some(one.timestamp))
    };
    let sizes = |found: &[Notification]| {
        let mut sizes = BTreeMap::<_, usize>::new();
        let further = |one: &Notification| one.further.clone().unwrap_or_default();
        for one in found {
            *sizes.entry(group(one)).or_default() += 1 + further(one).len() + to_usize(one.omitted.unwrap_or(0));
        }
        let positions = found.iter().cloned().chain(found.iter().flat_map(further)).map(|one| one.timestamp);
        (sizes, positions.clone().min(), positions.max())
    };
    let limit = 1 + dice.below(30);
    let mut groups = BTreeSet::new();
    let fits = |one: &&Notification| {
        groups.insert(group(one));
        groups.len() <= limit
    };
    let fitting = all.iter().take_while(fits).count();
    let grouped = InboxSelection { grouped: Some((vec![Like, Boost, Follow], GroupDetail::Counted)), ..selection };
    assert_eq!(sizes(&world.inbox(rows, None, limit, grouped.clone())), sizes(&all[..fitting]), "{grouped:?}");
    all.len()
}

proptest! {
    #![proptest_config(ProptestConfig { max_shrink_iters: 50, rng_seed: RngSeed::Fixed(18), ..ProptestConfig::with_cases(12) })]

    /// The posts that are compared include their counts, which for a visitor lack what is hidden.
    #[test]
    fn a_selection_of_posts_is_a_plain_filter(
        writes in prop::collection::vec(any::<u128>(), 200),
        reads in prop::collection::vec(any::<u128>(), 50),
    ) {
        let world = World::new(&writes);
        world.site.assert_exact();
        let plain = world.site.backup();
        let selected: usize = reads.into_iter().map(|seed| check_posts(&world, &plain, &mut Dice(seed))).sum();
        prop_assert!(selected > 0);
        for (reader, author) in [0, 2, VISITOR].into_iter().flat_map(|reader| (0..AUTHORS).map(move |author| (reader, author))) {
            let [stored, scanned] =
                [&world.site.host.rows, &plain].map(|rows| world.read(rows, reader, Query::Profile(Some(name(author)))));
            prop_assert_eq!(stored, scanned);
        }
    }

    #[test]
    fn a_selection_of_notifications_is_a_plain_filter(
        writes in prop::collection::vec(any::<u128>(), 200),
        reads in prop::collection::vec(any::<u128>(), 30),
    ) {
        let world = World::new(&writes);
        let all = world.inbox(&world.site.backup(), None, 100, InboxSelection::default());
        prop_assume!(all.len() < 100);
        let selected: usize = reads.into_iter().map(|seed| check_notifications(&world, &all, &mut Dice(seed))).sum();
        prop_assert!(selected > 0);
    }
}
