//! The [story](super::story) as the database of a GoToSocial 0.20, which can be upgraded, and copied to PostgreSQL.

use rusqlite::Connection;
use rusqlite::types::Value as Cell;
use serde_json::{Value, json};

use super::super::peer::with;
use super::story::*;
use gaggle_federation::signature::encoding::pem_content;
use gaggle_testkit::processes::Postgres;
use gaggle_testkit::processes::app::text;

/// Removes what is later than 0.20 from the tables that the reader knows.
const TO_0_20: &str = "
    ALTER TABLE statuses DROP flags; ALTER TABLE accounts DROP indexable; ALTER TABLE tokens DROP name;
    ALTER TABLE account_settings DROP web_include_boosts; ALTER TABLE media_attachments DROP error; ALTER TABLE emojis DROP error;
    DROP TABLE domain_limits; DROP TABLE status_pins; DROP TABLE instance_settings; DROP TABLE relay_subscriptions; DROP TABLE relay_pushes";
pub(super) const TO_0_21: &str = "
    INSERT INTO bun_migrations VALUES ('20260207114104');
    ALTER TABLE accounts ADD indexable DEFAULT 0; ALTER TABLE account_settings ADD web_include_boosts DEFAULT 0;
    ALTER TABLE media_attachments ADD error DEFAULT 0; ALTER TABLE media_attachments DROP cached;
    ALTER TABLE media_attachments DROP processing; ALTER TABLE emojis ADD error DEFAULT 0; ALTER TABLE emojis DROP cached;
    CREATE TABLE domain_limits (id, domain, content_warning, media_policy, follows_policy, statuses_policy, accounts_policy)";
pub(super) const TO_0_22: &str = "
    INSERT INTO bun_migrations VALUES ('20260520120254');
    CREATE TABLE status_pins AS SELECT id AS status_id, account_id, pinned_at AS created_at FROM statuses WHERE pinned_at NOT NULL;
    ALTER TABLE statuses ADD flags; ALTER TABLE tokens ADD name;
    UPDATE statuses SET flags = iif(sensitive, 4, 0) + iif(local, 8, 0) + iif(federated, 16, 0) + iif(pending_approval, 32, 0);
    ALTER TABLE statuses DROP sensitive; ALTER TABLE statuses DROP local; ALTER TABLE statuses DROP federated;
    ALTER TABLE statuses DROP pending_approval; ALTER TABLE statuses DROP pinned_at;
    CREATE TABLE instance_settings (id, title); INSERT INTO instance_settings VALUES ('1', 'The Pond');
    CREATE TABLE relay_subscriptions (id, account_id, relay_actor_uri, flags, matchers)";

/// A ULID of the day of [`DATE`].
pub(super) fn id(number: u64) -> String {
    format!("01HWSQ8ZR0{number:016}")
}

fn decimal(bytes: &[u8]) -> String {
    let mut digits = vec![0];
    for byte in bytes {
        let mut carry = u32::from(*byte);
        for digit in &mut digits {
            carry += *digit * 256;
            *digit = carry % 10;
            carry /= 10;
        }
        while carry > 0 {
            digits.push(carry % 10);
            carry /= 10;
        }
    }
    digits.iter().rev().map(u32::to_string).collect()
}

/// All numbers in a key, in DER.
fn numbers(der: &[u8]) -> Vec<String> {
    let [tag, length, rest @ ..] = der else { return Vec::new() };
    let (digits, rest) = rest.split_at(if *length < 0x80 { 0 } else { usize::from(length & 0x7f) });
    let long = digits.iter().map(|digit| usize::from(*digit)).reduce(|number, digit| number << 8 | digit);
    let (content, rest) = rest.split_at(long.unwrap_or(usize::from(*length)));
    let own = match tag {
        0x02 => vec![decimal(content)],
        0x03 => numbers(&content[1..]),
        0x04 | 0x30 => numbers(content),
        _ => Vec::new(),
    };
    [own, numbers(rest)].concat()
}

fn private_key(pkcs8: &[u8]) -> String {
    let [_, _, n, e, d, p, q, dp, dq, inverse] = &numbers(pkcs8)[..] else { panic!("no RSA key") };
    format!(r#"{{"N":{n},"E":{e},"D":{d},"Primes":[{p},{q}],"Precomputed":{{"Dp":{dp},"Dq":{dq},"Qinv":{inverse}}}}}"#)
}

fn accounts(scene: &Scene) -> Rows {
    let base = scene.base();
    let account = |number, name: &str, key| {
        let uri = format!("{base}/users/{name}");
        let row = json!({
            "id": id(number), "username": name, "public_key_uri": format!("{uri}/main-key"), "uri": uri, "actor_type": 4,
            "private_key": private_key(key), "locked": name == "bob", "hides_cc_public_from_unauthed_web": true,
        });
        ("accounts", row)
    };
    let [n, e] = &numbers(&pem_content(&text(&scene.cy["publicKey"]["publicKeyPem"])).unwrap())[..] else { panic!() };
    let cy = json!({
        "id": id(14), "username": "cy", "domain": scene.peer.domain, "uri": scene.cy["id"], "inbox_uri": scene.cy["inbox"],
        "public_key_uri": scene.cy["publicKey"]["id"], "public_key": format!(r#"{{"N":{n},"E":{e}}}"#), "actor_type": 4,
    });
    let app = json!({"id": id(20), "name": "Pocket", "client_id": CLIENT_ID, "client_secret": CLIENT_SECRET, "scopes": "read write"});

    let mut rows = vec![account(10, &scene.site.gateway(), &SERVER_KEY), ("accounts", cy), ("applications", app)];
    for (number, name) in (11..).zip(["ann", "bob", "cat"]) {
        let user = json!({
            "id": id(number), "account_id": id(number), "email": format!("{name}@mail.example"), "approved": true,
            "encrypted_password": hash(PASSWORD), "confirmed_at": DATE, "two_factor_secret": TOTP_SECRET,
            "two_factor_backups": [hash(RECOVERY_CODE)], "two_factor_enabled_at": (name == "bob").then_some(DATE),
        });
        let scope = if name == "cat" { "read" } else { "read write" };
        let token = json!({"id": id(number), "user_id": id(number), "client_id": CLIENT_ID, "scope": scope, "access": format!("{TOKEN}{name}")});
        rows.extend([account(number, name, &MEMBER_KEY), ("users", user), ("tokens", token)]);
    }
    rows
}

fn posts(scene: &Scene, picture: &str) -> Rows {
    let post = |number, by, text: &str, visibility, more| {
        let row = json!({
            "id": id(number), "account_id": id(by), "uri": "-", "text": text, "visibility": visibility, "local": true,
            "federated": true,
        });
        ("statuses", with(row, more))
    };
    let media = |number, path: &str| {
        let url = format!("{}/fileserver/{path}", scene.base());
        (
            "media_attachments",
            json!({"id": id(number), "type": 1, "file_path": path, "url": url, "file_content_type": "image/png"}),
        )
    };
    let edited = json!({"edits": [id(30)], "edited_at": "2024-05-02 10:00:00", "attachments": [id(31), id(32)]});
    let remote = json!({"local": false, "uri": scene.peer.url("cy/1"), "content": "<p>remote<script>x</script></p>"});
    vec![
        post(1, 11, "public", 2, edited),
        post(2, 12, "followers", 4, json!({})),
        post(3, 12, "direct", 6, json!({"mentions": [id(33)]})),
        post(4, 11, "reply", 2, json!({"in_reply_to_id": id(5)})),
        post(5, 14, "", 2, remote),
        post(6, 11, "damaged", 2, json!({"created_at": "one day"})),
        post(7, 11, "local", 2, json!({"federated": false})),
        ("status_edits", json!({"id": id(30), "text": "first"})),
        media(31, picture),
        media(32, "missing.png"),
        ("mentions", json!({"id": id(33), "status_id": id(3), "target_account_id": id(13)})),
    ]
}

fn records(scene: &Scene, like: &str) -> Rows {
    let follow = |number, by, of, uri: &str| json!({"id": id(number), "account_id": id(by), "target_account_id": id(of), "uri": uri});
    let word = |number, word| ("filter_keywords", json!({"id": id(number), "filter_id": id(51), "keyword": word}));
    vec![
        ("follows", follow(40, 11, 12, "-")),
        ("follows", follow(41, 11, 14, &format!("{}/old-follow", scene.base()))),
        ("follows", follow(42, 14, 11, &scene.peer.url("old-follow"))),
        ("follow_requests", follow(43, 13, 12, "-")),
        ("status_faves", json!({"id": id(44), "account_id": id(11), "status_id": id(5), "uri": like})),
        ("lists", json!({"id": id(50), "account_id": id(11), "title": "Both", "replies_policy": "list"})),
        ("list_entries", json!({"id": id(40), "list_id": id(50), "follow_id": id(40)})),
        ("list_entries", json!({"id": id(41), "list_id": id(50), "follow_id": id(41)})),
        ("filters", json!({"id": id(51), "account_id": id(11), "title": "Two", "contexts": 2, "action": 1})),
        word(52, "one"),
        word(53, "two"),
    ]
}

/// Writes the source, and returns a connection that keeps its rows in the `-wal` file.
pub(super) fn write(scene: &Scene) -> (Known, Connection) {
    let path = scene.site.path("sqlite.db");
    let database = Connection::open(&path).unwrap();
    let start = "PRAGMA journal_mode = WAL; PRAGMA synchronous = OFF;
                 CREATE TABLE bun_migrations AS SELECT '20250715095446' AS name";
    database.execute_batch(start).unwrap();
    for (table, columns) in tables(include_str!("../../../../src/takeover/gotosocial/columns.txt")) {
        let column = |name: &&str| {
            format!("\"{name}\" {}", if *name == "created_at" { format!("DEFAULT '{DATE}'") } else { String::new() })
        };
        let columns = Vec::from_iter(columns.iter().map(column)).join(", ");
        database.execute_batch(&format!("CREATE TABLE {table} ({columns})")).unwrap();
    }
    database.execute_batch(TO_0_20).unwrap();

    let picture = "ann/attachment/original/one.png";
    scene.add_picture(picture);
    let like = format!("{}/users/ann/liked/{}", scene.base(), id(44));
    for (table, row) in [accounts(scene), posts(scene, picture), records(scene, &like)].concat() {
        let Value::Object(columns) = &row else { panic!("{row}") };
        let names = Vec::from_iter(columns.keys().map(String::as_str)).join(", ");
        let values = Vec::from_iter(columns.keys().map(|name| format!("?1 ->> '{name}'"))).join(", ");
        database.execute(&format!("INSERT INTO {table} ({names}) VALUES ({values})"), [row.to_string()]).unwrap();
    }

    let command = ["gotosocial", "--database", path.to_str().unwrap()].map(str::to_owned).to_vec();
    let key_id = format!("{}/users/ann/main-key", scene.base());
    let media = scene.media().to_str().unwrap().to_owned();
    (
        Known { command, media, id, key_id, like, picture_id: id(31), picture: format!("/fileserver/{picture}") },
        database,
    )
}

/// The type that a column has in PostgreSQL.
fn type_of(name: &str) -> &'static str {
    let is_among = |names: &str| names.split(' ').any(|one| one == name);
    match name {
        _ if is_among("attachments edits emojis mentions statuses tags two_factor_backups redirect_uris") => {
            "varchar[]"
        }
        _ if is_among("private_key public_key interaction_policy options votes choices") => "jsonb",
        _ if is_among("approved deleted disabled federated local locked sensitive") => "boolean",
        _ if is_among("flags visibility") => "smallint",
        _ if is_among("client_id external_id") => "varchar",
        _ if name == "id" || name.ends_with("_id") || name == "suspension_origin" => "char(26)",
        _ if name.ends_with("_at") => "timestamptz",
        _ => "varchar",
    }
}

fn literal(cell: Cell, column: &str) -> String {
    match (cell, type_of(column)) {
        (Cell::Text(json), "varchar[]") => format!("ARRAY(SELECT json_array_elements_text($v${json}$v$))"),
        (Cell::Text(time), "timestamptz") if !time.starts_with('2') => "NULL".to_owned(),
        (Cell::Text(text), _) => format!("$v${text}$v$"),
        (Cell::Integer(number), _) => format!("'{number}'"),
        (Cell::Null | Cell::Real(_) | Cell::Blob(_), _) => "NULL".to_owned(),
    }
}

/// The statements that give PostgreSQL the present rows of a source.
fn dump(database: &Connection) -> String {
    let mut sql = "SET timezone = 'UTC'; DROP SCHEMA public CASCADE; CREATE SCHEMA public;".to_owned();
    let mut tables = database.prepare("SELECT name FROM sqlite_master WHERE type = 'table'").unwrap();
    for table in tables.query_map([], |row| row.get::<_, String>(0)).unwrap().map(Result::unwrap) {
        let mut rows = database.prepare(&format!("SELECT * FROM {table}")).unwrap();
        let names = Vec::from_iter(rows.column_names().into_iter().map(str::to_owned));
        let columns = Vec::from_iter(names.iter().map(|name| format!("\"{name}\" {}", type_of(name))));
        sql += &format!("CREATE TABLE {table} ({});", columns.join(", "));
        let values = |row: &rusqlite::Row<'_>| {
            Ok(Vec::from_iter(names.iter().map(|name| literal(row.get_unwrap(name.as_str()), name))).join(", "))
        };
        for row in rows.query_map([], values).unwrap() {
            sql += &format!("INSERT INTO {table} VALUES ({});", row.unwrap());
        }
    }
    sql
}

/// Copies a source to PostgreSQL, and makes its command read that.
pub(super) fn copy_to(postgres: &Postgres, database: &Connection, known: &mut Known) {
    let sql = dump(database);
    let copy = async { postgres.client().await.batch_execute(&sql).await.unwrap() };
    tokio::task::block_in_place(|| tokio::runtime::Handle::current().block_on(copy));
    known.command[2] = postgres.address();
}
