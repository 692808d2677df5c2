//! Reads and writes the cluster's settings as records.
//!
//! A key has two records. Commands write one, and hosts publish their copies in the other. A lagging host therefore
//! cannot overwrite a command that no copy has yet. If it overwrites another host's newer value, that host repeats it.

use gaggle_base::id::UserId;
use gaggle_base::topology::shared::{LocalCopy, Setting};
use gaggle_client::ClientError;
use gaggle_client::v2::admin_model::Event;
use gaggle_client::v2::{Client, Collection, Operation, RecordKey, Value, key_of};
use gaggle_protocol::model::record::Stored;

/// The settings that the cluster holds, to be merged.
pub async fn fetch(client: &Client) -> Result<Vec<Setting>, ClientError> {
    client.values().await
}

/// Stores a change in one transaction, with an entry in the audit log. `by` is an admin, or `None` for an operator.
pub async fn store(operator: &Client, settings: &[Setting], by: Option<UserId>) -> Result<(), ClientError> {
    let keys: Vec<&str> = settings.iter().map(|setting| setting.key.as_str()).collect();
    // The last release ignores a whole table if it cannot read a duration in it, such as `1h 30m`.
    if keys.iter().any(|key| matches!(*key, "alerts.after" | "federation.post_max_age")) {
        operator.require(gaggle_base::capability::DURATIONS).await?;
    }

    // Its processes would still accept passwords and leavers.
    if keys.iter().any(|key| key.starts_with("sso.")) {
        operator.require(gaggle_base::capability::SINGLE_SIGN_ON).await?;
    }

    let event = Event { by, ..Event::new("change_setting").detail(keys.join(", ")) };
    let write = |setting: &Setting| {
        Operation::set(Collection::ClusterSetting, RecordKey::Id(key_of(&setting.key)), Value::of(setting))
    };
    operator.moderate(vec![event], settings.iter().map(write).collect()).await.map(drop)
}

/// The key of the record in which hosts publish a setting.
pub(crate) fn published_key(setting: &Setting) -> UserId {
    key_of(format!("published {}", setting.key))
}

/// The settings of a copy that a store lacks, or of which it still has an older published value.
pub(crate) fn unpublished(copy: LocalCopy, stored: &[Stored<Setting>]) -> Vec<Setting> {
    let is_due = |own: &Setting| {
        let mut records = stored.iter().filter(|record| record.value.key == own.key);
        records.clone().all(|record| record.value < *own)
            || records.any(|record| record.value < *own && record.key == published_key(own))
    };
    copy.settings.into_values().filter(is_due).collect()
}
