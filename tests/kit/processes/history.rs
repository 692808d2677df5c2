//! What clients asked and were told, and the check of it against what a host shows.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use gaggle_base::id::{RequestId, VersionVector};
use gaggle_client::{ShownPost, Written};
use tokio::time::Instant;

/// How a post was answered.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Outcome {
    /// As the server said.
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
    /// The author was told, since the post before, that no host in reach holds all that the author has seen. Hosts may
    /// then get this post before earlier ones.
    pub is_after_gap: bool,
}

/// All posts of some authors, each author's in order: each waited for an answer before the next.
#[derive(Debug, Clone, Default)]
pub struct History(pub Vec<Record>);

impl History {
    /// The ids of what was acknowledged.
    pub fn acknowledged(&self) -> BTreeSet<RequestId> {
        let acknowledged = self.0.iter().filter(|record| matches!(record.outcome, Outcome::Acknowledged(_)));
        acknowledged.map(|record| record.id.clone()).collect()
    }

    /// What a host holds that has all of it.
    pub fn vector(&self) -> VersionVector {
        let mut vector = VersionVector::new();
        for record in &self.0 {
            if let Outcome::Acknowledged(written) = &record.outcome {
                vector.raise(written.accepted.entry.origin, written.accepted.entry.seq);
            }
        }
        vector
    }

    /// No client saw an error.
    pub fn assert_no_errors(&self) {
        let errors: Vec<_> = self.0.iter().filter(|record| matches!(record.outcome, Outcome::Error(_))).collect();
        assert!(errors.is_empty(), "clients saw errors: {errors:#?}");
    }

    /// The longest that anybody waited for an answer, among the calls that touch this time.
    pub fn longest_pause(&self, from: Instant, to: Instant) -> Duration {
        let touching = self.0.iter().filter(|record| record.answered >= from && record.called <= to);
        touching.map(|record| record.answered - record.called).max().unwrap_or_default()
    }

    /// Checks what a host shows to somebody who joined all authors: every acknowledged post once, in its author's
    /// order, and nothing that nobody said. A post whose author saw an error may be there.
    pub fn check(&self, shown: &[ShownPost]) -> Result<(), String> {
        self.check_with(shown, |_, _| false)
    }

    /// As `check`, for a feed, which tells posts in the order in which they arrive.
    pub fn check_feed(&self, told: &[ShownPost]) -> Result<(), String> {
        self.check_with(told, |earlier, later| {
            let author = &self.0[later].author;
            self.0[earlier + 1..=later].iter().any(|record| record.is_after_gap && record.author == *author)
        })
    }

    /// `may_come_late` says whether the first post may come after the second, which was made later.
    fn check_with(&self, shown: &[ShownPost], may_come_late: impl Fn(usize, usize) -> bool) -> Result<(), String> {
        let said: BTreeMap<&RequestId, (usize, &Record)> =
            self.0.iter().enumerate().map(|(place, record)| (&record.id, (place, record))).collect();
        let mut seen = BTreeSet::new();
        let mut last: BTreeMap<&str, usize> = BTreeMap::new();
        for post in shown {
            let Some((place, record)) = said.get(&post.id) else {
                return Err(format!("nobody said this: {post:?}"));
            };
            if record.text != post.text || record.author != post.author {
                return Err(format!("{record:?} is shown as {post:?}"));
            }
            if !seen.insert(post.id.clone()) {
                return Err(format!("shown twice: {post:?}"));
            }
            if last
                .insert(&record.author, *place)
                .is_some_and(|before| before > *place && !may_come_late(*place, before))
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
    use gaggle_engine::service::admission::Accepted;

    use super::*;

    fn record(author: &str, id: &str, outcome: Outcome) -> Record {
        let now = Instant::now();
        let (author, text) = (author.to_owned(), format!("says {id}"));
        Record { author, id: id.parse().unwrap(), text, called: now, answered: now, outcome, is_after_gap: false }
    }

    fn shown(author: &str, id: &str) -> ShownPost {
        let origin = Origin { host: "h".parse().unwrap(), incarnation: 1 };
        let timestamp = Timestamp { hlc: Hlc(1), origin };
        let (id, text) = (id.parse().unwrap(), format!("says {id}"));
        ShownPost {
            id,
            author: author.to_owned(),
            timestamp,
            seq: Seq(1),
            text,
            cursor: VersionVector::new(),
            details: gaggle_engine::service::query::PostDetails::default(),
        }
    }

    fn acknowledged() -> Outcome {
        let origin = Origin { host: "h".parse().unwrap(), incarnation: 1 };
        let (entry, name) = (EntryId { origin, seq: Seq(1) }, "ann".to_owned());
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
        assert!(check(&[("bob", "1")]).is_some(), "somebody else's words");
    }
    #[test]
    fn a_feed_may_tell_posts_from_before_a_gap_late() {
        let mut records = ["1", "2", "3"].map(|id| record("ann", id, acknowledged()));
        records[1].is_after_gap = true;
        let history = History(records.to_vec());
        let is_good = |ids: [&str; 3]| history.check_feed(&ids.map(|id| shown("ann", id))).is_ok();
        assert!(is_good(["1", "2", "3"]) && is_good(["2", "1", "3"]) && is_good(["2", "3", "1"]));
        assert!(!is_good(["1", "3", "2"]) && !is_good(["3", "2", "1"]));
        assert!(history.check(&["2", "1", "3"].map(|id| shown("ann", id))).is_err());
    }
}
