//! Parses and formats times for users, in the machine's time zone.

use jiff::civil::{DateTime, Time};
use jiff::{Span, Timestamp, ToSpan, Zoned};

use gaggle_base::time::Wall;

/// The time now.
pub(crate) fn now() -> Wall {
    Wall(u64::try_from(Timestamp::now().as_microsecond()).unwrap_or_default())
}

/// Reads a date, a time, both, `today`, `yesterday`, or a span before now such as `2h`.
pub(crate) fn parse(text: &str, now: &Zoned) -> Option<Wall> {
    let text = text.trim();
    let days_ago = |days: i64| now.checked_sub(days.days()).ok()?.start_of_day().ok();
    let zoned = match text.to_lowercase().as_str() {
        "today" => days_ago(0),
        "yesterday" => days_ago(1),
        _ => {
            let zone = || now.time_zone().clone();
            let exact = text.parse::<Timestamp>().ok().map(|at| at.to_zoned(zone()));
            let date = || text.parse::<DateTime>().ok()?.to_zoned(zone()).ok();
            // Accept 9:30 for 09:30. Require the colon, so that 2026 is not read as 20:26.
            let whole = text.find(':').map(|colon| format!("{}{text}", if colon == 1 { "0" } else { "" }));
            // Reject a time of day with an offset, which the parser would silently ignore.
            let whole = whole.filter(|time| time.chars().all(|char| char.is_ascii_digit() || char == ':'));
            let time = || now.date().to_datetime(whole?.parse::<Time>().ok()?).to_zoned(zone()).ok();
            let span = || now.checked_sub(text.parse::<Span>().ok()?.abs()).ok();
            exact.or_else(date).or_else(time).or_else(span)
        }
    };
    u64::try_from(zoned?.timestamp().as_microsecond()).ok().map(Wall)
}

/// Like [`parse`], but a time of day that is still ahead means yesterday: at 00:10, `23:30` was 40 minutes ago.
pub(crate) fn parse_start(text: &str, now: &Zoned) -> Option<Wall> {
    let is_past = |at: &Wall| i64::try_from(at.0).is_ok_and(|at| at <= now.timestamp().as_microsecond());
    parse(text, now).filter(is_past).or_else(|| parse(text, &now.checked_sub(1.day()).ok()?))
}

/// When the output will be read, which decides how a time is formatted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reading {
    /// The output is read at once, so recent times are relative: `2 min ago`.
    Now,
    /// The output stays on the screen, where a relative time would soon be wrong.
    Later,
    /// The output stays among the lines of CHAT, whose times have no seconds.
    InChat,
}

/// Formats a time for a terminal. Except in CHAT, it is padded to 12 columns.
pub(crate) fn short(at: Wall, now: &Zoned, reading: Reading) -> String {
    let Some(at) = i64::try_from(at.0).ok().and_then(|micros| Timestamp::from_microsecond(micros).ok()) else {
        return format!("{:12}", "?");
    };
    let minutes = now.timestamp().duration_since(at).as_mins();
    let at = at.to_zoned(now.time_zone().clone());
    let text = match reading {
        Reading::Now if minutes == 0 => "just now".to_owned(),
        Reading::Now if (1..60).contains(&minutes) => format!("{minutes} min ago"),
        Reading::Now | Reading::InChat if at.date() == now.date() => at.strftime("%H:%M").to_string(),
        Reading::Later if at.date() == now.date() => at.strftime("%H:%M:%S").to_string(),
        Reading::Now | Reading::Later | Reading::InChat if at.year() == now.year() => {
            at.strftime("%b %d %H:%M").to_string()
        }
        Reading::Now | Reading::Later | Reading::InChat => at.strftime("%Y-%m-%d").to_string(),
    };
    if reading == Reading::InChat { text } else { format!("{text:12}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recent_times_are_relative_and_columns_stay_aligned() {
        let now: Zoned = "2026-12-17T10:30:00+02:00[+02:00]".parse().unwrap();
        let shown = |text: &str, reading| {
            let at: Timestamp = text.parse().unwrap();
            short(Wall(at.as_microsecond().try_into().unwrap()), &now, reading)
        };
        for (text, read_now, read_later, in_chat) in [
            ("2026-12-17T08:30:20Z", "just now", "10:30:20", "10:30"),
            ("2026-12-17T08:29:20Z", "just now", "10:29:20", "10:29"),
            ("2026-12-17T08:28:00Z", "2 min ago", "10:28:00", "10:28"),
            ("2026-12-17T07:30:00Z", "09:30", "09:30:00", "09:30"),
            ("2026-12-16T21:00:00Z", "Dec 16 23:00", "Dec 16 23:00", "Dec 16 23:00"),
            ("2025-12-16T21:00:00Z", "2025-12-16", "2025-12-16", "2025-12-16"),
        ] {
            assert_eq!(shown(text, Reading::Now), format!("{read_now:12}"));
            assert_eq!(shown(text, Reading::Later), format!("{read_later:12}"));
            assert_eq!(shown(text, Reading::InChat), in_chat);
        }
    }

    #[test]
    fn dates_times_and_spans_are_parsed() {
        let now: Zoned = "2026-12-17T10:30:00+02:00[+02:00]".parse().unwrap();
        let shown = |at: Wall| Timestamp::from_microsecond(at.0.try_into().unwrap()).unwrap().to_string();
        let utc = |text| parse(text, &now).map(shown);
        for (text, expected) in [
            ("9:30", "2026-12-17T07:30:00Z"),
            ("2h", "2026-12-17T06:30:00Z"),
            ("1h 30m", "2026-12-17T07:00:00Z"),
            ("3 days", "2026-12-14T08:30:00Z"),
            ("today", "2026-12-16T22:00:00Z"),
            ("Yesterday", "2026-12-15T22:00:00Z"),
            ("2026-12-01", "2026-11-30T22:00:00Z"),
            ("2026-12-01 08:15", "2026-12-01T06:15:00Z"),
            ("2026-12-01T08:15:00Z", "2026-12-01T08:15:00Z"),
            ("09:05", "2026-12-17T07:05:00Z"),
        ] {
            assert_eq!(utc(text).as_deref(), Some(expected), "{text}");
            assert_eq!(parse_start(text, &now), parse(text, &now), "{text}");
        }
        for (text, expected) in [("23:30", "2026-12-16T21:30:00Z"), ("2026-12-18", "2026-12-17T22:00:00Z")] {
            assert_eq!(parse_start(text, &now).map(shown).as_deref(), Some(expected), "{text}");
        }
        for text in ["tomorrow-ish", "", "AQZsZW5zczMHCQ", "2026", "09:00+00:00"] {
            assert_eq!(utc(text), None, "{text}");
        }
    }
}
