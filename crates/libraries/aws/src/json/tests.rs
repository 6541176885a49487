use std::borrow::Cow;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use proptest::prelude::*;

use super::{DEPTH_MAX, Json, NotJson, VALUES_MAX, Writer, parse};

fn text(value: &str) -> Json<'_> {
    Json::String(value.into())
}

fn number(value: &str) -> Json<'_> {
    Json::Number(value.into())
}

#[test]
fn reads_every_kind_of_value_in_order() {
    let body =
        br#" {"z":null,"a":[true,1,-2,1.50,18446744073709551615],"s":"\u00e9\ud83d\ude00/"} "#;
    let list = vec![
        Json::Bool(true),
        number("1"),
        number("-2"),
        number("1.5"),
        number("18446744073709551615"),
    ];
    let expected = Json::Object(vec![
        ("z".into(), Json::Null),
        ("a".into(), Json::Array(list)),
        ("s".into(), text("é😀/")),
    ]);
    assert_eq!(parse(body), Ok(expected));
}

/// Two numbers are never read as one, and one number never as two by the digits that it is written with.
#[test]
fn numbers_keep_all_of_their_digits() {
    for (written, expected) in [
        ("98765432109876543210", "98765432109876543210"),
        ("98765432109876543211", "98765432109876543211"),
        ("-98765432109876543210", "-98765432109876543210"),
        ("0.1234567890123456789", "0.1234567890123456789"),
        ("1.00000000000000000001E+2", "1.00000000000000000001E+2"),
        ("1.7976931348623157e308", "1.7976931348623157e308"),
        ("100000000000000000000", "100000000000000000000"),
        ("1733000000.250", "1733000000.25"),
        ("1.73300000025E9", "1733000000.25"),
        ("0.0000000000000000000001", "1e-22"),
        ("-0", "-0"),
        ("0e5", "0.0"),
        ("0e99999999999999999999", "0e99999999999999999999"),
    ] {
        // Others stand before it, and what looks like numbers.
        let body = format!(r#"{{"1":[7,-8,"\\",2.5,"\"9"],"a1":{{"-":{written}}},"z":3.50}}"#);
        let Ok(Json::Object(members)) = parse(body.as_bytes()) else {
            panic!("{written} is not read")
        };
        let read = members[1].1.get("-");
        assert_eq!(read, Some(&number(expected)), "{written}");
        assert_eq!(members[2].1, number("3.5"), "{written}");
    }
}

#[test]
fn texts_are_borrowed_unless_they_had_escapes() {
    let body = br#"{"plain":"a","b\u0061":"\n"}"#;
    let Ok(Json::Object(members)) = parse(body) else {
        panic!("not read")
    };
    let [(plain, Json::String(a)), (escaped, Json::String(line))] = &members[..] else {
        panic!("not two texts")
    };
    for (text, expected, is_borrowed) in [
        (plain, "plain", true),
        (a, "a", true),
        (escaped, "ba", false),
        (line, "\n", false),
    ] {
        assert_eq!(text, expected);
        assert_eq!(matches!(text, Cow::Borrowed(_)), is_borrowed, "{text}");
    }
    let value = Json::Object(members);
    assert_eq!(value.clone().into_owned(), value);
}

#[test]
fn a_name_that_stands_twice_is_found_among_few_and_many() {
    for others in [0, 1, 6, 7, 8, 20] {
        let names = (0..others).map(|number| format!("n{number}"));
        let check = |first: &str, last: &str, is_read: bool| {
            let inner = names.clone();
            let all = [first.to_owned()]
                .into_iter()
                .chain(inner)
                .chain([last.to_owned()]);
            let members: Vec<String> = all.map(|name| format!(r#""{name}":1"#)).collect();
            let body = format!("{{{}}}", members.join(","));
            assert_eq!(parse(body.as_bytes()).is_ok(), is_read, "{body}");
        };
        check("a", "b", true);
        check("a", "a", false);
    }
}

#[test]
fn an_empty_body_is_the_empty_object() {
    assert_eq!(parse(b""), Ok(Json::Object(vec![])));
}

#[test]
fn refuses_what_is_not_one_plain_object() {
    let bodies: &[&[u8]] = &[
        b" ",
        b"null",
        b"[]",
        b"\"x\"",
        b"{",
        b"{}{}",
        b"{}x",
        b"{\"a\":1,}",
        b"{\"a\":01}",
        b"{\"a\":NaN}",
        b"{a:1}",
        b"{'a':1}",
        b"{\"a\":1} //",
        b"\xef\xbb\xbf{}",
        b"{\"a\":\"\xff\"}",
        b"{\"\xff\":1}",
        b"{\"a\":\"\\ud800\"}",
        b"{\"a\":\"\\udc00x\"}",
        b"{\"a\":\"\n\"}",
        b"{\"a\":1,\"a\":1}",
        b"{\"a\":1,\"\\u0061\":1}",
        b"{\"x\":[{\"b\":{\"a\":1,\"c\":2,\"a\":3}}]}",
        b"{\"a\":1e999}",
    ];
    for body in bodies {
        assert_eq!(
            parse(body),
            Err(NotJson::Malformed),
            "{}",
            body.escape_ascii()
        );
    }
}

#[test]
fn depth_and_number_of_values_are_bounded() {
    let nested = |depth: usize| {
        let arrays = depth - 1;
        format!("{{\"a\":{}{}}}", "[".repeat(arrays), "]".repeat(arrays))
    };
    assert!(parse(nested(DEPTH_MAX).as_bytes()).is_ok());
    for depth in [DEPTH_MAX + 1, 100_000] {
        assert_eq!(parse(nested(depth).as_bytes()), Err(NotJson::TooDeep));
    }

    let wide = |values: usize| format!("{{\"a\":[{}]}}", vec!["0"; values - 2].join(","));
    assert!(parse(wide(VALUES_MAX).as_bytes()).is_ok());
    let many = wide(VALUES_MAX + 1);
    assert_eq!(parse(many.as_bytes()), Err(NotJson::TooManyValues));
}

#[test]
fn writes_compact_json() {
    let mut out = Writer::new();
    out.object(|out| {
        out.name("a\"");
        out.array(|out| {
            out.literal(1);
            out.string("x\n");
            out.object(|_| ());
        });
        out.name("b");
        out.literal(false);
    });
    assert_eq!(out.into_bytes(), br#"{"a\"":[1,"x\n",{}],"b":false}"#);
}

#[test]
fn strings_are_written_as_serde_json_writes_them() {
    let all: Vec<String> = ('\0'..='\u{ff}')
        .map(|letter| format!("a{letter}é"))
        .collect();
    for text in all
        .iter()
        .map(String::as_str)
        .chain(["", "plain", "\u{2028}😀"])
    {
        let mut out = Writer::new();
        out.string(text);
        assert_eq!(
            out.into_bytes(),
            serde_json::to_vec(text).unwrap(),
            "{text:?}"
        );
    }
}

#[test]
fn bytes_are_written_in_padded_base64() {
    let bytes: Vec<u8> = (0..=255).collect();
    for length in [0, 1, 2, 3, 4, 64, 255, 256] {
        let mut out = Writer::new();
        out.array(|out| {
            out.base64(&bytes[..length]);
            out.base64(b"ab");
        });
        let expected = format!(r#"["{}","YWI="]"#, STANDARD.encode(&bytes[..length]));
        assert_eq!(out.into_bytes(), expected.into_bytes());
    }
}

fn as_serde(json: &Json<'_>) -> serde_json::Value {
    match json {
        Json::Null => serde_json::Value::Null,
        Json::Bool(value) => (*value).into(),
        Json::Number(literal) => serde_json::from_str(literal).unwrap(),
        Json::String(text) => text.as_ref().into(),
        Json::Array(items) => items.iter().map(as_serde).collect(),
        Json::Object(members) => members
            .iter()
            .map(|(name, value)| (name.to_string(), as_serde(value)))
            .collect(),
    }
}

fn any_json() -> impl Strategy<Value = serde_json::Value> {
    let leaf = prop_oneof![
        Just(serde_json::Value::Null),
        any::<bool>().prop_map(Into::into),
        any::<i64>().prop_map(Into::into),
        any::<i32>().prop_map(|eighths| (f64::from(eighths) / 8.0).into()),
        any::<String>().prop_map(Into::into),
    ];
    leaf.prop_recursive(6, 64, 6, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..6).prop_map(Into::into),
            prop::collection::btree_map(any::<String>(), inner, 0..6)
                .prop_map(|members| members.into_iter().collect()),
        ]
    })
}

proptest! {
    #[test]
    fn agrees_with_serde_json(value in any_json()) {
        let value = serde_json::json!({ "value": value });
        let body = value.to_string();
        let read = parse(body.as_bytes()).unwrap();
        prop_assert_eq!(as_serde(&read), value);
    }

    #[test]
    fn accepts_nothing_that_serde_json_refuses(body in any::<Vec<u8>>()) {
        let agrees = parse(&body).is_err()
            || body.is_empty()
            || serde_json::from_slice::<serde_json::Value>(&body).is_ok();
        prop_assert!(agrees);
    }

    #[test]
    fn never_panics_on_nearly_json(body in r#"[\[\]{}:,"\\u0-9a-e.+\- ]{0,64}"#) {
        let _ = parse(body.as_bytes());
    }
}
