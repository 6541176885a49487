use strongroom_base::hex;
use strongroom_core::storage::records::Record;

use super::*;

fn check_golden<R: Record + PartialEq + std::fmt::Debug>(record: &R, golden: &str) {
    assert_eq!(hex::encode(&record.to_bytes()), golden);
    assert_eq!(R::from_bytes(&record.to_bytes()).as_ref(), Ok(record));
}

#[test]
fn bytes_do_not_change() {
    let password = PasswordHashRecord {
        salt: [1; 16],
        memory_kib: 19_456,
        iterations: 2,
        lanes: 1,
        hash: [2; 32],
    };
    let hashed = "855001010101010101010101010101010101\
                  194c0002015820\
                  0202020202020202020202020202020202020202020202020202020202020202";
    check_golden(
        &LoginProfileRecord {
            user: "AIDA".into(),
            created: Millis(1),
            password: password.clone(),
            changed: Millis(2),
            reset_required: true,
            earlier: vec![password],
            signin_seconds_max: None,
            wrong_passwords: None,
            paused_until: None,
        },
        &format!("0186644149444101{hashed}02f581{hashed}"),
    );
    check_golden(
        &SigningCertificateRecord {
            owner: "AIDA".into(),
            id: "C".into(),
            body: "b".into(),
            inactive: false,
            uploaded: Millis(1),
        },
        "018564414944416143\
         6162f401",
    );
    check_golden(
        &SshPublicKeyRecord {
            user: "AIDA".into(),
            id: "APKA".into(),
            body: "b".into(),
            key: vec![1, 2],
            inactive: true,
            uploaded: Millis(1),
        },
        "018664414944416441504b41616242\
         0102f501",
    );
}
