//! Tests of the text, the file and the signatures.

use std::time::Duration;

use proptest::prelude::*;
use strongroom_base::UnixMillis;
use strongroom_crypto::rsa::PrivateKey;

use super::*;

const EXPIRES: UnixMillis = UnixMillis(1_795_305_600_000);
const TEXT: &str = "Strongroom request for approval, version 1\n\
    Key label: records\n\
    Expires: 2026-11-22T00:00:00Z\n\
    Nonce: 07070707070707070707070707070707\n";

fn request(label: &str) -> Request {
    Request::compose(&[("Key label", label.to_owned())], EXPIRES, [7; 16]).unwrap()
}

#[test]
fn the_text_has_a_fixed_form() {
    assert_eq!(request("records").text(), TEXT);
    assert_eq!(Request::parse(TEXT), Ok(request("records")));
}

#[test]
fn values_cannot_forge_or_hide_a_line() {
    for (value, shown) in [
        ("a\nOperation: none", r"a\nOperation: none"),
        (r"a\nb", r"a\\nb"),
        ("a\r\x1b[2K", r"a\u{d}\u{1b}[2K"),
        ("a\u{202e}b\u{2028}", r"a\u{202e}b\u{2028}"),
        ("p\u{430}y", r"p\u{430}y"),
        (" a  b ", r"\u{20}a \u{20}b\u{20}"),
        ("", r"\(empty)"),
    ] {
        let request = request(value);
        assert_eq!(request.fields().collect::<Vec<_>>(), [("Key label", shown)]);
    }
}

#[test]
fn malformed_texts_are_refused_with_their_line() {
    for (from, to, error) in [
        ("version 1", "version 2", Error::NotARequest),
        ("records", "rec\x1bords", Error::Malformed(2)),
        ("records", "rec\u{202e}ords", Error::Malformed(2)),
        ("records", "rec  ords", Error::Malformed(2)),
        ("Key label", "Expires", Error::Malformed(2)),
        ("2026-11-22", "tomorrow", Error::Malformed(3)),
        ("Nonce: 07", "Nonce: ", Error::Malformed(4)),
        ("Nonce", "Number", Error::Malformed(4)),
        ("records", &"r".repeat(TEXT_BYTES_MAX), Error::TooLong),
    ] {
        assert_eq!(
            Request::parse(&TEXT.replace(from, to)),
            Err(error),
            "{from}"
        );
    }
    let with_note = format!("{TEXT}\nOperation: none\n");
    assert_eq!(RequestFile::parse(&with_note), Err(Error::Malformed(6)));
}

#[test]
fn white_space_around_the_lines_of_a_file_is_ignored() {
    let mailed = format!("\n \n{}", TEXT.replace('\n', " \t\r\n"));
    assert_eq!(RequestFile::parse(&mailed), Ok(request("records").into()));
    let wrapped = mailed.replace("Key label", "Key\nlabel");
    assert_eq!(RequestFile::parse(&wrapped), Err(Error::Malformed(4)));
}

#[test]
fn a_request_lasts_one_day() {
    let before = |hours: i64| UnixMillis(EXPIRES.0 - hours * 3_600_000);
    for (now, expected) in [
        (before(25), Err(Error::Postdated)),
        (before(24), Ok(())),
        (before(1), Ok(())),
        (EXPIRES, Err(Error::Expired)),
        (EXPIRES.plus(Duration::from_hours(1)), Err(Error::Expired)),
    ] {
        assert_eq!(request("records").check_time(now), expected, "{now:?}");
    }
}

#[test]
fn a_signature_survives_the_file_and_fits_only_its_request() {
    let private = PrivateKey::generate(KEY_BITS).unwrap();
    let public = PublicKey::from_spki(&private.public_spki()).unwrap();
    let mut file = RequestFile::from(request("records"));
    for _ in 0..2 {
        let signature = Signature::new(&private, &file.request).unwrap();
        file.add(signature).unwrap();
    }
    let mailed = RequestFile::parse(&file.to_string().replace('\n', "\r\n")).unwrap();
    assert_eq!(mailed, file);
    let [signature] = mailed.signatures.as_slice() else {
        panic!("a key has signed twice");
    };
    assert_eq!(signature.key, public.fingerprint());
    assert!(public.verify(&request("records"), signature).is_ok());
    assert!(public.verify(&request("record"), signature).is_err());

    // An approver of a token signs whichever digest its file has.
    let blind = Signature {
        key: signature.key,
        value: sign_digest(&private, &file.request.digest()).unwrap(),
    };
    assert!(public.verify(&file.request, &blind).is_err());
}

proptest! {
    #[test]
    fn a_request_describes_only_its_own_value(first in r"[ a\\n\n]{0,4}", second in r"[ a\\n\n]{0,4}") {
        let is_same = first == second;
        prop_assert_eq!(request(&first).describes(&[("Key label", second)]), is_same);
    }

    #[test]
    fn an_accepted_text_is_printable(inserted in any::<String>(), offset in 0..TEXT.len()) {
        let mut text = TEXT.to_owned();
        text.insert_str(offset, &inserted);
        if let Ok(file) = RequestFile::parse(&text) {
            let is_printable = |byte| matches!(byte, b'\n' | b' '..=b'~');
            prop_assert!(file.request.text().bytes().all(is_printable));
        }
    }
}
