//! A private database for one test: Debian's PostgreSQL in a temporary folder, reached through a Unix socket.

use std::os::unix::fs::{PermissionsExt, chown};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use rustix::process::{Signal, getuid};
use tempfile::TempDir;
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep};
use tokio_postgres::{Client, NoTls};

use super::cluster::signal;
use super::{LOOK, PATIENCE};

/// The id of Debian's `nobody` user. PostgreSQL refuses to run as root.
const NOBODY: u32 = 65_534;

/// A running server, which is killed when this is dropped.
#[derive(Debug)]
pub struct Postgres {
    server: Option<Child>,
    programs: PathBuf,
    folder: TempDir,
    /// Its TCP port on loopback, if it has one.
    port: Option<u16>,
}

impl Postgres {
    /// Creates and starts a database, or returns `None` if PostgreSQL is not installed.
    pub async fn start() -> Option<Self> {
        let versions = std::fs::read_dir("/usr/lib/postgresql").ok()?;
        let programs = versions.filter_map(|version| Some(version.ok()?.path().join("bin")));
        let programs = programs.filter(|programs| programs.join("initdb").exists()).max()?;
        let folder = TempDir::with_prefix("gaggle-postgres-").unwrap();
        if getuid().is_root() {
            chown(folder.path(), Some(NOBODY), Some(NOBODY)).unwrap();
        }
        let mut postgres = Self { server: None, programs, folder, port: None };
        let arguments = ["-U", "gaggle", "-A", "trust", "-E", "UTF8", "--no-sync", "-D"];
        let made = postgres.command("initdb").args(arguments).arg(postgres.data()).output().await.unwrap();
        assert!(made.status.success(), "{made:?}");
        postgres.start_again().await;
        Some(postgres)
    }

    fn data(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    fn command(&self, program: &str) -> Command {
        let program = self.programs.join(program);
        let mut command = Command::new("setpriv");
        if getuid().is_root() {
            let user = [format!("--reuid={NOBODY}"), format!("--regid={NOBODY}"), "--clear-groups".into()];
            command.args(user);
        }
        command.arg(program).current_dir(self.folder.path()).env("LC_ALL", "C").kill_on_drop(true);
        command
    }

    /// The connection string.
    pub fn address(&self) -> String {
        let port = self.port.map(|port| format!(" port={port}")).unwrap_or_default();
        format!("host={} user=gaggle dbname=postgres{port}", self.folder.path().display())
    }

    /// The path of `psql`.
    pub fn psql(&self) -> PathBuf {
        self.programs.join("psql")
    }

    /// Restarts it on a loopback port, with these files in its data folder.
    pub async fn restart_with(&mut self, port: u16, files: &[(&str, &[u8])]) {
        self.crash().await;
        for (name, content) in files {
            let path = self.data().join(name);
            std::fs::write(&path, content).unwrap();
            std::fs::set_permissions(&path, PermissionsExt::from_mode(0o600)).unwrap();
            if getuid().is_root() {
                chown(&path, Some(NOBODY), Some(NOBODY)).unwrap();
            }
        }
        self.port = Some(port);
        self.start_again().await;
    }

    /// Starts the server, and waits until it accepts connections.
    pub async fn start_again(&mut self) {
        let mut command = self.command("postgres");
        command.arg("-D").arg(self.data()).arg("-k").arg(self.folder.path());
        match self.port {
            Some(port) => command.args(["-c", "listen_addresses=127.0.0.1", "-p", &port.to_string()]),
            None => command.args(["-c", "listen_addresses="]),
        };
        self.server = Some(command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap());
        self.client().await;
    }

    /// Starts PgBouncer in transaction mode, which takes two connections in turns. Returns it with its connection string,
    /// or `None` if it is not installed.
    pub async fn pool(&self) -> Option<(Child, String)> {
        let program = Some("/usr/sbin/pgbouncer").filter(|program| Path::new(program).exists())?;
        let folder = self.folder.path().display();
        let settings = format!(
            "[databases]\npostgres = {}\n[pgbouncer]\nunix_socket_dir = {folder}\nlisten_port = 6432\nauth_type = any\n\
             pool_mode = transaction\nserver_round_robin = 1\n",
            self.address()
        );
        std::fs::write(self.folder.path().join("pool.ini"), settings).unwrap();
        let pool = self.command(program).arg("pool.ini").stderr(Stdio::null()).spawn().unwrap();

        // Two open transactions make it connect twice.
        let address = format!("{} port=6432", self.address());
        let clients = [connect(&address).await, connect(&address).await];
        for statement in ["BEGIN", "COMMIT"] {
            for client in &clients {
                client.batch_execute(statement).await.unwrap();
            }
        }
        Some((pool, address))
    }

    /// Stops the server abruptly, so that uncommitted transactions are lost.
    pub async fn crash(&mut self) {
        let mut server = self.server.take().unwrap();
        signal(server.id().unwrap().try_into().unwrap(), Signal::QUIT);
        server.wait().await.unwrap();
    }

    /// Connects, retrying until the server is ready.
    pub async fn client(&self) -> Client {
        connect(&self.address()).await
    }
}

#[expect(clippy::disallowed_methods, reason = "the connection ends with its client")]
async fn connect(address: &str) -> Client {
    let deadline = Instant::now() + PATIENCE;
    loop {
        match tokio_postgres::connect(address, NoTls).await {
            Ok((client, connection)) => {
                tokio::spawn(connection);
                return client;
            }
            Err(error) => assert!(Instant::now() < deadline, "no database: {error:?}"),
        }
        sleep(LOOK).await;
    }
}
