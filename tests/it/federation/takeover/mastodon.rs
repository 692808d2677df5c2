//! The [story](super::story) as the database of a Mastodon.

use data_encoding::BASE64;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use ring::pbkdf2::{self, PBKDF2_HMAC_SHA256};
use serde_json::{Value, json};

use super::super::peer::with;
use super::story::*;
use gaggle_testkit::processes::Postgres;

const PRIMARY_KEY: &str = "the primary key";
const SALT: &str = "the salt";
/// The boolean columns that a query tests. A reader also takes a boolean from a column of any other type.
const BOOLEANS: [&str; 8] =
    ["approved", "disabled", "enabled", "listable", "memorial", "published", "superapp", "usable"];
/// The columns that only forks have.
const OF_FORKS: [&str; 4] = ["activity_pub_type", "content_type", "keep_local", "local_only"];

/// An id that has the time of [`DATE`].
fn id(number: u64) -> String {
    ((1_714_557_600_000 << 16) + number).to_string()
}

/// Encrypts texts as Rails does.
fn encrypted<const N: usize>(texts: [&str; N]) -> [String; N] {
    let mut key = [0; 32];
    pbkdf2::derive(PBKDF2_HMAC_SHA256, 65_536.try_into().unwrap(), SALT.as_bytes(), PRIMARY_KEY.as_bytes(), &mut key);
    let key = LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &key).unwrap());
    texts.map(|text| {
        let mut bytes = text.as_bytes().to_vec();
        let tag =
            key.seal_in_place_separate_tag(Nonce::assume_unique_for_key([1; 12]), Aad::empty(), &mut bytes).unwrap();
        json!({"p": BASE64.encode(&bytes), "h": {"iv": BASE64.encode(&[1; 12]), "at": BASE64.encode(tag.as_ref())}})
            .to_string()
    })
}

fn pem(pkcs8: &[u8]) -> String {
    let label = "PRIVATE KEY";
    format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", BASE64.encode(pkcs8))
}

/// The server has its key where versions before 4.7 have it, and the members have theirs in `keypairs`.
fn accounts(scene: &Scene) -> Rows {
    let [member_key, totp_secret] = encrypted([&pem(&MEMBER_KEY), TOTP_SECRET]);
    let cy = json!({"id": id(14), "username": "cy", "domain": scene.peer.domain, "uri": scene.cy["id"], "inbox_url": scene.cy["inbox"]});
    let key = &scene.cy["publicKey"];
    let app = json!({"id": 2, "name": "Pocket", "uid": CLIENT_ID, "secret": CLIENT_SECRET, "scopes": "read write"});
    let mut rows = vec![
        ("accounts", json!({"id": -99, "username": "mastodon.internal", "private_key": pem(&SERVER_KEY)})),
        ("accounts", cy),
        (
            "keypairs",
            json!({"id": 14, "account_id": id(14), "type": 0, "uri": key["id"], "public_key": key["publicKeyPem"]}),
        ),
        ("oauth_applications", app),
    ];

    for (number, name) in (11..).zip(["ann", "bob", "cat"]) {
        let user = json!({
            "id": number, "account_id": id(number), "email": format!("{name}@mail.example"), "approved": true,
            "encrypted_password": hash(PASSWORD), "confirmed_at": DATE, "otp_secret": totp_secret,
            "otp_backup_codes": [hash(RECOVERY_CODE)], "otp_required_for_login": name == "bob",
        });
        let scopes = if name == "cat" { "read" } else { "read write" };
        let token = json!({"id": number, "resource_owner_id": number, "application_id": 2, "scopes": scopes, "token": format!("{TOKEN}{name}")});
        let key = json!({"id": number, "account_id": id(number), "type": 0, "local_fragment": "#rsa-1", "private_key": member_key});
        let account =
            json!({"id": id(number), "username": name, "locked": name == "bob", "id_scheme": u8::from(name == "cat")});
        rows.extend([("accounts", account), ("keypairs", key), ("users", user), ("oauth_access_tokens", token)]);
    }
    rows
}

fn posts(scene: &Scene) -> Rows {
    let post = |number, by, text: &str, visibility, more| {
        (
            "statuses",
            with(json!({"id": id(number), "account_id": id(by), "text": text, "visibility": visibility}), more),
        )
    };
    let media = |number| {
        let row = json!({"id": number, "status_id": id(1), "type": 0, "file_file_name": "one.png", "file_content_type": "image/png"});
        ("media_attachments", row)
    };
    let edit = |number, text| {
        ("status_edits", json!({"id": number, "status_id": id(1), "text": text, "ordered_media_attachment_ids": []}))
    };
    vec![
        post(1, 11, "public", 0, json!({"edited_at": "2024-05-02 10:00:00"})),
        post(2, 12, "followers", 2, json!({})),
        post(3, 12, "direct", 3, json!({})),
        post(4, 11, "reply", 0, json!({"in_reply_to_id": id(5)})),
        post(5, 14, "<p>remote<script>x</script></p>", 0, json!({"uri": scene.peer.url("cy/1")})),
        post(6, 11, "damaged", 0, json!({"created_at": null})),
        post(7, 11, "deleted", 0, json!({"deleted_at": DATE})),
        edit(1, "first"),
        edit(2, "public"),
        media(31),
        media(32),
        ("mentions", json!({"id": 1, "status_id": id(3), "account_id": id(13), "silent": true})),
    ]
}

fn records(scene: &Scene) -> Rows {
    let follow = |number, by, of, uri: &str| json!({"id": number, "account_id": id(by), "target_account_id": id(of), "uri": uri});
    let word =
        |number, word| ("custom_filter_keywords", json!({"id": number, "custom_filter_id": id(51), "keyword": word}));
    vec![
        ("follows", follow(1, 11, 12, "-")),
        ("follows", follow(2, 11, 14, &format!("{}/old-follow", scene.base()))),
        ("follows", follow(3, 14, 11, &scene.peer.url("old-follow"))),
        ("follow_requests", follow(1, 13, 12, "-")),
        ("favourites", json!({"id": 44, "account_id": id(11), "status_id": id(5)})),
        ("lists", json!({"id": id(50), "account_id": id(11), "title": "Both", "replies_policy": 0})),
        ("list_accounts", json!({"id": 1, "list_id": id(50), "account_id": id(12)})),
        ("list_accounts", json!({"id": 2, "list_id": id(50), "account_id": id(14)})),
        (
            "custom_filters",
            json!({"id": id(51), "account_id": id(11), "phrase": "Two", "context": ["home"], "action": 0}),
        ),
        ("settings", json!({"id": 1, "var": "timeline_preview", "value": "--- false\n"})),
        word(1, "one"),
        word(2, "two"),
    ]
}

fn column(name: &&str) -> String {
    let kind = match *name {
        "created_at" => &format!("timestamp DEFAULT '{DATE}'"),
        "state" => "integer",
        "context" | "otp_backup_codes" => "text[]",
        _ if BOOLEANS.contains(name) => "boolean DEFAULT false",
        _ if *name == "id" || name.ends_with("_id") => "bigint",
        _ if name.ends_with("_ids") => "bigint[]",
        _ if name.ends_with("_at") => "timestamp",
        _ => "text",
    };
    format!("\"{name}\" {kind}")
}

pub(super) async fn write(scene: &Scene, postgres: &Postgres) -> Known {
    let mut sql = "CREATE TABLE schema_migrations AS SELECT '20260812154114' AS version;".to_owned();
    for (table, columns) in tables(include_str!("../../../../src/takeover/mastodon/columns.txt")) {
        let columns = columns.iter().filter(|name| !OF_FORKS.contains(name));
        sql += &format!("CREATE TABLE {table} ({});", Vec::from_iter(columns.map(column)).join(", "));
    }
    for (table, row) in [accounts(scene), posts(scene), records(scene)].concat() {
        let Value::Object(columns) = &row else { panic!("{row}") };
        let names = Vec::from_iter(columns.keys().map(String::as_str)).join(", ");
        sql += &format!(
            "INSERT INTO {table} ({names}) SELECT {names} FROM jsonb_populate_record(null::{table}, $j${row}$j$);"
        );
    }
    postgres.client().await.batch_execute(&sql).await.unwrap();

    let environment = scene.site.path("env");
    let lines = [
        "RAILS_ENV=development".to_owned(),
        format!("LOCAL_DOMAIN={}", scene.site.gateway()),
        format!("export ACTIVE_RECORD_ENCRYPTION_PRIMARY_KEY=\"{PRIMARY_KEY}\""),
        format!("ACTIVE_RECORD_ENCRYPTION_KEY_DERIVATION_SALT='{SALT}' # from the setup"),
    ];
    std::fs::write(&environment, lines.join("\r\n")).unwrap();
    let picture = "media_attachments/files/000/000/031/original/one.png";
    scene.add_picture(picture);

    let ann = format!("{}/users/ann", scene.base());
    Known {
        command: ["mastodon", "--database", &postgres.address(), "--env", environment.to_str().unwrap()]
            .map(str::to_owned)
            .to_vec(),
        media: scene.media().to_str().unwrap().to_owned(),
        id,
        key_id: format!("{ann}#rsa-1"),
        like: format!("{ann}#likes/44"),
        picture_id: "31".to_owned(),
        picture: format!("/system/{picture}"),
    }
}
