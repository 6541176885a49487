use serde_json::{Value, json};
use strongroom_aws::error::Refusal;
use strongroom_core::identity::Caller;
use strongroom_service_secretsmanager::dependents::version_keys;
use strongroom_service_secretsmanager::records::secrets::SecretValueRecord;
use strongroom_service_secretsmanager::repository::SecretRecords;
use strongroom_store::{Marker, StoreVersion, Table};

use crate::SERVICE;
use crate::allow::key_mentions::Mention;
use crate::workbench::Bench;

const HOME: &str = "us-east-1";
const ALIAS: &str = "alias/payments";

/// The responses of one pass.
#[derive(Debug, Default)]
struct Pass {
    successor: String,
    digest: Value,
    findings: Vec<(String, String)>,
}

impl Pass {
    fn texts(&self, kind: &str) -> Vec<&str> {
        let findings = self.findings.iter().filter(|(own, _)| own == kind);
        findings.map(|(_, text)| text.as_str()).collect()
    }
}

async fn finalized() -> Bench {
    let bench = Bench::new().await;
    let records = &bench.core.records;
    let finalized = records.setting_marker(Marker::Finalized(StoreVersion::V5));
    records.commit(finalized.unwrap()).await.unwrap();
    bench
}

async fn own(
    bench: &Bench,
    caller: &Caller,
    operation: &str,
    input: &Value,
) -> Result<Value, Refusal> {
    Box::pin(bench.json_with(caller, HOME, &SERVICE, operation, input)).await
}

async fn pass(bench: &Bench, caller: &Caller, mut input: Value) -> Result<Pass, Refusal> {
    let mut pass = Pass::default();
    loop {
        let response = own(bench, caller, "ReplaceKey", &input).await?;
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        pass.successor = text(&response["SuccessorArn"]);
        if let Some(digest) = response.get("AccessDigest") {
            pass.digest = digest.clone();
        }
        let findings = response["Findings"].as_array().unwrap().iter();
        pass.findings
            .extend(findings.map(|it| (text(&it["Type"]), text(&it["Text"]))));
        let Some(marker) = response.get("NextMarker") else {
            return Ok(pass);
        };
        (input["KeyId"], input["Marker"]) = (response["KeyArn"].clone(), marker.clone());
    }
}

async fn plan(bench: &Bench, caller: &Caller) -> Pass {
    let input = json!({"KeyId": ALIAS, "Compromised": true, "DryRun": true});
    pass(bench, caller, input).await.unwrap()
}

/// Replaces the key as compromised, and returns the ARN of its successor.
async fn replace(bench: &Bench) -> String {
    let planned = plan(bench, &bench.root()).await;
    assert_eq!(planned.texts("obstacle"), [""; 0]);
    let input = json!({"KeyId": ALIAS, "Compromised": true, "AccessDigest": planned.digest});
    let done = pass(bench, &bench.root(), input).await.unwrap();
    assert_eq!(done.texts("unmoved"), [""; 0]);
    done.successor
}

async fn new_key(bench: &Bench, input: Value) -> String {
    let created = bench.call("CreateKey", &input).await.unwrap();
    created["KeyMetadata"]["Arn"].as_str().unwrap().to_owned()
}

async fn payments(bench: &Bench) -> String {
    let key = new_key(
        bench,
        json!({"Tags": [{"TagKey": "team", "TagValue": "shop"}]}),
    )
    .await;
    let input = json!({"AliasName": ALIAS, "TargetKeyId": key});
    bench.call("CreateAlias", &input).await.unwrap();
    key
}

async fn encrypt(bench: &Bench, caller: &Caller, key: &str) -> Result<Value, &'static str> {
    let input = json!({"KeyId": key, "Plaintext": "YQ=="});
    let result = bench.call_with(caller, "Encrypt", &input).await;
    result.map_err(|refusal| refusal.exception.name())
}

async fn may_encrypt(bench: &Bench, user: &str, key: &str) -> bool {
    encrypt(bench, &bench.user(user), key).await.is_ok()
}

async fn key_count(bench: &Bench) -> usize {
    let keys = bench.call("ListKeys", &json!({})).await.unwrap();
    keys["Keys"].as_array().unwrap().len()
}

async fn ssm(bench: &Bench, operation: &str, input: Value) -> Value {
    let (root, service) = (
        bench.root(),
        bench.core.catalog.definition("ssm").unwrap().service,
    );
    Box::pin(bench.json_with(&root, HOME, service, operation, &input))
        .await
        .unwrap()
}

fn allow(action: &str, resource: &str) -> Value {
    json!({"Effect": "Allow", "Action": action, "Resource": resource})
}

#[tokio::test]
async fn the_successor_has_the_same_users_and_no_others() {
    let bench = finalized().await;
    let old = payments(&bench).await;
    let rotation = json!({"KeyId": old, "RotationPeriodInDays": 100});
    bench.call("EnableKeyRotation", &rotation).await.unwrap();
    bench
        .user_with("named", json!([allow("kms:*", &old)]))
        .await;
    let deny = json!({"Effect": "Deny", "Action": "kms:*", "Resource": old});
    bench
        .user_with("denied", json!([allow("kms:*", "*"), deny]))
        .await;
    for name in ["allowed", "granted", "stranger"] {
        bench
            .user_with(name, json!([allow("kms:ListKeys", "*")]))
            .await;
    }
    let resources = json!([{"Type": "key", "Name": ALIAS, "Level": "use"}]);
    let given = json!({"Principal": "allowed", "Resources": resources});
    own(&bench, &bench.root(), "AllowAccess", &given)
        .await
        .unwrap();
    let grant = json!({"KeyId": old, "GranteePrincipal": bench.user("granted").arn, "Operations": ["Encrypt"]});
    bench.call("CreateGrant", &grant).await.unwrap();

    let new = replace(&bench).await;
    let users = [
        ("named", true),
        ("allowed", true),
        ("granted", true),
        ("denied", false),
        ("stranger", false),
    ];
    for (user, is_allowed) in users {
        assert_eq!(may_encrypt(&bench, user, ALIAS).await, is_allowed, "{user}");
        assert!(!may_encrypt(&bench, user, &old).await, "{user}");
    }
    assert_eq!(
        encrypt(&bench, &bench.root(), ALIAS).await.unwrap()["KeyId"],
        new
    );
    let of_new = json!({ "KeyId": new });
    let status = bench.call("GetKeyRotationStatus", &of_new).await.unwrap();
    assert_eq!(status["RotationPeriodInDays"], 100);
    let tags = bench.call("ListResourceTags", &of_new).await.unwrap();
    assert_eq!(
        tags["Tags"],
        json!([{"TagKey": "team", "TagValue": "shop"}])
    );

    // A repetition creates no key, and restores no access.
    own(&bench, &bench.root(), "RevokeAccess", &given)
        .await
        .unwrap();
    let again = pass(&bench, &bench.root(), json!({ "KeyId": ALIAS }))
        .await
        .unwrap();
    assert_eq!((again.successor, key_count(&bench).await), (new, 2));
    assert!(!may_encrypt(&bench, "allowed", ALIAS).await);
}

#[tokio::test]
async fn every_version_gets_a_new_data_key_in_the_primary_and_its_replicas() {
    let bench = finalized().await;
    let (old, root) = (payments(&bench).await, bench.root());
    let id = |number: usize| format!("{number:032}");
    let input = json!({
        "Name": "db",
        "KmsKeyId": old,
        "SecretString": "0",
        "ClientRequestToken": id(0),
        "Tags": [{"Key": "strongroom:keep-versions", "Value": "true"}],
        "AddReplicaRegions": [{"Region": "eu-west-1"}],
    });
    let arn = bench.secrets("CreateSecret", input).await.unwrap()["ARN"].take();
    for number in 1..10 {
        let input = json!({"SecretId": "db", "SecretString": number.to_string(), "ClientRequestToken": id(number)});
        bench.secrets("PutSecretValue", input).await.unwrap();
    }
    let records = &bench.core.records;
    let ciphertexts = || {
        let values = records
            .all_readable::<SecretValueRecord>(Table::SecretValues)
            .unwrap();
        Vec::from_iter(
            values
                .records
                .into_iter()
                .map(|stored| stored.record.ciphertext),
        )
    };
    let before = ciphertexts();
    assert_eq!(before.len(), 20);

    let new = replace(&bench).await;
    // The nonce is fixed, so only a new data key changes a ciphertext.
    assert!(
        ciphertexts()
            .iter()
            .all(|ciphertext| !before.contains(ciphertext))
    );
    let secret = records
        .secret_with_arn(arn.as_str().unwrap())
        .unwrap()
        .unwrap();
    for (_, keys) in version_keys(records, &secret.record).unwrap() {
        assert_eq!(keys, [new.as_str()]);
    }
    bench
        .call("DisableKey", &json!({ "KeyId": old }))
        .await
        .unwrap();
    let input = json!({"SecretId": "db", "SecretString": "10", "ClientRequestToken": id(10)});
    bench.secrets("PutSecretValue", input).await.unwrap();
    for (number, region) in (0..=10).flat_map(|number| [(number, HOME), (number, "eu-west-1")]) {
        let input = json!({"SecretId": "db", "VersionId": id(number)});
        let value = bench
            .secrets_as(&root, region, "GetSecretValue", input)
            .await
            .unwrap();
        assert_eq!(value["SecretString"], number.to_string());
    }
}

#[tokio::test]
async fn the_history_of_a_parameter_moves_and_keeps_its_numbers() {
    let bench = finalized().await;
    let (old, other) = (payments(&bench).await, new_key(&bench, json!({})).await);
    for number in 1..=25 {
        let (key, tier) = match number {
            7 => (other.as_str(), "Standard"),
            ..20 => (ALIAS, "Standard"),
            _ => (old.as_str(), "Advanced"),
        };
        let input = json!({
            "Name": "/db", "Type": "SecureString", "Value": number.to_string(), "KeyId": key,
            "Tier": tier, "Overwrite": true,
        });
        ssm(&bench, "PutParameter", input).await;
    }
    let new = replace(&bench).await;
    bench
        .call("DisableKey", &json!({ "KeyId": old }))
        .await
        .unwrap();
    let history = ssm(
        &bench,
        "GetParameterHistory",
        json!({"Name": "/db", "WithDecryption": true}),
    )
    .await;
    let history = history["Parameters"].as_array().unwrap();
    assert_eq!(history.len(), 25);
    for (number, version) in (1..).zip(history) {
        let key = match number {
            7 => other.as_str(),
            ..20 => ALIAS,
            _ => new.as_str(),
        };
        assert_eq!(
            (&version["Value"], &version["KeyId"]),
            (&json!(number.to_string()), &json!(key))
        );
    }
}

#[tokio::test]
async fn the_plan_finds_a_missing_permission_and_changes_nothing() {
    let bench = finalized().await;
    let old = payments(&bench).await;
    let secret = json!({"Name": "db", "SecretString": "a", "KmsKeyId": ALIAS});
    bench.secrets("CreateSecret", secret).await.unwrap();
    ssm(
        &bench,
        "PutParameter",
        json!({"Name": "/db", "Type": "SecureString", "Value": "a", "KeyId": ALIAS}),
    )
    .await;
    bench
        .user_with("shop", json!([allow("kms:Encrypt", &old)]))
        .await;
    for action in [
        "cloudtrail:LookupEvents",
        "iam:GetUserPolicy",
        "iam:PutUserPolicy",
        "kms:CreateKey",
        "kms:Decrypt",
        "kms:Encrypt",
        "kms:GenerateDataKey",
        "kms:UpdateAlias",
        "secretsmanager:ListSecrets",
        "secretsmanager:UpdateSecret",
        "ssm:PutParameter",
    ] {
        let deny = json!({"Effect": "Deny", "Action": action, "Resource": "*"});
        let caller = bench
            .user_with("admin", json!([allow("*", "*"), deny]))
            .await;
        assert!(
            !plan(&bench, &caller).await.texts("obstacle").is_empty(),
            "{action}"
        );
    }
    let caller = bench.user_with("admin", json!([allow("*", "*")])).await;
    assert_eq!(plan(&bench, &caller).await.texts("obstacle"), [""; 0]);
    assert_eq!(key_count(&bench).await, 1);
    assert_eq!(
        encrypt(&bench, &bench.user("shop"), ALIAS).await.unwrap()["KeyId"],
        old
    );
}

#[tokio::test]
async fn no_alias_moves_while_some_access_cannot_be_copied() {
    let bench = finalized().await;
    let old = payments(&bench).await;
    bench
        .user_with("shop", json!([allow("kms:Encrypt", &old)]))
        .await;
    let deny = json!({"Effect": "Deny", "Action": "iam:PutUserPolicy", "Resource": "*"});
    let caller = bench
        .user_with("admin", json!([allow("*", "*"), deny]))
        .await;
    let input = json!({ "KeyId": ALIAS });
    let stopped = pass(&bench, &caller, input.clone()).await.unwrap();
    assert_eq!(stopped.texts("unmoved").len(), 1);
    assert_eq!(
        encrypt(&bench, &bench.user("shop"), ALIAS).await.unwrap()["KeyId"],
        old
    );

    // A marker of the last stage skips nothing.
    let forged = json!({"KeyId": old, "Marker": "ggSA"});
    let refusal = own(&bench, &bench.root(), "ReplaceKey", &forged)
        .await
        .unwrap_err();
    assert!(refusal.message.unwrap().starts_with("Marker"));
    let continued = pass(&bench, &bench.root(), input).await.unwrap();
    assert_eq!(continued.successor, stopped.successor);
    assert_eq!(
        encrypt(&bench, &bench.user("shop"), ALIAS).await.unwrap()["KeyId"],
        stopped.successor
    );
}

#[tokio::test]
async fn the_access_to_a_compromised_key_is_copied_only_as_it_was_shown() {
    let bench = finalized().await;
    let old = payments(&bench).await;
    let limited_to = |account: &str| {
        let mut statement = allow("kms:Decrypt", &old);
        statement["Condition"] = json!({"StringEquals": {"kms:CallerAccount": account}});
        json!([statement])
    };
    bench.user_with("intruder", limited_to("1")).await;
    let planned = plan(&bench, &bench.root()).await;
    bench.user_with("intruder", limited_to("2")).await;
    for digest in [planned.digest, json!("none")] {
        let input = json!({"KeyId": ALIAS, "Compromised": true, "AccessDigest": digest});
        pass(&bench, &bench.root(), input).await.unwrap_err();
    }
    assert_eq!(key_count(&bench).await, 1);
    let planned = plan(&bench, &bench.root()).await;
    assert!(planned.texts("access").contains(
        &"the policy p of user/intruder: Allow kms:Decrypt, if StringEquals kms:CallerAccount 2"
    ));
}

#[tokio::test]
async fn a_policy_that_has_changed_since_it_was_read_is_not_overwritten() {
    let bench = finalized().await;
    let old = payments(&bench).await;
    bench
        .user_with("shop", json!([allow("kms:Encrypt", &old)]))
        .await;
    let call = bench.prepare(HOME, "ListKeys", &json!({}));
    let mentions = Mention::all(&call, &|text| text.contains(&old))
        .await
        .unwrap();
    bench
        .user_with("shop", json!([allow("kms:ListKeys", "*")]))
        .await;
    mentions[0]
        .save(&call, &mentions[0].text, false)
        .await
        .unwrap_err();
    assert!(!may_encrypt(&bench, "shop", &old).await);
}

#[tokio::test]
async fn the_plan_names_exactly_the_callers_that_would_fail() {
    let bench = finalized().await;
    let old = payments(&bench).await;
    let blob = encrypt(&bench, &bench.root(), ALIAS).await.unwrap()["CiphertextBlob"].take();
    let calls = [
        (
            "decrypts-by-alias",
            "Decrypt",
            json!({"CiphertextBlob": blob, "KeyId": ALIAS}),
        ),
        (
            "encrypts-by-arn",
            "Encrypt",
            json!({"Plaintext": "YQ==", "KeyId": old}),
        ),
        ("decrypts", "Decrypt", json!({ "CiphertextBlob": blob })),
        (
            "decrypts-by-arn",
            "Decrypt",
            json!({"CiphertextBlob": blob, "KeyId": old}),
        ),
        (
            "encrypts",
            "Encrypt",
            json!({"Plaintext": "YQ==", "KeyId": ALIAS}),
        ),
    ];
    for (user, operation, input) in &calls {
        let caller = bench.user_with(user, json!([allow("kms:*", &old)])).await;
        bench.call_with(&caller, operation, input).await.unwrap();
    }
    let planned = plan(&bench, &bench.root()).await;
    replace(&bench).await;
    let mut failures = 0;
    for (user, operation, input) in &calls {
        let fails = bench
            .call_with(&bench.user(user), operation, input)
            .await
            .is_err();
        let is_named = |text: &&str| text.contains(&format!("user/{user} "));
        assert_eq!(
            planned.texts("failing-caller").iter().any(is_named),
            fails,
            "{user}"
        );
        failures += usize::from(fails);
    }
    assert_eq!(failures, 2);
}

#[tokio::test]
async fn other_kinds_of_keys_are_refused_before_any_change() {
    let bench = finalized().await;
    let mut keys = Vec::new();
    for input in [
        json!({"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY"}),
        json!({"KeySpec": "HMAC_256", "KeyUsage": "GENERATE_VERIFY_MAC"}),
        json!({"Origin": "EXTERNAL"}),
        json!({"Description": "Created through the Vault API"}),
        json!({"MultiRegion": true}),
    ] {
        keys.push(new_key(&bench, input).await);
    }
    let replica = json!({"KeyId": keys.last(), "ReplicaRegion": "eu-west-1"});
    bench.call("ReplicateKey", &replica).await.unwrap();
    for key in &keys {
        let refusal = pass(&bench, &bench.root(), json!({ "KeyId": key }))
            .await
            .unwrap_err();
        assert_eq!(
            refusal.exception.name(),
            "UnsupportedOperationException",
            "{key}"
        );
    }
    assert_eq!(key_count(&bench).await, keys.len());
}

#[tokio::test]
async fn an_alias_never_silently_stands_for_an_earlier_replacement() {
    let bench = finalized().await;
    let (old, root) = (payments(&bench).await, bench.root());
    let routine = json!({ "KeyId": ALIAS });
    let second = pass(&bench, &root, routine.clone())
        .await
        .unwrap()
        .successor;
    let compromised = json!({"KeyId": ALIAS, "Compromised": true, "DryRun": true});
    pass(&bench, &root, compromised).await.unwrap_err();
    bench.clock.run(std::time::Duration::from_hours(25));
    pass(&bench, &root, routine.clone()).await.unwrap_err();
    bench
        .call("DisableKey", &json!({ "KeyId": old }))
        .await
        .unwrap();
    let third = pass(&bench, &root, routine).await.unwrap().successor;
    assert_ne!(third, second);
    assert_eq!(encrypt(&bench, &root, ALIAS).await.unwrap()["KeyId"], third);
}

#[tokio::test]
async fn the_move_of_an_alias_never_widens_the_access_to_the_former_key() {
    let bench = finalized().await;
    let old = payments(&bench).await;
    let by_alias = |effect: &str, operator: &str, alias: &str| {
        let condition = json!({ operator: { "kms:ResourceAliases": alias } });
        json!({"Effect": effect, "Action": "kms:Decrypt", "Resource": "*", "Condition": condition})
    };
    let pinned = |effect: &str| json!({"Effect": effect, "Action": "kms:Decrypt", "Resource": old});
    let [allowed, denied] =
        ["Allow", "Deny"].map(|it| by_alias(it, "ForAnyValue:StringLike", ALIAS));
    let only_development = by_alias("Allow", "ForAllValues:StringLike", "alias/dev-*");
    let mut excluded = only_development.clone();
    excluded.as_object_mut().unwrap().remove("Resource");
    excluded["NotResource"] = json!(old);
    for (statements, obstacles, failing) in [
        (json!([allowed]), 0, 1),
        (json!([allowed, pinned("Allow")]), 0, 0),
        (json!([denied, pinned("Deny")]), 0, 0),
        (
            json!([by_alias("Deny", "ForAnyValue:StringLike", "alias/other")]),
            0,
            0,
        ),
        (json!([excluded]), 0, 0),
        (json!([only_development]), 1, 0),
        (json!([denied, pinned("Allow")]), 1, 0),
    ] {
        bench.user_with("shop", statements.clone()).await;
        let planned = plan(&bench, &bench.root()).await;
        let found = ["obstacle", "failing-caller"].map(|kind| planned.texts(kind).len());
        assert_eq!(found, [obstacles, failing], "{statements}");
    }
    let refused = pass(&bench, &bench.root(), json!({ "KeyId": ALIAS }))
        .await
        .unwrap();
    assert_eq!(
        (refused.texts("unmoved").len(), key_count(&bench).await),
        (1, 1)
    );
}

#[tokio::test]
async fn data_that_was_left_behind_moves_to_the_last_key_of_a_chain() {
    let bench = finalized().await;
    let (first, root) = (payments(&bench).await, bench.root());
    let replace = async |key: &str| pass(&bench, &root, json!({ "KeyId": key })).await;
    let second = replace(&first).await.unwrap().successor;
    let third = replace(&second).await.unwrap().successor;
    bench
        .call("ScheduleKeyDeletion", &json!({ "KeyId": second }))
        .await
        .unwrap();
    let policy = |keys: Value| {
        let test = json!({"ArnNotEquals": {"secretsmanager:KmsKeyArn": keys}});
        let deny = json!({"Effect": "Deny", "Principal": "*", "Action": "secretsmanager:RotateSecret", "Resource": "*", "Condition": test});
        json!({"Version": "2012-10-17", "Statement": [deny]})
    };
    let secret = json!({"Name": "late", "SecretString": "a", "KmsKeyId": first});
    bench.secrets("CreateSecret", secret).await.unwrap();
    let input = json!({"SecretId": "late", "ResourcePolicy": policy(json!(first)).to_string()});
    bench.secrets("PutResourcePolicy", input).await.unwrap();

    assert_eq!(replace(&first).await.unwrap().successor, third);
    let late = json!({"SecretId": "late"});
    assert_eq!(
        bench.secrets("DescribeSecret", late.clone()).await.unwrap()["KmsKeyId"],
        third
    );
    let shown = bench.secrets("GetResourcePolicy", late).await.unwrap();
    let shown: Value = shown["ResourcePolicy"].as_str().unwrap().parse().unwrap();
    assert_eq!(shown, policy(json!([first, third])));

    // The aliases and the data would stay on a successor that is abandoned now.
    bench
        .call("ScheduleKeyDeletion", &json!({ "KeyId": third }))
        .await
        .unwrap();
    replace(&first).await.unwrap_err();
    assert_eq!(key_count(&bench).await, 3);
}

#[tokio::test]
async fn a_removed_user_in_the_key_policy_is_no_obstacle() {
    let bench = finalized().await;
    let old = payments(&bench).await;
    let [gone, staying] = [
        bench
            .user_with("gone", json!([allow("kms:ListKeys", "*")]))
            .await,
        bench
            .user_with("staying", json!([allow("kms:ListKeys", "*")]))
            .await,
    ];
    let statement = |who: Value| json!({"Effect": "Allow", "Principal": {"AWS": who}, "Action": "kms:*", "Resource": "*"});
    let statements = [
        json!(bench.root().arn),
        json!([gone.arn, staying.arn]),
        json!(gone.arn),
    ]
    .map(statement);
    let policy = json!({"Version": "2012-10-17", "Statement": statements}).to_string();
    bench
        .call("PutKeyPolicy", &json!({"KeyId": old, "Policy": policy}))
        .await
        .unwrap();
    own(
        &bench,
        &bench.root(),
        "RemovePrincipal",
        &json!({"Type": "user", "Principal": "gone"}),
    )
    .await
    .unwrap();
    replace(&bench).await;
    assert!(may_encrypt(&bench, "staying", ALIAS).await);
}

#[tokio::test]
async fn resources_that_do_not_use_the_key_need_no_permission() {
    let bench = finalized().await;
    payments(&bench).await;
    bench.create_secret("other", "a").await;
    let rights = json!([allow("kms:*", "*"), allow("cloudtrail:LookupEvents", "*")]);
    let caller = bench.user_with("keys", rights).await;
    assert_eq!(plan(&bench, &caller).await.texts("obstacle"), [""; 0]);

    let secret = json!({"Name": "payroll", "SecretString": "a", "KmsKeyId": ALIAS});
    bench.secrets("CreateSecret", secret).await.unwrap();
    let gap = "Secrets can be missing without secretsmanager:ListSecrets.";
    assert_eq!(plan(&bench, &caller).await.texts("obstacle"), [gap]);
}

#[tokio::test]
async fn a_replacement_without_a_plan_needs_the_audit_log_too() {
    let bench = finalized().await;
    payments(&bench).await;
    let caller = bench.user_with("keys", json!([allow("kms:*", "*")])).await;
    let refused = pass(&bench, &caller, json!({"KeyId": ALIAS}))
        .await
        .unwrap();
    let problem = "The callers are unknown without cloudtrail:LookupEvents.";
    assert_eq!(refused.texts("unmoved"), [problem]);
    assert_eq!(key_count(&bench).await, 1);
}
