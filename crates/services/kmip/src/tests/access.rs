use rcgen::{CertificateParams, KeyPair, date_time_ymd};
use strongroom_aws::kmip::Client;
use strongroom_crypto::digest::sha256;

use super::*;
use crate::clients::{authenticate, report_expiry};

#[tokio::test]
async fn every_operation_on_an_object_needs_its_space_its_action_and_a_certificate() {
    let bench = Bench::new().await;
    let id = bench
        .client("a")
        .await
        .create(vec![named("k")])
        .await
        .unwrap();
    let (other, signer) = (bench.client("b").await, Peer(&bench, bench.user("a")));
    let operations = crate::OPERATIONS
        .iter()
        .map(|row| &row.op)
        .filter(|op| crate::is_for_clients(op));
    for op in operations
        .filter(|op| !["Create", "CreateKeyPair", "Locate", "Register"].contains(&op.name))
    {
        assert_eq!(
            other.on(op.name, &id).await,
            Err("ItemNotFound"),
            "{}",
            op.name
        );
        assert_eq!(
            signer.on(op.name, &id).await,
            Err("AuthenticationNotSuccessful")
        );
        let statement = json!({"Effect": "Allow", "NotAction": op.actions[0], "Resource": "*"});
        let owner = bench.client_with("a", statement).await;
        assert_eq!(
            owner.on(op.name, &id).await,
            Err("AccessDeniedException"),
            "{}",
            op.name
        );
    }
    let statement = json!({"Effect": "Allow", "NotAction": "kmip:Revoke", "Resource": "*"});
    let owner = bench.client_with("a", statement).await;
    let expiry = json!({"Attribute": attribute(name::DEACTIVATION_DATE, Scalar::DateTime(0))});
    assert_eq!(
        owner.with("AddAttribute", &id, expiry).await,
        Err("AccessDeniedException")
    );
    assert_eq!(other.locate(vec![]).await, json!([]));
    assert_eq!(other.locate(vec![named("k")]).await, json!([]));
    for (space, outcome) in [
        ("a", Ok(())),
        ("A", Err("ItemNotFound")),
        ("a/b", Err("PermissionDenied")),
    ] {
        let moved = bench.tagged_client("b", "kmip:space", space).await;
        assert_eq!(moved.on("Get", &id).await, outcome, "{space}");
    }
}

#[tokio::test]
async fn a_disabled_kms_key_stops_every_use_but_leaves_the_state() {
    let bench = Bench::new().await;
    let key = bench.call("CreateKey", &json!({})).await.unwrap()["KeyMetadata"]["Arn"].take();
    let client = bench
        .tagged_client("a", "kmip:key", key.as_str().unwrap())
        .await;
    let id = client.create(vec![active()]).await.unwrap();
    client.on("Encrypt", &id).await.unwrap();
    bench
        .call("DisableKey", &json!({"KeyId": key}))
        .await
        .unwrap();
    for operation in ["Get", "Encrypt", "Decrypt"] {
        assert_eq!(client.on(operation, &id).await, Err("PermissionDenied"));
    }
    assert!(client.has_state(&id, 2).await);

    bench.client("b").await.create(vec![]).await.unwrap();
    let listed = Peer(&bench, bench.root())
        .call("ListObjects", json!({"KeyArn": key}))
        .await
        .unwrap();
    assert_eq!(listed["Objects"][0]["UniqueIdentifier"], id);
    assert_eq!(listed["Objects"][1], Json::Null);
}

#[tokio::test]
async fn a_space_is_listed_if_it_has_a_client_or_an_object() {
    let bench = Bench::new().await;
    for (user, space) in [("a", "empty"), ("b", "not/a/space")] {
        let certificate = CertificateParams::default().self_signed(&KeyPair::generate().unwrap());
        let body = STANDARD.encode(certificate.unwrap().der());
        let pem = format!("-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----\n");
        bench.tagged_client(user, "kmip:space", space).await;
        let upload = [("UserName", user), ("CertificateBody", pem.as_str())];
        bench.iam("UploadSigningCertificate", &upload).await;
    }
    bench.client("used").await.create(vec![]).await.unwrap();
    bench.client("no-client").await;
    let administrator = Peer(&bench, bench.root());
    for (input, expected) in [
        (json!({}), json!(["empty", "used"])),
        (json!({"Marker": "empty"}), json!(["used"])),
    ] {
        let listed = administrator.call("ListSpaces", input).await.unwrap();
        assert_eq!(listed["Spaces"], expected);
    }
}

#[tokio::test]
async fn a_certificate_identifies_its_first_user_while_it_is_active_and_valid() {
    let bench = Bench::new().await;
    let mut parameters = CertificateParams::default();
    // The bench starts on 15 January 2027.
    parameters.not_after = date_time_ymd(2027, 3, 1);
    let certificate = parameters
        .self_signed(&KeyPair::generate().unwrap())
        .unwrap();
    let body = STANDARD.encode(certificate.der());
    let pem = format!("-----BEGIN CERTIFICATE-----\n{body}\n-----END CERTIFICATE-----\n");
    let client = Client {
        fingerprint: sha256(&[certificate.der()]),
        region: REGION.parse().unwrap(),
        address: [192, 0, 2, 1].into(),
    };
    let outcome = async |account| match authenticate(&bench.core, account, &client).await {
        Ok(caller) => caller.arn,
        Err(failure) => failure.refusal().message.unwrap(),
    };
    let conditions = async || {
        report_expiry(&bench.core).await.unwrap();
        let findings = bench.core.health.findings();
        findings
            .iter()
            .map(|finding| finding.condition.name())
            .collect::<Vec<_>>()
    };
    let account = bench.root().account;
    assert!(outcome(account).await.contains("is unknown"));
    let mut ids = Vec::new();
    for user in ["first", "second"] {
        bench.client(user).await;
        let uploaded = bench
            .iam(
                "UploadSigningCertificate",
                &[("UserName", user), ("CertificateBody", &pem)],
            )
            .await;
        ids.push(uploaded.one("CertificateId").to_owned());
        bench.run(DAY).await;
    }
    for (status, expected) in [("Inactive", "is inactive"), ("Active", "user/first")] {
        bench
            .iam(
                "UpdateSigningCertificate",
                &[
                    ("UserName", "first"),
                    ("CertificateId", &ids[0]),
                    ("Status", status),
                ],
            )
            .await;
        assert!(outcome(account).await.contains(expected));
    }
    assert!(
        outcome("111122223333".parse().unwrap())
            .await
            .contains("is unknown")
    );

    bench.client("first").await.create(vec![]).await.unwrap();
    assert!(conditions().await.is_empty());
    bench.run(DAY * 20).await;
    assert_eq!(conditions().await, ["kmip_certificate_expiring"]);
    bench.run(DAY * 30).await;
    assert_eq!(conditions().await, ["kmip_certificate_expired"]);
    assert!(outcome(account).await.contains("has expired"));

    // A renewal does not show that the client has its new files.
    let renewed = CertificateParams::default()
        .self_signed(&KeyPair::generate().unwrap())
        .unwrap();
    let pem = pem.replace(&body, &STANDARD.encode(renewed.der()));
    let user = ("UserName", "first");
    bench
        .iam(
            "UploadSigningCertificate",
            &[user, ("CertificateBody", &pem)],
        )
        .await;
    assert_eq!(conditions().await, ["kmip_certificate_expired"]);
    bench
        .iam(
            "DeleteSigningCertificate",
            &[user, ("CertificateId", &ids[0])],
        )
        .await;
    assert!(conditions().await.is_empty());
}

#[tokio::test]
async fn the_audit_log_has_names_but_no_material_or_other_values() {
    let bench = Bench::new().await;
    let client = bench.client("a").await;
    let secret = STANDARD.encode("CANARY");
    let object =
        json!({"ObjectType": 7, "SecretDataType": 1, "KeyFormatType": 2, "Material": secret});
    let attributes = [
        named("ledger"),
        attribute("x-pin", Scalar::Text("CANARY".to_owned())),
    ];
    let input = json!({"Object": object, "Attributes": attributes});
    let registered = client.call("Register", input).await.unwrap();
    assert_eq!(
        client.call("Get", registered).await.unwrap()["Object"],
        object
    );
    let mut operations = Vec::new();
    for record in bench.records() {
        let text = format!("{record:?}");
        assert!(
            !text.contains("CANARY") && !text.contains(&secret),
            "{text}"
        );
        if text.contains(":object/a/") {
            assert_eq!(text.contains("ledger"), record.service == "kmip");
            operations.push(record.operation);
        }
    }
    operations.sort();
    operations.dedup();
    assert_eq!(operations, ["Decrypt", "Encrypt", "Get", "Register"]);
}

#[tokio::test]
async fn every_operation_of_administrators_needs_its_action_on_its_space() {
    let bench = Bench::new().await;
    let id = bench.client("a").await.create(vec![]).await.unwrap();
    let object = format!("a/{}", id.as_str().unwrap());
    let input = json!({"Object": object, "Space": "a", "Name": "k", "UserName": "a", "KeyId": "k"});
    for op in crate::OPERATIONS
        .iter()
        .map(|row| &row.op)
        .filter(|op| !crate::is_for_clients(op))
    {
        for statement in [
            json!({"Effect": "Allow", "NotAction": op.actions[0], "Resource": "*"}),
            json!({"Effect": "Allow", "Action": "*", "Resource": "arn:aws:kmip:*:*:object/b/*"}),
        ] {
            let caller = Peer(&bench, bench.user_with("b", json!([statement])).await);
            let outcome = caller.call(op.name, input.clone()).await;
            assert_eq!(outcome, Err("AccessDeniedException"), "{}", op.name);
        }
    }
}

#[tokio::test]
async fn only_a_client_that_may_get_a_password_learns_its_digest() {
    let bench = Bench::new().await;
    let client = bench.client("a").await;
    let object =
        json!({"ObjectType": 7, "SecretDataType": 1, "KeyFormatType": 2, "Material": "AA=="});
    let input = json!({"Object": object, "Attributes": []});
    let id = client.call("Register", input).await.unwrap()["UniqueIdentifier"].take();
    let has_digest = async |client: &Peer<'_>| {
        let all = client.with("GetAttributes", &id, json!({})).await.unwrap();
        all.to_string().contains("Digest")
    };
    assert!(has_digest(&client).await);
    let statement = json!({"Effect": "Allow", "NotAction": "kmip:Get", "Resource": "*"});
    assert!(!has_digest(&bench.client_with("a", statement).await).await);
    let client = bench.client("a").await;
    let hide = json!({"Attribute": attribute(name::EXTRACTABLE, Scalar::Boolean(false))});
    client.with("AddAttribute", &id, hide).await.unwrap();
    let reveal = json!({"Name": name::EXTRACTABLE});
    assert_eq!(
        client.with("DeleteAttribute", &id, reveal).await,
        Err("PermissionDenied")
    );
    assert!(!has_digest(&client).await);
}
