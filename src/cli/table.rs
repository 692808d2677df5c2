//! Tables for people, made of the same objects that programs get.

use comfy_table::{Cell, CellAlignment, Table, presets};
use serde_json::Value;

use crate::output::bytes_text;

/// Makes a row of each object, and a column of each field that fits into one.
fn table(rows: &[Value]) -> String {
    let mut table = Table::new();
    table.load_preset(presets::NOTHING);
    for row in rows {
        let fields: Vec<(&String, Cell)> =
            row.as_object().into_iter().flatten().filter_map(|(key, value)| Some((key, cell(key, value)?))).collect();
        if table.header().is_none() {
            let title = |key: &str| key.trim_end_matches("_bytes").trim_end_matches("_us").replace('_', " ");
            let titles = fields.iter().map(|(key, _)| title(key).to_uppercase());
            table.set_header(titles);
        }
        table.add_row(fields.into_iter().map(|(_, cell)| cell));
    }
    table.lines().map(|line| line.trim_end().to_owned()).collect::<Vec<_>>().join("\n")
}

/// As [`table`]. If it is too wide for a terminal, it leaves columns out, the first of `dispensable` first.
pub(crate) fn table_within(mut rows: Vec<Value>, columns: Option<usize>, dispensable: &[&str]) -> String {
    let is_wide = |text: &str| columns.is_some_and(|columns| text.lines().any(|line| line.chars().count() > columns));
    let mut text = table(&rows);
    for field in dispensable {
        if !is_wide(&text) {
            break;
        }
        for row in rows.iter_mut().filter_map(Value::as_object_mut) {
            row.shift_remove(*field);
        }
        text = table(&rows);
    }
    text
}

fn cell(key: &str, value: &Value) -> Option<Cell> {
    let right = |text: String| Cell::new(text).set_alignment(CellAlignment::Right);
    match value {
        Value::Null => Some(Cell::new("-")),
        Value::Bool(is_so) => Some(Cell::new(if *is_so { "yes" } else { "NO" })),
        Value::Number(number) if key.ends_with("_bytes") => Some(right(bytes_text(number.as_u64()?))),
        Value::Number(number) if key.ends_with("_us") => Some(right(format!("{:.1} ms", number.as_f64()? / 1_000.0))),
        Value::Number(number) => Some(right(number.to_string())),
        Value::String(text) => Some(Cell::new(text)),
        Value::Array(words) if words.iter().all(Value::is_string) => {
            Some(Cell::new(words.iter().filter_map(Value::as_str).collect::<Vec<_>>().join(" ")))
        }
        Value::Array(_) | Value::Object(_) => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_narrow_terminal_gets_fewer_columns() {
        let rows = || vec![json!({"name": "a", "entries": 5, "digest": "0123456789"})];
        assert_eq!(table_within(rows(), None, &["digest"]), " NAME  ENTRIES  DIGEST\n a           5  0123456789");
        assert_eq!(table_within(rows(), Some(26), &["digest"]), table(&rows()));
        assert_eq!(table_within(rows(), Some(25), &["digest"]), " NAME  ENTRIES\n a           5");
        assert_eq!(table_within(rows(), Some(5), &["digest"]), " NAME  ENTRIES\n a           5", "the rest is needed");
    }

    #[test]
    fn people_get_sizes_and_times_with_their_units() {
        assert_eq!(table(&[json!({"disk_bytes": 3 << 19, "p50_us": 3_842})]), " DISK     P50\n 1.5 MiB  3.8 ms");
    }
}
