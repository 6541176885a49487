use super::{Cipher, Material};

#[test]
fn the_form_is_fixed_and_no_other_key_has_it() {
    let material = Material {
        cipher: Cipher::ChaCha20Poly1305,
        encryption_key: &[3; 32],
        mac_key: &[4; 32],
    };
    let bytes = [&b"strongroom transit key v1\x02"[..], &[3; 32], &[4; 32]].concat();
    assert_eq!(material.encode().expose(), &bytes);
    assert_eq!(Material::parse(&bytes).unwrap().mac_key, &[4; 32]);
    for length in 0..bytes.len() {
        assert!(Material::parse(&bytes[..length]).is_none());
    }
}
