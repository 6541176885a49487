use super::*;

/// Made by `openssl genrsa` and written by `ssh-keygen -i -m PKCS8`.
const SSH: &str = include_str!("../tests/rsa_2048.pub");
const PEM: &str = include_str!("../tests/rsa_2048.pem");
const SHORT: &str = include_str!("../tests/rsa_1024.pem");

#[test]
fn both_forms_are_one_key() {
    let key = read(SSH.trim()).unwrap();
    assert_eq!(read(PEM), Some(key.clone()));
    assert_eq!(
        read(&format!("{} eve@example.com", SSH.trim())),
        Some(key.clone())
    );
    assert_eq!(in_ssh(&key).unwrap(), SSH.trim());
    assert_eq!(in_pem(&key), PEM);
    // What `ssh-keygen -l -E md5` says.
    let fingerprint = "a1:56:8b:80:a9:33:14:4b:41:b4:8a:70:6f:99:70:4c";
    assert_eq!(fingerprint_of(&key).unwrap(), fingerprint);
}

#[test]
fn what_is_no_long_enough_rsa_key_is_not_read() {
    let cut = SSH.trim().get(..100).unwrap();
    let tail = SSH.trim().replace("1PoL", "1PoLAAAA");
    let ed25519 = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIE5ld0tleU5ld0tleU5ld0tleU5ld0tleU5ld0tl";
    let no_key = "-----BEGIN PUBLIC KEY-----\nAAAA\n-----END PUBLIC KEY-----\n";
    for body in [
        "",
        "ssh-rsa",
        "ssh-rsa !",
        cut,
        &tail,
        ed25519,
        SHORT,
        no_key,
    ] {
        assert_eq!(read(body), None, "{body}");
    }
    assert_eq!(length_in_bits(&[0, 0x80]), Some(8));
    assert_eq!(length_in_bits(&[0x7f, 0]), Some(15));
    for number in [&[][..], &[0], &[0, 1], &[0x80]] {
        assert_eq!(length_in_bits(number), None);
    }
}
