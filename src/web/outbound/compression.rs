//! Decodes compressed responses. Some servers compress whatever the request accepts.

use std::io::Read;

use axum::http::{HeaderMap, header};
use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};

/// The value of `Accept-Encoding`.
pub(super) const ACCEPTED: &str = "gzip, deflate";

/// Decodes up to `bytes_max` of a body. One that was cut yields its start, and one in another coding stays as it is.
pub(super) fn decode(headers: &HeaderMap, body: Vec<u8>, bytes_max: usize) -> Vec<u8> {
    let read = |decoder: &mut dyn Read| {
        let mut decoded = Vec::new();
        let result = decoder.take(bytes_max as u64).read_to_end(&mut decoded);
        (result.is_ok() || !decoded.is_empty()).then_some(decoded)
    };
    let coding = headers.get(header::CONTENT_ENCODING).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let decoded = match coding.to_ascii_lowercase().as_str() {
        "gzip" | "x-gzip" => read(&mut MultiGzDecoder::new(&body[..])),
        // Browsers also accept it without the zlib wrapper.
        "deflate" => read(&mut ZlibDecoder::new(&body[..])).or_else(|| read(&mut DeflateDecoder::new(&body[..]))),
        _ => None,
    };
    decoded.unwrap_or(body)
}
