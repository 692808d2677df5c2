//! Imports and exports of an account.

use serde_json::Value;

use crate::processes::App;

/// Imports a file through the API, and returns the last report.
pub fn import(app: &App, query: &str, file: &[u8]) -> Value {
    let request = app.agent.post(format!("http://{}/api/gaggle/import?{query}", app.gateways[0]));
    let mut response = request.header("authorization", format!("Bearer {}", app.token)).send(file).unwrap();
    serde_json::from_str(response.body_mut().read_to_string().unwrap().lines().last().unwrap()).unwrap()
}

pub fn download(app: &App, file: &str) -> Vec<u8> {
    let request = app.agent.get(format!("http://{}/api/gaggle/export/{file}", app.gateways[0]));
    let mut response = request.header("authorization", format!("Bearer {}", app.token)).call().unwrap();
    assert_eq!(response.status(), 200, "{file}");
    response.body_mut().read_to_vec().unwrap()
}

#[track_caller]
pub fn check_counts(report: &Value, expected: [u64; 3]) {
    assert!(report["error"].is_null(), "{report}");
    assert_eq!(["imported", "existing", "skipped"].map(|key| report[key].as_u64().unwrap()), expected, "{report}");
}
