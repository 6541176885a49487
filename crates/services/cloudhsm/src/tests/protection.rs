//! Every changing operation of the service against a protected cluster and its backups.

use serde_json::{Value, json};
use strongroom_core::operation::AuditClass;
use strongroom_core::storage::repository::Changes;
use strongroom_store::Expect;

use super::{BACKUP, ELSEWHERE, HOME};
use crate::OPERATIONS;
use crate::queries::{HsmQueries, HsmWrites, ResourceName};
use crate::records::{HsmClusterRecord, HsmStage, LastBackupRecord};
use crate::workbench::Bench;

/// The cluster of the backup that `store_backup` stores.
const DELETED: &str = "cluster-abcdefghijk";

/// Changes a cluster as the server itself does.
async fn edit(bench: &Bench, id: &str, change: impl FnOnce(&mut HsmClusterRecord)) {
    let name = ResourceName {
        account: bench.root().account,
        region: HOME.parse().unwrap(),
        id: id.to_owned(),
    };
    let mut stored = bench.core.records.hsm_cluster(&name).unwrap().unwrap();
    change(&mut stored.record);
    let changes = Changes::default().put_hsm_cluster(Expect::At(stored.version), &stored.record);
    bench.core.records.commit(changes).await.unwrap();
}

/// Checks that the call is refused until it is approved, and that `meanwhile` ends no approval.
async fn check_guarded(
    bench: &Bench,
    (region, operation): (&str, &str),
    input: Value,
    meanwhile: impl Future<Output = ()>,
) {
    let refused = bench.hsm_in(region, operation, input.clone()).await;
    let message = refused.expect_err(operation).message.unwrap();
    bench.approve(&message).await;
    meanwhile.await;
    bench.hsm_in(region, operation, input).await.unwrap();
}

#[test]
fn every_changing_operation_is_classified() {
    let changing = OPERATIONS.iter().map(|row| row.op);
    let changing = changing.filter(|op| op.audit == AuditClass::Mutation);
    // Those that can destroy something have a case below.
    let guarded = "DeleteBackup DeleteCluster DeleteHsm ModifyBackupAttributes ModifyCluster";
    let harmless = "CopyBackupToRegion CreateCluster CreateHsm DeleteResourcePolicy \
                    InitializeCluster PutResourcePolicy RestoreBackup TagResource UntagResource";
    for op in changing {
        let mut known = guarded.split(' ').chain(harmless.split(' '));
        assert!(known.any(|name| name == op.name), "{}", op.name);
    }
}

#[tokio::test]
async fn a_protected_cluster_keeps_its_last_hsm_its_retention_and_itself() {
    let bench = Bench::new().await;
    let id = bench.new_cluster().await;
    bench.protect(&id).await;
    let mut deletions = Vec::new();
    for zone in ["us-east-1a", "us-east-1b", "us-east-1b"] {
        if deletions.len() == 2 {
            let start = |cluster: &mut HsmClusterRecord| {
                cluster
                    .hsms
                    .iter_mut()
                    .for_each(|hsm| hsm.stage = HsmStage::Started);
            };
            edit(&bench, &id, start).await;
        }
        let input = json!({"ClusterId": id, "AvailabilityZone": zone});
        let created = bench.hsm("CreateHsm", input).await.unwrap();
        deletions.push(json!({"ClusterId": id, "HsmId": created["Hsm"]["HsmId"]}));
    }
    bench.hsm("DeleteHsm", deletions[0].clone()).await.unwrap();
    // The third HSM has never started, so the second is the last.
    let backup = edit(&bench, &id, |cluster| {
        cluster.last_backup = Some(LastBackupRecord {
            id: BACKUP.into(),
            time: cluster.created,
            sequence: 1,
        });
    });
    check_guarded(&bench, (HOME, "DeleteHsm"), deletions[1].clone(), backup).await;

    let retention =
        |days| json!({"ClusterId": id, "BackupRetentionPolicy": {"Type": "DAYS", "Value": days}});
    bench.hsm("ModifyCluster", retention("100")).await.unwrap();
    check_guarded(&bench, (HOME, "ModifyCluster"), retention("99"), async {}).await;

    edit(&bench, &id, |cluster| cluster.hsms.clear()).await;
    check_guarded(
        &bench,
        (HOME, "DeleteCluster"),
        json!({"ClusterId": id}),
        async {},
    )
    .await;
}

#[tokio::test]
async fn backups_and_their_copies_stay_protected_after_their_cluster_is_deleted() {
    let bench = Bench::new().await;
    bench.store_backup().await;
    bench.protect(DELETED).await;
    let copy = json!({"BackupId": BACKUP, "DestinationRegion": ELSEWHERE});
    bench.hsm("CopyBackupToRegion", copy).await.unwrap();
    let copies = bench.hsm_in(ELSEWHERE, "DescribeBackups", json!({})).await;
    let copy = json!({"BackupId": copies.unwrap()["Backups"][0]["BackupId"]});
    check_guarded(&bench, (ELSEWHERE, "DeleteBackup"), copy, async {}).await;

    let lasting = |never| json!({"BackupId": BACKUP, "NeverExpires": never});
    let modify = "ModifyBackupAttributes";
    bench.hsm(modify, lasting(true)).await.unwrap();
    check_guarded(&bench, (HOME, modify), lasting(false), async {}).await;
    let named = json!({"BackupId": BACKUP});
    check_guarded(&bench, (HOME, "DeleteBackup"), named.clone(), async {}).await;
    bench.hsm("RestoreBackup", named).await.unwrap();
}
