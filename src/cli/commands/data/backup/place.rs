//! Finds the host to back up, and checks that it can be.

use std::time::Duration;

use tokio::time::timeout;

use crate::context::{Context, TopologyFile, TopologyFileExt as _};
use crate::failure::Failure;
use crate::session::{Credentials, Session};
use gaggle_base::id::HostId;
use gaggle_node::runtime::{HostPlace, exit_on_crash, hosts_here};
use gaggle_ops::backups::Coverage;
use gaggle_ops::export::check_has_all_data;

/// How long a running cluster may take to report its status.
const STATUS_WAIT: Duration = Duration::from_secs(3);

/// Gives a running host a moment to receive the others' writes, and returns which it has. Rejects a host that lacks most of
/// them: its backup would be valid, and worthless. Its store does not show that.
pub(super) async fn wait_for_writes(context: &Context, host: HostId) -> Result<Coverage, Failure> {
    let ask = async {
        let session = Session::open(context, &context.target()?, Credentials::None).await?;
        Ok::<_, Failure>((session.client().status().await?, session))
    };
    let Ok(Ok((status, session))) = timeout(STATUS_WAIT, ask).await else { return Ok(Coverage::default()) };
    check_has_all_data(&status, host)?;
    Ok(Coverage::wait(session.client(), &status, host).await)
}

/// Turns a crash in the host's store into an error, after calling `clean_up`.
pub(super) fn report_crashes(
    context: &Context,
    place: &HostPlace,
    clean_up: impl FnOnce() + Send + 'static,
) -> Result<(), Failure> {
    let output = context.output;
    let folder = place.folder();
    let report = move |problem| {
        clean_up();
        let failure = Failure::failed(format!("{}: {problem}", folder.display()));
        output.failure(&failure.hint("the store is damaged: back up another host"));
    };
    exit_on_crash(place, report).map_err(|error| Failure::failed(error.to_string()))
}

/// The named host.
pub(super) fn host_place(file: &TopologyFile, host: HostId) -> Result<HostPlace, Failure> {
    file.check_host(host)?;
    Ok(file.place(host))
}

/// The named host, or the only one whose store is on this machine.
pub(super) fn local_host_place(file: &TopologyFile, named: Option<HostId>) -> Result<HostPlace, Failure> {
    if let Some(host) = named {
        return host_place(file, host);
    }
    let here = hosts_here(&file.topology, &file.base());
    match here.as_slice() {
        [host] => host_place(file, *host),
        [] => {
            let data = file.base().join(&file.topology.data);
            Err(Failure::usage(format!("no host of {} has its store in {}", file.topology.cluster, data.display()))
                .hint("run this on the machine of a host, as the user that runs its processes, or specify the topology file with --topology FILE"))
        }
        [_, ..] => {
            let names = here.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
            let hint = format!("choose one, for example --host {}", here[0]);
            Err(Failure::usage(format!("several hosts have their stores here: {names}")).hint(hint))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::failure::Kind;
    use gaggle_base::topology::Topology;

    #[test]
    fn a_host_is_left_out_only_where_one_is_here() {
        let folder = tempfile::tempdir().unwrap();
        let mut text = "cluster = \"c\"\n".to_owned();
        for (host, port) in [("a", 7001), ("b", 7002)] {
            text += &format!(
                "[[host]]\nname = \"{host}\"\n[[host.process]]\nid = \"{host}1\"\nrole = \"worker\"\naddr = \"127.0.0.1:{port}\"\n"
            );
        }
        let topology = Topology::parse(&text, "t.toml").unwrap();
        let data = folder.path().join(&topology.data);
        let file = || TopologyFile {
            path: folder.path().join("t.toml"),
            topology: topology.clone(),
            settings: Default::default(),
        };
        let here = |named: Option<&str>| {
            let place = local_host_place(&file(), named.map(|host| host.parse().unwrap()));
            place.map(|place| place.host.to_string()).map_err(|failure| (failure.kind, failure.message))
        };
        let is_usage = |outcome: Result<String, (Kind, String)>, words: &str| {
            let (kind, message) = outcome.unwrap_err();
            assert!(kind == Kind::Usage && message.contains(words), "{message}");
        };
        is_usage(here(None), "no host of c");
        is_usage(here(Some("z")), "no host z");
        for host in ["a", "b"] {
            std::fs::create_dir_all(data.join(host).join("store")).unwrap();
            for file in ["data.mdb", "lock.mdb"] {
                std::fs::write(data.join(host).join("store").join(file), "").unwrap();
            }
            if host == "a" {
                assert_eq!(here(None), Ok("a".into()));
            }
        }
        is_usage(here(None), "several hosts have their stores here: a, b");
        assert_eq!(here(Some("b")), Ok("b".into()));
    }
}
