//! A query together with the type of its response.

use minicbor::Decode;

use crate::model::requests::query::Query;
use crate::model::requests::response::QueryResponse;

/// A query whose result is a `T`.
#[derive(Debug, Clone)]
#[must_use = "a client has to send it"]
pub struct Read<T> {
    /// What is sent.
    pub query: Query,
    /// Takes the result from a response; `None` if that is of another kind.
    pub decode: fn(QueryResponse) -> Option<T>,
}

impl<T> Read<T> {
    pub(super) fn new(query: Query, decode: fn(QueryResponse) -> Option<T>) -> Self {
        Self { query, decode }
    }

    /// A query whose response is a tagged value.
    pub(super) fn tagged(query: Query) -> Self
    where
        T: for<'a> Decode<'a, ()>,
    {
        Self::new(query, decoder!(Value(value) => value.get()?))
    }
}

/// A function that takes its result from one variant of [`QueryResponse`].
macro_rules! decoder {
    ($variant:ident $fields:tt => $result:expr) => {
        |response| {
            let $crate::model::requests::response::QueryResponse::$variant $fields = response else { return None };
            let result = $result;
            Some(result)
        }
    };
}
pub(super) use decoder;
