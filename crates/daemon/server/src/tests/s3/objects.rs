use std::borrow::Cow;

use serde_json::json;
use strongroom_aws::s3::Code;
use strongroom_aws::s3::admission::{Admit, Deletion, Details, Encryption, ObjectState};

use super::{ACCOUNT, Client, allow, client, deny, head, other_root, root, to};
use crate::workbench::Bench;

const OBJECTS: &str = "arn:aws:s3:::orders/*";
const READ: &str = "s3:GetObject";

/// Checks the admission of a GetObject from `who`, or from an anonymous client.
async fn check(bench: &Bench, who: Option<&Client>, bucket: &str, expected: Result<(), Code>) {
    let get = head("GET", &format!("/{bucket}/a"), &[]);
    let result = match who {
        Some(who) => bench.admit(who, get).await,
        None => bench.admit_sent(get).await,
    };
    let result = result.map(drop).map_err(|error| error.code);
    assert_eq!(result, expected, "{who:?} {bucket}");
}

#[tokio::test]
async fn identity_and_bucket_policies_together_control_reads() {
    let bench = Bench::new().await;
    let all = format!("arn:aws:s3:::{}", "*");
    let reader = bench
        .add_client("reader", &json!([allow(READ, &all)]))
        .await;
    let nobody = bench
        .add_client("nobody", &json!([allow("s3:ListBucket", &all)]))
        .await;
    let of = |bucket: &str| format!("arn:aws:s3:::{bucket}/*");
    let user = |name: &str| format!("arn:aws:iam::{ACCOUNT}:user/{name}");
    let denied = Err(Code::AccessDenied);
    // Columns: the owner's root user, a user with s3:GetObject, a user without it, another
    // account's root user, and an anonymous client.
    for (bucket, statements, expected) in [
        (
            "closed",
            json!(null),
            [Ok(()), Ok(()), denied, denied, denied],
        ),
        (
            "shared",
            json!([to(super::OTHER, allow(READ, &of("shared")))]),
            [Ok(()), Ok(()), denied, Ok(()), denied],
        ),
        (
            "public",
            json!([to("*", allow(READ, &of("public")))]),
            [Ok(()), Ok(()), Ok(()), Ok(()), Ok(())],
        ),
        (
            "named",
            json!([to(&user("nobody"), allow(READ, &of("named")))]),
            [Ok(()), Ok(()), Ok(()), denied, denied],
        ),
        (
            "refused",
            json!([
                to("*", allow(READ, &of("refused"))),
                to(&user("reader"), deny("s3:*", &of("refused")))
            ]),
            [Ok(()), denied, Ok(()), Ok(()), Ok(())],
        ),
    ] {
        bench.create_bucket(bucket).await;
        if !statements.is_null() {
            bench.open_bucket(bucket, &statements).await;
        }
        let callers = [
            Some(root()),
            Some(reader.clone()),
            Some(nobody.clone()),
            Some(other_root()),
            None,
        ];
        for (who, expected) in callers.iter().zip(expected) {
            check(&bench, who.as_ref(), bucket, expected).await;
        }
    }
    // RestrictPublicBuckets limits a public bucket to its owner's account.
    let block = "<PublicAccessBlockConfiguration><RestrictPublicBuckets>true</RestrictPublicBuckets></PublicAccessBlockConfiguration>";
    let put = bench
        .execute(&root(), "PUT", "/public?publicAccessBlock", block)
        .await;
    assert_eq!(put.status, 200);
    check(&bench, Some(&reader), "public", Ok(())).await;
    check(&bench, Some(&other_root()), "public", denied).await;
    check(&bench, None, "public", denied).await;
    check(&bench, Some(&root()), "absent", Err(Code::NoSuchBucket)).await;
}

#[tokio::test]
async fn admission_verifies_the_signature_and_describes_the_caller() {
    let bench = Bench::new().await;
    bench.create_bucket("orders").await;
    let admitted = bench
        .admit(&root(), head("GET", "/orders/a%20b?x-id=GetObject", &[]))
        .await
        .unwrap();
    assert_eq!((admitted.sealing, admitted.may_list), (None, true));
    assert_eq!(admitted.caller.account.as_deref(), Some(ACCOUNT));
    assert!(admitted.session.is_some());
    let lister = bench
        .add_client("lister", &json!([allow(READ, OBJECTS)]))
        .await;
    let admitted = bench
        .admit(&lister, head("GET", "/orders/a", &[]))
        .await
        .unwrap();
    assert!(!admitted.may_list);
    // A signature covers the path as it was sent.
    let mut changed = root().signed(&bench, head("GET", "/orders/a%20b", &[]), b"");
    changed.target = "/orders/a%20c".to_owned();
    let error = bench.admit_sent(changed).await.unwrap_err();
    assert_eq!(error.code, Code::SignatureDoesNotMatch);
    let unknown = client("AKIAIOSFODNN7EXAMPLE", "x");
    let error = bench
        .admit(&unknown, head("GET", "/orders/a", &[]))
        .await
        .unwrap_err();
    assert_eq!(error.code, Code::InvalidAccessKeyId);
}

#[tokio::test]
async fn condition_keys_have_the_values_of_the_request() {
    let bench = Bench::new().await;
    bench.create_bucket("orders").await;
    let under = |key: &str, value: &str, action: &str| {
        let mut statement = allow(action, "arn:aws:s3:::orders*");
        statement["Condition"] = json!({"StringEquals": {key: value}});
        json!([statement])
    };
    let found = ObjectState {
        has_unknown_tags: false,
        tags: vec![("team".to_owned(), "blue".to_owned())],
        bucket_key: None,
    };
    let cases = [
        (
            "s3:prefix",
            "home/",
            "s3:ListBucket",
            head("GET", "/orders?list-type=2&prefix=home/", &[]),
            true,
        ),
        (
            "s3:prefix",
            "home/",
            "s3:ListBucket",
            head("GET", "/orders?list-type=2&prefix=home", &[]),
            false,
        ),
        (
            "s3:ExistingObjectTag/team",
            "blue",
            READ,
            head("GET", "/orders/a", &[]),
            true,
        ),
        (
            "s3:ExistingObjectTag/team",
            "red",
            READ,
            head("GET", "/orders/a", &[]),
            false,
        ),
        (
            "s3:RequestObjectTag/a b",
            "c",
            "s3:PutObject*",
            head("PUT", "/orders/a", &[("x-amz-tagging", "a+b=c")]),
            true,
        ),
        (
            "s3:x-amz-server-side-encryption",
            "AES256",
            "s3:PutObject",
            head(
                "PUT",
                "/orders/a",
                &[("x-amz-server-side-encryption", "AES256")],
            ),
            true,
        ),
        (
            "s3:x-amz-server-side-encryption",
            "AES256",
            "s3:PutObject",
            head("PUT", "/orders/a", &[]),
            false,
        ),
        (
            "s3:signatureversion",
            "AWS4-HMAC-SHA256",
            READ,
            head("GET", "/orders/a", &[]),
            true,
        ),
        (
            "s3:VersionId",
            "1",
            "s3:GetObjectVersion",
            head("GET", "/orders/a?versionId=1", &[]),
            true,
        ),
        (
            "aws:SourceIp",
            "203.0.113.7",
            READ,
            head("GET", "/orders/a", &[]),
            true,
        ),
    ];
    for (number, (key, value, action, head, expected)) in cases.into_iter().enumerate() {
        let who = bench
            .add_client(&format!("u{number}"), &under(key, value, action))
            .await;
        let result = bench.admit_found(&who, head, Some(found.clone())).await;
        assert_eq!(result.is_ok(), expected, "{key} {value}: {result:?}");
    }
}

#[tokio::test]
async fn copies_and_deletions_are_decided_for_each_object() {
    let bench = Bench::new().await;
    for bucket in ["orders", "archive"] {
        bench.create_bucket(bucket).await;
    }
    let copy = || {
        head(
            "PUT",
            "/archive/a",
            &[("x-amz-copy-source", "orders/secret/a")],
        )
    };
    let writes = allow("s3:PutObject", "arn:aws:s3:::archive/*");
    let writer = bench.add_client("writer", &json!([writes])).await;
    let error = bench.admit(&writer, copy()).await.unwrap_err();
    assert!(
        error
            .message
            .contains("s3:GetObject on resource: \"arn:aws:s3:::orders/secret/a\""),
        "{error:?}"
    );
    let copier = bench
        .add_client("copier", &json!([writes, allow(READ, OBJECTS)]))
        .await;
    let admitted = bench.admit(&copier, copy()).await.unwrap();
    assert_eq!(admitted.source.unwrap().name, "orders");

    let some = allow("s3:DeleteObject", "arn:aws:s3:::orders/mine/*");
    let cleaner = bench.add_client("cleaner", &json!([some])).await;
    let key = |key: &str, version: Option<&str>| Deletion {
        key: key.to_owned(),
        version: version.map(str::to_owned),
        etag: None,
    };
    let deletions = |objects| Details::Deletions { offset: 0, objects };
    let delete = Admit {
        head: Cow::Owned(cleaner.signed(&bench, head("POST", "/orders?delete", &[]), b"")),
        object: None,
        request_id: "1".into(),
        details: deletions(vec![
            key("mine/a", None),
            key("theirs/a", None),
            key("mine/b", Some("1")),
        ]),
    };
    let admitted = bench.admit_one(delete.clone()).await.unwrap();
    assert_eq!(admitted.refused, [1, 2]);
    let too_many = Admit {
        details: deletions(vec![key("a", None); 1001]),
        ..delete
    };
    assert_eq!(
        bench.admit_one(too_many).await.unwrap_err().code,
        Code::MalformedXml
    );
}

#[tokio::test]
async fn encryption_follows_the_headers_and_the_bucket_default() {
    let bench = Bench::new().await;
    bench.create_bucket("orders").await;
    let (kms, customer) = (
        "x-amz-server-side-encryption",
        "x-amz-server-side-encryption-customer-algorithm",
    );
    let put = |headers: &[(&str, &str)]| head("PUT", "/orders/a", headers);
    let admit = |head| {
        let bench = &bench;
        async move {
            bench
                .admit(&root(), head)
                .await
                .map(|admitted| admitted.sealing)
        }
    };
    assert_eq!(admit(put(&[])).await, Ok(Some(Encryption::Owned)));
    let Ok(Some(Encryption::Kms {
        key,
        is_bucket_key: false,
        ..
    })) = admit(put(&[(kms, "aws:kms")])).await
    else {
        panic!("expected SSE-KMS");
    };
    assert_eq!(key.id, "alias/aws/s3");
    assert_eq!(key.context["aws:s3:arn"], "arn:aws:s3:::orders/a");
    let context = ("x-amz-server-side-encryption-context", "eyJhIjoiYiJ9");
    let bucket_key = ("x-amz-server-side-encryption-bucket-key-enabled", "true");
    let Ok(Some(Encryption::Kms {
        key,
        is_bucket_key: true,
        ..
    })) = admit(put(&[(kms, "aws:kms"), context, bucket_key])).await
    else {
        panic!("expected a bucket key");
    };
    assert_eq!(key.context["aws:s3:arn"], "arn:aws:s3:::orders");
    assert_eq!(key.context["a"], "b");
    for (headers, code) in [
        (&[(customer, "AES256")][..], Code::AccessDenied),
        (
            &[(customer, "AES128")],
            Code::InvalidEncryptionAlgorithmError,
        ),
        (
            &[(customer, "AES256"), (kms, "AES256")],
            Code::InvalidArgument,
        ),
        (&[(kms, "aws:kms:dsse")], Code::NotImplemented),
        (&[(kms, "DES")], Code::InvalidArgument),
        (
            &[
                (kms, "aws:kms"),
                ("x-amz-server-side-encryption-context", "e30"),
            ],
            Code::InvalidArgument,
        ),
        (
            &[("x-amz-acl", "public-read")],
            Code::AccessControlListNotSupported,
        ),
    ] {
        let refused = admit(put(headers)).await.unwrap_err();
        assert_eq!(refused.code, code, "{headers:?}");
    }
    let mut clear = put(&[(kms, "aws:kms")]);
    clear.is_secure = false;
    let refused = admit(clear).await.unwrap_err();
    assert!(
        refused
            .message
            .ends_with("must be made over a secure connection.")
    );
    // An anonymous writer cannot use a KMS key.
    let open = json!([to("*", allow("s3:PutObject", OBJECTS))]);
    bench.open_bucket("orders", &open).await;
    let unsigned = put(&[(kms, "aws:kms")]);
    let refused = bench.admit_sent(unsigned).await.unwrap_err();
    assert_eq!(
        refused.message,
        "Requests specifying Server Side Encryption with AWS KMS managed keys require AWS Signature Version 4."
    );
    let admitted = bench.admit_sent(put(&[])).await.unwrap();
    assert_eq!(
        (admitted.sealing, admitted.session),
        (Some(Encryption::Owned), None)
    );
}

#[tokio::test]
async fn a_development_server_allows_sse_c() {
    let bench = Bench::for_development().await;
    bench.create_bucket("orders").await;
    let algorithm = ("x-amz-server-side-encryption-customer-algorithm", "AES256");
    let put = head("PUT", "/orders/a", &[algorithm]);
    let admitted = bench.admit(&root(), put).await.unwrap();
    assert_eq!(admitted.sealing, Some(Encryption::Customer));
}
