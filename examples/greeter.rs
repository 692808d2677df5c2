//! A bot that greets each new follower.
//!
//! Run `gaggle up`, then `cargo run --example greeter`. Then, as another user, run `gaggle join greeter`.

use std::{collections::BTreeSet, error::Error, path::Path, time::Duration};

use gaggle::client::{Client, ClientOptions, Identity, ListPart};

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let topology = std::env::args().nth(1).unwrap_or("topology/lenss.toml".into());
    greet(topology.as_ref(), "data/greeter.key".as_ref()).await
}

pub(crate) async fn greet(topology: &Path, key: &Path) -> Result<(), Box<dyn Error>> {
    let options = ClientOptions::from_topology(topology)?.identity(Identity::load_or_make(key)?);
    let client = Client::connect(options).await?;
    client.login("greeter").await?;

    let mut greeted = BTreeSet::new();
    loop {
        for name in client.list(ListPart::JoinedBy).await? {
            if greeted.insert(name.clone()) {
                // The fixed request id prevents a duplicate post if the bot restarts and greets its followers again.
                client.post(&format!("Welcome, {name}!")).id(format!("welcome-{name}").parse()?).await?;
            }
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}
