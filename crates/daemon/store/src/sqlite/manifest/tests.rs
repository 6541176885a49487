//! Tests of a manifest that nothing authenticates, and of the stored format.

use strongroom_base::Secret;
use strongroom_base::hex::decode_lower;

use super::{FILE, Manifest, write};
use crate::anchor::{Identity, KeyedRoot, Root};
use crate::sqlite::keys::{KeyHash, KeySet};
use crate::sqlite::open::Totals;

/// A manifest without rows has no encrypted piece, and so no authentication tag. Anybody could have
/// written it.
#[test]
fn a_manifest_without_rows_is_ignored() {
    let folder = tempfile::tempdir().unwrap();
    let key = Secret::new([1; 32]);
    let (totals, rooted) = (Totals::default(), KeyedRoot::at(&key, Root::default()));
    write(folder.path(), &totals, b"", &rooted, &KeySet::default()).unwrap();
    let found = Manifest::find(folder.path(), totals, b"").unwrap();
    assert!(found.take(&key).is_none());
}

/// A later release must be able to read this release's manifests. If it could not, it would
/// silently read all rows at its start.
#[test]
fn a_manifest_with_fixed_bytes_is_read() {
    const GOLDEN: &str = "5352726f7773000150cb05c558a75d3458313d769f0b9c5fe998cce162605f175e9a60d32a96f7af1ed6513d3942db44c5ade7ca604ff48c\
        a176388bb884464304040404040404040404040404040404040404040404040404040404040404042c533886e24eaf30a65aeaffa1fcad0b\
        700ac2a183b1fb689601aef04039a7aaa6d94425eb0404d38427326a5b14951e";
    let (key, identity) = (KeyHash::from_bytes([2; 16]), Identity::from_bytes([3; 16]));
    let mut totals = Totals {
        sequence: 5,
        ..Totals::default()
    };
    totals.keys.add(key);
    let folder = tempfile::tempdir().unwrap();
    let bytes = decode_lower::<144>(GOLDEN).unwrap();
    std::fs::write(folder.path().join(FILE), bytes).unwrap();
    let found = Manifest::find(folder.path(), totals, b"statement").unwrap();
    let (keys, rooted) = found.take(&Secret::new([1; 32])).unwrap();
    assert!(keys.rows().eq([(key, identity.unwrap())]));
    assert_eq!(rooted.root.to_bytes(), [4; 32]);
}
