//! Reads signatures in the format of draft-cavage-http-signatures-12.

use super::request::{Claim, Request, SignatureError, base64, parameter, seconds};
use crate::limits::SIGNED_COMPONENTS_MAX;

pub(super) fn parse(request: &Request<'_>) -> Result<Claim, SignatureError> {
    let authorization = || request.header("authorization").filter(|value| value.starts_with("Signature "));
    let header = request.header("signature").or_else(authorization).ok_or(SignatureError::Missing)?;
    let get = |name| parameter(header.strip_prefix("Signature ").unwrap_or(&header), ',', name);
    // The key decides how a signature is verified, so this only spares a useless fetch.
    if !matches!(get("algorithm"), None | Some("rsa-sha256" | "hs2019" | "ed25519")) {
        return Err(SignatureError::Algorithm);
    }
    let covered: Vec<String> = get("headers").unwrap_or("date").split_whitespace().map(str::to_lowercase).collect();
    if covered.len() > SIGNED_COMPONENTS_MAX {
        return Err(SignatureError::Malformed);
    }
    let line = |name: &str, target: &str| {
        let value = match name {
            "(request-target)" => format!("{} {target}", request.method.to_ascii_lowercase()),
            "(created)" => get("created")?.into(),
            "(expires)" => get("expires")?.into(),
            _ => request.header(name)?,
        };
        Some(format!("{name}: {value}"))
    };
    let text = |target| Some(covered.iter().map(|name| line(name, target)).collect::<Option<Vec<_>>>()?.join("\n"));
    let claim = Claim {
        key_id: get("keyId").ok_or(SignatureError::Malformed)?.into(),
        signature: base64(get("signature").ok_or(SignatureError::Malformed)?)?,
        created: seconds(get("created").filter(|_| covered.iter().any(|name| name == "(created)")))?,
        expires: seconds(get("expires"))?,
        texts: request.targets().map(text).collect::<Option<_>>().ok_or(SignatureError::Malformed)?,
        covered,
    };
    claim.require("target", &["(request-target)"])?;
    claim.require("host", &["host"])?;
    Ok(claim)
}
