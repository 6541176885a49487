use std::net::Ipv4Addr;

use strongroom_base::UnixMillis;

use super::super::admission::Head;
use super::super::shapes::*;
use super::super::{Code, Request};
use super::{Response, input, response};
use crate::shape::{self, NoOutput, Shape};

fn read<S: Shape>(target: &str, headers: &[(&str, &str)], body: &str) -> Result<S, Code> {
    let text = |(name, value): &(&str, &str)| ((*name).to_owned(), (*value).to_owned());
    let head = Head {
        method: if target.starts_with("/?") {
            "GET"
        } else {
            "PUT"
        }
        .to_owned(),
        target: target.to_owned(),
        headers: headers.iter().map(text).collect(),
        peer: Ipv4Addr::LOCALHOST.into(),
        is_secure: true,
        is_trusted_loopback: false,
        tls_version: None,
        form: None,
        host_bucket: None,
    };
    let request = Request::parse(&head).map_err(|error| error.code)?;
    let json = input(&request, body.as_bytes(), S::MODEL).map_err(|error| error.code)?;
    shape::decode_json(&json).map_err(|_| Code::MalformedXml)
}

fn serialize<S: Shape>(operation: &str, output: &S) -> Response {
    response(operation, S::MODEL, &shape::encode(output))
}

fn body<S: Shape>(operation: &str, output: &S) -> String {
    let Response { body, .. } = serialize(operation, output);
    let head = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";
    let body = body.strip_prefix(head).unwrap();
    body.replace(" xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"", "")
}

#[test]
fn members_are_read_from_their_locations() {
    let encryption: PutBucketEncryptionRequest = read(
        "/orders?encryption",
        &[("x-amz-expected-bucket-owner", "111122223333")],
        "<ServerSideEncryptionConfiguration xmlns=\"x\"><Rule><ApplyServerSideEncryptionByDefault>\
         <SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>alias/a</KMSMasterKeyID>\
         </ApplyServerSideEncryptionByDefault><BucketKeyEnabled>true</BucketKeyEnabled>\
         <BlockedEncryptionTypes><EncryptionType>SSE-C</EncryptionType></BlockedEncryptionTypes>\
         </Rule></ServerSideEncryptionConfiguration>",
    )
    .unwrap();
    let rule = ServerSideEncryptionRule {
        apply_server_side_encryption_by_default: Some(ServerSideEncryptionByDefault {
            sse_algorithm: ServerSideEncryption::Kms,
            kms_master_key_id: Some("alias/a".into()),
        }),
        bucket_key_enabled: Some(BucketKeyEnabled(true)),
        blocked_encryption_types: Some(BlockedEncryptionTypes {
            encryption_type: Some(EncryptionTypeList(vec![EncryptionType::SseC])),
        }),
    };
    assert_eq!(
        encryption.server_side_encryption_configuration.rules.0,
        [rule]
    );
    assert_eq!(encryption.bucket(), "orders");
    assert_eq!(encryption.expected_owner(), Some("111122223333"));
    let list: ListBucketsRequest = read("/?max-buckets=7&prefix=a%20b", &[], "").unwrap();
    assert_eq!(list.max_buckets, Some(MaxBuckets(7)));
    assert_eq!(list.prefix.unwrap().as_str(), "a b");
    let policy: PutBucketPolicyRequest = read("/b?policy", &[], "{\"a\":\"<\"}").unwrap();
    assert_eq!(policy.policy.as_str(), "{\"a\":\"<\"}");
    let acl: PutBucketAclRequest = read(
        "/b?acl",
        &[],
        "<AccessControlPolicy><AccessControlList><Grant><Grantee xmlns:xsi=\"x\" \
         xsi:type=\"CanonicalUser\"><ID>1</ID></Grantee><Permission>READ</Permission></Grant>\
         </AccessControlList></AccessControlPolicy>",
    )
    .unwrap();
    let grants = acl.access_control_policy.unwrap().grants.unwrap();
    assert_eq!(
        grants.0[0].grantee.as_ref().unwrap().kind,
        Type::CanonicalUser
    );
}

#[test]
fn unknown_members_are_rejected() {
    let check = |body: &str| {
        let read = read::<PutBucketTaggingRequest>("/b?tagging", &[], body);
        assert_eq!(read.err(), Some(Code::MalformedXml), "{body}");
    };
    let tag = "<Tag><Key>a</Key><Value>b</Value></Tag>";
    for body in [
        "<Tagging/>",
        "<TagSet/>",
        &format!("<Tagging><TagSet>{tag}</TagSet><TagSet/></Tagging>"),
        &format!("<Tagging><TagSet>{tag}<Other/></TagSet></Tagging>"),
        "<Tagging><TagSet><Tag><Key>a</Key></Tag></TagSet></Tagging>",
        "<Tagging><TagSet><Tag><Key>a</Key><Value>b</Value><Other/></Tag></TagSet></Tagging>",
        "<Tagging>a<TagSet/></Tagging>",
    ] {
        check(body);
    }
    let refused = read::<PutBucketTaggingRequest>("/b?tagging", &[], "");
    assert_eq!(refused.err(), Some(Code::MissingRequestBodyError));
    let owner = ("x-amz-object-ownership", "Nobody");
    let refused = read::<CreateBucketRequest>("/b", &[owner], "");
    assert_eq!(refused.err(), Some(Code::InvalidArgument));
    let refused = read::<ListBucketsRequest>("/?max-buckets=x", &[], "");
    assert_eq!(refused.err(), Some(Code::InvalidArgument));
}

#[test]
fn responses_are_serialized_as_clients_expect() {
    let bucket = Bucket {
        name: Some("a<b".into()),
        creation_date: Some(CreationDate(UnixMillis(1_795_341_600_999))),
        ..Bucket::default()
    };
    let list = ListBucketsOutput {
        buckets: Some(Buckets(vec![bucket])),
        owner: Some(Owner {
            id: Some("1".into()),
            display_name: None,
        }),
        ..ListBucketsOutput::default()
    };
    assert_eq!(
        body("ListBuckets", &list),
        "<ListAllMyBucketsResult><Buckets><Bucket><Name>a&lt;b</Name>\
         <CreationDate>2026-11-22T10:00:00.000Z</CreationDate></Bucket></Buckets>\
         <Owner><ID>1</ID></Owner></ListAllMyBucketsResult>"
    );
    let location = |constraint: Option<&str>| GetBucketLocationOutput {
        location_constraint: constraint.map(Into::into),
    };
    assert_eq!(
        body("GetBucketLocation", &location(None)),
        "<LocationConstraint></LocationConstraint>"
    );
    assert_eq!(
        body("GetBucketLocation", &location(Some("eu-west-1"))),
        "<LocationConstraint>eu-west-1</LocationConstraint>"
    );
    let rule = OwnershipControlsRule {
        object_ownership: ObjectOwnership::BucketOwnerEnforced,
    };
    let controls = GetBucketOwnershipControlsOutput {
        ownership_controls: Some(OwnershipControls {
            rules: OwnershipControlsRules(vec![rule]),
        }),
    };
    assert_eq!(
        body("GetBucketOwnershipControls", &controls),
        "<OwnershipControls><Rule><ObjectOwnership>BucketOwnerEnforced</ObjectOwnership></Rule></OwnershipControls>"
    );
    let grant = Grant {
        grantee: Some(Grantee {
            display_name: None,
            email_address: None,
            id: Some("1".into()),
            kind: Type::CanonicalUser,
            uri: None,
        }),
        permission: Some(Permission::FullControl),
    };
    let acl = GetBucketAclOutput {
        owner: None,
        grants: Some(Grants(vec![grant])),
    };
    assert_eq!(
        body("GetBucketAcl", &acl),
        "<AccessControlPolicy><AccessControlList><Grant>\
         <Grantee xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type=\"CanonicalUser\"><ID>1</ID></Grantee>\
         <Permission>FULL_CONTROL</Permission></Grant></AccessControlList></AccessControlPolicy>"
    );
    let logging = response("GetBucketLogging", NoOutput::MODEL, b"");
    assert!(logging.body.ends_with("<BucketLoggingStatus xmlns=\"http://s3.amazonaws.com/doc/2006-03-01/\"></BucketLoggingStatus>"));
    let head = HeadBucketOutput {
        bucket_region: Some("eu-west-1".into()),
        access_point_alias: Some(AccessPointAlias(false)),
        bucket_arn: None,
    };
    let serialized = serialize("HeadBucket", &head);
    assert_eq!(serialized.body, "");
    let named = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    assert_eq!(
        serialized.headers,
        [
            named("x-amz-access-point-alias", "false"),
            named("x-amz-bucket-region", "eu-west-1")
        ]
    );
    assert_eq!(
        response("DeleteBucket", NoOutput::MODEL, b""),
        Response::default()
    );
    let policy = GetBucketPolicyOutput {
        policy: Some("{\"a\":\"<\"}".into()),
    };
    assert_eq!(serialize("GetBucketPolicy", &policy).body, "{\"a\":\"<\"}");
}
