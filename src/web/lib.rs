//! The gateway: serves the web UI and the Mastodon client API over HTTP, as a client of the cluster.
//!
//! A gateway stores nothing. Access tokens, passwords and registered apps are replicated entries, so every gateway
//! accepts what another one granted, and nothing is lost when one dies. One [`Client`](gaggle_client::v2::Client) carries
//! the requests of all users to a primary, and fails over to the next.
//!
//! The gateway does not decide who may read a post. It sends every read to the cluster as the calling user, or as an
//! unregistered key for an anonymous client; it caches no posts, and shares no stream between callers.
//!
//! Each module imports only from those below it:
//!
//! | module | job |
//! |---|---|
//! | `gateway` | binds the address, connects to the cluster and assembles the router |
//! | `dns`, `floating` | the DNS server; resetting connections when the floating address moves |
//! | `jobs` | runs background jobs |
//! | `alerts` | turns lasting alarms into messages for admins |
//! | `acme`, `readiness` | automatic certificates; whether the gateway really serves |
//! | `reachability` | checks other hosts' ports, and who holds the floating address |
//! | `api` | the client API: one module per resource, each with its own routes |
//! | `media` | uploads, and the cache of other servers' files |
//! | `federation` | ActivityPub: inbox, delivery, and the documents of local accounts and posts |
//! | `oauth`, `ui` | authorization and login; the web UI's files |
//! | `server` | shared state, authentication, middleware, TLS and rate limits |
//! | `outbound`, `push` | the guarded HTTP client; the keys and the encryption of Web Push |
//! | `entities` | the JSON that apps receive |
//! | `params`, `response`, `scopes`, `token`, `ids`, `error` | parsing of requests, and helpers without state |

mod acme;
mod alerts;
mod api;
mod dns;
mod entities;
mod error;
mod federation;
mod floating;
mod gateway;
mod ids;
mod jobs;
mod media;
mod oauth;
mod outbound;
mod params;
mod push;
mod reachability;
mod readiness;
mod response;
mod retry;
mod scopes;
mod server;
mod token;
mod ui;

#[doc(hidden)]
pub use acme::{AttemptError, Issuance};
#[doc(hidden)]
pub use dns::delegation;
#[doc(hidden)]
pub use entities::attachment::original_url;
pub use gaggle_node::certificate::Certificate;
#[doc(hidden)]
pub use gateway::run_forever;
pub use gateway::{DoorOptions, check, run};
#[doc(hidden)]
pub use reachability::floating_holders;
