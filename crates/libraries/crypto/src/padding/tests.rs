use super::{NotPadded, pad, unpad};

#[test]
fn what_was_padded_is_unpadded() {
    for length in 0..40 {
        let data = vec![7; length];
        let padded = pad(&data);
        assert!(padded.expose().len() > length && padded.expose().len().is_multiple_of(16));
        assert!(unpad(padded).unwrap().expose() == &data);
    }
}

#[test]
fn other_ends_are_no_padding() {
    for end in [&[][..], &[0], &[17; 32], &[1, 3, 3], &[2], &[16; 15]] {
        let refused = unpad(end.to_vec().into()).err();
        assert_eq!(refused, Some(NotPadded), "{end:?}");
    }
}
