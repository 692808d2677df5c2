//! `login`: registers an account or adds this machine to one. The profile is saved only after the cluster has accepted
//! the login.

use std::io::{IsTerminal, stdin};
use std::str::FromStr;

use clap::Args;

use crate::commands::account::password::{Password, read};
use crate::context::{Context, Target};
use crate::failure::{Failure, Kind};
use crate::profile::{Profile, ProfileFile};
use crate::runner::{CliCommand, interruptible, on_one_thread};
use crate::session::{Account, Credentials, Session};
use gaggle_base::error::{ErrorCode, Reason};
use gaggle_base::id::{InvalidName, UserId, UserName};
use gaggle_client::v2::Operation;
use gaggle_client::{Identity, read_code, stretch_password};

/// Register an account or log in to one, and make it the current profile
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  gaggle login ann\n  gaggle login ann --code abcd-efgh-ijkl\n  gaggle login ann --password\n  gaggle login ann --invite abcd-efgh-ijkl-mnop"
)]
pub(crate) struct Login {
    /// User name: 1 to 64 ASCII letters, digits, '_' or '-'
    name: ShownName,
    /// Log in to an existing account with a code from `gaggle device add`
    #[arg(long, value_name = "CODE")]
    code: Option<String>,
    /// Log in to an existing account with its password (prompts for it)
    #[arg(long, conflicts_with = "code")]
    password: bool,
    /// With --password: a two-factor code or recovery code (prompted for on a terminal)
    #[arg(long, value_name = "CODE", requires = "password")]
    otp: Option<String>,
    /// Register with an invite code or link, if the cluster requires one
    #[arg(long, value_name = "TEXT", conflicts_with_all = ["code", "password"])]
    invite: Option<String>,
}

/// A user name as it is displayed. It has a suffix, as in `ann~3f2a`, if another account registered the name first.
#[derive(Debug, Clone)]
struct ShownName {
    shown: String,
    registered: UserName,
}

impl FromStr for ShownName {
    type Err = InvalidName;

    fn from_str(shown: &str) -> Result<Self, InvalidName> {
        Ok(Self { shown: shown.to_owned(), registered: UserName::of_shown(shown)? })
    }
}

impl CliCommand for Login {
    fn run(self, context: &Context) -> Result<(), Failure> {
        if self.name.shown == "NAME" {
            return Err(Failure::usage("NAME is a placeholder").hint("replace it with your user name"));
        }
        if self.name.shown.contains('~') && self.code.is_none() && !self.password {
            let message = format!("cannot register {}: only existing accounts have a `~` suffix", self.name.shown);
            return Err(Failure::usage(message).hint("if it is your account, log in with --code or --password"));
        }
        // GAGGLE_AS may name the profile that is about to be made.
        let mut context = context.clone();
        context.options.profile.take_if(|name| name.folded() == self.name.registered.folded());
        on_one_thread(interruptible(login(&context, &self)))?;
        if self.invite.is_some() && stdin().is_terminal() && !context.output.is_json() {
            context.options.profile = context.profiles.current()?;
            context.output.aside(
                "Choose a password to log in on other devices, or press Ctrl-C and run `gaggle password` later.",
            );
            return Password {}.run(&context);
        }
        Ok(())
    }
}

impl Login {
    /// The writes that may make this key a device of an existing account, in the order to try them. Empty for a registration.
    fn device(&self, target: &Target) -> Result<Vec<Operation>, Failure> {
        let name = &*self.name.shown;
        let mut attempts = Vec::new();
        if self.password {
            for password in read("Password: ")?.spellings() {
                let proof = stretch_password(&target.cluster, &self.name.registered, &password)?;
                attempts.push(with_second_factor(Operation::add_device_by_password(name, proof), self.otp.as_deref())?);
            }
        }
        if let Some(code) = &self.code {
            attempts.push(Operation::add_device(name, read_code(code)?));
        }
        Ok(attempts)
    }
}

fn with_second_factor(login: Operation, typed: Option<&str>) -> Result<Operation, Failure> {
    login.with_second_factor(typed.unwrap_or_default()).map_err(|error| Failure::usage(error.to_string()))
}

fn lacks_second_factor(logged_in: &Result<Account, Failure>) -> bool {
    matches!(logged_in, Err(Failure { reason: Some(reason), .. }) if reason.is_second_factor())
}

async fn login(context: &Context, arguments: &Login) -> Result<(), Failure> {
    let name = &arguments.name.registered;
    let profile_name = &context.profile_name(name)?;
    let existing = match context.profiles.find(profile_name) {
        // A damaged `profile.toml` is recreated. Only the key cannot be replaced.
        Err(failure) if failure.kind == Kind::Usage => {
            context.output.notice("profile-broken", &format!("{}; recreating the file", failure.message));
            None
        }
        found => found?,
    };
    let target = match &existing {
        Some(profile) => context.target_of_profile(profile)?,
        None => Context::target_of_file(context.topology()?)?,
    };
    let mut profile = match &existing {
        Some(profile) => profile.clone(),
        None => context.profiles.begin(profile_name, describe(&target, name))?,
    };
    let device = arguments.device(&target)?;
    // Check only now, because another login may have created the key while this one prompted for a password.
    let key_existed = profile.key_path().exists();
    let (mut session, mut logged_in) = log_in(context, &target, &profile, arguments, &device).await?;
    let is_revoked = logged_in.as_ref().is_err_and(|failure| failure.kind == Kind::Refused(ErrorCode::NotRegistered));
    if !device.is_empty() && is_revoked {
        // A revoked key cannot be added again, so retry with a new one.
        session.close().await;
        profile.discard_key()?;
        (session, logged_in) = log_in(context, &target, &profile, arguments, &device).await?;
    }
    let account = match logged_in {
        Ok(account) => account,
        Err(failure) => {
            // Discard a new key if the name is taken or the credentials are wrong. Keep it after any other failure,
            // because the name may already be registered to it, and no other key would then be accepted.
            let is_taken = matches!(
                failure.kind,
                Kind::Refused(ErrorCode::NameTaken | ErrorCode::WrongCode | ErrorCode::UnknownUser)
            );
            match &existing {
                _ if !is_taken || key_existed => {}
                None => profile.discard()?,
                Some(_) => profile.discard_key()?,
            }
            let hint = "log in with --password, or with --code and a code from `gaggle device add` on another device";
            return Err(if is_revoked { failure.hint(hint) } else { failure });
        }
    };
    if target.file.is_none() && profile.file.topology.is_some() {
        let message = "this profile's topology file is missing or invalid: specify another with `gaggle login NAME --topology FILE`";
        context.output.notice("topology-gone", message);
    }
    profile.file = describe(&target, existing.as_ref().map_or(name, |existing| &existing.file.name));
    profile.file.director = session.client().director();
    profile.save()?;
    context.profiles.set_current(profile_name)?;
    account.print(context.output, "logged in as")?;
    if profile_name != name {
        context
            .output
            .notice("profile", &format!("this profile is named {profile_name}; select it with --as {profile_name}"));
    }
    context.tell_if_overruled(Some(profile_name));
    if !key_existed || is_revoked {
        name_device(&session, UserId::of(&Context::identity(&profile)?.public_key())).await;
    }
    session.close().await;
    Ok(())
}

/// Names a new device after this machine, so that users can recognise it. A failure does not affect the login.
async fn name_device(session: &Session, key: UserId) {
    let machine = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
    if let Ok(name) = format!("gaggle on {}", machine.trim()).parse() {
        let _ = session.write_anew(Operation::name_device(key, name), None).await;
    }
}

/// The code in a link such as `https://example.org/signup?invite=CODE`. Any other text is a code itself.
fn invite_code(text: &str) -> &str {
    let query = text.split_once('?').map_or("", |(_, query)| query);
    query.split(['&', '#']).find_map(|pair| pair.strip_prefix("invite=")).unwrap_or(text)
}

async fn log_in(
    context: &Context,
    target: &Target,
    profile: &Profile,
    Login { name, invite, otp, .. }: &Login,
    device: &[Operation],
) -> Result<(Session, Result<Account, Failure>), Failure> {
    let identity = Identity::load_or_make(&profile.key_path())?;
    let session = Session::open(context, target, Credentials::Profile(identity, profile.clone())).await?;
    session.print_notices();
    let mut logged_in = match device.first() {
        Some(op) => session.login_as_device(&name.shown, op.clone()).await,
        None => session.login(&name.registered, invite.as_deref().map(invite_code)).await,
    };
    let mut tried = device.first();
    for op in device.iter().skip(1) {
        let is_wrong = logged_in.as_ref().is_err_and(|failure| {
            failure.kind == Kind::Refused(ErrorCode::WrongCode) && failure.reason != Some(Reason::SingleSignOnOnly)
        });
        if is_wrong && !lacks_second_factor(&logged_in) {
            (logged_in, tried) = (session.login_as_device(&name.shown, op.clone()).await, Some(op));
        }
    }
    if let Some(op) = tried.filter(|_| otp.is_none() && lacks_second_factor(&logged_in)) {
        if !stdin().is_terminal() {
            // The hint of a rejection is printed only in JSON.
            let hint = "add --otp CODE";
            let explain =
                |failure: Failure| Failure::new(failure.kind, format!("{}; {hint}", failure.message)).hint(hint);
            return Ok((session, logged_in.map_err(explain)));
        }
        let code = read("Two-factor code: ")?.text()?;
        logged_in = session.login_as_device(&name.shown, with_second_factor(op.clone(), Some(&code))?).await;
    }
    Ok((session, logged_in))
}

fn describe(target: &Target, name: &UserName) -> ProfileFile {
    let topology = target.file.as_ref().map(|file| std::fs::canonicalize(&file.path).unwrap_or(file.path.clone()));
    ProfileFile {
        name: name.clone(),
        cluster: target.cluster.clone(),
        topology,
        director: None,
        processes: target.processes.clone(),
    }
}
