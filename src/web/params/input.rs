//! Merges the query string and the body into one flat map of names to values. `id[]` becomes `id`, and
//! `{"source": {"language": "en"}}` becomes `source[language]`.

use std::collections::BTreeMap;

use axum::body::Bytes;
use axum::extract::{FromRequest, Multipart, Request};
use axum::http::header::CONTENT_TYPE;
use axum::http::request::Parts;
use serde_json::Value;

use crate::error::ApiError;

/// The longest name of a JSON value, in bytes. Nested values repeat their parent's name, which multiplies its memory.
const NAME_BYTES_MAX: usize = 200;

/// The most distinct names in one request. A few bytes of JSON can produce a name of hundreds of bytes.
const NAMES_MAX: usize = 256;

/// The values of each name, in the order in which they were sent, and the names that were `null`.
#[derive(Debug, Default)]
pub(crate) struct Input(pub(crate) BTreeMap<String, Vec<String>>, pub(super) Vec<String>);

impl Input {
    /// The parameters of a request that its handler has yet to read. Malformed ones count as none.
    pub(crate) async fn peek(parts: &Parts, body: &[u8]) -> Self {
        Self::read(Request::from_parts(parts.clone(), body.to_vec().into())).await.unwrap_or_default()
    }

    pub(super) async fn read(request: Request) -> Result<Self, ApiError> {
        let mut params = Self::default();
        params.add_form(request.uri().query().unwrap_or_default().as_bytes());
        let kind = request.headers().get(CONTENT_TYPE).and_then(|kind| kind.to_str().ok()).unwrap_or_default();
        let kind = kind.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
        if kind == "multipart/form-data" {
            let parts = Multipart::from_request(request, &()).await.map_err(ApiError::bad_request)?;
            params.add_parts(parts).await?;
            return params.checked();
        }
        let body = Bytes::from_request(request, &()).await;
        let body = body.map_err(|error| ApiError::new(error.status(), error.body_text()))?;
        if kind == "application/json" && !body.is_empty() {
            params.add_json("", serde_json::from_slice(&body).map_err(ApiError::bad_request)?);
        } else {
            params.add_form(&body);
        }
        params.checked()
    }

    fn checked(self) -> Result<Self, ApiError> {
        match self.0.len() > NAMES_MAX {
            true => Err(ApiError::unprocessable(format!("A request can have at most {NAMES_MAX} parameters"))),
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
            Value::Null => self.1.extend((self.1.len() < NAMES_MAX).then(|| name.to_owned())),
            Value::Bool(flag) => self.add(name, flag.to_string()),
            Value::Number(number) => self.add(name, number.to_string()),
            Value::String(text) => self.add(name, text),
            // An empty collection is kept, because it is how an app clears a list.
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
        while let Some(part) = parts.next_field().await.map_err(ApiError::bad_request)? {
            let name = part.name().unwrap_or_default().to_owned();
            match part.file_name() {
                None => self.add(&name, part.text().await.map_err(ApiError::bad_request)?),
                // No file was chosen.
                Some("") => {}
                Some(_) => {
                    return Err(ApiError::unprocessable("This request cannot have a file. Upload it to /api/v2/media"));
                }
            }
        }
        Ok(())
    }
}
