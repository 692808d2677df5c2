//! Names that include this site's domain, as in `@ann@social.example`. The API shortens them in the same way.

use super::Session;
use gaggle_base::id::PostText;
use gaggle_client::text::{Format, remote_mentions, shorten_local_mentions};
use gaggle_client::v2::{Operation, RecordKey};
use gaggle_federation::discovery::Handle;

impl Session {
    /// An account's name as the cluster spells it: without the domain if that is this site's, and otherwise in lowercase.
    pub(crate) async fn local_name(&self, name: &str) -> String {
        if Handle::parse(name).is_some_and(|handle| !self.is_local(&handle.domain)) {
            self.learn_handle_domain().await;
        }
        self.known_name(name)
    }

    /// [`Self::local_name`], by the domains that the session knows already.
    pub(super) fn known_name(&self, name: &str) -> String {
        let local = name.trim_start_matches('@').split_once('@').filter(|(_, domain)| self.is_local(domain));
        match local {
            Some((name, _)) => name.to_owned(),
            None => Handle::parse(name).map_or_else(|| name.to_owned(), |handle| handle.to_string()),
        }
    }

    /// A text without this site's domain in its mentions.
    pub(crate) async fn local_text(&self, text: &str) -> String {
        if !remote_mentions(text).is_empty() {
            self.learn_handle_domain().await;
        }
        shorten_local_mentions(text, |domain| self.is_local(domain))
    }

    /// Shortens the mentions in a post or edit, or the name of the account that a write concerns. It does not wait for a
    /// post, which a later one would otherwise overtake.
    pub(super) async fn shorten_names(&self, op: &mut Operation) {
        let shorten = |text: &mut PostText, format: Format| {
            if let Ok(short) = PostText::stored(format.shorten_local_mentions(text.as_str(), |one| self.is_local(one)))
            {
                *text = short;
            }
        };
        match op {
            Operation::Post(post) => shorten(&mut post.text, Format::of(post.is_markdown)),
            Operation::Revision(revision) => {
                let format = Format::of(revision.change.is_markdown);
                revision.change.text.iter_mut().for_each(|text| shorten(text, format));
            }
            Operation::Record(record) => {
                if let RecordKey::Account(name) = &mut record.key {
                    *name = self.local_name(name).await;
                }
            }
            Operation::RemoveFollower(name) => *name = self.local_name(name).await,
            Operation::Register(_) | Operation::Dated(_) => {}
        }
    }

    /// Whether a domain is that of the handles, or that of a gateway with or without its port.
    pub(super) fn is_local(&self, domain: &str) -> bool {
        let names = || self.gateways().iter().filter_map(|base| Some(base.split_once("://")?.1));
        let without_port = names().filter_map(|name| Some(name.rsplit_once(':')?.0));
        names()
            .chain(without_port)
            .chain(self.0.handle_domain.get().map(String::as_str))
            .any(|name| name.eq_ignore_ascii_case(domain))
    }
}
