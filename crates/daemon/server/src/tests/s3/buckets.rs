use serde_json::json;
use strongroom_aws::s3::admission::{BucketRequest, BucketResponse};

use super::{Client, OTHER, REGION, allow, deny, head, other_root, policy, root, to};
use crate::workbench::Bench;

/// Returns the status and the error code, if any.
fn status_and_code(response: &BucketResponse) -> (u16, &str) {
    let code = response.body.split_once("<Code>");
    let code = code.and_then(|(_, rest)| rest.split_once("</Code>"));
    (response.status, code.map_or("", |(code, _)| code))
}

async fn check(
    bench: &Bench,
    who: &Client,
    method: &str,
    target: &str,
    body: &str,
    expected: (u16, &str),
) {
    let response = bench.execute(who, method, target, body).await;
    assert_eq!(
        status_and_code(&response),
        expected,
        "{method} {target}: {}",
        response.body
    );
}

#[tokio::test]
async fn buckets_are_created_listed_and_deleted() {
    let bench = Bench::new().await;
    let created = bench.execute(&root(), "PUT", "/orders", "").await;
    assert_eq!(status_and_code(&created), (200, ""));
    assert!(
        created
            .headers
            .contains(&("location".to_owned(), "/orders".to_owned()))
    );
    let bucket = created.bucket.unwrap();
    assert_eq!((bucket.region.as_str(), bucket.id.len()), (REGION, 32));

    // Names are unique across accounts. In us-east-1, the owner may create a bucket again.
    check(&bench, &root(), "PUT", "/orders", "", (200, "")).await;
    check(
        &bench,
        &other_root(),
        "PUT",
        "/orders",
        "",
        (409, "BucketAlreadyExists"),
    )
    .await;
    let europe = Client {
        region: "eu-west-1",
        ..root()
    };
    let configuration = "<CreateBucketConfiguration><LocationConstraint>eu-west-1</LocationConstraint></CreateBucketConfiguration>";
    check(
        &bench,
        &europe,
        "PUT",
        "/archive",
        "",
        (400, "IllegalLocationConstraintException"),
    )
    .await;
    check(&bench, &europe, "PUT", "/archive", configuration, (200, "")).await;
    check(
        &bench,
        &europe,
        "PUT",
        "/archive",
        configuration,
        (409, "BucketAlreadyOwnedByYou"),
    )
    .await;
    check(
        &bench,
        &root(),
        "PUT",
        "/Orders",
        "",
        (400, "InvalidBucketName"),
    )
    .await;

    let list = bench.execute(&root(), "GET", "/", "").await;
    let names: Vec<_> = list
        .body
        .split("<Name>")
        .skip(1)
        .map(|rest| rest.split('<').next().unwrap())
        .collect();
    assert_eq!(names, ["archive", "orders"]);
    assert!(list.body.contains("<BucketArn>arn:aws:s3:::orders<"));
    assert!(!list.body.contains("<BucketRegion>"), "{}", list.body);
    let page = bench.execute(&root(), "GET", "/?max-buckets=1", "").await;
    let (_, token) = page.body.split_once("<ContinuationToken>").unwrap();
    let next = format!(
        "/?max-buckets=1&continuation-token={}",
        token.split('<').next().unwrap()
    );
    let next = bench.execute(&root(), "GET", &next, "").await;
    assert!(next.body.contains("<Name>orders</Name>") && !next.body.contains("ContinuationToken"));
    let other = bench.execute(&other_root(), "GET", "/", "").await;
    assert!(!other.body.contains("<Name>"), "{}", other.body);

    let location = bench.execute(&europe, "GET", "/archive?location", "").await;
    assert!(
        location.body.contains(">eu-west-1</LocationConstraint>"),
        "{}",
        location.body
    );
    // SDKs read the bucket's Region from the error.
    let elsewhere = bench.execute(&root(), "HEAD", "/archive", "").await;
    assert_eq!((elsewhere.status, elsewhere.body.as_str()), (400, ""));
    assert!(
        elsewhere
            .headers
            .contains(&("x-amz-bucket-region".to_owned(), "eu-west-1".to_owned()))
    );

    check(
        &bench,
        &other_root(),
        "DELETE",
        "/orders",
        "",
        (403, "AccessDenied"),
    )
    .await;
    let deleted = bench.execute(&root(), "DELETE", "/orders", "").await;
    assert_eq!(
        (deleted.status, deleted.bucket.unwrap().id),
        (204, bucket.id.clone())
    );
    check(
        &bench,
        &root(),
        "DELETE",
        "/orders",
        "",
        (404, "NoSuchBucket"),
    )
    .await;
    let again = bench.execute(&other_root(), "PUT", "/orders", "").await;
    assert_ne!(again.bucket.unwrap().id, bucket.id);
}

#[tokio::test]
async fn settings_have_defaults_and_can_be_changed() {
    let bench = Bench::new().await;
    bench.create_bucket("orders").await;
    let kms = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>alias/a</KMSMasterKeyID></ApplyServerSideEncryptionByDefault><BucketKeyEnabled>true</BucketKeyEnabled></Rule></ServerSideEncryptionConfiguration>";
    let kms_returned = "<Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>alias/a</KMSMasterKeyID></ApplyServerSideEncryptionByDefault><BucketKeyEnabled>true</BucketKeyEnabled><BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes></Rule>";
    let owned = "<Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>AES256</SSEAlgorithm></ApplyServerSideEncryptionByDefault><BucketKeyEnabled>false</BucketKeyEnabled><BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes></Rule>";
    let all_blocked = "<BlockPublicAcls>true</BlockPublicAcls><IgnorePublicAcls>true</IgnorePublicAcls><BlockPublicPolicy>true</BlockPublicPolicy><RestrictPublicBuckets>true</RestrictPublicBuckets>";
    let enforced = "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>";
    let tags = "<Tagging><TagSet><Tag><Key>team</Key><Value>blue</Value></Tag></TagSet></Tagging>";
    let versions = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
    // Columns: setting, initial value, update, value after the update, and value after deletion.
    for (setting, first, change, then, deleted) in [
        ("encryption", owned, kms, kms_returned, Some(owned)),
        (
            "publicAccessBlock",
            all_blocked,
            "<PublicAccessBlockConfiguration><BlockPublicAcls>TRUE</BlockPublicAcls></PublicAccessBlockConfiguration>",
            "<BlockPublicAcls>true</BlockPublicAcls><IgnorePublicAcls>false</IgnorePublicAcls>",
            Some("NoSuchPublicAccessBlockConfiguration"),
        ),
        (
            "ownershipControls",
            "BucketOwnerEnforced",
            enforced,
            "BucketOwnerEnforced",
            Some("OwnershipControlsNotFoundError"),
        ),
        (
            "tagging",
            "NoSuchTagSet",
            tags,
            "<TagSet><Tag><Key>team</Key><Value>blue</Value></Tag></TagSet>",
            Some("NoSuchTagSet"),
        ),
        (
            "versioning",
            "\"></VersioningConfiguration>",
            versions,
            "<Status>Enabled</Status>",
            None,
        ),
    ] {
        let target = format!("/orders?{setting}");
        let who = root();
        let read = || bench.execute(&who, "GET", &target, "");
        let found = read().await.body;
        assert!(found.contains(first), "{setting}: {found}");
        let status = if setting == "tagging" { 204 } else { 200 };
        check(&bench, &root(), "PUT", &target, change, (status, "")).await;
        let found = read().await.body;
        assert!(found.contains(then), "{setting}: {found}");
        if let Some(deleted) = deleted {
            check(&bench, &root(), "DELETE", &target, "", (204, "")).await;
            let found = read().await.body;
            assert!(found.contains(deleted), "{setting}: {found}");
        }
    }
}

#[tokio::test]
async fn unsupported_settings_read_as_unconfigured() {
    let bench = Bench::new().await;
    bench.create_bucket("orders").await;
    for (setting, expected) in [
        ("lifecycle", (404, "NoSuchLifecycleConfiguration")),
        ("cors", (404, "NoSuchCORSConfiguration")),
        ("website", (404, "NoSuchWebsiteConfiguration")),
        (
            "replication",
            (404, "ReplicationConfigurationNotFoundError"),
        ),
        ("object-lock", (404, "ObjectLockConfigurationNotFoundError")),
        ("policy", (404, "NoSuchBucketPolicy")),
        ("policyStatus", (404, "NoSuchBucketPolicy")),
        ("logging", (200, "")),
        ("notification", (200, "")),
        ("requestPayment", (200, "")),
        ("accelerate", (200, "")),
        ("acl", (200, "")),
        ("inventory", (405, "MethodNotAllowed")),
    ] {
        check(
            &bench,
            &root(),
            "GET",
            &format!("/orders?{setting}"),
            "",
            expected,
        )
        .await;
    }
    let refused = (400, "AccessControlListNotSupported");
    let acl = head("PUT", "/orders?acl", &[("x-amz-acl", "private")]);
    assert_eq!(
        status_and_code(&bench.execute_with(&root(), acl, "").await),
        refused
    );
    let dsse = "<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault><SSEAlgorithm>aws:kms:dsse</SSEAlgorithm></ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>";
    check(
        &bench,
        &root(),
        "PUT",
        "/orders?encryption",
        dsse,
        (501, "NotImplemented"),
    )
    .await;
    let with_key = dsse.replace(
        "aws:kms:dsse</SSEAlgorithm>",
        "AES256</SSEAlgorithm><KMSMasterKeyID>a</KMSMasterKeyID>",
    );
    check(
        &bench,
        &root(),
        "PUT",
        "/orders?encryption",
        &with_key,
        (400, "InvalidArgument"),
    )
    .await;
    check(
        &bench,
        &root(),
        "PUT",
        "/orders?tagging",
        "<Tagging/>",
        (400, "MalformedXML"),
    )
    .await;
}

#[tokio::test]
async fn policies_must_name_the_bucket_and_existing_principals() {
    let bench = Bench::new().await;
    bench.create_bucket("orders").await;
    let dave = bench
        .add_client("dave", &json!([allow("s3:ListAllMyBuckets", "*")]))
        .await;
    let arn = format!("arn:aws:iam::{}:user/dave", super::ACCOUNT);
    let read = |principal: &str, resource: &str| {
        policy(&json!([to(
            principal,
            allow("s3:GetBucketTagging", resource)
        )]))
    };
    let put = |document: String| {
        let bench = &bench;
        async move {
            bench
                .execute(&root(), "PUT", "/orders?policy", &document)
                .await
        }
    };
    let bucket = "arn:aws:s3:::orders";
    for (document, code) in [
        ("[".to_owned(), "MalformedPolicy"),
        (read(&arn, "arn:aws:s3:::other"), "MalformedPolicy"),
        (
            read(&arn.replace("dave", "nobody"), bucket),
            "MalformedPolicy",
        ),
        (
            read(&arn, bucket).replace("s3:Get", "kms:Get"),
            "MalformedPolicy",
        ),
        // A new bucket blocks all public access.
        (read("*", bucket), "AccessDenied"),
    ] {
        assert_eq!(
            status_and_code(&put(document.clone()).await).1,
            code,
            "{document}"
        );
    }
    assert_eq!(put(read(&arn, bucket)).await.status, 204);
    let returned = bench.execute(&root(), "GET", "/orders?policy", "").await;
    assert!(
        returned.body.starts_with(r#"{"Statement":[{"#) && returned.body.contains(&arn),
        "{}",
        returned.body
    );
    let status = bench
        .execute(&root(), "GET", "/orders?policyStatus", "")
        .await;
    assert!(
        status.body.contains("<IsPublic>false</IsPublic>"),
        "{}",
        status.body
    );
    check(
        &bench,
        &dave,
        "GET",
        "/orders?tagging",
        "",
        (404, "NoSuchTagSet"),
    )
    .await;
    let denied = bench.execute(&dave, "GET", "/orders?encryption", "").await;
    let text = format!(
        "User: {arn} is not authorized to perform: s3:GetEncryptionConfiguration on resource: &quot;{bucket}&quot; because no identity-based policy allows the s3:GetEncryptionConfiguration action"
    );
    assert!(denied.body.contains(&text), "{}", denied.body);
    // The owner's root user cannot be locked out.
    let locked = policy(&json!([to("*", deny("s3:*", bucket))]));
    assert_eq!(put(locked).await.status, 204);
    check(
        &bench,
        &root(),
        "GET",
        "/orders?tagging",
        "",
        (403, "AccessDenied"),
    )
    .await;
    check(&bench, &root(), "DELETE", "/orders?policy", "", (204, "")).await;
    check(
        &bench,
        &root(),
        "GET",
        "/orders?tagging",
        "",
        (404, "NoSuchTagSet"),
    )
    .await;
}

#[tokio::test]
async fn anonymous_callers_can_only_read_settings_that_a_policy_allows() {
    let bench = Bench::new().await;
    bench.create_bucket("orders").await;
    let unsigned = |method: &'static str| {
        let message = BucketRequest {
            head: head(method, "/orders?tagging", &[]),
            body: b"<Tagging><TagSet/></Tagging>".to_vec(),
        };
        let bench = &bench;
        async move { bench.message(&message).await.unwrap() }
    };
    assert_eq!(
        status_and_code(&unsigned("GET").await),
        (403, "AccessDenied")
    );
    let all = json!([to("*", allow("s3:*", "arn:aws:s3:::orders"))]);
    bench.open_bucket("orders", &all).await;
    assert_eq!(
        status_and_code(&unsigned("GET").await),
        (404, "NoSuchTagSet")
    );
    assert_eq!(
        status_and_code(&unsigned("PUT").await),
        (403, "AccessDenied")
    );
    let other_root = other_root();
    check(
        &bench,
        &other_root,
        "GET",
        "/orders?tagging",
        "",
        (404, "NoSuchTagSet"),
    )
    .await;
    let expected = head(
        "GET",
        "/orders?tagging",
        &[("x-amz-expected-bucket-owner", OTHER)],
    );
    assert_eq!(
        status_and_code(&bench.execute_with(&other_root, expected, "").await).1,
        "AccessDenied"
    );
}
