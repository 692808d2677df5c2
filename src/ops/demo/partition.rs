//! Shows a partition from both sides: a bot posts at one host of each, and reads back what that host has.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::Serialize;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::sleep;

use super::bots::sign_up;
use crate::error::Error;
use gaggle_base::limits;
use gaggle_base::topology::Topology;
use gaggle_client::v2::{Client, NewPost, Operation, Visibility};
use gaggle_client::{ClientOptions, HostId, Identity, VersionVector};

const NAME: &str = "partition_bot";
/// The pause between two reads. It also lets the processes notice the cut before the first post.
const PAUSE: Duration = Duration::from_millis(500);
const READS_PER_POST: u64 = 3;
/// The posts that the page shows for each side.
const SHOWN_MAX: usize = 4;

/// What one host has of the current partition's posts.
#[derive(Debug, Default, Serialize)]
struct Side {
    /// The posts that were sent to this host, and those that it returns.
    sent: u64,
    count: u64,
    /// The number and the accepting host of the newest.
    posts: BTreeSet<(u64, HostId)>,
}

/// The bot, and the latest partition.
pub(super) struct Partition {
    /// A client at each host. They share no session, so none waits for the other side's writes.
    clients: BTreeMap<HostId, Client>,
    /// How many partitions there have been.
    number: u64,
    is_split: watch::Sender<bool>,
    /// The isolated host, and one of the others.
    sides: Vec<(HostId, watch::Receiver<Side>)>,
    tasks: JoinSet<Result<(), Error>>,
}

impl Partition {
    pub(super) async fn prepare(options: &ClientOptions, topology: &Topology) -> Result<Self, Error> {
        let options = options.clone().identity(Identity::generate().map_err(Error::failed)?);
        sign_up(options.clone(), NAME).await?.close().await;
        let mut clients = BTreeMap::new();
        for host in &topology.hosts {
            clients.insert(host.id, Client::connect(options.clone().via(host.id)).await?);
        }
        Ok(Self { clients, number: 0, is_split: watch::Sender::new(false), sides: Vec::new(), tasks: JoinSet::new() })
    }

    /// Starts to post and read at an isolated host and at another.
    pub(super) fn begin(&mut self, hosts: [HostId; 2]) {
        self.clear();
        self.number += 1;
        self.is_split.send_replace(true);
        for (host, client) in hosts.iter().filter_map(|host| self.clients.get_key_value(host)) {
            let (side, receiver) = watch::channel(Side::default());
            self.tasks.spawn(run_side(client.clone(), *host, self.number, self.is_split.subscribe(), side));
            self.sides.push((*host, receiver));
        }
    }

    /// The host that is cut off from all others.
    pub(super) fn isolated(&self) -> Option<HostId> {
        self.sides.first().filter(|_| *self.is_split.borrow()).map(|(host, _)| *host)
    }

    /// Stops the posts. The reads continue, and show the merge.
    pub(super) fn heal(&self) {
        self.is_split.send_replace(false);
    }

    /// Removes the partition from the page.
    pub(super) fn clear(&mut self) {
        self.sides = Vec::new();
        self.tasks = JoinSet::new();
    }

    /// What the status page shows.
    pub(super) fn state(&self) -> Option<Value> {
        let sent: u64 = self.sides.iter().map(|(_, side)| side.borrow().sent).sum();
        let phase = match self.isolated() {
            Some(_) => "split",
            None if self.sides.iter().all(|(_, side)| side.borrow().count == sent) => "merged",
            None => "merging",
        };
        let sides: Vec<_> = self.sides.iter().map(|(host, side)| json!([host, *side.borrow()])).collect();
        (!sides.is_empty()).then(|| json!({"phase": phase, "sides": sides}))
    }
}

async fn run_side(
    client: Client,
    host: HostId,
    partition: u64,
    is_split: watch::Receiver<bool>,
    side: watch::Sender<Side>,
) -> Result<(), Error> {
    let start = format!("Partition {partition}: post ");
    let mut cursor = VersionVector::new();
    for round in 0..u64::MAX {
        sleep(PAUSE).await;
        if round.is_multiple_of(READS_PER_POST) && *is_split.borrow() {
            side.send_modify(|side| side.sent += 1);
            let text = format!("{start}{} at {host}", side.borrow().sent).parse().map_err(Error::failed)?;
            let post = Operation::Post(NewPost { visibility: Some(Visibility::Unlisted), ..NewPost::new(text) });
            let id = client.new_request_id();
            while client.write(post.clone()).id(id.clone()).await.is_err() {
                sleep(PAUSE).await;
            }
        }
        let read = client.timeline().of(NAME).limit(limits::TIMELINE_POSTS_MAX).since(cursor.clone());
        let Ok(page) = read.await else { continue };
        for (number, host) in page.posts.iter().filter_map(|post| post.text.strip_prefix(&start)?.split_once(" at ")) {
            side.send_modify(|side| {
                side.count += 1;
                side.posts.extend(number.parse().ok().zip(host.parse().ok()));
                if side.posts.len() > SHOWN_MAX {
                    side.posts.pop_first();
                }
            });
        }
        cursor = page.cursor;
    }
    Ok(())
}
