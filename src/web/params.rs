//! What a request says. Apps send the same things in the address, as a form, as JSON or in parts, so they are read into one
//! form: names with their values. `id[]` is called `id`, and `{"source": {"language": "en"}}` is `source[language]`.

use std::collections::{BTreeMap, BTreeSet};

use axum::body::Bytes;
use axum::extract::{FromRequest, Multipart, Request};
use axum::http::header::CONTENT_TYPE;
use serde_json::Value;

use crate::web::error::{ApiError, FILES};

/// Bytes of a name. The parts of a value repeat it, so a long one would take much memory.
const NAME_BYTES_MAX: usize = 200;

/// Different names in one request: a few bytes of JSON make one of hundreds.
const NAMES_MAX: usize = 256;

/// Names with their values, in the order in which they came.
#[derive(Debug, Default)]
pub(super) struct Params(BTreeMap<String, Vec<String>>);

impl<S: Send + Sync> FromRequest<S> for Params {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &S) -> Result<Self, ApiError> {
        let mut params = Self::default();
        params.add_form(request.uri().query().unwrap_or_default().as_bytes());
        let kind = request.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
        let kind = kind.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
        if kind == "multipart/form-data" {
            let parts = Multipart::from_request(request, state).await.map_err(ApiError::unreadable)?;
            params.add_parts(parts).await?;
            return params.checked();
        }
        let body = Bytes::from_request(request, state).await;
        let body = body.map_err(|error| ApiError::new(error.status(), error.body_text()))?;
        if kind == "application/json" && !body.is_empty() {
            params.add_json("", serde_json::from_slice(&body).map_err(ApiError::unreadable)?);
        } else {
            params.add_form(&body);
        }
        params.checked()
    }
}

impl Params {
    fn checked(self) -> Result<Self, ApiError> {
        match self.0.len() > NAMES_MAX {
            true => Err(ApiError::unprocessable(format!("a request has up to {NAMES_MAX} parameters"))),
            false => Ok(self),
        }
    }

    fn add(&mut self, name: &str, value: String) {
        if self.0.len() <= NAMES_MAX {
            self.0.entry(name.trim_end_matches("[]").to_owned()).or_default().push(value);
        }
    }

    fn add_form(&mut self, text: &[u8]) {
        for (name, value) in form_urlencoded::parse(text) {
            self.add(&name, value.into_owned());
        }
    }

    fn add_json(&mut self, name: &str, value: Value) {
        if name.len() > NAME_BYTES_MAX {
            return;
        }
        match value {
            Value::Null => {}
            Value::Bool(flag) => self.add(name, flag.to_string()),
            Value::Number(number) => self.add(name, number.to_string()),
            Value::String(text) => self.add(name, text),
            // Nothing is left of the list: that says something, too.
            Value::Array(values) if values.is_empty() => self.add(name, String::new()),
            Value::Object(values) if values.is_empty() && !name.is_empty() => self.add(name, String::new()),
            Value::Array(values) => {
                for (at, value) in values.into_iter().enumerate() {
                    let inner = if value.is_object() { format!("{name}[{at}]") } else { name.to_owned() };
                    self.add_json(&inner, value);
                }
            }
            Value::Object(values) => {
                for (key, value) in values {
                    let inner = if name.is_empty() { key } else { format!("{name}[{key}]") };
                    self.add_json(&inner, value);
                }
            }
        }
    }

    async fn add_parts(&mut self, mut parts: Multipart) -> Result<(), ApiError> {
        while let Some(part) = parts.next_field().await.map_err(ApiError::unreadable)? {
            let name = part.name().unwrap_or_default().to_owned();
            match part.file_name() {
                None => self.add(&name, part.text().await.map_err(ApiError::unreadable)?),
                // No file was chosen.
                Some("") => {}
                Some(_) => return Err(ApiError::lacking(FILES)),
            }
        }
        Ok(())
    }

    /// The text of this name, if there is one.
    pub(super) fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.last().map(String::as_str)
    }

    /// The text of this name, if there is one and it is not empty.
    pub(super) fn filled(&self, name: &str) -> Option<&str> {
        self.text(name).filter(|text| !text.is_empty())
    }

    /// The text of this name, or an error that names it.
    pub(super) fn required(&self, name: &str) -> Result<&str, ApiError> {
        self.filled(name).ok_or_else(|| ApiError::unprocessable(format!("{name} is missing")))
    }

    /// All texts of this name.
    pub(super) fn list(&self, name: &str) -> &[String] {
        self.0.get(name).map_or(&[], Vec::as_slice)
    }

    /// These parts of each record of a list, as in `name[7][part]` or `name[][part]`, by their numbers. One that is missing is empty.
    pub(super) fn records<const N: usize>(&self, name: &str, parts: [&str; N]) -> Vec<[&str; N]> {
        let places = self.0.keys().filter_map(|key| key.strip_prefix(name)?.strip_prefix('[')?.split_once(']'));
        let places: BTreeSet<_> = places.map(|(place, _)| (place.len(), place)).collect();
        let records = |(_, place)| {
            let lists = parts.map(|part| self.list(&format!("{name}[{place}][{part}]")));
            let count = lists.iter().map(|list| list.len()).max().unwrap_or(0);
            (0..count).map(move |at| lists.map(|list| list.get(at).map_or("", String::as_str)))
        };
        places.into_iter().flat_map(records).collect()
    }

    /// A yes or no.
    pub(super) fn flag(&self, name: &str) -> Option<bool> {
        self.filled(name).map(|text| !matches!(text.to_ascii_lowercase().as_str(), "false" | "0" | "f" | "off" | "no"))
    }

    /// A number.
    pub(super) fn number(&self, name: &str) -> Option<u64> {
        self.filled(name)?.parse().ok()
    }

    /// Whether anything but an empty text was sent of this name, or of a part of it.
    pub(super) fn has(&self, name: &str) -> bool {
        self.parts(name).any(|value| !value.is_empty())
    }

    /// Whether anything was sent of this name, or of a part of it, be it empty.
    pub(super) fn mentions(&self, name: &str) -> bool {
        self.parts(name).next().is_some()
    }

    fn parts(&self, name: &str) -> impl Iterator<Item = &String> {
        let is_part =
            move |key: &str| key.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with('['));
        self.0.iter().filter(move |(key, _)| is_part(key)).flat_map(|(_, values)| values)
    }
}

#[cfg(test)]
mod tests {
    use axum::body::Body;

    use super::*;

    async fn read(kind: &str, body: &str) -> Params {
        let request = Request::builder().uri("/x?id[]=1&id[]=2&limit=5").header(CONTENT_TYPE, kind);
        Params::from_request(request.body(Body::from(body.to_owned())).unwrap(), &()).await.unwrap()
    }

    #[tokio::test]
    async fn every_form_says_the_same() {
        // A browser sends the field of a file, too, if none was chosen.
        let parts = "--b\r\ncontent-disposition: form-data; name=\"status\"\r\n\r\na b\r\n--b\r\ncontent-disposition: \
                     form-data; name=\"poll\"; filename=\"\"\r\n\r\n\r\n--b\r\ncontent-disposition: \
                     form-data; name=\"source[sensitive]\"\r\n\r\ntrue\r\n--b--\r\n";
        for (kind, body) in [
            ("application/x-www-form-urlencoded", "status=a+b&source%5Bsensitive%5D=true&poll="),
            ("application/json; charset=utf-8", r#"{"status": "a b", "source": {"sensitive": true}, "poll": null}"#),
            ("multipart/form-data; boundary=b", parts),
        ] {
            let params = read(kind, body).await;
            assert_eq!(params.text("status"), Some("a b"), "{kind}");
            assert_eq!(params.flag("source[sensitive]"), Some(true), "{kind}");
            assert_eq!(params.list("id"), ["1", "2"], "{kind}");
            assert_eq!(params.number("limit"), Some(5), "{kind}");
            assert!(params.has("source") && !params.has("poll"), "{kind}");
        }
        let (long, parts) = ("k".repeat(10_000), r#"{"": 1}, "#.repeat(1_000));
        let params = read("application/json", &format!(r#"{{"{long}": [{parts}{{}}]}}"#)).await;
        assert_eq!(params.0.len(), 2, "only what the address says");
        let many = Request::builder().header(CONTENT_TYPE, "application/json");
        let many = many.body(Body::from(format!(r#"{{"k": [{parts}{{}}]}}"#))).unwrap();
        assert!(Params::from_request(many, &()).await.is_err());
    }
}
