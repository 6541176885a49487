use strongroom_core::storage::repository::Changes;
use strongroom_store::Expect;
use strongroom_workbench::DAY;

use super::*;
use crate::hsm_hosting::backups::tests::fill;
use crate::hsm_hosting::lifecycle::tests::store_cluster;
use crate::queries::HsmQueries;
use crate::queries::HsmWrites;
use crate::workbench::Bench;

#[tokio::test]
async fn daily_backups_pause_while_backups_fill_their_share() {
    let bench = Bench::new().await;
    let (core, storage_id) = (&bench.core, [1; 16]);
    let due = [store_cluster(&bench, &[]).await];
    fill(&bench, &storage_id).await;
    let next_day = async |limit| {
        bench.clock.run(DAY);
        let mut head = core.records.hsm_head(&storage_id).unwrap().unwrap();
        head.record.sequence += 1;
        let expect = Expect::At(head.version);
        let changes = Changes::default().put_hsm_head(&storage_id, expect, &head.record);
        core.records.commit(changes).await.unwrap();
        back_up_daily(core, &due, limit).await.unwrap();
        let skipped = HsmRegistry::of(core)
            .skipped_backups
            .load(Ordering::Relaxed);
        (
            core.records.all_hsm_backups().unwrap().records.len(),
            skipped,
        )
    };
    // Each backup has 300,000 bytes.
    assert_eq!(next_day(590_000).await, (1, 0));
    assert_eq!(next_day(590_000).await, (2, 0));
    assert_eq!(next_day(590_000).await, (2, 1));
    assert_eq!(next_day(610_000).await, (3, 0));
}
