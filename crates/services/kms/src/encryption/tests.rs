use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use strongroom_audit::Outcome;
use strongroom_aws::json::parse;
use strongroom_core::operation::Input;
use strongroom_core::storage::key::KeyName;
use strongroom_key_protocol::command;
use strongroom_key_protocol::context::canonical;
use strongroom_key_protocol::scheme::EncryptionScheme;

use crate::workbench::Bench;

const RSA: &str = "RSAES_OAEP_SHA_256";

async fn key(bench: &Bench, spec: &str, usage: &str) -> Value {
    let input = json!({"KeySpec": spec, "KeyUsage": usage});
    let made = bench.call("CreateKey", &input).await.unwrap();
    made["KeyMetadata"]["KeyId"].clone()
}

/// A symmetric and an RSA key.
async fn keys(bench: &Bench) -> (Value, Value) {
    (
        key(bench, "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT").await,
        key(bench, "RSA_2048", "ENCRYPT_DECRYPT").await,
    )
}

#[tokio::test(flavor = "multi_thread")]
async fn plaintexts_move_between_kinds_of_keys() {
    let bench = Bench::new().await;
    let (symmetric, rsa) = keys(&bench).await;
    let input = json!({"KeyId": rsa, "Plaintext": "QUJD", "EncryptionAlgorithm": RSA});
    let blob = bench.call("Encrypt", &input).await.unwrap()["CiphertextBlob"].clone();
    let input = json!({
        "CiphertextBlob": blob, "SourceKeyId": rsa, "SourceEncryptionAlgorithm": RSA,
        "DestinationKeyId": symmetric,
    });
    let moved = bench.call("ReEncrypt", &input).await.unwrap();
    assert_eq!(moved["SourceKeyMaterialId"], Value::Null);
    assert_ne!(moved["DestinationKeyMaterialId"], Value::Null);
    let input = json!({
        "CiphertextBlob": moved["CiphertextBlob"], "DestinationKeyId": rsa,
        "DestinationEncryptionAlgorithm": RSA,
    });
    let back = bench.call("ReEncrypt", &input).await.unwrap();
    assert_eq!(back["DestinationKeyMaterialId"], Value::Null);
    let blob = &back["CiphertextBlob"];
    let input = json!({"CiphertextBlob": blob, "KeyId": rsa, "EncryptionAlgorithm": RSA});
    let opened = bench.call("Decrypt", &input).await.unwrap();
    assert_eq!(opened["Plaintext"], json!("QUJD"));
    assert_eq!(opened["KeyMaterialId"], Value::Null);
}

/// The checks run in this order: the key's state, then its usage and the algorithm, then the input,
/// and last the cryptographic operation.
#[tokio::test(flavor = "multi_thread")]
async fn checks_come_in_the_order_of_aws() {
    let bench = Bench::new().await;
    let rsa = key(&bench, "RSA_2048", "ENCRYPT_DECRYPT").await;
    let signing = key(&bench, "RSA_2048", "SIGN_VERIFY").await;
    let context = json!({"a": "b"});
    let check = async |operation: &str, mut input: Value, expected: &str| {
        input["DryRun"] = json!(true);
        let refused = bench.call(operation, &input).await;
        assert_eq!(refused, Err(expected), "{operation} {input}");
    };
    let encrypt = |key: &Value, algorithm: &str, plaintext: usize, context: Value| {
        let plaintext = "QUJD".repeat(plaintext);
        json!({
            "KeyId": key, "Plaintext": plaintext, "EncryptionAlgorithm": algorithm,
            "EncryptionContext": context,
        })
    };
    let decrypt = |key: &Value, algorithm: &str, context: Value| {
        json!({
            "KeyId": key, "CiphertextBlob": "QUJD", "EncryptionAlgorithm": algorithm,
            "EncryptionContext": context,
        })
    };
    let symmetric = "SYMMETRIC_DEFAULT";
    for (input, expected) in [
        (
            encrypt(&signing, symmetric, 100, context.clone()),
            "InvalidKeyUsageException",
        ),
        (
            encrypt(&rsa, symmetric, 100, context.clone()),
            "InvalidKeyUsageException",
        ),
        (
            encrypt(&rsa, RSA, 1, context.clone()),
            "ValidationException",
        ),
        (encrypt(&rsa, RSA, 100, json!({})), "ValidationException"),
        (encrypt(&rsa, RSA, 1, json!({})), "DryRunOperationException"),
    ] {
        check("Encrypt", input, expected).await;
    }
    for (input, expected) in [
        (
            decrypt(&signing, RSA, context.clone()),
            "IncorrectKeyException",
        ),
        (
            decrypt(&rsa, "SM2PKE", context.clone()),
            "InvalidKeyUsageException",
        ),
        (decrypt(&rsa, RSA, context.clone()), "ValidationException"),
        (decrypt(&rsa, RSA, json!({})), "InvalidCiphertextException"),
        (
            decrypt(&rsa, symmetric, context.clone()),
            "InvalidCiphertextException",
        ),
    ] {
        check("Decrypt", input, expected).await;
    }
    for key in [&rsa, &signing] {
        let input = json!({"KeyId": key});
        bench.call("DisableKey", &input).await.unwrap();
        let encrypt = encrypt(key, symmetric, 100, context.clone());
        check("Encrypt", encrypt, "DisabledException").await;
        let decrypt = decrypt(key, symmetric, context.clone());
        check("Decrypt", decrypt, "DisabledException").await;
    }
}

/// CloudTrail shows the ARN of every key, but a material ID only for symmetric keys.
#[tokio::test(flavor = "multi_thread")]
async fn audit_events_have_a_material_id_only_for_symmetric_keys() {
    let bench = Bench::new().await;
    let (symmetric, rsa) = keys(&bench).await;
    for (key, algorithm, shows_material) in
        [(symmetric, "SYMMETRIC_DEFAULT", true), (rsa, RSA, false)]
    {
        let input = json!({"KeyId": key, "Plaintext": "QUJD", "EncryptionAlgorithm": algorithm});
        let call = bench.prepare("us-east-1", "Encrypt", &input);
        bench.answer(&call).await.unwrap();
        let record = call.record(bench.core.env.clock.now(), Outcome::Success);
        assert_eq!(record.resources.len(), 1);
        assert!(record.resources[0].arn.ends_with(key.as_str().unwrap()));
        assert_eq!(record.resources[0].material_id.is_some(), shows_material);
    }
}

const INVALID: (&str, &str) = ("ValidationException", "Invalid EncryptionContext");

#[tokio::test(flavor = "multi_thread")]
async fn an_empty_value_in_an_encryption_context_is_refused() {
    let bench = Bench::new().await;
    let key = key(&bench, "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT").await;
    let input = json!({"KeyId": key, "Plaintext": "QUJD"});
    let blob = bench.call("Encrypt", &input).await.unwrap()["CiphertextBlob"].clone();
    let empty = json!({"a": "b", "c": ""});
    let moved = |side: &str| json!({"CiphertextBlob": blob, "DestinationKeyId": key, side: empty});
    let with = |mut input: Value| {
        (input["KeyId"], input["EncryptionContext"]) = (key.clone(), empty.clone());
        input
    };
    let granted = |constraint: &str| {
        json!({
            "KeyId": key, "GranteePrincipal": bench.root().arn, "Operations": ["Decrypt"],
            "Constraints": {constraint: empty},
        })
    };
    let ignored = json!({
        "CiphertextBlob": blob, "DryRun": true, "DryRunModifiers": ["IGNORE_CIPHERTEXT"],
    });
    let pair = json!({"KeyPairSpec": "ECC_NIST_P256"});
    for (operation, input) in [
        ("Encrypt", with(json!({"Plaintext": "QUJD"}))),
        ("Decrypt", with(json!({"CiphertextBlob": blob}))),
        ("Decrypt", with(json!({"CiphertextBlob": "QUJD"}))),
        ("Decrypt", with(ignored)),
        (
            "Decrypt",
            json!({"CiphertextBlob": blob, "EncryptionContext": empty}),
        ),
        (
            "Decrypt",
            json!({"CiphertextBlob": "QUJD", "EncryptionContext": empty}),
        ),
        ("ReEncrypt", moved("SourceEncryptionContext")),
        ("ReEncrypt", moved("DestinationEncryptionContext")),
        ("GenerateDataKey", with(json!({"KeySpec": "AES_256"}))),
        (
            "GenerateDataKeyWithoutPlaintext",
            with(json!({"KeySpec": "AES_256"})),
        ),
        ("GenerateDataKeyPair", with(pair.clone())),
        ("GenerateDataKeyPairWithoutPlaintext", with(pair)),
        ("CreateGrant", granted("EncryptionContextEquals")),
        ("CreateGrant", granted("EncryptionContextSubset")),
    ] {
        let refusal = bench.call_in("us-east-1", operation, &input).await;
        let refusal = refusal.unwrap_err();
        let text = refusal.message.as_deref().unwrap_or_default();
        assert_eq!(
            (refusal.exception.name(), text),
            INVALID,
            "{operation} {input}"
        );
    }
}

/// The context of an older ciphertext can have empty values.
#[tokio::test(flavor = "multi_thread")]
async fn an_existing_ciphertext_with_an_empty_context_value_still_decrypts() {
    let bench = Bench::new().await;
    let made = bench.call("CreateKey", &json!({})).await.unwrap();
    let id = made["KeyMetadata"]["KeyId"].as_str().unwrap();
    let name = KeyName {
        account: "000000000000".parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        id: id.parse().unwrap(),
    };
    let record = bench.core.records.key(&name).unwrap().unwrap();
    let (_, token) = record.material_in_use().unwrap();
    let command = command::Encrypt {
        token,
        scheme: EncryptionScheme::Symmetric,
        context: &canonical([("a", "")].into_iter()),
        plaintext: b"ABC",
    };
    let old = bench.core.key_process.call(&command).await.unwrap();
    let old = STANDARD.encode(old.ciphertext);
    let context = json!({"a": ""});
    for named in [Value::Null, json!(id)] {
        let input = json!({"CiphertextBlob": old, "EncryptionContext": context, "KeyId": named});
        let opened = bench.call("Decrypt", &input).await.unwrap();
        assert_eq!(opened["Plaintext"], json!("QUJD"));
    }
    let input = json!({
        "CiphertextBlob": old, "SourceEncryptionContext": context, "DestinationKeyId": id,
    });
    let moved = bench.call("ReEncrypt", &input).await.unwrap();
    let input = json!({"CiphertextBlob": moved["CiphertextBlob"]});
    let opened = bench.call("Decrypt", &input).await.unwrap();
    assert_eq!(opened["Plaintext"], json!("QUJD"));
}

/// A context value that is a JSON number counts as the exact text that the request has, without
/// rounding.
#[tokio::test(flavor = "multi_thread")]
async fn numbers_in_an_encryption_context_are_compared_as_exact_text() {
    let bench = Bench::new().await;
    let key = key(&bench, "SYMMETRIC_DEFAULT", "ENCRYPT_DECRYPT").await;
    let call = async |operation: &str, body: String| {
        let body: &'static str = body.leak();
        let mut call = bench.prepare("us-east-1", operation, &json!({}));
        call.input = Input::Json(parse(body.as_bytes()).ok().unwrap());
        let answer = bench.answer(&call).await;
        answer.map_err(|refusal| refusal.exception.name())
    };
    let context = |number: &str| format!(r#""EncryptionContext":{{"n":{number}}}"#);
    let number = context("98765432109876543210");
    let body = format!(r#"{{"KeyId":{key},"Plaintext":"QUJD",{number}}}"#);
    let sealed = call("Encrypt", body).await.unwrap();
    let blob = &sealed["CiphertextBlob"];
    for (given, expected) in [
        ("98765432109876543210", Ok(())),
        ("\"98765432109876543210\"", Ok(())),
        ("98765432109876543211", Err("InvalidCiphertextException")),
        ("98765432109876543210.0", Err("InvalidCiphertextException")),
    ] {
        let body = format!(r#"{{"CiphertextBlob":{blob},{}}}"#, context(given));
        assert_eq!(call("Decrypt", body).await.map(drop), expected, "{given}");
    }
}
