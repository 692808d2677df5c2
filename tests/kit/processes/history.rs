//! A history of clients' posts and their outcomes, and a checker that compares it with what a host shows.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use gaggle_base::id::{RequestId, VersionVector};
use gaggle_client::Written;
use gaggle_client::v2::PostView;
use tokio::time::Instant;

/// The outcome of a post, as its client saw it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// The server acknowledged the post.
    Acknowledged(Box<Written>),
    /// The client saw an error.
    Error(String),
}

/// One post, as its author knows it.
#[derive(Debug, Clone)]
pub struct Record {
    pub author: String,
    pub id: RequestId,
    pub text: String,
    pub called: Instant,
    pub answered: Instant,
    pub outcome: Outcome,
    /// Whether the author's session has reported missing entries since the previous post. Hosts may then receive this
    /// post before the author's earlier ones.
    pub is_after_gap: bool,
}

/// The posts of several authors. Each author's are in order, and each was sent after the previous one's response.
#[derive(Debug, Clone, Default)]
pub struct History(pub Vec<Record>);

impl History {
    /// The ids of the acknowledged posts.
    pub fn acknowledged(&self) -> BTreeSet<RequestId> {
        let acknowledged = self.0.iter().filter(|record| matches!(record.outcome, Outcome::Acknowledged(_)));
        acknowledged.map(|record| record.id.clone()).collect()
    }

    /// The smallest version vector that covers all acknowledged posts.
    pub fn vector(&self) -> VersionVector {
        let mut vector = VersionVector::new();
        for record in &self.0 {
            if let Outcome::Acknowledged(written) = &record.outcome {
                vector.raise(written.accepted.entry.origin, written.accepted.entry.seq);
            }
        }
        vector
    }

    /// Asserts that no client saw an error.
    pub fn assert_no_errors(&self) {
        let errors: Vec<_> = self.0.iter().filter(|record| matches!(record.outcome, Outcome::Error(_))).collect();
        assert!(errors.is_empty(), "clients saw errors: {errors:#?}");
    }

    /// The longest response time among the calls that overlap the interval.
    pub fn longest_pause(&self, from: Instant, to: Instant) -> Duration {
        let touching = self.0.iter().filter(|record| record.answered >= from && record.called <= to);
        touching.map(|record| record.answered - record.called).max().unwrap_or_default()
    }

    /// Checks the timeline of a user who follows all authors. It must have every acknowledged post exactly once, in its
    /// author's order, and no unknown post. A post whose author saw an error may or may not be present.
    pub fn check(&self, shown: &[PostView]) -> Result<(), String> {
        self.check_with(shown, |_, _| false)
    }

    /// Like `check`, for a feed. A feed delivers posts in order of arrival, so they may be reordered across a gap.
    pub fn check_feed(&self, delivered: &[PostView]) -> Result<(), String> {
        self.check_with(delivered, |earlier, later| {
            let author = &self.0[later].author;
            self.0[earlier + 1..=later].iter().any(|record| record.is_after_gap && record.author == *author)
        })
    }

    /// `may_come_late(earlier, later)` says whether the records at these two indexes may appear in reverse order.
    fn check_with(&self, shown: &[PostView], may_come_late: impl Fn(usize, usize) -> bool) -> Result<(), String> {
        let posted: BTreeMap<&RequestId, (usize, &Record)> =
            self.0.iter().enumerate().map(|(index, record)| (&record.id, (index, record))).collect();
        let mut seen = BTreeSet::new();
        let mut last: BTreeMap<&str, usize> = BTreeMap::new();
        for post in shown {
            let Some((index, record)) = posted.get(&post.id) else {
                return Err(format!("nobody said this: {post:?}"));
            };
            if record.text != post.text || record.author != post.author {
                return Err(format!("{record:?} is shown as {post:?}"));
            }
            if !seen.insert(post.id.clone()) {
                return Err(format!("shown twice: {post:?}"));
            }
            if last
                .insert(&record.author, *index)
                .is_some_and(|before| before > *index && !may_come_late(*index, before))
            {
                return Err(format!("not in its author's order: {post:?}"));
            }
        }
        let missing =
            |record: &&Record| matches!(record.outcome, Outcome::Acknowledged(_)) && !seen.contains(&record.id);
        let Some(first) = self.0.iter().find(missing) else { return Ok(()) };
        let count = self.0.iter().filter(missing).count();
        Err(format!("{count} of {} posts are missing, the first of them: {first:?}", self.0.len()))
    }
}

#[cfg(test)]
mod tests {
    use gaggle_base::id::{EntryId, Origin, Seq, UserId};
    use gaggle_base::time::Hlc;
    use gaggle_base::topology::AckLevel;
    use gaggle_client::Timestamp;
    use gaggle_protocol::model::requests::accepted::Accepted;

    use super::*;

    fn record(author: &str, id: &str, outcome: Outcome) -> Record {
        let now = Instant::now();
        let author = author.to_owned();
        let text = format!("says {id}");
        Record { author, id: id.parse().unwrap(), text, called: now, answered: now, outcome, is_after_gap: false }
    }

    fn shown(author: &str, id: &str) -> PostView {
        let origin = Origin { host: "h".parse().unwrap(), incarnation: 1 };
        let timestamp = Timestamp { hlc: Hlc(1), origin };
        let text = format!("says {id}");
        let id = id.parse().unwrap();
        PostView {
            id,
            author: author.to_owned(),
            timestamp,
            seq: Seq(1),
            text,
            cursor: VersionVector::new(),
            details: gaggle_protocol::model::requests::response::PostDetails::default(),
        }
    }

    fn acknowledged() -> Outcome {
        let origin = Origin { host: "h".parse().unwrap(), incarnation: 1 };
        let entry = EntryId { origin, seq: Seq(1) };
        let name = "ann".to_owned();
        let accepted = Accepted { entry, hlc: Hlc(1), user: UserId([0; 16]), name };
        Outcome::Acknowledged(Box::new(Written { accepted, copies: 2, ack: AckLevel::Peer, host: origin.host }))
    }

    #[test]
    fn each_kind_of_a_bad_history_is_found() {
        let acknowledged = acknowledged();
        let error = Outcome::Error("x".into());
        let records = [record("ann", "1", acknowledged.clone()), record("ann", "2", acknowledged.clone())];
        let history = History([&records[..], &[record("bob", "3", acknowledged), record("bob", "4", error)]].concat());
        let check = |posts: &[(&str, &str)]| {
            let posts: Vec<_> = posts.iter().map(|(author, id)| shown(author, id)).collect();
            history.check(&posts).err().map(|error| error.split(':').next().unwrap().to_owned())
        };
        assert_eq!(check(&[("ann", "1"), ("bob", "3"), ("ann", "2")]), None);
        assert_eq!(check(&[("ann", "1"), ("ann", "2"), ("bob", "3"), ("bob", "4")]), None, "its outcome is unknown");
        let found = |text: &str| Some(text.to_owned());
        assert_eq!(check(&[("ann", "1"), ("bob", "3")]), found("1 of 4 posts are missing, the first of them"));
        assert_eq!(check(&[("ann", "1"), ("ann", "1")]), found("shown twice"));
        assert_eq!(check(&[("ann", "2"), ("ann", "1")]), found("not in its author's order"));
        assert_eq!(check(&[("ann", "9")]), found("nobody said this"));
        assert!(check(&[("bob", "1")]).is_some(), "the wrong author");
    }
    #[test]
    fn a_feed_may_deliver_posts_from_before_a_gap_late() {
        let mut records = ["1", "2", "3"].map(|id| record("ann", id, acknowledged()));
        records[1].is_after_gap = true;
        let history = History(records.to_vec());
        let is_good = |ids: [&str; 3]| history.check_feed(&ids.map(|id| shown("ann", id))).is_ok();
        assert!(is_good(["1", "2", "3"]) && is_good(["2", "1", "3"]) && is_good(["2", "3", "1"]));
        assert!(!is_good(["1", "3", "2"]) && !is_good(["3", "2", "1"]));
        assert!(history.check(&["2", "1", "3"].map(|id| shown("ann", id))).is_err());
    }
}
