use serde_json::{Value, json};
use strongroom_core::identity::Caller;

use super::{HOME, OTHER_ACCOUNT, allow, key, other_root, policy, token};
use crate::workbench::Bench;

const DENIED: &str = "AccessDeniedException";

async fn get(bench: &Bench, caller: &Caller, id: &str) -> Result<Value, String> {
    let result = bench
        .secrets_as(caller, HOME, "GetSecretValue", json!({"SecretId": id}))
        .await;
    result
        .map(|mut value| value["SecretString"].take())
        .map_err(|refusal| refusal.message.unwrap())
}

#[tokio::test]
async fn every_right_on_a_secret_does_not_replace_the_right_on_its_key() {
    let bench = Bench::new().await;
    let key = key(&bench, json!({})).await;
    let input = json!({"Name": "s", "SecretString": "one", "KmsKeyId": key, "ClientRequestToken": token(1)});
    let arn = bench.secrets("CreateSecret", input).await.unwrap()["ARN"].take();
    let user = bench.user_with("u", allow("secretsmanager:*")).await;
    // Neither another key nor a replica gives a way around it.
    let input = json!({"SecretId": "s", "KmsKeyId": ""});
    let update = bench.secrets_as(&user, HOME, "UpdateSecret", input).await;
    assert_eq!(update.unwrap_err().exception.name(), DENIED);
    let input = json!({"SecretId": "s", "AddReplicaRegions": [{"Region": "eu-west-1"}]});
    let replicate = bench.secrets_as(&user, HOME, "ReplicateSecretToRegions", input);
    replicate.await.unwrap();
    assert_eq!(
        get(&bench, &user, "s").await.unwrap_err(),
        "Access to KMS is not allowed"
    );
    let replica = bench.secrets_as(
        &user,
        "eu-west-1",
        "GetSecretValue",
        json!({"SecretId": "s"}),
    );
    assert_eq!(
        replica.await.unwrap_err().exception.name(),
        "ResourceNotFoundException"
    );
    let mut decrypt = allow("kms:Decrypt");
    decrypt["Condition"] = json!({"StringEquals": {
        "kms:ViaService": "secretsmanager.us-east-1.amazonaws.com",
        "kms:EncryptionContext:SecretARN": arn,
        "kms:EncryptionContext:SecretVersionId": token(1),
    }});
    let user = bench
        .user_with("u", json!([allow("secretsmanager:*"), decrypt]))
        .await;
    assert_eq!(get(&bench, &user, "s").await.unwrap(), "one");
}

#[tokio::test]
async fn a_resource_policy_admits_a_user_but_not_its_namesake() {
    let bench = Bench::new().await;
    bench.create_secret("s", "one").await;
    let user = bench.user_with("u", allow("sts:GetCallerIdentity")).await;
    assert!(get(&bench, &user, "s").await.is_err());
    let document = policy(user.arn.as_str().into(), "secretsmanager:GetSecretValue");
    bench
        .secrets(
            "PutResourcePolicy",
            json!({"SecretId": "s", "ResourcePolicy": document}),
        )
        .await
        .unwrap();
    assert_eq!(get(&bench, &user, "s").await.unwrap(), "one");
    bench.delete_user("000000000000", "u").await;
    let namesake = bench.user_with("u", allow("sts:GetCallerIdentity")).await;
    assert!(get(&bench, &namesake, "s").await.is_err());
}

#[tokio::test]
async fn another_account_needs_the_policy_and_a_customer_managed_key() {
    let (bench, other) = (Bench::new().await, other_root());
    let arn = bench.create_secret("s", "one").await;
    let absent = get(&bench, &other, &arn.replace(":s-", ":t-")).await;
    assert_eq!(get(&bench, &other, &arn).await, absent);
    let document = policy(OTHER_ACCOUNT.into(), "secretsmanager:*");
    bench
        .secrets(
            "PutResourcePolicy",
            json!({"SecretId": "s", "ResourcePolicy": document}),
        )
        .await
        .unwrap();
    assert_eq!(
        get(&bench, &other, &arn).await.unwrap_err(),
        "Access to KMS is not allowed"
    );
    let write = bench.secrets_as(
        &other,
        HOME,
        "PutSecretValue",
        json!({"SecretId": arn, "SecretString": "two"}),
    );
    assert_eq!(write.await.unwrap_err().exception.name(), DENIED);
    let key = key(
        &bench,
        json!({"Policy": policy(json!(["000000000000", OTHER_ACCOUNT]), "kms:*")}),
    )
    .await;
    bench
        .secrets("UpdateSecret", json!({"SecretId": "s", "KmsKeyId": key}))
        .await
        .unwrap();
    assert_eq!(get(&bench, &other, &arn).await.unwrap(), "one");
}

#[tokio::test]
async fn policies_that_are_public_or_lock_the_caller_out_are_refused() {
    let bench = Bench::new().await;
    bench.create_secret("s", "one").await;
    let public = policy("*".into(), "secretsmanager:*");
    for (document, expected) in [
        (public.clone(), "PublicPolicyException"),
        (public.replace("Allow", "Deny"), DENIED),
        (
            public.replace(
                r#""AWS":"*""#,
                r#""AWS":"arn:aws:iam::000000000000:user/nobody""#,
            ),
            "MalformedPolicyDocumentException",
        ),
    ] {
        let input = json!({"SecretId": "s", "ResourcePolicy": document, "BlockPublicPolicy": true});
        assert_eq!(
            bench.secrets("PutResourcePolicy", input.clone()).await,
            Err(expected)
        );
        let validated = bench.secrets("ValidateResourcePolicy", input).await;
        assert!(!validated.is_ok_and(|result| result["PolicyValidationPassed"] == true));
    }
}

#[tokio::test]
async fn a_deny_on_each_condition_key_applies() {
    let mut bench = Bench::new().await;
    let function = super::rotation::Function::start(&mut bench).await;
    let key = key(&bench, json!({})).await;
    bench
        .call(
            "CreateAlias",
            &json!({"AliasName": "alias/k", "TargetKeyId": key}),
        )
        .await
        .unwrap();
    let create = json!({
        "Name": "s", "SecretString": "one", "ClientRequestToken": token(1), "Description": "d", "KmsKeyId": "alias/k",
        "Tags": [{"Key": "team", "Value": "a"}], "AddReplicaRegions": [{"Region": "eu-west-1"}],
        "ForceOverwriteReplicaSecret": true,
    });
    let arn = bench.secrets("CreateSecret", create.clone()).await.unwrap()["ARN"].take();
    let rotate = json!({"SecretId": "s", "RotationLambdaARN": function.arn, "RotateImmediately": false, "RotationRules": {"AutomaticallyAfterDays": 9}});
    bench.secrets("RotateSecret", rotate.clone()).await.unwrap();
    let role = "arn:aws:iam::000000000000:role/r";
    let cases = [
        (
            "CreateSecret",
            create,
            json!({
                "secretsmanager:Name": "s", "secretsmanager:Description": "d", "secretsmanager:KmsKeyId": "alias/k",
                "secretsmanager:KmsKeyArn": key, "secretsmanager:AddReplicaRegions": "eu-west-1",
                "secretsmanager:ForceOverwriteReplicaSecret": "true", "aws:RequestTag/team": "a", "aws:TagKeys": "team",
                "aws:ResourceTag/team": "a",
            }),
        ),
        (
            "UpdateSecret",
            json!({"Type": "t", "KmsKeyId": "alias/k"}),
            json!({"secretsmanager:Type": "t", "secretsmanager:KmsKeyArn": key}),
        ),
        (
            "GetSecretValue",
            json!({}),
            json!({
                "secretsmanager:VersionStage": "AWSCURRENT", "secretsmanager:SecretId": arn,
                "secretsmanager:ResourceTag/team": "a", "aws:ResourceTag/team": "a", "secretsmanager:SecretPrimaryRegion": HOME,
                "secretsmanager:resource/AllowRotationLambdaArn": function.arn,
            }),
        ),
        (
            "GetSecretValue",
            json!({"VersionId": token(1)}),
            json!({"secretsmanager:VersionId": token(1)}),
        ),
        (
            "UpdateSecretVersionStage",
            json!({"VersionStage": "b"}),
            json!({"secretsmanager:VersionStage": "b"}),
        ),
        (
            "UpdateSecret",
            json!({"KmsKeyId": "", "Type": "t"}),
            json!({"secretsmanager:KmsKeyArn": "arn:aws:kms:us-east-1:000000000000:alias/aws/secretsmanager"}),
        ),
        (
            "UntagResource",
            json!({"TagKeys": ["b"]}),
            json!({"aws:TagKeys": "b"}),
        ),
        (
            "DeleteSecret",
            json!({"RecoveryWindowInDays": 8, "ForceDeleteWithoutRecovery": true}),
            json!({
                "secretsmanager:RecoveryWindowInDays": "8", "secretsmanager:ForceDeleteWithoutRecovery": "true",
            }),
        ),
        (
            "PutResourcePolicy",
            json!({"ResourcePolicy": "{", "BlockPublicPolicy": true}),
            json!({"secretsmanager:BlockPublicPolicy": "true"}),
        ),
        (
            "RotateSecret",
            rotate,
            json!({
                "secretsmanager:RotationLambdaARN": function.arn, "secretsmanager:RotateImmediately": "false",
                "secretsmanager:ModifyRotationRules": "true",
            }),
        ),
        (
            "RotateSecret",
            json!({"ExternalSecretRotationRoleArn": role}),
            json!({"secretsmanager:ExternalSecretRotationRoleArn": role}),
        ),
    ];
    for (operation, mut input, keys) in cases {
        input["SecretId"] = "s".into();
        for (key, value) in keys.as_object().unwrap() {
            for (value, is_denied) in [(value, true), (&json!("another value"), false)] {
                let condition = json!({"ForAnyValue:StringEquals": {key: value}});
                let deny = json!({"Effect": "Deny", "Action": "secretsmanager:*", "Resource": "*", "Condition": condition});
                let user = bench.user_with("u", json!([allow("*"), deny])).await;
                let result = bench
                    .secrets_as(&user, HOME, operation, input.clone())
                    .await;
                let denied = result.is_err_and(|refusal| refusal.exception.name() == DENIED);
                assert_eq!(denied, is_denied, "{operation} {key}");
            }
        }
    }
}

#[tokio::test]
async fn a_batch_authorizes_and_audits_each_secret() {
    let bench = Bench::new().await;
    let arn = bench.create_secret("a", "one").await;
    bench.create_secret("b", "two").await;
    let only_a =
        json!({"Effect": "Allow", "Action": "secretsmanager:GetSecretValue", "Resource": arn});
    let user = bench
        .user_with(
            "u",
            json!([allow("secretsmanager:BatchGetSecretValue"), only_a]),
        )
        .await;
    let batch = bench.secrets_as(
        &user,
        HOME,
        "BatchGetSecretValue",
        json!({"SecretIdList": ["a", "b"]}),
    );
    let batch = batch.await.unwrap();
    assert_eq!(batch["SecretValues"].as_array().unwrap().len(), 1);
    assert_eq!(batch["SecretValues"][0]["SecretString"], "one");
    assert_eq!(batch["Errors"][0]["ErrorCode"], DENIED);
    assert_eq!(
        bench
            .records()
            .iter()
            .filter(|record| record.operation == "GetSecretValue")
            .count(),
        2
    );
    let by_filter = bench.secrets_as(&user, HOME, "BatchGetSecretValue", json!({"Filters": []}));
    assert!(
        by_filter
            .await
            .unwrap_err()
            .message
            .unwrap()
            .contains("ListSecrets")
    );
}

#[tokio::test]
async fn the_changes_of_others_do_not_fill_a_replica_of_a_user_without_the_key() {
    let bench = Bench::new().await;
    let input = json!({"Name": "s", "SecretString": "one", "KmsKeyId": key(&bench, json!({})).await, "ClientRequestToken": token(1)});
    bench.secrets("CreateSecret", input).await.unwrap();
    let user = bench.user_with("u", allow("secretsmanager:*")).await;
    let as_user = async |region, operation, mut input: Value| {
        input["SecretId"] = "s".into();
        bench.secrets_as(&user, region, operation, input).await
    };
    let replicate = json!({"AddReplicaRegions": [{"Region": "eu-west-1"}]});
    as_user(HOME, "ReplicateSecretToRegions", replicate.clone())
        .await
        .unwrap();
    super::put(&bench, 2, "two", Value::Null).await.unwrap();
    assert!(
        as_user("eu-west-1", "DescribeSecret", json!({}))
            .await
            .is_err()
    );
    // Under another key, the user hides the old versions, adds the replica, and labels one again.
    let reset = json!({"SecretId": "s", "KmsKeyId": ""});
    let label = json!({"VersionStage": "AWSPREVIOUS", "RemoveFromVersionId": token(1)});
    as_user(HOME, "UpdateSecretVersionStage", label)
        .await
        .unwrap();
    bench.secrets("UpdateSecret", reset).await.unwrap();
    as_user(HOME, "UpdateSecret", json!({"SecretString": "own"}))
        .await
        .unwrap();
    let hide = json!({"VersionStage": "AWSPREVIOUS", "RemoveFromVersionId": token(2)});
    let show = json!({"VersionStage": "old", "MoveToVersionId": token(1)});
    as_user(HOME, "UpdateSecretVersionStage", hide)
        .await
        .unwrap();
    as_user(HOME, "ReplicateSecretToRegions", replicate)
        .await
        .unwrap();
    as_user(HOME, "UpdateSecretVersionStage", show)
        .await
        .unwrap();
    super::put(&bench, 3, "three", Value::Null).await.unwrap();
    assert_eq!(
        as_user("eu-west-1", "GetSecretValue", json!({}))
            .await
            .unwrap()["SecretString"],
        "three"
    );
    assert!(
        as_user(
            "eu-west-1",
            "GetSecretValue",
            json!({"VersionId": token(1)})
        )
        .await
        .is_err()
    );
    // An administrator restores the key and an old version.
    let restore = json!({"SecretId": "s", "KmsKeyId": key(&bench, json!({})).await});
    bench.secrets("UpdateSecret", restore).await.unwrap();
    assert_eq!(
        super::put(&bench, 4, "four", Value::Null).await,
        Err("InvalidRequestException")
    );
    let label = json!({"SecretId": "s", "VersionStage": "older", "MoveToVersionId": token(1)});
    bench
        .secrets("UpdateSecretVersionStage", label)
        .await
        .unwrap();
    let current = as_user("eu-west-1", "GetSecretValue", json!({})).await;
    assert_eq!(current.unwrap()["SecretString"], "three");
    let old = as_user(
        "eu-west-1",
        "GetSecretValue",
        json!({"VersionId": token(1)}),
    )
    .await;
    assert!(old.is_err());
}

#[tokio::test]
async fn a_deny_on_the_arn_of_a_secret_covers_its_replicas() {
    let bench = Bench::new().await;
    let arn = bench.create_secret("s", "one").await;
    let user = bench.user_with("u", allow("secretsmanager:*")).await;
    let deny = json!({"Effect": "Deny", "Principal": {"AWS": user.arn}, "Action": "secretsmanager:GetSecretValue", "Resource": arn});
    let document = json!({"Version": "2012-10-17", "Statement": [deny]}).to_string();
    let attach = json!({"SecretId": "s", "ResourcePolicy": document});
    bench.secrets("PutResourcePolicy", attach).await.unwrap();
    let replicate = json!({"SecretId": "s", "AddReplicaRegions": [{"Region": "eu-west-1"}]});
    let own = bench.secrets_as(&user, HOME, "ReplicateSecretToRegions", replicate.clone());
    assert_eq!(own.await.unwrap_err().exception.name(), DENIED);
    bench
        .secrets("ReplicateSecretToRegions", replicate)
        .await
        .unwrap();
    for (caller, is_allowed) in [(&user, false), (&bench.root(), true)] {
        let read = bench.secrets_as(
            caller,
            "eu-west-1",
            "GetSecretValue",
            json!({"SecretId": "s"}),
        );
        assert_eq!(read.await.is_ok(), is_allowed);
    }
    for (operation, is_allowed) in [
        ("StopReplicationToReplica", true),
        ("GetSecretValue", false),
    ] {
        let answer = bench.secrets_as(&user, "eu-west-1", operation, json!({"SecretId": "s"}));
        assert_eq!(answer.await.is_ok(), is_allowed);
    }
}
