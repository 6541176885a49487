//! Tests that a caller cannot distinguish another account's key that it may not use from a key that
//! does not exist.

use std::time::Duration;

use serde_json::{Value, json};
use strongroom_aws::text;
use strongroom_core::operation::ResourceKind;
use strongroom_service_kms as kms;

use super::{DENIED, OTHER, allow, attached, end, root, to};
use crate::services::operations;
use crate::workbench::Bench;

/// A well-formed key id that no key has.
const NO_KEY: &str = "00000000-0000-4000-8000-000000000000";

/// Alters `ciphertext` so that it names key material that does not exist.
fn of_no_key(ciphertext: &str) -> String {
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;
    let mut bytes = STANDARD.decode(ciphertext).unwrap();
    bytes[6] ^= 1;
    STANDARD.encode(bytes)
}

/// Returns the input besides the key for each operation that reaches other accounts.
fn more(operation: &str) -> Value {
    match operation {
        "CreateGrant" => json!({"GranteePrincipal": root(OTHER), "Operations": ["Encrypt"]}),
        "Decapsulate" => {
            json!({"EncapsulationAlgorithm": "ML_KEM", "SharedSecretCiphertextBlob": "QUJD"})
        }
        "DeriveSharedSecret" => json!({"KeyAgreementAlgorithm": "ECDH", "PublicKey": "QUJD"}),
        "DescribeKey" | "GetKeyRotationStatus" | "GetPublicKey" | "ListGrants" => json!({}),
        "Encapsulate" => json!({"EncapsulationAlgorithm": "ML_KEM"}),
        "Encrypt" => json!({"Plaintext": "QUJD"}),
        "GenerateDataKey" | "GenerateDataKeyWithoutPlaintext" => json!({"NumberOfBytes": 16}),
        "GenerateDataKeyPair" | "GenerateDataKeyPairWithoutPlaintext" => {
            json!({"KeyPairSpec": "ECC_NIST_P256"})
        }
        "GenerateMac" => json!({"MacAlgorithm": "HMAC_SHA_256", "Message": "QUJD"}),
        "VerifyMac" => json!({"MacAlgorithm": "HMAC_SHA_256", "Message": "QUJD", "Mac": "QUJD"}),
        "RevokeGrant" | "RetireGrant" => json!({"GrantId": "00".repeat(32)}),
        "Sign" => json!({"SigningAlgorithm": "ECDSA_SHA_256", "Message": "QUJD"}),
        "Verify" => {
            json!({"SigningAlgorithm": "ECDSA_SHA_256", "Message": "QUJD", "Signature": "QUJD"})
        }
        other => panic!("{other} reaches other accounts and has no row here"),
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forbidden_key_of_another_account_is_as_a_missing_one() {
    let bench = Bench::new().await;
    let stranger = bench
        .add_user(OTHER, "stranger", attached("AdministratorAccess"))
        .await;
    let key = bench.add_key(json!({})).await;
    // The key policy allows one user of the other account, but not the stranger.
    let friend = format!("arn:aws:iam::{OTHER}:user/friend");
    bench
        .add_user(OTHER, "friend", attached("AdministratorAccess"))
        .await;
    let account = key.split(':').nth(4).unwrap();
    let statements = json!([
        to(root(account), allow("kms:*")),
        to(friend, allow("kms:*"))
    ]);
    bench.put_policy(&key, &statements).await;
    let alias = json!({"AliasName": "alias/there", "TargetKeyId": key});
    bench.call("CreateAlias", &alias).await.unwrap();
    let (there, _) = key.split_once("key/").unwrap();
    let [missing, alias, no_alias] = [
        format!("key/{NO_KEY}"),
        "alias/there".to_owned(),
        "alias/nowhere".to_owned(),
    ]
    .map(|name| format!("{there}{name}"));
    let of_key = operations().filter(|op| {
        op.service == &kms::SERVICE
            && op.resource.reaches_other_accounts()
            && !matches!(
                op.resource,
                ResourceKind::CiphertextKey | ResourceKind::TwoKeys
            )
    });
    for op in of_key {
        let answer = async |reference: &str| {
            let mut input = more(op.name);
            input["KeyId"] = json!(reference);
            end(bench.call_with(&stranger, op.name, &input).await)
        };
        let unseen = Err((DENIED, text::denied_unseen(&stranger.arn, op.actions[0])));
        assert_eq!(answer(&key).await, unseen, "{}", op.name);
        assert_eq!(answer(&missing).await, unseen, "{}", op.name);
        // An existing and a missing alias get the same error, even where the operation accepts no
        // alias as a key's name.
        let by_alias = answer(&alias).await;
        let same = |end: Result<(), (&'static str, String)>| {
            end.map_err(|(name, text)| (name, text.replace("nowhere", "there")))
        };
        assert_eq!(same(answer(&no_alias).await), by_alias, "{}", op.name);
        let (name, _) = by_alias.unwrap_err();
        assert!(matches!(
            name,
            DENIED | "NotFoundException" | "InvalidArnException"
        ));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_ciphertext_of_a_forbidden_key_is_as_one_of_a_missing_key() {
    let bench = Bench::new().await;
    let stranger = bench
        .add_user(OTHER, "stranger", attached("AdministratorAccess"))
        .await;
    let key = bench.add_key(json!({})).await;
    let missing = key.replace(key.split_once("key/").unwrap().1, NO_KEY);
    let made = bench
        .call("Encrypt", &json!({"KeyId": key, "Plaintext": "QUJD"}))
        .await
        .unwrap();
    let forbidden = made["CiphertextBlob"].as_str().unwrap().to_owned();
    let absent = of_no_key(&forbidden);
    let by_ciphertext = |action| Err((DENIED, text::denied_ciphertext(&stranger.arn, action)));
    let by_key = |action| Err((DENIED, text::denied_unseen(&stranger.arn, action)));
    let (decrypt, from) = ("kms:Decrypt", "kms:ReEncryptFrom");
    for blob in [&forbidden, &absent] {
        for (operation, mut input, expected) in [
            ("Decrypt", json!({}), by_ciphertext(decrypt)),
            ("Decrypt", json!({"KeyId": key}), by_key(decrypt)),
            ("Decrypt", json!({"KeyId": missing}), by_key(decrypt)),
            (
                "ReEncrypt",
                json!({"DestinationKeyId": key}),
                by_ciphertext(from),
            ),
            (
                "ReEncrypt",
                json!({"DestinationKeyId": missing}),
                by_ciphertext(from),
            ),
            (
                "ReEncrypt",
                json!({"DestinationKeyId": key, "SourceKeyId": key}),
                by_key(from),
            ),
            (
                "ReEncrypt",
                json!({"DestinationKeyId": key, "SourceKeyId": missing}),
                by_key(from),
            ),
        ] {
            input["CiphertextBlob"] = json!(blob);
            let answer = bench.call_with(&stranger, operation, &input).await;
            assert_eq!(end(answer), expected, "{operation} {input}");
        }
    }
    // The stranger names a key of its own account, which decrypts neither ciphertext.
    let made = json!({"Description": "own"});
    let own = bench
        .call_with(&stranger, "CreateKey", &made)
        .await
        .unwrap();
    let own = &own["KeyMetadata"]["Arn"];
    for blob in [&forbidden, &absent] {
        let input = json!({"CiphertextBlob": blob, "KeyId": own});
        let answer = bench.call_with(&stranger, "Decrypt", &input).await;
        assert_eq!(end(answer), by_ciphertext(decrypt));
    }
    // The stranger re-encrypts its own ciphertext to the forbidden or the missing key.
    let own = json!({"KeyId": own, "Plaintext": "QUJD"});
    let made = bench.call_with(&stranger, "Encrypt", &own).await.unwrap();
    for destination in [&key, &missing] {
        let input = json!({
            "CiphertextBlob": made["CiphertextBlob"], "DestinationKeyId": destination,
        });
        let answer = bench.call_with(&stranger, "ReEncrypt", &input).await;
        assert_eq!(end(answer), by_key("kms:ReEncryptTo"));
    }
}

/// Returns how long `call` takes on a clock that moves only while the call waits for it.
fn delay_of(call: impl Future) -> Duration {
    tokio::task::block_in_place(|| {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_time().start_paused(true).build().unwrap();
        runtime.block_on(async {
            let start = tokio::time::Instant::now();
            call.await;
            start.elapsed()
        })
    })
}

#[tokio::test(flavor = "multi_thread")]
async fn forbidden_and_missing_keys_are_refused_after_the_same_delay() {
    let bench = Bench::new().await;
    let stranger = bench
        .add_user(OTHER, "stranger", attached("AdministratorAccess"))
        .await;
    let key = bench.add_key(json!({})).await;
    let (prefix, _) = key.split_once("key/").unwrap();
    let alias = json!({"AliasName": "alias/there", "TargetKeyId": key});
    bench.call("CreateAlias", &alias).await.unwrap();
    let input = json!({"KeyId": key, "Plaintext": "QUJD"});
    let encrypted = bench.call("Encrypt", &input).await.unwrap();
    let ciphertext = encrypted["CiphertextBlob"].as_str().unwrap();
    let delay =
        |operation: &str, input: Value| delay_of(bench.call_with(&stranger, operation, &input));

    // A missing key of the caller's own account is reported without the delay that hides whether
    // another account's key exists.
    let own = delay("DescribeKey", json!({"KeyId": NO_KEY}));
    assert_eq!(own, Duration::ZERO);

    let fixed = delay("DescribeKey", json!({"KeyId": key}));
    assert!(fixed > Duration::ZERO);
    for reference in [
        key.clone(),
        format!("{prefix}key/{NO_KEY}"),
        format!("{prefix}alias/there"),
        format!("{prefix}alias/nowhere"),
    ] {
        for operation in ["DescribeKey", "Encrypt", "GenerateDataKey", "Sign"] {
            let mut input = more(operation);
            input["KeyId"] = json!(reference);
            assert_eq!(delay(operation, input), fixed, "{operation} {reference}");
        }
    }
    for blob in [ciphertext, &of_no_key(ciphertext)] {
        assert_eq!(delay("Decrypt", json!({"CiphertextBlob": blob})), fixed);
    }
}

/// A key ARN with an unknown or malformed account gets the same denial as a key of another account,
/// also from operations that cannot reach other accounts.
#[tokio::test(flavor = "multi_thread")]
async fn the_keys_of_no_account_are_as_those_of_another() {
    let bench = Bench::new().await;
    let root = bench.root();
    let grantee = json!({"GranteePrincipal": root.arn, "Operations": ["Encrypt"]});
    for (operation, mut input) in [
        ("GetKeyLastUsage", json!({})),
        ("ListKeyPolicies", json!({})),
        ("UpdatePrimaryRegion", json!({"PrimaryRegion": "eu-west-1"})),
        ("ListAliases", json!({})),
        ("DisableKey", json!({})),
        ("DescribeKey", json!({})),
        ("CreateGrant", grantee),
        ("RetireGrant", json!({"GrantId": "00".repeat(32)})),
    ] {
        for account in [OTHER, "999999999999", "1", ""] {
            input["KeyId"] = json!(format!("arn:aws:kms:us-east-1:{account}:key/{NO_KEY}"));
            let answer = bench.call_with(&root, operation, &input).await;
            let unseen = text::denied_unseen(&root.arn, &format!("kms:{operation}"));
            assert_eq!(end(answer), Err((DENIED, unseen)), "{operation} {account}");
        }
    }
}
