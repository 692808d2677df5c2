//! Connects the operator tools to the command line: their errors, their notices and their temporary clusters.

use crate::cli::context::Context;
use crate::cli::failure::{Failure, Kind};
use crate::cli::output::Output;
use crate::cli::tasks::interrupted;
use crate::ops::error::{Cause, Error};
use crate::ops::reporter::Reporter;
use crate::ops::temporary_cluster::{self, Cluster};

impl From<Error> for Failure {
    fn from(Error { cause, message, hint, line }: Error) -> Self {
        let failure = match cause {
            Cause::Failed => Self::failed(message),
            Cause::Invalid => Self::usage(message),
            Cause::Degraded => Self::new(Kind::Degraded, message),
            Cause::Interrupted => Self::interrupted(),
            Cause::Client(error) => Self::from(*error),
        };
        line.into_iter().fold(hint.into_iter().fold(failure, Self::hint), Self::at_line)
    }
}

impl Reporter for Output {
    fn notice(&self, code: &str, message: &str) {
        Self::notice(*self, code, message);
    }

    fn progress(&self, text: &str) {
        Self::progress(*self, text);
    }
}

/// Runs `work` on a temporary copy of the command's topology, until it is done or a signal arrives.
pub(crate) async fn with_cluster<T>(
    context: &Context,
    work: impl AsyncFnOnce(&mut Cluster) -> Result<T, Failure>,
    is_good: impl FnOnce(&T) -> bool,
) -> Result<T, Failure> {
    temporary_cluster::run(&context.topology()?.topology, interrupted(), &context.output, work, is_good).await
}
