//! Chooses the next call of a *member*, a simulated user who also writes restricted posts. Chances are out of 1,000.
//!
//! The choice uses the checker's whole history, including posts that no host would show to the member. So most writes
//! have an effect, and members can request posts by id that they must not get.

use gaggle_base::id::{RequestId, UserId, VersionVector};
use gaggle_base::topology::AckLevel;
use gaggle_client::v2::{
    Collection, ConversationId, NewPost, Operation, PostId, PostsQuery, Query, ReadOnes, Related, StreamKind, Timeline,
    Value, Visibility,
};
use gaggle_engine::mesh::io::Input;
use gaggle_engine::service::admission::WriteOp;
use gaggle_engine::service::post::Post;
use gaggle_engine::service::query::{self as v1, LiveList, PostList, Question};
use gaggle_engine::service::revision::Revision;
use gaggle_engine::service::set::{self, Setting};
use gaggle_engine::wire::client::RequestBody;

use gaggle_client::v2::WebVisibility;

use super::super::dice::SeededRng;
use super::super::history::privacy::{Change, Edge, Follow, Intent, Privacy, SECRET_TAG};
use super::super::world::World;
use super::{Action, Stream, all_posts_of};

/// The members of a run write no more posts than this, so that one page holds all posts of an author.
const POSTS_MAX: usize = 150;
/// The most edits of one post. Each retry may count against the service's limit.
const EDITS_MAX: usize = 4;
/// The most streams that one member has open.
const STREAMS_MAX: usize = 3;
/// How many of 1,000 requests use version 1, among those that it can express.
const OLD_CLIENTS: u64 = 250;
/// The length of a page.
const PAGE: u32 = 12;

impl World {
    /// Draws a member's next call. Now and then the member also replaces a stream.
    pub(crate) fn draw_action(&mut self, person: usize, id: RequestId, ack: Option<AckLevel>) {
        let unique = self.fresh_id();
        let user = self.user(person);
        let name = self.history.people[person].name.clone();
        let me = &mut self.people[person];
        let (Some(member), history) = (&mut me.member, &mut self.history.privacy) else { return };
        let others: Vec<_> = history.members.iter().filter(|(_, other)| **other != user).collect();
        let (other_name, other) = others[me.dice.index(others.len())];
        let other_name = other_name.clone();
        let other = *other;
        let mut draw = Draw { dice: &mut me.dice, history, user, name, other, other_name, id, ack, unique };
        if let Some(author) = member.unread.pop() {
            member.action = Some(all_posts_of(author));
            member.compound = None;
            return;
        }
        let action = member.action.insert(draw.action());
        member.compound = super::commands::compound(action.v2.as_ref(), unique);
        if let Some(RequestBody::Write { op: WriteOp::Revision(Revision { post, text: None, .. }), .. }) = &action.v1 {
            // The streams of the other users get the deletes of public posts too.
            self.history.deleted.insert(post.request.clone());
        }
        if member.streams.len() < STREAMS_MAX || draw.dice.chance(50) {
            // It starts at the beginning: an old cursor must give no access that has ended since.
            member.streams.push(draw.stream());
        }
        if member.streams.len() > STREAMS_MAX
            && let (Some(feed), Some(conn)) = (member.streams.remove(0).open, me.conn)
        {
            self.feeds.remove(&feed);
            self.send_on_conn(conn, |_| Input::FeedClosed { feed });
        }
    }
}

/// The choices for one call.
struct Draw<'a> {
    dice: &'a mut SeededRng,
    history: &'a mut Privacy,
    user: UserId,
    name: String,
    /// The other member whom the call concerns, if it concerns one.
    other: UserId,
    other_name: String,
    id: RequestId,
    ack: Option<AckLevel>,
    /// A number that no other text has.
    unique: u64,
}

impl Draw<'_> {
    fn action(&mut self) -> Action {
        let action = match self.dice.between(0, 100) {
            0..20 => self.post(),
            20..40 => Some(self.relation()),
            40..50 => self.change(),
            72..82 => self.narrow(),
            50..60 => {
                let action = all_posts_of(self.other_name.clone());
                Some(if self.dice.chance(OLD_CLIENTS) { Action { v2: None, ..action } } else { action })
            }
            60..72 => self.lookup(),
            _ => None,
        };
        action.unwrap_or_else(|| self.read())
    }

    fn write(&self, op: Operation) -> Action {
        Action { v2: Some(RequestBody::Execute { id: self.id.clone(), op, ack: self.ack }), v1: None, edge: None }
    }

    /// A write that both protocols can express.
    fn write_either(&mut self, op: WriteOp) -> Action {
        let v2 = self.write(op.clone().into()).v2.filter(|_| !self.dice.chance(OLD_CLIENTS));
        Action { v2, v1: Some(RequestBody::Write { id: self.id.clone(), op, ack: self.ack }), edge: None }
    }

    fn query(query: Query) -> Action {
        Action { v2: Some(RequestBody::Query(query)), v1: None, edge: None }
    }

    /// A read that both protocols can express.
    fn query_either(&mut self, query: Question) -> Action {
        let v2 = Self::query(query.clone().into()).v2.filter(|_| !self.dice.chance(OLD_CLIENTS));
        Action { v2, v1: Some(RequestBody::Ask(query)), edge: None }
    }

    fn page(of: Timeline) -> Action {
        Self::query(Query::Posts(PostsQuery::newest(of, PAGE)))
    }

    fn page_either(&mut self, of: PostList, since: Option<VersionVector>) -> Action {
        self.query_either(Question::Timeline { of, limit: PAGE, since, before: None, after: None })
    }

    /// A post of any member, rarely one that is deleted or was never committed.
    fn any_post(&mut self) -> Option<PostId> {
        let is_any = self.dice.chance(100);
        let posts = self.history.posts.iter().filter(|(id, _)| self.history.is_member(id.author));
        let ids: Vec<&PostId> = posts.filter(|(_, post)| is_any || post.is_live()).map(|(id, _)| id).collect();
        self.dice.pick(&ids).cloned()
    }

    fn text(&self, visibility: Visibility) -> String {
        format!("note {} #{}", self.unique, if visibility.is_restricted() { SECRET_TAG } else { "shared" })
    }

    fn post(&mut self) -> Option<Action> {
        if self.history.posts.keys().filter(|id| self.history.is_member(id.author)).count() >= POSTS_MAX {
            return None;
        }
        let parent = if self.dice.chance(450) { self.any_post() } else { None };
        let all = [Visibility::Public, Visibility::Unlisted, Visibility::Direct, Visibility::Private];
        let drawn = all[[0, 0, 1, 2, 2, 3, 3, 3][self.dice.index(8)]];
        let mut intent = Intent { visibility: drawn, parent: parent.clone(), ..Intent::default() };
        // A reply that names no visibility has that of its parent, and is addressed to the parent's participants.
        let inherits = parent.as_ref().filter(|_| self.dice.chance(300));
        if let Some(parent) = inherits {
            let inherited = &self.history.posts[parent].intent;
            intent.visibility = inherited.visibility;
            intent.recipients.extend(inherited.recipients.iter().chain([&parent.author]));
        }
        let asks_for_members = self.unique.is_multiple_of(4) && !intent.visibility.is_restricted();
        let has_members_parent = parent.as_ref().is_some_and(|parent| self.history.posts[parent].intent.is_for_members);
        intent.is_for_members = asks_for_members || has_members_parent;
        let mut text = self.text(intent.visibility);
        let mut to = Vec::new();
        if self.dice.chance(if intent.visibility == Visibility::Direct { 900 } else { 300 }) {
            intent.recipients.insert(self.other);
            if intent.visibility.is_restricted() && self.dice.chance(500) {
                to.push(self.other_name.clone());
            } else {
                text = format!("@{} {text}", self.other_name);
            }
        }
        // About one post in eight needs a large entry, which exceeds the smallest batch.
        if self.id.as_str().bytes().map(usize::from).sum::<usize>() % 8 == 0 {
            text = format!("{} {text}", "雁".repeat(6_000));
        }
        let mut post = NewPost::new(gaggle_base::id::PostText::stored(text.clone()).unwrap());
        post.reply_to = parent.clone();
        post.visibility = inherits.is_none().then_some(drawn);
        post.to = to;
        post.members_only = asks_for_members.then_some(true);
        intent.texts.push(text);
        self.history.on_post(PostId { author: self.user, request: self.id.clone() }, intent);
        Some(if post.visibility == Some(Visibility::Public) && !post.text.is_long() && !asks_for_members {
            self.write_either(WriteOp::Post(Post { text: post.text, reply_to: parent, presentation: None }))
        } else {
            self.write(Operation::Post(post))
        })
    }

    /// Edits or deletes an own post, or likes, boosts or pins any post, or undoes that.
    fn change(&mut self) -> Option<Action> {
        let id = self.any_post()?;
        let intent = &self.history.posts[&id].intent;
        let value = if self.dice.chance(800) { set::Value::On } else { set::Value::Off };
        let op = match (id.author == self.user, self.dice.between(0, 10)) {
            (true, 0..3) if intent.texts.len() <= EDITS_MAX => {
                let text = self.text(intent.visibility);
                self.history.on_edit(&id, text.clone());
                WriteOp::edit(id, text.parse().unwrap())
            }
            (true, 0..6) => WriteOp::delete(id),
            (true, 6) if intent.visibility != Visibility::Direct => WriteOp::set_post(Setting::Pin, id, value),
            (true, _) | (false, 0..3) => WriteOp::set_post(Setting::Boost, id, value),
            (false, _) => WriteOp::set_post(Setting::Like, id, value),
        };
        Some(self.write_either(op))
    }

    /// Hides own posts from visitors, marks a post for a followers-only boost, or boosts a post that has that mark.
    fn narrow(&mut self) -> Option<Action> {
        let marked = self.history.choices.private_boosts.keys().filter(|(by, _)| *by == self.user);
        let marked = Vec::from_iter(marked.map(|(_, post)| post));
        let op = match (self.dice.between(0, 10), self.dice.pick(&marked)) {
            (0, _) => Operation::set_own(
                Collection::WebVisibility,
                [WebVisibility::None, WebVisibility::Public][usize::from(self.user.0[0] % 2)].value(),
            ),
            (1..7, Some(post)) => Operation::set_post(Collection::Boost, post.clone(), Value::On),
            (_, _) => {
                let open = self.history.posts.iter().filter(|(_, post)| !post.intent.visibility.is_restricted());
                let post = self.dice.pick(&Vec::from_iter(open.map(|(id, _)| id)))?.clone();
                Operation::set_post(Collection::BoostVisibility, post, Value::Text("private".parse().unwrap()))
            }
        };
        Some(self.write(op))
    }

    /// Changes the lock, or a follow or a block between this member and the other.
    fn relation(&mut self) -> Action {
        let me = self.user;
        let other = self.other;
        let name = self.other_name.clone();
        let outgoing = self.history.graph.latest(me, other);
        let incoming = self.history.graph.latest(other, me);
        let as_author = |change| Edge { author: me, reader: Some(other), change };
        let as_reader = |change| Edge { author: other, reader: Some(me), change };
        let block = |value| WriteOp::set_person(Setting::Block, name.clone(), value);
        let (action, edge) = match (self.dice.between(0, 100), incoming.follow) {
            (0..35, Follow::Requested) => (self.write(Operation::approve_follower(name)), as_author(Change::Approve)),
            (35..45, Follow::Requested | Follow::InEffect) => {
                (self.write(Operation::RemoveFollower(name)), as_author(Change::Unfollow))
            }
            (45..80, _) if incoming.is_blocked => {
                (self.write_either(block(set::Value::Off)), as_author(Change::Unblock))
            }
            (45..55, _) => (self.write_either(block(set::Value::On)), as_author(Change::Block)),
            (80.., _) => {
                let (value, change) =
                    if incoming.is_locked { (Value::Off, Change::Unlock) } else { (Value::On, Change::Lock) };
                (self.write(Operation::set_own(Collection::Locked, value)), Edge { author: me, reader: None, change })
            }
            (_, _) if outgoing.follow != Follow::None && self.dice.chance(400) => {
                (self.write_either(WriteOp::leave(name)), as_reader(Change::Unfollow))
            }
            (_, _) => (self.write_either(WriteOp::join(name)), as_reader(Change::Follow)),
        };
        Action { edge: Some(edge), ..action }
    }

    /// A read of one post by its id.
    fn lookup(&mut self) -> Option<Action> {
        let id = self.any_post()?;
        Some(match self.dice.between(0, 6) {
            0..2 => Self::page(Timeline::One(id)),
            2..4 => self.page_either(PostList::Thread(id), None),
            4 => self.page_either(PostList::Versions(id), None),
            _ => {
                let people = v1::Related::ToPost(id, Setting::Like);
                self.query_either(Question::Related { people, before: None, limit: PAGE })
            }
        })
    }

    fn read(&mut self) -> Action {
        let name = self.other_name.clone();
        let list = match self.dice.between(0, 24) {
            0 | 1 => return Self::page(Timeline::HomeWithHistory),
            2 => return Self::page(Timeline::Readable),
            3 => return Self::page(Timeline::Direct),
            4 => return Self::query(Query::conversations(PAGE)),
            5 | 6 => return self.conversation(),
            7 => return Self::query(Query::related(Related::FollowRequests, PAGE)),
            8 | 9 => {
                return self.query_either(Question::Notifications {
                    read: ReadOnes::Included,
                    before: None,
                    limit: PAGE,
                });
            }
            10 | 11 => return self.query_either(Question::Profile(Some(name))),
            12 => return self.query_either(Question::Profiles(vec![name, self.name.clone()])),
            13 => return self.query_either(Question::Totals),
            14 => return self.query_either(Question::Hashtags("s".to_owned())),
            15 => return self.page_either(PostList::By(name), Some(VersionVector::new())),
            16 => PostList::Home,
            17 => PostList::Profile(name),
            18 => PostList::PinnedBy(name),
            19 => PostList::Everybody,
            20 => PostList::Hashtag(SECRET_TAG.to_owned()),
            21 => PostList::Marked(Setting::Like),
            _ => PostList::Search("note".to_owned()),
        };
        self.page_either(list, None)
    }

    /// A read of the conversation between the other member and any member, who need not be this one.
    fn conversation(&mut self) -> Action {
        let members: Vec<UserId> = self.history.members.values().copied().collect();
        let id = ConversationId::of([self.other, members[self.dice.index(members.len())]]);
        if self.dice.chance(500) {
            Self::page(Timeline::Conversation(id))
        } else {
            Self::query(Query::Conversation(id))
        }
    }

    fn stream(&mut self) -> Stream {
        let v1 = match self.dice.between(0, 12) {
            0..3 => Some(LiveList::Home),
            3..5 => Some(LiveList::Notifications),
            5..8 => Some(LiveList::By(self.other_name.clone())),
            8 => Some(LiveList::Everybody),
            9 => Some(LiveList::Hashtag(SECRET_TAG.to_owned())),
            _ => None,
        };
        let is_old = v1.is_some() && self.dice.chance(OLD_CLIENTS);
        let v2 = (!is_old).then(|| v1.clone().map_or(StreamKind::Direct, Into::into));
        Stream { v2, v1, cursor: VersionVector::new(), open: None }
    }
}
