//! What operators take out of a cluster and bring into one.

use std::time::Duration;

use tokio::task::JoinHandle;

use super::{Failure, Session};
use crate::cli::tasks::spawn;
use crate::client::{ClientError, ExportCursor, Exported, PublicKey, WriteOp};
use crate::error::ErrorCode;
use crate::id::RequestId;

/// How long an import waits before it asks again for something whose outcome is not known.
const AGAIN_AFTER: Duration = Duration::from_secs(1);

/// What became of an imported line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Import {
    /// It is there, now or since an earlier import.
    Done,
    /// The same, but at fewer hosts than it should be.
    FewCopies,
    /// It would change nothing: what it is about is gone, or is so already.
    Idle,
}

impl Session {
    /// What came after a cursor, where that ends, and whether there is more.
    pub(crate) async fn export(&self, after: ExportCursor) -> Result<(Vec<Exported>, ExportCursor, bool), Failure> {
        Ok(self.0.client.export(after).await?)
    }

    /// Writes in somebody's name what another cluster exported; without a key, in that of operators. On one thread, requests
    /// go out in the order of these calls.
    pub(crate) fn begin_import(
        &self,
        key: Option<PublicKey>,
        id: RequestId,
        op: WriteOp,
    ) -> JoinHandle<Result<Import, Failure>> {
        let client = key.map_or_else(|| self.0.client.clone(), |key| self.0.client.on_behalf_of(key));
        let hosts = self.0.hosts;
        spawn(async move {
            loop {
                let refusal = match client.import(id.clone(), op.clone()).await {
                    Ok(written) if written.lacks_copies(hosts) => return Ok(Import::FewCopies),
                    Ok(_) => return Ok(Import::Done),
                    // It has its effect once, however often it is asked for.
                    Err(ClientError::OutcomeUnknown { .. }) => {
                        tokio::time::sleep(AGAIN_AFTER).await;
                        continue;
                    }
                    Err(ClientError::Refused(refusal)) => refusal,
                    Err(error) => return Err(error.into()),
                };
                let changes_nothing =
                    matches!(refusal.code, ErrorCode::AlreadyJoined | ErrorCode::NotJoined | ErrorCode::UnknownPost);
                return if changes_nothing { Ok(Import::Idle) } else { Err(refusal.into()) };
            }
        })
    }
}
