//! Protected keys in the custom key store of an HSM cluster. No HSM runs, so the tests store the
//! records themselves.

use serde_json::{Value, json};
use strongroom_base::Secret;
use strongroom_core::protection::Protection;
use strongroom_core::storage::records::SecretText;
use strongroom_core::storage::records::key_stores::{BackingKey, KeyStoreLink};
use strongroom_core::storage::repository::Changes;
use strongroom_service_kms::records::{
    Backend, ClusterSettings, ConnectionState, KeyStoreRecord, PasswordState,
};
use strongroom_store::Expect;
use strongroom_workbench::all_at_once;

use super::{
    awaited, key_name, message, new_key, protect, send, send_approved, sign, with_approvers,
};
use crate::workbench::Bench;

const CLUSTER: &str = "cluster-abcdefghijk";
const UNPROTECT: &str = "strongroom:UnprotectCluster";

fn password(text: &str) -> SecretText {
    Secret::new(text.to_owned()).into()
}

fn cluster_protection(bench: &Bench) -> Protection {
    Protection::of(&bench.core.records, bench.root().account, CLUSTER).unwrap()
}

/// Returns a new key, and the ID of its new store in a protected cluster.
pub(super) async fn key_in_store(
    bench: &Bench,
    state: ConnectionState,
    edit: impl FnOnce(&mut ClusterSettings),
) -> (String, String) {
    let (records, arn) = (&bench.core.records, new_key(bench, json!({})).await);
    let now = bench.core.env.clock.now();
    let begun = cluster_protection(bench).begin(records, CLUSTER.to_owned(), now);
    let key = records.key(&key_name(bench, &arn)).unwrap().unwrap();
    let mut settings = ClusterSettings {
        cluster: CLUSTER.to_owned(),
        cluster_key: Vec::new(),
        trust_anchor: String::new(),
        password: password("generated"),
        password_state: PasswordState::Generated,
        next_password: None,
    };
    edit(&mut settings);
    let id = format!("cks-{}", &key.name.id.as_str().replace('-', "")[..17]);
    let store = KeyStoreRecord {
        account: key.name.account,
        region: key.name.region.clone(),
        id: id.clone(),
        name: id.clone(),
        created: key.record.created,
        state,
        error_code: None,
        backend: Backend::Cluster(settings),
    };
    let name = store.full_name();
    let changes = begun.unwrap().unwrap_or_default();
    let changes = changes.put(name.store_name(), Expect::Absent, &store);
    records.commit(changes).await.unwrap();
    let mut record = key.record.clone();
    record.key_store = Some(KeyStoreLink {
        store: id.clone(),
        backing_key: BackingKey::Handle(1),
    });
    let changes = Changes::default()
        .put_key(Expect::At(key.version), &record)
        .join_key_store(&name, 1, &record);
    records.commit(changes).await.unwrap();
    (arn, id)
}

pub(super) fn password_change(store: &str) -> Value {
    json!({"CustomKeyStoreId": store, "KeyStorePassword": "something-else"})
}

#[tokio::test]
async fn only_a_password_that_nobody_else_knows_needs_approval_to_be_replaced() {
    let bench = with_approvers().await;
    for (state, next, is_immediate) in [
        (PasswordState::Generated, None, false),
        (PasswordState::Supplied, Some("next"), false),
        (PasswordState::Supplied, None, true),
        (PasswordState::Rejected, None, true),
    ] {
        let (_, store) = key_in_store(&bench, ConnectionState::Disconnected, |settings| {
            settings.password_state = state;
            settings.next_password = next.map(password);
        })
        .await;
        let operation = "kms:UpdateCustomKeyStore";
        let renaming = json!({"CustomKeyStoreId": store, "NewCustomKeyStoreName": &store[1..]});
        send(&bench, operation, &renaming).await.unwrap();
        let result = send(&bench, operation, &password_change(&store)).await;
        assert_eq!(result.is_ok(), is_immediate, "{state:?}: {result:?}");
        if !is_immediate {
            awaited(result);
        }
    }
}

#[tokio::test]
async fn a_cluster_stays_protected_while_a_key_in_it_is() {
    let bench = with_approvers().await;
    let (key, _) = key_in_store(&bench, ConnectionState::Disconnected, |_| {}).await;
    protect(&bench, &key).await.unwrap();
    let cluster = json!({"ClusterId": CLUSTER});
    let refusal = message(send(&bench, UNPROTECT, &cluster).await);
    assert!(refusal.contains(key_name(&bench, &key).id.as_str()));
    send_approved(&bench, "strongroom:UnprotectKey", &json!({"KeyId": key})).await;
    send_approved(&bench, UNPROTECT, &cluster).await;
}

#[tokio::test]
async fn protecting_a_key_again_reports_that_its_cluster_has_lost_its_protection() {
    let bench = with_approvers().await;
    let (key, _) = key_in_store(&bench, ConnectionState::Disconnected, |_| {}).await;
    protect(&bench, &key).await.unwrap();
    let lost = cluster_protection(&bench).end(Changes::default());
    bench.core.records.commit(lost).await.unwrap();
    assert!(message(protect(&bench, &key).await).contains("key protect --cluster"));
}

#[tokio::test]
async fn a_key_is_not_protected_while_its_cluster_ceases_to_be() {
    for is_reversed in [false, true] {
        let bench = Bench::with_late_commits().await;
        bench.enrol_approvers().await;
        let (key, _) = key_in_store(&bench, ConnectionState::Disconnected, |_| {}).await;
        let (key, cluster) = (json!({"KeyId": key}), json!({"ClusterId": CLUSTER}));
        let id = awaited(send(&bench, UNPROTECT, &cluster).await);
        sign(&bench, &id, &["alice", "bob"]).await;
        let mut calls = [("strongroom:ProtectKey", &key), (UNPROTECT, &cluster)];
        calls.rotate_left(is_reversed.into());
        let calls = calls.iter().map(|(name, input)| send(&bench, name, input));
        let results = all_at_once(calls).await;
        assert_eq!(results.iter().filter(|one| one.is_ok()).count(), 1);
    }
}
