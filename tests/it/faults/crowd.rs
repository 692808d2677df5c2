//! Many users who post concurrently.

use std::collections::BTreeSet;

use gaggle_base::id::RequestId;
use gaggle_client::ClientEndpoint;
use tokio::task::JoinSet;

use gaggle_testkit::processes::load::{check_hosts, post};
use gaggle_testkit::processes::{Cluster, HOSTS, History, PATIENCE, Ups, User, Watcher};

/// The `(follower, followed)` pairs: a mutual pair, a ring of three, and a clique of five.
fn friendships() -> Vec<(usize, usize)> {
    let mut pairs = vec![(0, 1), (1, 0), (2, 3), (3, 4), (4, 2)];
    let clique = 5..10;
    pairs.extend(
        clique.clone().flat_map(|from| clique.clone().map(move |to| (from, to))).filter(|(from, to)| from != to),
    );
    pairs
}

/// Makes `count` posts, one after the other.
async fn post_many(person: User, count: usize) -> (User, History) {
    let mut history = History::default();
    for number in 0..count {
        history.0.push(post(&person, format!("{} says {number}", person.name)).await);
    }
    (person, history)
}

/// Makes all users post concurrently, and returns them in their original order.
async fn all_post(users: Vec<User>, count: usize) -> (Vec<User>, History) {
    let mut posting = JoinSet::new();
    for (index, person) in users.into_iter().enumerate() {
        posting.spawn(async move { (index, post_many(person, count).await) });
    }
    let mut all = posting.join_all().await;
    all.sort_by_key(|(index, _)| *index);
    let (users, histories): (Vec<_>, Vec<_>) = all.into_iter().map(|(_, done)| done).unzip();
    (users, History(histories.into_iter().flat_map(|history| history.0).collect()))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ten_users_post_at_once_and_all_hosts_show_the_same_complete_timelines() {
    let cluster = Cluster::start(Ups::One).await;
    let mut users = Vec::new();
    for number in 0..10 {
        users.push(User::login_at(&cluster, &format!("person-{number}"), HOSTS[1 + number % 2]).await);
    }
    for (from, to) in friendships() {
        users[from].join(&users[to].name).await;
    }
    let watcher = User::login(&cluster, "watcher").await;
    for person in &users {
        watcher.join(&person.name).await;
    }

    let (users, history) = all_post(users, 22).await;
    history.assert_no_errors();
    check_hosts(&cluster, &history, &watcher).await;
    for (index, person) in users.iter().enumerate() {
        let mut authors: BTreeSet<&str> = BTreeSet::from([person.name.as_str()]);
        authors.extend(friendships().iter().filter(|(from, _)| *from == index).map(|(_, to)| users[*to].name.as_str()));
        let theirs = history.0.iter().filter(|record| authors.contains(record.author.as_str()));
        check_hosts(&cluster, &History(theirs.cloned().collect()), person).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
#[ignore = "slow: writes much data"]
async fn two_hundred_users_chat_at_once() {
    const USERS: usize = 200;
    const POSTS: usize = 5;
    let cluster = Cluster::start(Ups::One).await;
    let mut logins = JoinSet::new();
    // A shared endpoint queues the handshakes. Without that, they compete for a busy machine's CPU until all time out.
    let options = cluster.options().endpoint(ClientEndpoint::bind().unwrap()).timeout(PATIENCE);
    for number in 0..USERS {
        let options = options.clone();
        logins.spawn(async move { (number, User::login_with(options, &format!("person-{number}")).await) });
    }
    let mut users = logins.join_all().await;
    users.sort_by_key(|(number, _)| *number);
    let users: Vec<User> = users.into_iter().map(|(_, person)| person).collect();

    // Each user follows the next one, so each feed carries the posts of two authors.
    let names: Vec<String> = users.iter().map(|person| person.name.clone()).collect();
    let mut starting = JoinSet::new();
    for (index, person) in users.into_iter().enumerate() {
        let next = names[(index + 1) % USERS].clone();
        starting.spawn(async move { (index, Watcher::start(person, &[next]).await) });
    }
    let mut watchers = starting.join_all().await;
    watchers.sort_by_key(|(index, _)| *index);
    let everybody = u32::try_from(USERS).unwrap();
    cluster
        .wait("all logged in", |status| status.hosts.iter().map(|host| host.sessions).sum::<u32>() >= everybody)
        .await;

    let mut chatting = JoinSet::new();
    for (index, watcher) in watchers {
        chatting.spawn(async move {
            let mut history = History::default();
            for number in 0..POSTS {
                history.0.push(post(&watcher.person, format!("{index} says {number}")).await);
            }
            (index, watcher, history)
        });
    }
    let mut chatted = chatting.join_all().await;
    chatted.sort_by_key(|(index, ..)| *index);
    let said: Vec<History> = chatted.iter().map(|(_, _, history)| history.clone()).collect();
    said.iter().for_each(History::assert_no_errors);
    let mut reading = JoinSet::new();
    for (index, mut watcher, own) in chatted {
        let both = History([own.0, said[(index + 1) % USERS].0.clone()].concat());
        let awaited: BTreeSet<RequestId> = both.acknowledged();
        reading.spawn(async move { both.check(&watcher.take(&awaited).await).unwrap() });
    }
    reading.join_all().await;
    let all = History(said.into_iter().flat_map(|history| history.0).collect());
    cluster.wait_converged(&all.vector()).await;
}
