mod administrators;
mod narrowing;
mod own;
mod sessions;
mod sharing;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use serde_json::{Value, json};
use strongroom_core::identity::{Caller, Session};
use strongroom_core::storage::records::{SessionOf, SessionRecord};
use strongroom_workbench::all_at_once;

use super::policy::AccessPolicy;
use super::rights::RIGHTS;
use crate::workbench::Bench;

const SECRETS: [&str; 4] = ["shop/db", "shop/db-admin", "shop/db-AbCdEf", "shopping/db"];
const PARAMETERS: [&str; 3] = ["/shop", "/shop/db", "/shopping/db"];

/// An account with the user dave, and secrets and parameters under the key `orders`.
struct Team {
    bench: Bench,
    key: String,
}

impl Team {
    async fn new() -> Self {
        let bench = Bench::new().await;
        let key = bench.call("CreateKey", &json!({})).await.unwrap();
        let key = key["KeyMetadata"]["Arn"].as_str().unwrap().to_owned();
        let team = Self {
            bench,
            key: key.clone(),
        };
        team.root(
            "kms:CreateAlias",
            json!({"AliasName": "alias/orders", "TargetKeyId": key}),
        )
        .await;
        for name in SECRETS {
            team.root(
                "secretsmanager:CreateSecret",
                json!({"Name": name, "SecretString": "x", "KmsKeyId": key}),
            )
            .await;
        }
        for name in PARAMETERS {
            team.root("ssm:PutParameter", team.parameter(name)).await;
        }
        team.root("AddPrincipal", json!({"Type": "user", "Name": "dave"}))
            .await;
        team
    }

    fn parameter(&self, name: &str) -> Value {
        json!({"Name": name, "Value": "x", "Type": "SecureString", "KeyId": self.key, "Overwrite": true})
    }

    /// Returns the output, or the exception and its message.
    async fn call(&self, caller: &Caller, action: &str, input: Value) -> Result<Value, String> {
        let (service, operation) = action.split_once(':').unwrap_or(("strongroom", action));
        let service = self.bench.core.catalog.definition(service).unwrap().service;
        let result =
            Box::pin(
                self.bench
                    .json_with(caller, "us-east-1", service, operation, &input),
            )
            .await;
        result.map_err(|refusal| {
            format!(
                "{}: {}",
                refusal.exception.name(),
                refusal.message.unwrap_or_default()
            )
        })
    }

    async fn root(&self, action: &str, input: Value) -> Value {
        self.call(&self.bench.root(), action, input).await.unwrap()
    }

    async fn iam(&self, operation: &str, parameters: &[(&str, &str)]) {
        let (root, iam) = (self.bench.root(), &strongroom_service_iam::SERVICE);
        self.bench
            .query_with(&root, iam, operation, parameters)
            .await
            .unwrap();
    }

    async fn can(&self, action: &str, input: Value) -> bool {
        let result = self.call(&self.bench.user("dave"), action, input).await;
        result
            .inspect_err(|error| assert!(error.starts_with("AccessDenied"), "{error}"))
            .is_ok()
    }

    async fn problems(&self, operation: &str, kind: &str, name: &str) -> String {
        self.root(operation, change(kind, name)).await["Problems"].to_string()
    }

    async fn dave(&self) -> Value {
        self.root("ListPrincipals", json!({"Principal": "dave"}))
            .await["Principals"][0]
            .take()
    }

    /// Assumes the role `reader`, and returns the session as a token without a user describes it.
    async fn assume(&self, caller: &Caller, name: &str) -> SessionRecord {
        let sts = strongroom_service_iam::sts::DEFINITION.service;
        let parameters = [
            ("RoleArn", "arn:aws:iam::000000000000:role/reader"),
            ("RoleSessionName", name),
        ];
        let answer = self
            .bench
            .query_with(caller, sts, "AssumeRole", &parameters);
        let answer = answer.await.unwrap();
        let (role, _) = answer.one("AssumedRoleId").split_once(':').unwrap();
        SessionRecord {
            access_key_id: answer.one("AccessKeyId").to_owned(),
            sources: None,
            ..self.bench.session(SessionOf::Role(role.to_owned()), name)
        }
    }

    fn is_valid(&self, session: &SessionRecord) -> bool {
        let session = Arc::new(Session::new(session.clone()).unwrap());
        let region = "us-east-1".parse().unwrap();
        let caller = Caller::of_session(&self.bench.core.records, session, &region);
        caller.unwrap().is_some()
    }

    async fn deny_on_key(&self, action: &str) {
        let policy = json!({"Version": "2012-10-17", "Statement": [
            {"Effect": "Allow", "Principal": {"AWS": "000000000000"}, "Action": "kms:*", "Resource": "*"},
            {"Effect": "Deny", "Principal": "*", "Action": action, "Resource": "*"},
        ]});
        self.root(
            "kms:PutKeyPolicy",
            json!({"KeyId": self.key, "Policy": policy.to_string()}),
        )
        .await;
    }
}

fn change(kind: &str, name: &str) -> Value {
    json!({"Principal": "dave", "Resources": [{"Type": kind, "Name": name}]})
}

#[track_caller]
fn check(text: &str, expected: &str) {
    assert!(text.contains(expected), "no {expected:?} in {text}");
}

#[tokio::test]
async fn real_calls_succeed_for_exactly_what_is_allowed() {
    let team = Team::new().await;
    let mut choices =
        Vec::from(["use", "encrypt-only", "administer"].map(|level| ("key", "orders", level)));
    for level in ["read", "write"] {
        choices.extend(["shop/db", "shop/db-admin", "shop/*"].map(|name| ("secret", name, level)));
        choices.extend(["/shop", "/shop/db", "/shop/*"].map(|name| ("parameter", name, level)));
    }
    // With the context of an allowed secret, only the route tells this call from the service's.
    let secret = team
        .root(
            "secretsmanager:DescribeSecret",
            json!({"SecretId": "shop/db"}),
        )
        .await;
    let context = json!({"SecretARN": secret["ARN"]});
    let data_key = json!({"KeyId": team.key, "KeySpec": "AES_256", "EncryptionContext": context});
    let blob = team.root("kms:GenerateDataKey", data_key.clone()).await["CiphertextBlob"].take();
    let (mut model, mut state) = (BTreeMap::new(), 0x5eed_u32);
    let mut random = |count: usize| {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        (state >> 16) as usize % count
    };
    for step in 0..90 {
        let choice @ (kind, name, level) = choices[random(choices.len())];
        let mut input = change(kind, name);
        input["Resources"][0]["Level"] = level.into();
        if random(2) == 0 {
            let is_temporary = random(3) == 0 && model.get(&choice) != Some(&false);
            input["DurationSeconds"] = is_temporary.then_some(60).into();
            assert_eq!(team.root("AllowAccess", input).await["Problems"], json!([]));
            model.insert(choice, is_temporary);
        } else {
            team.root("RevokeAccess", input).await;
            model.remove(&choice);
        }
        if random(8) == 0 {
            team.bench.run(Duration::from_secs(61)).await;
            model.retain(|_, is_temporary| !*is_temporary);
        }
        let mut calls: Vec<(_, _, _, &[&str])> = vec![
            (
                "kms:GenerateDataKey",
                data_key.clone(),
                "orders",
                &["use", "encrypt-only"],
            ),
            (
                "kms:Decrypt",
                json!({"CiphertextBlob": blob, "EncryptionContext": context}),
                "orders",
                &["use"],
            ),
            (
                "kms:EnableKey",
                json!({"KeyId": team.key}),
                "orders",
                &["administer"],
            ),
            (
                "ssm:GetParametersByPath",
                json!({"Path": "/shop", "WithDecryption": true}),
                "/shop/*",
                &["read", "write"],
            ),
        ];
        for name in SECRETS {
            calls.push((
                "secretsmanager:GetSecretValue",
                json!({"SecretId": name}),
                name,
                &["read", "write"],
            ));
            calls.push((
                "secretsmanager:PutSecretValue",
                json!({"SecretId": name, "SecretString": "y"}),
                name,
                &["write"],
            ));
        }
        for name in PARAMETERS {
            calls.push((
                "ssm:GetParameter",
                json!({"Name": name, "WithDecryption": true}),
                name,
                &["read", "write"],
            ));
            calls.push(("ssm:PutParameter", team.parameter(name), name, &["write"]));
        }
        for (action, input, name, levels) in calls {
            let expected = model.keys().any(|(_, held, level)| {
                levels.contains(level)
                    && held
                        .strip_suffix('*')
                        .map_or(*held == name, |prefix| name.starts_with(prefix))
            });
            assert_eq!(
                team.can(action, input).await,
                expected,
                "step {step}: {action} on {name} with {model:?}"
            );
        }
    }
}

#[tokio::test]
async fn concurrent_changes_are_all_kept_up_to_the_size_limit() {
    let team = Team::new().await;
    let root = team.bench.root();
    // Each name is stored twice, so about 120 of these fill the policy.
    let folder = "x".repeat(480);
    let mut results = Vec::new();
    for round in 0..18 {
        results.extend(
            all_at_once((0..8).map(|number| {
                team.call(
                    &root,
                    "AllowAccess",
                    change("secret", &format!("team-{round}-{number}/{folder}/*")),
                )
            }))
            .await,
        );
    }
    let accepted = results.iter().flatten().count();
    assert!(accepted > 60, "{accepted}");
    assert_eq!(
        team.dave().await["Permissions"].as_array().unwrap().len(),
        accepted
    );
    check(
        &results.into_iter().find_map(Result::err).unwrap(),
        "a prefix such as shop/*",
    );
}

#[tokio::test]
async fn allow_names_what_still_blocks() {
    let team = Team::new().await;
    team.deny_on_key("kms:Decrypt").await;
    for (kind, name) in [
        ("key", "orders"),
        ("secret", "shop/db"),
        ("secret", "shop/*"),
        ("parameter", "/shop/db"),
    ] {
        check(
            &team.problems("AllowAccess", kind, name).await,
            "statement 2 of the key policy denies it",
        );
    }
    team.deny_on_key("kms:Encrypt").await;
    let mut write = change("parameter", "/shop/db");
    write["Resources"][0]["Level"] = "write".into();
    check(
        &team.root("AllowAccess", write).await["Problems"].to_string(),
        "needs kms:Encrypt",
    );
    let boundary = (
        "PermissionsBoundary",
        "arn:aws:iam::aws:policy/IAMFullAccess",
    );
    team.iam(
        "PutUserPermissionsBoundary",
        &[("UserName", "dave"), boundary],
    )
    .await;
    check(
        &team.problems("AllowAccess", "secret", "shop/db").await,
        "permissions boundary",
    );
}

#[tokio::test]
async fn revoke_names_what_still_gives_access() {
    let team = Team::new().await;
    team.root("AllowAccess", change("secret", "shop/*")).await;
    check(
        &team.problems("RevokeAccess", "secret", "shop/db").await,
        "`allow` for user dave",
    );
    assert_eq!(team.problems("RevokeAccess", "key", "orders").await, "[]");
    assert_eq!(
        team.problems("RevokeAccess", "secret", "shop/*").await,
        "[]"
    );

    let dave = team.bench.user("dave").arn;
    let constraints = json!({"EncryptionContextEquals": {"a": "b"}});
    team.root("kms:CreateGrant", json!({"KeyId": team.key, "GranteePrincipal": dave, "Operations": ["Decrypt"], "Constraints": constraints})).await;
    check(
        &team.problems("RevokeAccess", "key", "orders").await,
        "grant constraints",
    );

    let elsewhere = json!({"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}});
    let statements = json!([
        {"Effect": "Allow", "Action": "ssm:GetParametersByPath", "Resource": "arn:aws:ssm:*:*:parameter/", "Condition": elsewhere},
        {"Effect": "Allow", "Action": "kms:Decrypt", "Resource": "*"},
    ]);
    team.bench.user_with("dave", statements).await;
    check(
        &team.problems("RevokeAccess", "parameter", "/shop/db").await,
        "aws:sourceip",
    );

    let trust = json!({"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Principal": {"AWS": dave}, "Action": "sts:AssumeRole"}});
    team.iam(
        "CreateRole",
        &[
            ("RoleName", "reader"),
            ("AssumeRolePolicyDocument", &trust.to_string()),
        ],
    )
    .await;
    team.root(
        "AllowAccess",
        json!({"Principal": "reader", "Resources": [{"Type": "secret", "Name": "shop/db"}]}),
    )
    .await;
    check(
        &team.problems("RevokeAccess", "secret", "shop/db").await,
        "by assuming role/reader",
    );
}

#[tokio::test]
async fn bad_input_changes_nothing() {
    let team = Team::new().await;
    let root = team.bench.root();
    for (kind, name, expected) in [
        ("key", "ordres", "Did you mean 'orders'?"),
        ("key", "*", "There is no key"),
        (
            "key",
            "arn:aws:kms:eu-west-1:000000000000:alias/orders",
            "be in us-east-1",
        ),
        ("secret", "shop/bd", "Did you mean 'shop/db'?"),
        ("secret", "shpo/*", "Did you mean 'shop/*'?"),
        ("secret", "shop", "Did you mean 'shop/*'?"),
        ("secret", "*", "Nothing can have the name"),
        ("secret", "shop/d?", "Nothing can have the name"),
        ("secret", "shop/db-*", "Nothing can have the name"),
        ("secret", "${aws:username}/*", "Nothing can have the name"),
        ("parameter", "*", "Nothing can have the name"),
        ("parameter", "/*/*", "Nothing can have the name"),
        ("parameter", "//*", "No level of a name is empty"),
        ("parameter", "/shop//*", "No level of a name is empty"),
        (
            "secret",
            "arn:aws:secretsmanager:us-east-1:111122223333:secret:shop/db",
            "must belong to account",
        ),
    ] {
        let input = json!({"Principal": "dave", "Resources": [{"Type": "key", "Name": "orders"}, {"Type": kind, "Name": name}]});
        check(
            &team.call(&root, "AllowAccess", input).await.unwrap_err(),
            expected,
        );
    }
    check(
        &team
            .call(&root, "RemovePrincipal", json!({"Principal": "dvae"}))
            .await
            .unwrap_err(),
        "Did you mean 'dave'?",
    );
    assert_eq!(team.dave().await["Permissions"], json!([]));

    let edited =
        r#"{"Statement": [{"Sid": "Mine", "Effect": "Deny", "Action": "*", "Resource": "*"}]}"#;
    team.iam(
        "PutUserPolicy",
        &[
            ("UserName", "dave"),
            ("PolicyName", "Strongroom-Access"),
            ("PolicyDocument", edited),
        ],
    )
    .await;
    check(
        &team
            .call(&root, "AllowAccess", change("key", "orders"))
            .await
            .unwrap_err(),
        "edited by hand",
    );
}

#[tokio::test]
async fn nothing_is_done_that_iam_would_deny_the_caller() {
    let team = Team::new().await;
    team.root("AllowAccess", change("secret", "shop/db")).await;
    let before = team.dave().await;
    let statements = json!([
        {"Effect": "Allow", "Action": "*", "Resource": "*"},
        {"Effect": "Deny", "Action": "iam:*eUserPolicy", "Resource": "*"},
        {"Effect": "Deny", "Action": "iam:PutUserPolicy", "Resource": "arn:aws:iam::*:user/dave"},
    ]);
    let lead = team.bench.user_with("lead", statements).await;
    check(
        &team
            .call(&lead, "AllowAccess", change("key", "orders"))
            .await
            .unwrap_err(),
        "iam:PutUserPolicy",
    );
    check(
        &team
            .call(&lead, "RemovePrincipal", json!({"Principal": "dave"}))
            .await
            .unwrap_err(),
        "iam:DeleteUserPolicy",
    );
    let mut abroad = lead.clone();
    abroad.arn = lead.arn.replace(":aws:", ":aws-cn:");
    let input = change("secret", "new/*");
    let refused = team
        .bench
        .json_with(
            &abroad,
            "cn-north-1",
            &crate::SERVICE,
            "AllowAccess",
            &input,
        )
        .await;
    check(&refused.unwrap_err().message.unwrap(), "iam:PutUserPolicy");
    assert_eq!(team.dave().await, before);
    assert!(
        team.can(
            "secretsmanager:GetSecretValue",
            json!({"SecretId": "shop/db"})
        )
        .await
    );
}

#[tokio::test]
async fn removing_a_user_ends_the_sessions_that_an_earlier_version_issued() {
    let team = Team::new().await;
    let trust = json!({"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "sts:AssumeRole"}});
    team.iam(
        "CreateRole",
        &[
            ("RoleName", "reader"),
            ("AssumeRolePolicyDocument", &trust.to_string()),
        ],
    )
    .await;
    team.iam("CreateUser", &[("UserName", "erin")]).await;
    let (dave, erin) = (team.bench.user("dave"), team.bench.user("erin"));
    let direct = team.assume(&dave, "same").await;
    let named_after_id = team.assume(&dave, &dave.user_id).await;
    let other = team.assume(&erin, "same").await;
    let first = team.bench.caller_of(direct.clone());
    let chained = team.assume(&first, "chained").await;
    // It begins after the log was searched.
    let late = SessionRecord {
        started_by: first.origin().map(str::to_owned),
        sources: None,
        ..team.bench.session(direct.of.clone(), "late")
    };
    let sessions = [direct, named_after_id, chained, late, other];
    let validity = || sessions.each_ref().map(|session| team.is_valid(session));
    let input = json!({"Principal": "dave"});
    assert_eq!(validity(), [true; 5]);
    let removed = team.root("RemovePrincipal", input).await;
    assert_eq!(removed["Notes"], json!([]));
    assert_eq!(validity(), [false, false, false, false, true]);
}

#[tokio::test]
async fn explain_points_out_near_misses_and_the_key_of_a_secret() {
    let team = Team::new().await;
    let read = "secretsmanager:GetSecretValue";
    for (written, pattern, action, resource, expected) in [
        (
            read,
            "arn:aws:secretsmanager:*:*:secret:shop/db",
            read,
            "shop/db",
            "shop/db-??????",
        ),
        (read, "*", read, "shop/db", "needs kms:Decrypt"),
        (
            "kms:Decrypt",
            "arn:aws:kms:*:*:alias/orders",
            "kms:Decrypt",
            "alias/orders",
            "does not stand for its key",
        ),
        (
            "kms:Encrypt",
            team.key.as_str(),
            "kms:GenerateDataKey",
            "alias/orders",
            "lacks kms:GenerateDataKey",
        ),
        (
            "kms:Decrpyt",
            "*",
            "kms:Decrypt",
            "alias/orders",
            "has kms:Decrpyt",
        ),
    ] {
        let dave = team
            .bench
            .user_with(
                "dave",
                json!([{"Effect": "Allow", "Action": written, "Resource": pattern}]),
            )
            .await;
        let answer = team
            .root(
                "ExplainAccess",
                json!({"Principal": dave.arn, "Action": action, "Resource": resource}),
            )
            .await;
        assert_eq!(answer["Allowed"], false);
        check(&answer.to_string(), expected);
    }
}

#[tokio::test]
async fn only_mistyped_actions_are_warned_of() {
    let team = Team::new().await;
    let mut actions = Vec::from_iter(
        RIGHTS
            .iter()
            .flat_map(|right| right.actions().chain(right.evidence())),
    );
    actions.extend([
        "kms:reencrypt*",
        "ec2:RunInstances",
        "ssm:SendCommand",
        "sns:TagResource",
    ]);
    actions.extend(["kms:Decrpyt", "secretmanager:GetSecretValue", "kms:Read"]);
    let policy = json!({"Statement": {"Effect": "Allow", "Action": actions, "Resource": "*"}});
    assert_eq!(
        team.root("CheckPolicy", json!({"Policy": policy.to_string()}))
            .await["Warnings"],
        json!([
            "kms:Decrpyt matches no action; did you mean kms:Decrypt?",
            "secretmanager:GetSecretValue matches no action; did you mean secretsmanager:GetSecretValue?",
            "kms:Read matches no action",
        ])
    );
}

#[test]
fn the_stored_policies_of_each_release_are_still_recognized() {
    let has = |policy: &AccessPolicy, right| policy.0.keys().any(|held| held.right == right);
    let released = AccessPolicy::parse(include_str!("stored_policy.json")).unwrap();
    let with_givers = AccessPolicy::parse(include_str!("stored_policy_with_givers.json")).unwrap();
    for right in &RIGHTS {
        assert_eq!(has(&released, right), right.is_basic(), "{}", right.sid);
        assert!(has(&with_givers, right), "{}", right.sid);
    }
    assert!(
        with_givers
            .0
            .keys()
            .any(|held| held.giver.owner().is_some())
    );
}
