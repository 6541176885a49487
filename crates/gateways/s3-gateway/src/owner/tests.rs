//! The owners of requests.

use super::Owner;

fn key(id: &str) -> Owner {
    Owner::AccessKey(id.to_owned())
}

#[test]
fn a_request_belongs_to_its_access_key_or_else_its_bucket() {
    let bucket = |name: &str| Owner::Bucket(name.to_owned());
    for (target, header, expected) in [
        ("/", Some("AWS4-HMAC-SHA256 Credential=K1/2026"), key("K1")),
        ("/?Credential=other", Some("AWS K2:c2ln"), key("K2")),
        ("/?a=b&X-Amz-Credential=K3%2F2026", None, key("K3")),
        ("/?AWSAccessKeyId=K4&Expires=1", None, key("K4")),
        ("/orders/key?acl", None, bucket("s3/orders")),
        ("/", Some("Bearer token"), bucket("s3/")),
    ] {
        let mut request = http::Request::get(target).header("host", "s3");
        if let Some(header) = header {
            request = request.header("authorization", header);
        }
        assert_eq!(Owner::claimed_by(&request.body(()).unwrap()), expected);
    }
}
