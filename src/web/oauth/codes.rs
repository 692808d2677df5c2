//! Authorization codes.

use crate::error::ApiResult;
use crate::ids;
use crate::scopes::Scopes;
use crate::token::secret;
use gaggle_base::id::UserId;
use gaggle_client::GRANT;

/// Creates a code that names its user and scopes. A gateway without granular scopes reads only the top-level ones.
pub(super) fn new_code(user: UserId, scopes: Scopes) -> ApiResult<String> {
    // No scope contains a hyphen, and no encoding changes one.
    let top_level = scopes.widened().to_string().replace(' ', "-");
    Ok(format!("{}.{top_level}.{}.{}", ids::of_user(user), secret()?, scopes.to_hex()))
}

/// The user and the scopes that a code names.
pub(super) fn parse_code(code: &str) -> Option<(String, Scopes)> {
    let mut parts = code.split('.');
    let user = ids::user_ref(parts.next()?)?;
    let top_level = Scopes::of(&parts.next()?.replace('-', " "));
    Some((user, parts.nth(1).map_or(Some(top_level), Scopes::from_hex)?))
}

/// Derives the device code from a code and its request. The app could derive it too, but only a gateway may redeem it.
pub(super) fn device_code(code: &str, client_id: &str, redirect_uri: &str, challenge: &str) -> String {
    let parts = [code, client_id, redirect_uri, challenge].join("\n");
    let code = data_encoding::HEXLOWER.encode(&blake3::derive_key("gaggle authorization code", parts.as_bytes()));
    format!("{GRANT}{code}")
}
