//! A mock of an S3 bucket with object lock. It verifies Signature Version 4 independently of the client's library.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use axum::body::Bytes;
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::response::{IntoResponse, Response};
use data_encoding::{BASE64, HEXLOWER};
use jiff::Timestamp;
use md5::{Digest, Md5};
use ring::{digest, hmac};
use url::form_urlencoded;

const SKEW_SECONDS_MAX: u64 = 15 * 60;
/// The size of every part of an upload but the last.
const PART_BYTES_MIN: usize = 5 << 20;

/// Serves `/bucket` in `us-east-1` to the key `id` with the secret `right`. The first `failures` uploads get 503.
pub fn bucket(failures: usize) -> axum::Router {
    serve(Arc::new(Mutex::new(Bucket { failures, ..Bucket::default() })))
}

/// [`bucket`], for a test that inspects or changes the objects.
pub fn serve(bucket: Arc<Mutex<Bucket>>) -> axum::Router {
    axum::Router::new()
        .fallback(move |head: Parts, body: Bytes| std::future::ready(bucket.lock().unwrap().respond(&head, body)))
        .layer(axum::extract::DefaultBodyLimit::disable())
}

#[derive(Debug, Clone, Default)]
pub struct Bucket {
    pub objects: BTreeMap<String, Bytes>,
    /// The code with which every request is denied.
    pub refusal: Option<&'static str>,
    /// The parts of unfinished uploads, by key and number.
    parts: BTreeMap<String, BTreeMap<u32, Bytes>>,
    uploads: usize,
    failures: usize,
}

impl Bucket {
    fn respond(&mut self, head: &Parts, body: Bytes) -> Response {
        let Parts { method, uri, .. } = head;
        let key = decode(uri.path().trim_start_matches("/bucket/"));
        let meta = [("etag", "\"1\""), ("last-modified", "Thu, 01 Jan 2026 00:00:00 GMT")];
        if let Err(code) = self.refusal.map_or_else(|| verify(head, &body, "right", Timestamp::now()), Err) {
            return (StatusCode::FORBIDDEN, format!("<Error><Code>{code}</Code></Error>")).into_response();
        }
        self.uploads += usize::from(method == Method::PUT);
        let query = BTreeMap::from_iter(form_urlencoded::parse(uri.query().unwrap_or_default().as_bytes()));
        match (method.as_str(), query.get("prefix")) {
            ("PUT", _) if header(head, "content-md5") != BASE64.encode(&Md5::digest(&body)) => {
                StatusCode::BAD_REQUEST.into_response()
            }
            ("PUT", _) if self.uploads <= self.failures => StatusCode::SERVICE_UNAVAILABLE.into_response(),
            ("POST", _) if query.contains_key("uploads") => {
                self.parts.insert(key, BTreeMap::new());
                "<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>".into_response()
            }
            _ if query.contains_key("uploadId") && !self.parts.contains_key(&key) => {
                StatusCode::NOT_FOUND.into_response()
            }
            ("PUT", _) if query.contains_key("uploadId") => {
                self.parts.entry(key).or_default().insert(query["partNumber"].parse().unwrap(), body);
                meta.into_response()
            }
            ("POST", _) if query.contains_key("uploadId") => {
                let parts = Vec::from_iter(self.parts.remove(&key).unwrap().into_values());
                if parts.iter().rev().skip(1).any(|part| part.len() < PART_BYTES_MIN) {
                    return (StatusCode::BAD_REQUEST, "<Error><Code>EntityTooSmall</Code></Error>").into_response();
                }
                self.objects.insert(key, parts.concat().into());
                "<CompleteMultipartUploadResult><ETag>1</ETag></CompleteMultipartUploadResult>".into_response()
            }
            ("DELETE", _) if query.contains_key("uploadId") => {
                self.parts.remove(&key);
                StatusCode::NO_CONTENT.into_response()
            }
            ("PUT", _) => {
                self.objects.insert(key, body);
                meta.into_response()
            }
            ("DELETE", _) => self.objects.remove(&key).map(drop).ok_or(StatusCode::NOT_FOUND).into_response(),
            (_, None) => (meta, self.objects.get(&key).cloned().ok_or(StatusCode::NOT_FOUND)).into_response(),
            (_, Some(prefix)) => {
                let time = "<LastModified>2026-01-01T00:00:00Z</LastModified>";
                let found = self.objects.iter().filter(|(key, _)| key.starts_with(&**prefix));
                let rows = found.map(|(key, body)| {
                    format!("<Contents><Key>{key}</Key><Size>{}</Size>{time}</Contents>", body.len())
                });
                format!("<ListBucketResult>{}</ListBucketResult>", String::from_iter(rows)).into_response()
            }
        }
    }
}

/// Checks a request of the key `id`. The error names what is wrong.
pub fn verify(head: &Parts, body: &[u8], secret: &str, now: Timestamp) -> Result<(), &'static str> {
    let require = |holds: bool, error| if holds { Ok(()) } else { Err(error) };
    let [authorization, time, payload] =
        ["authorization", "x-amz-date", "x-amz-content-sha256"].map(|name| header(head, name));
    let fields = authorization.strip_prefix("AWS4-HMAC-SHA256 ").ok_or("AccessDenied")?;
    let field =
        |name| fields.split(',').find_map(|one| one.trim().strip_prefix(name)).ok_or("AuthorizationHeaderMalformed");
    let sent = Timestamp::strptime("%Y%m%dT%H%M%SZ%z", format!("{time}+0000")).map_err(|_| "AccessDenied")?;
    require(sent.as_second().abs_diff(now.as_second()) <= SKEW_SECONDS_MAX, "RequestTimeTooSkewed")?;
    let scope = format!("{}/us-east-1/s3/aws4_request", &time[..8]);
    require(field("Credential=")? == format!("id/{scope}"), "AuthorizationHeaderMalformed")?;

    let mut signed = Vec::from_iter(field("SignedHeaders=")?.split(';'));
    signed.sort_unstable();
    let must_be_signed =
        |name: &str| ["host", "content-md5", "content-type"].contains(&name) || name.starts_with("x-amz-");
    require(
        head.headers.keys().all(|name| !must_be_signed(name.as_str()) || signed.contains(&name.as_str())),
        "HeadersNotSigned",
    )?;
    require(payload == "UNSIGNED-PAYLOAD" || payload == sha256(body), "XAmzContentSHA256Mismatch")?;

    let request = sha256(canonical_request(head, &signed, &payload).as_bytes());
    let to_sign = format!("AWS4-HMAC-SHA256\n{time}\n{scope}\n{request}");
    let sign = |key: Vec<u8>, text: &str| {
        hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), text.as_bytes()).as_ref().to_vec()
    };
    let key = scope.split('/').fold(format!("AWS4{secret}").into_bytes(), sign);
    require(field("Signature=")? == HEXLOWER.encode(&sign(key, &to_sign)), "SignatureDoesNotMatch")
}

fn canonical_request(head: &Parts, signed: &[&str], payload: &str) -> String {
    let path = Vec::from_iter(head.uri.path().split('/').map(|segment| encode(&decode(segment)))).join("/");
    let query = form_urlencoded::parse(head.uri.query().unwrap_or_default().as_bytes());
    let mut query = Vec::from_iter(query.map(|(name, value)| [encode(&name), encode(&value)]));
    query.sort_unstable();
    let query = Vec::from_iter(query.iter().map(|pair| pair.join("="))).join("&");
    let headers = String::from_iter(signed.iter().map(|name| format!("{name}:{}\n", header(head, name))));
    [head.method.as_str(), &path, &query, &headers, &signed.join(";"), payload].join("\n")
}

/// The canonical value of a header. It is empty if the header is missing.
fn header(head: &Parts, name: &str) -> String {
    let values = head.headers.get_all(name).iter().map(|value| value.to_str().unwrap());
    Vec::from_iter(values.map(|value| Vec::from_iter(value.split_whitespace()).join(" "))).join(",")
}

fn encode(text: &str) -> String {
    let is_unreserved = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte);
    text.bytes()
        .map(|byte| if is_unreserved(byte) { char::from(byte).into() } else { format!("%{byte:02X}") })
        .collect()
}

fn decode(path: &str) -> String {
    percent_encoding::percent_decode_str(path).decode_utf8_lossy().into_owned()
}

fn sha256(bytes: &[u8]) -> String {
    HEXLOWER.encode(digest::digest(&digest::SHA256, bytes).as_ref())
}
