//! `cert`: manages the certificate that the cluster obtains by ACME.

use clap::{Args, Subcommand};
use serde_json::json;

use crate::context::Context;
use crate::display::escape::escape;
use crate::failure::Failure;
use crate::runner::{CliCommand, as_operator};
use gaggle_base::time::Wall;
use gaggle_node::certificate::shown_time;
use gaggle_ops::clock::rfc3339;
use gaggle_web::{AttemptError, Issuance};

const RENEW_HELP: &str = "Run it on a machine of the cluster. It skips the pause after a failed order, but counts against the CA's rate limits. Gateways present the new certificate within seconds.\n\nExample:\n  gaggle cert renew";

/// Manage the site's automatic certificate
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  gaggle cert renew")]
pub(crate) struct Cert {
    #[command(subcommand)]
    action: Action,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Order a certificate now, and wait for the result
    #[command(after_help = RENEW_HELP)]
    Renew,
}

impl CliCommand for Cert {
    fn run(self, context: &Context) -> Result<(), Failure> {
        let Action::Renew = self.action;
        let file = context.topology()?;
        let gateway = file.topology.processes().find(|process| process.http.is_some());
        let (Some(acme), Some(name), Some(gateway)) = (&file.settings.acme, file.topology.web.host(), gateway) else {
            let hint = format!("add an [acme] table to {}, or replace your own certificate's files", file.shown());
            return Err(Failure::usage("no gateway of this cluster uses automatic certificates").hint(hint));
        };
        as_operator(context, async |session| {
            let issuance = Issuance::new(session.client().clone(), acme.clone(), file.base(), name);
            let expires = issuance.renew_now(gateway.id).await.map_err(|error| match error {
                AttemptError::Cluster(error) => error.into(),
                AttemptError::Order(error) => {
                    let hint =
                        format!("check that this machine reaches the CA, and the CA port {} of {name}", acme.http);
                    Failure::failed(format!("the order failed: {}", escape(&error))).hint(hint)
                }
            })?;
            let text = format!("the new certificate for {name} is valid until {}", shown_time(expires));
            let expires = rfc3339(Wall(expires.saturating_mul(1_000_000)));
            context.output.print(json!({"renewed": name, "certificate_expires": expires}), &text)
        })
    }
}
