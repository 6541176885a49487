use strongroom_core::storage::records::Millis;
use strongroom_core::storage::records::custodians::RemovedSlotRecord;
use strongroom_key_protocol::slot::SlotInfo;

use super::*;

#[test]
fn only_tested_shares_with_acknowledged_custodians_have_no_finding() {
    let custodian = |slot: &str, acknowledged| CustodianRecord {
        slot: slot.to_owned(),
        share: 1,
        recipient: "age1alice".to_owned(),
        verifier: Vec::new(),
        acknowledgments: 0,
        acknowledged,
    };
    let custodians = [custodian("held", Some(Millis(1))), custodian("sent", None)];
    let (alone, unconfirmed) = (Some(NO_SPLIT_KNOWLEDGE.id), Some(CUSTODY_UNCONFIRMED.id));
    for (name, kind, is_tested, expected) in [
        ("other", SealKind::Passphrase, true, alone),
        ("other", SealKind::KeyFile, true, alone),
        ("other", SealKind::Tpm, false, alone),
        ("other", SealKind::Pkcs11, false, alone),
        ("other", SealKind::Shares, true, alone),
        ("sent", SealKind::Shares, true, unconfirmed),
        ("held", SealKind::Shares, false, unconfirmed),
        ("held", SealKind::Shares, true, None),
    ] {
        let info = SlotInfo {
            name: name.to_owned(),
            kind,
            threshold: 2,
            shares: 2,
            hardware: Vec::new(),
            node: String::new(),
        };
        let slot = SlotStatus {
            info,
            is_tested,
            is_opened: false,
        };
        let findings = describe(&slot, &custodians).findings;
        let found = Vec::from_iter(findings.iter().map(|finding| finding.kind.id));
        assert_eq!(found, Vec::from_iter(expected), "{name} {kind:?}");

        // A removal is reported unless a slot without custodians still has that name.
        let record = CustodiansRecord {
            custodians: custodians.to_vec(),
            removed: vec![RemovedSlotRecord {
                slot: name.to_owned(),
                time: Millis(1),
            }],
        };
        assert_eq!(describe_removed(&record, &[]).len(), 1);
        assert_eq!(
            describe_removed(&record, &[slot]).is_empty(),
            name == "other"
        );
    }
}
