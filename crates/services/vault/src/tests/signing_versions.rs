//! The versions of keys that sign or compute HMACs.

use serde_json::{Value, json};

use super::Program;

const INPUT: &str = "dGV4dA==";
/// A type, the path that uses it, and the member of the result.
const KINDS: [(&str, &str, &str); 3] = [
    ("ecdsa-p256", "sign", "signature"),
    ("ed25519", "sign", "signature"),
    ("hmac", "hmac", "hmac"),
];

async fn with_key(kind: &str) -> Program {
    let client = Program::new("kms:*").await;
    client
        .post("transit/keys/k", json!({ "type": kind }))
        .await
        .unwrap();
    client
}

async fn rotate(client: &Program) -> Result<Value, u16> {
    client.post("transit/keys/k/rotate", Value::Null).await
}

#[tokio::test]
async fn each_version_has_its_own_material_and_the_key_governs_all() {
    for (kind, path, member) in KINDS {
        let client = with_key(kind).await;
        let make = async |version: u32| {
            let body = json!({"input": INPUT, "key_version": version});
            let data = client.post(&format!("transit/{path}/k"), body).await?;
            Ok::<_, u16>(data[member].as_str().unwrap().to_owned())
        };
        let verify = async |made: &str| {
            let body = json!({"input": INPUT, member: made});
            Ok::<_, u16>(client.post("transit/verify/k", body).await?["valid"] == true)
        };
        let first = make(0).await.unwrap();
        assert_eq!(rotate(&client).await.unwrap()["latest_version"], 2);
        let second = make(0).await.unwrap();
        assert!(second.starts_with("vault:v2:"), "{second}");
        for (made, expected) in [
            (first.clone(), Ok(true)),
            (make(1).await.unwrap(), Ok(true)),
            (second.clone(), Ok(true)),
            (first.replace(":v1:", ":v2:"), Ok(false)),
            (second.replace(":v2:", ":v1:"), Ok(false)),
            (second.replace(":v2:", ":v3:"), Err(400)),
        ] {
            assert_eq!(verify(&made).await, expected, "{kind} {made}");
        }
        let described = client
            .bench
            .call("DescribeKey", &json!({"KeyId": "alias/k"}))
            .await;
        let key = json!({"KeyId": described.unwrap()["KeyMetadata"]["KeyId"]});
        client.bench.call("DisableKey", &key).await.unwrap();
        assert_eq!([make(1).await, make(2).await], [Err(400), Err(400)]);
        assert_eq!(rotate(&client).await, Err(400));
        client.bench.call("EnableKey", &key).await.unwrap();
        let body = json!({"min_decryption_version": 2});
        client.post("transit/keys/k/config", body).await.unwrap();
        assert_eq!(
            [verify(&first).await, verify(&second).await],
            [Err(400), Ok(true)]
        );
        assert_eq!(make(1).await, Err(400));
    }
}

#[tokio::test]
async fn in_the_api_of_kms_the_key_never_changes() {
    let client = with_key("ed25519").await;
    let observe = async || {
        let key = json!({"KeyId": "alias/k"});
        let described = client.bench.call("DescribeKey", &key).await.unwrap();
        let by_id = json!({"KeyId": described["KeyMetadata"]["KeyId"]});
        let signing =
            json!({"KeyId": "alias/k", "Message": INPUT, "SigningAlgorithm": "ED25519_SHA_512"});
        [
            Ok(described),
            client.bench.call("GetPublicKey", &key).await,
            client.bench.call("Sign", &signing).await,
            client.bench.call("ListKeyRotations", &by_id).await,
            client.bench.call("RotateKeyOnDemand", &by_id).await,
        ]
    };
    let before = observe().await;
    assert!(before[..4].iter().all(Result::is_ok), "{before:?}");
    assert_eq!(before[4], Err("UnsupportedOperationException"));
    let keys = &rotate(&client).await.unwrap()["keys"];
    assert_ne!(keys["1"]["public_key"], keys["2"]["public_key"]);
    assert_eq!(observe().await, before);
}
