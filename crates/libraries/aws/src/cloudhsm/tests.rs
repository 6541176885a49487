use super::*;
use crate::shape::{Kind, Shape};

fn check<S: Shape>(matching: &[&str], others: &[&str]) {
    let Kind::Text(_, Some(pattern), _) = &S::MODEL.kind else {
        panic!("{} has no pattern", S::MODEL.name);
    };
    for text in matching {
        assert!((pattern.matches)(text), "{text}");
    }
    for text in others {
        assert!(!(pattern.matches)(text), "{text}");
    }
}

#[test]
fn patterns_match_the_whole_string() {
    check::<ClusterId>(
        &["cluster-abcDEF23456", "cluster-abcdefghijklmnop"],
        &[
            "cluster-abcdefghij",
            "cluster-abcdefghij1",
            "hsm-abcdefghijk",
            "cluster-abcdefghijklmnopq",
        ],
    );
    check::<HsmType>(
        &["hsm1.medium", "hsm2m.medium", "phsm1.a"],
        &[
            "hsm.medium",
            "hsm2m",
            "hsm2m.",
            "xhsm1.medium",
            "hsm1.medium2",
        ],
    );
    check::<ExternalAz>(
        &["us-east-1a", "us-gov-west-1b", "ap-southeast-2c"],
        &[
            "us-east-1",
            "us-east-12a",
            "us-iso-east-1a",
            "US-east-1a",
            "us-east-1A",
        ],
    );
    check::<BackupArn>(
        &[
            "backup-abcdefghijk",
            "arn:aws:cloudhsm:us-east-1:111122223333:backup/backup-abcdefghijk",
        ],
        &[
            "arn:aws:cloudhsm:us-east-1:111122223333:cluster/cluster-abcdefghijk",
            "backup-",
            "arn:aws:cloudhsm:us-east-1:1:backup/backup-abcdefghijk",
        ],
    );
    check::<Cert>(
        &["-----BEGIN CERTIFICATE-----\nAB+/=\r\n", ""],
        &["a_b", "#"],
    );
    check::<IpAddress>(
        &["10.0.0.1"],
        &["10.0.0", "10.0.0.1.2", "10.0.0.a", "10.0.0.1000"],
    );
    check::<SubnetId>(&["subnet-0123abcd"], &["subnet-0123abc", "subnet-0123abcg"]);
}
