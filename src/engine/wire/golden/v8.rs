//! The messages that wire version 8 adds. `tests/formats/wire-8.txt` holds their bytes.

use super::{check, sample};
use crate::wire::heartbeat::Pulse;

#[test]
fn every_version_8_message_has_its_golden_bytes() {
    check("wire-8.txt", vec![sample("Pulse", Pulse { is_quiet: true, ..Pulse::from_parts(300) })]);
}
