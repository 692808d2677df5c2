//! An S3 server of the test's own: one Garage node on loopback, with one bucket.

use std::fs::{self, File};
use std::io::Read;

use async_trait::async_trait;
use data_encoding::HEXLOWER;
use futures_util::TryStreamExt;
use gaggle_client::random_bytes;
use http_body_util::BodyExt;
use object_store::aws::{AmazonS3, AmazonS3Builder};
use object_store::client::{
    HttpClient, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService,
};
use object_store::path::Path;
use object_store::{ClientOptions, ObjectStore};
use tempfile::TempDir;
use tokio::process::{Child, Command};
use tokio::time::{Instant, sleep};
use ureq::http::Request;

use super::ports::Ports;
use super::{App, LOOK, PATIENCE};

const BUCKET: &str = "pictures";
const REGION: &str = "here";

/// Dropping it ends the server.
#[derive(Debug)]
pub struct Garage {
    server: Option<Child>,
    folder: TempDir,
    ports: Ports,
    key: String,
    secret: String,
}

fn random_hex() -> String {
    HEXLOWER.encode(&random_bytes::<32>().unwrap())
}

impl Garage {
    /// `None` if `garage` is not on the PATH.
    pub async fn start() -> Option<Self> {
        Command::new("garage").arg("--version").output().await.ok()?;
        let folder = TempDir::with_prefix("gaggle-garage-").unwrap();
        let ports = Ports::reserve();
        let s3 = ports.get(1);
        let rpc = ports.get(2);
        let rpc_secret = random_hex();
        let config = format!(
            "metadata_dir = 'meta'\ndata_dir = 'data'\ndb_engine = 'sqlite'\nreplication_factor = 1\n\
             rpc_bind_addr = '127.0.0.1:{rpc}'\nrpc_public_addr = '127.0.0.1:{rpc}'\nrpc_secret = '{rpc_secret}'\n\
             [s3_api]\ns3_region = '{REGION}'\napi_bind_addr = '127.0.0.1:{s3}'\n"
        );
        fs::write(folder.path().join("garage.toml"), config).unwrap();
        let key = format!("GK{}", &random_hex()[..24]);
        let secret = random_hex();
        let mut garage = Self { server: None, folder, ports, key, secret };
        garage.start_again().await;
        let node = garage.run(&["node", "id", "--quiet"]).await;
        garage.run(&["layout", "assign", "--zone", "one", "--capacity", "1G", &node[..16]]).await;
        garage.run(&["layout", "apply", "--version", "1"]).await;
        garage.run(&["bucket", "create", BUCKET]).await;
        garage.run(&["key", "import", "--yes", &garage.key, &garage.secret]).await;
        garage.run(&["bucket", "allow", "--read", "--write", BUCKET, "--key", &garage.key]).await;
        Some(garage)
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("garage");
        command.args(["--config", "garage.toml"]).args(arguments).current_dir(self.folder.path()).kill_on_drop(true);
        command
    }

    /// Repeats a command until it succeeds, and returns its output.
    async fn run(&self, arguments: &[&str]) -> String {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let output = self.command(arguments).output().await.unwrap();
            if output.status.success() {
                return String::from_utf8(output.stdout).unwrap();
            }
            assert!(Instant::now() < deadline, "{output:?}\n{:?}", fs::read_to_string(self.folder.path().join("log")));
            sleep(LOOK).await;
        }
    }

    /// Starts the server, and waits until it responds.
    pub async fn start_again(&mut self) {
        let log = File::create(self.folder.path().join("log")).unwrap();
        self.server = Some(self.command(&["server"]).stderr(log).spawn().unwrap());
        self.run(&["status"]).await;
    }

    pub async fn kill(&mut self) {
        self.server.take().unwrap().kill().await.unwrap();
    }

    fn endpoint(&self) -> String {
        format!("http://127.0.0.1:{}", self.ports.get(1))
    }

    /// The bucket's URL.
    pub fn url(&self) -> String {
        format!("{}/{BUCKET}", self.endpoint())
    }

    /// The AWS variables that give access.
    pub fn variables(&self) -> [(&str, &str); 3] {
        [("AWS_ACCESS_KEY_ID", &self.key), ("AWS_SECRET_ACCESS_KEY", &self.secret), ("AWS_REGION", REGION)]
    }

    /// A client that shares no code with Gaggle's transport.
    pub fn client(&self) -> AmazonS3 {
        let builder = AmazonS3Builder::new().with_access_key_id(&self.key).with_secret_access_key(&self.secret);
        let builder = builder.with_endpoint(self.endpoint()).with_region(REGION).with_bucket_name(BUCKET);
        builder.with_http_connector(Blocking).build().unwrap()
    }

    /// The keys that start with a prefix.
    pub async fn keys(&self, prefix: &str) -> Vec<Path> {
        self.client().list(Some(&prefix.into())).map_ok(|object| object.location).try_collect().await.unwrap()
    }
}

#[derive(Debug)]
struct Blocking;

impl HttpConnector for Blocking {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<HttpClient> {
        Ok(HttpClient::new(Self))
    }
}

#[async_trait]
impl HttpService for Blocking {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (head, body) = request.into_parts();
        let request = Request::from_parts(head, body.collect().await?.to_bytes().to_vec());
        let response = App::at(Vec::new(), "").agent.run(request);
        Ok(response.map_err(|error| HttpError::new(HttpErrorKind::Connect, error))?.map(|body| {
            let mut bytes = Vec::new();
            body.into_reader().read_to_end(&mut bytes).unwrap();
            bytes.into()
        }))
    }
}
