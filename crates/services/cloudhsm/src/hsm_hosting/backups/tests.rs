use std::time::Duration;

use strongroom_store::Expect;

use super::*;
use crate::hsm_hosting::lifecycle::tests::store_cluster;
use crate::hsm_hosting::lifecycle::update_cluster;
use crate::queries::HsmQueries;
use crate::queries::HsmWrites;
use crate::records::HsmHeadRecord;
use crate::workbench::Bench;

const DAY: Duration = Duration::from_secs(24 * 60 * 60);
/// Enough records for more than one part.
const RECORDS: u64 = 300;

pub(in crate::hsm_hosting) async fn fill(bench: &Bench, storage_id: &[u8; 16]) {
    let head = HsmHeadRecord {
        sequence: 1,
        head: vec![1],
        journal: None,
    };
    let mut changes = Changes::default().put_hsm_head(storage_id, Expect::Absent, &head);
    for number in 1..=RECORDS {
        let value = vec![u8::try_from(number % 256).unwrap(); 1000];
        changes = changes.put_hsm_record(storage_id, Expect::Absent, &HsmRecord { number, value });
        if number.is_multiple_of(100) {
            let batch = std::mem::take(&mut changes);
            bench.core.records.commit(batch).await.unwrap();
        }
    }
}

fn stored_records(bench: &Bench, storage_id: &[u8; 16]) -> Vec<HsmRecord> {
    let (mut all, mut after) = (Vec::new(), None);
    loop {
        let page = bench
            .core
            .records
            .list_hsm_records(storage_id, after.as_ref(), PAGE_SIZE);
        let page = page.unwrap();
        all.extend(page.records.into_iter().map(|entry| entry.record));
        after = page.next;
        if after.is_none() {
            all.sort_by_key(|record| record.number);
            return all;
        }
    }
}

#[tokio::test]
async fn restore_copies_every_record_of_a_backup() {
    let bench = Bench::new().await;
    let core = &bench.core;
    let name = store_cluster(&bench, &[]).await;
    fill(&bench, &[1; 16]).await;
    create(core, &name).await.unwrap();
    create_if_changed(core, &name).await.unwrap();
    let backups = core.records.all_hsm_backups().unwrap().records;
    let [backup] = backups.as_slice() else {
        panic!("{} backups", backups.len());
    };
    assert!(backup.record.content.parts > 1);

    let mut restored = cluster(core, &name).unwrap().unwrap().record;
    restored.id = "cluster-bcdefghijkl".to_owned();
    restored.storage_id = [2; 16];
    restored.stage = ClusterStage::Restoring;
    restored.restoring = Some(backup.record.content.clone());
    let leftover = HsmRecord {
        number: 7,
        value: vec![0],
    };
    let changes = Changes::default()
        .put_hsm_cluster(Expect::Absent, &restored)
        // Left by an interrupted attempt.
        .put_hsm_record(&restored.storage_id, Expect::Absent, &leftover);
    core.records.commit(changes).await.unwrap();
    assert!(restore(core, &restored).await.is_ok());
    assert_eq!(
        stored_records(&bench, &restored.storage_id),
        stored_records(&bench, &[1; 16])
    );
    let found = cluster(core, &ResourceName::of_cluster(&restored));
    assert_eq!(
        found.unwrap().unwrap().record.stage,
        ClusterStage::Available
    );
}

#[tokio::test]
async fn a_cluster_deleted_during_restore_stays_deleted() {
    let bench = Bench::new().await;
    let (core, name) = (&bench.core, store_cluster(&bench, &[]).await);
    fill(&bench, &[1; 16]).await;
    create(core, &name).await.unwrap();
    let mut stale = cluster(core, &name).unwrap().unwrap().record;
    stale.storage_id = [2; 16];
    stale.restoring = Some(
        core.records
            .all_hsm_backups()
            .unwrap()
            .records
            .remove(0)
            .record
            .content,
    );
    update_cluster(core, &name, |record| record.stage = ClusterStage::Deleting)
        .await
        .unwrap();
    restore(core, &stale).await.unwrap();
    assert_eq!(
        cluster(core, &name).unwrap().unwrap().record.stage,
        ClusterStage::Deleting
    );
}

#[tokio::test]
async fn an_interrupted_backup_leaves_no_parts_behind() {
    let bench = Bench::new().await;
    let (core, name) = (&bench.core, store_cluster(&bench, &[]).await);
    fill(&bench, &[1; 16]).await;
    let current = || cluster(core, &name).unwrap().unwrap().record;
    let parts = |id| {
        (0..9)
            .filter(|part| core.records.hsm_backup_part(&id, *part).unwrap().is_some())
            .count()
    };
    let first = next_content_id(&current());
    for part in 0..5 {
        put_part(core, &first, part, Vec::new()).await.unwrap();
    }
    create(core, &name).await.unwrap();
    let second = next_content_id(&current());
    put_part(core, &second, 0, Vec::new()).await.unwrap();
    erase_cluster(core, &current()).await.unwrap();
    assert_eq!((parts(first), parts(second)), (2, 0));
    assert_eq!(stored_records(&bench, &[1; 16]), []);
}

#[tokio::test]
async fn a_backup_dated_in_the_future_does_not_suspend_daily_backups() {
    let bench = Bench::new().await;
    let (core, name) = (&bench.core, store_cluster(&bench, &[]).await);
    fill(&bench, &[1; 16]).await;
    create(core, &name).await.unwrap();
    let mut record = cluster(core, &name).unwrap().unwrap().record;
    assert!(!is_due(core, &record));
    record.last_backup.as_mut().unwrap().time = core.env.clock.now().plus(DAY * 365).into();
    assert!(is_due(core, &record));
}
