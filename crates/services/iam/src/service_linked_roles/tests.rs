use serde_json::json;

use crate::roles::tests::{ACCOUNT, ADMINISTRATOR, check, document, done, iam, iam_as, trust};
use crate::workbench::Bench;

const NAME: &str = "AWSServiceRoleForKeyManagementServiceMultiRegionKeys";
const ROLE: (&str, &str) = ("RoleName", NAME);
const KMS: (&str, &str) = ("AWSServiceName", "mrk.kms.amazonaws.com");

#[tokio::test]
async fn a_services_role_is_made_and_deleted() {
    let bench = Bench::new().await;
    let input = [KMS, ("Description", "copies keys")];
    let made = iam(&bench, "CreateServiceLinkedRole", &input)
        .await
        .unwrap();
    assert_eq!(made.one("RoleName"), NAME);
    let path = "/aws-service-role/mrk.kms.amazonaws.com/";
    assert_eq!(made.one("Path"), path);
    let arn = format!("arn:aws:iam::000000000000:role{path}{NAME}");
    assert_eq!(made.one("Arn"), arn);
    let mut trusted = trust(&json!({"Service": ["mrk.kms.amazonaws.com"]}));
    trusted["Statement"][0]["Action"] = json!(["sts:AssumeRole"]);
    assert_eq!(document(made.one("AssumeRolePolicyDocument")), trusted);
    let shown = iam(&bench, "GetRole", &[ROLE]).await.unwrap();
    assert_eq!(shown.one("Description"), "copies keys");
    let taken = format!(
        "Service role name {NAME} has been taken in this account, please try a different suffix."
    );
    check(
        &bench,
        &[("CreateServiceLinkedRole", &[KMS], "InvalidInput", &taken)],
    )
    .await;

    let deleted = iam(&bench, "DeleteServiceLinkedRole", &[ROLE])
        .await
        .unwrap();
    let task = deleted.one("DeletionTaskId");
    assert!(task.starts_with(&format!("task{path}{NAME}/")), "{task}");
    let status = [("DeletionTaskId", task)];
    let status = iam(&bench, "GetServiceLinkedRoleDeletionStatus", &status).await;
    assert_eq!(status.unwrap().one("Status"), "SUCCEEDED");
    let text = format!("The role with name {NAME} cannot be found.");
    check(&bench, &[("GetRole", &[ROLE], "NoSuchEntity", &text)]).await;
    let unknown = format!("task{path}{NAME}/1");
    for (task, exception, text) in [
        ("task", "InvalidInput", "Invalid DeletionTaskId.".to_owned()),
        (
            &unknown,
            "NoSuchEntity",
            format!("The deletion task with id {unknown} cannot be found."),
        ),
    ] {
        let task = [("DeletionTaskId", task)];
        check(
            &bench,
            &[(
                "GetServiceLinkedRoleDeletionStatus",
                &task,
                exception,
                &text,
            )],
        )
        .await;
    }
}

#[tokio::test]
async fn nobody_changes_the_role_of_a_service() {
    let bench = Bench::new().await;
    let policy = ("PolicyArn", ADMINISTRATOR);
    let inline =
        json!({"Version": "2012-10-17", "Statement": {"Effect": "Allow", "Action": "*", "Resource": "*"}}).to_string();
    let trusting = trust(&json!({"AWS": "000000000000"})).to_string();
    let profile = ("InstanceProfileName", "p");
    done(
        &bench,
        &[
            ("CreateServiceLinkedRole", &[KMS]),
            ("CreateInstanceProfile", &[profile]),
        ],
    )
    .await;
    let calls: [(&str, &[(&str, &str)]); 8] = [
        ("AddRoleToInstanceProfile", &[ROLE, profile]),
        ("AttachRolePolicy", &[ROLE, policy]),
        ("DeleteRole", &[ROLE]),
        ("DeleteRolePermissionsBoundary", &[ROLE]),
        (
            "PutRolePermissionsBoundary",
            &[ROLE, ("PermissionsBoundary", ADMINISTRATOR)],
        ),
        (
            "PutRolePolicy",
            &[ROLE, ("PolicyName", "p"), ("PolicyDocument", &inline)],
        ),
        (
            "UpdateAssumeRolePolicy",
            &[ROLE, ("PolicyDocument", &trusting)],
        ),
        ("UpdateRole", &[ROLE, ("MaxSessionDuration", "7200")]),
    ];
    let text = format!(
        "Cannot perform the operation on the protected role '{NAME}' - this role is only modifiable by AWS"
    );
    for (operation, parameters) in calls {
        check(
            &bench,
            &[(operation, parameters, "UnmodifiableEntity", &text)],
        )
        .await;
    }
    let tag = [
        ROLE,
        ("Tags.member.1.Key", "a"),
        ("Tags.member.1.Value", "b"),
    ];
    done(
        &bench,
        &[
            ("TagRole", &tag),
            ("UntagRole", &[ROLE, ("TagKeys.member.1", "a")]),
            ("UpdateRole", &[ROLE, ("Description", "d")]),
            ("UpdateRoleDescription", &[ROLE, ("Description", "e")]),
        ],
    )
    .await;
}

#[tokio::test]
async fn names_are_checked() {
    let bench = Bench::new().await;
    let long = "a".repeat(64);
    for (service, suffix, text) in [
        (
            "example.com",
            None,
            "example.com is not the name of an AWS service.".to_owned(),
        ),
        (
            "es.amazonaws.com",
            Some("a"),
            "Custom suffix is not allowed for es.amazonaws.com".to_owned(),
        ),
        (
            "autoscaling.amazonaws.com",
            Some(long.as_str()),
            format!(
                "Service role name AWSServiceRoleForAutoScaling_{long} has more than 64 characters."
            ),
        ),
    ] {
        let mut input = vec![("AWSServiceName", service)];
        input.extend(suffix.map(|suffix| ("CustomSuffix", suffix)));
        check(
            &bench,
            &[("CreateServiceLinkedRole", &input, "InvalidInput", &text)],
        )
        .await;
    }
    let scaling = ("AWSServiceName", "autoscaling.amazonaws.com");
    for suffix in ["a", "b"] {
        let input = [scaling, ("CustomSuffix", suffix)];
        done(&bench, &[("CreateServiceLinkedRole", &input)]).await;
    }
    let own = ("RoleName", "own");
    let trusting = trust(&json!({"AWS": "000000000000"})).to_string();
    let made = [own, ("AssumeRolePolicyDocument", trusting.as_str())];
    done(&bench, &[("CreateRole", &made)]).await;
    let text = "The service-linked role with name own cannot be found.";
    check(
        &bench,
        &[("DeleteServiceLinkedRole", &[own], "NoSuchEntity", text)],
    )
    .await;
}

#[tokio::test]
async fn a_policy_says_for_which_services_roles_may_be_made() {
    let bench = Bench::new().await;
    let dave = ("UserName", "dave");
    let policy = json!({
        "Version": "2012-10-17",
        "Statement": {
            "Effect": "Allow",
            "Action": "iam:CreateServiceLinkedRole",
            "Resource": "arn:aws:iam::*:role/aws-service-role/*.kms.amazonaws.com/AWSServiceRoleFor*",
            "Condition": {"StringLike": {"iam:AWSServiceName": "*.kms.amazonaws.com"}},
        },
    });
    let policy = policy.to_string();
    let put = [dave, ("PolicyName", "p"), ("PolicyDocument", &policy)];
    done(&bench, &[("CreateUser", &[dave]), ("PutUserPolicy", &put)]).await;
    let dave = bench.user_of(ACCOUNT, "dave");
    let create = async |service| {
        let input = [("AWSServiceName", service)];
        let answer = iam_as(&bench, &dave, "CreateServiceLinkedRole", &input).await;
        answer.map(drop).map_err(|(exception, _)| exception)
    };
    assert_eq!(create("mrk.kms.amazonaws.com").await, Ok(()));
    assert_eq!(create("es.amazonaws.com").await, Err("AccessDenied"));
}
