//! Golden bytes of what version 14 adds to delivery.

use super::{check, sample};
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::delivery::{DeliveryRetry, Follower, Recipient};
use gaggle_protocol::model::federation::{Activity, FederationQuery, Outgoing, RemoteAccount, SanctionState, ServerId};
use gaggle_protocol::model::record::Value;
use gaggle_protocol::model::relay::{Relay, RelayState};

#[test]
fn delivery_in_version_14_has_its_golden_bytes() {
    let user = UserId([7; 16]);
    let outgoing = || Box::new(Outgoing::new(user, Activity::Move, Vec::new(), Wall(5)));
    let state = RelayState::Accepted;
    let publish_to = Some("i".into());
    let uri = "u".into();
    let handle = "h".into();
    let suspension = SanctionState::ByDomain;
    let silence = SanctionState::Off;
    let blocked = RemoteAccount {
        user,
        uri,
        handle,
        suspension,
        silence,
        suspended_at_origin: None,
        unconfirmed: Some(Hlc(5)),
        by_server: None,
    };
    let samples = vec![
        sample("KnownSuspension", (Collection::KnownSuspension, Value::of(&Hlc(5)))),
        sample("RemoteAccount", Value::of(&blocked)),
        sample("Collections", [Collection::DeliveryRetry, Collection::Fetched]),
        sample("DeliveryRetry", Value::of(&DeliveryRetry { server: ServerId(1), id: user })),
        sample("Follower", Value::of(&Follower { user, uri: "u".into(), requested_at: Hlc(5), is_pending: true })),
        sample("Recipient", Value::of(&Recipient { inbox: "i".into(), blocked: Some(("u".into(), "h".into())) })),
        sample(
            "Relay",
            Value::of(&Relay { url: "u".into(), follow: user, state, actor: None, error: None, publish_to }),
        ),
        sample("Query.Recipients", Value::of(&FederationQuery::Recipients(outgoing(), Some(user)))),
        sample("Query.Current", Value::of(&FederationQuery::Current(outgoing()))),
        sample("Query.Followers", Value::of(&FederationQuery::Followers(user, Some(user)))),
    ];
    check("wire-14-delivery.txt", samples);
}
