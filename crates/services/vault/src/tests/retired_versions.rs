//! `min_decryption_version`, as the callers of KMS's own API meet it.

use serde_json::{Value, json};
use strongroom_aws::transit::MIN_DECRYPTION_VERSION_TAG;

use super::Program;

const TEXT: &str = "dGV4dA==";
const RETIRED: Option<&str> = Some("KMSInvalidStateException");

async fn with_key(kind: &str) -> Program {
    let client = Program::new("kms:*").await;
    let created = client.post("transit/keys/k", json!({ "type": kind }));
    created.await.unwrap();
    client
}

async fn rotate(client: &Program) {
    let rotated = client.post("transit/keys/k/rotate", Value::Null);
    rotated.await.unwrap();
}

async fn set_minimum(client: &Program, version: u32) {
    let body = json!({ "min_decryption_version": version });
    client.post("transit/keys/k/config", body).await.unwrap();
}

/// Returns `input` with one more member.
fn with(input: &Value, name: &str, value: impl Into<Value>) -> Value {
    let mut input = input.clone();
    input[name] = value.into();
    input
}

#[tokio::test]
async fn a_retired_version_neither_signs_nor_verifies() {
    for (kind, [make, check], member, algorithm) in [
        (
            "ed25519",
            ["Sign", "Verify"],
            "Signature",
            ("SigningAlgorithm", "ED25519_SHA_512"),
        ),
        (
            "hmac",
            ["GenerateMac", "VerifyMac"],
            "Mac",
            ("MacAlgorithm", "HMAC_SHA_256"),
        ),
    ] {
        let client = with_key(kind).await;
        let call = async |operation: &str, input: &Value| client.bench.call(operation, input).await;
        let input = json!({"KeyId": "alias/k", "Message": TEXT, algorithm.0: algorithm.1});
        let old = with(
            &input,
            member,
            call(make, &input).await.unwrap()[member].take(),
        );
        rotate(&client).await;
        let current = with(&input, "KeyVersion", 0);
        let new = with(
            &current,
            member,
            call(make, &current).await.unwrap()[member].take(),
        );
        assert_ne!(new[member], old[member]);
        if make == "Sign" {
            for (operation, input) in [(make, &current), (check, &new)] {
                assert_eq!(call(operation, input).await.unwrap()["KeyVersion"], 2);
            }
        }
        for (minimum, refusal) in [(2, RETIRED), (1, None)] {
            set_minimum(&client, minimum).await;
            for (operation, input, expected) in [
                (make, input.clone(), refusal),
                (make, with(&input, "KeyVersion", 1), refusal),
                (check, old.clone(), refusal),
                (check, with(&old, "KeyVersion", 1), refusal),
                (check, new.clone(), None),
                (check, with(&new, "KeyVersion", 2), None),
                (
                    make,
                    with(&input, "KeyVersion", 3),
                    Some("ValidationException"),
                ),
                (
                    make,
                    with(&input, "KeyVersion", "2"),
                    Some("ValidationException"),
                ),
            ] {
                assert_eq!(
                    call(operation, &input).await.err(),
                    expected,
                    "{minimum} {operation} {input}"
                );
            }
        }
    }
}

#[tokio::test]
async fn a_public_key_comes_with_the_versions_that_still_verify() {
    let client = with_key("ed25519").await;
    let first = json!({"KeyId": "alias/k"});
    let current = with(&first, "KeyVersion", 0);
    let read = async |input: &Value| client.bench.call("GetPublicKey", input).await;
    assert_eq!(read(&current).await, read(&first).await);
    for _ in 2..=4 {
        rotate(&client).await;
    }
    set_minimum(&client, 2).await;
    assert_eq!(read(&first).await.err(), RETIRED);
    let found = read(&current).await.unwrap();
    assert_eq!(
        (&found["KeyVersion"], &found["OtherKeyVersions"]),
        (&json!(4), &json!([3, 2]))
    );
    assert_eq!(Ok(found), read(&with(&first, "KeyVersion", 4)).await);
}

#[tokio::test]
async fn a_retired_version_decrypts_for_no_caller_or_service() {
    let client = with_key("aes256-gcm96").await;
    let bench = &client.bench;
    let encrypt = async || {
        let input = json!({"KeyId": "alias/k", "Plaintext": TEXT});
        let mut made = bench.call("Encrypt", &input).await.unwrap();
        json!({"CiphertextBlob": made["CiphertextBlob"].take()})
    };
    let old = encrypt().await;
    let secret = json!({"Name": "s", "SecretString": "value", "KmsKeyId": "alias/k"});
    bench.secrets("CreateSecret", secret).await.unwrap();
    rotate(&client).await;
    let (new, moved) = (encrypt().await, with(&old, "DestinationKeyId", "alias/k"));
    for (minimum, refusal) in [(2, RETIRED), (1, None)] {
        set_minimum(&client, minimum).await;
        assert_eq!(bench.call("Decrypt", &old).await.err(), refusal);
        assert_eq!(bench.call("ReEncrypt", &moved).await.err(), refusal);
        assert_eq!(
            bench.call("Decrypt", &new).await.unwrap()["Plaintext"],
            TEXT
        );
        let read = bench.secrets("GetSecretValue", json!({"SecretId": "s"}));
        assert_eq!(read.await.err(), refusal.and(Some("DecryptionFailure")));
    }
}

#[tokio::test]
async fn a_replica_obeys_the_minimum_of_its_primary_key() {
    let bench = Program::new("kms:*").await.bench;
    let created = bench.call("CreateKey", &json!({"MultiRegion": true})).await;
    let key = json!({"KeyId": created.unwrap()["KeyMetadata"]["KeyId"]});
    let made = bench.call("Encrypt", &with(&key, "Plaintext", TEXT)).await;
    let old = with(
        &key,
        "CiphertextBlob",
        made.unwrap()["CiphertextBlob"].take(),
    );
    let replication = with(&key, "ReplicaRegion", "eu-west-1");
    bench.call("ReplicateKey", &replication).await.unwrap();
    bench.call("RotateKeyOnDemand", &key).await.unwrap();
    let with_minimum = |minimum: &str| {
        let tags = json!([{"TagKey": MIN_DECRYPTION_VERSION_TAG, "TagValue": minimum}]);
        with(&key, "Tags", tags)
    };
    let early = with_minimum("2");
    let refused = bench.call_in("eu-west-1", "TagResource", &early).await;
    assert_eq!(
        refused.err().map(|error| error.exception.name()),
        Some("TagException")
    );
    for (minimum, refusal) in [("2", RETIRED), ("1", None), ("2", RETIRED)] {
        let tagging = with_minimum(minimum);
        bench.call("TagResource", &tagging).await.unwrap();
        let opened = bench.call_in("eu-west-1", "Decrypt", &old).await;
        assert_eq!(opened.err().map(|error| error.exception.name()), refusal);
    }
    let (promotion, tagging) = (with(&key, "PrimaryRegion", "eu-west-1"), with_minimum("2"));
    let refused = bench.call("UpdatePrimaryRegion", &promotion).await;
    assert_eq!(refused.err(), Some("KMSInvalidStateException"));
    let tagged = bench.call_in("eu-west-1", "TagResource", &tagging).await;
    assert!(tagged.is_ok());
    bench.call("UpdatePrimaryRegion", &promotion).await.unwrap();
}
