//! An OpenID provider that a test controls. It demands the client's secret and PKCE, and each code and refresh token works once.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use axum::Router;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode, Uri};
use data_encoding::{BASE64, BASE64URL_NOPAD};
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair};
use ring::{digest, hmac};
use serde_json::{Value, json};

use super::Server;
use gaggle_testkit::http::peer::with;

pub(crate) const SECRET: &str = "the-secret-of-the-client";
/// Every refresh token begins so.
pub(super) const REFRESH: &str = "refresh-token-";

type Fields = BTreeMap<String, String>;
type Shared = Arc<Mutex<Directory>>;

/// How an ID token is signed.
#[derive(Debug, Clone, Copy)]
pub(super) enum Signature {
    Valid,
    AnotherKey,
    Absent,
    /// With the client's secret, although the provider does not list that algorithm.
    Symmetric,
    /// The token is not even a JWT.
    Garbage,
    /// The response has no ID token.
    NoToken,
}

pub(super) struct Directory {
    /// The further claims of each user who exists.
    pub(super) users: BTreeMap<String, Value>,
    /// These replace the claims of ID tokens. A null removes one.
    pub(super) overrides: Value,
    pub(super) signature: Signature,
    pub(super) is_down: bool,
    issuer: String,
    key: EcdsaKeyPair,
    /// The user and the request of each code.
    codes: BTreeMap<String, (String, Fields)>,
    /// The user of each refresh token.
    tokens: BTreeMap<String, String>,
    issued: usize,
}

pub(crate) struct Provider {
    server: Server,
    shared: Shared,
}

fn new_key() -> EcdsaKeyPair {
    let algorithm = &ECDSA_P256_SHA256_FIXED_SIGNING;
    let random = SystemRandom::new();
    let document = EcdsaKeyPair::generate_pkcs8(algorithm, &random).unwrap();
    EcdsaKeyPair::from_pkcs8(algorithm, document.as_ref(), &random).unwrap()
}

fn fields(text: &str) -> Fields {
    form_urlencoded::parse(text.as_bytes()).into_owned().collect()
}

impl Provider {
    pub(crate) async fn start() -> Self {
        let shared = Arc::new(Mutex::new(Directory {
            users: BTreeMap::new(),
            overrides: json!({}),
            signature: Signature::Valid,
            is_down: false,
            issuer: String::new(),
            key: new_key(),
            codes: BTreeMap::new(),
            tokens: BTreeMap::new(),
            issued: 0,
        }));
        let respond = async |State(shared): State<Shared>, uri: Uri, headers: HeaderMap, body: String| {
            let (status, body) = shared.lock().unwrap().respond(uri.path(), &headers, &fields(&body));
            (status, [("content-type", "application/json")], body.to_string())
        };
        let server = Server::start(Router::new().fallback(respond).with_state(Arc::clone(&shared))).await;
        shared.lock().unwrap().issuer.clone_from(&server.url);
        Self { server, shared }
    }

    pub(crate) fn issuer(&self) -> &str {
        &self.server.url
    }

    /// The `[sso]` table of a site. Further keys can follow.
    pub(super) fn settings(&self) -> String {
        format!("[sso]\nissuer = '{}'\nclient_id = 'gaggle'\nclient_secret = '{SECRET}'\n", self.server.url)
    }

    pub(super) fn directory(&self) -> MutexGuard<'_, Directory> {
        self.shared.lock().unwrap()
    }

    pub(super) fn set_groups(&self, user: &str, groups: &[&str]) {
        self.directory().users.insert(user.to_owned(), json!({"groups": groups}));
    }

    /// Logs a user in at the URL that a site has redirected to. Returns the path and query to which the browser goes back.
    pub(super) fn approve(&self, url: &str, user: &str) -> String {
        let request = fields(url.strip_prefix(&format!("{}/authorize?", self.server.url)).expect(url));
        let asked = ["client_id", "response_type", "code_challenge_method"].map(|name| request[name].as_str());
        assert_eq!(asked, ["gaggle", "code", "S256"]);
        assert!(request["scope"].split(' ').any(|scope| scope == "openid"));
        let back: url::Url = request["redirect_uri"].parse().unwrap();

        let mut directory = self.directory();
        directory.users.entry(user.to_owned()).or_insert(json!({}));
        directory.issued += 1;
        let code = format!("code-{}", directory.issued);
        let path = format!("{}?code={code}&state={}", back.path(), request["state"]);
        directory.codes.insert(code, (user.to_owned(), request));
        path
    }
}

impl Directory {
    fn respond(&mut self, path: &str, headers: &HeaderMap, form: &Fields) -> (StatusCode, Value) {
        let issuer = &self.issuer;
        let found = match path {
            _ if self.is_down => return (StatusCode::SERVICE_UNAVAILABLE, json!({})),
            "/.well-known/openid-configuration" => json!({
                "issuer": issuer,
                "authorization_endpoint": format!("{issuer}/authorize"),
                "token_endpoint": format!("{issuer}/token"),
                "jwks_uri": format!("{issuer}/keys"),
                "scopes_supported": ["openid", "offline_access", "groups"],
                "response_types_supported": ["code"],
                "subject_types_supported": ["public"],
                "id_token_signing_alg_values_supported": ["ES256"],
            }),
            "/keys" => {
                let (x, y) = self.key.public_key().as_ref()[1..].split_at(32);
                let [x, y] = [x, y].map(|half| BASE64URL_NOPAD.encode(half));
                json!({"keys": [{"kty": "EC", "crv": "P-256", "use": "sig", "kid": "1", "x": x, "y": y}]})
            }
            "/token" => {
                let expected = format!("Basic {}", BASE64.encode(format!("gaggle:{SECRET}").as_bytes()));
                if headers.get("authorization").is_none_or(|sent| *sent != expected) {
                    return (StatusCode::UNAUTHORIZED, json!({"error": "invalid_client"}));
                }
                let Some(tokens) = self.exchange(form) else {
                    return (StatusCode::BAD_REQUEST, json!({"error": "invalid_grant"}));
                };
                tokens
            }
            _ => return (StatusCode::NOT_FOUND, json!({})),
        };
        (StatusCode::OK, found)
    }

    fn exchange(&mut self, form: &Fields) -> Option<Value> {
        let (user, nonce) = if form["grant_type"] == "refresh_token" {
            (self.tokens.remove(&form["refresh_token"])?, None)
        } else {
            let (user, request) = self.codes.remove(&form["code"])?;
            let challenge = digest::digest(&digest::SHA256, form["code_verifier"].as_bytes());
            let is_same_client = BASE64URL_NOPAD.encode(challenge.as_ref()) == request["code_challenge"]
                && form["redirect_uri"] == request["redirect_uri"];
            is_same_client.then(|| (user, Some(request["nonce"].clone())))?
        };

        let now = jiff::Timestamp::now().as_second();
        let claims = json!({
            "iss": self.issuer, "aud": "gaggle", "sub": user, "nonce": nonce, "iat": now, "auth_time": now, "exp": now + 600,
            "preferred_username": user, "email": format!("{user}@example.org"), "email_verified": true,
        });
        let mut claims = with(with(claims, self.users.get(&user)?.clone()), self.overrides.clone());
        claims.as_object_mut().unwrap().retain(|_, value| !value.is_null());

        self.issued += 1;
        let token = format!("{REFRESH}{}", self.issued);
        self.tokens.insert(token.clone(), user);
        Some(
            json!({"token_type": "Bearer", "access_token": "a", "refresh_token": token, "id_token": self.sign(&claims)}),
        )
    }

    fn sign(&self, claims: &Value) -> Option<String> {
        let token = |algorithm: &str, sign: &dyn Fn(&[u8]) -> Vec<u8>| {
            let parts = [&json!({"alg": algorithm, "kid": "1"}), claims];
            let signed = parts.map(|part| BASE64URL_NOPAD.encode(part.to_string().as_bytes())).join(".");
            Some(format!("{signed}.{}", BASE64URL_NOPAD.encode(&sign(signed.as_bytes()))))
        };
        let with_key =
            |key: &EcdsaKeyPair, text: &[u8]| key.sign(&SystemRandom::new(), text).unwrap().as_ref().to_vec();
        let shared = hmac::Key::new(hmac::HMAC_SHA256, SECRET.as_bytes());
        match self.signature {
            Signature::Valid => token("ES256", &|text| with_key(&self.key, text)),
            Signature::AnotherKey => token("ES256", &|text| with_key(&new_key(), text)),
            Signature::Absent => token("none", &|_| Vec::new()),
            Signature::Symmetric => token("HS256", &|text| hmac::sign(&shared, text).as_ref().to_vec()),
            Signature::Garbage => Some("garbage".to_owned()),
            Signature::NoToken => None,
        }
    }
}
