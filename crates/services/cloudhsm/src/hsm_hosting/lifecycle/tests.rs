use strongroom_store::Expect;

use super::*;
use crate::queries::HsmWrites;
use crate::workbench::Bench;

/// Stores an initialized cluster whose HSMs have started.
pub(in crate::hsm_hosting) async fn store_cluster(bench: &Bench, hsms: &[&str]) -> ResourceName {
    let hsm = |id: &&str| HostedHsmRecord {
        id: (*id).to_owned(),
        zone: String::new(),
        subnet: String::new(),
        interface: String::new(),
        address: String::new(),
        stage: HsmStage::Started,
        node: None,
    };
    let record = HsmClusterRecord {
        account: bench.root().account,
        region: "us-east-1".parse().unwrap(),
        id: "cluster-abcdefghijk".to_owned(),
        created: bench.core.env.clock.now().into(),
        storage_id: [1; 16],
        stage: ClusterStage::Available,
        identity: Some(HsmIdentityRecord {
            seal: vec![1],
            public_key: Vec::new(),
            csr: Vec::new(),
            hsm_certificate: Vec::new(),
            hardware_certificate: Vec::new(),
            certificate: vec![2],
            trust_anchor: Vec::new(),
        }),
        hsms: hsms.iter().map(hsm).collect(),
        hsm_type: String::new(),
        is_fips: true,
        enforces_fips: None,
        is_dualstack: false,
        subnets: Vec::new(),
        retention_days: 7,
        source_backup: None,
        tags: Vec::new(),
        last_backup: None,
        restoring: None,
    };
    let changes = Changes::default().put_hsm_cluster(Expect::Absent, &record);
    bench.core.records.commit(changes).await.unwrap();
    ResourceName::of_cluster(&record)
}

#[tokio::test]
async fn zeroizing_the_last_hsm_discards_the_cluster_seal() {
    let bench = Bench::new().await;
    let name = store_cluster(&bench, &["hsm-a", "hsm-b"]).await;
    for (hsm, stage, has_seal) in [
        ("hsm-b", ClusterStage::Available, true),
        ("hsm-a", ClusterStage::Zeroized, false),
    ] {
        commit(&bench.core, || {
            let stored = cluster(&bench.core, &name)?.unwrap();
            Ok(Some(mark_zeroized(stored, hsm, Changes::default())))
        })
        .await
        .unwrap();
        let stored = cluster(&bench.core, &name).unwrap().unwrap().record;
        assert_eq!((stored.stage, stored.identity.is_some()), (stage, has_seal));
        let zeroized = stored.hsms.iter().find(|entry| entry.id == hsm).unwrap();
        assert_eq!(zeroized.stage, HsmStage::Zeroized);
    }
}

#[tokio::test]
async fn a_late_start_undoes_neither_zeroization_nor_deletion_nor_initialization() {
    let bench = Bench::new().await;
    let (core, name) = (
        &bench.core,
        store_cluster(&bench, &["hsm-a", "hsm-b"]).await,
    );
    let current = || cluster(core, &name).unwrap().unwrap().record;
    let identity = current().identity;
    let mut stale = identity.clone().unwrap();
    stale.certificate.clear();
    for (before, after) in [
        (HsmStage::Zeroized, HsmStage::Zeroized),
        (HsmStage::Deleting, HsmStage::Deleting),
        (HsmStage::New, HsmStage::Started),
    ] {
        update_cluster(core, &name, |record| record.hsms[0].stage = before)
            .await
            .unwrap();
        mark_started(core, &name, "hsm-a", &stale).await.unwrap();
        assert_eq!(current().hsms[0].stage, after);
        assert_eq!(current().identity, identity);
        assert_eq!(may_run(&current(), "hsm-a"), after == HsmStage::Started);
    }
}

#[tokio::test]
async fn an_hsm_being_deleted_does_not_prevent_cluster_zeroization() {
    let bench = Bench::new().await;
    let (core, name) = (
        &bench.core,
        store_cluster(&bench, &["hsm-a", "hsm-b"]).await,
    );
    let current = || cluster(core, &name).unwrap().unwrap();
    update_cluster(core, &name, |record| {
        record.hsms[0].stage = HsmStage::Deleting
    })
    .await
    .unwrap();
    for (hsm, stage) in [
        ("hsm-a", ClusterStage::Available),
        ("hsm-b", ClusterStage::Zeroized),
    ] {
        let changes = mark_zeroized(current(), hsm, Changes::default());
        core.records.commit(changes).await.unwrap();
        assert_eq!(current().record.stage, stage);
        assert_eq!(current().record.hsms[0].stage, HsmStage::Deleting);
    }
    // The backup for DeleteHsm still needs the seal.
    assert!(current().record.identity.is_some());
    remove_hsm(core, &name, "hsm-a").await.unwrap();
    assert_eq!(current().record.identity, None);
}
