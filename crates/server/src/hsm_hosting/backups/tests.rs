use std::time::Duration;

use strongroom_store::Expect;

use super::*;
use crate::hsm_hosting::lifecycle::change;
use crate::hsm_hosting::lifecycle::tests::store;
use crate::services::cloudhsm::records::HsmHeadRecord;
use crate::workbench::Bench;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// More than fit into a part.
const RECORDS: u64 = 300;

pub(in crate::hsm_hosting) async fn fill(bench: &Bench, kept: &[u8; 16]) {
    let head = HsmHeadRecord {
        sequence: 1,
        head: vec![1],
    };
    let mut changes = Changes::default().put_hsm_head(kept, Expect::Absent, &head);
    for number in 1..=RECORDS {
        let value = vec![u8::try_from(number % 256).unwrap(); 1000];
        changes = changes.put_hsm_record(kept, Expect::Absent, &HsmRecord { number, value });
        if number.is_multiple_of(100) {
            let some = std::mem::take(&mut changes);
            bench.kms.records.commit(some).await.unwrap();
        }
    }
}

fn kept(bench: &Bench, kept: &[u8; 16]) -> Vec<HsmRecord> {
    let (mut all, mut after) = (Vec::new(), None);
    loop {
        let page = bench
            .kms
            .records
            .list_hsm_records(kept, after.as_ref(), PAGE);
        let page = page.unwrap();
        all.extend(page.records.into_iter().map(|one| one.record));
        after = page.next;
        if after.is_none() {
            all.sort_by_key(|record| record.number);
            return all;
        }
    }
}

#[tokio::test]
async fn a_new_cluster_gets_all_that_a_backup_has() {
    let bench = Bench::new().await;
    let kms = &bench.kms;
    let name = store(&bench, &[]).await;
    fill(&bench, &[1; 16]).await;
    make(kms, &name).await.unwrap();
    make_if_changed(kms, &name).await.unwrap();
    let backups = kms.records.all_hsm_backups().unwrap();
    let [backup] = backups.as_slice() else {
        panic!("{} backups", backups.len());
    };
    assert!(backup.record.content.parts > 1);

    let mut restored = cluster(kms, &name).unwrap().unwrap().record;
    restored.id = "cluster-bcdefghijkl".to_owned();
    restored.kept = [2; 16];
    restored.stage = ClusterStage::Restoring;
    restored.restoring = Some(backup.record.content.clone());
    let left = HsmRecord {
        number: 7,
        value: vec![0],
    };
    let changes = Changes::default()
        .put_hsm_cluster(Expect::Absent, &restored)
        // An attempt before broke off.
        .put_hsm_record(&restored.kept, Expect::Absent, &left);
    kms.records.commit(changes).await.unwrap();
    assert!(restore(kms, &restored).await.is_ok());
    assert_eq!(kept(&bench, &restored.kept), kept(&bench, &[1; 16]));
    let found = cluster(kms, &HsmName::of_cluster(&restored));
    assert_eq!(found.unwrap().unwrap().record.stage, ClusterStage::There);
}

#[tokio::test]
async fn a_cluster_that_is_deleted_during_its_restore_stays_deleted() {
    let bench = Bench::new().await;
    let (kms, name) = (&bench.kms, store(&bench, &[]).await);
    fill(&bench, &[1; 16]).await;
    make(kms, &name).await.unwrap();
    let mut stale = cluster(kms, &name).unwrap().unwrap().record;
    stale.kept = [2; 16];
    stale.restoring = Some(
        kms.records
            .all_hsm_backups()
            .unwrap()
            .remove(0)
            .record
            .content,
    );
    change(kms, &name, |record| record.stage = ClusterStage::Deleting)
        .await
        .unwrap();
    restore(kms, &stale).await.unwrap();
    assert_eq!(
        cluster(kms, &name).unwrap().unwrap().record.stage,
        ClusterStage::Deleting
    );
}

#[tokio::test]
async fn an_interrupted_backup_leaves_no_parts_behind() {
    let bench = Bench::new().await;
    let (kms, name) = (&bench.kms, store(&bench, &[]).await);
    fill(&bench, &[1; 16]).await;
    let current = || cluster(kms, &name).unwrap().unwrap().record;
    let parts = |id| {
        (0..9)
            .filter(|part| kms.records.hsm_backup_part(&id, *part).unwrap().is_some())
            .count()
    };
    let first = next_content_id(&current());
    for part in 0..5 {
        put_part(kms, &first, part, Vec::new()).await.unwrap();
    }
    make(kms, &name).await.unwrap();
    let second = next_content_id(&current());
    put_part(kms, &second, 0, Vec::new()).await.unwrap();
    erase_cluster(kms, &current()).await.unwrap();
    assert_eq!((parts(first), parts(second)), (2, 0));
    assert_eq!(kept(&bench, &[1; 16]), []);
}

#[tokio::test]
async fn a_backup_that_is_dated_ahead_does_not_suspend_daily_backups() {
    let bench = Bench::new().await;
    let (kms, name) = (&bench.kms, store(&bench, &[]).await);
    fill(&bench, &[1; 16]).await;
    make(kms, &name).await.unwrap();
    let mut record = cluster(kms, &name).unwrap().unwrap().record;
    assert!(!is_due(kms, &record));
    record.last_backup.as_mut().unwrap().time = kms.env.clock.now().plus(DAY * 365).into();
    assert!(is_due(kms, &record));
}
