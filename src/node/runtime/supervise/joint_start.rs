//! How a child learns that its siblings are starting too, so that it does not take their duties by being faster.
//!
//! At its first start, a child's standard input is a pipe. The supervisor writes nothing, and closes the pipe when a process
//! of that host exits. Later starts, and those by an older supervisor, get `/dev/null`.

use std::fs::File;
use std::os::fd::AsFd;

use tokio::io::AsyncReadExt;
use tokio::net::unix::pipe::Receiver;

use super::messages::PARENT;
use crate::runtime::event::Event;
use crate::runtime::tasks::Tasks;
use gaggle_engine::mesh::io::Input;

/// Reports a joint start to the node, and later the end of its pipe.
pub(in crate::runtime) fn follow(Tasks { first, events, tracker, cancel, .. }: &mut Tasks) {
    let (Some(mut pipe), node) = (take_pipe(), events.clone()) else { return };
    first.insert(0, Input::JointStart);
    tracker.spawn(cancel.clone().run_until_cancelled_owned(async move {
        let _ = pipe.read_u8().await;
        let _ = node.send(Event::Input(Input::JointStartFailed)).await;
    }));
}

/// Takes the pipe if there is one, so that a restart in place does not find it again.
fn take_pipe() -> Option<Receiver> {
    std::env::var_os(PARENT)?;
    let pipe = Receiver::from_owned_fd(std::io::stdin().as_fd().try_clone_to_owned().ok()?).ok()?;
    rustix::stdio::dup2_stdin(File::open("/dev/null").ok()?).ok()?;
    Some(pipe)
}
