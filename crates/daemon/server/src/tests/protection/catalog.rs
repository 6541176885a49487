//! Calls every changing operation of the catalog against a protected key. The Vault port, the KMIP
//! gateway and the S3 gateway change nothing except through these operations. `ports.rs` has valid
//! calls of the gateways, and the tests of the Vault port have its own.

use std::collections::BTreeSet;

use serde_json::{Value, json};
use strongroom_aws::shape::{Kind, Model, Presence};
use strongroom_core::operation::{AuditClass, Op};
use strongroom_core::storage::repository::{Changes, KeyStoreName};
use strongroom_core::timers;
use strongroom_service_kms::queries::KeyStoreQueries;
use strongroom_service_kms::records::{Backend, ConnectionState};
use strongroom_store::Expect;
use strongroom_workbench::DAY;

use super::key_stores::{key_in_store, password_change};
use super::{
    EUROPE, ROOT, awaited, import, key_name, new_key, protect, protected_arns, send, send_approved,
    sign, with_approvers,
};
use crate::services::operations;
use crate::workbench::Bench;

const UNRELATED: &str = include_str!("unrelated.txt");

/// The operations that need approval. [`case`] has an input for each.
pub(super) const GUARDED: [&str; 10] = [
    "acm-pca:CreateCertificateAuthority",
    "kms:CreateGrant",
    "kms:DeleteImportedKeyMaterial",
    "kms:ImportKeyMaterial",
    "kms:PutKeyPolicy",
    "kms:ReplicateKey",
    "kms:ScheduleKeyDeletion",
    "kms:UpdateCustomKeyStore",
    "strongroom:ConfirmKeyLoss",
    "strongroom:UnprotectKey",
];

/// The operations that change a protected key at once. [`case`] has an input for each.
const IMMEDIATE: [&str; 20] = [
    "kms:CancelKeyDeletion",
    "kms:CreateAlias",
    "kms:DeleteAlias",
    "kms:DisableKey",
    "kms:DisableKeyRotation",
    "kms:DisconnectCustomKeyStore",
    "kms:EnableKey",
    "kms:EnableKeyRotation",
    "kms:RetireGrant",
    "kms:RevokeGrant",
    "kms:RotateKeyOnDemand",
    "kms:TagResource",
    "kms:UntagResource",
    "kms:UpdateAlias",
    "kms:UpdateKeyDescription",
    "kms:UpdatePrimaryRegion",
    "strongroom:ProtectKey",
    "strongroom:ReplaceKey",
    "tagging:TagResources",
    "tagging:UntagResources",
];

/// The stored properties of a protected key that nobody may take away without approval.
#[derive(Debug, PartialEq)]
pub(super) struct Substance {
    first_material: Option<(Vec<u8>, bool)>,
    is_doomed: (bool, bool),
    authority: Option<String>,
    /// The cluster and the password of its custom key store.
    store: Option<(String, String)>,
    regions: usize,
    policy: Value,
    is_protected: bool,
}

pub(super) async fn substance(bench: &Bench, arn: &str) -> Substance {
    let (records, name) = (&bench.core.records, key_name(bench, arn));
    let (id, record) = (
        name.id.as_str(),
        records.key_record(&name).unwrap().unwrap(),
    );
    let store = record.key_store.as_ref().and_then(|link| {
        let store = records.key_store(&KeyStoreName::of_key(&record, link));
        let store = store.unwrap()?;
        let Backend::Cluster(settings) = &store.record.backend else {
            return None;
        };
        Some((
            settings.cluster.clone(),
            settings.password.expose().to_owned(),
        ))
    });
    let first = record.materials.first().filter(|one| one.token.is_some());
    let protected = protected_arns(bench).await;
    Substance {
        first_material: first.map(|one| (one.id.to_vec(), one.expires.is_some())),
        is_doomed: (
            record.deletion.is_some() || record.pending_window_days.is_some(),
            record.loss_confirmed.is_some(),
        ),
        authority: record.certificate_authority.clone(),
        store,
        regions: record.multi_region.map_or(0, |all| all.replicas.len()),
        policy: bench
            .call("GetKeyPolicy", &json!({"KeyId": arn}))
            .await
            .unwrap(),
        is_protected: protected.iter().any(|one| one.ends_with(id)),
    }
}

async fn grant_count(bench: &Bench, key: &str) -> usize {
    let listed = bench.call("ListGrants", &json!({"KeyId": key})).await;
    listed.unwrap()["Grants"].as_array().unwrap().len()
}

/// Returns a new protected key, and the most harmful valid input of `operation` for it.
pub(super) async fn case(bench: &Bench, operation: &str) -> (String, Value) {
    let (_, name) = operation.split_once(':').unwrap();
    if name.ends_with("CustomKeyStore") {
        let state = match name {
            "DisconnectCustomKeyStore" => ConnectionState::Connected,
            _ => ConnectionState::Disconnected,
        };
        let (key, store) = key_in_store(bench, state, |_| {}).await;
        protect(bench, &key).await.unwrap();
        return match name {
            "UpdateCustomKeyStore" => (key, password_change(&store)),
            _ => (key, json!({"CustomKeyStoreId": store})),
        };
    }
    let kind = match name {
        "DeleteImportedKeyMaterial" | "ImportKeyMaterial" => json!({"Origin": "EXTERNAL"}),
        "ReplicateKey" | "UpdatePrimaryRegion" => json!({"MultiRegion": true}),
        "CreateCertificateAuthority" => {
            json!({"KeySpec": "ECC_NIST_P256", "KeyUsage": "SIGN_VERIFY"})
        }
        _ => json!({}),
    };
    let key = new_key(bench, kind).await;
    protect(bench, &key).await.unwrap();
    let named = json!({"KeyId": key});
    let alias = json!({"AliasName": format!("alias/{name}"), "TargetKeyId": key});
    let grant = json!({"KeyId": key, "GranteePrincipal": ROOT, "Operations": ["Decrypt"]});
    let replication = json!({"KeyId": key, "ReplicaRegion": EUROPE});
    let input = match name {
        "CreateAlias" => alias,
        "DeleteAlias" | "UpdateAlias" => {
            bench.call("CreateAlias", &alias).await.unwrap();
            json!({"AliasName": alias["AliasName"], "TargetKeyId": new_key(bench, json!({})).await})
        }
        "CancelKeyDeletion" | "ConfirmKeyLoss" => {
            send_approved(bench, "kms:ScheduleKeyDeletion", &named).await;
            named
        }
        "CreateCertificateAuthority" => json!({
            "CertificateAuthorityType": "ROOT",
            "CertificateAuthorityConfiguration": {
                "KeyAlgorithm": "EC_prime256v1",
                "SigningAlgorithm": "SHA256WITHECDSA",
                "Subject": {"CommonName": "root"},
            },
            "Tags": [{"Key": "strongroom:key", "Value": key}],
        }),
        "CreateGrant" => grant,
        "RetireGrant" | "RevokeGrant" => {
            let created = send_approved(bench, "kms:CreateGrant", &grant).await;
            json!({"KeyId": key, "GrantId": created["GrantId"]})
        }
        "DeleteImportedKeyMaterial" | "ImportKeyMaterial" => {
            let lasting = import(bench, &key, None).await;
            send_approved(bench, "kms:ImportKeyMaterial", &lasting).await;
            match name {
                "ImportKeyMaterial" => import(bench, &key, Some(1)).await,
                _ => named,
            }
        }
        "PutKeyPolicy" => {
            let statement =
                json!({"Effect": "Allow", "Principal": "*", "Action": "kms:*", "Resource": "*"});
            let policy = json!({"Version": "2012-10-17", "Statement": [statement]});
            json!({"KeyId": key, "Policy": policy.to_string()})
        }
        "ReplicateKey" => replication,
        "UpdatePrimaryRegion" => {
            send_approved(bench, "kms:ReplicateKey", &replication).await;
            json!({"KeyId": key, "PrimaryRegion": EUROPE})
        }
        "TagResource" => json!({"KeyId": key, "Tags": [{"TagKey": "a", "TagValue": "b"}]}),
        "TagResources" => json!({"ResourceARNList": [key], "Tags": {"a": "b"}}),
        "UntagResource" => json!({"KeyId": key, "TagKeys": ["a"]}),
        "UntagResources" => json!({"ResourceARNList": [key], "TagKeys": ["a"]}),
        "UpdateKeyDescription" => json!({"KeyId": key, "Description": "other"}),
        _ => named,
    };
    (key, input)
}

/// Returns an input with its required members, and with `key` wherever a key or an ARN can stand.
fn aimed_at(key: &str, model: &Model, name: &str) -> Value {
    let takes_key = |name: &str| {
        let name = name.to_ascii_lowercase();
        ["keyid", "keyarn", "resource"]
            .iter()
            .any(|part| name.contains(part))
    };
    match &model.kind {
        Kind::Text(..) if takes_key(name) => key.into(),
        Kind::Text(..) => "example".into(),
        Kind::Enumeration(names) => names[0].into(),
        Kind::Blob(..) => "YQ==".into(),
        Kind::Integer(bounds) => bounds.map_or(1, |bounds| bounds.min.max(1)).into(),
        Kind::Double | Kind::Timestamp => 1.into(),
        Kind::Boolean => true.into(),
        Kind::List(item, _) => json!([aimed_at(key, item, name)]),
        Kind::Map(_, item) => json!({"example": aimed_at(key, item, name)}),
        Kind::Structure(members) => members
            .iter()
            .filter(|member| member.presence == Presence::Required || takes_key(member.name))
            .map(|member| (member.name, aimed_at(key, member.model, member.name)))
            .collect(),
    }
}

fn changing() -> impl Iterator<Item = (String, &'static Op)> {
    let changing = operations().filter(|op| op.audit == AuditClass::Mutation);
    changing.map(|op| (format!("{}:{}", op.service.name, op.name), op))
}

#[test]
fn every_changing_operation_is_classified_once() {
    let unrelated = UNRELATED.lines().filter(|line| !line.starts_with('#'));
    let classified = Vec::from_iter(unrelated.chain(GUARDED).chain(IMMEDIATE).map(str::to_owned));
    let (all, known) = (
        BTreeSet::from_iter(changing().map(|(name, _)| name)),
        BTreeSet::from_iter(classified.clone()),
    );
    let differing = Vec::from_iter(all.symmetric_difference(&known));
    assert!(
        differing.is_empty(),
        "list these in GUARDED, IMMEDIATE or unrelated.txt, or remove them: {differing:?}"
    );
    assert_eq!(classified.len(), known.len());
}

#[tokio::test]
async fn a_guarded_operation_changes_nothing_until_two_approvers_have_signed() {
    let bench = with_approvers().await;
    for operation in GUARDED {
        let (key, input) = case(&bench, operation).await;
        let state = async || {
            (
                substance(&bench, &key).await,
                grant_count(&bench, &key).await,
            )
        };
        let before = state().await;
        let id = awaited(send(&bench, operation, &input).await);
        for name in ["alice", "carol"] {
            assert_eq!(awaited(send(&bench, operation, &input).await), id);
            assert_eq!(state().await, before, "{operation}");
            sign(&bench, &id, &[name]).await;
        }
        send(&bench, operation, &input).await.unwrap();
        assert_ne!(state().await, before, "{operation}");
    }
}

#[tokio::test]
async fn an_immediate_operation_succeeds_and_takes_nothing_from_the_key() {
    let bench = with_approvers().await;
    for operation in IMMEDIATE {
        let (key, input) = case(&bench, operation).await;
        let (mut expected, grants) = (
            substance(&bench, &key).await,
            grant_count(&bench, &key).await,
        );
        expected.is_doomed = (false, false);
        let result = send(&bench, operation, &input).await;
        assert!(result.is_ok(), "{operation}: {result:?}");
        assert_eq!(substance(&bench, &key).await, expected, "{operation}");
        assert!(grant_count(&bench, &key).await <= grants, "{operation}");
    }
}

#[tokio::test]
async fn no_other_operation_takes_anything_from_a_key_that_it_is_aimed_at() {
    let bench = with_approvers().await;
    let (key, _) = case(&bench, "kms:DisableKey").await;
    let encryption = json!({"KeyId": key, "Plaintext": "YQ=="});
    let encrypted = bench.call("Encrypt", &encryption).await.unwrap();
    for (name, op) in changing().filter(|(name, _)| UNRELATED.lines().any(|line| line == name)) {
        let shapes = op.service.shapes.iter().find(|one| one.name == op.name);
        let (key, input) = match name.ends_with("CustomKeyStore") {
            true => case(&bench, &name).await,
            false => (key.clone(), aimed_at(&key, shapes.unwrap().input, "")),
        };
        let before = substance(&bench, &key).await;
        // The result is ignored. Most of these calls are refused, because their operations act on
        // other resources than keys.
        if op.service.json.is_none() && op.service.query.is_some() {
            let members = input.as_object().unwrap().iter();
            let form = members.filter_map(|(name, value)| Some((name.as_str(), value.as_str()?)));
            let (root, form) = (bench.root(), Vec::from_iter(form));
            let _ = Box::pin(bench.query_with(&root, op.service, op.name, &form)).await;
        } else {
            let _ = send(&bench, &name, &input).await;
        }
        assert_eq!(substance(&bench, &key).await, before, "{name}");
        assert_eq!(grant_count(&bench, &key).await, 0, "{name}");
    }
    bench.run(DAY * 400).await;
    timers::settle(&bench.core).await.unwrap();
    let decryption = json!({"CiphertextBlob": encrypted["CiphertextBlob"]});
    assert_eq!(
        bench.call("Decrypt", &decryption).await.unwrap()["Plaintext"],
        "YQ=="
    );
}

#[tokio::test]
async fn adopting_the_key_of_a_purged_authority_needs_approval() {
    let (bench, operation) = (with_approvers().await, "acm-pca:CreateCertificateAuthority");
    let (key, input) = case(&bench, operation).await;
    let records = &bench.core.records;
    let key = records.key(&key_name(&bench, &key)).unwrap().unwrap();
    let mut record = key.record.clone();
    record.certificate_authority = Some("12345678-1234-4234-8234-123456789012".to_owned());
    let changes = Changes::default().put_key(Expect::At(key.version), &record);
    records.commit(changes).await.unwrap();
    awaited(send(&bench, operation, &input).await);
}
