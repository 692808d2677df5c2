//! Reads HTTP message signatures (RFC 9421). Components with parameters are unsupported.

use super::request::{Claim, Request, SignatureError, base64, parameter, parameters, seconds};
use crate::limits::SIGNED_COMPONENTS_MAX;

/// Reads the first signature in `Signature-Input`. Any others come from intermediaries.
pub(super) fn parse(request: &Request<'_>, inputs: &str) -> Result<Claim, SignatureError> {
    let (label, input) = parameters(inputs, ',').next().ok_or(SignatureError::Malformed)?;
    let signatures = request.header("signature").ok_or(SignatureError::Missing)?;
    let list = input.strip_prefix('(').and_then(|input| input.split_once(')'));
    let (names, options) = list.ok_or(SignatureError::Malformed)?;
    let get = |name| parameter(options, ';', name);
    if !matches!(get("alg"), None | Some("rsa-v1_5-sha256" | "ed25519")) {
        return Err(SignatureError::Algorithm);
    }
    let names = names.split_whitespace().map(|name| Some(name.strip_prefix('"')?.strip_suffix('"')?.to_owned()));
    let covered = names.collect::<Option<Vec<_>>>().filter(|names| names.len() <= SIGNED_COMPONENTS_MAX);
    let covered = covered.ok_or(SignatureError::Malformed)?;
    let text = |target| {
        let lines = covered.iter().map(|name| Some(format!("\"{name}\": {}\n", component(request, name, target)?)));
        Some(format!("{}\"@signature-params\": {input}", lines.collect::<Option<String>>()?))
    };
    let claim = Claim {
        key_id: get("keyid").ok_or(SignatureError::Malformed)?.into(),
        signature: base64(parameter(&signatures, ',', label).ok_or(SignatureError::Malformed)?)?,
        created: seconds(get("created"))?,
        expires: seconds(get("expires"))?,
        texts: request.targets().map(text).collect::<Option<_>>().ok_or(SignatureError::Malformed)?,
        covered,
    };
    claim.require("method", &["@method"])?;
    claim.require("target", &["@target-uri", "@request-target", "@path"])?;
    claim.require("host", &["@target-uri", "@authority", "host"])?;
    Ok(claim)
}

fn component(request: &Request<'_>, name: &str, target: &str) -> Option<String> {
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    Some(match name {
        "@method" => request.method.to_ascii_uppercase(),
        "@target-uri" => format!("{}://{}{target}", request.scheme, request.authority),
        "@authority" => request.authority.into(),
        "@scheme" => request.scheme.into(),
        "@request-target" => target.into(),
        "@path" => path.into(),
        "@query" => format!("?{query}"),
        _ => request.header(name)?,
    })
}
