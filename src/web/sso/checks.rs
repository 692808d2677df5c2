//! Asks the provider whether each member still belongs, and pauses the access of those who do not.
//!
//! A refresh token may work only once, and a provider treats its second use like that of a leaver. So one gateway checks, and
//! only on a side of a partition that no other can match.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};

use super::members;
use super::provider::{Failure, Provider, Refreshed, client_key};
use crate::hosting::readiness::leader;
use crate::hosting::services::{Service, ServiceError, Watched};
use crate::oauth::mail;
use crate::server::state::Gateway;
use crate::worker::{Step, Worker};
use gaggle_base::capability;
use gaggle_base::id::{ProcessId, UserId};
use gaggle_base::time::micros;
use gaggle_base::topology::Sso;
use gaggle_client::v2::sso::{Member, Standing};
use gaggle_client::v2::{Client, Stored};
use gaggle_client::{Alarm, Barrier, ClientError, ClusterHealth, LocalStatus};

/// The bounds of the pause between two rounds.
const PAUSE_MIN: Duration = Duration::from_millis(250);
const PAUSE_MAX: Duration = Duration::from_secs(60);
/// The members that are checked at a time.
const AT_ONCE: usize = 4;
/// How long the record of a first login waits for its account.
const NEWCOMER_WAIT: Duration = Duration::from_hours(1);
/// The accounts that an alarm names.
const NAMED_MAX: usize = 5;
const ALARMS: &str = "single sign-on";

/// The worker of a gateway. Dropping it ends its alarms.
pub(crate) struct Checks(pub(crate) ProcessId);

impl Drop for Checks {
    fn drop(&mut self) {
        LocalStatus::get().set_alarms(ALARMS, Vec::new());
    }
}

impl Worker for Checks {
    const TASK: &str = "check the members of single sign-on";

    async fn step(&mut self, gateway: &Arc<Gateway>) -> Step {
        // A practice restore would use up the tokens of the original.
        let Some(config) = gateway.settings.sso.as_ref().filter(|_| !gateway.settings.is_drill) else {
            return Ok(Duration::MAX);
        };
        let operator = gateway.client();
        let pause = (config.check_every / 8).clamp(PAUSE_MIN, PAUSE_MAX);
        let health = LocalStatus::get().cluster().await.filter(|health| leader(health) == Some(self.0));
        let alarms = match health {
            Some(health) if !is_on_larger_side(gateway, &health) => {
                let problem = "members of single sign-on are not checked while most hosts are unreachable";
                vec![Alarm::new("sso_unchecked", problem, "restore those hosts, or remove them")]
            }
            Some(_) if operator.supports(capability::SINGLE_SIGN_ON).await? => {
                Round { gateway, config, operator, pause, me: self.0 }.run().await?
            }
            Some(_) | None => Vec::new(),
        };
        LocalStatus::get().set_alarms(ALARMS, alarms);
        Ok(pause)
    }

    fn retry_pause(&self) -> Duration {
        Duration::from_secs(5)
    }
}

/// Whether this host reaches most hosts, or half of them with the first.
fn is_on_larger_side(gateway: &Gateway, health: &ClusterHealth) -> bool {
    let hosts = &gateway.topology.hosts;
    let has_first = hosts.iter().map(|host| host.id).min().is_some_and(|first| health.hosts_up.contains(&first));
    2 * health.hosts_up.len() + usize::from(has_first) > hosts.len()
}

struct Round<'a> {
    gateway: &'a Gateway,
    config: &'a Sso,
    operator: Client,
    pause: Duration,
    me: ProcessId,
}

impl Round<'_> {
    /// Checks the members that are due. Returns the alarms about those whose leaving would go unnoticed.
    async fn run(&self) -> Result<Vec<Alarm>, ClientError> {
        let mut members = self.operator.records::<Member>().await?;
        members.retain(|member| member.value.standing != Standing::Paused);
        let due = Vec::from_iter(members.iter().filter(|member| self.is_due(&member.value)).map(|member| member.key));

        let watched = Watched::new(self.gateway, Service::SingleSignOn);
        match Provider::discover(self.config).await {
            Err(error) => watched.report(Err(&error)),
            // Only a login or a check shows that a wrong secret has been corrected.
            Ok(_) if due.is_empty() && watched.watch().has_refusals() => {}
            Ok(_) if due.is_empty() => watched.report(Ok(())),
            // This host may have an older token than another one.
            Ok(provider) if self.has_all_tokens().await? => {
                let checks = stream::iter(due).map(|user| self.check(&provider, user));
                let results: Vec<_> = checks.buffer_unordered(AT_ONCE).collect().await;
                results.into_iter().collect::<Result<(), _>>()?;
            }
            Ok(_) => {}
        }
        self.alarms(&members).await
    }

    async fn has_all_tokens(&self) -> Result<bool, ClientError> {
        let reached = self.operator.wait_at(Barrier::HERE).await?;
        Ok(LocalStatus::get().is_store_confirmed().await && reached.ahead.is_empty())
    }

    /// It is due one round early, so that no member waits longer than the setting says.
    fn is_due(&self, member: &Member) -> bool {
        let age = self.operator.cluster_time().0.abs_diff(member.checked.0);
        age >= micros(self.config.check_every.saturating_sub(self.pause))
    }

    fn token<'m>(&self, member: &'m Member) -> Option<&'m str> {
        member.refresh_token.as_deref().filter(|_| member.client == client_key(self.config))
    }

    async fn check(&self, provider: &Provider<'_>, user: UserId) -> Result<(), ClientError> {
        let health = LocalStatus::get().cluster().await;
        if !health.is_some_and(|health| leader(&health) == Some(self.me) && is_on_larger_side(self.gateway, &health)) {
            return Ok(());
        }
        let operator = &self.operator;
        let Some(before) = members::stored(operator, user).await?.filter(|member| self.is_due(member)) else {
            return Ok(());
        };
        if members::is_revoked(operator, user, &before).await? {
            return members::remove(operator, user, before.identity).await;
        }
        if mail::account(operator, user).await?.is_none() {
            let has_waited = operator.cluster_time().0.saturating_sub(before.checked.0) > micros(NEWCOMER_WAIT);
            return if has_waited { members::remove(operator, user, before.identity).await } else { Ok(()) };
        }
        let Some(token) = self.token(&before) else { return Ok(()) };

        let response = provider.refresh(token, before.identity).await;
        // A login may have stored newer knowledge meanwhile.
        let Some(member) = members::stored(operator, user).await?.filter(|now| now.checked == before.checked) else {
            return Ok(());
        };
        let outcome = self.apply(user, member, response).await?;
        Watched::new(self.gateway, Service::SingleSignOn).report(outcome.as_ref().map(drop));
        Ok(())
    }

    /// Stores a response. Returns the provider's failure, if it was one.
    async fn apply(
        &self,
        user: UserId,
        mut member: Member,
        response: Result<Refreshed, Failure>,
    ) -> Result<Result<(), ServiceError>, ClientError> {
        let operator = &self.operator;
        let groups = match response {
            Err(Failure::Service(error)) => return Ok(Err(error)),
            Err(Failure::InvalidGrant) => {
                member.standing = Standing::Paused;
                None
            }
            Ok(Refreshed { refresh_token, groups }) => {
                member.refresh_token = refresh_token.or(member.refresh_token);
                let groups = match groups {
                    Ok(groups) => groups,
                    Err(error) => return operator.put_record(user, &member).await.map(|_| Err(error)),
                };
                member.standing = members::standing(self.config, groups.as_deref());
                groups
            }
        };

        member.checked = operator.cluster_time();
        if member.standing == Standing::Paused {
            members::store_logged(operator, user, &member, "pause_access").await?;
        } else {
            operator.put_record(user, &member).await?;
        }
        members::apply_role(operator, self.config, user, groups.as_deref()).await.map(Ok)
    }

    async fn alarms(&self, members: &[Stored<Member>]) -> Result<Vec<Alarm>, ClientError> {
        let without_token = self.names(members, |member| self.token(member).is_none()).await?.map(|names| {
            let problem = format!("the site has no refresh token for {names}, and so would not notice if they left");
            Alarm::new(
                "sso_unchecked",
                problem,
                "allow the scope offline_access at the provider, and let them log in again",
            )
        });
        let is_groupless = |member: &Member| member.standing == Standing::GroupsUnknown && self.config.uses_groups();
        let without_groups = self.names(members, is_groupless).await?.map(|names| {
            let problem =
                format!("the provider sends no claim `groups` for {names}, so their access and roles stay as they are");
            Alarm::new("sso_groups_unknown", problem, "make it send that claim, or disable those who have left")
        });
        Ok(without_token.into_iter().chain(without_groups).collect())
    }

    /// The first few of the members with a condition whom staff have not barred, if there are any.
    async fn names(
        &self,
        members: &[Stored<Member>],
        has: impl Fn(&Member) -> bool,
    ) -> Result<Option<String>, ClientError> {
        let mut names = Vec::new();
        let users = Vec::from_iter(members.iter().filter(|member| has(&member.value)).map(|member| member.key));
        for user in users {
            let account = mail::account(&self.operator, user).await?;
            let active = account.filter(|account| !account.is_suspended && account.profile.disabled.is_none());
            names.extend(active.map(|account| format!("@{}", account.profile.name)));
            if names.len() > NAMED_MAX {
                return Ok(Some(format!("{} and others", names[..NAMED_MAX].join(", "))));
            }
        }
        Ok((!names.is_empty()).then(|| names.join(", ")))
    }
}
