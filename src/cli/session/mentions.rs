//! Names that include this site's domain, as in `@ann@social.example`. The API shortens them in the same way.

use super::Session;
use gaggle_base::id::PostText;
use gaggle_client::text::shorten_local_mentions;
use gaggle_client::v2::{Operation, RecordKey};

impl Session {
    /// An account's name without the domain, if that is this site's.
    pub(crate) fn local_name(&self, name: &str) -> String {
        let local = name.trim_start_matches('@').split_once('@').filter(|(_, domain)| self.is_local(domain));
        local.map_or(name, |(name, _)| name).to_owned()
    }

    /// Shortens the mentions in a post or edit, or the name of the account that a write concerns.
    pub(super) fn shorten_names(&self, op: &mut Operation) {
        let shorten = |text: &mut PostText| {
            if let Ok(short) = PostText::stored(shorten_local_mentions(text.as_str(), |domain| self.is_local(domain))) {
                *text = short;
            }
        };
        match op {
            Operation::Post(post) => shorten(&mut post.text),
            Operation::Revision(revision) => revision.change.text.iter_mut().for_each(shorten),
            Operation::Record(record) => {
                if let RecordKey::Account(name) = &mut record.key {
                    *name = self.local_name(name);
                }
            }
            Operation::RemoveFollower(name) => *name = self.local_name(name),
            Operation::Register(_) | Operation::Dated(_) | _ => {}
        }
    }

    /// Whether a domain is that of a gateway, with or without its port.
    fn is_local(&self, domain: &str) -> bool {
        let names = || self.gateways().iter().filter_map(|base| Some(base.split_once("://")?.1));
        let without_port = names().filter_map(|name| Some(name.rsplit_once(':')?.0));
        names().chain(without_port).any(|name| name.eq_ignore_ascii_case(domain))
    }
}
