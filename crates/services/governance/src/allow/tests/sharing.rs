use std::time::Duration;

use serde_json::{Value, json};
use strongroom_core::audit::outbox;
use strongroom_core::identity::Caller;
use strongroom_service_cloudtrail::history::CALLS_OF_ACCOUNT_PER_SECOND_MAX;
use strongroom_service_iam::ACCESS_POLICY;
use strongroom_workbench::all_at_once;

use super::{PARAMETERS, SECRETS, Team, check};
use crate::allow::policy::{AccessPolicy, Giver, Permission};
use crate::allow::rights::RIGHTS;

const HOUR: u64 = 3600;
const SECRET_ARN: &str = "arn:aws:secretsmanager:us-east-1:000000000000:secret";

impl Team {
    /// Adds the user lead, who owns the secrets in `shop/*` and may write them.
    async fn with_lead() -> Self {
        let team = Self::new().await;
        team.add("user", "lead").await;
        team.give("lead", "secret shop/*", "write share", None)
            .await;
        team
    }

    async fn add(&self, kind: &str, name: &str) {
        self.root("AddPrincipal", json!({"Type": kind, "Name": name}))
            .await;
    }

    async fn give(&self, holder: &str, resource: &str, levels: &str, seconds: Option<u64>) {
        self.root("AllowAccess", request(holder, resource, levels, seconds))
            .await;
    }

    async fn as_lead(&self, operation: &str, input: Value) -> Result<Value, String> {
        self.call(&self.bench.user("lead"), operation, input).await
    }

    async fn share(
        &self,
        resource: &str,
        levels: &str,
        seconds: Option<u64>,
    ) -> Result<Value, String> {
        self.as_lead("AllowAccess", request("dave", resource, levels, seconds))
            .await
    }

    async fn reads(&self, name: &str) -> bool {
        self.can("secretsmanager:GetSecretValue", json!({"SecretId": name}))
            .await
    }

    async fn role_session(&self) -> Caller {
        self.bench
            .caller_of(self.assume(&self.bench.user("lead"), "session").await)
    }
}

/// `resource` is a type and a name, and `levels` are separated by spaces.
fn request(holder: &str, resource: &str, levels: &str, seconds: Option<u64>) -> Value {
    let (kind, name) = resource.split_once(' ').unwrap();
    let resources = levels.split(' ').map(|level| {
        json!({"Type": kind, "Name": name, "Level": Some(level).filter(|level| !level.is_empty())})
    });
    json!({"Principal": holder, "Resources": Vec::from_iter(resources), "DurationSeconds": seconds, "Future": true})
}

#[tokio::test]
async fn nobody_can_use_more_than_an_administrator_gave_to_an_owner() {
    const HOLDERS: [&str; 6] = ["dave", "erin", "lead", "keeper", "staff", "reader"];
    let team = Team::new().await;
    for (kind, name) in [
        ("user", "erin"),
        ("user", "lead"),
        ("user", "keeper"),
        ("group", "staff"),
        ("group", "leads"),
    ] {
        team.add(kind, name).await;
    }
    for (group, user) in [
        ("staff", "lead"),
        ("staff", "keeper"),
        ("staff", "erin"),
        ("leads", "lead"),
    ] {
        team.root("AddGroupMember", json!({"Group": group, "User": user}))
            .await;
    }
    let trust = json!({"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "sts:AssumeRole"}});
    team.iam(
        "CreateRole",
        &[
            ("RoleName", "reader"),
            ("AssumeRolePolicyDocument", &trust.to_string()),
        ],
    )
    .await;
    let other = team.root("kms:CreateKey", json!({})).await["KeyMetadata"]["Arn"].take();
    // The lead's access ends, and the keeper's has a gap.
    team.give("leads", "secret shop/*", "read share", Some(HOUR))
        .await;
    team.give("leads", "secret shopping/db", "write", Some(HOUR))
        .await;
    team.give("keeper", "key orders", "encrypt-only share", None)
        .await;
    team.give("keeper", "parameter /shop/*", "write share", None)
        .await;
    let gap = json!([{"Effect": "Deny", "Action": "ssm:PutParameter", "Resource": "arn:aws:ssm:*:*:parameter/shop/d*"}]);
    team.bench.user_with("keeper", gap).await;
    let blob = team
        .root(
            "kms:Encrypt",
            json!({"KeyId": team.key, "Plaintext": "eA=="}),
        )
        .await["CiphertextBlob"]
        .take();
    let mut resources = Vec::from(
        [
            "key orders",
            "secret shop/*",
            "secret shopping/*",
            "parameter /shop/*",
            "parameter /*",
        ]
        .map(str::to_owned),
    );
    resources.extend([
        format!("key {}", team.key),
        format!("key {}", other.as_str().unwrap()),
    ]);
    resources.extend(SECRETS.map(|name| format!("secret {name}")));
    resources.extend(PARAMETERS.map(|name| format!("parameter {name}")));
    let mut state = 0x5eed_u32;
    let mut random = |count: usize| {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        (state >> 16) as usize % count
    };
    let (mut elapsed, mut accepted, mut shared_uses) = (0, 0, 0);
    for round in 0..24 {
        let mut callers =
            Vec::from(["dave", "erin", "lead", "keeper"].map(|name| team.bench.user(name)));
        callers.push(team.role_session().await);
        let changes = Vec::from_iter((0..120).map(|_| {
            let resource = &resources[random(resources.len())];
            let levels: &[_] = match resource.starts_with("key") {
                true => &[
                    "use",
                    "encrypt-only",
                    "encrypt-only",
                    "decrypt-only",
                    "administer",
                    "share",
                ],
                false => &["read", "read", "read", "write", "write", "list", "share"],
            };
            let seconds = [None, Some(60), Some(900), Some(HOUR), Some(2 * HOUR)][random(5)];
            // Nobody revokes from an owner, so that the owners stay active.
            let (operation, holder) = match random(8) {
                0 => (
                    "RevokeAccess",
                    ["dave", "erin", "staff", "reader"][random(4)],
                ),
                _ => ("AllowAccess", HOLDERS[random(HOLDERS.len())]),
            };
            let input = request(holder, resource, levels[random(levels.len())], seconds);
            (
                &callers[[0, 1, 2, 2, 2, 3, 3, 3, 4][random(9)]],
                operation,
                input,
            )
        }));
        let calls = changes
            .into_iter()
            .map(|(caller, operation, input)| team.call(caller, operation, input));
        accepted += all_at_once(calls).await.iter().flatten().count();
        let key = if round % 2 == 0 {
            other.clone()
        } else {
            team.key.as_str().into()
        };
        team.root(
            "kms:UpdateAlias",
            json!({"AliasName": "alias/orders", "TargetKeyId": key}),
        )
        .await;
        team.root(
            "secretsmanager:UpdateSecret",
            json!({"SecretId": SECRETS[random(4)], "KmsKeyId": key, "SecretString": "z"}),
        )
        .await;
        team.bench.run(Duration::from_secs(200)).await;
        elapsed += 200;
        for caller in &callers {
            let is_lead = caller.arn.ends_with("/lead");
            let data_key = |key: &Value| json!({"KeyId": key, "KeySpec": "AES_256"});
            let mut uses = vec![
                (
                    "kms:GenerateDataKey",
                    data_key(&team.key.as_str().into()),
                    true,
                ),
                ("kms:GenerateDataKey", data_key(&other), false),
                ("kms:Decrypt", json!({"CiphertextBlob": blob}), false),
                ("kms:EnableKey", json!({"KeyId": team.key}), false),
                ("secretsmanager:ListSecrets", json!({}), false),
                ("ssm:DescribeParameters", json!({}), false),
                (
                    "ssm:GetParametersByPath",
                    json!({"Path": "/", "Recursive": true}),
                    false,
                ),
            ];
            for name in SECRETS {
                let (is_shared, is_leads) =
                    (name.starts_with("shop/"), is_lead && name == "shopping/db");
                let (read, write) = (
                    json!({"SecretId": name}),
                    json!({"SecretId": name, "SecretString": "y"}),
                );
                uses.push((
                    "secretsmanager:GetSecretValue",
                    read,
                    elapsed < HOUR && (is_shared || is_leads),
                ));
                uses.push((
                    "secretsmanager:PutSecretValue",
                    write,
                    elapsed < HOUR && is_leads,
                ));
            }
            for name in PARAMETERS {
                uses.push((
                    "ssm:GetParameter",
                    json!({"Name": name}),
                    name == "/shop/db",
                ));
                uses.push(("ssm:PutParameter", team.parameter(name), false));
            }
            for (action, input, is_within) in uses {
                match team.call(caller, action, input.clone()).await {
                    Ok(_) => assert!(
                        is_within,
                        "round {round}: {} may {action} {input}",
                        caller.arn
                    ),
                    Err(error) => {
                        check(&error, "AccessDenied");
                        continue;
                    }
                }
                shared_uses += usize::from(caller.arn.ends_with("/dave"));
            }
        }
    }
    assert!(
        accepted > 40 && shared_uses > 10,
        "{accepted} changes, {shared_uses} uses"
    );
}

#[tokio::test]
async fn a_refusal_names_what_lies_outside_and_changes_nothing() {
    let team = Team::with_lead().await;
    team.give("lead", "parameter /shop/*", "read share", Some(HOUR))
        .await;
    team.give("lead", "key orders", "use", None).await;
    for (resource, levels, seconds, expected) in [
        (
            "secret shopping/db",
            "read",
            None,
            "The secret shopping/db in us-east-1 lies outside",
        ),
        (
            "secret shopping/none",
            "read",
            None,
            "The secret shopping/none in us-east-1 lies outside",
        ),
        (
            "key orders",
            "use",
            None,
            "The key orders in us-east-1 lies outside",
        ),
        (
            "key ordres",
            "use",
            None,
            "The key ordres in us-east-1 lies outside",
        ),
        ("parameter /shop", "read", Some(60), "lies outside"),
        (
            "secret shop/db",
            "read share",
            None,
            "Only an administrator can give 'share'",
        ),
        (
            "secret shop/db",
            "read list",
            None,
            "Only an administrator can give 'list'",
        ),
        (
            "secret shop/db",
            "read delete",
            None,
            "You cannot give 'delete' on shop/db",
        ),
        (
            "parameter /shop/db",
            "write",
            Some(60),
            "You cannot give 'write' on /shop/db",
        ),
        (
            "parameter /shop/db",
            "read",
            None,
            "Your own 'read' on /shop/db ends at",
        ),
        (
            "parameter /shop/db",
            "read",
            Some(HOUR + 1),
            "Your own 'read' on /shop/db ends at",
        ),
    ] {
        check(
            &team.share(resource, levels, seconds).await.unwrap_err(),
            expected,
        );
    }
    let own = request("lead", "secret shop/db", "read", None);
    check(
        &team.as_lead("AllowAccess", own).await.unwrap_err(),
        "with yourself",
    );
    let (lead, input) = (
        team.bench.user("lead"),
        request("dave", "secret shop/db", "read", None),
    );
    let abroad = team
        .bench
        .json_with(&lead, "eu-west-1", &crate::SERVICE, "AllowAccess", &input);
    check(
        &abroad.await.unwrap_err().message.unwrap(),
        "in eu-west-1 lies outside",
    );
    assert_eq!(team.dave().await["Permissions"], json!([]));
    team.share("parameter /shop/db", "read", Some(HOUR - 1))
        .await
        .unwrap();
    assert_eq!(team.dave().await["Permissions"][0]["GivenBy"], "user/lead");
}

#[tokio::test]
async fn an_owner_cannot_share_around_a_restriction_of_its_own() {
    let team = Team::with_lead().await;
    let (read, admin) = (
        "secretsmanager:GetSecretValue",
        format!("{SECRET_ARN}:shop/db-admin-*"),
    );
    let deny = |action: &str, resource: &str, condition: Value| json!([{"Effect": "Deny", "Action": action, "Resource": resource, "Condition": condition}]);
    let always = || json!({"StringEquals": {"aws:username": "lead"}});
    // Whether the folder, shop/db-admin and shop/db can be shared.
    for (statements, expected) in [
        (deny(read, &admin, always()), [false, false, true]),
        (
            deny(read, &format!("{SECRET_ARN}:shop/future/*"), always()),
            [false, true, true],
        ),
        (
            deny(read, &format!("{SECRET_ARN}:shopping/*"), always()),
            [true; 3],
        ),
        (
            deny("strongroom:ShareAccess", &admin, always()),
            [false, false, true],
        ),
        (deny("strongroom:AllowAccess", "*", always()), [false; 3]),
        (deny("kms:Decrypt", &team.key, always()), [false; 3]),
        // A secret can move to this key.
        (
            deny("kms:*", "arn:aws:kms:*:*:key/another", always()),
            [false; 3],
        ),
        (
            deny("kms:*", "*", json!({"Null": {"kms:ViaService": "true"}})),
            [true; 3],
        ),
        (
            deny(
                read,
                "*",
                json!({"StringEquals": {"secretsmanager:VersionStage": "AWSPREVIOUS"}}),
            ),
            [false; 3],
        ),
        (
            deny(
                read,
                "*",
                json!({"StringEquals": {"aws:ResourceTag/class": "top"}}),
            ),
            [false, true, true],
        ),
        (
            deny(
                "*",
                "*",
                json!({"DateGreaterThan": {"aws:CurrentTime": "2100-01-01T00:00:00Z"}}),
            ),
            [false; 3],
        ),
        (
            deny(
                "*",
                "*",
                json!({"DateLessThan": {"aws:CurrentTime": "2001-01-01T00:00:00Z"}}),
            ),
            [true; 3],
        ),
        (
            deny(
                "*",
                "*",
                json!({"IpAddress": {"aws:SourceIp": "192.0.2.0/24"}}),
            ),
            [true; 3],
        ),
        (
            json!([{"Effect": "Deny", "Action": read, "NotResource": admin}]),
            [false, true, false],
        ),
    ] {
        team.bench.user_with("lead", statements.clone()).await;
        for (name, expected) in ["shop/*", "shop/db-admin", "shop/db"]
            .into_iter()
            .zip(expected)
        {
            let mut input = request("dave", &format!("secret {name}"), "read", None);
            input["DryRun"] = true.into();
            let result = team.as_lead("AllowAccess", input).await;
            assert_eq!(
                result.is_ok(),
                expected,
                "{name} under {statements}: {result:?}"
            );
        }
    }
    let by_tag = json!({"StringEquals": {"aws:ResourceTag/class": "top"}});
    team.bench.user_with("lead", deny(read, "*", by_tag)).await;
    let mut future = request("dave", "secret shop/later", "read", None);
    future["Future"] = true.into();
    check(
        &team
            .as_lead("AllowAccess", future.clone())
            .await
            .unwrap_err(),
        "AccessDenied",
    );
    team.iam(
        "DeleteUserPolicy",
        &[("UserName", "lead"), ("PolicyName", "p")],
    )
    .await;
    team.as_lead("AllowAccess", future).await.unwrap();
    team.give("lead", "secret shop/*", "delete", None).await;
    for name in ["secret shop/*", "secret shop/db"] {
        team.share(name, "delete", None).await.unwrap();
    }
    for (condition, expected) in [
        (
            json!({"StringEquals": {"secretsmanager:VersionStage": "AWSPREVIOUS"}}),
            false,
        ),
        (
            json!({"ArnNotLike": {"aws:PrincipalArn": "arn:aws:iam::*:user/dave"}}),
            false,
        ),
        (
            json!({"ArnLike": {"aws:PrincipalArn": "arn:aws:iam::*:user/erin"}}),
            true,
        ),
    ] {
        let statement = json!({"Effect": "Deny", "Principal": {"AWS": "*"}, "Action": read, "Resource": "*", "Condition": condition});
        let policy = json!({"Version": "2012-10-17", "Statement": statement}).to_string();
        team.root(
            "secretsmanager:PutResourcePolicy",
            json!({"SecretId": "shop/db", "ResourcePolicy": policy}),
        )
        .await;
        assert_eq!(
            team.share("secret shop/*", "read", None).await.is_ok(),
            expected
        );
    }
    let boundary = (
        "PermissionsBoundary",
        "arn:aws:iam::aws:policy/SecretsManagerReadWrite",
    );
    team.iam(
        "PutUserPermissionsBoundary",
        &[("UserName", "lead"), boundary],
    )
    .await;
    check(
        &team
            .share("secret shop/db", "read", None)
            .await
            .unwrap_err(),
        "AccessDenied",
    );
}

#[tokio::test]
async fn neither_a_wildcard_nor_a_shared_permission_can_be_passed_on() {
    let team = Team::with_lead().await;
    let wide = json!([{"Effect": "Allow", "NotAction": "iam:*", "Resource": "*"}]);
    let power = team.bench.user_with("power", wide).await;
    for operation in ["AllowAccess", "RevokeAccess"] {
        let result = team
            .call(
                &power,
                operation,
                request("lead", "secret shop/*", "write", None),
            )
            .await;
        check(&result.unwrap_err(), "iam:GetUserPolicy");
    }
    team.give("dave", "secret shop/*", "share", None).await;
    team.share("secret shop/*", "write", None).await.unwrap();
    let (dave, onward) = (
        team.bench.user("dave"),
        request("power", "secret shop/db", "read", None),
    );
    check(
        &team.call(&dave, "AllowAccess", onward).await.unwrap_err(),
        "no administrator has given you",
    );
    // Nor does an owner remove another owner, or a Deny.
    team.as_lead("RevokeAccess", request("dave", "secret shop/*", "", None))
        .await
        .unwrap();
    assert_eq!(team.dave().await["Permissions"][0]["Level"], "share");
    let edited = r#"{"Statement": [{"Effect": "Deny", "Action": "*", "Resource": "*"}]}"#;
    team.iam(
        "PutUserPolicy",
        &[
            ("UserName", "dave"),
            ("PolicyName", "strongroom-access"),
            ("PolicyDocument", edited),
        ],
    )
    .await;
    check(
        &team
            .share("secret shop/db", "read", None)
            .await
            .unwrap_err(),
        "edited by hand",
    );
}

#[tokio::test]
async fn an_owner_learns_nothing_about_other_resources() {
    let team = Team::with_lead().await;
    team.give("dave", "secret shopping/db", "read", None).await;
    team.give("dave", "parameter /shopping/db", "read", Some(1))
        .await;
    assert!(team.reads("shopping/db").await);
    team.bench.run(Duration::from_secs(2)).await;
    let mut answers = vec![team.share("secret shop/db", "read", None).await.unwrap()];
    assert!(team.reads("shop/db").await);
    let question = |name: &str| json!({"Resource": {"Type": "secret", "Name": name}});
    for (operation, input) in [
        ("ListEffectiveAccess", question("shop/db")),
        ("ListResourceUses", question("shop/*")),
        ("ListPrincipals", json!({})),
        ("RevokeAccess", request("dave", "secret shop/db", "", None)),
    ] {
        answers.push(team.as_lead(operation, input).await.unwrap());
    }
    for answer in answers.iter().map(Value::to_string) {
        check(&answer, "user/dave");
        assert!(!answer.contains("shopping"), "{answer}");
    }
    for (operation, input) in [
        ("ListEffectiveAccess", question("shopping/db")),
        ("ListEffectiveAccess", json!({"Principal": "dave"})),
        ("ListResourceUses", question("shopping/db")),
        ("ListUnusedAccess", json!({"StartTime": 0})),
        (
            "RevokeAccess",
            request("dave", "secret shopping/db", "", None),
        ),
    ] {
        check(
            &team.as_lead(operation, input).await.unwrap_err(),
            "AccessDenied",
        );
    }
    assert!(team.reads("shopping/db").await && !team.reads("shop/db").await);
}

/// The lead owns `shop/*` through the group `leads`, and has shared `shop/db` with Dave.
async fn with_shared_secret() -> Team {
    let team = Team::new().await;
    for (kind, name) in [("user", "lead"), ("user", "heir"), ("group", "leads")] {
        team.add(kind, name).await;
    }
    team.root("AddGroupMember", json!({"Group": "leads", "User": "lead"}))
        .await;
    team.give("leads", "secret shop/*", "write share", None)
        .await;
    team.share("secret shop/db", "read", None).await.unwrap();
    team
}

#[tokio::test]
async fn no_ownership_ends_without_a_choice_about_its_shares() {
    let folder = json!({"Type": "secret", "Name": "shop/*", "Level": "write"});
    let part = json!({"Type": "secret", "Name": "shop/db-admin", "Level": "write"});
    let narrowing =
        json!({"Principal": "leads", "Resources": [], "Narrowing": {"From": folder, "To": [part]}});
    for (operation, input) in [
        (
            "RevokeAccess",
            request("leads", "secret shop/*", "share", None),
        ),
        (
            "RevokeAccess",
            request("leads", "secret shop/*", "write", None),
        ),
        ("RevokeAccess", narrowing),
        (
            "RemoveGroupMember",
            json!({"Group": "leads", "User": "lead"}),
        ),
        ("RemovePrincipal", json!({"Principal": "lead"})),
        ("RemovePrincipal", json!({"Principal": "leads"})),
        (
            "ApplyIamChange",
            json!({"Operation": "RemoveUserFromGroup", "GroupName": "leads", "UserName": "lead"}),
        ),
        (
            "ApplyIamChange",
            json!({"Operation": "DeleteGroupPolicy", "GroupName": "leads", "PolicyName": "strongroom-access"}),
        ),
    ] {
        for choice in [json!({"Revoke": true}), json!({"HandOverTo": "heir"})] {
            let (team, mut input) = (with_shared_secret().await, input.clone());
            let (root, is_kept) = (team.bench.root(), choice.get("HandOverTo").is_some());
            let refusal = team.call(&root, operation, input.clone()).await;
            check(&refusal.unwrap_err(), "Choose whether to revoke that too");
            input["Shares"] = choice;
            if is_kept {
                team.give("heir", "secret shop/*", "read share", Some(HOUR))
                    .await;
                let refusal = team.call(&root, operation, input.clone()).await;
                check(&refusal.unwrap_err(), "cannot take over");
                team.give("heir", "secret shop/*", "read share", None).await;
            }
            team.share("secret shop/db", "read", None).await.unwrap();
            let answer = team.root(operation, input).await;
            assert_eq!(answer["Settled"][0]["Holder"], "user/dave", "{operation}");
            assert_eq!(team.reads("shop/db").await, is_kept, "{operation}");
            if is_kept {
                assert_eq!(team.dave().await["Permissions"][0]["GivenBy"], "user/heir");
            }
        }
    }
}

#[tokio::test]
async fn shares_are_only_counted_for_a_caller_who_may_not_read_them() {
    let team = with_shared_secret().await;
    let allowing =
        |actions: &[&str]| json!([{"Effect": "Allow", "Action": actions, "Resource": "*"}]);
    let departure = |member: &str, value: Value| {
        let mut input =
            json!({"Operation": "RemoveUserFromGroup", "GroupName": "leads", "UserName": "lead"});
        input[member] = value;
        input
    };
    let statements = allowing(&["iam:RemoveUserFromGroup"]);
    let desk = team.bench.user_with("desk", statements).await;
    let (counted, unnamed) = ("may not read 1 of the permissions", "HandOverTo must name");
    for (member, value, expected) in [
        ("DryRun", json!(true), counted),
        ("DryRun", json!(false), "Ask an administrator"),
        ("Shares", json!({"Revoke": true}), counted),
        ("Shares", json!({"HandOverTo": "heir"}), unnamed),
        ("Shares", json!({"HandOverTo": "absent"}), unnamed),
    ] {
        let input = departure(member, value);
        let refusal = team.call(&desk, "ApplyIamChange", input).await.unwrap_err();
        check(&refusal, expected);
        assert!(
            !refusal.contains("dave") && !refusal.contains("shop"),
            "{refusal}"
        );
    }
    let statements = allowing(&["iam:RemoveUserFromGroup", "iam:GetUserPolicy"]);
    let desk = team.bench.user_with("desk", statements).await;
    let input = departure("DryRun", json!(true));
    let plan = team.call(&desk, "ApplyIamChange", input).await.unwrap();
    assert_eq!(plan["Orphaned"][0]["Holder"], "user/dave");
}

#[tokio::test]
async fn a_revocation_settles_only_the_shares_that_it_names() {
    let team = with_shared_secret().await;
    team.give("lead", "secret shopping/*", "read share", None)
        .await;
    team.give("dave", "secret shopping/db", "write", None).await;
    team.share("secret shopping/db", "read", None)
        .await
        .unwrap();
    let own = json!({"Operation": "DeleteUserPolicy", "UserName": "lead", "PolicyName": "strongroom-access", "Shares": {"Revoke": true}});
    let denial = team
        .call(&team.bench.user("dave"), "ApplyIamChange", own)
        .await;
    check(&denial.unwrap_err(), "AccessDenied");
    // As at AWS, this leaves the share of shop/db without an owner.
    team.iam(
        "RemoveUserFromGroup",
        &[("GroupName", "leads"), ("UserName", "lead")],
    )
    .await;
    let mut input = request("lead", "secret shopping/*", "", None);
    input["Shares"] = json!({"Revoke": true});
    let answer = team.root("RevokeAccess", input).await;
    assert_eq!(answer["Settled"].as_array().unwrap().len(), 1);
    assert!(team.reads("shop/db").await && team.reads("shopping/db").await);
    let mut input = request("lead", "secret shop/*", "", None);
    input["Shares"] = json!({"Revoke": true});
    team.root("RevokeAccess", input).await;
    assert!(!team.reads("shop/db").await);
}

#[tokio::test]
async fn the_share_of_an_owner_whom_iam_has_deleted_can_be_revoked_alone() {
    let team = with_shared_secret().await;
    team.give("dave", "secret shop/db", "write", None).await;
    let mut input = request("dave", "secret shop/db", "", None);
    input["SharedBy"] = team.bench.user("lead").unique_id().into();
    let (group, user) = (("GroupName", "leads"), ("UserName", "lead"));
    team.iam("RemoveUserFromGroup", &[group, user]).await;
    team.iam("DeleteUser", &[user]).await;
    let answer = team.root("RevokeAccess", input).await;
    assert_eq!(answer["Removed"].as_array().unwrap().len(), 1);
    assert_eq!(team.dave().await["Permissions"][0]["Level"], "write");
}

#[tokio::test]
async fn an_owner_revokes_only_what_it_could_give_again() {
    for (own, seconds, given, is_revoked) in [
        ("read share", None, "read", true),
        ("read share", None, "write", false),
        ("share", None, "read", false),
        ("list share", None, "list", false),
        ("read share", Some(HOUR), "read", false),
    ] {
        let team = Team::new().await;
        team.add("user", "lead").await;
        team.give("lead", "secret shop/*", own, seconds).await;
        team.give("dave", "secret shop/*", given, None).await;
        let input = request("dave", "secret shop/*", "", None);
        match team.as_lead("RevokeAccess", input).await {
            Ok(_) => assert!(is_revoked, "{own}, {given}"),
            Err(refusal) => check(&refusal, "could not give it again"),
        }
        assert_eq!(team.reads("shop/db").await, !is_revoked, "{own}, {given}");
    }
}

#[tokio::test]
async fn an_owner_does_not_take_away_what_another_has_shared_from() {
    let team = with_shared_secret().await;
    team.give("heir", "secret shop/*", "write share", None)
        .await;
    let mut input = request("leads", "secret shop/*", "write", None);
    input["Shares"] = json!({"Revoke": true});
    let refusal = team
        .call(&team.bench.user("heir"), "RevokeAccess", input)
        .await;
    check(&refusal.unwrap_err(), "could not give it again");
    assert!(team.reads("shop/db").await);
}

#[tokio::test]
async fn a_principal_holds_a_hundred_permissions_and_expired_ones_make_room() {
    let team = Team::with_lead().await;
    let share = async |number: u64| {
        let name = format!("secret shop/payments/production/database-credentials-{number}");
        team.share(&name, "write", Some(60 + number)).await
    };
    let mut count = 0;
    let refusal = loop {
        match share(count).await {
            Ok(_) => count += 1,
            Err(refusal) => break refusal,
        }
    };
    assert!(count >= 100, "{count}");
    check(&refusal, "a prefix such as shop/*");
    team.bench.run(Duration::from_secs(65)).await;
    share(count).await.unwrap();
}

#[tokio::test]
async fn a_policy_without_givers_takes_later_levels_and_stays_revocable() {
    let team = Team::new().await;
    let read = RIGHTS.iter().find(|right| right.sid == "ReadSecrets");
    let pattern = format!("{SECRET_ARN}:shop/db-??????");
    let permission = Permission::new(read.unwrap(), &pattern, Giver::Unrecorded);
    let document = AccessPolicy([(permission, None)].into()).text().unwrap();
    let parameters = [
        ("UserName", "dave"),
        ("PolicyName", ACCESS_POLICY),
        ("PolicyDocument", document.as_str()),
    ];
    team.iam("PutUserPolicy", &parameters).await;
    let before = team.dave().await;
    assert_eq!(before["Permissions"][0]["Name"], "shop/db");
    assert_eq!(before["Permissions"][0].get("GivenBy"), None);
    team.give("dave", "secret shop/*", "delete", None).await;
    team.give("dave", "key orders", "decrypt-only", None).await;
    let blob = team
        .root(
            "kms:Encrypt",
            json!({"KeyId": team.key, "Plaintext": "eA=="}),
        )
        .await["CiphertextBlob"]
        .take();
    for (action, input, expected) in [
        ("kms:Decrypt", json!({"CiphertextBlob": blob}), true),
        (
            "kms:Encrypt",
            json!({"KeyId": team.key, "Plaintext": "eA=="}),
            false,
        ),
        (
            "secretsmanager:GetSecretValue",
            json!({"SecretId": "shop/db"}),
            true,
        ),
        (
            "secretsmanager:GetSecretValue",
            json!({"SecretId": "shop/db-admin"}),
            false,
        ),
        (
            "secretsmanager:DeleteSecret",
            json!({"SecretId": "shop/db", "ForceDeleteWithoutRecovery": true}),
            false,
        ),
        (
            "secretsmanager:DeleteSecret",
            json!({"SecretId": "shopping/db"}),
            false,
        ),
        (
            "secretsmanager:DeleteSecret",
            json!({"SecretId": "shop/db"}),
            true,
        ),
        (
            "secretsmanager:RestoreSecret",
            json!({"SecretId": "shop/db"}),
            true,
        ),
    ] {
        assert_eq!(
            team.can(action, input.clone()).await,
            expected,
            "{action} {input}"
        );
    }
    team.root(
        "RevokeAccess",
        request("dave", "secret shop/db", "read", None),
    )
    .await;
    assert!(!team.reads("shop/db").await);
}

#[tokio::test]
async fn explanations_of_denials_search_the_log_at_a_limited_rate_of_their_own() {
    let team = Team::new().await;
    for operation in ["AllowAccess", "RevokeAccess"] {
        team.bench.run(Duration::from_secs(1)).await;
        team.root(operation, super::change("secret", "shop/db"))
            .await;
    }
    let dave = team.bench.user("dave");
    let why = async || {
        let action = "secretsmanager:GetSecretValue";
        let input = json!({"Type": "secret", "Name": "shop/db", "Action": action});
        let answer = team.call(&dave, "ExplainOwnDenial", input).await;
        answer.unwrap()["Explanation"].to_string()
    };
    let core = &team.bench.core;
    outbox::empty(core, &core.audit, &core.outbox)
        .await
        .unwrap();
    for _ in 0..CALLS_OF_ACCOUNT_PER_SECOND_MAX {
        check(&why().await, "ended at");
    }
    check(&why().await, "You have no permission for this call");
    team.root("SearchEvents", json!({})).await;
    team.bench.run(Duration::from_secs(1)).await;
    check(&why().await, "ended at");
}
