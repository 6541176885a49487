use super::{HEADER_LENGTH, Header, Maker, material_id};

#[test]
fn a_header_is_read_as_it_was_written() {
    for (maker, number) in [(Maker::Encrypt, 2), (Maker::DataKey, 3)] {
        let header = Header {
            maker,
            material_id: &[7; 32],
            salt: &[8; 16],
            commitment: &[9; 32],
            nonce: &[10; 12],
        };
        let mut written = Vec::new();
        header.write(&mut written);
        let fixed = [
            &[1, 2, number, 0, 0x78][..],
            &[7; 32],
            &[1],
            &[8; 16],
            &[9; 32],
            &[10; 12],
        ];
        assert_eq!(written, fixed.concat());
        assert_eq!(written.len(), HEADER_LENGTH);
        assert_eq!(Header::read(&written), Some(header));
        assert_eq!(material_id(&written), Some(&[7; 32]));
        for length in 0..HEADER_LENGTH {
            assert_eq!(Header::read(&written[..length]), None);
            assert_eq!(material_id(&written[..length]).is_some(), length >= 37);
        }
        for byte in [0, 1, 2, 3, 4, 37] {
            let mut other = written.clone();
            other[byte] ^= 0x80;
            assert_eq!(Header::read(&other), None, "{byte}");
        }
    }
}
