use proptest::proptest;

use super::environment::Environment;
use super::{Content, dotenv, fields};
use crate::documents::Lines;

fn check(text: &str, value: &str) {
    let entries = dotenv::parse(text).unwrap();
    let found: Vec<_> = entries
        .iter()
        .map(|entry| (entry.name.as_str(), entry.value.expose().as_str()))
        .collect();
    assert_eq!(found, [("A", value)], "{text:?}");
}

fn variables(name: &str, value: &str, allowed: &[String]) -> Option<Vec<String>> {
    let mut environment = Environment::new(allowed);
    environment
        .add_secret(name, &Content::of_text(value))
        .ok()?;
    Some(environment.variables.into_keys().collect())
}

#[test]
fn env_values_are_read_exactly() {
    for (text, value) in [
        ("# it's a comment\n\n export\tA = b c \r\n", "b c"),
        ("A=", ""),
        ("A= # none", ""),
        ("A=#b=c#d # note", "#b=c#d"),
        (r"A=$b${c}$(d)`e`\n'", r"$b${c}$(d)`e`\n'"),
        (r"A=' $b\n #' # note", r" $b\n #"),
        (r#"A='b'\''c'"'"'d'"#, "b'c'd"),
        (r#"A="$b\$\"\\\r\n'""#, "$b$\"\\\r\n'"),
        ("A=\"b\r\nc=\r\n\"\r\n", "b\nc=\n"),
        ("A='b\r\nc'", "b\nc"),
        ("A='b\r\nc'\n", "b\r\nc"),
    ] {
        check(text, value);
    }
}

#[test]
fn an_ambiguous_env_entry_is_refused_at_its_line() {
    for entry in [
        "B",
        "=b",
        "B C=d",
        "B='c",
        "B='it's'",
        "B='it''s'",
        "B=\"c\nD=\"e\"",
        r#"B="C:\Users""#,
        "B=-----BEGIN KEY-----\nAA==\n-----END KEY-----",
        "B=c\rD=e",
        "# note\rB=c",
        "B=“c”",
        "B=`c`",
        "B=$'c'",
        "B=c\\",
        "AA==",
        &format!("B={}\r\nAAA=", "A".repeat(64)),
    ] {
        let text = format!("A='1\n2'\n{entry}\nZ=3\n");
        let (offset, _) = dotenv::parse(&text).err().unwrap();
        assert_eq!(Lines::of(&text).at(offset), 3, "{entry}");
    }
}

#[test]
fn json_fields_keep_their_digits() {
    let fields = fields::split(
        r#" { "a" : 1.10,"b":123456789012345678901234567890, "c":"\u00e9}" ,"d":[ {} ],"e":true}"#,
    )
    .unwrap();
    let values: Vec<_> = fields
        .iter()
        .map(|field| field.text().expose().clone())
        .collect();
    assert_eq!(
        values,
        [
            "1.10",
            "123456789012345678901234567890",
            "é}",
            "[ {} ]",
            "true"
        ]
    );
}

#[test]
fn a_secret_sets_a_protected_variable_only_with_consent() {
    for name in [
        "LD_PRELOAD",
        "PATH",
        "BASH_ENV",
        "RANDOM",
        "NODE_OPTIONS",
        "PYTHONPATH",
        "https_proxy",
    ] {
        let object = format!(r#"{{"{name}": "x"}}"#);
        assert_eq!(variables("app", &object, &[]), None, "{name}");
        assert_eq!(variables(name, "x", &[]), None, "{name}");
        assert_eq!(
            variables("app", &object, &[name.to_owned()]).unwrap(),
            [name]
        );
    }
    for object in [
        r#"{"ld-preload":"x"}"#,
        r#"{"PATH=x":"x"}"#,
        r#"{"":"x"}"#,
        r#"{"a-b":"x","A_B":"y"}"#,
        r#"{"a":"\u0000"}"#,
    ] {
        assert_eq!(variables("app", object, &[]), None, "{object}");
    }
    assert_eq!(variables("shop/api-key", "x", &[]).unwrap(), ["API_KEY"]);
}

proptest! {
    #[test]
    fn an_exported_value_is_read_back(value in "[a'\"\\\\$#= é\t\r\n]{0,20}") {
        check(&dotenv::assignment("A", &value), &value);
    }

    #[test]
    fn errors_point_into_the_text(text in "[a1{}:,'\"\\\\#= é\r\n]{0,30}") {
        assert!(dotenv::parse(&text).err().is_none_or(|(offset, _)| offset < text.len()));
        assert!(fields::split(&text).err().is_none_or(|line| line <= text.split('\n').count()));
    }
}
