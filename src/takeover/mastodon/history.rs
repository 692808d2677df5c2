//! Converts the moderators' warnings and notes.

use crate::items::{Decision, Item};
use crate::source::row::{Converted, Row};
use crate::source::table::{Table, Turn};

/// The action of a warning, as the audit log names it.
const ACTIONS: [(&str, &str); 7] = [
    ("0", "warn_account"),
    ("1000", "disable_account"),
    ("1250", "warn_account"),
    ("1500", "remove_post"),
    ("2000", "warn_account"),
    ("3000", "silence_account"),
    ("4000", "suspend_account"),
];

pub(super) fn tables() -> Vec<Table> {
    let of_account = |row: &Row| note(row, "note_account", row.text("target_account_id"), "");
    let of_report = |row: &Row| {
        let about = row.first("report").unwrap_or_default().required("target_account_id")?;
        note(row, "note_account", Some(about), "On a report: ")
    };
    let of_server = |row: &Row| note(row, "note_domain", None, &format!("{}: ", row.string("domain")));
    vec![
        Table::new("warnings", "account_warnings", warning).written(Turn::InLastPass),
        Table::new("moderators' notes", "account_moderation_notes", of_account),
        Table::new("moderators' notes", "report_notes", of_report).with("report", "report_id", "reports", "id"),
        Table::new("moderators' notes", "instance_moderation_notes", of_server),
    ]
}

/// A sanction that still holds comes from its account's row.
fn warning(row: &Row) -> Converted {
    let action = row.choice("action", &ACTIONS)?;
    let is_warning = action == "warn_account" && !row.has("overruled_at");
    let mut text = row.string("text");
    if row.has("overruled_at") {
        text.insert_str(0, "Overruled after an appeal. ");
    }
    let [by, about] = ["account_id", "target_account_id"].map(|column| row.text(column));
    Ok(vec![Item::Decision(Decision { by, about, action, text, at: row.required_created()?, is_warning })])
}

fn note(row: &Row, action: &'static str, about: Option<String>, start: &str) -> Converted {
    let text = format!("{start}{}", row.required("content")?);
    let at = row.required_created()?;
    Ok(vec![Item::Decision(Decision { by: row.text("account_id"), about, action, text, at, is_warning: false })])
}
