//! Idempotent writes of toggles and text settings.

use crate::client::{Client, ClientError, ErrorCode, Setting, Value, WriteOp};
use crate::time::Hlc;
use crate::web::error::{ApiError, ApiResult};

/// Turns something on or off. Returns the timestamp of the change, or `None` if it was already in that state.
pub(crate) async fn toggle(client: &Client, op: WriteOp) -> ApiResult<Option<Hlc>> {
    match client.write(op).await {
        Ok(written) => Ok(Some(written.accepted.hlc)),
        Err(ClientError::Refused(error)) if matches!(error.code, ErrorCode::AlreadyJoined | ErrorCode::NotJoined) => {
            Ok(None)
        }
        Err(error) => Err(error.into()),
    }
}

/// Sets one of the user's text settings. An empty text clears it.
pub(crate) async fn set_text(client: &Client, setting: Setting, text: &str) -> ApiResult<()> {
    toggle(client, text_op(setting, text)?).await.map(drop)
}

/// Validates a text setting, and returns the write that stores it.
pub(crate) fn text_op(setting: Setting, text: &str) -> ApiResult<WriteOp> {
    let value = match text {
        "" => Value::Off,
        text => Value::Text(text.parse().map_err(ApiError::invalid)?),
    };
    Ok(WriteOp::set_own(setting, value))
}
