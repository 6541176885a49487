//! Check values that OpenSSL 3.0 has computed.

use strongroom_base::hex;

use super::{WrongLength, cmac, legacy};

#[test]
fn both_methods_agree_with_openssl() {
    let counting = Vec::from_iter(0..32_u8);
    let combined = Vec::from_iter(counting.iter().map(|byte| byte ^ 0xa5));
    let short = hex::decode("2b7e151628aed2a6abf7158809cf4f3c").unwrap();
    for (key, expected_legacy, expected_cmac) in [
        (counting, "f29000", "377822c093"),
        (vec![0xa5; 32], "3e9661", "3df80c523d"),
        (combined, "d5f2a2", "62c061eba5"),
        (short, "7df76b", "7ad386c376"),
    ] {
        assert_eq!(hex::encode(&legacy(&key).unwrap()), expected_legacy);
        assert_eq!(hex::encode(&cmac(&key).unwrap()), expected_cmac);
    }
}

#[test]
fn only_aes_keys_have_a_check_value() {
    for length in [0, 15, 33, 64] {
        assert_eq!(cmac(&vec![1; length]), Err(WrongLength));
        assert_eq!(legacy(&vec![1; length]), Err(WrongLength));
    }
}
