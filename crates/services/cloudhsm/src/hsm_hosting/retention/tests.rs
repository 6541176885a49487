use std::sync::atomic::Ordering;

use serde_json::{Value, json};
use strongroom_core::storage::records::Record;
use strongroom_store::{Name, Table};
use strongroom_workbench::unreadable_record;

use super::*;
use crate::SERVICE;
use crate::hsm_hosting::backups::tests::fill;
use crate::hsm_hosting::lifecycle::tests::store_cluster;
use crate::hsm_hosting::lifecycle::{cluster, update_cluster};
use crate::queries::HsmQueries;
use crate::workbench::Bench;

const HOME: &str = "us-east-1";

/// A cluster with a retention period of seven days, and backups that are two days and one day old.
async fn with_two_backups() -> (Bench, ResourceName, Vec<String>) {
    let bench = Bench::new().await;
    let name = store_cluster(&bench, &[]).await;
    fill(&bench, &[1; 16]).await;
    let mut ids = Vec::new();
    for _ in 0..2 {
        ids.extend(backups::create(&bench.core, &name).await.unwrap());
        bench.run(DAY).await;
    }
    (bench, name, ids)
}

async fn call(bench: &Bench, region: &str, operation: &str, input: Value) -> Value {
    let root = bench.root();
    bench
        .json_with(&root, region, &SERVICE, operation, &input)
        .await
        .unwrap()
}

/// Advances the clock by `days`, and checks the states of the backups from oldest to newest.
async fn check(bench: &Bench, days: u32, expected: &[&str]) {
    bench.run(DAY * days).await;
    enforce(&bench.core).await.unwrap();
    let found = call(
        bench,
        HOME,
        "DescribeBackups",
        json!({"SortAscending": true}),
    )
    .await;
    let found = found["Backups"].as_array().unwrap().iter();
    let states: Vec<_> = found
        .map(|entry| entry["BackupState"].as_str().unwrap())
        .collect();
    assert_eq!(states, expected, "after {days} more days");
}

#[tokio::test]
async fn an_expired_backup_can_be_restored_for_a_week() {
    let (bench, _, ids) = with_two_backups().await;
    check(&bench, 4, &["READY", "READY"]).await;
    // The week starts when the expiry is noticed, however long the server was down.
    check(&bench, 100, &["PENDING_DELETION", "READY"]).await;
    check(&bench, 6, &["PENDING_DELETION", "READY"]).await;
    call(&bench, HOME, "RestoreBackup", json!({"BackupId": ids[0]})).await;
    check(&bench, 6, &["READY", "READY"]).await;
    check(&bench, 1, &["PENDING_DELETION", "READY"]).await;
    check(&bench, 7, &["READY"]).await;
}

#[tokio::test]
async fn a_backup_that_never_expires_outlasts_its_retention_period() {
    let (bench, _, ids) = with_two_backups().await;
    for (never_expires, state) in [(true, "READY"), (false, "PENDING_DELETION")] {
        let input = json!({"BackupId": ids[0], "NeverExpires": never_expires});
        call(&bench, HOME, "ModifyBackupAttributes", input).await;
        check(&bench, 100, &[state, "READY"]).await;
    }
}

#[tokio::test]
async fn a_full_store_extends_the_recovery_window_by_a_day() {
    let (bench, is_full) = Bench::with_fillable_store().await;
    let name = store_cluster(&bench, &[]).await;
    fill(&bench, &[1; 16]).await;
    let mut inputs = Vec::new();
    for _ in 0..2 {
        let id = backups::create(&bench.core, &name).await.unwrap();
        let input = json!({"BackupId": id});
        call(&bench, HOME, "DeleteBackup", input.clone()).await;
        inputs.push(input);
    }
    is_full.store(true, Ordering::Relaxed);
    bench.run(DAY * 10).await;
    enforce(&bench.core).await.unwrap_err();
    is_full.store(false, Ordering::Relaxed);
    call(&bench, HOME, "RestoreBackup", inputs.remove(0)).await;
    enforce(&bench.core).await.unwrap();
    assert_eq!(
        bench.core.records.all_hsm_backups().unwrap().records.len(),
        2
    );
    check(&bench, 1, &["READY"]).await;
}

#[tokio::test]
async fn backups_keep_the_last_retention_period_of_a_deleted_cluster() {
    let (bench, name, _) = with_two_backups().await;
    let core = &bench.core;
    update_cluster(core, &name, |record| record.retention_days = 365)
        .await
        .unwrap();
    check(&bench, 28, &["READY", "READY"]).await;
    delete_cluster(core, &cluster(core, &name).unwrap().unwrap())
        .await
        .unwrap();
    check(&bench, 334, &["READY", "READY"]).await;
    check(&bench, 1, &["PENDING_DELETION", "READY"]).await;
}

#[tokio::test]
async fn content_is_deleted_with_the_last_backup_that_refers_to_it() {
    let (bench, _, ids) = with_two_backups().await;
    let records = &bench.core.records;
    for region in ["eu-west-1", "eu-west-2"] {
        let input = json!({"BackupId": ids[0], "DestinationRegion": region});
        call(&bench, HOME, "CopyBackupToRegion", input).await;
    }
    let mut copies = records.all_hsm_backups().unwrap().records;
    copies.retain(|backup| backup.record.source.is_some());
    let has_content = || {
        records
            .hsm_backup_part(&copies[0].record.content.id, 0)
            .unwrap()
            .is_some()
    };
    check(&bench, 30, &["PENDING_DELETION", "READY"]).await;
    check(&bench, 7, &["READY"]).await;
    assert!(has_content());
    for Stored { record, .. } in &copies {
        let input = json!({"BackupId": record.id});
        call(&bench, record.region.as_str(), "DeleteBackup", input).await;
    }
    check(&bench, 7, &["READY"]).await;
    assert!(!has_content());
}

#[tokio::test]
async fn a_backup_is_not_purged_while_a_cluster_is_restored_from_it() {
    let (bench, _, ids) = with_two_backups().await;
    let input = json!({
        "HsmType": "hsm2m.medium", "SubnetIds": ["subnet-0123abcd"], "SourceBackupId": ids[0],
    });
    call(&bench, HOME, "CreateCluster", input).await;
    call(&bench, HOME, "DeleteBackup", json!({"BackupId": ids[0]})).await;
    check(&bench, 8, &["PENDING_DELETION", "READY"]).await;
}

/// Replaces the row of a cluster or backup.
async fn overwrite(
    bench: &Bench,
    (table, name): (Table, &ResourceName),
    version: u64,
    record: &impl Record,
) {
    let components = [name.account.as_str(), name.region.as_str(), &name.id].map(str::as_bytes);
    let changes =
        Changes::default().put(Name::new(table, &components), Expect::At(version), record);
    bench.core.records.commit(changes).await.unwrap();
}

#[tokio::test]
async fn the_backups_of_a_damaged_cluster_expire_only_after_its_repair() {
    let (bench, name, _) = with_two_backups().await;
    let Stored { version, record } = cluster(&bench.core, &name).unwrap().unwrap();
    let row = (Table::HsmClusters, &name);
    overwrite(&bench, row, version, &unreadable_record()).await;
    check(&bench, 30, &["READY", "READY"]).await;
    let cause = bench.core.records.check_damage().remove(0).cause;
    assert!(
        cause.contains(&name.id) && cause.ends_with("cannot be decoded"),
        "{cause}"
    );
    overwrite(&bench, row, version + 1, &record).await;
    check(&bench, 0, &["PENDING_DELETION", "READY"]).await;
    assert!(bench.core.records.check_damage().is_empty());
}

#[tokio::test]
async fn content_that_a_damaged_copy_refers_to_is_kept() {
    let (bench, _, ids) = with_two_backups().await;
    let records = &bench.core.records;
    let input = json!({"BackupId": ids[0], "DestinationRegion": "eu-west-1"});
    call(&bench, HOME, "CopyBackupToRegion", input).await;
    let mut all = records.all_hsm_backups().unwrap().records.into_iter();
    let Stored { version, record } = all.find(|backup| backup.record.source.is_some()).unwrap();
    let row = (Table::HsmBackups, &ResourceName::of_backup(&record));
    overwrite(&bench, row, version, &unreadable_record()).await;
    check(&bench, 30, &["PENDING_DELETION", "READY"]).await;
    check(&bench, 8, &["PENDING_DELETION", "READY"]).await;
    overwrite(&bench, row, version + 1, &record).await;
    check(&bench, 0, &["READY"]).await;
    assert!(
        records
            .hsm_backup_part(&record.content.id, 0)
            .unwrap()
            .is_some()
    );
}
