//! What can be done with posts: answers, likes, boosts, edits and deletes; and where they are found.

use super::*;
use crate::service::digest_of;
use crate::service::entry::Timestamp;
use crate::service::post::{PostId, Presentation};
use crate::service::query::{
    Answer, ListPart, Notification, NotificationKind, PostList, Query, QueryResult, Question, ReadOnes, Related,
};
use gaggle_base::limits;

/// Ann, bob and carl; ann has joined bob.
pub(super) fn three_people() -> Host {
    let mut host = Host::new("a", 1_000);
    for (who, name) in [(1, "ann"), (2, "bob"), (3, "carl")] {
        host.register(who, name);
    }
    host.join(1, "bob");
    host
}

impl Host {
    /// Posts, and returns the post's name.
    pub(super) fn say(&mut self, who: u8, text: &str, reply_to: Option<&PostId>) -> PostId {
        self.requests += 1;
        let id = format!("say-{}", self.requests);
        let post = Post { text: text.parse().unwrap(), reply_to: reply_to.cloned(), presentation: None };
        self.try_ask(who, &id, WriteOp::Post(post)).unwrap();
        PostId { author: user(who), request: id.parse().unwrap() }
    }

    pub(super) fn set(&mut self, who: u8, setting: Setting, post: &PostId, value: Value) {
        self.ask(who, WriteOp::set_post(setting, post.clone(), value));
    }

    pub(super) fn read(&self, query: &Query) -> QueryResult {
        answer(&self.rows, &self.store_state().vector, query)
    }

    pub(super) fn posts(&self, who: u8, of: PostList) -> Vec<ShownPost> {
        let query = Query { user: user(who), question: newest_posts(of, 100) };
        let Answer::Posts { posts, .. } = self.read(&query).unwrap() else { panic!("not posts") };
        posts
    }

    pub(super) fn texts(&self, who: u8, of: PostList) -> Vec<String> {
        self.posts(who, of).into_iter().map(|post| post.text).collect()
    }

    pub(super) fn notified(&self, who: u8, read: ReadOnes) -> Vec<Notification> {
        let question = Question::Notifications { read, before: None, limit: 100 };
        let Answer::Notifications { found, .. } = self.read(&Query { user: user(who), question }).unwrap() else {
            panic!("not notifications")
        };
        found
    }

    fn notifications(&self, who: u8, read: ReadOnes) -> Vec<(NotificationKind, String)> {
        self.notified(who, read).into_iter().map(|notification| (notification.kind, notification.by)).collect()
    }

    /// The posts of which somebody is notified.
    pub(super) fn notified_posts(&self, who: u8) -> Vec<ShownPost> {
        self.notified(who, ReadOnes::Included).into_iter().filter_map(|notification| notification.post).collect()
    }
}

#[test]
fn a_thread_is_read_from_any_of_its_posts() {
    let mut host = three_people();
    let first = host.say(2, "who is there?", None);
    let answer = host.say(3, "me", Some(&first));
    host.say(1, "something else", None);
    let last = host.say(2, "fine", Some(&answer));
    host.say(1, "me, too", Some(&first));
    for post in [&first, &answer, &last] {
        let thread = host.texts(1, PostList::Thread(post.clone()));
        assert_eq!(thread, ["who is there?", "me", "fine", "me, too"]);
    }
    assert_eq!(host.posts(1, PostList::Thread(first.clone()))[0].details.replies, 2);
    host.ask(3, WriteOp::delete(answer));
    assert_eq!(host.texts(1, PostList::Thread(first)), ["who is there?", "me, too"]);
    let gone = WriteOp::reply(PostId { author: user(2), request: "none".parse().unwrap() }, "x".parse().unwrap());
    assert_eq!(refused(host.try_ask(1, "i", gone)), ErrorCode::UnknownPost);
}

#[test]
fn a_timeline_holds_posts_with_followed_hashtags() {
    let mut host = three_people();
    host.say(3, "before #news", None);
    host.follow_tag(1, Value::On);
    host.say(3, "of a stranger #News", None);
    host.say(2, "of one who is joined #news", None);
    assert_eq!(host.texts(1, PostList::Home), ["of a stranger #News", "of one who is joined #news"]);
    host.ask(1, WriteOp::set_person(Setting::Mute, "carl", Value::On));
    assert_eq!(host.texts(1, PostList::Home), ["of one who is joined #news"]);
    host.follow_tag(1, Value::Off);
    assert_eq!(host.texts(1, PostList::Home), ["of one who is joined #news"]);
}

/// The small letter of `İ` has a dot of its own, which is no letter.
#[test]
fn a_hashtag_in_capitals_of_any_language_is_found_and_followed() {
    let mut host = three_people();
    let tag = Subject::Tag("istanbul".parse().unwrap());
    host.ask(1, WriteOp::Set(Set { setting: Setting::FollowTag, subject: tag, value: Value::On }));
    host.say(3, "#İstanbul", None);
    for tag in ["istanbul", "#İSTANBUL", "i\u{307}stanbul"] {
        assert_eq!(host.texts(1, PostList::Hashtag(tag.into())), ["#İstanbul"], "{tag}");
    }
    assert_eq!(host.texts(1, PostList::Home), ["#İstanbul"]);
}

#[test]
fn an_edited_post_has_all_its_versions() {
    let mut host = three_people();
    let post = host.say(2, "one", None);
    let versions = |host: &Host| {
        let versions = host.posts(1, PostList::Versions(post.clone()));
        versions.into_iter().map(|post| (post.text, post.details.edited.is_some())).collect::<Vec<_>>()
    };
    assert_eq!(versions(&host), [("one".to_owned(), false)]);
    for text in ["two", "three"] {
        host.ask(2, WriteOp::edit(post.clone(), text.parse().unwrap()));
    }
    assert_eq!(versions(&host), [("one".to_owned(), false), ("two".to_owned(), true), ("three".to_owned(), true)]);
    host.ask(2, WriteOp::delete(post.clone()));
    let gone = Query { user: user(1), question: newest_posts(PostList::Versions(post.clone()), 9) };
    assert_eq!(host.read(&gone).unwrap_err().code, ErrorCode::UnknownPost);
}

/// The host that took it first was killed before it had told anybody, and the client asked another one.
#[test]
fn a_post_that_two_hosts_took_has_one_clock_and_is_found_by_its_id() {
    let mut first = three_people();
    let mut second = Host::new("b", 9_000_000);
    second.pull(&first);
    let ask = |host: &mut Host| host.try_ask(2, "twice", WriteOp::post("once".parse().unwrap())).unwrap();
    let (kept, told) = (ask(&mut first), ask(&mut second));
    assert!(kept.hlc < told.hlc);
    second.pull(&first);
    let found = |list| second.texts(1, list);
    assert_eq!(found(PostList::At(kept.hlc)), ["once"]);
    assert_eq!(found(PostList::At(told.hlc)), ["once"], "apps know it by this clock");
    assert_eq!(found(PostList::By("bob".into())), ["once"]);
    let id = PostId { author: told.user, request: "twice".parse().unwrap() };
    assert_eq!(found(PostList::Versions(id)), ["once"]);
}

#[test]
fn a_timeline_leaves_out_replies_to_strangers_and_holds_boosts() {
    let mut host = three_people();
    let stranger = host.say(3, "of a stranger", None);
    let own = host.say(1, "mine", None);
    host.say(2, "to a stranger", Some(&stranger));
    host.say(2, "to me", Some(&own));
    assert_eq!(host.texts(1, PostList::Home), ["mine", "to me"]);
    host.set(2, Setting::Boost, &stranger, Value::On);
    let timeline = host.posts(1, PostList::Home);
    assert_eq!(timeline.last().map(|post| (&*post.text, &*post.author)), Some(("of a stranger", "carl")));
    assert_eq!(timeline.last().unwrap().details.boosted_by.as_deref(), Some("bob"));
    assert_eq!(host.texts(1, PostList::By("bob".into())), ["to a stranger", "to me"]);
    host.set(2, Setting::Boost, &stranger, Value::Off);
    assert_eq!(host.texts(1, PostList::Home), ["mine", "to me"]);
    host.ask(1, WriteOp::set_person(Setting::Mute, "bob", Value::On));
    assert_eq!(host.texts(1, PostList::Home), ["mine"]);
    assert_eq!(host.texts(1, PostList::Everybody), ["of a stranger", "mine"]);
}

#[test]
fn a_boost_is_not_shown_close_behind_the_post_or_another_boost() {
    let mut host = three_people();
    host.join(1, "carl");
    let (own, joined) = (host.say(1, "mine", None), host.say(2, "of bob", None));
    let stranger = PostId { author: user(4), request: "far".parse().unwrap() };
    host.register(4, "dora");
    host.try_ask(4, "far", WriteOp::post("of a stranger".parse().unwrap())).unwrap();
    for (who, post) in [(1, &own), (2, &own), (3, &joined), (2, &stranger), (3, &stranger)] {
        host.set(who, Setting::Boost, post, Value::On);
    }
    assert_eq!(host.texts(1, PostList::Home), ["mine", "of bob", "of a stranger"]);
    let first = host.posts(1, PostList::Home).pop().unwrap();
    assert_eq!(first.details.boosted_by.as_deref(), Some("bob"));
    // Much later it is worth showing again.
    host.set(3, Setting::Boost, &joined, Value::Off);
    host.wall.0 += gaggle_base::time::micros(limits::BOOST_APART);
    host.set(3, Setting::Boost, &joined, Value::On);
    assert_eq!(host.texts(1, PostList::Home), ["mine", "of bob", "of a stranger", "of bob"]);
}

#[test]
fn likes_are_counted_and_bookmarks_are_kept() {
    let mut host = three_people();
    let post = host.say(2, "hello", None);
    host.set(1, Setting::Like, &post, Value::On);
    host.set(3, Setting::Like, &post, Value::On);
    host.set(1, Setting::Bookmark, &post, Value::On);
    let again = WriteOp::set_post(Setting::Like, post.clone(), Value::On);
    assert_eq!(refused(host.try_ask(1, "i", again)), ErrorCode::AlreadyJoined);
    let pin = WriteOp::set_post(Setting::Pin, post.clone(), Value::On);
    assert_eq!(refused(host.try_ask(1, "i", pin)), ErrorCode::NotAuthor, "somebody else's post");
    assert_eq!(host.posts(1, PostList::Marked(Setting::Bookmark))[0].details.likes, 2);
    assert_eq!(host.texts(3, PostList::Marked(Setting::Bookmark)), [""; 0]);
    host.set(3, Setting::Like, &post, Value::Off);
    assert_eq!(host.posts(2, PostList::Home)[0].details.likes, 1);
}

#[test]
fn an_edit_changes_the_text_and_nothing_else() {
    let mut host = three_people();
    let post = host.say(2, "helo #wrold", None);
    host.say(2, "later", None);
    let edit = WriteOp::edit(post.clone(), "hello #world".parse().unwrap());
    assert_eq!(refused(host.try_ask(1, "e", edit.clone())), ErrorCode::NotAuthor);
    let first = host.try_ask(2, "e", edit.clone()).unwrap();
    host.ask(2, WriteOp::edit(post.clone(), "hello, #world!".parse().unwrap()));
    let other = WriteOp::edit(post.clone(), "goodbye".parse().unwrap());
    assert_eq!(refused(host.try_ask(2, "e", other)), ErrorCode::IdReused);
    assert_eq!(host.try_ask(2, "e", edit).unwrap().entry, first.entry, "a retry does not undo a later edit");
    assert_eq!(host.texts(1, PostList::Home), ["hello, #world!", "later"]);
    assert!(host.posts(1, PostList::Home)[0].details.edited.is_some());
    assert_eq!(host.texts(1, PostList::Hashtag("#World".into())), ["hello, #world!"]);
    assert_eq!(host.texts(1, PostList::Hashtag("wrold".into())), [""; 0]);
    assert_eq!(host.texts(1, PostList::Search("WORLD hello".into())), ["hello, #world!"]);
    assert_eq!(host.store_state().digest, digest_of(&host.rows));
}

#[test]
fn an_edit_that_two_hosts_took_does_not_undo_a_later_one() {
    let mut here = three_people();
    let post = here.say(2, "hello", None);
    let mut there = Host::new("b", 9_000);
    there.pull(&here);
    let edit = |text: &str, warning: &str| {
        let presentation = Presentation { warning: Some(warning.parse().unwrap()), ..Presentation::default() };
        let (text, presentation) = (Some(text.parse().unwrap()), Some(Box::new(presentation)));
        WriteOp::Revision(Revision { post: post.clone(), text, presentation })
    };
    here.try_ask(2, "e", edit("one", "first")).unwrap();
    here.ask(2, edit("two", "second"));
    there.try_ask(2, "e", edit("one", "first")).unwrap();
    here.pull(&there);
    let shown = |of| {
        let posts = here.posts(2, of).into_iter();
        let warning = |post: ShownPost| (post.text, post.details.presentation.and_then(|how| how.warning));
        posts.map(warning).map(|(text, warning)| format!("{text} {warning:?}")).collect::<Vec<_>>()
    };
    let versions = shown(PostList::Versions(post.clone()));
    assert_eq!(versions[1..], [r#"one Some("first")"#, r#"two Some("second")"#]);
    assert_eq!(shown(PostList::Home), versions[2..]);
}

#[test]
fn a_delete_takes_the_text_out_of_all_tables_whichever_comes_first() {
    let post = entry("a", 1, 10, 1, "id", Payload::Post(Post::new("a secret".parse().unwrap())));
    let id = PostId { author: user(1), request: "id".parse().unwrap() };
    let revise = |seq, text: Option<&str>| {
        let text = text.map(|text| text.parse().unwrap());
        entry(
            "b",
            seq,
            20 + seq,
            1,
            &format!("r{seq}"),
            Payload::Revision(Revision { post: id.clone(), text, presentation: None }),
        )
    };
    let entries = [post, revise(1, Some("another secret")), revise(2, None)];
    let mut all = Vec::new();
    for order in [[0, 1, 2], [2, 1, 0], [1, 2, 0], [2, 0, 1]] {
        let mut rows = Tables::default();
        order.into_iter().for_each(|at: usize| rows.apply(&entries[at]));
        let mut merged = Table::ALL.into_iter().filter(|table| table.merged()).flat_map(|table| rows.table(table));
        assert!(merged.all(|(_, value)| !value.windows(6).any(|bytes| bytes == b"secret")));
        assert_eq!(rows.table(Table::Posts), []);
        all.push(rows);
    }
    assert!(all.windows(2).all(|pair| pair[0] == pair[1]));
}

#[test]
fn people_are_notified_of_what_concerns_them_until_they_have_read_it() {
    let mut host = three_people();
    let post = host.say(2, "hello", None);
    host.say(1, "hi, @Bob and @bobby", Some(&post));
    host.say(3, "@bob?", None);
    host.set(1, Setting::Like, &post, Value::On);
    host.set(3, Setting::Like, &post, Value::On);
    host.set(3, Setting::Like, &post, Value::Off);
    host.set(3, Setting::Boost, &post, Value::On);
    let all = [
        (NotificationKind::Boost, "carl".to_owned()),
        (NotificationKind::Like, "ann".to_owned()),
        (NotificationKind::Mention, "carl".to_owned()),
        (NotificationKind::Reply, "ann".to_owned()),
        (NotificationKind::Join, "ann".to_owned()),
    ];
    assert_eq!(host.notifications(2, ReadOnes::LeftOut), all);
    let read = host.store_state().hlc.0.to_string();
    host.ask(2, WriteOp::set_own(Setting::NotificationsRead, Value::Text(read.parse().unwrap())));
    assert_eq!(host.notifications(2, ReadOnes::LeftOut), []);
    host.ask(2, WriteOp::set_person(Setting::Block, "carl", Value::On));
    host.say(3, "@bob!", None);
    assert_eq!(host.notifications(2, ReadOnes::LeftOut), []);
    assert_eq!(host.notifications(2, ReadOnes::Included).len(), 3);
    assert_eq!(refused(host.try_ask(3, "i", WriteOp::join("bob"))), ErrorCode::Blocked);
    assert_eq!(refused(host.try_ask(2, "i", WriteOp::join("carl"))), ErrorCode::Blocked);
    let post = host.say(2, "hello", None);
    let ops = [WriteOp::set_post(Setting::Like, post.clone(), Value::On), WriteOp::reply(post, "hi".parse().unwrap())];
    for op in ops {
        assert_eq!(refused(host.try_ask(3, "i", op)), ErrorCode::Blocked);
    }
}

#[test]
fn a_profile_has_what_its_person_says_and_counts() {
    let mut host = three_people();
    host.say(2, "hello", None);
    host.ask(2, WriteOp::set_own(Setting::DisplayName, Value::Text("Bob the Builder".parse().unwrap())));
    let unseen = WriteOp::set_own(Setting::DisplayName, Value::Text("\u{200d} \u{302}".parse().unwrap()));
    assert_eq!(refused(host.try_ask(2, "unseen", unseen)), ErrorCode::BadRequest);
    let long = WriteOp::set_own(Setting::DisplayName, Value::Text("x".repeat(51).parse().unwrap()));
    assert_eq!(host.try_ask(2, "long", long).unwrap_err().message, "a display name may have up to 50 characters");
    let hidden = WriteOp::set_own(Setting::DisplayName, Value::Text("ann\u{200b}".parse().unwrap()));
    assert_eq!(host.try_ask(2, "hidden", hidden).unwrap_err().code, ErrorCode::BadRequest);
    for text in ["BO", "the build"] {
        let question = Question::People { text: text.into(), after: String::new() };
        let Answer::People { people, next: None } = host.read(&Query { user: user(1), question }).unwrap() else {
            panic!("not all people")
        };
        let found: Vec<_> = people.iter().map(|it| (&*it.name, &*it.display_name, it.posts, it.joined_by)).collect();
        assert_eq!(found, [("bob", "Bob the Builder", 1, 1)]);
    }
}

#[test]
fn whoever_is_blocked_counts_nowhere_as_a_follower() {
    let mut host = three_people();
    host.ask(1, WriteOp::join("carl"));
    host.ask(2, WriteOp::join("carl"));
    // Whom one has not joined one cannot leave.
    let [block, _] = WriteOp::block("ann");
    host.ask(3, block);
    let ask = |question| host.read(&Query { user: user(3), question }).unwrap();
    let Answer::Names { names, .. } = ask(Question::List { part: ListPart::JoinedBy, after: String::new() }) else {
        panic!("no names")
    };
    assert_eq!(names, ["bob"]);
    assert_eq!([1, 2].map(|key| host.names(key, ListPart::Joined).join(" ")), ["bob", "carl"]);
    let followers = Related::To("carl".into(), Setting::Join);
    for (question, expected) in [
        (Question::Profiles(vec!["carl".into()]), ("carl", 1)),
        (Question::Related { people: followers, before: None, limit: 9 }, ("bob", 1)),
    ] {
        let Answer::People { people, .. } = ask(question) else { panic!("no people") };
        let found: Vec<_> = people.iter().map(|it| (&*it.name, it.joined_by)).collect();
        assert_eq!(found, [expected]);
    }
    // Nobody else is to know who has blocked whom.
    let joined = Related::Of(Some("ann".into()), Setting::Join);
    let Answer::People { people, .. } = ask(Question::Related { people: joined, before: None, limit: 9 }) else {
        panic!("no people")
    };
    let Answer::People { people: ann, .. } = ask(Question::Profile(Some("ann".into()))) else { panic!("no people") };
    assert_eq!((people.iter().any(|it| it.name == "carl"), ann[0].joined as usize), (false, people.len()));
}

#[test]
fn answers_below_a_muted_person_are_in_the_thread() {
    let mut host = three_people();
    let first = host.say(2, "first", None);
    let muted = host.say(3, "muted", Some(&first));
    let asked = host.say(2, "asked", Some(&muted));
    host.say(2, "answer", Some(&asked));
    host.ask(1, WriteOp::set_person(Setting::Mute, "carl", Value::On));
    assert_eq!(host.texts(1, PostList::Thread(asked)), ["first", "asked", "answer"]);
    assert_eq!(host.texts(1, PostList::Thread(muted)), ["first", "muted", "asked", "answer"], "it was asked for");
    assert_eq!(host.texts(1, PostList::Thread(first.clone())), ["first", "asked", "answer"]);
    host.set(3, Setting::Boost, &first, Value::On);
    assert_eq!(host.texts(1, PostList::Profile("carl".into())), ["muted", "first"], "it was asked for");
}

#[test]
fn an_edit_names_no_more_people_and_hashtags_than_a_post() {
    let mut host = three_people();
    let post = host.say(1, "hello", None);
    let text = "#tag ".repeat(limits::POST_TOPICS_MAX + 1).parse().unwrap();
    assert_eq!(host.try_ask(1, "e", WriteOp::edit(post, text)).unwrap_err().code, ErrorCode::BadRequest);
}

#[test]
fn many_answers_do_not_push_the_first_post_out_of_its_thread() {
    let mut host = three_people();
    let first = host.say(2, "first", None);
    for _ in 0..limits::THREAD_POSTS_MAX / 2 {
        (1..=3).for_each(|who| drop(host.say(who, "answer", Some(&first))));
    }
    let (user, of, limit) = (user(1), PostList::Thread(first), limits::ANSWER_POSTS_MAX);
    let query = Query { user, question: newest_posts(of, limit) };
    let Answer::Posts { posts, .. } = host.read(&query).unwrap() else { panic!("not posts") };
    assert_eq!(posts[0].text, "first");
}

#[test]
fn one_person_buries_no_thread() {
    let mut host = three_people();
    let first = host.say(2, "first", None);
    let asked = host.say(1, "asked", Some(&first));
    host.say(2, "answer", Some(&asked));
    let long = "\u{1f9a2}".repeat(limits::POST_CHARS_MAX);
    (0..300).for_each(|_| drop(host.say(3, &long, Some(&asked))));
    let texts = host.texts(1, PostList::Thread(asked));
    assert!(["first", "asked", "answer"].iter().all(|text| texts.iter().any(|one| one == text)), "{}", texts.len());
}

/// A flood that its reader has hidden, or that was taken back, must not take the place of all that was before it.
#[test]
fn nobody_buries_what_others_tell_a_person() {
    let mut host = three_people();
    let post = host.say(2, "hello", None);
    host.set(1, Setting::Like, &post, Value::On);
    for _ in 0..limits::ANSWER_EFFECTS_MAX / 2 {
        host.set(3, Setting::Like, &post, Value::On);
        host.set(3, Setting::Like, &post, Value::Off);
        host.say(3, "@bob", None);
    }
    host.ask(2, WriteOp::set_person(Setting::Mute, "carl", Value::On));
    let (mut told, mut before) = (Vec::new(), None);
    loop {
        let question = Question::Notifications { read: ReadOnes::Included, before, limit: 100 };
        let answer = host.read(&Query { user: user(2), question }).unwrap();
        let Answer::FirstNotifications { found, upto, .. } = answer else {
            let Answer::Notifications { found, .. } = answer else { panic!("not notifications") };
            told.extend(found.into_iter().map(|one| (one.kind, one.by)));
            break;
        };
        told.extend(found.into_iter().map(|one| (one.kind, one.by)));
        before = Some(Timestamp { hlc: upto, origin: origin("-") });
    }
    assert_eq!(told, [(NotificationKind::Like, "ann".to_owned()), (NotificationKind::Join, "ann".to_owned())]);
}

#[test]
fn a_flood_of_answers_hides_none_of_before_and_after() {
    let mut host = three_people();
    let first = host.say(2, "first", None);
    host.say(1, "before", Some(&first));
    (0..limits::ANSWER_EFFECTS_MAX + 100).for_each(|_| drop(host.say(3, "flood", Some(&first))));
    host.say(1, "after", Some(&first));
    let texts = |host: &Host| host.texts(2, PostList::Thread(first.clone()));
    let shown = texts(&host);
    assert!(["first", "before", "after"].iter().all(|text| shown.iter().any(|one| one == text)), "{}", shown.len());
    host.ask(2, WriteOp::set_person(Setting::Mute, "carl", Value::On));
    assert_eq!(texts(&host), ["first", "before", "after"]);
}

#[test]
fn a_flood_of_answers_hides_nothing_of_the_others() {
    let mut host = three_people();
    let first = host.say(1, "first", None);
    let flood = |host: &mut Host, to: &PostId, count| (0..count).for_each(|_| drop(host.say(3, "flood", Some(to))));
    flood(&mut host, &first, limits::THREAD_REPLIES_MAX / 2);
    let between = host.say(2, "between", Some(&first));
    host.say(1, "below", Some(&between));
    flood(&mut host, &first, limits::THREAD_REPLIES_MAX / 2);
    let mut texts = host.texts(1, PostList::Thread(first));
    texts.retain(|text| text != "flood");
    assert_eq!(texts, ["first", "between", "below"]);
}

/// With the real name out of sight, it would be taken for somebody else's.
#[test]
fn a_display_name_holds_no_name_and_no_padding() {
    let mut host = three_people();
    let named = |name: &str| WriteOp::set_own(Setting::DisplayName, Value::Text(name.parse().unwrap()));
    for name in ["Bob @bob", "Bob @\u{200d}bob", "Bob\u{2003}\u{2003}."] {
        assert_eq!(refused(host.try_ask(3, "n", named(name))), ErrorCode::BadRequest, "{name}");
    }
    host.ask(3, named("Carl @ home, @carl@elsewhere.example"));
}

#[test]
fn a_count_is_not_capped_and_omits_boosts() {
    let mut host = three_people();
    host.post(2, "hello");
    let post = host.posts(1, PostList::Everybody)[0].post_id();
    host.ask(1, WriteOp::set_post(Setting::Boost, post, Value::On));
    (0..limits::COUNT_MAX + 1).for_each(|_| drop(host.post(1, "again")));
    let question = Question::Profiles(vec!["ann".into()]);
    let Ok(Answer::People { people, .. }) = host.read(&Query { user: user(1), question }) else { panic!("no people") };
    assert_eq!(people[0].posts, limits::COUNT_MAX + 1);
}

/// Only such a refusal sends people on from a host that lags.
#[test]
fn a_clock_without_a_post_is_unknown() {
    let query = Query { user: user(1), question: newest_posts(PostList::At(gaggle_base::time::Hlc(7)), 1) };
    assert!(three_people().read(&query).unwrap_err().code.is_of_unknown());
}
