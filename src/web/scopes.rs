//! OAuth scopes, as Mastodon defines them.

use std::fmt;

/// Every scope that can be granted. Tokens store positions in this list, so new names go to its end.
pub const NAMES: [&str; 47] = [
    "read",
    "write",
    "follow",
    "push",
    "profile",
    "read:accounts",
    "read:blocks",
    "read:bookmarks",
    "read:collections",
    "read:favourites",
    "read:filters",
    "read:follows",
    "read:lists",
    "read:mutes",
    "read:notifications",
    "read:search",
    "read:statuses",
    "write:accounts",
    "write:blocks",
    "write:bookmarks",
    "write:collections",
    "write:conversations",
    "write:favourites",
    "write:filters",
    "write:follows",
    "write:lists",
    "write:media",
    "write:mutes",
    "write:notifications",
    "write:reports",
    "write:statuses",
    "admin:read",
    "admin:write",
    "admin:read:accounts",
    "admin:read:reports",
    "admin:write:accounts",
    "admin:write:reports",
    "admin:read:domain_allows",
    "admin:read:domain_blocks",
    "admin:write:domain_allows",
    "admin:write:domain_blocks",
    "admin:read:canonical_email_blocks",
    "admin:read:email_domain_blocks",
    "admin:read:ip_blocks",
    "admin:write:canonical_email_blocks",
    "admin:write:email_domain_blocks",
    "admin:write:ip_blocks",
];

/// What the `follow` scope may read and write.
const RELATIONSHIPS: [&str; 3] = ["blocks", "follows", "mutes"];

/// A set of scopes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Scopes(u64);

impl Scopes {
    /// The known scopes in a list that is separated by spaces.
    pub fn of(names: &str) -> Self {
        let places = names.split_whitespace().filter_map(|word| NAMES.iter().position(|name| *name == word));
        Self(places.fold(0, |set, at| set | 1 << at))
    }

    fn matching(is_wanted: impl Fn(&str) -> bool) -> Self {
        Self(NAMES.iter().enumerate().filter(|(_, name)| is_wanted(name)).map(|(at, _)| 1_u64 << at).sum())
    }

    /// The first word of a list that belongs to no top-level scope. Others, such as `read:media`, grant nothing.
    pub fn first_unknown(names: &str) -> Option<&str> {
        let is_top_level = |name: &str| NAMES.contains(&name) || matches!(name, "admin" | "crypto");
        names.split_whitespace().find(|word| !word.split(':').next().is_some_and(is_top_level))
    }

    /// The compact form in tokens and authorization codes.
    pub fn to_hex(self) -> String {
        format!("{:x}", self.0)
    }

    pub(crate) fn from_hex(text: &str) -> Option<Self> {
        u64::from_str_radix(text, 16).ok().map(Self)
    }

    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    fn names(self) -> impl Iterator<Item = &'static str> {
        NAMES.into_iter().enumerate().filter(move |(at, _)| (self.0 >> at) & 1 == 1).map(|(_, name)| name)
    }

    /// Whether the set has this scope, or one that includes it. `write:*` stands for any scope that writes.
    pub(crate) fn allows(self, scope: &str) -> bool {
        if let Some(wide) = scope.strip_suffix(":*") {
            return self.widened().allows(wide);
        }
        let is_relationship = scope.split_once(':').is_some_and(|(_, what)| RELATIONSHIPS.contains(&what));
        self.names().any(|name| name == scope || name == parent(scope) || (name == "follow" && is_relationship))
    }

    /// Whether the set allows everything that `other` does.
    pub(crate) fn covers(self, other: Self) -> bool {
        other.names().all(|name| self.allows(name))
    }

    /// What both sets allow.
    pub fn common(self, other: Self) -> Self {
        Self((self.0 | other.0) & Self::matching(|name| self.allows(name) && other.allows(name)).0)
    }

    /// The set and the top-level scopes that its names belong to.
    pub(crate) fn with_parents(self) -> Self {
        Self(self.0 | Self::matching(|wide| self.names().any(|name| parent(name) == wide)).0)
    }

    /// The scopes of the set that `read` includes.
    pub fn reading(self) -> Self {
        Self(self.0 & Self::matching(|name| parent(name) == "read").0)
    }

    /// The top-level scopes that a gateway without granular scopes grants for this set.
    pub(crate) fn widened(self) -> Self {
        Self::matching(|wide| self.names().any(|name| parent(name) == wide || (name, wide) == ("follow", "write")))
    }

    /// Describes the scopes on the authorization page.
    pub fn description(self) -> String {
        let describe = |access: &str, all: &str, verb: &str| {
            let allowed = NAMES.into_iter().filter(|name| parent(name) == access && self.allows(name));
            let things: Vec<&str> = allowed.filter_map(|name| name.split(':').nth(1)).collect();
            match self.allows(access) {
                true => Some(all.to_owned()),
                false => {
                    (!things.is_empty()).then(|| format!("{verb} {}", things.join(", ").replace("statuses", "posts")))
                }
            }
        };
        let read = describe("read", "read everything that your account can read", "read");
        let write = describe("write", "post and make changes on your behalf", "create and change your");
        let has = |start: &str| self.names().any(|name| name.starts_with(start));
        let admin = match (has("admin:write"), has("admin:read")) {
            (true, _) => Some("act as a moderator or admin of this site, if you are one".to_owned()),
            (false, true) => Some("read what moderators of this site can read, if you are one".to_owned()),
            (false, false) => None,
        };
        let parts: Vec<String> = [read, write, admin].into_iter().flatten().collect();
        if parts.is_empty() { "see your profile".to_owned() } else { parts.join(", and ") }
    }
}

/// The top-level scope that a name belongs to.
fn parent(name: &str) -> &str {
    name.rsplit_once(':').map(|(parent, _)| parent).filter(|parent| *parent != "admin").unwrap_or(name)
}

/// The names, separated by spaces.
impl fmt::Display for Scopes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.names().collect::<Vec<_>>().join(" "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scope_includes_only_its_children() {
        let allowed = |names| Scopes::matching(|name| Scopes::of(names).allows(name)).to_string();
        assert_eq!(
            allowed("follow"),
            "follow read:blocks read:follows read:mutes write:blocks write:follows write:mutes"
        );
        assert_eq!(allowed("write:media profile crypto"), "profile write:media");
        assert_eq!(
            allowed("admin:read"),
            "admin:read admin:read:accounts admin:read:reports admin:read:domain_allows admin:read:domain_blocks \
             admin:read:canonical_email_blocks admin:read:email_domain_blocks admin:read:ip_blocks"
        );
        assert!(allowed("read").split(' ').all(|name| name.starts_with("read")) && allowed("read").contains("search"));
        assert_eq!(Scopes::first_unknown("read admin:write:accounts read:reports crypto"), None);
        assert_eq!(Scopes::first_unknown("read:media minds"), Some("minds"));
    }

    #[test]
    fn stored_positions_do_not_change() {
        assert_eq!(Scopes::from_hex("40010005").unwrap().to_string(), "read follow read:statuses write:statuses");
    }

    #[test]
    fn the_description_names_what_is_granted() {
        for (names, description) in [
            ("profile", "see your profile"),
            ("read:search write:statuses", "read search, and create and change your posts"),
            ("follow", "read blocks, follows, mutes, and create and change your blocks, follows, mutes"),
            ("admin:read:reports", "read what moderators of this site can read, if you are one"),
            ("write follow", "read blocks, follows, mutes, and post and make changes on your behalf"),
        ] {
            assert_eq!(Scopes::of(names).description(), description);
        }
    }
}
