use strongroom_base::hex;
use strongroom_core::storage::records::Record;

use super::*;

fn check_golden<R: Record + PartialEq + std::fmt::Debug>(record: &R, golden: &str) {
    assert_eq!(hex::encode(&record.to_bytes()), golden);
    assert_eq!(R::from_bytes(&record.to_bytes()).as_ref(), Ok(record));
}

#[test]
fn bytes_do_not_change() {
    let passwords = PasswordPolicyRecord {
        length_min: 6,
        symbols: true,
        numbers: false,
        uppercase: true,
        lowercase: false,
        users_may_change: true,
        age_days_max: Some(90),
        reuse_prevention: Some(24),
        hard_expiry: Some(false),
    };
    check_golden(
        &AccountSettingsRecord {
            alias: Some("a".into()),
            passwords: Some(passwords),
            deletions: vec!["t".into()],
        },
        "018361618906f5f4f5f4f5185a1818f4816174",
    );
    check_golden(&AccountSettingsRecord::default(), "0183f6f680");
    let account = "123456789012".parse().unwrap();
    check_golden(
        &AccountAliasRecord { account },
        "01816c313233343536373839303132",
    );
}
