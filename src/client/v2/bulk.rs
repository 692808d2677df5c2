//! Orders, runs and undoes bulk actions. Only operators and processes of the cluster may do that.

use crate::error::ClientError;
use crate::handle::Client;
use gaggle_base::convert::to_usize;
use gaggle_base::error::{ErrorCode, Refusal};
use gaggle_base::id::UserId;
use gaggle_base::limits;
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::record::{RecordKey, Value};
use gaggle_protocol::model::requests::command::Action;
use gaggle_protocol::model::requests::operation::Operation;
use gaggle_protocol::model::users::admin::Event;
use gaggle_protocol::model::users::bulk::{ACCOUNTS_MAX, BulkAction, BulkOrder, BulkUndo, PART_ACCOUNTS, part_key};
use gaggle_protocol::model::users::sanction::FollowCounts;
use gaggle_protocol::reads;

/// The parts of a list in one request, with ample space for their encoding.
const PARTS_AT_ONCE: usize = limits::CLIENT_BODY_BYTES_MAX / (2 * size_of::<UserId>() * PART_ACCOUNTS as usize);

impl Client {
    /// Stores an action, unless one has this id. It has no effect before its list is complete, and then any gateway runs it.
    pub async fn start_bulk(&self, id: UserId, mut order: BulkOrder, accounts: &[UserId]) -> Result<(), ClientError> {
        let total = u32::try_from(accounts.len()).ok().filter(|_| accounts.len() <= ACCOUNTS_MAX).ok_or_else(|| {
            Refusal::new(ErrorCode::BadRequest, format!("a bulk action can have at most {ACCOUNTS_MAX} accounts"))
        })?;
        if self.read(reads::admin::bulk_action(id)).await?.is_some() {
            return Ok(());
        }
        let size = to_usize(PART_ACCOUNTS);
        let parts = Vec::from_iter((0..total).step_by(size).zip(accounts.chunks(size)).map(|(start, part)| {
            Operation::set(Collection::BulkPart, RecordKey::Id(part_key(id, start)), Value::of(&part.to_vec()))
        }));
        for batch in parts.chunks(PARTS_AT_ONCE) {
            self.perform(Action::Moderate(Vec::new(), batch.to_vec())).await?;
        }
        order.text = order.text.chars().take(limits::AUDIT_DETAIL_CHARS_MAX).collect();
        let detail = if order.text.is_empty() { total.to_string() } else { format!("{total}: {}", order.text) };
        let event = Event { by: order.by, ..Event::new(&format!("{}s", order.measure.event())).detail(detail) };
        let op = Operation::set(Collection::BulkAction, RecordKey::Id(id), Value::of(&BulkAction { order, total }));
        self.moderate(vec![event], vec![op]).await.map(drop)
    }

    /// The follows that a suspension of these accounts would cut.
    pub async fn count_follows(&self, accounts: &[UserId]) -> Result<FollowCounts, ClientError> {
        let mut sum = FollowCounts::default();
        for part in accounts.chunks(PARTS_AT_ONCE * to_usize(PART_ACCOUNTS)) {
            let counts = self.read(reads::standing::follow_counts(part.to_vec())).await?;
            sum.following += counts.following;
            sum.remote_following += counts.remote_following;
            sum.followers += counts.followers;
        }
        Ok(sum)
    }

    /// Stores the decision to undo an action, which need not be finished.
    pub async fn undo_bulk(&self, id: UserId, by: Option<UserId>) -> Result<(), ClientError> {
        let event = Event { by, ..Event::new("undo_bulk_action").detail(id.to_string()) };
        let op = Operation::set(Collection::BulkUndo, RecordKey::Id(id), Value::of(&BulkUndo { by }));
        self.moderate(vec![event], vec![op]).await.map(drop)
    }

    /// Does what remains of an action or its undo. Each part waits for its replicas, so replication keeps up.
    pub async fn run_bulk(&self, id: UserId) -> Result<(), ClientError> {
        while self.perform(Action::AdvanceBulk(id)).await?.has_more {}
        Ok(())
    }
}
