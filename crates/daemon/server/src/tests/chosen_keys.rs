use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use strongroom_crypto::hmac::{HmacHash, HmacKey};
use strongroom_crypto::ml_kem::{MlKemKeyPair, MlKemSize};
use strongroom_crypto::signature::{
    Curve, EcKeyPair, Ed25519KeyPair, MlDsaKeyPair, MlDsaLevel, RsaKeyPair, RsaKeySize,
};
use strongroom_crypto::sm2::Sm2KeyPair;

use crate::workbench::Bench;

const ID: &str = "00000000-0000-0000-0000-000000000001";

fn tags(material: &[u8]) -> Value {
    json!([
        {"TagKey": "_custom_id_", "TagValue": ID},
        {"TagKey": "kept", "TagValue": "yes"},
        {"TagKey": "_custom_key_material_", "TagValue": STANDARD.encode(material)},
    ])
}

/// Returns a new development bench with a key that has this material.
async fn with_key(region: &str, spec: &str, usage: &str, material: &[u8]) -> Bench {
    let bench = Bench::for_development().await;
    let input = json!({"KeySpec": spec, "KeyUsage": usage, "Tags": tags(material)});
    let made = bench.call_in(region, "CreateKey", &input).await.unwrap();
    let metadata = &made["KeyMetadata"];
    assert_eq!(
        (&metadata["KeyId"], &metadata["Origin"]),
        (&json!(ID), &json!("AWS_KMS"))
    );
    let id = json!({"KeyId": ID});
    let kept = bench.call_in(region, "ListResourceTags", &id);
    let kept = kept.await.unwrap()["Tags"].clone();
    assert_eq!(kept, json!([{"TagKey": "kept", "TagValue": "yes"}]));
    bench
}

#[tokio::test]
async fn tags_give_a_key_pair_of_every_spec_its_private_key() {
    const ECDH: &str = "KEY_AGREEMENT";
    const SIGNS: &str = "SIGN_VERIFY";
    let ec = |curve| {
        let pair = EcKeyPair::generate(curve);
        (pair.to_pkcs8().expose().clone(), pair.public_spki())
    };
    let (rsa, sm2) = (
        RsaKeyPair::generate(RsaKeySize::Rsa2048),
        Sm2KeyPair::generate(),
    );
    let (ed25519, kem) = (
        Ed25519KeyPair::generate(),
        MlKemKeyPair::generate(MlKemSize::MlKem768),
    );
    let dsa = MlDsaKeyPair::generate(MlDsaLevel::MlDsa65);
    let rsa_pkcs8 = rsa.to_pkcs8();
    let (p256, p256_public) = ec(Curve::P256);
    // A PrivateKeyInfo wraps the older format of RSA and EC private keys (PKCS #1, SEC 1), which
    // starts at these offsets.
    let older = [
        (26, rsa_pkcs8.expose(), rsa.public_spki()),
        (29, &p256, p256_public.clone()),
    ];
    let [(_, rsa_older, rsa_public), (_, p256_older, _)] =
        older.map(|(at, pkcs8, public)| (at, pkcs8[at..].to_vec(), public));
    let ((p384, p384_public), (p521, p521_public)) = (ec(Curve::P384), ec(Curve::P521));
    let (k256, k256_public) = ec(Curve::Secp256k1);
    for (spec, usage, material, public) in [
        (
            "RSA_2048",
            "ENCRYPT_DECRYPT",
            rsa_pkcs8.expose().clone(),
            rsa_public.clone(),
        ),
        ("RSA_2048", SIGNS, rsa_older, rsa_public),
        ("ECC_NIST_P256", SIGNS, p256.clone(), p256_public.clone()),
        ("ECC_NIST_P256", ECDH, p256_older, p256_public),
        ("ECC_NIST_P384", SIGNS, p384, p384_public),
        ("ECC_NIST_P521", ECDH, p521, p521_public),
        ("ECC_SECG_P256K1", SIGNS, k256, k256_public),
        (
            "ECC_NIST_EDWARDS25519",
            SIGNS,
            ed25519.to_pkcs8().expose().clone(),
            ed25519.public_spki(),
        ),
        (
            "ML_DSA_65",
            SIGNS,
            dsa.to_seed().expose().to_vec(),
            dsa.public_spki(),
        ),
        (
            "ML_KEM_768",
            "ENCAPSULATE_DECAPSULATE",
            kem.to_pkcs8().expose().clone(),
            kem.public_spki(),
        ),
        (
            "SM2",
            SIGNS,
            sm2.to_pkcs8().expose().clone(),
            sm2.public_spki(),
        ),
    ] {
        let region = if spec == "SM2" {
            "cn-north-1"
        } else {
            "us-east-1"
        };
        let bench = with_key(region, spec, usage, &material).await;
        let id = json!({"KeyId": ID});
        let shown = bench.call_in(region, "GetPublicKey", &id);
        let shown = shown.await.unwrap()["PublicKey"].clone();
        assert_eq!(shown, STANDARD.encode(public), "{spec} {usage}");
    }
}

#[tokio::test]
async fn tags_give_an_hmac_key_its_bytes() {
    let bench = with_key("us-east-1", "HMAC_384", "GENERATE_VERIFY_MAC", &[7; 100]).await;
    let input =
        json!({"KeyId": ID, "MacAlgorithm": "HMAC_SHA_384", "Message": STANDARD.encode("hello")});
    let mac = bench.call("GenerateMac", &input).await.unwrap()["Mac"].clone();
    let expected = HmacKey::new(HmacHash::Sha384, &[7; 100]).sign(b"hello");
    assert_eq!(mac, STANDARD.encode(expected));
}

#[tokio::test]
async fn a_key_with_the_same_id_and_material_decrypts_what_another_server_encrypted() {
    let spec = ("SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT");
    let one = with_key("us-east-1", spec.0, spec.1, &[7; 32]).await;
    let other = with_key("us-east-1", spec.0, spec.1, &[7; 32]).await;
    let input = json!({"KeyId": ID, "Plaintext": STANDARD.encode("hello")});
    let blob = one.call("Encrypt", &input).await.unwrap()["CiphertextBlob"].clone();
    let opened = other
        .call("Decrypt", &json!({"CiphertextBlob": blob}))
        .await
        .unwrap();
    assert_eq!(opened["Plaintext"], STANDARD.encode("hello"));
    // After its creation, the key behaves like any other.
    other
        .call("RotateKeyOnDemand", &json!({"KeyId": ID}))
        .await
        .unwrap();
    let opened = other
        .call("Decrypt", &json!({"CiphertextBlob": blob}))
        .await;
    assert!(opened.is_ok());
}

#[tokio::test]
async fn in_production_these_tags_are_ordinary_ones() {
    let bench = Bench::new().await;
    let made = bench
        .call("CreateKey", &json!({"Tags": tags(&[7; 32])}))
        .await
        .unwrap();
    let id = &made["KeyMetadata"]["KeyId"];
    assert_ne!(id, ID);
    let kept = bench
        .call("ListResourceTags", &json!({"KeyId": id}))
        .await
        .unwrap();
    assert_eq!(kept["Tags"].as_array().unwrap().len(), 3);
}

#[tokio::test]
async fn what_cannot_be_is_refused_with_its_reason() {
    let bench = Bench::for_development().await;
    let tag = |key: &str, value: &str| json!({"TagKey": key, "TagValue": value});
    let (id, material) = ("_custom_id_", "_custom_key_material_");
    bench
        .call("CreateKey", &json!({"Tags": [tag(id, ID)]}))
        .await
        .unwrap();
    let short = STANDARD.encode("super secret key\n");
    let zeros = STANDARD.encode([0; 32]);
    let arn = format!("arn:aws:kms:us-east-1:000000000000:key/{ID}");
    for (input, exception, text) in [
        (
            json!({"Tags": [tag(id, ID)]}),
            "AlreadyExistsException",
            arn.as_str(),
        ),
        (
            json!({"Tags": [tag(id, "my-key")]}),
            "ValidationException",
            "'my-key'",
        ),
        (
            json!({"Tags": [tag(id, ID)], "MultiRegion": true}),
            "ValidationException",
            "mrk-",
        ),
        (
            json!({"Tags": [tag(id, "mrk-0123456789abcdef0123456789abcdef")]}),
            "ValidationException",
            "UUID",
        ),
        (
            json!({"Tags": [tag(material, "%")]}),
            "ValidationException",
            "base64",
        ),
        (
            json!({"Tags": [tag(material, &short)]}),
            "ValidationException",
            "must be 32 bytes",
        ),
        (
            json!({"Tags": [tag(material, &zeros)], "KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY"}),
            "ValidationException",
            "PKCS#8 or SEC 1",
        ),
        (
            json!({"Tags": [tag(id, ID), tag(id, ID)]}),
            "TagException",
            "Duplicate",
        ),
    ] {
        let refusal = bench
            .call_in("us-east-1", "CreateKey", &input)
            .await
            .unwrap_err();
        assert_eq!(refusal.exception.name(), exception, "{input}");
        let message = refusal.message.unwrap_or_default();
        assert!(message.contains(text), "{input}: {message}");
    }
}
