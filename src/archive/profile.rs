//! Imports the profile of an archive. It fills what is empty here.

use serde_json::{Map, Value as Json, json};

use super::old_profile::OldProfile;
use super::report::{Error, Report};
use gaggle_base::id::PostText;
use gaggle_base::limits;
use gaggle_client::text::graphemes;
use gaggle_client::v2::{Client, Collection, Operation, Profile, Value};
use gaggle_client::v2::{Preferences, ProfileExtras};
use gaggle_client::{ClientError, ErrorCode};

/// The report's notes about a part of the profile, whose name is the example.
pub(super) const IMPORTED: &str = "a part of the profile was imported";
pub(super) const KEPT: &str = "a part of the profile is already set here, and was not replaced";
pub(super) const LEFT_OUT: &str = "a part of the profile was left out";

/// Writes everything but the choices and the pictures.
pub(super) async fn import(client: &Client, me: &Profile, old: &OldProfile, report: &mut Report) -> Result<(), Error> {
    let mut writes = Vec::new();
    for (part, collection, here, text) in [
        ("display name", Collection::DisplayName, &me.display_name, old.display_name.trim()),
        ("bio", Collection::About, &me.about, old.bio.trim()),
    ] {
        match here.as_str() {
            here if text.is_empty() || here == text => {}
            "" => writes.push((part, collection, text.to_owned())),
            _ => report.note(KEPT, part),
        }
    }
    // The fields come last, because they may be too long.
    let mut preferences: Map<String, Json> = serde_json::from_str(&me.preferences).unwrap_or_default();
    let mut fields = Vec::from_iter(valid_fields(old, report).into_iter().cloned());
    let here = Preferences::of(me).fields;
    if !fields.is_empty() && !here.is_empty() {
        if here != fields {
            report.note(KEPT, "fields");
        }
        fields.clear();
    }
    let more = Preferences::split_off_fields(&mut fields);
    let fields = (!fields.is_empty()).then(|| ("fields", json!(fields)));
    for (key, value) in old.opt_outs.iter().map(|key| (*key, json!(false))).chain(fields) {
        match preferences.get(key) {
            Some(here) if *here == value => {}
            Some(_) | None => {
                preferences.insert(key.to_owned(), value);
                writes.push((key, Collection::Preferences, json!(preferences).to_string()));
            }
        }
    }
    for (part, collection, text) in writes {
        let Ok(text) = PostText::stored(text) else {
            report.note(&format!("{LEFT_OUT}: it is too long"), part);
            continue;
        };
        match client.write(Operation::set_own(collection, Value::Text(text))).await {
            Ok(_) => report.note(IMPORTED, part),
            Err(ClientError::Refused(error)) if error.code == ErrorCode::BadRequest => {
                report.note(&format!("{LEFT_OUT}: {}", error.message), part);
            }
            Err(error) => return Err(error.into()),
        }
    }
    if !more.is_empty() {
        let extras = ProfileExtras { fields: more, ..me.extras.as_deref().cloned().unwrap_or_default() };
        client.write(Operation::set_own(Collection::ProfileExtras, Value::of(&extras))).await?;
        report.note(IMPORTED, "further fields");
    }
    Ok(())
}

/// The fields that a profile form accepts. Apps send all fields back, so any other would make every later save fail.
fn valid_fields<'a>(old: &'a OldProfile, report: &mut Report) -> Vec<&'a (String, String)> {
    let mut valid = Vec::new();
    for field @ (name, value) in &old.fields {
        let fits = graphemes(name).max(graphemes(value)) <= limits::FIELD_CHARS_MAX;
        if fits && !name.trim().is_empty() && valid.len() < limits::FIELDS_MAX {
            valid.push(field);
        } else {
            report.note(&format!("{LEFT_OUT}: a field has no label, is too long or is one too many"), name);
        }
    }
    valid
}
