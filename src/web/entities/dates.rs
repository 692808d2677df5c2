//! Timestamps in the formats of the API.

use std::cell::RefCell;
use std::sync::{Arc, OnceLock};

use jiff::fmt::temporal::DateTimePrinter;

use gaggle_base::time::{Hlc, Wall};
use gaggle_client::v2::Client;

const PRINTER: DateTimePrinter = DateTimePrinter::new().precision(Some(3));

/// An RFC 3339 time with milliseconds, for a date in the form of a timestamp. An entry's own timestamp may be ahead of its date.
pub fn time(hlc: Hlc) -> String {
    wall_time(hlc.wall())
}

/// [`time`] for a date that may lie beyond the range of timestamps.
pub fn wall_time(wall: Wall) -> String {
    let micros = i64::try_from(wall.0).unwrap_or_default();
    PRINTER.timestamp_to_string(&jiff::Timestamp::from_microsecond(micros).unwrap_or_default())
}

/// The client from which a gateway's threads learn the cluster's time, once it is connected.
pub(crate) type Clock = Arc<OnceLock<Client>>;

thread_local! {
    /// Each gateway has its own threads, so several can run in one process.
    static CLOCK: RefCell<Clock> = RefCell::default();
}

/// Makes the calling thread use a gateway's clock.
pub(crate) fn attach_thread(clock: &Clock) {
    CLOCK.set(Arc::clone(clock));
}

/// Sets the source of [`now`] for all threads of this gateway.
pub(crate) fn set_clock(client: Client) {
    CLOCK.with_borrow(|clock| drop(clock.set(client)));
}

/// The cluster's time, which is right even if this machine's is wrong.
pub fn now() -> Wall {
    let agreed = CLOCK.with_borrow(|clock| clock.get().map(Client::cluster_time));
    agreed.unwrap_or_else(|| Wall(u64::try_from(jiff::Timestamp::now().as_microsecond()).unwrap_or_default()))
}

/// The time at which something expires, if it does.
pub fn expiry(end: Option<Wall>) -> Option<String> {
    end.map(wall_time)
}

/// Whether something has expired.
pub(crate) fn has_passed(end: Option<Wall>) -> bool {
    end.is_some_and(|end| end <= now())
}

/// The day of a time, in UTC.
pub fn day(wall: Wall) -> String {
    wall_time(wall)[..10].to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_has_milliseconds() {
        assert_eq!(time(Hlc::at(gaggle_base::time::Wall(1_000_000))), "1970-01-01T00:00:01.000Z");
    }
}
