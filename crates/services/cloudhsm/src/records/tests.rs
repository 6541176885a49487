use strongroom_base::hex;
use strongroom_core::storage::records::Record;

use super::*;

fn identity() -> HsmIdentityRecord {
    HsmIdentityRecord {
        seal: vec![1],
        public_key: vec![2],
        csr: vec![3],
        hsm_certificate: vec![4],
        hardware_certificate: vec![5],
        certificate: vec![6],
        trust_anchor: vec![7],
    }
}

fn content() -> BackupContentRecord {
    BackupContentRecord {
        id: [1; 16],
        parts: 2,
        head: HsmHeadRecord {
            sequence: 3,
            head: vec![4],
            journal: None,
        },
    }
}

fn tag() -> TagRecord {
    TagRecord {
        key: "k".into(),
        value: "v".into(),
    }
}

fn check<R: Record + PartialEq + std::fmt::Debug>(record: &R, golden: &str) {
    assert_eq!(hex::encode(&record.to_bytes()), golden);
    assert_eq!(R::from_bytes(&record.to_bytes()).as_ref(), Ok(record));
}

#[test]
fn record_bytes_do_not_change() {
    let cluster = HsmClusterRecord {
        account: "111122223333".parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        id: "c".into(),
        created: Millis(4),
        storage_id: [5; 16],
        stage: ClusterStage::Available,
        identity: Some(identity()),
        hsms: vec![HostedHsmRecord {
            id: "h".into(),
            zone: "z".into(),
            subnet: "s".into(),
            interface: "i".into(),
            address: "a".into(),
            stage: HsmStage::New,
            node: None,
        }],
        hsm_type: "t".into(),
        is_fips: true,
        enforces_fips: None,
        is_dualstack: false,
        subnets: vec![SubnetRecord {
            zone: "z".into(),
            id: "s".into(),
        }],
        retention_days: 90,
        source_backup: Some("b".into()),
        tags: vec![tag()],
        last_backup: Some(LastBackupRecord {
            id: "l".into(),
            time: Millis(6),
            sequence: 7,
        }),
        restoring: Some(content()),
    };
    check(
        &cluster,
        "01916c3131313132323232333333336975732d656173742d3161630450050505050505050505050505050505050187410141024103410441054106410781866168617a617361696161016174f5f48182617a6173185a61628182616b617683616c06078350010101010101010101010101010101010282034104",
    );
    let backup = HsmBackupRecord {
        account: "111122223333".parse().unwrap(),
        region: "us-east-1".parse().unwrap(),
        id: "b".into(),
        cluster: "c".into(),
        created: Millis(4),
        content: content(),
        identity: identity(),
        hsm_type: "t".into(),
        is_fips: true,
        enforces_fips: None,
        retention_days: Some(90),
        never_expires: false,
        purge_at: Some(Millis(5)),
        source: Some(BackupSourceRecord {
            region: "eu-west-1".parse().unwrap(),
            backup: "b".into(),
            copied: Millis(6),
        }),
        tags: vec![tag()],
        policy: Some("p".into()),
        written_policy: None,
        restored_at: None,
    };
    check(
        &backup,
        "018f6c3131313132323232333333336975732d656173742d31616261630483500101010101010101010101010101010102820341048741014102410341044105410641076174f5185af405836965752d776573742d316162068182616b61766170",
    );
    let backup = HsmBackupRecord {
        written_policy: Some("w".into()),
        restored_at: Some(Millis(7)),
        ..backup
    };
    check(
        &backup,
        "01916c3131313132323232333333336975732d656173742d31616261630483500101010101010101010101010101010102820341048741014102410341044105410641076174f5185af405836965752d776573742d316162068182616b61766170617707",
    );
    let record = HsmRecord {
        number: 7,
        value: vec![8],
    };
    check(&record, "0182074108");
    let part = HsmBackupPartRecord {
        records: vec![record],
    };
    check(&part, "01818182074108");
    let head = HsmHeadRecord {
        sequence: 1,
        head: vec![2],
        journal: None,
    };
    check(&head, "0182014102");
}

#[test]
fn the_bytes_that_nodes_add_do_not_change() {
    let hsm = HostedHsmRecord {
        id: "h".into(),
        zone: "z".into(),
        subnet: "s".into(),
        interface: "i".into(),
        address: "a".into(),
        stage: HsmStage::New,
        node: Some("n".into()),
    };
    let bytes = minicbor::to_vec(&hsm).unwrap();
    assert_eq!(hex::encode(&bytes), "876168617a61736169616101616e");
    let origin = HsmOriginRecord {
        hsm: "h".into(),
        digest: [0; 32],
    };
    let head = HsmHeadRecord {
        sequence: 1,
        head: vec![2],
        journal: Some(HsmJournalRecord {
            changed: vec![vec![3, 4], Vec::new()],
            origins: vec![origin],
        }),
    };
    let digest = "00".repeat(32);
    check(
        &head,
        &format!("0183014102828282030480818261685820{digest}"),
    );
}

#[test]
fn a_label_keeps_its_bytes() {
    let label = "a".to_owned();
    assert_eq!(HsmLabelRecord { label }.to_bytes(), [1, 0x81, 0x61, b'a']);
}

#[test]
fn the_bytes_of_the_records_of_use_do_not_change() {
    let usage = HsmKeyUsageRecord {
        storage_id: [1; 16],
        handle: 2,
        time: Millis(3),
        user: "u".into(),
        kind: "k".into(),
    };
    check(&usage, "0185500101010101010101010101010101010102036175616b");
    let coverage = HsmCoverageRecord {
        storage_id: [1; 16],
        since: Millis(2),
        hsms: vec![HsmProgressRecord {
            hsm: "h".into(),
            run: Some(3),
            complete_until: Millis(4),
            behind_since: None,
        }],
        gaps: vec![HsmGapRecord {
            hsm: "h".into(),
            from: Millis(5),
            until: Millis(6),
            cause: "c".into(),
        }],
    };
    check(
        &coverage,
        "01845001010101010101010101010101010101028183616803048184616805066163",
    );
}
