use strongroom_base::hex;

use super::*;

const MATERIAL: MaterialId = [7; 32];
/// SHA-256 of `abc` (FIPS 180-4).
const DIGEST: &str = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

fn outer() -> Ciphertext {
    Ciphertext {
        data: vec![0xdd; 3],
        metadata: vec![0xee; 2],
        iv: vec![0xaa; 12],
        tag: vec![0xbb; 16],
    }
}

fn proxy_blob() -> Vec<u8> {
    let header = ProxyCiphertext::header(Maker::DataKey, &MATERIAL, b"abc");
    ProxyCiphertext::write(header, &outer())
}

#[test]
fn a_cluster_ciphertext_has_fixed_bytes() {
    let header = ClusterCiphertext::header(Maker::Encrypt, &MATERIAL, &[0xaa; 16]);
    let expected = format!("0102020078{}02{}", "07".repeat(32), "aa".repeat(16));
    assert_eq!(hex::encode(&header), expected);
    let blob = [header.as_slice(), &[0xdd; 17]].concat();
    let read = ClusterCiphertext::read(&blob).unwrap();
    assert_eq!(read.header, header);
    assert_eq!(read.iv, [0xaa; 16]);
    assert_eq!(read.data, [0xdd; 17]);
    assert!(ProxyCiphertext::read(&blob).is_none());
    assert!((0..blob.len()).all(|length| ClusterCiphertext::read(&blob[..length]).is_none()));
}

#[test]
fn a_proxy_ciphertext_has_fixed_bytes() {
    let blob = proxy_blob();
    let header = format!("0102030078{}03{DIGEST}", "07".repeat(32));
    let (iv, tag) = ("aa".repeat(12), "bb".repeat(16));
    assert_eq!(
        hex::encode(&blob),
        format!("{header}0c{iv}02eeeedddddd{tag}")
    );
    let read = ProxyCiphertext::read(&blob).unwrap();
    assert_eq!(read.outer, outer());
    assert_eq!(hex::encode(read.digest), DIGEST);
    let aad = hashed_aad(read.header, b"abc");
    assert_eq!(hex::encode(&aad), header + DIGEST);
    assert!(ClusterCiphertext::read(&blob).is_none());
}

#[test]
fn a_token_ciphertext_has_fixed_bytes() {
    let output = protocol::Ciphertext {
        iv: vec![0xaa; 12],
        data: vec![0xdd; 17],
    };
    let blob = TokenCiphertext::write(TokenCiphertext::header(Maker::Encrypt, &MATERIAL), &output);
    let header = format!("0102020078{}04", "07".repeat(32));
    let (iv, data) = ("aa".repeat(12), "dd".repeat(17));
    assert_eq!(hex::encode(&blob), format!("{header}0c{iv}{data}"));
    let read = TokenCiphertext::read(&blob).unwrap();
    assert_eq!(hex::encode(read.header), header);
    assert_eq!((read.iv, read.data), (&*output.iv, &*output.data));
    assert!(ClusterCiphertext::read(&blob).is_none());
    assert!((0..blob.len()).all(|length| TokenCiphertext::read(&blob[..length]).is_none()));
}

#[test]
fn every_parsed_ciphertext_encodes_to_the_same_bytes() {
    let blob = proxy_blob();
    let truncated = (0..blob.len()).map(|length| blob[..length].to_vec());
    let changed = (0..blob.len()).flat_map(|index| (0..=u8::MAX).map(move |byte| (index, byte)));
    let changed = changed.map(|(index, byte)| {
        let mut changed = blob.clone();
        changed[index] = byte;
        changed
    });
    for input in truncated.chain(changed) {
        if let Some(read) = ProxyCiphertext::read(&input) {
            assert_eq!(
                ProxyCiphertext::write(read.header.to_vec(), &read.outer),
                input
            );
        }
    }
}
