//! The rows that an imported line costs.

use super::*;
use crate::service::admission::AdmissionRules;
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::requests::dated::{Dated, DatedWrite};

const THEN: u64 = 1_600_000_000_000_000;

#[test]
fn an_imported_follow_or_like_visits_few_rows() {
    let mut site = Site::at("a", limits::VERSION_10);
    site.host.wall = Wall(THEN + THEN / 10);
    site.run_all((0..=100).map(|who| (who, register(who))));
    let post = site.run(100, Operation::post(text("hello")));
    site.host.rules = AdmissionRules::of_import();
    let costs = [Operation::follow(format!("~{}", user(100))), mark(Collection::Like, &post)].map(|op| {
        let Operation::Record(record) = op else { panic!("not a record") };
        let line = |who| {
            let at = Hlc::at(Wall(THEN + u64::from(who) * 2 + record.collection as u64));
            site.write(who, Operation::Dated(Dated::from_parts(at, DatedWrite::Record(record.clone())).into()))
        };
        let writes = (0..100).map(line).collect();
        let (outcomes, rows) = site.commit(writes, limits::LOG_BLOCK_ENTRIES);
        assert!(outcomes.iter().all(|(_, outcome)| matches!(outcome, WriteOutcome::Request(Ok(_)))));
        rows.cost.get() / 100
    });
    assert!(costs[0] <= 61 && costs[1] <= 49, "{costs:?}");
    site.assert_exact();
}
