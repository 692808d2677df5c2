//! A gateway's copy of the blocks of IP addresses, so that no request waits for them.

use std::net::IpAddr;
use std::sync::{PoisonError, RwLock};

use axum::http::StatusCode;
use tokio::sync::Mutex;

use crate::entities::dates;
use crate::error::{ApiError, ApiResult};
use gaggle_client::ClientError;
use gaggle_client::v2::Client;
use gaggle_client::v2::sign_up_guards::{IpBlock, IpSeverity};

/// The blocks as they were last read.
#[derive(Default)]
pub struct IpBlocks {
    /// The strictest first, so that an ordinary request checks only those that deny access.
    known: RwLock<Vec<IpBlock>>,
    /// Keeps a slow read from replacing the result of a later one.
    reading: Mutex<()>,
}

impl IpBlocks {
    /// Reads the blocks again.
    pub async fn reload(&self, operator: &Client) -> Result<(), ClientError> {
        let _reading = self.reading.lock().await;
        let mut blocks = operator.values::<IpBlock>().await?;
        blocks.sort_by_key(|block| std::cmp::Reverse(block.severity));
        *self.known.write().unwrap_or_else(PoisonError::into_inner) = blocks;
        Ok(())
    }

    /// Whether a block of at least this severity covers an address.
    pub(crate) fn has(&self, ip: IpAddr, least: IpSeverity) -> bool {
        let known = self.known.read().unwrap_or_else(PoisonError::into_inner);
        let mut strict = known.iter().take_while(|block| block.severity >= least);
        strict.any(|block| block.range.contains(ip) && block.is_active(dates::now()))
    }

    /// Rejects an address without access. Loopback always has it, so that an admin can undo a mistake on the machine.
    pub(super) fn check_access(&self, ip: IpAddr) -> ApiResult<()> {
        if !ip.is_loopback() && self.has(ip, IpSeverity::NoAccess) {
            return Err(ApiError::new(StatusCode::FORBIDDEN, "This server blocks your IP address"));
        }
        Ok(())
    }
}
