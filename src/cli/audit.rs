//! The entries that operators' commands add to the audit log.

use crate::cli::session::Session;
use crate::client::ClientError;
use crate::client::v2::admin_model::Event;
use crate::id::RequestId;

/// Logs what a request has done. It has taken effect, so a failure here is only a notice.
pub(super) async fn log_request(session: &Session, request: &RequestId, event: Event) {
    match session.client().log_event(request, &event).await {
        Ok(_) => {}
        // A cluster before version 7 has no audit log.
        Err(ClientError::Refused(error)) if error.code.may_need_upgrade() => {}
        Err(error) => {
            session.output().notice("not-logged", &format!("this may be missing from the audit log: {error}"))
        }
    }
}

/// [`log_request`] for a command without `--id`.
pub(super) async fn log(session: &Session, event: Event) {
    log_request(session, &session.new_id(), event).await;
}
