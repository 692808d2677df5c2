//! One row of either database, as JSON. A column that an older version lacks is read as null.

use std::borrow::Cow;

use jiff::Timestamp;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use serde_json::{Map, Value as Json};

use crate::items::{Item, OldId};
use gaggle_base::time::Wall;

/// Why a row is not taken.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// It is damaged, or Gaggle has nothing like it. The run goes on.
    Omitted(String),
    /// A column has a value whose meaning is unknown, and which may restrict an audience. The run stops before it writes.
    Unknown(String),
}

impl Fault {
    pub(crate) fn omitted<T>(reason: &str) -> Result<T, Self> {
        Err(Self::Omitted(reason.to_owned()))
    }

    fn damaged(column: &str) -> Self {
        Self::Omitted(format!("its column {column} is damaged"))
    }
}

/// What a row means.
pub(crate) type Converted = Result<Vec<Item>, Fault>;

#[derive(Debug, Clone, Default)]
pub(crate) struct Row(pub(crate) Map<String, Json>);

fn text_of(value: &Json) -> Option<String> {
    match value {
        Json::String(text) => Some(text.clone()).filter(|text| !text.is_empty()),
        Json::Number(_) | Json::Bool(_) => Some(value.to_string()),
        Json::Null | Json::Array(_) | Json::Object(_) => None,
    }
}

impl Row {
    /// The row that a JSON object is. Anything else has no columns.
    pub(crate) fn of(value: Json) -> Self {
        if let Json::Object(columns) = value { Self(columns) } else { Self::default() }
    }

    /// A text or a number, unless it is null or empty.
    pub(crate) fn text(&self, column: &str) -> Option<String> {
        text_of(self.0.get(column)?)
    }

    /// The same, or an empty text.
    pub(crate) fn string(&self, column: &str) -> String {
        self.text(column).unwrap_or_default()
    }

    /// A text that the row cannot do without.
    pub(crate) fn required(&self, column: &str) -> Result<String, Fault> {
        self.text(column).ok_or_else(|| Fault::damaged(column))
    }

    pub(crate) fn has(&self, column: &str) -> bool {
        self.text(column).is_some()
    }

    /// A boolean, unless it is null or unreadable. The caller then chooses so that nobody sees more.
    pub(crate) fn toggle(&self, column: &str) -> Option<bool> {
        match self.string(column).as_str() {
            "1" | "t" | "true" => Some(true),
            "0" | "f" | "false" => Some(false),
            _ => None,
        }
    }

    /// Whether a boolean is true.
    pub(crate) fn flag(&self, column: &str) -> bool {
        self.toggle(column) == Some(true)
    }

    pub(crate) fn number<T: std::str::FromStr>(&self, column: &str) -> Option<T> {
        self.text(column)?.parse().ok()
    }

    /// What the value of a column stands for. Null is an empty text.
    pub(crate) fn choice<T: Copy>(&self, column: &str, choices: &[(&str, T)]) -> Result<T, Fault> {
        let value = self.string(column);
        match choices.iter().find(|(known, _)| *known == value) {
            Some((_, meaning)) => Ok(*meaning),
            None if value.is_empty() => Err(Fault::damaged(column)),
            None => Err(Fault::Unknown(format!("the value {value:?} of {column}"))),
        }
    }

    /// A time, which is in UTC unless it has an offset. Go's zero time is none.
    pub(crate) fn date(&self, column: &str) -> Option<Wall> {
        let text = self.text(column)?;
        let in_utc = || TimeZone::UTC.to_timestamp(text.parse::<DateTime>().ok()?).ok();
        let time = text.parse::<Timestamp>().ok().or_else(in_utc)?;
        time.as_microsecond().try_into().ok().map(Wall)
    }

    /// When the row was created. GoToSocial stores many dates in whole seconds, and the cluster has space for only a few
    /// hundred writes at one time. So the milliseconds of such a row's id become its microseconds, which keeps the order.
    pub(crate) fn created(&self) -> Option<Wall> {
        let of_id = gaggle_web::ids::date_of_ulid(&self.string("id"));
        match self.date("created_at") {
            Some(Wall(date)) if date % 1_000_000 == 0 => Some(Wall(date + of_id.map_or(0, |id| id.0 / 1_000 % 1_000))),
            date => date,
        }
    }

    pub(crate) fn required_created(&self) -> Result<Wall, Fault> {
        self.created().ok_or_else(|| Fault::damaged("created_at"))
    }

    pub(crate) fn required_date(&self, column: &str) -> Result<Wall, Fault> {
        self.date(column).ok_or_else(|| Fault::damaged(column))
    }

    /// JSON, which may be stored as text.
    pub(crate) fn json(&self, column: &str) -> Json {
        match self.0.get(column) {
            Some(Json::String(text)) => serde_json::from_str(text).unwrap_or_default(),
            other => other.cloned().unwrap_or_default(),
        }
    }

    /// A JSON object.
    pub(crate) fn object(&self, column: &str) -> Self {
        Self::of(self.json(column))
    }

    fn array(&self, column: &str) -> Cow<'_, [Json]> {
        match self.0.get(column) {
            Some(Json::Array(all)) => all.into(),
            Some(Json::String(text)) => serde_json::from_str::<Vec<Json>>(text).unwrap_or_default().into(),
            Some(_) | None => Cow::default(),
        }
    }

    /// An array of texts or numbers. A null in it is an empty text.
    pub(crate) fn list(&self, column: &str) -> Vec<String> {
        self.array(column).iter().map(|one| text_of(one).unwrap_or_default()).collect()
    }

    /// An array of objects, or the rows of a [`Part`](super::table::Part).
    pub(crate) fn rows(&self, column: &str) -> Vec<Self> {
        self.array(column).iter().cloned().map(Self::of).collect()
    }

    /// The first of those.
    pub(crate) fn first(&self, column: &str) -> Option<Self> {
        self.array(column).first().cloned().map(Self::of)
    }

    /// One column of each of those.
    pub(crate) fn each(&self, part: &str, column: &str) -> Vec<String> {
        self.array(part).iter().filter_map(|row| text_of(row.get(column)?)).collect()
    }

    /// The ids in a column that has one or an array of them. `part.column` names that column in each row of a part.
    pub(crate) fn ids(&self, column: &str) -> Vec<OldId> {
        if let Some((part, column)) = column.split_once('.') {
            return self.rows(part).iter().flat_map(|row| row.ids(column)).collect();
        }
        let listed = self.list(column);
        if listed.is_empty() { Vec::from_iter(self.text(column)) } else { listed }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_spelling_of_a_time_is_read() {
        let date = |text: &str| Row::of(json!({"at": text})).date("at");
        for text in ["2021-01-15 06:00:00", "2021-01-15T06:00:00", "2021-01-15 07:00:00.000+01:00"] {
            assert_eq!(date(text), Some(Wall(1_610_690_400_000_000)), "{text}");
        }
        assert_eq!([date("0001-01-01 00:00:00+00:00"), date("soon")], [None; 2]);
    }

    #[test]
    fn a_missing_value_is_damage_but_another_one_is_unknown() {
        let choice = |value: Json| Row::of(json!({"kind": value})).choice("kind", &[("1", 'a')]);
        assert_eq!(choice(json!(1)), Ok('a'));
        assert_eq!(choice(Json::Null), Err(Fault::damaged("kind")));
        assert_eq!(choice(json!(2)), Err(Fault::Unknown("the value \"2\" of kind".to_owned())));
    }
}
