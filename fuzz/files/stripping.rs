//! The check that the targets for video and audio share.

use crate::model::MediaError;
use crate::stream::Streams;

/// Strips a file twice, and compares the results.
pub(crate) fn check(bytes: &[u8], strip: impl Fn(&mut Vec<u8>) -> Result<Streams, MediaError>) {
    let describe = |streams: Streams| (streams.displayed_size(), streams.duration_ms, streams.video, streams.audio);
    let mut once = bytes.to_vec();
    let Ok(first) = strip(&mut once).map(describe) else { return };
    assert!(once.len() <= bytes.len());
    let mut twice = once.clone();
    assert_eq!(strip(&mut twice).map(describe), Ok(first));
    assert!(once == twice, "the first pass left something to strip");
}
