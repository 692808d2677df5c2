//! The states that hosts share through [events](super::events): the newest event about a thing says what holds.

use std::fmt;

use minicbor::{Decode, Encode};

/// A service outside the cluster.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum OutsideService {
    /// The SMTP server, for e-mail to users.
    #[n(0)]
    Mail,
    /// The push services of browsers and phones.
    #[n(1)]
    Push,
    /// The inboxes of other servers.
    #[n(2)]
    Deliveries,
    /// The webhook for alerts.
    #[n(3)]
    Webhook,
    /// The outside monitor.
    #[n(4)]
    Ping,
    /// Alerts by e-mail to the admin with this name.
    #[n(5)]
    AlertMail(#[n(0)] String),
    /// The OpenID provider.
    #[n(6)]
    SingleSignOn,
    /// The server that translates posts.
    #[n(7)]
    Translation,
}

impl fmt::Display for OutsideService {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Mail => out.write_str("sending e-mail"),
            Self::Push => out.write_str("sending push messages"),
            Self::Deliveries => out.write_str("delivery to other servers"),
            Self::Webhook => out.write_str("the webhook for alerts"),
            Self::Ping => out.write_str("the ping for alerts"),
            Self::AlertMail(name) => write!(out, "the e-mail to @{name} for alerts"),
            Self::SingleSignOn => out.write_str("single sign-on"),
            Self::Translation => out.write_str("translation"),
        }
    }
}

impl OutsideService {
    pub(super) fn named(words: &str) -> Option<Self> {
        let admin = words.strip_prefix("the e-mail to @").and_then(|rest| rest.strip_suffix(" for alerts"));
        let others = [Self::Mail, Self::Push, Self::Deliveries, Self::Webhook, Self::Ping];
        admin.map(|name| Self::AlertMail(name.to_owned())).or(others.into_iter().find(|one| one.to_string() == words))
    }
}

/// What an event says to other processes.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum State {
    /// A service works again.
    #[n(0)]
    Works(#[n(0)] OutsideService),
    /// A service fails. The event's text has its response.
    #[n(1)]
    Fails(#[n(0)] OutsideService),
    /// An operator has accepted a store despite the sign with this name.
    #[n(2)]
    Accepted(#[n(0)] String),
}

impl State {
    /// The service that it is about.
    pub fn service(&self) -> Option<&OutsideService> {
        if let Self::Works(service) | Self::Fails(service) = self { Some(service) } else { None }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wire::events::{Event, Recorded};
    use gaggle_base::time::Wall;

    fn recorded(event: &Event) -> Recorded {
        Recorded::new(event, Wall(1), "a".parse().unwrap(), None)
    }

    #[test]
    fn the_events_of_earlier_releases_keep_their_states() {
        let admin = OutsideService::AlertMail("ann".into());
        for (state, found, done) in [
            (State::Fails(OutsideService::Mail), "sending e-mail fails: why", "raised an alarm"),
            (State::Fails(admin), "the e-mail to @ann for alerts fails: why", "raised an alarm"),
            (State::Works(OutsideService::Webhook), "the webhook for alerts works again", "cleared the alarm"),
            (State::Accepted("no-data".into()), "why", "accepted the store (no-data)"),
        ] {
            let event = state.clone().event("why");
            assert_eq!((event.found.as_str(), event.done.as_str()), (found, done), "the last release reads these");
            assert_eq!(recorded(&Event { state: None, ..event }).state(), Some(state));
        }
    }

    #[test]
    fn a_state_does_not_depend_on_its_words() {
        let state = State::Fails(OutsideService::Push);
        let event = Event { found: "other words".into(), ..state.clone().event("") };
        assert_eq!(recorded(&event).state(), Some(state));
    }
}
