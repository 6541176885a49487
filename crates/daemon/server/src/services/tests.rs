use std::collections::BTreeSet;

use serde_json::{Value, json};
use strongroom_core::operation::{Op, ResourceKind};
use strongroom_core::request::ATTEMPTS_MAX;
use strongroom_core::storage::key::KeyName;
use strongroom_core::storage::repository::Changes;
use strongroom_service_iam::sts;
use strongroom_service_kms as kms;
use strongroom_workbench::all_at_once;

use super::{SERVICES, find, operations, services};
use crate::workbench::Bench;

mod lists;

#[test]
fn the_tables_serve_exactly_the_shapes_there_are() {
    for service in services() {
        let shapes: BTreeSet<&str> = service.shapes.iter().map(|shape| shape.name).collect();
        let rows = operations().filter(|op| op.service == service);
        assert_eq!(rows.map(|op| op.name).collect::<BTreeSet<_>>(), shapes);
    }
}

#[test]
fn a_service_that_encrypts_its_data_can_count_it_and_move_it() {
    let encrypts = |action: &&str| {
        action.starts_with("kms:Encrypt") || action.starts_with("kms:GenerateDataKey")
    };
    let mut without_transfer = Vec::new();
    for definition in SERVICES {
        let actions = definition.needs.kms_actions;
        let mut kinds = definition.dependents.iter();
        if actions.is_none_or(|actions| actions.iter().any(encrypts))
            && !kinds.any(|kind| kind.remedy.transfer.is_some())
        {
            without_transfer.push(definition.service.name);
        }
    }
    // ACM uses only its AWS managed key, which nobody can delete or replace.
    assert_eq!(without_transfer, ["acm"]);
}

#[test]
fn rows_are_sorted_unique_numbered_and_found() {
    for rows in SERVICES.iter().flat_map(|service| service.tables) {
        let names: Vec<&str> = rows.iter().map(|row| row.op.name).collect();
        assert!(names.is_sorted(), "{names:?}");
    }
    for (number, op) in operations().enumerate() {
        assert_eq!(op.number, number);
        assert!(find(op.service, op.name).is_some_and(|found| std::ptr::eq(&found.op, op)));
    }
    assert!(find(&sts::SERVICE, "Encrypt").is_none());
    assert!(find(&kms::SERVICE, "encrypt").is_none());
}

#[test]
fn every_row_needs_the_action_of_its_name() {
    let of_row = |op: &Op| format!("{}:{}", op.service.action_prefix, op.name);
    let of_rows: BTreeSet<String> = operations().map(of_row).collect();
    // S3 is skipped: many of its actions are named differently from their operations, and it has a
    // test of its own.
    for op in operations().filter(|op| op.resource != ResourceKind::Bucket) {
        match (op.resource, op.actions) {
            (ResourceKind::Account, ["s3:ListAllMyBuckets"]) => {}
            (ResourceKind::Nothing, []) => {}
            // ListUnusedAccess combines the answers of these two operations.
            (ResourceKind::Account, ["strongroom:ListPrincipals", "cloudtrail:LookupEvents"]) => {}
            // SearchEvents and ListLeftBehind report the same events as LookupEvents.
            (ResourceKind::Account, ["cloudtrail:LookupEvents"]) => {}
            // SearchKeys and GetKeyReport authorize each property of a key separately.
            (ResourceKind::Account, ["kms:ListKeys"]) => {}
            // ListKeyDependents authorizes each kind of resource separately.
            (ResourceKind::Named(_), ["kms:DescribeKey"]) => {}
            // ConfirmKeyLoss completes a scheduled deletion.
            (ResourceKind::OwnKey, ["kms:ScheduleKeyDeletion"]) => {}
            // ReplaceKey needs this action, because a caller who can change a key's policy controls
            // the key. Each of its steps needs its own action too.
            (ResourceKind::OwnKey, ["kms:PutKeyPolicy"]) => {}
            // The protection of an HSM cluster is one of its settings, so changing it needs the
            // action that modifies the cluster.
            (ResourceKind::Named(_), ["cloudhsm:ModifyCluster"]) => {}
            // ReEncryptParameter needs this action, because it rewrites a parameter's versions.
            (ResourceKind::Named(_), ["ssm:PutParameter"]) => {}
            // ListIdentityProviders returns the list of ListOpenIDConnectProviders, and adds the
            // issuers that every account trusts.
            (ResourceKind::Account, ["iam:ListOpenIDConnectProviders"]) => {}
            // A caller who can delete an access key, or deny a role everything, may also end the
            // sessions of that key or role.
            (ResourceKind::Named(_), ["iam:DeleteAccessKey", _]) => {}
            // ListSpaces needs this action, because ListObjects names the spaces too.
            (ResourceKind::Account, ["kmip:ListObjects"]) => {}
            (ResourceKind::TwoKeys, ["kms:ReEncryptFrom", "kms:ReEncryptTo"]) => {}
            (_, [action]) => assert_eq!(*action, of_row(op)),
            // IAM User Guide: session tags and a source identity need permissions of their own.
            (
                ResourceKind::Role | ResourceKind::RoleForToken,
                [action, "sts:TagSession", "sts:SetSourceIdentity"],
            )
            | (ResourceKind::Entity, [action, "sts:TagSession"]) => {
                assert_eq!(*action, of_row(op));
            }
            // IAM User Guide, "Grant a user permissions to pass a role": iam:PassRole is an action
            // without an operation of that name.
            (ResourceKind::Entity, ["iam:AddRoleToInstanceProfile", "iam:PassRole"]) => {}
            (
                ResourceKind::Named(_),
                [
                    "acm:CreateAcmeExternalAccountBinding",
                    "iam:PassRole",
                    "acm:TagResource",
                ]
                | [
                    "acm:GetAcmeExternalAccountBindingCredentials",
                    "iam:PassRole",
                ],
            ) => {}
            // On a key, the permissions of GetKeyReport can replace the action of ListAccess.
            (ResourceKind::Named(_), [_, _, "strongroom:ListAccess", _]) => {}
            // ExplainDenial reveals no more than these actions do together.
            (
                ResourceKind::Named(_),
                [
                    "cloudtrail:LookupEvents",
                    "strongroom:ExplainAccess",
                    "iam:SimulatePrincipalPolicy",
                ],
            ) => {}
            // A resource's owner may call these operations with ShareAccess instead of the first
            // action.
            (ResourceKind::Named(_), [action, "strongroom:ShareAccess"]) => {
                assert!(*action == of_row(op) || *action == "cloudtrail:LookupEvents");
            }
            // Removing a lock can make a key extractable again.
            (ResourceKind::Named(_), ["kmip:RestoreObject", "kmip:UnlockObject"]) => {}
            // An operation that also acts on the resource that it creates, for example by tagging
            // it, needs the action of the operation that does that step alone.
            (
                ResourceKind::Account
                | ResourceKind::KeyAndAccount
                | ResourceKind::Entity
                | ResourceKind::Named(_)
                | ResourceKind::Trail,
                [action, rest @ ..],
            ) => {
                assert_eq!(*action, of_row(op));
                assert!(rest.iter().all(|action| of_rows.contains(*action)));
            }
            (resource, actions) => panic!("{}: {resource:?} {actions:?}", op.name),
        }
    }
}

/// KMS Developer Guide, "Allowing users in other accounts to use a KMS key", and the "Cross-account use" of each
/// operation in the KMS API.
#[test]
fn only_these_operations_reach_keys_of_other_accounts() {
    let reaching = operations().filter(|op| op.resource.reaches_other_accounts());
    let names: Vec<&str> = reaching.map(|op| op.name).collect();
    assert_eq!(
        names,
        [
            "CreateGrant",
            "Decapsulate",
            "Decrypt",
            "DeriveSharedSecret",
            "DescribeKey",
            "Encapsulate",
            "Encrypt",
            "GenerateDataKey",
            "GenerateDataKeyPair",
            "GenerateDataKeyPairWithoutPlaintext",
            "GenerateDataKeyWithoutPlaintext",
            "GenerateMac",
            "GetKeyRotationStatus",
            "GetPublicKey",
            "ListGrants",
            "ReEncrypt",
            "RetireGrant",
            "RevokeGrant",
            "Sign",
            "Verify",
            "VerifyMac",
        ]
    );
}

/// Returns the operation and input of change `number` in a series of changes to one key.
fn change(key: &Value, number: usize) -> (&'static str, Value) {
    if number.is_multiple_of(2) {
        let tag = json!({"TagKey": format!("tag{number}"), "TagValue": "a"});
        ("TagResource", json!({"KeyId": key, "Tags": [tag]}))
    } else {
        let description = number.to_string();
        (
            "UpdateKeyDescription",
            json!({"KeyId": key, "Description": description}),
        )
    }
}

#[tokio::test]
async fn changes_of_one_key_at_one_time_are_made_one_after_another() {
    const CHANGES: usize = 64;
    const { assert!(CHANGES > 2 * ATTEMPTS_MAX) };
    let bench = Bench::with_late_commits().await;
    let made = bench.call("CreateKey", &json!({})).await.unwrap();
    let key = &made["KeyMetadata"]["KeyId"];
    let many = (0..CHANGES).map(|number| {
        let (operation, input) = change(key, number);
        let bench = &bench;
        async move {
            let answer = bench.call(operation, &input).await;
            (operation, answer.map(drop))
        }
    });
    let answers = all_at_once(many).await;
    for (operation, answer) in &answers {
        let is_known = matches!(answer, Ok(()) | Err("ThrottlingException"));
        assert!(is_known, "{operation} {answer:?}");
    }
    let done = |wanted: &str| {
        let done = answers.iter();
        done.filter(|(operation, answer)| *operation == wanted && answer.is_ok())
            .count()
    };
    let (tagged, described) = (done("TagResource"), done("UpdateKeyDescription"));
    assert!(tagged + described > CHANGES / 2, "{tagged} {described}");
    let tags = bench.call("ListResourceTags", &json!({"KeyId": key})).await;
    assert_eq!(tags.unwrap()["Tags"].as_array().unwrap().len(), tagged);
}

#[tokio::test]
async fn a_damaged_token_is_the_servers_fault_and_no_throttled_call() {
    let bench = Bench::new().await;
    let made = bench.call("CreateKey", &json!({})).await.unwrap();
    let id = &made["KeyMetadata"]["KeyId"];
    let name = KeyName {
        account: "000000000000".parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        id: id.as_str().unwrap().parse().unwrap(),
    };
    let records = &bench.core.records;
    let key = records.key(&name).unwrap().unwrap();
    let mut record = key.record.clone();
    let token = record.materials[0].token.as_mut().unwrap();
    *token.last_mut().unwrap() ^= 1;
    let damage = records.change_key(Changes::default(), &key, &record);
    records.commit(damage.unwrap()).await.unwrap();
    let input = json!({"KeyId": id, "Plaintext": "QUJD"});
    assert_eq!(
        bench.call("Encrypt", &input).await,
        Err("KMSInternalException")
    );
}

#[test]
fn no_two_tables_share_a_number_or_a_name() {
    let (mut numbers, mut names) = (BTreeSet::new(), BTreeSet::new());
    for table in super::CATALOG.store_tables() {
        assert!(numbers.insert(table.number()), "{table:?}");
        assert!(names.insert(format!("{table:?}")), "{table:?}");
    }
}
