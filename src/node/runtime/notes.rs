//! Keeps the notes beside a store that guard against deletion: its [suspicion](crate::files::suspicion) and its steady clock.

use std::sync::Arc;
use std::time::Duration;
use std::{fs, io};

use super::place::HostPlace;
use super::system::clock::sleep_until_beat;
use crate::files::disk;
use crate::store::DataFolder;
use gaggle_base::time::{Wall, micros};
use gaggle_net::LocalStatus;
use gaggle_net::tasks::spawn_blocking;

/// The note with the time of the steady clock.
const MEASURED: &str = "measured-time";
/// How far that note may fall behind. After a restart, things expire later by as much.
const MEASURED_PRECISION: Duration = Duration::from_secs(60);
/// The pause between two reads of the notes.
const INTERVAL: Duration = Duration::from_secs(2);

/// The time of a host's steady clock, as its processes last saved it. Blocks.
pub fn measured_time(place: &HostPlace) -> Option<Wall> {
    fs::read_to_string(DataFolder(place.folder()).note(MEASURED)).ok()?.parse().ok().map(Wall)
}

/// Reports the findings and saves the steady clock, until it is dropped. Every process does, so that a failover
/// interrupts neither.
pub(super) async fn keep(place: Arc<HostPlace>) {
    let status = LocalStatus::get();
    let mut has_failed = false;
    loop {
        let place = place.clone();
        let health = status.cluster().await;
        let round = spawn_blocking(move || {
            place.suspicion().report(status);
            health.map_or(Ok(()), |health| save_time(&place, health.steady.measured))
        });
        let failure = round.await.ok().and_then(Result::err);
        if let Some(error) = failure.as_ref().filter(|_| !has_failed) {
            tracing::warn!(%error, "cannot save the steady clock, so things will expire later after a restart");
        }
        has_failed = failure.is_some();
        sleep_until_beat(INTERVAL).await;
    }
}

/// A sibling that has started later may be behind, so an earlier time replaces only one in the future.
fn save_time(place: &HostPlace, time: Wall) -> io::Result<()> {
    let is_far_after = |one: Wall, other: Wall| one.0.saturating_sub(other.0) >= micros(MEASURED_PRECISION);
    if measured_time(place).is_none_or(|saved| is_far_after(time, saved) || is_far_after(saved, disk::now().max(time)))
    {
        DataFolder(place.folder()).write_note(MEASURED, time.0.to_string().as_bytes())?;
    }
    Ok(())
}
