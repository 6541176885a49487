use rcgen::{CertificateParams, KeyPair};
use strongroom_base::hex;
use strongroom_core::storage::records::{Millis, Record};
use strongroom_workbench::all_at_once;

use super::*;
use crate::deletion::delete_due;
use crate::records::{
    ObjectDeletionRecord, ObjectNameRecord, ObjectRecord, Space, SpaceRecord, State,
};
use crate::{parts, tables};

#[tokio::test]
async fn states_follow_operations_even_if_the_clock_goes_back() {
    let bench = Bench::new().await;
    let client = bench.client("a").await;
    let id = client.create(vec![]).await.unwrap();
    let denied = Err("PermissionDenied");
    for (operation, outcome, state) in [
        ("Get", Ok(()), 1),
        ("Encrypt", denied, 1),
        ("Activate", Ok(()), 2),
        ("Encrypt", Ok(()), 2),
        ("Destroy", denied, 2),
        ("Revoke", Ok(()), 3),
        ("Activate", denied, 3),
        ("Encrypt", denied, 3),
        ("Decrypt", Err("CryptographicFailure"), 3),
        ("Get", Ok(()), 3),
    ] {
        assert_eq!(client.on(operation, &id).await, outcome, "{operation}");
        bench.clock.jump_back(Duration::from_secs(2));
        assert!(client.has_state(&id, state).await, "{operation}");
    }
    client
        .with("Revoke", &id, json!({"ReasonCode": 2}))
        .await
        .unwrap();
    client.on("Revoke", &id).await.unwrap();
    assert!(client.has_state(&id, 4).await);
}

#[tokio::test]
async fn attributes_change_only_as_their_rules_allow() {
    let bench = Bench::new().await;
    let client = bench.client("a").await;
    client.create(vec![named("taken")]).await.unwrap();
    let id = client.create(vec![active(), named("old")]).await.unwrap();
    for (attribute, error) in [
        (
            attribute(name::EXTRACTABLE, Scalar::Boolean(true)),
            "PermissionDenied",
        ),
        (
            attribute(name::EXTRACTABLE, Scalar::Integer(0)),
            "InvalidField",
        ),
        (
            attribute(name::STATE, Scalar::Enumeration(1)),
            "PermissionDenied",
        ),
        (
            attribute(name::USAGE_MASK, Scalar::Integer(15)),
            "PermissionDenied",
        ),
        (
            attribute("Usage Limits", Scalar::Integer(1)),
            "FeatureNotSupported",
        ),
        (active(), "PermissionDenied"),
        (named("taken"), "InvalidField"),
        (named(""), "InvalidField"),
    ] {
        for operation in ["AddAttribute", "ModifyAttribute"] {
            let input = json!({"Attribute": attribute});
            assert_eq!(
                client.with(operation, &id, input).await,
                Err(error),
                "{attribute}"
            );
        }
    }
    let input = json!({"Attribute": named("new")});
    client
        .with("ModifyAttribute", &id, input.clone())
        .await
        .unwrap();
    assert_eq!(
        client.with("AddAttribute", &id, input).await,
        Err("InvalidField")
    );
    assert_eq!(client.locate(vec![named("new")]).await, json!([id]));
    client.create(vec![named("old")]).await.unwrap();
    let many = (0..64).map(|number| attribute("x-a", Scalar::Integer(number)));
    assert_eq!(client.create(many.collect()).await, Err("InvalidField"));
}

#[tokio::test]
async fn one_of_several_concurrent_calls_gets_a_name() {
    let bench = Bench::with_late_commits().await;
    let client = bench.client("a").await;
    let outcomes = all_at_once((0..4).map(|_| client.create(vec![named("k")]))).await;
    let errors: Vec<_> = outcomes.into_iter().filter_map(Result::err).collect();
    assert_eq!(errors, ["InvalidField"; 3]);
}

#[tokio::test]
async fn locate_filters_and_pages_from_the_newest_object() {
    let bench = Bench::new().await;
    let client = bench.client("a").await;
    let start = bench.core.env.clock.now().seconds();
    let date = |name, offset: i64| attribute(name, Scalar::DateTime(start + offset));
    let pair = |first, second| {
        attribute(
            "x-a",
            Value::Structure(vec![
                (1, Scalar::Integer(first)),
                (2, Scalar::Integer(second)),
            ]),
        )
    };
    let old = client
        .create(vec![named("k"), date(name::ACTIVATION_DATE, 60)])
        .await
        .unwrap();
    bench.run(DAY).await;
    let new = client.create(vec![pair(1, 2), pair(3, 4)]).await.unwrap();
    for (filters, expected) in [
        (vec![], json!([new, old])),
        (
            vec![attribute(name::STATE, Scalar::Enumeration(2))],
            json!([old]),
        ),
        (
            vec![attribute(name::USAGE_MASK, Scalar::Integer(4))],
            json!([new, old]),
        ),
        (
            vec![attribute(name::USAGE_MASK, Scalar::Integer(5))],
            json!([]),
        ),
        (
            vec![date(name::INITIAL_DATE, -5), date(name::INITIAL_DATE, 5)],
            json!([old]),
        ),
        (vec![pair(3, 4)], json!([new])),
        (vec![pair(1, 4)], json!([])),
        (vec![named("k"), pair(1, 2)], json!([])),
    ] {
        assert_eq!(
            client.locate(filters.clone()).await,
            expected,
            "{filters:?}"
        );
    }
    let input = json!({"Attributes": [], "OffsetItems": 1, "MaximumItems": 1});
    assert_eq!(
        client.call("Locate", input).await,
        Ok(json!({"LocatedItems": 2, "UniqueIdentifiers": [old]}))
    );
}

#[tokio::test]
async fn a_destroyed_object_can_be_restored_for_30_days() {
    let bench = Bench::new().await;
    let (client, administrator) = (bench.client("a").await, Peer(&bench, bench.root()));
    let restore = async |id: &Json, name: Option<&str>| {
        let object = format!("a/{}", id.as_str().unwrap());
        let input = json!({"Object": object, "Name": name, "Activate": true});
        administrator.call("RestoreObject", input).await.map(drop)
    };
    let kept = client.create(vec![named("k")]).await.unwrap();
    let material = client.with("Get", &kept, json!({})).await.unwrap();
    let lost = client.create(vec![]).await.unwrap();
    for id in [&kept, &lost] {
        client.on("Revoke", id).await.unwrap();
        client.on("Destroy", id).await.unwrap();
        assert_eq!(client.on("Get", id).await, Err("ItemNotFound"));
    }
    assert_eq!(client.locate(vec![]).await, json!([]));
    client.create(vec![named("k")]).await.unwrap();

    bench.run(DAY * 29).await;
    delete_due(&bench.core).await.unwrap();
    assert_eq!(restore(&kept, None).await, Err("InvalidField"));
    restore(&kept, Some("restored")).await.unwrap();
    bench.run(DAY * 2).await;
    assert_eq!(restore(&lost, None).await, Err("ItemNotFound"));
    delete_due(&bench.core).await.unwrap();
    assert_eq!(client.with("Get", &kept, json!({})).await, Ok(material));
    assert!(client.has_state(&kept, 2).await);
    let listed = administrator.call("ListObjects", json!({})).await.unwrap();
    assert_eq!(listed["Objects"].as_array().unwrap().len(), 2);
    assert!(!bench.core.records.has_any(tables::DELETIONS, &[]).unwrap());
}

#[tokio::test]
async fn an_administrator_can_undo_every_lock_that_a_client_adds() {
    let bench = Bench::new().await;
    let (client, administrator) = (bench.client("a").await, Peer(&bench, bench.root()));
    let statement = json!({"Effect": "Allow", "Action": "kmip:RestoreObject", "Resource": "*"});
    let operator = Peer(
        &bench,
        bench.user_with("operator", json!([statement])).await,
    );
    for (name, value, operation) in [
        (name::EXTRACTABLE, Scalar::Boolean(false), "Get"),
        (name::SENSITIVE, Scalar::Boolean(true), "Get"),
        (
            name::PROCESS_START_DATE,
            Scalar::DateTime(1 << 40),
            "Decrypt",
        ),
        (name::PROTECT_STOP_DATE, Scalar::DateTime(1), "Encrypt"),
    ] {
        let id = client.create(vec![active()]).await.unwrap();
        let sealed = client.with("Encrypt", &id, json!({})).await.unwrap();
        let input = match operation {
            "Decrypt" => json!({"Data": sealed["Data"], "Tag": sealed["Tag"]}),
            _ => json!({}),
        };
        let before = client.with(operation, &id, input.clone()).await.unwrap();
        let lock = json!({"Attribute": attribute(name, value)});
        client.with("ModifyAttribute", &id, lock).await.unwrap();
        client.on("Revoke", &id).await.unwrap();

        let object = format!("a/{}", id.as_str().unwrap());
        let activate = json!({"Object": object, "Activate": true});
        let restored = operator.call("RestoreObject", activate).await.unwrap();
        assert_eq!(restored["Object"]["Locks"], json!([name]));
        let unlock = json!({"Object": object, "Unlock": [name]});
        let denied = operator.call("RestoreObject", unlock.clone()).await;
        assert_eq!(denied, Err("AccessDeniedException"));
        assert!(
            client.with(operation, &id, input.clone()).await.is_err(),
            "{name}"
        );

        let restored = administrator.call("RestoreObject", unlock).await.unwrap();
        assert_eq!(restored["Object"]["Locks"], json!([]));
        assert_eq!(client.with(operation, &id, input).await, Ok(before));
    }
}

#[tokio::test]
async fn nobody_can_lift_the_protection_that_an_object_was_created_with() {
    let bench = Bench::new().await;
    let (client, administrator) = (bench.client("a").await, Peer(&bench, bench.root()));
    for (name, flag, refusal) in [
        (name::EXTRACTABLE, false, "NotExtractable"),
        (name::SENSITIVE, true, "Sensitive"),
    ] {
        let id = client
            .create(vec![attribute(name, Scalar::Boolean(flag))])
            .await
            .unwrap();
        let object = format!("a/{}", id.as_str().unwrap());
        let input = json!({"Object": object, "Unlock": [name]});
        assert_eq!(
            administrator.call("RestoreObject", input).await,
            Err("IllegalOperation")
        );
        assert_eq!(client.on("Get", &id).await, Err(refusal));
    }
}

#[tokio::test]
async fn large_objects_certificates_and_private_keys_can_be_registered() {
    let bench = Bench::new().await;
    let client = bench.client("a").await;
    let register = async |object: &Json| {
        let input = json!({"Object": object, "Attributes": []});
        client.call("Register", input).await.map(drop)
    };
    let secret = |length: usize| {
        let material = STANDARD.encode(vec![1; length]);
        json!({"ObjectType": 7, "SecretDataType": 1, "KeyFormatType": 2, "Material": material})
    };
    let pair = KeyPair::generate().unwrap();
    let certificate = CertificateParams::default().self_signed(&pair).unwrap();
    let objects = [
        secret(4096),
        secret(4097),
        json!({
            "ObjectType": 1, "SecretDataType": 1, "KeyFormatType": 1,
            "Material": STANDARD.encode(certificate.der()),
        }),
        json!({
            "ObjectType": 4, "KeyFormatType": 4, "Algorithm": 26, "Length": 256,
            "Material": STANDARD.encode(pair.serialize_der()),
        }),
    ];
    for object in &objects {
        assert_eq!(register(object).await, Ok(()), "{}", object["ObjectType"]);
    }
}

#[test]
fn records_keep_their_bytes() {
    const SPACE: &str = "836c3131313132323232333333336975732d656173742d316173";
    let space = Space {
        account: "111122223333".parse().unwrap(),
        region: REGION.parse().unwrap(),
        name: "s".to_owned(),
    };
    let fields = [
        Scalar::Integer(1),
        Scalar::LongInteger(1),
        Scalar::BigInteger(vec![1]),
        Scalar::Enumeration(1),
        Scalar::Boolean(true),
        Scalar::Text("t".to_owned()),
        Scalar::Bytes(vec![1]),
        Scalar::DateTime(1),
    ];
    let object = ObjectRecord {
        space: space.clone(),
        id: "i".to_owned(),
        created: Millis(1),
        key_arn: "k".to_owned(),
        ciphertext: vec![9],
        format: 2,
        secret_data_type: Some(1),
        state: State::Deactivated,
        attributes: vec![
            ("a".to_owned(), Scalar::Interval(1).into()),
            (
                "b".to_owned(),
                Value::Structure((0..).zip(fields).collect()),
            ),
        ],
        deletion: Some(Millis(5)),
    };
    let attributes = "82826161820081820a810182616282018188\
        8200820281018201820381018202820481410182038205810182048206\
        81f58205820781617482068208814101820782098101";
    assert_eq!(
        hex::encode(&object.to_bytes()),
        format!("018a{SPACE}616901616b4109020103{attributes}05")
    );
    let name = ObjectNameRecord {
        id: object.id.clone(),
    };
    assert_eq!(hex::encode(&name.to_bytes()), "01816169");
    let key_arn = object.key_arn;
    assert_eq!(hex::encode(&SpaceRecord { key_arn }.to_bytes()), "0181616b");
    let timer = ObjectDeletionRecord {
        space,
        id: object.id,
        due: Millis(5),
    };
    assert_eq!(hex::encode(&timer.to_bytes()), format!("0183{SPACE}616905"));
}

#[test]
fn parts_keep_their_bytes() {
    let stored = b"\0KMIP parts\x01\0\x02ab\0\x01c";
    assert_eq!(parts::join(&[b"ab".to_vec(), b"c".to_vec()]), stored);
    assert_eq!(parts::split(stored).ok(), Some(vec![&b"ab"[..], b"c"]));
    assert!(parts::split(&stored[..stored.len() - 1]).is_err());
    assert_eq!(parts::join(&[b"ab".to_vec()]), b"ab");
}
