use super::{check_point, from_number, number_of, sign_fixed, spki_of_point, verify_fixed};
use crate::Unauthentic;
use crate::der::subject_public_key;
use crate::signature::{self, Curve, EcKeyPair, Hash, Input, Scheme};

#[test]
fn keys_can_be_taken_apart_and_put_together() {
    for curve in Curve::ALL {
        let pair = EcKeyPair::generate(curve);
        let number = number_of(pair.to_pkcs8().expose()).unwrap();
        assert_eq!(number.expose().len(), curve.bytes());
        let again = from_number(curve, number.expose()).unwrap();
        assert!(again.to_pkcs8().matches(pair.to_pkcs8().expose()));

        let spki = pair.public_spki();
        let point = subject_public_key(&spki).unwrap();
        assert_eq!(point.len(), 1 + 2 * curve.bytes());
        assert_eq!(spki_of_point(curve, point), spki);
        assert_eq!(Curve::of_parameters(curve.parameters()), Some(curve));
        assert!(check_point(curve, point).is_ok());
        assert!(check_point(curve, &point[1..]).is_err());
    }
}

#[test]
fn numbers_that_are_no_private_key_are_refused() {
    for number in [vec![0; 32], vec![0xff; 32], vec![1; 33], vec![]] {
        assert!(from_number(Curve::P256, &number).is_err(), "{number:?}");
    }
    let zeros_before = [vec![0; 3], vec![1; 32]].concat();
    assert!(from_number(Curve::P256, &zeros_before).is_ok());
    assert!(from_number(Curve::P256, &[1]).is_ok());
}

#[test]
fn signatures_of_fixed_length_are_ecdsa_of_any_digest() {
    for curve in Curve::ALL {
        let pair = EcKeyPair::generate(curve);
        let spki = pair.public_spki();
        let point = subject_public_key(&spki).unwrap();
        for digest in [vec![1; 20], vec![2; 32], vec![3; 64]] {
            let signature = sign_fixed(&pair, &digest).unwrap();
            assert_eq!(signature.len(), 2 * curve.bytes());
            assert_eq!(verify_fixed(curve, point, &digest, &signature), Ok(()));
            let other = verify_fixed(curve, point, &[9; 20], &signature);
            assert_eq!(other, Err(Unauthentic));
            let cut = verify_fixed(curve, point, &digest, &signature[1..]);
            assert_eq!(cut, Err(Unauthentic));
        }
        let der = pair.sign_any_digest(&[2; 32]).unwrap();
        let scheme = Scheme::Ecdsa(curve, Hash::Sha256);
        let verified = signature::verify(scheme, &spki, Input::Digest(&[2; 32]), &der);
        assert_eq!(verified, Ok(()));
    }
}
