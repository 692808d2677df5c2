//! Durations in requests.

use crate::time::Wall;
use crate::web::entities::dates::now;
use crate::web::error::{ApiError, ApiResult};

/// Ten years.
const SECONDS_MAX: u64 = 3_650 * 86_400;

/// The time after so many seconds; `None` for an empty text or zero, which mean never.
pub(crate) fn after_seconds(name: &str, seconds: &str) -> ApiResult<Option<Wall>> {
    match seconds.strip_suffix(".0").unwrap_or(seconds).parse::<u64>() {
        _ if seconds.is_empty() => Ok(None),
        Ok(0) => Ok(None),
        Ok(seconds) if seconds <= SECONDS_MAX => Ok(Some(Wall(now().0 + seconds * 1_000_000))),
        Ok(_) | Err(_) => Err(ApiError::unprocessable(format!("{name} must be 0 to {SECONDS_MAX} seconds"))),
    }
}
