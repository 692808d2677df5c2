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
        member.compound = super::commands::compound(&action.body, unique);
        if let Some(Operation::Revision(revision)) = action.body.operation()
            && revision.change.is_delete()
        {
            // The streams of the other users get the deletes of public posts too.
            self.history.deleted.insert(revision.post.request.clone());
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
            50..60 => Some(all_posts_of(self.other_name.clone())),
            60..72 => self.lookup(),
            _ => None,
        };
        action.unwrap_or_else(|| self.read())
    }

    fn write(&self, op: Operation) -> Action {
        Action { body: RequestBody::Execute { id: self.id.clone(), op, ack: self.ack }, edge: None }
    }

    fn query(query: Query) -> Action {
        Action { body: RequestBody::Query(query), edge: None }
    }

    fn page(of: Timeline) -> Action {
        Self::query(Query::Posts(PostsQuery::newest(of, PAGE)))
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
        Some(self.write(Operation::Post(post)))
    }

    /// Edits or deletes an own post, or likes, boosts or pins any post, or undoes that.
    fn change(&mut self) -> Option<Action> {
        let id = self.any_post()?;
        let intent = &self.history.posts[&id].intent;
        let value = if self.dice.chance(800) { Value::On } else { Value::Off };
        let op = match (id.author == self.user, self.dice.between(0, 10)) {
            (true, 0..3) if intent.texts.len() <= EDITS_MAX => {
                let text = self.text(intent.visibility);
                self.history.on_edit(&id, text.clone());
                Operation::edit(id, text.parse().unwrap())
            }
            (true, 0..6) => Operation::delete(id),
            (true, 6) if intent.visibility != Visibility::Direct => Operation::set_post(Collection::Pin, id, value),
            (true, _) | (false, 0..3) => Operation::set_post(Collection::Boost, id, value),
            (false, _) => Operation::set_post(Collection::Like, id, value),
        };
        Some(self.write(op))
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
        let block = |value| Operation::set_account(Collection::Block, name.clone(), value);
        let (action, edge) = match (self.dice.between(0, 100), incoming.follow) {
            (0..35, Follow::Requested) => (self.write(Operation::approve_follower(name)), as_author(Change::Approve)),
            (35..45, Follow::Requested | Follow::InEffect) => {
                (self.write(Operation::RemoveFollower(name)), as_author(Change::Unfollow))
            }
            (45..80, _) if incoming.is_blocked => (self.write(block(Value::Off)), as_author(Change::Unblock)),
            (45..55, _) => (self.write(block(Value::On)), as_author(Change::Block)),
            (80.., _) => {
                let (value, change) =
                    if incoming.is_locked { (Value::Off, Change::Unlock) } else { (Value::On, Change::Lock) };
                (self.write(Operation::set_own(Collection::Locked, value)), Edge { author: me, reader: None, change })
            }
            (_, _) if outgoing.follow != Follow::None && self.dice.chance(400) => {
                (self.write(Operation::unfollow(name)), as_reader(Change::Unfollow))
            }
            (_, _) => (self.write(Operation::follow(name)), as_reader(Change::Follow)),
        };
        Action { edge: Some(edge), ..action }
    }

    /// A read of one post by its id.
    fn lookup(&mut self) -> Option<Action> {
        let id = self.any_post()?;
        Some(match self.dice.between(0, 6) {
            0..2 => Self::page(Timeline::One(id)),
            2..4 => Self::page(Timeline::Thread(id)),
            4 => Self::page(Timeline::Versions(id)),
            _ => Self::query(Query::related(Related::ToPost(id, Collection::Like), PAGE)),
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
                return Self::query(Query::Notifications { read: ReadOnes::Included, before: None, limit: PAGE });
            }
            10 | 11 => return Self::query(Query::Profile(Some(name))),
            12 => return Self::query(Query::Profiles(vec![name, self.name.clone()])),
            13 => return Self::query(Query::Totals),
            14 => return Self::query(Query::Hashtags("s".to_owned())),
            15 => {
                return Self::query(Query::Posts(PostsQuery {
                    since: Some(VersionVector::new()),
                    ..PostsQuery::newest(Timeline::By(name), PAGE)
                }));
            }
            16 => Timeline::Home,
            17 => Timeline::Profile(name),
            18 => Timeline::PinnedBy(name),
            19 => Timeline::Public,
            20 => Timeline::Hashtag(SECRET_TAG.to_owned()),
            21 => Timeline::Marked(Collection::Like),
            _ => Timeline::Search("note".to_owned()),
        };
        Self::page(list)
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
        let kind = match self.dice.between(0, 12) {
            0..3 => StreamKind::Home,
            3..5 => StreamKind::Notifications,
            5..8 => StreamKind::By(self.other_name.clone()),
            8 => StreamKind::Public,
            9 => StreamKind::Hashtag(SECRET_TAG.to_owned()),
            _ => StreamKind::Direct,
        };
        Stream { kind, cursor: VersionVector::new(), open: None }
    }
}
