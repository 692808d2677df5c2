//! Restores the spelling of an export line that an editor or another program has changed.

use serde_json::Value;

/// The keys whose values are keywords.
const KEYWORDS: [&str; 3] = ["kind", "setting", "visibility"];
/// The keys whose values may be a user's text.
const TEXTS: [&str; 3] = ["text", "warning", "value"];

/// The line with its keys and keywords in lowercase, its version as an integer, and plain line ends and spaces in its texts.
/// `None` if it is not a JSON object.
pub(crate) fn respelled(line: &str) -> Option<String> {
    let object = serde_json::from_str(line.trim()).ok().filter(Value::is_object)?;
    Some(respell("", object).to_string())
}

fn respell(key: &str, value: Value) -> Value {
    match value {
        Value::Object(fields) => {
            let fields = fields.into_iter().map(|(key, value)| (key.trim().to_ascii_lowercase(), value));
            Value::Object(fields.map(|(key, value)| (key.clone(), respell(&key, value))).collect())
        }
        Value::String(_) | Value::Number(_) if key == "v" => {
            let digits = value.as_str().map_or_else(|| value.to_string(), |text| text.trim().to_owned());
            digits.strip_suffix(".0").unwrap_or(&digits).parse::<u8>().map_or(value, Value::from)
        }
        Value::String(text) if KEYWORDS.contains(&key) => text.trim().to_ascii_lowercase().into(),
        Value::String(text) if TEXTS.contains(&key) => {
            text.replace("\r\n", "\n").replace('\r', "\n").replace('\t', "    ").into()
        }
        Value::String(text) => text.trim().into(),
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::Array(_) => value,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn spelling_is_restored_and_texts_keep_theirs() {
        let clean = r#"{"v":2,"id":"Ab","kind":"post","text":" A\nB    C","visibility":"direct"}"#;
        for version in ["2.0", "\"2\""] {
            let line =
                format!(r#" {{"V":{version},"id":" Ab","Kind":" POST","text":" A\r\nB\tC","Visibility":"Direct"}}"#);
            assert_eq!(respelled(&line).as_deref(), Some(clean));
        }
        assert_eq!(respelled("[1]"), None);
    }
}
