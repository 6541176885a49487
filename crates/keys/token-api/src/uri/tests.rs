use proptest::prelude::*;

use super::{Attribute, URI_BYTES_MAX, Uri, UriError};

#[test]
fn key_uris_are_printed_in_canonical_form() {
    for (text, canonical) in [
        ("pkcs11:object=seal", "pkcs11:object=seal"),
        (
            " PKCS11:type=private;id=a%0f;token=My Token%3b;\n",
            "pkcs11:token=My%20Token%3B;id=%61%0F;type=private",
        ),
        (
            "pkcs11:object=é%1b;serial=;library-version=3",
            "pkcs11:library-version=3.0;serial=;object=%C3%A9%1B",
        ),
    ] {
        assert_eq!(Uri::of_key(text).unwrap().to_string(), canonical);
    }
}

#[test]
fn bad_uris_are_refused_without_being_quoted() {
    let long = format!("pkcs11:object={}", "a".repeat(URI_BYTES_MAX));
    for (text, error) in [
        ("hunter2", UriError::Scheme),
        ("pkcs12:object=hunter2", UriError::Scheme),
        ("pkcs11:object=a?pin-value=hunter2", UriError::Pin),
        ("pkcs11:object=a;pin-value=hunter2", UriError::Pin),
        ("pkcs11:object=a&PIN-VALUE=hunter2", UriError::Pin),
        ("pkcs11:object=a?pin-source=file:/pin", UriError::Pin),
        ("pkcs11:object=a?module-path=/a.so", UriError::Query),
        ("pkcs11:object=a;slot-id=1", UriError::SlotId),
        ("pkcs11:object=a;pin=hunter2", UriError::Unknown),
        ("pkcs11:object=a;hunter2", UriError::Unknown),
        ("pkcs11:object=a;object=b", UriError::Duplicate("object")),
        ("pkcs11:object=", UriError::Value("object")),
        ("pkcs11:object=a\u{1b}b", UriError::Value("object")),
        ("pkcs11:id=%1", UriError::Value("id")),
        ("pkcs11:id=%+1", UriError::Value("id")),
        ("pkcs11:object=a;type=public", UriError::Type),
        ("pkcs11:token=a", UriError::NoKey),
        (&long, UriError::TooLong),
    ] {
        assert_eq!(Uri::of_key(text), Err(error), "{text}");
        assert!(!error.to_string().contains("hunter2"));
    }
    assert_eq!(Uri::of_token("pkcs11:id=%01"), Err(UriError::NotAToken));
}

#[test]
fn a_uri_selects_the_tokens_that_have_all_its_attributes() {
    let token = Uri::from_iter([(Attribute::Token, "a b"), (Attribute::Serial, "7")]);
    for (text, is_selected) in [
        ("pkcs11:", true),
        ("pkcs11:token=a%20b;serial=7;object=seal", true),
        ("pkcs11:token=a%20b;serial=8", false),
        ("pkcs11:token=a", false),
        ("pkcs11:token=", false),
    ] {
        let uri: Uri = text.parse().unwrap();
        assert_eq!(uri.selects(&token), is_selected, "{text}");
    }
}

proptest! {
    #[test]
    fn printing_and_parsing_agree(
        text in "pkcs11:((id|object|token|library-version|.{0,3})=(%[0-9a-f]{2}|[0-9.]|.){0,4};?){0,3}"
    ) {
        if let Ok(uri) = text.parse::<Uri>() {
            prop_assert!(uri.to_string().bytes().all(|byte| byte.is_ascii_graphic()));
            prop_assert_eq!(uri.to_string().parse(), Ok(uri));
        }
    }
}
