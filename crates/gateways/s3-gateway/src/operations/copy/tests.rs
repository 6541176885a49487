use std::collections::BTreeMap;

use super::*;
use crate::keys::default_context;

#[test]
fn only_a_second_name_under_the_same_key_shares_the_content_key() {
    let name = |bucket, key| ObjectName { bucket, key };
    let source = name("here", "a");
    let sources = [
        Wrapped::Owned { sealed: Vec::new() },
        Wrapped::Kms {
            key: "old".into(),
            ciphertext: Vec::new(),
            context: BTreeMap::new(),
            is_bucket_key: false,
        },
        Wrapped::Customer { key_check: [0; 32] },
    ];
    let kms = |key_arn: Option<&str>| Encryption::Kms {
        key: default_context("alias/any", source, false),
        key_arn: key_arn.map(str::to_owned),
        is_bucket_key: false,
    };
    let (sibling, elsewhere) = (name("here", "b"), name("there", "a"));
    // The last column has one entry for each of the sources.
    for (copy, encryption, expected) in [
        (sibling, Encryption::Owned, [true, false, false]),
        (elsewhere, Encryption::Owned, [false; 3]),
        (source, Encryption::Owned, [false; 3]),
        (sibling, kms(Some("old")), [false, true, false]),
        (elsewhere, kms(Some("old")), [false, true, false]),
        (source, kms(Some("old")), [false; 3]),
        (sibling, kms(Some("new")), [false; 3]),
        (sibling, kms(None), [false; 3]),
        (sibling, Encryption::Customer, [false; 3]),
    ] {
        let shared = sources
            .each_ref()
            .map(|wrapped| may_share_content_key((source, wrapped), (copy, Some(&encryption))));
        assert_eq!(shared, expected, "{copy:?} {encryption:?}");
    }
}
