//! Idempotent writes of toggles and text settings.

use gaggle_base::id::PostText;
use gaggle_base::time::Hlc;
use gaggle_client::text::TextError;
use gaggle_client::text::TextLimit;
use gaggle_client::v2::{Client, Collection, Operation, Value};
use gaggle_client::{ClientError, ErrorCode};
use gaggle_web::error::{ApiError, ApiResult};

/// Turns something on or off. Returns the timestamp of the change, or `None` if it was already in that state.
pub(crate) async fn toggle(client: &Client, op: Operation) -> ApiResult<Option<Hlc>> {
    match client.write(op).await {
        Ok(written) => Ok(Some(written.accepted.hlc)),
        Err(ClientError::Refused(error)) if matches!(error.code, ErrorCode::AlreadyJoined | ErrorCode::NotJoined) => {
            Ok(None)
        }
        Err(error) => Err(error.into()),
    }
}

/// Sets one of the user's text settings. A blank text clears it.
pub(crate) async fn set_text(client: &Client, collection: Collection, text: &str) -> ApiResult<()> {
    toggle(client, text_op(collection, text)?).await.map(drop)
}

/// Validates a text setting, and returns the write that stores it.
pub(crate) fn text_op(collection: Collection, text: &str) -> ApiResult<Operation> {
    let value = match text.trim() {
        "" => Value::Off,
        _ if collection == Collection::About => {
            let max = gaggle_base::limits::WIDE_ABOUT_CHARS_MAX;
            match TextLimit::of_site(Some(max)).compose(text, "", 0) {
                Ok((text, _)) => Value::Text(text),
                Err(error @ TextError::ControlCharacter) => return Err(ApiError::invalid(error)),
                Err(_) => {
                    return Err(ApiError::invalid(format!(
                        "The bio can have at most {max} characters. Shorten it, and save again"
                    )));
                }
            }
        }
        _ => Value::Text(PostText::stored(text.to_owned()).map_err(ApiError::invalid)?),
    };
    Ok(Operation::set_own(collection, value))
}
