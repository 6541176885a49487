use serde_json::json;

use super::{DEFAULT_VERSION_KEY, NotReEncrypted, left_behind};

#[test]
fn only_a_version_that_is_not_re_encrypted_by_design_may_stay_behind() {
    for (manager, label, keys, expected) in [
        ("CUSTOMER", "AWSCURRENT", ["new", "old"], Ok(vec![])),
        ("CUSTOMER", "OWN", ["old", "older"], Ok(vec!["1"])),
        (
            "CUSTOMER",
            "AWSCURRENT",
            ["old", DEFAULT_VERSION_KEY],
            Err(NotReEncrypted),
        ),
        (
            "CUSTOMER",
            "AWSPENDING",
            ["old", "older"],
            Err(NotReEncrypted),
        ),
        (
            "CUSTOMER",
            "AWSPREVIOUS",
            ["old", "older"],
            Err(NotReEncrypted),
        ),
        (
            "AWS",
            "AWSCURRENT",
            ["old", DEFAULT_VERSION_KEY],
            Ok(vec![]),
        ),
    ] {
        let versions = [json!({"VersionId": "1", "VersionStages": [label], "KmsKeyIds": keys})];
        let metadata = json!({"Arn": "new", "KeyManager": manager});
        assert_eq!(left_behind(&versions, &metadata), expected, "{label}");
    }
}
