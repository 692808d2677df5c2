//! Connects the operator tools to the command line: their errors, their notices and their temporary clusters.

use crate::context::Context;
use crate::failure::{Failure, Kind};
use crate::output::Output;
use crate::tasks::interrupted;
use gaggle_ops::error::{Cause, Error};
use gaggle_ops::reporter::Reporter;
use gaggle_ops::temporary_cluster::{self, Cluster};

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
