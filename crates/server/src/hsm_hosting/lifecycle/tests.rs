use strongroom_store::Expect;

use super::*;
use crate::workbench::Bench;

/// Stores a cluster with these HSMs, which run.
pub(in crate::hsm_hosting) async fn store(bench: &Bench, hsms: &[&str]) -> HsmName {
    let hsm = |id: &&str| HostedHsmRecord {
        id: (*id).to_owned(),
        zone: String::new(),
        subnet: String::new(),
        interface: String::new(),
        address: String::new(),
        stage: HsmStage::There,
    };
    let record = HsmClusterRecord {
        account: bench.root().account,
        region: "us-east-1".parse().unwrap(),
        id: "cluster-abcdefghijk".to_owned(),
        created: bench.kms.env.clock.now().into(),
        kept: [1; 16],
        stage: ClusterStage::There,
        identity: Some(HsmIdentityRecord {
            seal: vec![1],
            public: Vec::new(),
            request: Vec::new(),
            hsm: Vec::new(),
            hardware: Vec::new(),
            certificate: vec![2],
            authority: Vec::new(),
        }),
        hsms: hsms.iter().map(hsm).collect(),
        hsm_type: String::new(),
        is_fips: true,
        is_dualstack: false,
        subnets: Vec::new(),
        retention_days: 7,
        source_backup: None,
        tags: Vec::new(),
        last_backup: None,
        restoring: None,
    };
    let changes = Changes::default().put_hsm_cluster(Expect::Absent, &record);
    bench.kms.records.commit(changes).await.unwrap();
    HsmName::of_cluster(&record)
}

#[tokio::test]
async fn the_seal_of_a_cluster_ends_with_its_last_hsm() {
    let bench = Bench::new().await;
    let name = store(&bench, &["hsm-a", "hsm-b"]).await;
    for (hsm, stage, has_seal) in [
        ("hsm-b", ClusterStage::There, true),
        ("hsm-a", ClusterStage::Wiped, false),
    ] {
        commit(&bench.kms, || {
            let found = cluster(&bench.kms, &name)?.unwrap();
            Ok(Some(wiped(found, hsm, Changes::default())))
        })
        .await
        .unwrap();
        let found = cluster(&bench.kms, &name).unwrap().unwrap().record;
        assert_eq!((found.stage, found.identity.is_some()), (stage, has_seal));
        let ended = found.hsms.iter().find(|one| one.id == hsm).unwrap();
        assert_eq!(ended.stage, HsmStage::Wiped);
    }
}

#[tokio::test]
async fn a_late_start_undoes_neither_zeroization_nor_deletion_nor_initialization() {
    let bench = Bench::new().await;
    let (kms, name) = (&bench.kms, store(&bench, &["hsm-a", "hsm-b"]).await);
    let current = || cluster(kms, &name).unwrap().unwrap().record;
    let identity = current().identity;
    let mut stale = identity.clone().unwrap();
    stale.certificate.clear();
    for (before, after) in [
        (HsmStage::Wiped, HsmStage::Wiped),
        (HsmStage::Deleting, HsmStage::Deleting),
        (HsmStage::New, HsmStage::There),
    ] {
        change(kms, &name, |record| record.hsms[0].stage = before)
            .await
            .unwrap();
        mark_started(kms, &name, "hsm-a", &stale).await.unwrap();
        assert_eq!(current().hsms[0].stage, after);
        assert_eq!(current().identity, identity);
        assert_eq!(may_run(&current(), "hsm-a"), after == HsmStage::There);
    }
}

#[tokio::test]
async fn an_hsm_that_is_being_deleted_stays_so_and_keeps_no_cluster_alive() {
    let bench = Bench::new().await;
    let (kms, name) = (&bench.kms, store(&bench, &["hsm-a", "hsm-b"]).await);
    let current = || cluster(kms, &name).unwrap().unwrap();
    change(kms, &name, |record| {
        record.hsms[0].stage = HsmStage::Deleting
    })
    .await
    .unwrap();
    for (hsm, stage) in [
        ("hsm-a", ClusterStage::There),
        ("hsm-b", ClusterStage::Wiped),
    ] {
        let changes = wiped(current(), hsm, Changes::default());
        kms.records.commit(changes).await.unwrap();
        assert_eq!(current().record.stage, stage);
        assert_eq!(current().record.hsms[0].stage, HsmStage::Deleting);
    }
    // The backup for DeleteHsm still needs the seal.
    assert!(current().record.identity.is_some());
    remove_hsm(kms, &name, "hsm-a").await.unwrap();
    assert_eq!(current().record.identity, None);
}
