//! Timestamps in the formats of the API.

use jiff::fmt::temporal::DateTimePrinter;

use crate::time::Hlc;

const PRINTER: DateTimePrinter = DateTimePrinter::new().precision(Some(3));

/// An RFC 3339 time with milliseconds.
pub(crate) fn time(hlc: Hlc) -> String {
    let micros = i64::try_from(hlc.wall().0).unwrap_or_default();
    PRINTER.timestamp_to_string(&jiff::Timestamp::from_microsecond(micros).unwrap_or_default())
}

/// The date of a timestamp, in UTC.
pub(super) fn day(hlc: Hlc) -> String {
    time(hlc)[..10].to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_has_milliseconds() {
        assert_eq!(time(Hlc::at(crate::time::Wall(1_000_000))), "1970-01-01T00:00:01.000Z");
    }
}
