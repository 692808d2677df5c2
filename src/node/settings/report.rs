//! What `gaggle status` shows about settings.

use std::time::Duration;

use gaggle_base::id::HostId;
use gaggle_base::topology::Settings;
use gaggle_base::topology::shared::Layers;
use gaggle_engine::wire::health::{Alarm, ProcessReport};
use gaggle_net::LocalStatus;

/// The gauge with the highest stamp of the settings that a process runs with.
pub const REVISION_GAUGE: &str = "settings_revision";
/// The gauge with one bit for each service that a gateway is configured for.
const SERVICES_GAUGE: &str = "settings_services";
/// The pause between two comparisons of the gateways.
const COMPARE_INTERVAL: Duration = Duration::from_secs(2);

/// Reports that this process runs with these layers.
pub(crate) fn applied(layers: &Layers, host: HostId) {
    let status = LocalStatus::get();
    if layers.copy.revision() > 0 {
        status.set_gauge(REVISION_GAUGE, layers.copy.revision());
    }
    let rejected = layers.resolve("").map(|resolved| resolved.rejected).unwrap_or_default();
    let alarms = rejected.iter().map(|(table, error)| {
        let problem = format!("{host} ignores the cluster's settings of [{table}] ({})", error.reason());
        Alarm::new("settings_rejected", problem, "correct them with `gaggle config set` or `gaggle config unset`")
    });
    status.set_alarms("rejected settings", alarms.collect());
}

/// Raises an alarm while another gateway lacks a service that this one has. Hand-written files can cause that. Values
/// are not compared, because each machine may have a relay or an endpoint of its own.
pub(crate) async fn compare_gateways(settings: Settings) {
    let services = [
        (1, "email.smtp", settings.email.is_some()),
        (2, "media.s3", settings.bucket.is_some()),
        (4, "alerts.webhook", settings.alerts.webhook.is_some()),
        (8, "alerts.ping", settings.alerts.ping.is_some()),
    ];
    let own: Vec<(u64, &str)> =
        services.iter().filter(|(.., is_set)| *is_set).map(|(bit, key, _)| (*bit, *key)).collect();
    let status = LocalStatus::get();
    let mut suspected = Vec::new();
    status.set_gauge(SERVICES_GAUGE, own.iter().map(|(bit, _)| bit).sum());
    status.set_alarms("differing settings", Vec::new());
    if own.is_empty() {
        return;
    }
    loop {
        tokio::time::sleep(COMPARE_INTERVAL).await;
        let reports = status.cluster().await.map(|health| health.processes).unwrap_or_default();
        let found: Vec<Alarm> = own.iter().filter_map(|(bit, key)| lacking(&reports, *bit, key)).collect();
        // A change reaches the gateways a moment apart.
        suspected.retain(|alarm| found.contains(alarm));
        status.set_alarms("differing settings", std::mem::replace(&mut suspected, found));
    }
}

fn lacking(reports: &[ProcessReport], bit: u64, key: &str) -> Option<Alarm> {
    let lacks = |report: &&ProcessReport| {
        report.gauges.iter().any(|gauge| gauge.name == SERVICES_GAUGE && gauge.value & bit == 0)
    };
    let gateways: Vec<String> = reports.iter().filter(lacks).map(|report| report.process.to_string()).collect();
    let problem = format!("{key} is set on some gateways, but not on {}", gateways.join(", "));
    (!gateways.is_empty()).then(|| Alarm::new("settings_differ", problem, "set it for all with `gaggle config set`"))
}
