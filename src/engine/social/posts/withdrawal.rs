//! Makes the cancellation or postponement of a scheduled post win over its publication on the other side of a partition.
//!
//! It needs no merge rule of its own:
//! - The user's write *withdraws* the publication: it deletes the post in advance, and a delete always wins.
//! - A post that was moved is published under the id of its next *generation*. A generation exists only once all earlier
//!   ones are withdrawn, so no host ever has the post twice.
//! - The writes of the record are backdated into the order of generations. A job's clean-up therefore never overrides the
//!   move that withdrew its post.
//!
//! `jobs::simulation` tests this.

use crate::replica::payload::Payload as _;
use crate::replica::rows::Rows;
use crate::social::context::Context;
use crate::social::posts::backdate::NextEntry;
use crate::social::tables::posts;
use gaggle_base::id::{Origin, RequestId, UserId};
use gaggle_base::time::Hlc;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::{ScheduledPost, Task, scheduled_key};
use gaggle_protocol::model::payload::Payload;
use gaggle_protocol::model::posts::post::{Change, PostId};
use gaggle_protocol::model::record::{Record, RecordKey, Value};

/// The request id of every withdrawal.
pub(crate) const REQUEST: &str = "scheduled-withdrawn";
/// The distance between the timestamps of two generations, and between a write and that of the job that follows it.
const GENERATION_STEP: u64 = 16;
const JOB_STEP: u64 = 2;

/// The posts that one scheduled post may become.
#[derive(Clone, Copy)]
pub(crate) struct Generations<'a> {
    rows: &'a dyn Rows,
    author: UserId,
    key: UserId,
}

impl<'a> Generations<'a> {
    pub(crate) fn of(cx: Context<'a>, key: UserId) -> Self {
        Self { rows: cx.rows, author: cx.user, key }
    }

    fn post(self, generation: u64) -> PostId {
        let first = Task::Publish(self.author, self.key).request_id();
        let later = format!("{first}-{generation}").parse().ok().filter(|_| generation > 0);
        PostId { author: self.author, request: later.unwrap_or(first) }
    }

    fn is_withdrawn(self, generation: u64) -> bool {
        let row = posts::request(self.rows, &self.post(generation));
        row.is_some_and(|row| row.revisions.iter().any(|known| known.request.as_str() == REQUEST))
    }

    /// The first generation that is not withdrawn. The steps double, because a script may move a post every minute.
    fn current(self) -> u64 {
        let mut first = 0;
        for _ in 0..u32::BITS {
            let steps = (0..u32::BITS).map(|power| 1 << power);
            let Some(step) = steps.take_while(|step| self.is_withdrawn(first + step - 1)).last() else { break };
            first += step;
        }
        first
    }

    pub(crate) fn is_published(self) -> bool {
        posts::request(self.rows, &self.post(self.current())).is_some()
    }

    /// Whether it was moved, and waits for its new time.
    pub(crate) fn is_moved(self) -> bool {
        self.is_withdrawn(0) && !self.is_published()
    }
}

/// The request id under which a new post is stored.
pub(crate) fn post_id(cx: Context<'_>) -> RequestId {
    let generations = scheduled_key(cx.id).filter(|_| cx.is_job()).map(|key| Generations::of(cx, key));
    generations.map_or_else(|| cx.id.clone(), |all| all.post(all.current()).request)
}

/// The scheduled post that a user's write moves, or cancels before it is due.
fn withdrawn_by<'a>(cx: Context<'a>, record: &Record) -> Option<Generations<'a>> {
    let (Collection::ScheduledPost, RecordKey::Id(key)) = (record.collection, &record.key) else { return None };
    let before: ScheduledPost = cx.view().value(cx.user, record.collection, &record.key).get()?;
    let applies = !cx.is_job() && !cx.is_import();
    (applies && (record.value != Value::Off || cx.wall < before.at)).then(|| Generations::of(cx, *key))
}

/// The post that a write of a record withdraws.
pub(crate) fn withdrawn_post(cx: Context<'_>, record: &Record) -> Option<PostId> {
    withdrawn_by(cx, record).map(|generations| generations.post(generations.current()))
}

/// What a write of a record implies: the withdrawal, and for a move new writes of the attachments, which outlast the clean-up.
pub(crate) fn implied(cx: Context<'_>, record: &Record) -> Vec<Payload> {
    let Some(post) = withdrawn_post(cx, record) else { return Vec::new() };
    let media = record.value.get::<ScheduledPost>().into_iter().flat_map(|moved| moved.media).map(|id| {
        let collection = Collection::ScheduledMedia;
        let key = id.key();
        let value = cx.view().value(cx.user, collection, &key);
        Record { collection, key, value }
    });
    let withdrawal = Payload::revision(cx.user, post.request, Change::default());
    media.filter(|record| record.value != Value::Off).map(Payload::Record).chain([withdrawal]).collect()
}

/// The timestamp of a move, or of a job's write to a scheduled post. A cancellation keeps its own, and so wins over both.
pub(crate) fn place(cx: Context<'_>, entry: NextEntry, payload: &Payload) -> Option<Hlc> {
    let Payload::Record(record) = payload else { return None };
    if !record.collection.is_scheduled() {
        return None;
    }
    let last = cx.view().record(cx.user, record.collection, &record.key)?.0.hlc;
    let at = if cx.is_job() {
        last.0.checked_add(JOB_STEP)?
    } else {
        let generation = withdrawn_by(cx, record)?.current() + 1;
        record.value.get::<ScheduledPost>()?.created?.0.checked_add(generation * GENERATION_STEP)?
    };
    // A timestamp in this host's lane may belong to another of its entries.
    let at = Hlc(at.checked_add(u64::from(at % u64::from(Origin::LANES) == u64::from(entry.origin.lane())))?);
    (last < at && at < entry.hlc).then_some(at)
}
