//! Durations in requests.

use gaggle_base::time::Wall;
use gaggle_web::entities::dates::now;
use gaggle_web::error::{ApiError, ApiResult};

/// Ten years.
const SECONDS_MAX: u64 = 3_650 * 86_400;

/// The time after so many seconds; `None` for the ways in which apps say never: no value, zero or less.
pub(crate) fn after_seconds(name: &str, seconds: &str) -> ApiResult<Option<Wall>> {
    match seconds.strip_suffix(".0").unwrap_or(seconds).parse::<u64>() {
        _ if ["", "null", "None", "nil", "undefined"].contains(&seconds) => Ok(None),
        _ if seconds.parse::<f64>().is_ok_and(|seconds| seconds <= 0.0) => Ok(None),
        Ok(seconds) if seconds <= SECONDS_MAX => Ok(Some(Wall(now().0 + seconds * 1_000_000))),
        Ok(_) | Err(_) => Err(ApiError::unprocessable(format!("{name} must be 0 to {SECONDS_MAX} seconds"))),
    }
}
