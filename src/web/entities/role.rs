//! The `Role` and `AccountRole` entities.

use serde_json::{Value, json};

use gaggle_client::v2::Role;

/// Mastodon's flags for the audit log, reports, users, managing invites and creating them.
const MODERATOR: u32 = 0x4 | 0x10 | 0x400 | 0x800 | 0x1_0000;
/// Those, and the flags for administrators, settings, rules, announcements, custom emoji and roles.
const ADMIN: u32 = MODERATOR | 0x1 | 0x40 | 0x1000 | 0x2000 | 0x4000 | 0x2_0000;

/// The id, the name and the permissions. The ids are those of Mastodon's default roles.
fn describe(role: Option<Role>) -> (&'static str, &'static str, u32) {
    match role {
        None => ("-99", "", 0),
        Some(Role::Moderator) => ("1", "Moderator", MODERATOR),
        Some(Role::Admin) => ("2", "Admin", ADMIN),
    }
}

/// The role with this id.
pub fn with_id(id: &str) -> Option<Role> {
    [Role::Moderator, Role::Admin].into_iter().find(|role| describe(Some(*role)).0 == id)
}

/// The `Role` entity.
pub(super) fn role(role: Option<Role>) -> Value {
    let (id, name, permissions) = describe(role);
    json!({
        "id": id,
        "name": name,
        "permissions": permissions.to_string(),
        "color": "",
        "highlighted": role.is_some(),
        "collection_limit": 0,
    })
}

/// The roles that a profile shows.
pub(super) fn badges(role: Option<Role>) -> Vec<Value> {
    let (id, name, _) = describe(role);
    role.map(|_| json!({"id": id, "name": name, "color": ""})).into_iter().collect()
}
