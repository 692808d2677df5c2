//! Typed request parameters.
//!
//! Apps send the same parameters in the query string, as a form, as JSON or as multipart data. [`Params`] merges them and
//! deserializes a struct, as leniently as apps expect. The type of a field selects its rule:
//!
//! | field type | rule |
//! |---|---|
//! | `String`, an enum | required: missing or empty is a 422 error; of repeated values the last one counts |
//! | `Option<T>` | `None` if missing or empty |
//! | `bool` | true, except for `false`, `0`, `f`, `off` and `no` |
//! | `u32`, `u64` | anything but a number of that type is a 422 error |
//! | `Vec<String>` | all values of `name` and `name[]` |
//! | a struct | its fields are `name[field]` |
//! | [`Number`], [`Verbatim`], [`Cursor`], [`Records`] | see each type |
//!
//! Unknown parameters are ignored, unless the route has [`rules`] for them.
//! Combine structs with a tuple, as in `Params<(PageParams, Filter)>`;
//! `#[serde(flatten)]` does not work, because it discards the field types.

mod de;
mod input;
pub mod rules;

use std::collections::BTreeMap;

use axum::extract::{FromRequest, Request};
use futures_util::future::BoxFuture;
use serde::de::{DeserializeOwned, value};
use serde::{Deserialize, Deserializer};

pub use self::de::is_true;
pub(crate) use self::input::Input;
use crate::error::{ApiError, ApiResult};
use crate::ids;
use gaggle_base::id::UserId;

/// An extension of a request that replaces some of its parameters before they are parsed.
#[derive(Clone)]
pub(crate) struct Translation(pub(crate) std::sync::Arc<dyn Fn(Input) -> Translating + Send + Sync>);

type Translating = BoxFuture<'static, ApiResult<Input>>;

/// Extracts `T` from the query string and the body.
pub struct Params<T>(pub T);

impl<S: Send + Sync, T: DeserializeOwned> FromRequest<S> for Params<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, _: &S) -> ApiResult<Self> {
        checked_input(request).await?.parse().map(Self)
    }
}

/// [`Params`], and the names of those that were `null`, which `T` takes for missing.
pub struct ParamsWithNulls<T>(pub T, pub Vec<String>);

impl<S: Send + Sync, T: DeserializeOwned> FromRequest<S> for ParamsWithNulls<T> {
    type Rejection = ApiError;

    async fn from_request(request: Request, _: &S) -> ApiResult<Self> {
        let input = checked_input(request).await?;
        Ok(Self(input.parse()?, input.1))
    }
}

impl Input {
    pub(crate) fn parse<T: DeserializeOwned>(&self) -> ApiResult<T> {
        de::from_input(self).map_err(|error| ApiError::unprocessable(error.to_string()))
    }
}

/// Boxed, so that it is compiled once and not for every handler.
fn checked_input(request: Request) -> BoxFuture<'static, ApiResult<Input>> {
    Box::pin(async {
        let rules = request.extensions().get::<rules::Rules>().copied();
        let translation = request.extensions().get::<Translation>().cloned();
        let mut input = Input::read(request).await?;
        if let Some(Translation(translate)) = translation {
            input = translate(input).await?;
        }
        rules.map_or(Ok(()), |rules| rules.check(&input))?;
        Ok(input)
    })
}

/// Unwraps a parameter that is required only in some cases.
pub fn required<'a>(value: Option<&'a String>, name: &str) -> ApiResult<&'a str> {
    value.map(String::as_str).ok_or_else(|| ApiError::unprocessable(format!("{name} is missing")))
}

/// The variant of an enum that has this name.
pub fn variant<T: DeserializeOwned>(name: &str) -> Option<T> {
    T::deserialize(value::StrDeserializer::<value::Error>::new(name)).ok()
}

/// Reads an optional enum for which an unknown value counts as missing.
pub fn if_known<'de, D: Deserializer<'de>, T: DeserializeOwned>(input: D) -> Result<Option<T>, D::Error> {
    Ok(Verbatim::deserialize(input)?.0.as_deref().and_then(variant))
}

/// Reads a list for which empty differs from missing.
pub fn present<'de, D: Deserializer<'de>>(input: D) -> Result<Option<Vec<String>>, D::Error> {
    Vec::deserialize(input).map(Some)
}

/// An optional number. A value that is not a number counts as missing.
#[derive(Debug, Default, Clone, Copy)]
pub struct Number(pub Option<u64>);

impl<'de> Deserialize<'de> for Number {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self(Verbatim::deserialize(deserializer)?.0.and_then(|text| text.parse().ok())))
    }
}

/// An optional text for which empty differs from missing, such as a profile field that an app clears.
#[derive(Debug, Default, PartialEq)]
pub struct Verbatim(pub Option<String>);

impl<'de> Deserialize<'de> for Verbatim {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(Self(Vec::deserialize(deserializer)?.pop()))
    }
}

/// An optional id that bounds a page. Anything but digits counts as missing: apps send `null`, `None` or -1.
///
/// The second field is the account in an id from [`ids::of_position`].
#[derive(Debug, Default, Clone, Copy)]
pub struct Cursor(pub Option<u64>, pub Option<UserId>);

impl<'de> Deserialize<'de> for Cursor {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = Verbatim::deserialize(deserializer)?.0.unwrap_or_default();
        let digits = text.trim();
        let is_id = !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit());
        if let Some((at, account)) = is_id.then(|| ids::position(digits)).flatten() {
            return Ok(Self(Some(at.0), Some(account)));
        }
        Ok(Self(is_id.then(|| digits.parse().unwrap_or(u64::MAX)), None))
    }
}

/// The structs in `name[7][field]`, in the order of their indexes. An empty list differs from a missing one (`None`).
#[derive(Debug)]
pub struct Records<T>(pub Option<Vec<T>>);

impl<T> Default for Records<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Records<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut records = Vec::from_iter(BTreeMap::<String, T>::deserialize(deserializer)?);
        // The sort is stable, so decimal indexes end up in numeric order.
        records.sort_by_key(|(index, _)| index.len());
        Ok(Self(Some(records.into_iter().map(|(_, record)| record).collect())))
    }
}

#[cfg(test)]
mod tests {
    use axum::body::Body;
    use axum::http::header::CONTENT_TYPE;

    use super::*;

    const FORM: &str = "application/x-www-form-urlencoded";
    const JSON: &str = "application/json; charset=utf-8";

    #[derive(Debug, Default, Deserialize)]
    #[serde(default)]
    struct Example {
        status: Option<String>,
        note: Verbatim,
        source: Source,
        id: Vec<String>,
        limit: Number,
        fields: Records<Source>,
    }

    #[derive(Debug, Default, Deserialize)]
    struct Source {
        sensitive: Option<bool>,
    }

    #[derive(Debug, Deserialize)]
    struct Strict {
        q: String,
        order: Option<Order>,
    }

    #[derive(Debug, PartialEq, Deserialize)]
    #[serde(rename_all = "lowercase")]
    enum Order {
        New,
    }

    async fn read<T: DeserializeOwned>(kind: &str, body: &str) -> ApiResult<T> {
        let request = Request::builder().uri("/x?id[]=1&id[]=2&limit=5").header(CONTENT_TYPE, kind);
        let request = request.extension(rules::Rules(&[rules::Rule("poll", rules::Only::Empty, "polls")]));
        Ok(Params::from_request(request.body(Body::from(body.to_owned())).unwrap(), &()).await?.0)
    }

    #[tokio::test]
    async fn every_encoding_gives_the_same_struct() {
        // A browser sends a file field even if no file was chosen.
        let parts = "--b\r\ncontent-disposition: form-data; name=\"status\"\r\n\r\na b\r\n--b\r\ncontent-disposition: \
                     form-data; name=\"poll\"; filename=\"\"\r\n\r\n\r\n--b\r\ncontent-disposition: \
                     form-data; name=\"source[sensitive]\"\r\n\r\ntrue\r\n--b--\r\n";
        for (kind, body) in [
            (FORM, "status=a+b&source%5Bsensitive%5D=true&poll="),
            (JSON, r#"{"status": "a b", "source": {"sensitive": true}, "poll": null}"#),
            ("multipart/form-data; boundary=b", parts),
        ] {
            let params: Example = read(kind, body).await.unwrap();
            assert_eq!(params.status.as_deref(), Some("a b"), "{kind}");
            assert_eq!((params.source.sensitive, params.limit.0), (Some(true), Some(5)), "{kind}");
            assert_eq!(params.id, ["1", "2"], "{kind}");
        }
    }

    #[tokio::test]
    async fn empty_and_odd_values_are_tolerated() {
        let body = "status=&note=&limit=many&source[sensitive]=OFF&poll[a][b]=&fields=&unknown=1";
        let params: Example = read(FORM, body).await.unwrap();
        assert_eq!((params.status, params.note.0.as_deref(), params.limit.0), (None, Some(""), None));
        assert_eq!(params.source.sensitive, Some(false));
        assert!(read::<Example>(FORM, "poll[a][b]=1").await.is_err(), "the rule covers nested values");
        assert_eq!(params.fields.0.map(|fields| fields.len()), Some(0));

        let params: Example = read(FORM, "fields[10][sensitive]=0&fields[9][sensitive]=1&statuses=x").await.unwrap();
        let fields: Vec<_> = params.fields.0.unwrap().iter().map(|field| field.sensitive).collect();
        assert_eq!((fields, params.status, params.note.0), (vec![Some(true), Some(false)], None, None));
    }

    #[tokio::test]
    async fn an_error_names_its_parameter() {
        let (strict, example): (Strict, Example) = read(FORM, "q=tea&order=new").await.unwrap();
        assert_eq!((strict.q.as_str(), strict.order, example.limit.0), ("tea", Some(Order::New), Some(5)));
        for (body, message) in
            [("", "q is missing"), ("q=", "q is missing"), ("q=1&order=old", "order must be one of: new")]
        {
            assert_eq!(read::<Strict>(FORM, body).await.unwrap_err().message(), message);
        }
    }

    #[tokio::test]
    async fn names_are_limited_in_length_and_number() {
        let long = "k".repeat(10_000);
        let parts = r#"{"": 1}, "#.repeat(1_000);
        let names: BTreeMap<String, Verbatim> = read(JSON, &format!(r#"{{"{long}": [{parts}{{}}]}}"#)).await.unwrap();
        assert_eq!(names.keys().collect::<Vec<_>>(), ["id", "limit"], "only those of the query string");
        assert!(read::<Example>(JSON, &format!(r#"{{"k": [{parts}{{}}]}}"#)).await.is_err());
    }
}
