//! The signatures of requests to a bucket. Garage, which the other tests use, accepts more than Amazon does.

use axum::http::Request;
use tokio::task::JoinSet;

use gaggle_testkit::http::s3;
use gaggle_testkit::processes::single::Single;

/// The request, the secret and the signature are those of Amazon's published example of a listing.
#[test]
fn the_mock_accepts_amazons_example_and_nothing_that_differs() {
    let authorization = "AWS4-HMAC-SHA256 Credential=id/20130524/us-east-1/s3/aws4_request,\
        SignedHeaders=host;x-amz-content-sha256;x-amz-date,\
        Signature=34b48302e7b5fa45bde8084f4b7868a86f0a534bc59db6670ed5711ef69dc6f7";
    let verify = |prefix: &str, unsigned: &str, body: &str, time: &str| {
        let request = Request::get(format!("/?prefix={prefix}&max-keys=2"))
            .header("host", "examplebucket.s3.amazonaws.com")
            .header("authorization", authorization)
            .header("x-amz-date", "20130524T000000Z")
            .header("x-amz-content-sha256", "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855")
            .header(unsigned, "value");
        let head = request.body(()).unwrap().into_parts().0;
        let now = format!("2013-05-24T{time}Z").parse().unwrap();
        s3::verify(&head, body.as_bytes(), "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY", now)
    };
    assert_eq!(verify("J", "accept", "", "00:15"), Ok(()));
    assert_eq!(verify("K", "accept", "", "00:15"), Err("SignatureDoesNotMatch"));
    assert_eq!(verify("J", "content-md5", "", "00:15"), Err("HeadersNotSigned"));
    assert_eq!(verify("J", "x-amz-acl", "", "00:15"), Err("HeadersNotSigned"));
    assert_eq!(verify("J", "accept", "body", "00:15"), Err("XAmzContentSHA256Mismatch"));
    assert_eq!(verify("J", "accept", "", "00:16"), Err("RequestTimeTooSkewed"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_signs_every_header_that_amazon_demands() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut server = JoinSet::new();
    let backup = format!("[backup]\nto = 'http://{}/bucket'\ns3_credentials = 'key'", listener.local_addr().unwrap());
    server.spawn(axum::serve(listener, s3::bucket(1)).into_future());
    let mut site = Single::prepare();
    std::fs::write(site.path("key"), "AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=right\nAWS_SESSION_TOKEN=t").unwrap();
    std::fs::write(site.path("topology.toml"), site.topology() + &backup).unwrap();
    site.start().await;
    site.stop();
    for command in ["now", "check"] {
        let ended = site.gaggle(&["backup", command], b"").await;
        assert_eq!(ended.status, Some(0), "{ended:?}");
    }
}
