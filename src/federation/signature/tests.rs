//! Checks signatures against the `openssl` command, with the signed texts written out by hand.

use std::process::Command;
use std::sync::LazyLock;

use super::*;

static PKCS8: LazyLock<Vec<u8>> = LazyLock::new(|| SigningKey::generate().unwrap());

const KEY_ID: &str = "https://b.example/bob#main-key";
const NOW: u64 = 1_618_884_475;
const DATE: &str = "Tue, 20 Apr 2021 02:07:55 GMT";
/// The body of the examples in draft-cavage, and its published digest.
const BODY: &[u8] = br#"{"hello": "world"}"#;
const SUM: &str = "X48E9qOokqqrvdts8nOJRJN3OWDUoyWxBf7kbu9DBPE=";

/// Runs `openssl` in a folder with these files, and returns its output.
fn openssl(arguments: &str, files: &[(&str, &[u8])]) -> Vec<u8> {
    let folder = tempfile::tempdir().unwrap();
    for (name, bytes) in files {
        std::fs::write(folder.path().join(name), bytes).unwrap();
    }
    let output = Command::new("openssl").args(arguments.split(' ')).current_dir(&folder).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    output.stdout
}

fn rsa_signature(text: &str) -> String {
    BASE64.encode(&openssl("dgst -sha256 -keyform DER -sign key text", &[("key", &PKCS8), ("text", text.as_bytes())]))
}

fn key() -> SigningKey {
    SigningKey::from_pkcs8(&PKCS8).unwrap()
}

fn request<'a>(headers: &'a [(&'a str, &'a str)]) -> Request<'a> {
    let scheme = "https";
    let authority = "a.example:8443";
    let path_and_query = "/inbox?a=1";
    Request { method: "POST", scheme, authority, path_and_query, headers, body: BODY, now_seconds: NOW }
}

fn signed(method: &str, body: Option<&[u8]>) -> Vec<(&'static str, String)> {
    sign(&key(), KEY_ID, method, &"https://a.example:8443/inbox?a=1#part".parse().unwrap(), body, NOW)
}

fn borrowed<'a>(headers: &'a [(&'static str, String)]) -> Vec<(&'a str, &'a str)> {
    headers.iter().map(|(name, value)| (*name, value.as_str())).collect()
}

#[test]
#[ignore = "needs OpenSSL 3"]
fn openssl_accepts_a_generated_key() {
    let run =
        |options: &str| String::from_utf8(openssl(&format!("rsa -inform DER -in key {options}"), &[("key", &PKCS8)]));
    let report = run("-check -noout -text").unwrap();
    assert!(report.contains("RSA key ok") && report.contains("2048 bit"));
    assert_eq!(run("-pubout").unwrap(), key().public_pem());
    assert_eq!(SigningKey::from_pkcs8(&PKCS8[1..]).err(), Some(KeyError::Invalid));
}

#[test]
#[ignore = "needs OpenSSL 3"]
fn our_signature_is_the_one_that_openssl_makes() {
    let text = format!("(request-target): post /inbox?a=1\nhost: a.example:8443\ndate: {DATE}\ndigest: SHA-256={SUM}");
    let signature = format!(
        r#"keyId="{KEY_ID}",algorithm="rsa-sha256",headers="(request-target) host date digest",signature="{}""#,
        rsa_signature(&text)
    );
    assert_eq!(
        borrowed(&signed("POST", Some(BODY))),
        [("Host", "a.example:8443"), ("Date", DATE), ("Digest", &format!("SHA-256={SUM}")), ("Signature", &signature)]
    );
}

#[test]
fn a_signature_holds_only_for_its_request() {
    let headers = signed("POST", Some(BODY));
    let pem = key().public_pem();
    let headers = borrowed(&headers);
    let good = request(&headers);
    let check = |request| Signature::parse(&request).map(|signature| signature.verify(&pem));
    assert_eq!(Signature::parse(&good).unwrap().key_id().as_str(), KEY_ID);
    for (request, expected) in [
        (good, Ok(true)),
        (Request { now_seconds: NOW + 12 * 3600, ..good }, Ok(true)),
        (Request { now_seconds: NOW - 3600, ..good }, Ok(true)),
        (Request { now_seconds: NOW + 12 * 3600 + 1, ..good }, Err(SignatureError::Time)),
        (Request { now_seconds: NOW - 3601, ..good }, Err(SignatureError::Time)),
        (Request { body: b"{}", ..good }, Err(SignatureError::Digest)),
        (Request { body: b"", ..good }, Err(SignatureError::Digest)),
        (Request { authority: "a.example", ..good }, Ok(false)),
        (Request { path_and_query: "/inbox?a=2", ..good }, Ok(false)),
        (Request { method: "PUT", ..good }, Ok(false)),
        (Request { headers: &headers[..3], ..good }, Err(SignatureError::Missing)),
    ] {
        assert_eq!(check(request), expected, "{request:?}");
    }
    let get = signed("GET", None);
    let get = borrowed(&get);
    assert_eq!(check(Request { method: "GET", body: b"", ..request(&get) }), Ok(true));
}

#[test]
fn a_signature_must_cover_the_request() {
    let digest = format!("SHA-256={SUM}");
    let error = |name, value: &str| {
        Signature::parse(&request(&[("date", DATE), ("digest", &digest), (name, value), ("signature", "s=:AA==:")]))
            .err()
    };
    for (names, part) in [
        ("host date digest", "target"),
        ("(request-target) date digest", "host"),
        ("(request-target) host digest", "date"),
        ("(request-target) host date", "digest"),
    ] {
        let header = format!(r#"keyId="{KEY_ID}",created={NOW},headers="{names}",signature="AA==""#);
        assert_eq!(error("signature", &header), Some(SignatureError::NotCovered(part)));
    }
    for (names, part) in [
        (r#""@target-uri" "date" "digest""#, "method"),
        (r#""@method" "@authority" "date" "digest""#, "target"),
        (r#""@method" "@path" "date" "digest""#, "host"),
        (r#""@method" "@target-uri" "digest""#, "date"),
        (r#""@method" "@target-uri" "date""#, "digest"),
    ] {
        let input = format!(r#"s=({names});keyid="{KEY_ID}""#);
        assert_eq!(error("signature-input", &input), Some(SignatureError::NotCovered(part)));
    }
    assert_eq!(error("signature", r#"algorithm="hmac-sha256""#), Some(SignatureError::Algorithm));
}

#[test]
#[ignore = "needs OpenSSL 3"]
fn hs2019_without_the_query_verifies_with_either_key_format() {
    let text = format!("(request-target): post /inbox\n(created): {NOW}\nhost: a.example:8443\ndigest: sha-256={SUM}");
    let header = format!(
        r#"keyId="{KEY_ID},1", algorithm="hs2019", created={NOW}, headers="(request-target) (created) host digest", signature="{}""#,
        rsa_signature(&text)
    );
    let signature =
        Signature::parse(&request(&[("Digest", &format!("sha-256={SUM}")), ("Signature", &header)])).unwrap();
    let pkcs1 = String::from_utf8(openssl("rsa -inform DER -in key -RSAPublicKey_out", &[("key", &PKCS8)])).unwrap();
    assert_eq!(signature.key_id().fragment(), Some("main-key,1"));
    assert!(signature.verify(&pkcs1) && signature.verify(&key().public_pem().replace('\n', " ")));
    assert!(!signature.verify("") && !signature.verify(&pkcs1[..200]));
}

#[test]
#[ignore = "needs OpenSSL 3"]
fn rfc_9421_verifies_with_rsa_and_ed25519_but_not_with_a_short_key() {
    let digest = format!("sha-256=:{SUM}:");
    let input = format!(r#"("@method" "@target-uri" "content-digest");created={NOW};expires={NOW};keyid="{KEY_ID}""#);
    let text = format!(
        "\"@method\": POST\n\"@target-uri\": https://a.example:8443/inbox?a=1\n\"content-digest\": {digest}\n\
         \"@signature-params\": {input}"
    );
    let parse = |signature: &str, now_seconds| {
        let input = format!("sig1={input}");
        let signature = format!("other=:AA==:, sig1=:{signature}:");
        let headers = [("Content-Digest", digest.as_str()), ("Signature-Input", &input), ("Signature", &signature)];
        Signature::parse(&Request { now_seconds, ..request(&headers) })
    };
    assert!(parse(&rsa_signature(&text), NOW).unwrap().verify(&key().public_pem()));
    assert_eq!(parse("AA==", NOW + 3601).err(), Some(SignatureError::Time));
    for (algorithm, is_accepted) in [("ed25519", true), ("rsa -pkeyopt rsa_keygen_bits:1024", false)] {
        let private = openssl(&format!("genpkey -algorithm {algorithm}"), &[]);
        let files = [("key", private.as_slice()), ("text", text.as_bytes())];
        let signature = BASE64.encode(&openssl("pkeyutl -sign -rawin -inkey key -in text", &files));
        let signature = parse(&signature, NOW).unwrap();
        assert_eq!(signature.verify(&String::from_utf8(openssl("pkey -in key -pubout", &files)).unwrap()), is_accepted);
        assert!(!signature.verify(&key().public_pem()));
    }
}
