//! The keys that the cluster can hold. The parser validates their values, as it does a file's.

use crate::topology::model::{Readers, Registration, Topology};
use crate::topology::settings::Settings;

/// The type of a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    /// A string.
    Text,
    /// A whole number.
    Number,
    /// `true` or `false`.
    Flag,
    /// A string that is never shown.
    Secret,
    /// The first line of the file that a topology names. It is never shown.
    Password,
    /// The AWS variables in the file that a topology names. They are never shown.
    Credentials,
}

/// How far a value in a managed topology file reaches. One from `gaggle config set` always reaches every host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// The cluster adopts it.
    Site,
    /// Only its machine, because it depends on that machine's addresses and certificate files.
    Network,
    /// Only its machine, so that a slip in one file cannot delete posts or fill every store.
    Capacity,
}

/// A key of the cluster's settings.
#[derive(Debug, PartialEq, Eq)]
pub struct Key {
    /// The table and the key, joined by a dot.
    pub name: &'static str,
    /// The type of its value.
    pub kind: Kind,
    /// How far a file's value reaches.
    pub scope: Scope,
    /// The default, if it is a constant.
    default: Option<&'static str>,
}

const fn key(name: &'static str, kind: Kind, scope: Scope, default: Option<&'static str>) -> Key {
    Key { name, kind, scope, default }
}

/// Every key. A table comes after those that it depends on.
pub const KEYS: &[Key] = &[
    key("ack", Kind::Text, Scope::Site, Some("peer")),
    key("people.registration", Kind::Text, Scope::Site, None),
    key("people.public", Kind::Flag, Scope::Site, None),
    key("people.confirm_email", Kind::Flag, Scope::Site, Some("false")),
    key("people.megabytes_per_day", Kind::Number, Scope::Site, Some("64")),
    key("people.registrations_per_hour", Kind::Number, Scope::Site, Some("300")),
    key("moderation.hold_waves", Kind::Flag, Scope::Site, Some("false")),
    key("web.url", Kind::Text, Scope::Network, None),
    key("web.behind_proxy", Kind::Flag, Scope::Network, Some("false")),
    key("web.contact", Kind::Text, Scope::Site, None),
    key("web.ipv6", Kind::Flag, Scope::Network, Some("false")),
    key("failover.command", Kind::Text, Scope::Site, None),
    key("failover.token", Kind::Secret, Scope::Site, None),
    key("acme.directory", Kind::Text, Scope::Network, None),
    key("acme.contact", Kind::Text, Scope::Network, None),
    key("acme.http", Kind::Number, Scope::Network, None),
    key("dns.port", Kind::Number, Scope::Network, None),
    key("dns.ttl", Kind::Number, Scope::Network, None),
    key("outbound.allow_private", Kind::Flag, Scope::Site, Some("false")),
    key("outbound.link_previews", Kind::Flag, Scope::Site, None),
    key("email.from", Kind::Text, Scope::Site, None),
    key("email.smtp", Kind::Text, Scope::Site, None),
    key("email.username", Kind::Text, Scope::Site, None),
    key("email.password", Kind::Password, Scope::Site, None),
    key("sso.issuer", Kind::Text, Scope::Site, None),
    key("sso.client_id", Kind::Text, Scope::Site, None),
    key("sso.client_secret", Kind::Secret, Scope::Site, None),
    key("sso.name", Kind::Text, Scope::Site, None),
    key("sso.scopes", Kind::Text, Scope::Site, None),
    key("sso.allowed_groups", Kind::Text, Scope::Site, None),
    key("sso.admin_groups", Kind::Text, Scope::Site, None),
    key("sso.moderator_groups", Kind::Text, Scope::Site, None),
    key("sso.only", Kind::Flag, Scope::Site, Some("false")),
    key("sso.check_every", Kind::Text, Scope::Site, Some("1d")),
    key("translation.url", Kind::Text, Scope::Site, None),
    key("translation.api_key", Kind::Secret, Scope::Site, None),
    key("translation.members_only", Kind::Flag, Scope::Site, Some("false")),
    key("alerts.after", Kind::Text, Scope::Site, Some("5m")),
    key("alerts.webhook", Kind::Secret, Scope::Site, None),
    key("alerts.ping", Kind::Secret, Scope::Site, None),
    key("federation.allow_http", Kind::Flag, Scope::Site, Some("false")),
    key("federation.allow_list", Kind::Flag, Scope::Site, Some("false")),
    key("federation.enabled", Kind::Flag, Scope::Site, Some("false")),
    key("federation.post_max_age", Kind::Text, Scope::Site, Some("30d")),
    key("federation.media_cache_megabytes", Kind::Number, Scope::Site, Some("1000")),
    key("federation.activities_per_minute", Kind::Number, Scope::Site, Some("3000")),
    key("federation.reject_words", Kind::Text, Scope::Site, None),
    key("federation.signed_fetches", Kind::Flag, Scope::Site, Some("false")),
    key("federation.handle_domain", Kind::Text, Scope::Site, None),
    key("backup.to", Kind::Text, Scope::Site, None),
    key("backup.keep", Kind::Number, Scope::Site, Some("7")),
    key("backup.encrypt_to", Kind::Text, Scope::Site, None),
    key("backup.s3_credentials", Kind::Credentials, Scope::Site, None),
    key("backup.drill", Kind::Flag, Scope::Site, Some("false")),
    key("posts.max_characters", Kind::Number, Scope::Site, Some("1000")),
    key("posts.max_attachments", Kind::Number, Scope::Site, Some("4")),
    key("posts.max_age", Kind::Text, Scope::Capacity, None),
    key("posts.max_count", Kind::Number, Scope::Capacity, None),
    key("media.picture_megabytes", Kind::Number, Scope::Site, Some("16")),
    key("media.picture_megapixels", Kind::Number, Scope::Site, Some("65")),
    key("media.video_megabytes", Kind::Number, Scope::Site, Some("100")),
    key("media.quota_megabytes", Kind::Number, Scope::Site, Some("5000")),
    key("media.scrub_seconds", Kind::Number, Scope::Site, Some("1209600")),
    key("media.s3", Kind::Text, Scope::Site, None),
    key("media.s3_credentials", Kind::Credentials, Scope::Site, None),
    key("media.s3_delete", Kind::Flag, Scope::Site, Some("true")),
    key("media.cache", Kind::Text, Scope::Site, Some("2 GB")),
    key("store.max_size", Kind::Text, Scope::Capacity, None),
    key("log.kept", Kind::Number, Scope::Site, Some("100000")),
    key("log.max", Kind::Number, Scope::Site, None),
];

/// The keys that only a topology file has: names, addresses and paths.
pub(super) const FILE_ONLY: [&str; 9] =
    ["cluster", "this_host", "data", "certs", "host", "web.cert", "web.key", "web.floating_address", "acme.ca"];

impl Key {
    /// The key with exactly this name.
    pub fn named(name: &str) -> Option<&'static Self> {
        KEYS.iter().find(|key| key.name == name)
    }

    /// Its dotted name in a topology file.
    pub fn path(&self) -> &'static str {
        if self.kind == Kind::Password { "email.password_file" } else { self.name }
    }

    /// Its table, or its name if it has none.
    pub(super) fn table(&self) -> &'static str {
        self.name.split_once('.').map_or(self.name, |(table, _)| table)
    }

    /// Whether its value must not appear in any output.
    pub fn is_secret(&self) -> bool {
        self.kind == Kind::Secret || self.is_file()
    }

    /// Whether it can open the site or its network. One machine may have it on purpose, so an upgrade must not spread it.
    pub(super) fn controls_access(&self) -> bool {
        matches!(self.name, "people.registration" | "people.public" | "outbound.allow_private")
    }

    /// Whether processes read its value from a file.
    pub fn is_file(&self) -> bool {
        matches!(self.kind, Kind::Password | Kind::Credentials)
    }

    /// The keys without which it has no effect. Keys are set one at a time, so their absence is not an error.
    pub(super) fn needs(&self) -> impl Iterator<Item = &'static Self> + use<> {
        let names: &'static [&str] = match self.name {
            "email.from" => &["email.smtp"],
            "email.smtp" => &["email.from"],
            "email.username" => &["email.from", "email.smtp", "email.password"],
            "email.password" => &["email.from", "email.smtp", "email.username"],
            "sso.issuer" => &["sso.client_id", "sso.client_secret"],
            "sso.client_id" => &["sso.issuer", "sso.client_secret"],
            "sso.client_secret" => &["sso.issuer", "sso.client_id"],
            "sso.only" => &["sso.issuer", "sso.client_id", "sso.client_secret"],
            "translation.api_key" => &["translation.url"],
            "media.s3_credentials" | "media.cache" => &["media.s3"],
            _ => &[],
        };
        names.iter().copied().filter_map(Self::named)
    }

    /// The part of a text that counts. Other profiles in a credentials file stay on their machine.
    pub(super) fn extract(&self, text: &str) -> String {
        let mut is_default = true;
        let is_variable = |line: &&str| {
            if line.starts_with('[') {
                is_default = *line == "[default]";
            }
            is_default && line.contains('=') && !line.starts_with('#')
        };
        match self.kind {
            Kind::Password => text.lines().next().unwrap_or_default().to_owned(),
            Kind::Credentials => text.lines().map(str::trim).filter(is_variable).collect::<Vec<_>>().join("\n"),
            Kind::Text | Kind::Number | Kind::Flag | Kind::Secret => text.trim().to_owned(),
        }
    }

    /// A value as TOML.
    pub(super) fn literal(&self, value: &str) -> String {
        let is_bare = matches!(self.kind, Kind::Number | Kind::Flag);
        if is_bare { value.to_owned() } else { toml::Value::from(value).to_string() }
    }

    /// Its value in a topology that does not set it.
    pub(super) fn default_in(&self, topology: &Topology, settings: &Settings) -> Option<String> {
        match self.name {
            "people.registration" if topology.registration == Registration::Open => Some("open".to_owned()),
            "people.registration" => Some("invite".to_owned()),
            "people.public" => Some((topology.readers == Readers::Everybody).to_string()),
            "outbound.link_previews" => Some(settings.has_link_previews.to_string()),
            "acme.directory" => settings.acme.as_ref().map(|acme| acme.directory.clone()),
            "acme.http" => settings.acme.as_ref().map(|acme| acme.http.to_string()),
            "dns.port" => settings.dns.map(|dns| dns.port.to_string()),
            "dns.ttl" => settings.dns.map(|dns| dns.ttl.to_string()),
            "log.max" => Some(topology.log_entries_max.to_string()),
            _ => self.default.map(str::to_owned),
        }
    }
}
