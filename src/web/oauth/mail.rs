//! E-mail: invites, password resets and confirmations of addresses. Each is a job, which creates its link when it runs.

use std::time::Duration;

use crate::entities::account::handle;
use crate::error::{ApiError, ApiResult};
use crate::hosting::services::smtp::{Outcome, STEP_MAX, Sender};
use crate::locale::Locale;
use crate::outbound::Outbound;
use crate::retry::Retry;
use crate::server::staff::{Event, Staff};
use crate::server::state::Gateway;
use crate::token::typed_code;
use gaggle_base::id::UserId;
use gaggle_base::topology::Email;
use gaggle_client::v2::access::{EmailAddress, InviteTerms, Mail};
use gaggle_client::v2::{Action, Client, Collection, Operation, RecordKey, Value, key_of, operator_id, reads};
use gaggle_client::{AckLevel, ClientError, ErrorCode, GRANT};
use gaggle_engine::jobs::Task;

const RESET_LIFETIME: Duration = Duration::from_hours(1);

/// Validates an address that a user has typed.
pub fn read_address(typed: &str) -> ApiResult<String> {
    let address = Some(typed.trim()).filter(|text| text.len() <= 254 && text.parse::<lettre::Address>().is_ok());
    address.map(str::to_owned).ok_or_else(|| ApiError::invalid("E-mail address is invalid"))
}

/// The login code that a reset link stands for. The login form cannot submit it, and only a gateway may present it, so
/// the link can set a password but cannot log in. Otherwise it would bypass two-factor authentication.
pub(super) fn reset_code(code: &str) -> String {
    format!("{GRANT}reset {code}")
}

/// The task of an e-mail whose link leads to the site's URL, or else to `base`.
fn task(gateway: &Gateway, base: &str, mail: Mail) -> ApiResult<Task> {
    gateway.settings.email.as_ref().ok_or_else(|| ApiError::unsupported("e-mail"))?;
    Ok(Task::Mail(gateway.topology.web.url.as_deref().unwrap_or(base).to_owned(), mail))
}

/// Queues an e-mail.
pub(crate) async fn enqueue(gateway: &Gateway, base: &str, mail: Mail) -> ApiResult<()> {
    Ok(gateway.client().enqueue(task(gateway, base, mail)?).await?)
}

/// Queues an invite. Its entry in the audit log has the job's request id, so the job can find out who sent it.
pub async fn enqueue_invite(staff: &Staff, address: String, days: u64) -> ApiResult<()> {
    let caller = &staff.caller;
    let operator = staff.operator();
    let task = task(&caller.gateway, &caller.base, Mail::Invite(address, days, operator.time()))?;
    let event = Event { by: Some(staff.user), ..Event::new("create_invite").detail("by e-mail") };
    caller.client.perform_as(task.request_id(), Action::Moderate(vec![event], Vec::new()), None).await?;
    Ok(operator.enqueue(task).await?)
}

/// The user who has queued an invite. A job of an earlier release has none.
async fn inviter(operator: &Client, task: &Task) -> Result<Option<UserId>, ClientError> {
    let key = RecordKey::Id(key_of(task.request_id().as_str()));
    let queued = operator.account_record(operator_id(), Collection::AuditLog, key).await?.get::<Event>();
    Ok(queued.and_then(|event| event.by))
}

/// Stores an invite on behalf of that user. Returns `false` if the user may no longer invite.
async fn store_invite(operator: &Client, by: Option<UserId>, ops: Vec<Operation>) -> Result<bool, ClientError> {
    let client = by.map_or_else(|| operator.clone(), |user| operator.as_account(user));
    match client.moderate(vec![Event { by, ..Event::new("send_invite") }], ops).await {
        Err(ClientError::Refused(error)) if matches!(error.code, ErrorCode::NotAuthor | ErrorCode::Suspended) => {
            Ok(false)
        }
        stored => stored,
    }
}

/// Stores the address of the account that `client` acts for, in one transaction with `ops`, and asks its owner to confirm it.
/// A confirmed address counts until then, because the new one may have a typo.
pub async fn set_address(
    gateway: &Gateway,
    base: &str,
    client: &Client,
    address: String,
    mut ops: Vec<Operation>,
) -> ApiResult<()> {
    let value = Value::of(&EmailAddress { address, confirmation: Some(typed_code()?) });
    let has_confirmed = client.read(reads::auth::security()).await?.email.is_some_and(|old| old.confirmation.is_none());
    ops.push(Operation::set_own(
        if has_confirmed { Collection::NewEmailAddress } else { Collection::EmailAddress },
        value,
    ));
    client.write_all(ops).await?;
    let profile = client.profile(None).await?;
    enqueue(gateway, base, Mail::Confirmation(profile.user, profile.name, client.time())).await
}

fn new_code() -> Result<String, Retry> {
    typed_code().map_err(|error| Retry::of(error.message()))
}

fn invitation(site: &str, days: u64, link: &str) -> String {
    match days {
        1 => format!("You are invited to {site}. Create your account within a day:\n\n{link}\n"),
        _ => format!("You are invited to {site}. Create your account within {days} days:\n\n{link}\n"),
    }
}

/// Runs the job of an e-mail.
pub async fn send(gateway: &Gateway, task: &Task, base: &str, mail: &Mail) -> Result<(), Retry> {
    let config = gateway.settings.email.as_ref().ok_or_else(|| Retry::of("this host has no [email] table"))?;
    let client = gateway.client();
    let info = gateway.info().await;
    let site = gateway.site_name(&info);
    let sender = Sender { config, outbound: &gateway.outbound, id: task.key(), base };
    // An invite is in the language of its sender.
    let account = match mail {
        Mail::Invite(..) => inviter(&client, task).await?,
        Mail::Reset(user, _) | Mail::Confirmation(user, ..) => Some(*user),
    };
    let locale = Locale::of_account(&client, account.unwrap_or_default()).await?;
    match mail {
        Mail::Invite(to, days, _) => {
            let code = new_code()?;
            let until = client.time_in(Duration::from_hours(24 * days));
            let terms = Operation::invite_terms(&code, &InviteTerms { max_uses: 1, note: to.clone() });
            if !store_invite(&client, account, vec![terms, Operation::invite(&code, until).map_err(Retry::of)?]).await?
            {
                return Ok(());
            }
            let body = invitation(site, *days, &format!("{base}/signup?invite={code}"));
            let sent = sender
                .send(gateway, to, &locale.translate(&format!("You are invited to {site}")), locale.letter(&body))
                .await;
            if !matches!(sent, Ok(Outcome::Sent)) {
                client.write(Operation::end_invite(None, &code)).await?;
            }
            sent.map(drop)
        }
        Mail::Reset(user, _) => {
            let Some(mailbox) = client.read(reads::auth::mailboxes(format!("~{user}"))).await?.pop() else {
                return Ok(());
            };
            let code = new_code()?;
            let name = handle(&mailbox.name);
            let op = Operation::invite_back(*user, &reset_code(&code), client.time_in(RESET_LIFETIME));
            client.write(op.map_err(Retry::of)?).ack(AckLevel::All).await?;
            // A change of address invalidates the link only if it follows that write, so check for an earlier one.
            if client.read(reads::auth::mailboxes(format!("~{user}"))).await?.last() != Some(&mailbox) {
                return Ok(());
            }
            let body = format!(
                "Choose a new password for @{name} within an hour:\n\n{base}/reset?username={name}&code={code}\n\n\
                 If you did not ask for this, ignore it. Your password stays as it is.\n"
            );
            sender
                .send(
                    gateway,
                    &mailbox.address,
                    &locale.translate(&format!("Reset your password at {site}")),
                    locale.letter(&body),
                )
                .await
                .map(drop)
        }
        Mail::Confirmation(user, name, _) => {
            let stored = client.account_record(*user, Collection::EmailAddress, RecordKey::Own).await?;
            let first = stored.get::<EmailAddress>().filter(|first| first.confirmation.is_some());
            let unconfirmed = first.or(client.read(reads::sign_up_guards::new_address(*user)).await?);
            let Some(EmailAddress { address, confirmation: Some(code) }) = unconfirmed else { return Ok(()) };
            let body = format!(
                "Confirm that this is the e-mail address of @{}:\n\n{base}/settings?confirm={code}\n\n\
                 If this is not your account, ignore this message.\n",
                handle(name)
            );
            sender
                .send(
                    gateway,
                    &address,
                    &locale.translate(&format!("Confirm your address at {site}")),
                    locale.letter(&body),
                )
                .await
                .map(drop)
        }
    }
}

/// Sends a test message at once, without a job, so that the admin sees why it fails.
pub async fn send_test(config: &Email, outbound: &Outbound, base: &str, to: &str) -> ApiResult<()> {
    let sender = Sender { config, outbound, id: key_of(typed_code()?), base };
    let sent = sender.send_or_fail(to, "Test e-mail", format!("This is a test: {base} can send e-mail.\n"));
    let reason = match tokio::time::timeout(STEP_MAX, sent).await {
        Ok(Ok(())) => return Ok(()),
        Ok(Err(retry)) => retry.error,
        Err(_) => "the SMTP server does not respond".to_owned(),
    };
    Err(ApiError::unprocessable(format!("The e-mail was not sent: {reason}")))
}
