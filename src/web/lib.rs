//! The gateway: serves the web UI and the Mastodon client API over HTTP, as a client of the cluster.
//!
//! A gateway stores nothing. Access tokens, passwords and registered apps are replicated entries, so every gateway
//! accepts what another one granted, and nothing is lost when one dies. One [`Client`](gaggle_client::v2::Client) carries
//! the requests of all users to a primary, and fails over to the next.
//!
//! The gateway does not decide who may read a post. It sends every read to the cluster as the calling user, or as an
//! unregistered key for an anonymous client; its caches decide no access, and it shares no stream between callers.
//!
//! This crate is internal. The handlers of the client API are in `gaggle-web-api`.
//!
//! Each module imports only from those below it:
//!
//! | module | job |
//! |---|---|
//! | `gateway` | binds the address, connects to the cluster and assembles the router |
//! | `jobs` | runs background jobs |
//! | `media` | uploads, and the cache of other servers' files |
//! | `sso`, `translation` | single sign-on; the translation of posts |
//! | `federation` | ActivityPub: inbox, delivery, and the documents of local accounts and posts |
//! | `oauth`, `ui` | authorization and login; the web UI's files |
//! | `hosting` | certificates, DNS, the floating address, readiness, outside services and alerts |
//! | `worker` | runs periodic work, and reports its failures |
//! | `server` | shared state, authentication, middleware, TLS and rate limits |
//! | `outbound`, `push` | the guarded HTTP client; the keys and the encryption of Web Push |
//! | `failures` | tells a member of a job that has failed |
//! | `locale` | translates errors, pages and e-mails |
//! | `entities` | the JSON that apps receive |
//! | `params`, `response`, `scopes`, `token`, `ids`, `error` | parsing of requests, and helpers without state |
//! | `former` | the ids and URIs that accounts keep from a server that the site has taken over |

#![expect(missing_docs, reason = "public only for the other members of the workspace")]

pub mod entities;
pub mod error;
mod failures;
pub mod federation;
pub mod former;
mod gateway;
pub mod hosting;
pub mod ids;
pub mod jobs;
pub mod locale;
pub mod media;
pub mod oauth;
mod outbound;
pub mod params;
pub mod push;
pub mod response;
mod retry;
pub mod scopes;
pub mod server;
pub mod sso;
pub mod token;
pub mod translation;
pub mod ui;
mod worker;

pub use entities::attachment::original_url;
pub use gateway::embedded::EmbeddedGateway;
pub use gateway::{Api, GatewayOptions, check, page_routes, run, run_forever};
pub use hosting::acme::{AttemptError, Issuance};
pub use hosting::alerts::{ChannelTest, Channels};
pub use hosting::dns::delegation;
pub use hosting::reachability::floating_holders;
pub use outbound::SimulatedNetwork;
