//! Only the revocation of an access key can lock out the last administrator. Each other change is
//! possible once there is another administrator.

use serde_json::{Value, json};
use strongroom_core::storage::records::{SessionClaimsRecord, SessionOf, SessionRecord};
use strongroom_service_iam::SERVICE as IAM;

use super::{Team, check};
use crate::allow::iam::Iam;

const ADMINISTRATOR: &str = "arn:aws:iam::aws:policy/AdministratorAccess";
const DENY_ALL: &str = "arn:aws:iam::aws:policy/AWSDenyAll";
const OWN_POLICY: &str = "arn:aws:iam::000000000000:policy/own";
const PROVIDER: &str = "arn:aws:iam::000000000000:oidc-provider/login.invalid";
const REFUSAL: &str = "the last administrator";

fn policy(statement: &Value) -> String {
    json!({"Version": "2012-10-17", "Statement": statement}).to_string()
}

fn everything(effect: &str) -> String {
    policy(&json!({"Effect": effect, "Action": "*", "Resource": "*"}))
}

fn trusting(principal: &str) -> String {
    policy(&json!({"Effect": "Allow", "Principal": {"AWS": principal}, "Action": "sts:AssumeRole"}))
}

fn trusting_provider(condition: &Value) -> String {
    policy(&json!({
        "Effect": "Allow",
        "Principal": {"Federated": PROVIDER},
        "Action": "sts:AssumeRoleWithWebIdentity",
        "Condition": {"StringEquals": condition},
    }))
}

impl Team {
    /// Returns the response's member `name`.
    async fn iam_member(&self, operation: &str, parameters: &[(&str, &str)], name: &str) -> String {
        let root = self.bench.root();
        let answer = self.bench.query_with(&root, &IAM, operation, parameters);
        answer.await.unwrap().one(name).to_owned()
    }

    /// Returns the role's unique ID.
    async fn add_role(&self, name: &str, trust: &str, attached: Option<&str>) -> String {
        let role = ("RoleName", name);
        let creation = [role, ("AssumeRolePolicyDocument", trust)];
        let id = self.iam_member("CreateRole", &creation, "RoleId").await;
        if let Some(arn) = attached {
            self.iam("AttachRolePolicy", &[role, ("PolicyArn", arn)])
                .await;
        }
        id
    }
}

/// Ann is the only administrator who can sign in, through a group's managed policy. Bob has no access
/// key, and nobody can assume the role `retired`. Returns the ID of her key too.
async fn with_one_administrator() -> (Team, String) {
    let team = Team::new().await;
    for input in [
        json!({"Type": "group", "Name": "admins"}),
        json!({"Type": "group", "Name": "suspended"}),
        json!({"Type": "user", "Name": "ann", "Groups": ["admins"]}),
        json!({"Type": "user", "Name": "bob", "Administrator": true}),
    ] {
        team.root("AddPrincipal", input).await;
    }
    let creation = [
        ("PolicyName", "own"),
        ("PolicyDocument", &everything("Allow")),
    ];
    team.iam("CreatePolicy", &creation).await;
    for (group, arn) in [("admins", OWN_POLICY), ("suspended", DENY_ALL)] {
        team.iam(
            "AttachGroupPolicy",
            &[("GroupName", group), ("PolicyArn", arn)],
        )
        .await;
    }
    let trust = trusting_provider(&json!({"login.invalid:sub": "gone"}));
    team.add_role("retired", &trust, Some(ADMINISTRATOR)).await;
    let key = team
        .iam_member("CreateAccessKey", &[("UserName", "ann")], "AccessKeyId")
        .await;
    (team, key)
}

fn lockouts(key: &str) -> Vec<(&'static str, Value)> {
    let deny = everything("Deny");
    let from = |condition: Value| {
        let statement =
            json!({"Effect": "Deny", "Action": "iam:*", "Resource": "*", "Condition": condition});
        json!({"Operation": "PutUserPolicy", "UserName": "ann", "PolicyName": "p", "PolicyDocument": policy(&statement)})
    };
    let of_iam = [
        from(json!({"DateGreaterThan": {"aws:CurrentTime": "2100-01-01T00:00:00Z"}})),
        from(json!({"NumericGreaterThan": {"aws:EpochTime": "4102444800"}})),
        json!({"Operation": "AddUserToGroup", "GroupName": "suspended", "UserName": "ann"}),
        json!({"Operation": "AttachGroupPolicy", "GroupName": "admins", "PolicyArn": DENY_ALL}),
        json!({"Operation": "AttachUserPolicy", "UserName": "ann", "PolicyArn": DENY_ALL}),
        json!({"Operation": "CreatePolicyVersion", "PolicyArn": OWN_POLICY, "PolicyDocument": deny, "SetAsDefault": true}),
        json!({"Operation": "DeleteAccessKey", "UserName": "ann", "AccessKeyId": key}),
        json!({"Operation": "DetachGroupPolicy", "GroupName": "admins", "PolicyArn": OWN_POLICY}),
        json!({"Operation": "PutGroupPolicy", "GroupName": "admins", "PolicyName": "p", "PolicyDocument": deny}),
        json!({"Operation": "PutUserPolicy", "UserName": "ann", "PolicyName": "p", "PolicyDocument": deny}),
        json!({"Operation": "RemoveUserFromGroup", "GroupName": "admins", "UserName": "ann"}),
        json!({"Operation": "UpdateAccessKey", "UserName": "ann", "AccessKeyId": key, "Status": "Inactive"}),
    ];
    let mut all = Vec::from(of_iam.map(|input| ("ApplyIamChange", input)));
    all.extend([
        (
            "AddGroupMember",
            json!({"Group": "suspended", "User": "ann"}),
        ),
        (
            "RemoveGroupMember",
            json!({"Group": "admins", "User": "ann"}),
        ),
    ]);
    all
}

#[tokio::test]
async fn the_last_administrator_stays() {
    for row in 0..lockouts("").len() {
        let (team, key) = with_one_administrator().await;
        let (ann, (operation, input)) = (team.bench.user("ann"), lockouts(&key).swap_remove(row));
        let refusal = team.call(&ann, operation, input.clone()).await;
        check(&refusal.unwrap_err(), REFUSAL);
        team.iam("CreateAccessKey", &[("UserName", "bob")]).await;
        team.call(&ann, operation, input).await.unwrap();
    }
    let (team, _) = with_one_administrator().await;
    let ann = team.bench.user("ann");
    for name in ["ann", "admins"] {
        let refusal = team
            .call(&ann, "RemovePrincipal", json!({"Principal": name}))
            .await;
        check(&refusal.unwrap_err(), REFUSAL);
    }
    team.call(&ann, "RemovePrincipal", json!({"Principal": "retired"}))
        .await
        .unwrap();
}

#[tokio::test]
async fn the_leaked_key_of_the_last_administrator_is_revoked() {
    let of_iam = json!({"Operation": "UpdateAccessKey", "UserName": "ann", "Status": "Inactive"});
    for (name, operation, mut input) in [
        ("ann", "RevokeAccessKey", json!({"User": "ann"})),
        ("soc", "RevokeAccessKey", json!({"User": "ann"})),
        (
            "soc",
            "RevokeAccessKey",
            json!({"User": "ann", "Deactivate": true}),
        ),
        ("soc", "ApplyIamChange", of_iam),
        (
            "soc",
            "ApplyIamChange",
            json!({"Operation": "DeleteAccessKey", "UserName": "ann"}),
        ),
    ] {
        let (team, key) = with_one_administrator().await;
        let statement = json!([{"Effect": "Allow", "Action": "iam:*AccessKey", "Resource": "*"}]);
        team.bench.user_with("soc", statement).await;
        input["AccessKeyId"] = key.as_str().into();
        let caller = team.bench.user(name);
        team.call(&caller, operation, input).await.unwrap();
        let stored = team.bench.core.records.access_key(&key).unwrap();
        assert!(
            stored.is_none_or(|key| key.record.inactive),
            "{name} {operation}"
        );
    }
}

#[tokio::test]
async fn a_member_that_the_call_of_iam_would_ignore_is_refused() {
    let (team, key) = with_one_administrator().await;
    let ann = team.bench.user("ann");
    let mut input = json!({"Operation": "DeleteAccessKey", "UserName": "ann", "AccessKeyId": key, "Status": "Active"});
    let refusal = team.call(&ann, "ApplyIamChange", input.clone()).await;
    check(&refusal.unwrap_err(), "does not take Status");
    input["Operation"] = "UpdateAccessKey".into();
    team.call(&ann, "ApplyIamChange", input).await.unwrap();
}

#[tokio::test]
async fn a_removal_names_only_the_key_policies_that_the_caller_may_read() {
    let team = Team::new().await;
    let principals = json!({"AWS": ["000000000000", team.bench.user("dave").arn]});
    let document = policy(
        &json!({"Effect": "Allow", "Principal": principals, "Action": "kms:*", "Resource": "*"}),
    );
    team.root(
        "kms:PutKeyPolicy",
        json!({"KeyId": team.key, "Policy": document}),
    )
    .await;
    for (action, is_named) in [
        ("kms:ListKeys", false),
        ("kms:GetKeyPolicy", true),
        ("strongroom:RemovePrincipal", true),
    ] {
        let statement =
            json!([{"Effect": "Allow", "Action": ["iam:*", "kms:List*", action], "Resource": "*"}]);
        let desk = team.bench.user_with("desk", statement).await;
        let input = json!({"Principal": "dave", "DryRun": true});
        let plan = team.call(&desk, "RemovePrincipal", input).await.unwrap();
        assert_eq!(plan.to_string().contains(&team.key), is_named, "{action}");
    }
}

#[tokio::test]
async fn every_link_of_the_last_chain_of_roles_stays() {
    let team = Team::new().await;
    let statement = json!([{"Effect": "Allow", "Action": "iam:*Role*", "Resource": "*"}]);
    let ann = team.bench.user_with("ann", statement).await;
    team.iam("CreateAccessKey", &[("UserName", "ann")]).await;
    team.add_role("first", &trusting(&ann.arn), None).await;
    let trust = trusting("arn:aws:iam::000000000000:role/first");
    team.add_role("admin", &trust, Some(ADMINISTRATOR)).await;
    let nobody = trusting(&team.bench.user("dave").arn);
    let distrust = |role| json!({"Operation": "UpdateAssumeRolePolicy", "RoleName": role, "PolicyDocument": nobody});
    let detachment =
        json!({"Operation": "DetachRolePolicy", "RoleName": "admin", "PolicyArn": ADMINISTRATOR});
    for (operation, input) in [
        ("ApplyIamChange", distrust("first")),
        ("ApplyIamChange", distrust("admin")),
        ("ApplyIamChange", detachment),
        ("RemovePrincipal", json!({"Principal": "first"})),
    ] {
        check(
            &team.call(&ann, operation, input).await.unwrap_err(),
            REFUSAL,
        );
    }
}

#[tokio::test]
async fn the_last_administrator_keeps_the_trust_by_which_they_signed_in() {
    let (sub, group) = ("login.invalid:sub", "login.invalid:groups");
    for (before, after, is_kept) in [
        (json!({sub: ["ann", "bob"]}), json!({sub: "ann"}), true),
        (json!({sub: ["ann", "bob"]}), json!({sub: "bob"}), false),
        (
            json!({group: "admins"}),
            json!({group: "admins", sub: "ann"}),
            true,
        ),
        (json!({group: "admins"}), json!({group: "amdins"}), false),
    ] {
        let team = Team::new().await;
        let id = team
            .add_role("admin", &trusting_provider(&before), Some(ADMINISTRATOR))
            .await;
        let role = team.bench.core.records.role_with_id(&id).unwrap().unwrap();
        let ann = team.bench.caller_of(SessionRecord {
            role: Some(role.record.entity.clone()),
            provider: Some(PROVIDER.to_owned()),
            claims: Some(SessionClaimsRecord {
                key_prefix: "login.invalid:".to_owned(),
                audience: "strongroom".to_owned(),
                subject: "ann".to_owned(),
                methods: Vec::new(),
            }),
            sources: None,
            ..team.bench.session(SessionOf::Role(id), "ann")
        });
        let input = json!({"Operation": "UpdateAssumeRolePolicy", "RoleName": "admin", "PolicyDocument": trusting_provider(&after)});
        let result = team.call(&ann, "ApplyIamChange", input).await;
        let expected = if is_kept { Ok(()) } else { Err(true) };
        assert_eq!(
            result.map(drop).map_err(|error| error.contains(REFUSAL)),
            expected,
            "{after}"
        );
    }
}

#[tokio::test]
async fn a_denied_change_does_not_wait_for_the_lock_of_the_account() {
    let team = Team::new().await;
    let other = team.bench.prepare("us-east-1", "ListKeys", &json!({}));
    let _guard = Iam::new(&other).unwrap().lock().await;
    let input =
        json!({"Operation": "AttachUserPolicy", "UserName": "dave", "PolicyArn": ADMINISTRATOR});
    assert!(!team.can("ApplyIamChange", input).await);
}
