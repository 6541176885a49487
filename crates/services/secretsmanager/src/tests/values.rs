use serde_json::{Value, json};

use super::{describe, key, put, read, stored_values, token};
use crate::KEEP_VERSIONS_TAG;
use crate::workbench::Bench;

use strongroom_workbench::{DAY, all_at_once};

async fn with_two_versions() -> Bench {
    let bench = Bench::new().await;
    bench
        .secrets("CreateSecret", json!({"Name": "s"}))
        .await
        .unwrap();
    put(&bench, 1, "one", Value::Null).await.unwrap();
    put(&bench, 2, "two", Value::Null).await.unwrap();
    bench
}

#[tokio::test]
async fn labels_follow_new_values_and_moves() {
    let bench = with_two_versions().await;
    put(&bench, 3, "three", json!(["AWSPENDING", "blue"]))
        .await
        .unwrap();
    let expected = json!({token(1): ["AWSPREVIOUS"], token(2): ["AWSCURRENT"], token(3): ["AWSPENDING", "blue"]});
    assert_eq!(describe(&bench).await["VersionIdsToStages"], expected);
    let input = json!({"SecretId": "s", "VersionStage": "AWSCURRENT", "RemoveFromVersionId": token(2), "MoveToVersionId": token(3)});
    for _ in 0..2 {
        bench
            .secrets("UpdateSecretVersionStage", input.clone())
            .await
            .unwrap();
        assert_eq!(read(&bench, "AWSCURRENT").await.unwrap(), "three");
        assert_eq!(read(&bench, "AWSPREVIOUS").await.unwrap(), "two");
    }
    let deprecated = bench.secrets(
        "GetSecretValue",
        json!({"SecretId": "s", "VersionId": token(1)}),
    );
    assert_eq!(deprecated.await.unwrap()["SecretString"], "one");
}

#[tokio::test]
async fn a_repeated_token_adds_no_version_and_does_not_move_the_current_one() {
    let bench = with_two_versions().await;
    put(&bench, 1, "one", Value::Null).await.unwrap();
    assert_eq!(read(&bench, "AWSCURRENT").await.unwrap(), "two");
    put(&bench, 1, "one", json!(["blue"])).await.unwrap();
    assert_eq!(read(&bench, "blue").await.unwrap(), "one");
    assert_eq!(
        put(&bench, 1, "other", Value::Null).await,
        Err("ResourceExistsException")
    );
    let create =
        |value| json!({"Name": "s", "ClientRequestToken": token(1), "SecretString": value});
    assert!(bench.secrets("CreateSecret", create("one")).await.is_ok());
    assert_eq!(
        bench.secrets("CreateSecret", create("two")).await,
        Err("ResourceExistsException")
    );
    assert_eq!(stored_values(&bench), 2);
}

#[tokio::test]
async fn bad_input_leaves_the_secret_unchanged() {
    let bench = with_two_versions().await;
    let labels: Vec<String> = (0..20).map(|number| format!("label{number}")).collect();
    let before = describe(&bench).await;
    let (parameter, stage) = ("InvalidParameterException", "UpdateSecretVersionStage");
    for (operation, mut input, expected) in [
        ("PutSecretValue", json!({}), "InvalidRequestException"),
        (
            "PutSecretValue",
            json!({"SecretString": "a", "SecretBinary": "QQ=="}),
            parameter,
        ),
        (
            "PutSecretValue",
            json!({"SecretString": "a".repeat(65_537)}),
            "ValidationException",
        ),
        (
            "PutSecretValue",
            json!({"SecretString": "ä".repeat(32_769)}),
            "ValidationException",
        ),
        (
            "PutSecretValue",
            json!({"SecretString": "a", "VersionStages": ["AWSPREVIOUS", "AWSCURRENT"]}),
            parameter,
        ),
        (
            "PutSecretValue",
            json!({"SecretString": "a", "VersionStages": labels}),
            "LimitExceededException",
        ),
        (
            "PutSecretValue",
            json!({"SecretString": "a", "RotationToken": "a".repeat(36)}),
            parameter,
        ),
        (
            "UpdateSecret",
            json!({"SecretString": "a", "KmsKeyId": "alias/missing"}),
            parameter,
        ),
        (
            stage,
            json!({"VersionStage": "AWSCURRENT", "RemoveFromVersionId": token(2)}),
            parameter,
        ),
        (
            stage,
            json!({"VersionStage": "AWSCURRENT", "MoveToVersionId": token(1)}),
            parameter,
        ),
        (
            stage,
            json!({"VersionStage": "AWSCURRENT", "MoveToVersionId": token(9)}),
            "ResourceNotFoundException",
        ),
        (
            stage,
            json!({"VersionStage": "blue", "RemoveFromVersionId": token(1)}),
            parameter,
        ),
        (
            "GetSecretValue",
            json!({"VersionId": token(1), "VersionStage": "AWSCURRENT"}),
            "InvalidRequestException",
        ),
        (
            "TagResource",
            json!({"Tags": [{"Key": "a"}, {"Key": "aws:b"}]}),
            parameter,
        ),
        (
            "DeleteSecret",
            json!({"RecoveryWindowInDays": 6}),
            parameter,
        ),
    ] {
        input["SecretId"] = "s".into();
        assert_eq!(
            bench.secrets(operation, input).await,
            Err(expected),
            "{operation}"
        );
        assert_eq!(describe(&bench).await, before, "{operation}");
    }
    assert_eq!(stored_values(&bench), 2);
}

#[tokio::test]
async fn concurrent_writers_leave_exactly_one_current_version() {
    let bench = Bench::with_late_commits().await;
    bench
        .secrets("CreateSecret", json!({"Name": "s"}))
        .await
        .unwrap();
    let results = all_at_once((0..40).map(|number| put(&bench, number, "a", Value::Null))).await;
    assert!(results.iter().all(Result::is_ok));
    let described = describe(&bench).await;
    let labels = described["VersionIdsToStages"]
        .as_object()
        .unwrap()
        .values();
    let mut labels: Vec<String> = labels.map(Value::to_string).collect();
    labels.sort();
    assert_eq!(labels, [r#"["AWSCURRENT"]"#, r#"["AWSPREVIOUS"]"#]);
    assert_eq!(stored_values(&bench), 40);
}

#[tokio::test]
async fn old_versions_are_deleted_after_a_day_unless_they_are_kept() {
    for (tag, remaining) in [("other", 100), (KEEP_VERSIONS_TAG, 121)] {
        let bench = Bench::new().await;
        bench
            .secrets("CreateSecret", json!({"Name": "s", "Tags": [{"Key": tag}]}))
            .await
            .unwrap();
        put(&bench, 0, "first", json!(["blue"])).await.unwrap();
        for number in 1..120 {
            put(&bench, number, "a", Value::Null).await.unwrap();
        }
        assert_eq!(stored_values(&bench), 120);
        bench.clock.run(DAY);
        put(&bench, 120, "a", Value::Null).await.unwrap();
        super::super::timers::tick(&bench.core).await.unwrap();
        assert_eq!(stored_values(&bench), remaining);
        assert_eq!(read(&bench, "blue").await.unwrap(), "first");
    }
}

#[tokio::test]
async fn after_a_change_of_key_either_key_decrypts() {
    let bench = Bench::new().await;
    let (old, new) = (key(&bench, json!({})).await, key(&bench, json!({})).await);
    let input = json!({"Name": "s", "SecretString": "one", "KmsKeyId": old});
    bench.secrets("CreateSecret", input).await.unwrap();
    bench
        .secrets("UpdateSecret", json!({"SecretId": "s", "KmsKeyId": new}))
        .await
        .unwrap();
    for (disabled, enabled) in [(&old, &new), (&new, &old)] {
        bench
            .call("DisableKey", &json!({"KeyId": disabled}))
            .await
            .unwrap();
        bench
            .call("EnableKey", &json!({"KeyId": enabled}))
            .await
            .unwrap();
        assert_eq!(read(&bench, "AWSCURRENT").await.unwrap(), "one");
    }
    assert_eq!(
        put(&bench, 2, "two", Value::Null).await,
        Err("EncryptionFailure")
    );
    bench
        .call("DisableKey", &json!({"KeyId": old}))
        .await
        .unwrap();
    assert_eq!(read(&bench, "AWSCURRENT").await, Err("DecryptionFailure"));
    assert_eq!(stored_values(&bench), 1);
}

#[tokio::test]
async fn passwords_have_each_included_type_and_nothing_excluded() {
    let bench = Bench::new().await;
    let input =
        json!({"PasswordLength": 3, "ExcludePunctuation": true, "ExcludeCharacters": "012345678"});
    for _ in 0..50 {
        let response = bench
            .secrets("GetRandomPassword", input.clone())
            .await
            .unwrap();
        let mut password = response["RandomPassword"]
            .as_str()
            .unwrap()
            .as_bytes()
            .to_vec();
        password.sort_unstable();
        assert!(
            matches!(password[..], [b'9', b'A'..=b'Z', b'a'..=b'z']),
            "{password:?}"
        );
    }
    for input in [
        json!({"PasswordLength": 3}),
        json!({"ExcludeCharacters": "0123456789"}),
    ] {
        assert_eq!(
            bench.secrets("GetRandomPassword", input).await,
            Err("InvalidParameterException")
        );
    }
}

#[tokio::test]
async fn each_password_option_selects_its_characters() {
    let bench = Bench::new().await;
    let types = ["Lowercase", "Uppercase", "Numbers", "Punctuation"];
    let tests = [
        u8::is_ascii_lowercase,
        u8::is_ascii_uppercase,
        u8::is_ascii_digit,
        u8::is_ascii_punctuation,
    ];
    for (excluded, is_excluded) in types.into_iter().zip(tests) {
        let input = json!({format!("Exclude{excluded}"): true, "IncludeSpace": true, "PasswordLength": 4096});
        let response = bench.secrets("GetRandomPassword", input).await.unwrap();
        let password = response["RandomPassword"].as_str().unwrap();
        assert!(password.len() == 4096 && password.contains(' '));
        assert!(!password.as_bytes().iter().any(is_excluded), "{excluded}");
    }
    let input = json!({"PasswordLength": 1, "RequireEachIncludedType": false});
    assert!(bench.secrets("GetRandomPassword", input).await.is_ok());
}

#[tokio::test]
async fn long_version_ids_leave_room_for_a_policy() {
    let bench = Bench::new().await;
    bench.create_secret("s", "one").await;
    for number in 1..=250 {
        let id = format!("{}{number:04}", "𝄞".repeat(60));
        let input = json!({"SecretId": "s", "SecretString": "a", "ClientRequestToken": id});
        let result = bench.secrets("PutSecretValue", input).await;
        assert_eq!(result.is_ok(), number < 250);
    }
}

#[tokio::test]
async fn a_new_version_is_the_latest_after_the_clock_was_ahead() {
    let bench = Bench::new().await;
    bench.create_secret("s", "one").await;
    bench.clock.jump(400 * DAY);
    for number in [2, 3] {
        put(&bench, number, "early", Value::Null).await.unwrap();
    }
    bench.clock.jump_back(400 * DAY);
    bench.clock.run(std::time::Duration::from_secs(1));
    put(&bench, 4, "last", Value::Null).await.unwrap();
    let mut dates = Vec::new();
    for number in [2, 3, 4] {
        let input = json!({"SecretId": "s", "VersionId": token(number)});
        let version = bench.secrets("GetSecretValue", input).await.unwrap();
        dates.push(version["CreatedDate"].as_f64().unwrap());
    }
    assert!(dates.is_sorted_by(|a, b| a < b), "{dates:?}");
}
