//! E-mail: invites, password resets and confirmations of addresses. Each is a job, which creates its link when it runs.

use std::time::Duration;

use crate::entities::account::handle;
use crate::error::{ApiError, ApiResult};
use crate::failures;
use crate::hosting::services::smtp::{Outcome, STEP_MAX, Sender};
use crate::hosting::services::{Service, Watched};
use crate::locale::Locale;
use crate::retry::Retry;
use crate::server::staff::{Event, Staff};
use crate::server::state::Gateway;
use crate::token::typed_code;
use gaggle_base::id::UserId;
use gaggle_base::time::{Hlc, Wall, micros};
use gaggle_base::topology::Email;
use gaggle_client::v2::access::{EmailAddress, InviteTerms, Mail};
use gaggle_client::v2::admin_model::{AccountView, ISSUE_INVITE};
use gaggle_client::v2::site_notice::Subject;
use gaggle_client::v2::{Action, Client, Collection, Operation, RecordKey, Stored, Value, key_of, operator_id, reads};
use gaggle_client::{AckLevel, ClientError, ErrorCode, GRANT};
use gaggle_engine::jobs::{Job, RUN_MAX, Task};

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
    let event = Event { by: Some(staff.user), ..Event::new("queue_invite") };
    caller.client.perform_as(task.request_id(), Action::Moderate(vec![event], Vec::new()), None).await?;
    Ok(operator.enqueue(task).await?)
}

/// The e-mail that tells the user of a new account how to get in. It has no secret, so it can wait in a job.
pub fn welcome(user: UserId, name: &str, base: &str, now: Wall) -> Task {
    let body = format!(
        "An account with the name @{name} has been created for you. Choose its password here:\n\n{base}/forgot\n"
    );
    Task::letter(user, Hlc::at(now), "Your new account", &body)
}

/// The user who has queued an invite. A job of an earlier release has none.
async fn inviter(operator: &Client, task: &Task) -> Result<Option<UserId>, ClientError> {
    let key = RecordKey::Id(key_of(task.request_id().as_str()));
    let queued = operator.account_record(operator_id(), Collection::AuditLog, key).await?.get::<Event>();
    Ok(queued.and_then(|event| event.by))
}

/// Writes on behalf of that user, with an event. Returns `false` if the user may no longer invite.
async fn write_as_inviter(
    operator: &Client,
    by: Option<UserId>,
    action: &str,
    ops: Vec<Operation>,
) -> Result<bool, ClientError> {
    let client = by.map_or_else(|| operator.clone(), |user| operator.as_account(user));
    match client.moderate(vec![Event { by, ..Event::new(action) }], ops).await {
        Err(ClientError::Refused(error)) if matches!(error.code, ErrorCode::NotAuthor | ErrorCode::Suspended) => {
            Ok(false)
        }
        stored => stored,
    }
}

/// An account, unless it is deleted.
pub(crate) async fn account(operator: &Client, user: UserId) -> Result<Option<AccountView>, ClientError> {
    match operator.read(reads::admin::account(format!("~{user}"))).await {
        Err(ClientError::Refused(error)) if error.code == ErrorCode::UnknownUser => Ok(None),
        found => found.map(Some),
    }
}

/// The key of the notice that an address of an account could not be confirmed.
fn unconfirmed_key(user: UserId, address: &str) -> UserId {
    key_of(format!("unconfirmed {user} {address}"))
}

/// Whether the last e-mail that was to confirm an address was not sent.
pub async fn is_unsent(operator: &Client, user: UserId, address: &str) -> Result<bool, ClientError> {
    failures::is_notified(operator, unconfirmed_key(user, address)).await
}

/// The address that an account is to confirm, and its code.
async fn unconfirmed(operator: &Client, user: UserId) -> Result<Option<(String, String)>, ClientError> {
    let stored = operator.account_record(user, Collection::EmailAddress, RecordKey::Own).await?;
    let first = stored.get::<EmailAddress>().filter(|first| first.confirmation.is_some());
    let found = first.or(operator.read(reads::sign_up_guards::new_address(user)).await?);
    Ok(found.and_then(|found| Some((found.address, found.confirmation?))))
}

/// Tells whoever has asked for an e-mail that it will not be sent. Anybody can ask for a reset, so nobody is told of that.
pub(crate) async fn give_up(operator: &Client, task: &Task, mail: &Mail) -> Result<(), ClientError> {
    let (user, key, invitee) = match mail {
        Mail::Invite(to, ..) => (inviter(operator, task).await?, task.key(), Some(to.clone())),
        Mail::Confirmation(user, ..) => {
            let Some((address, _)) = unconfirmed(operator, *user).await? else { return Ok(()) };
            (Some(*user), unconfirmed_key(*user, &address), None)
        }
        Mail::Reset(..) => return Ok(()),
    };
    let Some(user) = user else { return Ok(()) };
    failures::notify(operator, user, key, Subject::Unsent { invitee }).await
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
    let value = Value::of(&EmailAddress { address: address.clone(), confirmation: Some(typed_code()?) });
    let has_confirmed = client.read(reads::auth::security()).await?.email.is_some_and(|old| old.confirmation.is_none());
    ops.push(Operation::set_own(
        if has_confirmed { Collection::NewEmailAddress } else { Collection::EmailAddress },
        value,
    ));
    client.write_all(ops).await?;
    let profile = client.profile(None).await?;
    failures::withdraw(&gateway.client(), unconfirmed_key(profile.user, &address)).await?;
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
    // An invite is in the language of its sender.
    let account = match mail {
        Mail::Invite(..) => inviter(&client, task).await?,
        Mail::Reset(user, _) | Mail::Confirmation(user, ..) => Some(*user),
    };
    let writer = Writer {
        gateway,
        sender: Sender { config, outbound: &gateway.outbound, id: task.key(), base },
        site: gateway.site_name(&info),
        locale: Locale::of_account(&client, account.unwrap_or_default()).await?,
    };

    let outcome = match mail {
        Mail::Invite(to, days, _) => writer.invite(account, to, *days).await?,
        Mail::Reset(user, _) => writer.reset(*user).await?,
        Mail::Confirmation(user, name, _) => writer.confirmation(*user, name).await?,
    };
    if matches!(outcome, Some(Outcome::Rejected)) {
        give_up(&client, task, mail).await?;
    }
    Ok(())
}

/// Writes and sends the e-mail of one job. Each kind returns `None` if it is no longer wanted.
struct Writer<'a> {
    gateway: &'a Gateway,
    sender: Sender<'a>,
    site: &'a str,
    locale: Locale,
}

impl Writer<'_> {
    async fn send(&self, to: &str, subject: &str, body: &str) -> Result<Option<Outcome>, Retry> {
        self.sender.send(self.gateway, to, &self.locale.translate(subject), self.locale.letter(body)).await.map(Some)
    }

    async fn invite(&self, by: Option<UserId>, to: &str, days: u64) -> Result<Option<Outcome>, Retry> {
        let Self { site, sender: Sender { base, .. }, .. } = self;
        let client = self.gateway.client();
        let code = new_code()?;
        let until = client.time_in(Duration::from_hours(24 * days));
        let terms = Operation::invite_terms(&code, &InviteTerms { max_uses: 1, note: to.to_owned() });
        let ops = vec![terms, Operation::invite(&code, until).map_err(Retry::of)?];
        if !write_as_inviter(&client, by, ISSUE_INVITE, ops).await? {
            return Ok(None);
        }

        let body = invitation(site, days, &format!("{base}/signup?invite={code}"));
        let outcome = self.send(to, &format!("You are invited to {site}"), &body).await;
        if !matches!(outcome, Ok(Some(Outcome::Sent))) {
            client.write(Operation::end_invite(None, &code)).await?;
            return outcome;
        }
        // Another attempt would send a second invite.
        if let Err(error) = write_as_inviter(&client, by, "send_invite", Vec::new()).await {
            tracing::warn!(%error, "cannot log that an invite was sent");
        }
        outcome
    }

    async fn reset(&self, user: UserId) -> Result<Option<Outcome>, Retry> {
        let Self { site, sender: Sender { base, .. }, .. } = self;
        let client = self.gateway.client();
        let Some(mailbox) = client.read(reads::auth::mailboxes(format!("~{user}"))).await?.pop() else {
            return Ok(None);
        };
        let name = handle(&mailbox.name);
        let subject = format!("Reset your password at {site}");
        if account(&client, user).await?.is_some_and(|found| found.profile.disabled.is_some()) {
            let body = format!(
                "The moderators have restricted @{name}, so its password cannot be reset by e-mail. Ask the staff of this site:\n\n\
                 {base}/about\n"
            );
            return self.send(&mailbox.address, &subject, &body).await;
        }

        let code = new_code()?;
        let op = Operation::invite_back(user, &reset_code(&code), client.time_in(RESET_LIFETIME));
        client.write(op.map_err(Retry::of)?).ack(AckLevel::All).await?;
        // A change of address invalidates the link only if it follows that write, so check for an earlier one.
        if client.read(reads::auth::mailboxes(format!("~{user}"))).await?.last() != Some(&mailbox) {
            return Ok(None);
        }
        let body = format!(
            "Choose a new password for @{name} within an hour:\n\n{base}/reset?username={name}&code={code}\n\n\
             If you did not ask for this, ignore it. Your password stays as it is.\n"
        );
        self.send(&mailbox.address, &subject, &body).await
    }

    async fn confirmation(&self, user: UserId, name: &str) -> Result<Option<Outcome>, Retry> {
        let Self { site, sender: Sender { base, .. }, .. } = self;
        let Some((address, code)) = unconfirmed(&self.gateway.client(), user).await? else { return Ok(None) };
        let body = format!(
            "Confirm that this is the e-mail address of @{}:\n\n{base}/settings?confirm={code}\n\n\
             If this is not your account, ignore this message.\n",
            handle(name)
        );
        self.send(&address, &format!("Confirm your address at {site}"), &body).await
    }
}

/// Sends a test message at once, without a job, so that the admin sees why it fails. A success ends the alarm about e-mail,
/// and the pauses of the messages that have failed.
pub async fn send_test(gateway: &Gateway, config: &Email, base: &str, to: &str) -> ApiResult<()> {
    let sender = Sender { config, outbound: &gateway.outbound, id: key_of(typed_code()?), base };
    let sent = sender.send_or_fail(to, "Test e-mail", format!("This is a test: {base} can send e-mail.\n"));
    let reason = match tokio::time::timeout(STEP_MAX, sent).await {
        Ok(Ok(())) => {
            Watched::new(gateway, Service::Mail).has_worked(key_of(to));
            return Ok(retry_now(&gateway.client()).await?);
        }
        Ok(Err(retry)) => retry.error,
        Err(_) => "the SMTP server does not respond".to_owned(),
    };
    Err(ApiError::unprocessable(format!("The e-mail was not sent: {reason}")))
}

/// Makes the e-mails due whose last attempt has failed. A recent one may still be running, and gets the time for that.
async fn retry_now(operator: &Client) -> Result<(), ClientError> {
    for Stored { key, written, value: job } in operator.records::<Job>().await? {
        let due = Wall(written.wall().0 + micros(RUN_MAX)).max(operator.cluster_time());
        if matches!(job.task, Task::Mail(..) | Task::Letter(..)) && job.attempts > 0 && due < job.due {
            operator.write(Operation::set(Collection::Job, RecordKey::Id(key), Value::of(&Job { due, ..job }))).await?;
        }
    }
    Ok(())
}
