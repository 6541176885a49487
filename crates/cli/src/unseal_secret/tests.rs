use std::path::Path;

use proptest::prelude::*;
use strongroom_base::Secret;
use strongroom_key_process::share::UnsealShare;

use super::{Kind, NOT_A_SHARE, is_fragile, read};

/// The text of a share, and what the key process wants of it.
fn share(number: u8) -> (String, Vec<u8>) {
    let share = UnsealShare {
        domain: [0xab; 4],
        number,
        value: Secret::new([number; 32]),
    };
    (
        share.to_text().expose().clone(),
        share.to_bytes().expose().clone(),
    )
}

#[test]
fn shares_are_read_however_they_were_saved() {
    let ((one, first), (other, second)) = (share(1), share(2));
    let wanted = [first, second];
    for text in [
        format!("{one}\n{other}"),
        format!("{one}, {other}"),
        format!("Ticket 550e8400-e29b-41d4-a716-446655440000\n{one}\n{other}"),
        format!("Share 1: “{one}”\rShare 2: `{}`", other.replace('-', "–")),
        format!("> {}=\r\n> {}\r\n{other}", &one[..70], &one[70..]),
        format!("Share 1: {}\n{}", &one[9..], &other[9..]),
        format!("{one}\r\n\r\n {other} \r\n"),
        format!(
            "{}\n{}\n\n",
            one.replacen('s', "S", 1),
            other.to_uppercase()
        ),
    ] {
        let parts = Kind::Shares.parts(&text, None).unwrap();
        let parts: Vec<_> = parts.iter().map(|part| part.expose().clone()).collect();
        assert_eq!(parts, wanted, "{text}");
    }
}

#[test]
fn a_passphrase_that_0_1_0_read_with_a_byte_order_mark_still_opens() {
    let parts = Kind::Passphrase.parts("a b", None).unwrap();
    let parts: Vec<_> = parts.iter().map(|part| part.expose().clone()).collect();
    assert_eq!(parts, [b"a b".to_vec(), "\u{feff}a b".as_bytes().to_vec()]);
}

#[test]
fn what_is_no_share_is_told_by_file_and_line() {
    let (one, _) = share(1);
    let file = Path::new("shares.txt");
    let check = |text: &str, told: &str| {
        let refused = Kind::Shares.parts(text, Some(file)).err().unwrap();
        let wanted = format!("shares.txt, {told}: {NOT_A_SHARE}");
        assert_eq!(refused.to_string(), wanted);
    };
    check(&format!("{one}\r\n\r\n{}", &one[..40]), "line 3");
    check("The shares:\n", "line 1");
    check(" \n", "line 1");
    check(&format!("{}\n{one}", &one[..80]), "line 1");
    check(&format!("{one}\n{}", &one[12..]), "line 2");
    for typo in 9..one.len() {
        let (head, tail) = (&one[9..typo], &one[typo + 1..]);
        check(&format!("{one}\n{head}x{tail}"), "line 2");
    }
    check(&format!("{one}\n{}", one.replacen("01", "02", 1)), "line 2");
}

#[test]
fn a_secret_ends_before_the_last_line_breaks() {
    let path = Path::new("secret.txt");
    for saved in ["a b\n", "a b", "a b\r\n\r\n", "\u{feff}a b\n"] {
        let text = read(saved.as_bytes(), path).ok().unwrap();
        assert_eq!(text.expose(), "a b", "{saved:?}");
    }
    let long = "a".repeat(4097);
    for (saved, told) in [
        ("\n", "the file is empty"),
        (&*long, "the file is too large"),
        ("a\0b\0", "the file is not UTF-8 text; save it as UTF-8"),
    ] {
        let refused = read(saved.as_bytes(), path).err().unwrap();
        assert_eq!(refused.to_string(), format!("secret.txt: {told}"));
    }
}

#[test]
fn passphrases_that_would_be_lost_are_known() {
    for (passphrase, wanted) in [
        ("correct horse battery", false),
        ("pässwörter für alle", false),
        (" correct horse battery", true),
        ("correct horse battery\u{a0}", true),
        ("correct horse\nbattery", true),
        ("correct horse\u{a0}battery", true),
        ("\u{feff}correct horse battery", true),
    ] {
        assert_eq!(is_fragile(passphrase), wanted, "{passphrase:?}");
    }
}

#[test]
fn a_share_may_be_wrapped_anywhere() {
    let (text, bytes) = share(1);
    for column in 0..text.len() {
        let (head, tail) = text.split_at(column);
        let parts = Kind::Shares
            .parts(&format!("{head}\r\n  {tail}"), None)
            .unwrap();
        assert_eq!((parts.len(), parts[0].expose()), (1, &bytes));
    }
}

#[test]
fn a_passphrase_is_tried_as_given_and_then_without_stray_white_space() {
    for text in [" ab cd\t", "\nab \r\ncd", "ab c\nd", "ab\u{a0}cd"] {
        let parts = Kind::Passphrase.parts(text, None).unwrap();
        assert_eq!(parts[0].expose(), text.as_bytes());
        assert!(parts.iter().any(|part| part.expose() == b"ab cd"), "{text}");
    }
}

proptest! {
    #[test]
    fn random_text_is_no_share(text in r"srshare1-([0-9a-f \n-]|\PC){0,99}") {
        prop_assert!(super::shares::parse(&text).is_err());
    }
}
