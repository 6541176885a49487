//! The stored form of a sealed object, and lists of PCRs.

use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::RngSeed;
use strongroom_base::hex;

use crate::{Error, Pcrs, Sealed};

/// An object that tpm2-tools sealed without PCRs or a PIN.
const PLAIN: &str = concat!(
    "01",
    "000b1800c264c8980e428652106f0feb90b5e7cf70f1228f9d2b68a70eb6d2eb552f",
    "00",
    "000000",
    "004e0008000b0000049200208fcd2169ab92694e0c633f1ab772842b8241bbc20288981fc7ac1eddc1fddb0e",
    "0010002023c44116f4c500f216a55f903dedf48a78ff0089288925b2a624e191f8d419ec",
    "009e0020d11d22c021f09c9d9f04559c517e40ace78160170edfdac25507883e9dd177f3001058bf01d8adda",
    "9e5aa80492fab1e77c5f384605ecbfa463cd8c66b63cb77689995ddf75e1fe074d0e4d64f286bae5c46a9f8f",
    "bd0f225f39df7b0f2d419a709feb9057da2a4a4ccaf13869ff8050bb8775b1014de176186c3c27ccc7cf7959",
    "471c2e4a4ac15a7d9a594c6547fc7c77de674091815e8ac7098e30ee",
);
/// An object that tpm2-tools sealed to PCRs 0 and 7 and a PIN.
const BOUND: &str = concat!(
    "01",
    "000b1800c264c8980e428652106f0feb90b5e7cf70f1228f9d2b68a70eb6d2eb552f",
    "01",
    "810000",
    "229ccc77089460fe9c79dd62a46d27e991c5f1997ff2af561d41b5829dd7f03d",
    "004e0008000b000000920020b43569dea2fa76842800941d8733d12d7ff2136ca8384c5059cd28df2eb4e628",
    "0010002087d3e0e4ad237a5f4bbf562485be82ccb8c6919abd8cf815e21f45f89be28533",
    "009e0020d256ea5f3dac9bbcfc9c3f0366e7194999a5728c53445956e48d234654203d1100103f708a6a1cd4",
    "3f84d9de972c95ec23e585d9cc87c598f13b8c017aced56e1b214fa73f0b496f4808fc01daf9450e8c4d4550",
    "eb12b90bab02399b5e49bf55f6c13ad7c5f0e2b345828d0b67fa45c179820bc356381c9699a1576091d073af",
    "1893077dbdb83498ed0683ce2d5837fc08d83f971fa7bb57d4e0c748",
);

pub(super) fn seeded(cases: u32) -> ProptestConfig {
    ProptestConfig {
        cases,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    }
}

#[test]
fn version_1_has_fixed_bytes() {
    for (stored, description) in [
        (PLAIN, "storage key 000b1800c264c898, no PCRs, no PIN"),
        (BOUND, "storage key 000b1800c264c898, PCRs 0,7, PIN"),
    ] {
        let bytes = hex::decode(stored).unwrap();
        let sealed = Sealed::parse(&bytes).unwrap();
        assert_eq!(sealed.to_string(), description);
        assert_eq!(sealed.to_bytes(), bytes);
        for length in 0..bytes.len() {
            assert_fails!(Sealed::parse(&bytes[..length]), Error::Damaged);
        }
        assert_fails!(Sealed::parse(&[&bytes[..], &[0]].concat()), Error::Damaged);
    }
    assert_fails!(Sealed::parse(&[2]), Error::NewerFormat(2));
}

#[test]
fn the_largest_object_is_under_one_kibibyte() {
    let mut sealed = Sealed::parse(&hex::decode(BOUND).unwrap()).unwrap();
    sealed.private.resize(768, 0);
    assert_eq!(
        Sealed::parse(&sealed.to_bytes()).unwrap().to_bytes().len(),
        921
    );
    sealed.private.push(0);
    assert_fails!(Sealed::parse(&sealed.to_bytes()), Error::Damaged);
}

#[test]
fn pcr_lists_are_normalized_or_refused() {
    for (text, normalized) in [("7", "7"), (" 23, 0,7,7 ", "0,7,23"), ("none", "none")] {
        assert_eq!(text.parse::<Pcrs>().unwrap().to_string(), normalized);
    }
    for text in [
        "", "24", "256", "-1", "7,", "0+7", "0 7", "0-7", "sha256:7", "none,7",
    ] {
        assert_fails!(text.parse::<Pcrs>(), Error::InvalidPcrs);
    }
}

proptest! {
    #![proptest_config(seeded(2048))]

    #[test]
    fn whatever_parses_encodes_to_the_same_bytes(
        stored in prop_oneof![Just(PLAIN), Just(BOUND)],
        position in any::<Index>(),
        removed in 0..4_usize,
        inserted in vec(any::<u8>(), 0..4),
    ) {
        let mut bytes = hex::decode(stored).unwrap();
        let start = position.index(bytes.len() - removed);
        bytes.splice(start..start + removed, inserted);
        if let Ok(sealed) = Sealed::parse(&bytes) {
            prop_assert_eq!(sealed.to_bytes(), bytes);
        }
    }

    #[test]
    fn pcr_lists_survive_a_round_trip(bitmap in any::<[u8; 3]>(), text in "[0-9, +é-]{0,8}") {
        for pcrs in text.parse().into_iter().chain([Pcrs::from_bitmap(bitmap)]) {
            prop_assert_eq!(pcrs.to_string().parse::<Pcrs>().unwrap(), pcrs);
        }
    }
}
