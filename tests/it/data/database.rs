//! `mirror` connects to PostgreSQL when `psql` does. Each case runs both against a real server.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::process::Stdio;

use tokio::io::{AsyncBufReadExt, BufReader};
use tokio::process::Command;
use tokio::time::timeout;

use gaggle_testkit::processes::cli::{binary, run};
use gaggle_testkit::processes::single::Single;
use gaggle_testkit::processes::{PATIENCE, Postgres, skip};

/// A self-signed certificate with only a common name, and a root, an intermediate and leaves without extensions: the kinds that
/// PostgreSQL's manual makes.
const CERTIFICATES: &str = r#"set -e
printf 'basicConstraints=critical,CA:TRUE\n' > ca.ext
request() { openssl req -new -nodes -text -out $1.csr -keyout $1.key -subj "/CN=$2"; chmod 600 $1.key; }
sign() { name=$1 by=$2; shift 2; openssl x509 -req -in $name.csr -text -days 9 -CA $by.crt -CAkey $by.key -CAcreateserial -out $name.crt "$@"; }
openssl req -new -x509 -days 9 -nodes -text -out own.crt -keyout own.key -subj /CN=localhost
request root root; openssl x509 -req -in root.csr -text -days 9 -extfile ca.ext -signkey root.key -out root.crt
request middle middle; sign middle root -extfile ca.ext
request server localhost; sign server middle; cat server.crt middle.crt > chain.crt
request client holder; sign client root
printf '[ca]\ndefault_ca=d\n[d]\ndatabase=index\ncrlnumber=number\ndefault_md=sha256\ndefault_crl_days=9\n' > ca.cnf
: > index; echo 01 > number
for step in '-revoke server.crt' '-gencrl -out revoked.crl'; do openssl ca -config ca.cnf -cert middle.crt -keyfile middle.key $step; done
"#;

/// Each user can log in in one way only.
const ACCESS: &str = "local all all trust
hostssl all tls 127.0.0.1/32 trust
hostnossl all plain 127.0.0.1/32 trust
host all secret 127.0.0.1/32 scram-sha-256
hostssl all holder 127.0.0.1/32 cert
";

struct Setup {
    postgres: Postgres,
    cluster: Single,
}

impl Setup {
    async fn start() -> Option<Self> {
        let mut cluster = Single::prepare();
        let postgres = Postgres::start().await?;
        Command::new("openssl").arg("version").output().await.ok()?;
        let made = run(Command::new("sh").args(["-c", CERTIFICATES]).current_dir(cluster.path("")), "").await;
        assert_eq!(made.status, Some(0), "{made:?}");
        let users =
            ["tls", "plain", "secret", "holder"].map(|name| format!("CREATE USER {name} SUPERUSER PASSWORD 'p:w d';"));
        postgres.client().await.batch_execute(&users.concat()).await.unwrap();
        cluster.start().await;
        Some(Self { postgres, cluster })
    }

    fn port(&self) -> u16 {
        self.cluster.ports.get(3)
    }

    async fn serve(&mut self, certificate: &str, key: &str, settings: &str) {
        let [certificate, key, root] =
            [certificate, key, "root.crt"].map(|name| fs::read(self.cluster.path(name)).unwrap());
        let files = [
            ("server.crt", &certificate[..]),
            ("server.key", &key[..]),
            ("root.crt", &root[..]),
            ("pg_hba.conf", ACCESS.as_bytes()),
            ("postgresql.auto.conf", settings.as_bytes()),
        ];
        self.postgres.restart_with(self.port(), &files).await;
    }

    fn write_home(&self, name: &str, content: impl AsRef<[u8]>, mode: u32) {
        let path = self.cluster.path("home").join(name);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(&path, content).unwrap();
        fs::set_permissions(path, PermissionsExt::from_mode(mode)).unwrap();
    }

    /// Whether `psql` connects, and `mirror`'s first line. Words that start with PG are variables, in which `_` is a space.
    async fn connect(&self, case: &str) -> (bool, String) {
        let (variables, words): (Vec<_>, Vec<_>) = case.split(' ').partition(|word| word.starts_with("PG"));
        let address = words.join(" ");
        let port = self.port().to_string();
        let [mut psql, mut mirror] =
            [self.postgres.psql(), binary().into()].map(|program| self.cluster.program(program));
        for command in [&mut psql, &mut mirror] {
            command.envs([("PGHOST", "localhost"), ("PGPORT", &*port), ("PGDATABASE", "postgres"), ("PGUSER", "tls")]);
            command.envs(
                variables
                    .iter()
                    .map(|word| word.split_once('=').unwrap())
                    .map(|(name, value)| (name, value.replace('_', " "))),
            );
        }
        let is_connected = run(psql.args(["-Xw", "-c", "", "-d", &address]), "").await.status == Some(0);
        let mut child = mirror.args(["mirror", &address]).stderr(Stdio::piped()).spawn().unwrap();
        let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
        loop {
            let line = timeout(PATIENCE, lines.next_line()).await.unwrap().unwrap().unwrap();
            if !line.contains("not responding") {
                child.kill().await.unwrap();
                return (is_connected, line);
            }
        }
    }

    /// Each case has a part of the error that it must cause, or none.
    async fn check(&self, cases: &[(&str, &str)]) {
        for (case, error) in cases {
            let (is_connected, line) = self.connect(case).await;
            assert_eq!(is_connected, error.is_empty(), "psql {case}");
            assert!(line.contains(if is_connected { "mirroring c" } else { error }), "{case}: {line}");
        }
    }
}

const TLS: &str = "ssl = on\nssl_ca_file = 'root.crt'\n";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL"]
async fn a_mirror_connects_when_psql_does() {
    let Some(mut setup) = Setup::start().await else { return skip("this machine has no PostgreSQL or no openssl") };
    setup.serve("own.crt", "own.key", TLS).await;
    modes(&setup).await;
    passwords(&setup).await;
    setup.serve("chain.crt", "server.key", &format!("{TLS}ssl_max_protocol_version = 'TLSv1.2'\n")).await;
    chains(&setup).await;
    setup.serve("own.crt", "own.key", "").await;
    setup.check(&[("user=plain", ""), ("user=plain sslmode=require", "does not support TLS")]).await;
    warns_of_plaintext(&setup).await;
}

async fn warns_of_plaintext(setup: &Setup) {
    let address = format!("postgres://plain@localhost:{}/postgres?sslmode=prefer", setup.port());
    let mut child = setup.cluster.program(binary()).args(["mirror", &address]).stderr(Stdio::piped()).spawn().unwrap();
    let mut lines = BufReader::new(child.stderr.take().unwrap()).lines();
    let warned = async { while !lines.next_line().await.unwrap().unwrap().contains("is not encrypted") {} };
    assert!(timeout(PATIENCE, warned).await.is_ok());
    child.kill().await.unwrap();
}

async fn modes(setup: &Setup) {
    let cases = [
        ("postgres", ""),
        ("sslmode=disable", "no encryption"),
        ("sslmode=allow", ""),
        ("sslmode=prefer user=plain", ""),
        ("sslmode=require", ""),
        ("sslmode=require sslrootcert=root.crt", "certificate"),
        ("sslmode=verify-ca", "root.crt"),
        ("sslmode=verify-ca sslrootcert=own.crt host=127.0.0.1", ""),
        ("sslmode=verify-full", "certificate"),
        ("sslmode=verify-full sslrootcert=own.crt host=127.0.0.1", "not for 127.0.0.1"),
        ("postgresql://tls@localhost/postgres?sslmode=verify-full&sslrootcert=own.crt", ""),
        ("PGSSLMODE=verify-full PGSSLROOTCERT=own.crt hostaddr=127.0.0.1", ""),
    ];
    setup.check(&cases).await;
    let unused = setup.cluster.ports.get(4);
    setup.check(&[(&format!("postgres://127.0.0.1:{unused},localhost:{}", setup.port()), "")]).await;
}

async fn passwords(setup: &Setup) {
    let cases = [
        ("user=secret", "PGPASSWORD"),
        ("user=secret PGPASSWORD=p:w_d channel_binding=require", ""),
        ("postgres://secret:p%3Aw%20d@localhost PGPASSWORD=wrong", ""),
        ("user=secret password=wrong PGPASSWORD=p:w_d", "authentication failed"),
    ];
    setup.check(&cases).await;
    let passwords = format!("# comment\r\n*:1:*:*:wrong\r\nlocalhost:{}:postgres:secret:p\\:w d\r\n", setup.port());
    setup.write_home(".pgpass", &passwords, 0o644);
    setup.check(&[("user=secret", "chmod 600")]).await;
    setup.write_home(".pgpass", &passwords, 0o600);
    setup.write_home(".pg_service.conf", "[other]\nuser=nobody\n[shop]\nuser=secret\nsslmode=disable\n", 0o600);
    setup.check(&[("user=secret", ""), ("service=shop", ""), ("user=secret host=127.0.0.1", "PGPASSWORD")]).await;
}

async fn chains(setup: &Setup) {
    let cases = [
        ("sslmode=verify-full sslrootcert=root.crt", ""),
        ("sslmode=verify-ca sslrootcert=own.crt", "certificate"),
        ("sslmode=verify-ca sslrootcert=root.crt sslcrl=revoked.crl", "Revoked"),
        ("sslmode=require ssl_min_protocol_version=TLSv1.3", "TLS"),
        ("sslmode=require user=holder", "sslcert="),
        ("sslmode=require user=holder sslcert=client.crt sslkey=client.key", ""),
    ];
    setup.check(&cases).await;
    for (from, to) in [("root.crt", "root.crt"), ("client.crt", "postgresql.crt"), ("client.key", "postgresql.key")] {
        setup.write_home(&format!(".postgresql/{to}"), fs::read(setup.cluster.path(from)).unwrap(), 0o600);
    }
    setup.check(&[("sslmode=verify-full user=holder", "")]).await;
}
