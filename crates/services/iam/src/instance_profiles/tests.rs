use serde_json::json;

use crate::roles::tests::{ACCOUNT, check, document, done, iam, iam_as, trust};
use crate::workbench::Bench;

const WEB: (&str, &str) = ("InstanceProfileName", "web");
const ROLE: (&str, &str) = ("RoleName", "server");

async fn bench_with_role() -> Bench {
    let bench = Bench::new().await;
    let trust = trust(&json!({"Service": "ec2.amazonaws.com"})).to_string();
    let role = [
        ROLE,
        ("AssumeRolePolicyDocument", trust.as_str()),
        ("Description", "serves"),
    ];
    done(&bench, &[("CreateRole", &role)]).await;
    bench
}

#[tokio::test]
async fn a_profile_is_made_shown_listed_and_deleted() {
    let bench = bench_with_role().await;
    let input = [
        ("InstanceProfileName", "Web"),
        ("Path", "/app/"),
        ("Tags.member.1.Key", "Team"),
        ("Tags.member.1.Value", "blue"),
    ];
    let made = iam(&bench, "CreateInstanceProfile", &input).await.unwrap();
    let arn = "arn:aws:iam::000000000000:instance-profile/app/Web";
    assert_eq!(made.one("Arn"), arn);
    assert_eq!(made.one("Roles"), "");
    let id = made.one("InstanceProfileId");
    assert!(id.starts_with("AIPA") && id.len() == 21, "{id}");
    let text = "Instance Profile WEB already exists.";
    let taken = [("InstanceProfileName", "WEB")];
    check(
        &bench,
        &[("CreateInstanceProfile", &taken, "EntityAlreadyExists", text)],
    )
    .await;

    let tag = [
        WEB,
        ("Tags.member.1.Key", "Team"),
        ("Tags.member.1.Value", "red"),
    ];
    let more = [
        WEB,
        ("Tags.member.1.Key", "a"),
        ("Tags.member.1.Value", "b"),
    ];
    let untag = [WEB, ("TagKeys.member.1", "a")];
    done(
        &bench,
        &[
            ("TagInstanceProfile", &tag),
            ("TagInstanceProfile", &more),
            ("UntagInstanceProfile", &untag),
        ],
    )
    .await;
    let tags = iam(&bench, "ListInstanceProfileTags", &[WEB])
        .await
        .unwrap();
    assert_eq!((tags.one("Key"), tags.one("Value")), ("Team", "red"));
    let shown = iam(&bench, "GetInstanceProfile", &[WEB]).await.unwrap();
    assert_eq!((shown.one("Arn"), shown.one("Value")), (arn, "red"));
    for (prefix, names) in [("/app/", &["Web"][..]), ("/other/", &[])] {
        let input = [("PathPrefix", prefix)];
        let listed = iam(&bench, "ListInstanceProfiles", &input).await.unwrap();
        assert_eq!(listed.all("InstanceProfileName"), names);
        assert!(listed.all("Key").is_empty());
    }
    let summary = iam(&bench, "GetAccountSummary", &[]).await.unwrap().0;
    assert!(summary.contains("<key>InstanceProfiles</key><value>1</value>"));
    assert!(summary.contains("<key>InstanceProfilesQuota</key><value>1000</value>"));
    done(&bench, &[("DeleteInstanceProfile", &[WEB])]).await;
    let text = "Instance Profile web cannot be found.";
    check(
        &bench,
        &[("GetInstanceProfile", &[WEB], "NoSuchEntity", text)],
    )
    .await;
}

#[tokio::test]
async fn a_profile_has_one_role_which_is_not_deleted_meanwhile() {
    let bench = bench_with_role().await;
    let trust = trust(&json!({"Service": "ec2.amazonaws.com"}));
    let other = ("RoleName", "other");
    let document_of_other = trust.to_string();
    let made = [
        other,
        ("AssumeRolePolicyDocument", document_of_other.as_str()),
    ];
    done(
        &bench,
        &[
            ("CreateRole", &made),
            ("CreateInstanceProfile", &[WEB]),
            ("AddRoleToInstanceProfile", &[WEB, ROLE]),
        ],
    )
    .await;
    let text = "Cannot exceed quota for InstanceSessionsPerInstanceProfile: 1";
    let second = [WEB, other];
    check(
        &bench,
        &[("AddRoleToInstanceProfile", &second, "LimitExceeded", text)],
    )
    .await;
    let text = "Cannot delete entity, must remove roles from instance profile first.";
    check(&bench, &[("DeleteRole", &[ROLE], "DeleteConflict", text)]).await;
    check(
        &bench,
        &[("DeleteInstanceProfile", &[WEB], "DeleteConflict", text)],
    )
    .await;

    let listed = iam(&bench, "ListInstanceProfilesForRole", &[ROLE]).await;
    let listed = listed.unwrap();
    assert_eq!(listed.all("InstanceProfileName"), ["web"]);
    assert_eq!(listed.one("RoleName"), "server");
    assert_eq!(document(listed.one("AssumeRolePolicyDocument")), trust);
    assert!(listed.all("MaxSessionDuration").is_empty());
    assert!(listed.all("Description").is_empty());
    let none = iam(&bench, "ListInstanceProfilesForRole", &[other]).await;
    assert_eq!(none.unwrap().one("InstanceProfiles"), "");

    let text = "The role with name other cannot be found.";
    check(
        &bench,
        &[(
            "RemoveRoleFromInstanceProfile",
            &second,
            "NoSuchEntity",
            text,
        )],
    )
    .await;
    done(
        &bench,
        &[
            ("RemoveRoleFromInstanceProfile", &[WEB, ROLE]),
            ("DeleteRole", &[ROLE]),
            ("DeleteInstanceProfile", &[WEB]),
        ],
    )
    .await;
}

#[tokio::test]
async fn who_adds_a_role_must_be_allowed_to_pass_it() {
    let bench = bench_with_role().await;
    let dave = ("UserName", "dave");
    done(
        &bench,
        &[("CreateUser", &[dave]), ("CreateInstanceProfile", &[WEB])],
    )
    .await;
    let signer = bench.user_of(ACCOUNT, "dave");
    let add = async |statements: serde_json::Value| {
        let policy = json!({"Version": "2012-10-17", "Statement": statements}).to_string();
        let put = [dave, ("PolicyName", "p"), ("PolicyDocument", &policy)];
        done(&bench, &[("PutUserPolicy", &put)]).await;
        let answer = iam_as(&bench, &signer, "AddRoleToInstanceProfile", &[WEB, ROLE]).await;
        answer.map(drop).map_err(|(exception, _)| exception)
    };
    let profile = "arn:aws:iam::000000000000:instance-profile/web";
    let role = "arn:aws:iam::000000000000:role/server";
    let add_only =
        json!({"Effect": "Allow", "Action": "iam:AddRoleToInstanceProfile", "Resource": profile});
    let pass_to = |service: &str| {
        json!({
            "Effect": "Allow",
            "Action": "iam:PassRole",
            "Resource": role,
            "Condition": {"StringEquals": {"iam:PassedToService": service}},
        })
    };
    assert_eq!(add(json!([add_only])).await, Err("AccessDenied"));
    let to_lambda = pass_to("lambda.amazonaws.com");
    assert_eq!(add(json!([add_only, to_lambda])).await, Err("AccessDenied"));
    let to_ec2 = pass_to("ec2.amazonaws.com");
    assert_eq!(add(json!([add_only, to_ec2])).await, Ok(()));
}
