//! Who may register, and what operators can do.

use super::device::MINUTE;
use super::*;
use crate::service::entry::Timestamp;
use crate::service::feed;
use crate::service::post::PostId;
use crate::service::query::{Answer, ListPart, PostList, Query, ReadOnes};
use gaggle_base::limits;
use gaggle_base::topology::Registration;
use gaggle_protocol::model::record::operator_key;

impl Host {
    /// Asks for a name as clients do.
    fn login(&mut self, who: u8, name: &str, invite: Option<&str>) -> AdmissionResult {
        let op = WriteOp::register_with(name.parse().unwrap(), invite.map(|text| text.parse().unwrap()));
        let id = op.fixed_id().map_or_else(|| format!("login-{who}"), |id| id.to_string());
        self.try_ask(who, &id, op)
    }

    fn with_rule(mut self, registration: Registration) -> Self {
        self.rules = AdmissionRules { registration, cluster: "Lenss".into(), ..Default::default() };
        self
    }

    /// An operator asks with a fresh id.
    fn operate(&mut self, op: WriteOp) -> Accepted {
        self.requests += 1;
        let id = format!("operator-{}-{}", self.origin, self.requests);
        self.try_ask_by(operator_key(), &id, op).unwrap()
    }

    fn invite(&mut self, text: &str) {
        let until = Wall(self.wall.0 + MINUTE);
        self.operate(WriteOp::invite(text, until).unwrap());
    }

    fn suspend(&mut self, name: &str, value: Value) {
        self.operate(WriteOp::set_person(Setting::Suspend, name, value));
    }

    fn remove(&mut self, post: &PostId, value: Value) {
        self.operate(WriteOp::set_post(Setting::Remove, post.clone(), value));
    }

    pub(super) fn names(&self, who: u8, part: ListPart) -> Vec<String> {
        people::names(&self.rows, &self.store_state().vector, who, part)
    }
}

#[test]
fn an_invite_is_for_one_person_at_every_host_and_a_retry_is_no_second_one() {
    let [mut a, mut b] = ["a", "b"].map(|name| Host::new(name, 1_000).with_rule(Registration::Invite));
    assert_eq!(refused(a.login(1, "ann", None)), ErrorCode::NotInvited);
    a.invite("abcd-efgh");
    let unknown = b.login(1, "ann", Some("abcd-efgh")).unwrap_err();
    assert_eq!(unknown.code, ErrorCode::NotInvited);
    assert!(unknown.message.contains("this host may be cut off"), "{unknown}");
    b.pull(&a);
    assert_eq!(refused(b.login(1, "ann", Some("guess"))), ErrorCode::NotInvited);
    let ann = b.login(1, "ann", Some("ABCD-efgh ")).unwrap();
    assert_eq!(refused(b.login(2, "bob", Some("abcd-efgh"))), ErrorCode::NotInvited);
    assert_eq!(refused(b.login(3, "ann", None)), ErrorCode::NameTaken, "it may be ann, on another device");
    // The answer was lost, and the person asks elsewhere, where nobody knows of it: both are one registration.
    assert!(a.login(1, "ann", Some("ABCD-efgh ")).is_ok());
    let undone = b.try_ask_by(operator_key(), "undo", WriteOp::end_invite(None, "abcd-efgh")).unwrap_err();
    assert!(undone.message.starts_with("ann has registered with this invite"), "{undone}");
    a.pull(&b);
    b.pull(&a);
    assert_eq!(a.store_state().digest, b.store_state().digest);
    b.wall.0 += 2 * MINUTE;
    for invite in [Some("abcd-efgh"), None] {
        assert_eq!(b.login(1, "Ann", invite).unwrap().user, ann.user);
    }
    b.invite("to-the-wrong-one");
    b.operate(WriteOp::end_invite(None, "To-the-wrong-one"));
    assert_eq!(refused(b.login(4, "eve", Some("to-the-wrong-one"))), ErrorCode::NotInvited);
    assert_eq!(refused(a.login(2, "bob", Some("abcd-efgh"))), ErrorCode::NotInvited);
}

#[test]
fn who_has_lost_everything_gets_a_code_from_an_operator() {
    let mut host = Host::new("a", 1_000).with_rule(Registration::Invite);
    host.invite("one");
    let ann = host.login(1, "ann", Some("one")).unwrap().user;
    let until = Wall(host.wall.0 + MINUTE);
    host.operate(WriteOp::invite_back(ann, "abcd", until).unwrap());
    assert_eq!(refused(host.add_device(2, "ann", "abce")), ErrorCode::WrongCode);
    assert_eq!(host.add_device(2, "ann", "abcd").unwrap().user, ann);
    assert_eq!(refused(host.add_device(3, "ann", "abcd")), ErrorCode::WrongCode, "it is for one device");
    assert_eq!(refused(host.add_device(3, "ann", "ABCD")), ErrorCode::WrongCode, "however it is written");
    let used = WriteOp::add_device("ann", "abcd".parse().unwrap()).fixed_id().unwrap();
    let undone = host.try_ask_by(operator_key(), used.as_str(), WriteOp::end_invite(Some(ann), "abcd")).unwrap_err();
    assert!(undone.message.contains("`gaggle invite --back ann`"), "{undone:?}");
    host.operate(WriteOp::invite_back(ann, "ijkl", until).unwrap());
    host.ask(1, WriteOp::set_password("a stretched password").unwrap());
    assert_eq!(refused(host.add_device(3, "ann", "ijkl")), ErrorCode::WrongCode, "it is old");
    host.invite("two");
    host.login(4, "bob", Some("two")).unwrap();
    host.operate(WriteOp::invite_back(ann, "efgh", until).unwrap());
    assert_eq!(refused(host.add_device(5, "bob", "efgh")), ErrorCode::WrongCode, "it is for one person");
}

/// Whoever has stolen a phone could keep the account else: by a new password, another device, or a code for one.
#[test]
fn operators_end_all_that_lets_a_person_in() {
    let mut host = Host::new("a", 1_000).with_rule(Registration::Invite);
    host.invite("one");
    let ann = host.login(1, "ann", Some("one")).unwrap().user;
    let until = Wall(host.wall.0 + MINUTE);
    host.operate(WriteOp::invite_back(ann, "old link", until).unwrap());
    for code in ["phone", "thief"] {
        host.ask(1, WriteOp::offer_code(code, until).unwrap());
    }
    host.add_device(2, "ann", "phone").unwrap();
    host.ask(2, WriteOp::set_password("a stretched password").unwrap());
    let own = |host: &Host, who: u8, question| host.read(&Query { user: user(who), question });
    let has_password = |host: &Host, who| {
        let Answer::Text(text) = own(host, who, Question::Own(Setting::Password)).unwrap() else { panic!("no text") };
        !text.is_empty()
    };
    assert!(has_password(&host, 2));

    host.suspend("ann", Value::On);
    host.write(Write::RaiseVersion(2));
    let too_early = host.try_ask_by(operator_key(), "early", WriteOp::shut_out(ann).unwrap());
    assert_eq!(refused(too_early), ErrorCode::NeedsUpgrade, "an older program would let everybody in all the same");
    host.write(Write::RaiseVersion(3));
    host.operate(WriteOp::shut_out(ann).unwrap());
    host.operate(WriteOp::invite_back(ann, "new link", until).unwrap());
    host.suspend("ann", Value::Off);
    for key in [1, 2] {
        assert_eq!(refused(host.try_ask(key, "post", WriteOp::post("x".parse().unwrap()))), ErrorCode::NotRegistered);
        assert_eq!(own(&host, key, Question::WhoAmI).unwrap_err().code, ErrorCode::NotRegistered);
    }
    let by_password = WriteOp::add_device_by_password("ann", "a stretched password".parse().unwrap());
    assert_eq!(refused(host.try_ask(3, "password", by_password)), ErrorCode::WrongCode);
    for code in ["thief", "old link"] {
        assert_eq!(refused(host.add_device(4, "ann", code)), ErrorCode::WrongCode, "{code}");
    }
    assert_eq!(host.add_device(5, "ann", "new link").unwrap().user, ann);
    assert!(!has_password(&host, 5));
    let Answer::Devices(devices) = own(&host, 5, Question::Devices).unwrap() else { panic!("no devices") };
    assert_eq!(devices.iter().map(|device| device.key).collect::<Vec<_>>(), [user(5)]);
}

/// What is added at a host that has not heard of it is newer, and stays.
#[test]
fn operators_end_what_was_added_at_a_host_that_was_cut_off_by_a_second_try() {
    let (mut a, mut b) = (posts::three_people(), Host::new("b", 5_000));
    b.pull(&a);
    a.write(Write::RaiseVersion(3));
    a.operate(WriteOp::shut_out(user(1)).unwrap());
    b.ask(1, WriteOp::offer_code("thief", Wall(b.wall.0 + MINUTE)).unwrap());
    b.add_device(9, "ann", "thief").unwrap();
    a.pull(&b);
    a.post(9, "still here");
    a.operate(WriteOp::shut_out(user(1)).unwrap());
    b.pull(&a);
    for host in [&mut a, &mut b] {
        let refusal = host.try_ask(9, "post", WriteOp::post("x".parse().unwrap()));
        assert_eq!(refused(refusal), ErrorCode::NotRegistered);
    }
}

#[test]
fn an_invite_ends_and_is_of_no_use_where_nobody_may_register() {
    let mut host = Host::new("a", 1_000).with_rule(Registration::Invite);
    host.invite("one");
    host.wall.0 += 2 * MINUTE;
    assert_eq!(refused(host.login(1, "ann", Some("one"))), ErrorCode::NotInvited);
    host.invite("two");
    let mut host = host.with_rule(Registration::Closed);
    assert_eq!(refused(host.login(1, "ann", Some("two"))), ErrorCode::NotInvited);
    let mut host = host.with_rule(Registration::Open);
    assert!(host.login(1, "ann", None).is_ok());
}

#[test]
fn some_names_are_kept() {
    let mut host = Host::new("a", 1_000).with_rule(Registration::Open);
    for name in ["admin", "Support", "lenss"] {
        let refusal = host.login(1, name, None).unwrap_err();
        assert_eq!(refusal.code, ErrorCode::NameTaken);
        assert!(refusal.message.contains("is reserved"), "{refusal}");
    }
    assert!(host.login(1, "--json", None).unwrap_err().message.contains("option"));
}

#[test]
fn only_operators_operate() {
    let mut host = posts::three_people();
    let post = host.say(2, "hello", None);
    for op in [
        WriteOp::invite("text", Wall(9_000)).unwrap(),
        WriteOp::set_person(Setting::Suspend, "bob", Value::On),
        WriteOp::set_post(Setting::Remove, post, Value::On),
    ] {
        assert_eq!(refused(host.try_ask(1, "i", op)), ErrorCode::NotOperator);
    }
    let set = Set { setting: Setting::Suspend, subject: Subject::Person(user(2)), value: Value::On };
    let forged = entry("b", 1, 9_000 << 12, 1, "i", Payload::Set(set));
    assert!(Entry::decode(&forged.encode()).is_err(), "nor does an entry in somebody's name");
}

#[test]
fn nothing_of_a_suspended_person_is_taken_or_shown() {
    let mut host = posts::three_people();
    let from = host.store_state().vector;
    let hello = host.say(2, "hello @ann", None);
    let answer = host.say(3, "to bob", Some(&hello));
    host.join(2, "ann");
    let boosted = host.ask(2, WriteOp::set_post(Setting::Boost, answer.clone(), Value::On)).hlc;
    let lists =
        || [PostList::Home, PostList::Everybody, PostList::Search("hello".into()), PostList::Thread(answer.clone())];
    let seen = |host: &Host| lists().map(|list| host.texts(1, list));
    let people =
        |host: &Host| [ListPart::Users, ListPart::Joined, ListPart::JoinedBy].map(|part| host.names(1, part).join(" "));
    host.set(2, Setting::Like, &answer, Value::On);
    let counts = |host: &Host| {
        let details = host.posts(1, PostList::Thread(answer.clone())).pop().unwrap().details;
        let query = Query { user: user(1), question: Question::Profile(None) };
        let Answer::People { people, .. } = host.read(&query).unwrap() else { panic!("no profile") };
        [details.likes, details.boosts, people[0].joined, people[0].joined_by]
    };
    assert_eq!(counts(&host), [1; 4]);
    let before = (seen(&host), people(&host), host.notified(1, ReadOnes::Included).len());
    assert_eq!(before.1, ["ann bob carl", "bob", "bob"]);
    assert_eq!(before.2, 2);

    host.suspend("bob", Value::On);
    assert_eq!(seen(&host), [vec![], vec!["to bob"], vec![], vec!["to bob"]]);
    assert_eq!((people(&host), host.notified(1, ReadOnes::Included)), (["ann carl", "", ""].map(String::from), vec![]));
    assert_eq!(counts(&host), [0; 4]);
    assert_eq!(host.read(&Query { user: user(2), question: Question::WhoAmI }).unwrap_err().code, ErrorCode::Suspended);
    assert_eq!(refused(host.try_ask(2, "i", WriteOp::post("x".parse().unwrap()))), ErrorCode::Suspended);
    assert_eq!(refused(host.try_ask(3, "i", WriteOp::join("bob"))), ErrorCode::UnknownUser);
    let reply = Post { reply_to: Some(hello.clone()), ..Post::new("x".parse().unwrap()) };
    assert_eq!(refused(host.try_ask(1, "i", WriteOp::Post(reply))), ErrorCode::UnknownPost);
    let (steps, _) = feed::advance(&host.rows, &from, &host.store_state().vector, &[home(1, 1), home(2, 2)]);
    let [ended, told] = &steps[..] else { panic!("{steps:?}") };
    assert_eq!(ended.items.as_ref().unwrap_err().code, ErrorCode::Suspended, "the feed of the person ends");
    let gone = told.items.as_ref().unwrap();
    let [FeedItem::Deleted { post, .. }, FeedItem::Gone { made, .. }] = &gone[..] else { panic!("{gone:?}") };
    assert_eq!((post, *made), (&hello, boosted));

    host.suspend("bob", Value::Off);
    assert_eq!((seen(&host), people(&host), host.notified(1, ReadOnes::Included).len()), before);
}

/// Apps show each boost as a post of its own, with the text in it.
#[test]
fn what_operators_hide_leaves_the_screens_with_its_boosts() {
    let mut host = posts::three_people();
    host.join(1, "carl");
    let boost = |host: &mut Host, who: u8, post: &PostId| {
        host.ask(who, WriteOp::set_post(Setting::Boost, post.clone(), Value::On)).hlc
    };
    let insult = host.say(3, "insult", None);
    let by_bob = boost(&mut host, 2, &insult);
    let hello = host.say(1, "hello", None);
    let by_carl = boost(&mut host, 3, &hello);
    for _ in 0..100 {
        host.post(3, "more");
    }
    let gone = |host: &Host, from: &VersionVector| {
        let (steps, _) = feed::advance(&host.rows, from, &host.store_state().vector, &[home(1, 1)]);
        let clock = |item: &FeedItem| match item {
            FeedItem::Deleted { made, .. } | FeedItem::Gone { made, .. } => Some(*made),
            FeedItem::Post(_) | FeedItem::Edited(_) | FeedItem::Notification { .. } => None,
        };
        steps[0].items.as_ref().unwrap().iter().filter_map(clock).collect::<Vec<_>>()
    };
    let from = host.store_state().vector;
    host.remove(&insult, Value::On);
    assert_eq!(gone(&host, &from)[1..], [by_bob]);
    let from = host.store_state().vector;
    host.suspend("carl", Value::On);
    let gone = gone(&host, &from);
    assert_eq!(gone.len(), 103, "101 posts and both boosts");
    assert!(gone.contains(&by_carl) && gone.contains(&by_bob), "{gone:?}");
}

/// A feed would end at a frame that is too long, and again each time that it is opened anew.
#[test]
fn the_end_of_a_popular_person_fits_into_a_frame() {
    let mut host = posts::three_people();
    (0..limits::FEED_SUSPENDED_POSTS_MAX).for_each(|_| _ = host.say(3, "earlier", None));
    let posts: Vec<PostId> = (0..10).map(|_| host.say(3, "hello", None)).collect();
    for who in 10..250 {
        let name = format!("fan{who}");
        host.register(who, &name);
        host.join(1, &name);
        posts.iter().for_each(|post| host.set(who, Setting::Boost, post, Value::On));
    }
    let lost = |number| (Origin { incarnation: number, ..origin("former-host-name") }, Seq(1));
    let lost = (1_000_000_000..).map(lost).take(limits::CLUSTER_ORIGINS_MAX - 1);
    let mut from: VersionVector = lost.collect();
    from.merge(&host.store_state().vector);
    host.suspend("carl", Value::On);
    let mut shown = from.clone();
    shown.merge(&host.store_state().vector);
    let (steps, _) = feed::advance(&host.rows, &from, &shown, &[home(1, 1)]);
    let bytes = postcard::to_allocvec(steps[0].items.as_ref().unwrap()).unwrap().len();
    assert!(bytes < limits::FRAME_BYTES_MAX, "{bytes} bytes");
}

#[test]
fn a_boost_by_a_suspended_person_hides_no_other_boost() {
    let mut host = posts::three_people();
    host.join(1, "carl");
    host.register(4, "dora");
    let post = host.say(4, "hello", None);
    for who in [2, 3] {
        host.set(who, Setting::Boost, &post, Value::On);
    }
    host.suspend("bob", Value::On);
    assert_eq!(host.texts(1, PostList::Home), ["hello"]);
}

#[test]
fn answers_below_a_suspended_person_stay_in_the_thread() {
    let mut host = posts::three_people();
    let above = host.say(1, "above", None);
    let between = host.say(2, "between", Some(&above));
    host.say(3, "below", Some(&between));
    host.suspend("bob", Value::On);
    assert_eq!(host.texts(1, PostList::Thread(above)), ["above", "below"]);
}

#[test]
fn people_can_end_their_own_account_and_no_other() {
    let mut host = posts::three_people();
    host.say(2, "hello", None);
    let suspend = |name, value| WriteOp::set_person(Setting::Suspend, name, value);
    assert_eq!(refused(host.try_ask(2, "i", suspend("ann", Value::On))), ErrorCode::NotOperator);
    host.ask(2, suspend("bob", Value::On));
    assert_eq!(
        (host.texts(1, PostList::Everybody), host.names(1, ListPart::Users).join(" ")),
        (vec![], "ann carl".into())
    );
    assert_eq!(refused(host.try_ask(2, "j", suspend("bob", Value::Off))), ErrorCode::Suspended, "for good");
    host.write(Write::RaiseVersion(3));
    let back = host.try_ask_by(operator_key(), "back", WriteOp::shut_out(user(2)).unwrap()).unwrap_err();
    assert_eq!(back.message, "this account was deleted");
}

#[test]
fn posts_are_found_behind_thousands_of_a_suspended_person() {
    let mut host = posts::three_people();
    host.post(3, "before");
    for _ in 0..=limits::ANSWER_EFFECTS_MAX / 500 {
        let post = || WriteRequest {
            key: key(2),
            id: "x".parse().unwrap(),
            op: WriteOp::post("buy".parse().unwrap()),
            rules: host.rules.clone(),
        };
        let posts =
            (0..500).map(|count| WriteRequest { id: format!("{}-{count}", host.wall.0).parse().unwrap(), ..post() });
        host.commit(posts.map(Write::Request).collect());
    }
    host.suspend("bob", Value::On);
    host.post(3, "after");
    let page = |before, after| {
        let (user, of) = (user(1), PostList::Everybody);
        host.read(&Query { user, question: Question::Timeline { of, limit: 20, since: None, before, after } }).unwrap()
    };
    let texts = |answer| {
        let Answer::Posts { posts, .. } = answer else { panic!("no posts: {answer:?}") };
        posts.into_iter().map(|post| post.text).collect::<Vec<_>>()
    };
    let at = |text: &str| host.posts(1, PostList::Search(text.into()))[0].timestamp;
    let Answer::OnlyHidden { upto } = page(Some(at("after")), None) else { panic!("something is shown") };
    assert_eq!(texts(page(Some(Timestamp { hlc: upto, ..at("before") }), None)), ["before"]);
    let Answer::OnlyHidden { upto } = page(None, Some(at("before").hlc)) else { panic!("something is shown") };
    assert_eq!(texts(page(None, Some(upto))), ["after"]);
}

#[test]
fn the_latest_word_of_any_operator_counts() {
    let mut a = posts::three_people();
    let post = a.say(2, "hello", None);
    let mut b = Host::new("b", 5_000);
    b.pull(&a);
    a.remove(&post, Value::On);
    b.remove(&post, Value::On);
    b.remove(&post, Value::Off);
    a.pull(&b);
    b.pull(&a);
    assert_eq!(a.store_state().digest, b.store_state().digest);
    assert_eq!(a.texts(1, PostList::Everybody), ["hello"]);
}

#[test]
fn a_removed_post_is_gone_for_everybody_while_that_holds() {
    let mut host = posts::three_people();
    let post = host.say(2, "hello", None);
    let from = host.store_state().vector;
    host.remove(&post, Value::On);
    assert_eq!(host.texts(2, PostList::Everybody), Vec::<String>::new());
    let removed =
        Query { user: UserId::of(&operator_key()), question: newest_posts(PostList::Marked(Setting::Remove), 9) };
    let Answer::Posts { posts, .. } = host.read(&removed).unwrap() else { panic!("not posts") };
    assert_eq!(posts.len(), 1, "operators find it to take that back");
    let told = |host: &Host| {
        let (steps, _) = feed::advance(&host.rows, &from, &host.store_state().vector, &[home(1, 1)]);
        steps.into_iter().flat_map(|step| step.items.unwrap()).collect::<Vec<_>>()
    };
    let by_log = told(&host);
    assert!(matches!(&by_log[..], [FeedItem::Deleted { post: gone, .. }] if *gone == post), "{by_log:?}");
    host.write(Write::Truncate(host.store_state().vector));
    assert_eq!(told(&host), by_log, "by the tables");
    host.remove(&post, Value::Off);
    assert_eq!(host.texts(1, PostList::Everybody), ["hello"]);
}

#[test]
fn a_removed_reply_is_not_counted() {
    let mut host = posts::three_people();
    let post = host.say(1, "mine", None);
    let [rude, _] = ["rude", "kind"].map(|text| host.say(2, text, Some(&post)));
    for (value, count) in [(Value::On, 1), (Value::Off, 2)] {
        host.remove(&rude, value);
        assert_eq!(host.posts(1, PostList::Thread(post.clone()))[0].details.replies, count);
    }
}

/// Apps would ask for it, and some end if it is not there.
#[test]
fn a_reply_does_not_lead_to_what_was_removed() {
    let mut host = posts::three_people();
    let rude = host.say(1, "rude", None);
    host.say(2, "why?", Some(&rude));
    for (value, is_there) in [(Value::On, false), (Value::Off, true)] {
        host.remove(&rude, value);
        assert_eq!(host.posts(2, PostList::By("bob".into()))[0].details.reply_to_made.is_some(), is_there);
    }
}

#[test]
fn authors_find_what_was_removed_of_theirs_and_can_delete_it() {
    let mut host = posts::three_people();
    let posts = [2, 3].map(|who| host.say(who, "my number is 0170 1234567", None));
    posts.iter().for_each(|post| host.remove(post, Value::On));
    let removed = |host: &Host, who| host.posts(who, PostList::Marked(Setting::Remove));
    assert_eq!(removed(&host, 1), []);
    assert_eq!(removed(&host, 2).iter().map(ShownPost::post_id).collect::<Vec<_>>(), posts[..1]);
    host.ask(2, WriteOp::delete(posts[0].clone()));
    assert_eq!(removed(&host, 2), []);
}

#[test]
fn only_who_has_a_name_reads_where_that_is_the_rule() {
    let mut host = posts::three_people();
    let from = host.store_state().vector;
    host.say(1, "hello", None);
    let shown = host.store_state().vector;
    let reads = |reader: UserId, readers| {
        let query = Query { user: reader, question: Question::List { part: ListPart::Users, after: String::new() } };
        let feed = Subscription { feed: FeedId(1), user: reader, person: None, list: LiveList::Everybody, readers };
        let (steps, _) = feed::advance(&host.rows, &from, &shown, &[feed]);
        let by_query = crate::service::answer::answer(&host.rows, &shown, readers, &query).is_ok();
        (by_query, steps[0].items.is_ok())
    };
    assert_eq!(reads(user(9), Readers::Everybody), (true, true));
    assert_eq!(reads(user(9), Readers::People), (false, false));
    assert_eq!(reads(user(2), Readers::People), (true, true));
    assert_eq!(reads(UserId::of(&operator_key()), Readers::People), (true, true), "a front door");
}

/// What operators hide was still suggested to everybody who typed its first letters.
#[test]
fn hashtags_of_hidden_posts_are_not_suggested() {
    let mut host = Host::new("a", 1_000);
    host.register(1, "ann");
    host.register(2, "bob");
    host.post(1, "#tea #teapot");
    host.try_ask(1, "tease", say("#tease")).unwrap();
    host.post(2, "#teapot #teasing");
    let suggested = |host: &Host| {
        let query = Query { user: user(1), question: Question::Hashtags("Tea".into()) };
        let Ok(Answer::Names { names, next: None }) = host.read(&query) else { panic!("not hashtags") };
        names
    };
    assert_eq!(suggested(&host), ["tea", "teapot", "tease", "teasing"]);
    host.remove(&PostId { author: user(1), request: "tease".parse().unwrap() }, Value::On);
    host.suspend("bob", Value::On);
    assert_eq!(suggested(&host), ["tea", "teapot"]);
}

/// He has the key of a process for a while, and so speaks as the operators.
#[test]
fn a_thief_does_not_stay_an_operator_and_cannot_lock_them_out() {
    let mut host = posts::three_people();
    let (code, never) = ("abcd-efgh", Wall(u64::MAX));
    host.operate(WriteOp::register("eve".parse().unwrap()));
    host.operate(WriteOp::offer_code(code, never).unwrap());
    let add = WriteOp::add_device("eve", code.parse().unwrap());
    host.try_ask(9, add.fixed_id().unwrap().as_str(), add).unwrap();
    host.operate(WriteOp::invite("late", never).unwrap());
    let suspend = WriteOp::set_person(Setting::Suspend, "ann", Value::On);
    assert_eq!(refused(host.try_ask(9, "s", suspend)), ErrorCode::NotRegistered);
    host.suspend("eve", Value::On);
    host.suspend("bob", Value::On);
    let mut host = host.with_rule(Registration::Invite);
    host.wall.0 += (limits::INVITE_DAYS_MAX + 1) * 24 * 60 * MINUTE;
    assert_eq!(refused(host.login(8, "dan", Some("late"))), ErrorCode::NotInvited);
}

#[test]
fn the_later_word_of_operators_counts_though_it_changes_nothing_on_its_side() {
    let (mut a, mut b) = (posts::three_people(), Host::new("z", 9_000_000));
    a.suspend("bob", Value::On);
    b.pull(&a);
    a.suspend("bob", Value::Off);
    b.rules.is_cut_off = true;
    b.suspend("bob", Value::On);
    a.pull(&b);
    assert_eq!(refused(a.try_ask(2, "i", say("back"))), ErrorCode::Suspended);
}
