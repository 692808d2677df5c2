//! Which own writes are repeated when they are missing.

use super::*;

/// As after a restore, which is meant to undo them all.
#[test]
fn a_write_is_not_repeated_once_a_later_one_has_shown_that_it_has_copies() {
    for (later, seq, held, repeated) in [("h3", 8, 8, 0), ("h3", 6, 7, 1), ("h4", 1, 7, 0), ("h4", 1, 6, 1)] {
        let mut rig = Rig::served(|config| config.via = Some(host("h3")));
        rig.call(1, post_body("a"));
        rig.call(2, post_body("b"));
        rig.respond(2, 1, token("h3", 7), Ok(written("h3", 7, 1)));
        rig.respond(2, 2, token("h3", held), Ok(written(later, seq, 2)));
        let lost = rig.session.seen.doubtful_in(&[(entry("h3", 1), entry("h3", 9))]);
        assert_eq!(lost.len(), repeated, "after {later} {seq}");
    }
}
