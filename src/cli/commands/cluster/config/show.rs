//! `config get`, and how a setting is printed.

use serde_json::{Value, json};

use crate::context::{Context, TopologyFile};
use crate::display::escape::escape;
use crate::failure::Failure;
use crate::output::Output;
use crate::table::table_within;
use gaggle_base::topology::shared::{KEYS, Key, Kind, Layers, Origin, Resolved, SettingError};
use gaggle_ops::error::Error;
use gaggle_ops::settings;

/// The failure for a rejected key or value.
pub(super) fn invalid(error: SettingError) -> Failure {
    Error::from(error).into()
}

/// The key with this name, or all keys of the table with this name.
pub(super) fn select(name: &str) -> Result<Vec<&'static Key>, Failure> {
    let prefix = format!("{}.", name.trim().to_ascii_lowercase());
    let table: Vec<_> = KEYS.iter().filter(|key| key.name.starts_with(&prefix)).collect();
    if table.is_empty() { Ok(vec![Key::find(name).map_err(invalid)?]) } else { Ok(table) }
}

/// Prints one key, one table or everything.
pub(super) async fn get(context: &Context, name: Option<&str>) -> Result<(), Failure> {
    let keys = name.map_or_else(|| Ok(KEYS.iter().collect()), select)?;
    print(context.output, &settings::current(&context.topology()?).await?, &keys)
}

/// Prints a table, or one line of JSON for each key.
pub(super) fn print(output: Output, layers: &Layers, keys: &[&'static Key]) -> Result<(), Failure> {
    let resolved = layers.resolve("").map_err(|error| invalid(error.into()))?;
    for (table, error) in &resolved.rejected {
        output.notice("rejected", &format!("this machine ignores the cluster's [{table}]: {}", error.reason()));
    }
    if output.is_json() {
        return keys.iter().try_for_each(|key| output.print(to_json(layers, &resolved, key), ""));
    }
    output.line(&table_within(keys.iter().map(|key| to_row(layers, &resolved, key)).collect(), None, &[]))
}

fn to_json(layers: &Layers, resolved: &Resolved, key: &Key) -> Value {
    let is_bare = matches!(key.kind, Kind::Number | Kind::Flag);
    let value =
        layers.shown(key, resolved).map(|text| text.parse().ok().filter(|_| is_bare).unwrap_or(Value::String(text)));
    json!({
        "key": key.name,
        "value": value,
        "source": layers.origin(key),
        "secret": key.is_secret(),
        "file_of": layers.adopted_from(key).map(|host| host.to_string()),
        "overrides_file": layers.is_overridden(key),
        "needs": layers.missing_for(key),
    })
}

fn to_row(layers: &Layers, resolved: &Resolved, key: &Key) -> Value {
    let origin = layers.origin(key);
    let missing = layers.missing_for(key);
    let secret = (key.is_secret() && origin != Origin::Default).then(|| "(secret)".to_owned());
    let notes = [
        layers.adopted_from(key).map(|host| format!("typed in the file of {host}")),
        layers.is_overridden(key).then(|| "overrides this machine's file".to_owned()),
        (!missing.is_empty()).then(|| format!("no effect without {}", missing.join(" and "))),
    ];
    let value = layers.shown(key, resolved).map(|text| escape(&text)).or(secret);
    json!({"key": key.name, "value": value, "source": origin, "note": notes.into_iter().flatten().collect::<Vec<_>>().join("; ")})
}

/// Names the values of a file that are not in effect.
pub(super) fn report_overridden(context: &Context, file: &TopologyFile) {
    let Ok(layers) = Layers::read(&file.path) else { return };
    for Key { name, .. } in KEYS.iter().filter(|key| layers.is_overridden(key)) {
        context.output.notice("overridden", &format!("the cluster overrides {name}: see `gaggle config get {name}`"));
    }
}
