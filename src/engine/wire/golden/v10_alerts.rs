//! Samples of version 10: incidents, and the jobs that send them.

use super::v10_values::value;
use super::{check, host, sample, user};
use gaggle_base::time::{Hlc, Wall};
use gaggle_protocol::model::cluster::alert::{Channel, Incident, StaffTopic, Stage};
use gaggle_protocol::model::collection::Collection;
use gaggle_protocol::model::job::Task;

#[test]
fn alerts_have_their_golden_bytes() {
    let incident = Incident {
        key: "key".into(),
        host: Some(host()),
        text: "text".into(),
        stage: Stage::Opened,
        since: Wall(7),
        updated: Wall(8),
        observer: host(),
        events: vec![Wall(6)],
    };
    let name = || "ann".parse().unwrap();
    let topics = [StaffTopic::Incident(user()), StaffTopic::Applicant(name()), StaffTopic::Account(name())];
    let samples = vec![
        sample("Collection.Incident", Collection::Incident),
        value("Incident", &incident),
        value("Incident.stages", &[Stage::Reminder, Stage::Resolved, Stage::Notice]),
        value("Task.Alert", &[Channel::Webhook, Channel::Mail(user())].map(|to| Task::Alert(user(), Hlc(400), to))),
        value("Task.PushStaff", &Task::PushStaff(user(), user(), Hlc(400), StaffTopic::Report)),
        value("StaffTopic", &topics),
    ];
    check("wire-10-alerts.txt", samples);
}
