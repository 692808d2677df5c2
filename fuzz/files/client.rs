//! Stands in for the types of `gaggle-client` that the archive parsers only pass along. That crate would bring in QUIC.

pub type ClientError = std::convert::Infallible;

pub mod v2 {
    use gaggle_base::id::{RequestId, UserId};

    #[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
    pub enum Visibility {
        Public,
        Private,
        Direct,
    }

    pub struct PostId {
        pub author: UserId,
        pub request: RequestId,
    }

    impl PostId {
        pub fn from_slug(_: &str) -> Option<Self> {
            unreachable!("ids are assigned after parsing")
        }
    }
}
