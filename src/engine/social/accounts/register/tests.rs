//! The names that cannot be registered.

use crate::service::testing::host::Host;
use gaggle_base::error::ErrorCode;
use gaggle_base::topology::Registration;

#[test]
fn reserved_names_are_rejected() {
    let mut host = Host::new("a", 1_000).with_rule(Registration::Open);
    for name in ["admin", "Support", "lenss"] {
        let refusal = host.login(1, name, None).unwrap_err();
        assert_eq!(refusal.code, ErrorCode::NameTaken);
        assert!(refusal.message.contains("is reserved"), "{refusal}");
    }
    assert!(host.login(1, "--json", None).unwrap_err().message.contains("option"));
}
