use std::collections::BTreeSet;

use strongroom_core::identity::aws_managed::{AWS_MANAGED_POLICIES, AwsManagedPolicy, TEXTS};
use strongroom_core::operation::AuditClass;
use strongroom_policy::{Caller, CallerKind, Case, Effect, MapContext, Resource, ResourcePolicy};

use crate::services::operations;

/// The one read-only policy that can read secret values.
const SECRETS_CLIENT: &str = "AWSSecretsManagerClientReadOnlyAccess";

/// Whether the policy allows `action` on everything.
fn allows(policy: &AwsManagedPolicy, action: &str) -> bool {
    let account = "000000000000".parse().unwrap();
    let case = Case {
        action,
        resource: Resource {
            arn: None,
            owner: account,
        },
        caller: &Caller {
            account,
            arn: "arn:aws:iam::000000000000:root",
            kind: CallerKind::Root,
        },
        context: &MapContext::new(),
        guardrails: &[],
        resource_policy: ResourcePolicy::None,
        identity: &[],
        boundary: None,
        session: None,
        grants: &[],
    };
    let compiled = policy.compiled().unwrap();
    let matching = compiled.matches(&case).unwrap();
    let effects: Vec<_> = matching
        .into_iter()
        .map(|index| compiled.effect(index).unwrap())
        .collect();
    effects.contains(&Effect::Allow) && !effects.contains(&Effect::Deny)
}

#[test]
fn every_policy_is_whole() {
    let written = TEXTS.iter().flat_map(|text| text.lines());
    let written = written.filter(|line| !line.starts_with([' ', '#']) && !line.is_empty());
    assert_eq!(AWS_MANAGED_POLICIES.len(), written.count());
    let mut ids = BTreeSet::new();
    for policy in AWS_MANAGED_POLICIES.iter() {
        let name = policy.name;
        assert!(policy.compiled().is_some(), "{name}");
        assert!(policy.path.starts_with('/') && policy.path.ends_with('/'));
        assert!(policy.description.ends_with('.'), "{name}");
        let id = policy.id.strip_prefix("ANPA").unwrap();
        let is_in_id = |letter: char| letter.is_ascii_uppercase() || ('2'..='7').contains(&letter);
        assert!(id.len() == 17 && id.chars().all(is_in_id), "{name}");
        assert!(ids.insert(id), "{name}");
    }
}

#[test]
fn policies_are_found_by_name() {
    let names: Vec<_> = AWS_MANAGED_POLICIES
        .iter()
        .map(|policy| policy.name.to_ascii_lowercase())
        .collect();
    assert!(names.is_sorted_by(|one, next| one < next));
    for name in names {
        let found = AwsManagedPolicy::named(&name).unwrap();
        assert!(found.name.eq_ignore_ascii_case(&name));
    }
    assert!(AwsManagedPolicy::named("").is_none());
    assert!(AwsManagedPolicy::named("ReadOnlyAccess2").is_none());
    let basic = AwsManagedPolicy::named("AWSLambdaBasicExecutionRole").unwrap();
    assert_eq!(
        basic.arn("aws"),
        "arn:aws:iam::aws:policy/service-role/AWSLambdaBasicExecutionRole"
    );
}

#[test]
fn policies_for_reading_allow_no_change() {
    let is_for_reading = |policy: &&AwsManagedPolicy| {
        let begins = ["ReadOnly", "ViewOnly", "SecurityAudit"];
        policy.name != SECRETS_CLIENT && begins.iter().any(|word| policy.name.contains(word))
    };
    let for_reading: Vec<_> = AWS_MANAGED_POLICIES.iter().filter(is_for_reading).collect();
    assert!(for_reading.len() > 30);
    for op in operations().filter(|op| op.audit != AuditClass::Read) {
        for policy in &for_reading {
            // Ignore GetCertificate, a read action. IssueCertificate needs it besides its own
            // action, to return the certificate.
            let mut actions = op
                .actions
                .iter()
                .filter(|it| **it != "acm-pca:GetCertificate");
            let may = actions.any(|action| allows(policy, action));
            // AWS's read-only policies allow GetSessionToken, and IAM's operations that generate
            // reports.
            let is_harmless = op.name == "GetSessionToken"
                || op.service.name == "iam" && op.name.starts_with("Generate");
            assert!(!may || is_harmless, "{}: {}", policy.name, op.name);
        }
    }
}

#[test]
fn policies_for_reading_reveal_no_secret() {
    let words = ["ReadOnly", "ViewOnly", "SecurityAudit", "SupportUser"];
    let is_for_reading = |policy: &&AwsManagedPolicy| {
        policy.name != SECRETS_CLIENT && words.iter().any(|it| policy.name.contains(it))
    };
    for policy in AWS_MANAGED_POLICIES.iter().filter(is_for_reading) {
        for action in [
            "acm:GetAcmeExternalAccountBindingCredentials",
            "iam:PassRole",
            "kms:Decrypt",
            "kms:DeriveSharedSecret",
            "kms:GenerateDataKey",
            "secretsmanager:BatchGetSecretValue",
            "secretsmanager:GetSecretValue",
        ] {
            assert!(!allows(policy, action), "{}: {action}", policy.name);
        }
    }
}

#[test]
fn policies_allow_what_they_are_for() {
    for (name, allowed, refused) in [
        ("AdministratorAccess", "iam:CreateUser", None),
        ("AWSDenyAll", "", Some("kms:ListKeys")),
        (
            "PowerUserAccess",
            "kms:ScheduleKeyDeletion",
            Some("iam:CreateUser"),
        ),
        ("ReadOnlyAccess", "iam:GetRole", Some("kms:Decrypt")),
        (
            SECRETS_CLIENT,
            "secretsmanager:BatchGetSecretValue",
            Some("kms:Decrypt"),
        ),
        ("ViewOnlyAccess", "kms:ListKeys", Some("kms:GetKeyPolicy")),
        ("SecurityAudit", "kms:GetKeyPolicy", Some("s3:GetObject")),
        (
            "CloudWatchAgentServerPolicy",
            "cloudwatch:PutMetricData",
            Some("cloudwatch:GetMetricData"),
        ),
        (
            "AWSKeyManagementServicePowerUser",
            "kms:CreateKey",
            Some("kms:PutKeyPolicy"),
        ),
        (
            "SecretsManagerReadWrite",
            "secretsmanager:PutSecretValue",
            Some("kms:Decrypt"),
        ),
        (
            "IAMUserChangePassword",
            "iam:GetAccountPasswordPolicy",
            Some("iam:ChangePassword"),
        ),
    ] {
        let policy = AwsManagedPolicy::named(name).unwrap();
        assert!(allowed.is_empty() || allows(policy, allowed), "{name}");
        assert!(
            refused.is_none_or(|action| !allows(policy, action)),
            "{name}"
        );
    }
}
