use proptest::proptest;

use super::environment::{Environment, Naming};
use super::formats::Format;
use super::{Content, dotenv, fields, references};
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
    let naming = Naming {
        allow: allowed.to_vec(),
        ..Naming::default()
    };
    let mut environment = Environment::new(&naming);
    environment.add_secret(name, &Content::of_text(value));
    Some(environment.finish().ok()?.into_keys().collect())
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
        "GIT_SSH_COMMAND",
        "GIT_CONFIG_KEY_0",
        "GIT_DIR",
        "QT_PLUGIN_PATH",
        "JAVA_OPTS_APPEND",
        "JDK_JAVAC_OPTIONS",
        "JAVA_HOME",
        "RUBYOPT",
        "PERL5OPT",
        "LD_AUDIT",
        "JAVA_TOOL_OPTIONS",
        "_JAVA_OPTIONS",
        "XDG_CONFIG_HOME",
        "grpc_proxy",
        "NO_GRPC_PROXY",
        "SOCKS5_PROXY",
        "GLOBAL_AGENT_HTTPS_PROXY",
        "ES_JAVA_OPTS",
        "KAFKA_OPTS",
        "CURL_OPTS",
        "SHOP_OPTIONS",
        "RES_OPTIONS",
        "UV_PROJECT_ENVIRONMENT",
        "GIT_PYTHON_GIT_EXECUTABLE",
        "JAVA_ENDORSED_DIRS",
        "PULUMI_HOME",
        "PHP_OPCACHE_PRELOAD",
        "REACT_EDITOR",
        "PERLBREW_ROOT",
        "AWS_DEFAULT_PROFILE",
        "AWS_ENDPOINT_URL_VOICE_ID",
        "AWS_CONTAINER_CREDENTIALS_FULL_URI",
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

#[test]
fn ordinary_variables_need_no_consent() {
    let names = "GIT_SHA GIT_BRANCH GIT_SSH_KEY LANG LC_ALL UID PYTHONUNBUFFERED JAVA_VERSION \
                 DB_OPTIONS HSTS_PRELOAD LD_SDK_KEY DOTNET_ENVIRONMENT MALLOC_ARENA_MAX \
                 JAVA_SERVICE_URL PYTHON_API_URL RUBY_ENV GIT_REPO_DIR URL_HOME ONCALL_PAGER \
                 TRUST_PROXY BEHIND_PROXY USE_HTTP_PROXY BEHIND_HTTPS_PROXY GIT_COMMIT_ID";
    for name in names.split(' ') {
        assert_eq!(variables(name, "1", &[]), Some(vec![name.to_owned()]));
    }
}

#[test]
fn an_ambiguous_name_needs_consent_only_for_a_dangerous_value() {
    for (name, value, is_accepted) in [
        ("ENV", "eu-production", true),
        ("ENV", "/tmp/script", false),
        ("ENV", "$(id)", false),
        ("GOENV", "production", true),
        ("GOENV", "/tmp/settings", false),
        ("COLUMNS", "80", true),
        ("COLUMNS", "a[$(id)]", false),
    ] {
        assert_eq!(
            variables(name, value, &[]).is_some(),
            is_accepted,
            "{value}"
        );
    }
}

#[test]
fn references_are_found_and_expanded_alike() {
    for (written, is_found, expected) in [
        ("x${A}y$A/$a", true, Some("x$a!y$a!/é")),
        (r#""\$A é\n$a""#, true, Some("$A é\né")),
        ("${E:-d-1}${U:-}${a:-d}${E}", true, Some("d-1é")),
        ("'${A}'", false, Some("${A}")),
        ("pa$$A$word$1$", false, Some("pa$$A$word$1$")),
        ("${B:-d}", true, Some("d")),
        (r"x\$A", true, None),
        ("$${A}", true, None),
        ("${later:-d}", true, None),
        ("$HOME", true, None),
        ("${B}", true, None),
        ("$later", true, None),
        ("${A", true, None),
        ("${A:?}", true, None),
        ("${U:-${A}}", true, None),
        ("$(id)", true, None),
    ] {
        let mut entries =
            dotenv::parse(&format!("a=é\nA='$a!'\nE=\nB={written}\nlater=1")).unwrap();
        assert_eq!(
            references::find(&entries).len(),
            usize::from(is_found),
            "{written}"
        );
        let expanded = references::expand(&mut entries)
            .ok()
            .map(|()| entries[3].value.expose().as_str());
        assert_eq!(expanded, expected, "{written}");
    }
    let doubling = "A=x\n".to_owned() + &"A=$A$A\n".repeat(64);
    assert!(references::expand(&mut dotenv::parse(&doubling).unwrap()).is_err());
}

#[test]
fn setting_a_field_changes_nothing_else() {
    for (object, expected) in [
        ("{ }", Some(r#"{ "a":"\""}"#)),
        (r#"{"n": 1.10 }"#, Some(r#"{"n": 1.10,"a":"\"" }"#)),
        (
            r#"{"a":1,"b":{"a":2},"a":[]}"#,
            Some(r#"{"a":"\"","b":{"a":2},"a":"\""}"#),
        ),
        ("[]", None),
    ] {
        assert_eq!(fields::set(object, "a", "\"").as_deref(), expected);
    }
    for (old, value, new) in [
        ("1", "2.50", "2.50"),
        ("true", "false", "false"),
        ("1", "007", r#""007""#),
        (r#""1""#, "2", r#""2""#),
    ] {
        let object = |json| format!(r#"{{"a":{json}}}"#);
        assert_eq!(fields::set(&object(old), "a", value), Some(object(new)));
    }
}

proptest! {
    #[test]
    fn expansion_changes_only_values_with_references(value in "[Aaé${}(:-]{0,12}") {
        let mut entries = dotenv::parse(&format!("A=1\nB={value}")).unwrap();
        let is_plain = references::find(&entries).is_empty();
        let is_kept = references::expand(&mut entries).is_ok() && *entries[1].value.expose() == value;
        assert_eq!(is_kept, is_plain);
    }

    #[test]
    fn an_exported_value_is_read_back(value in "[a'\"\\\\$#= é\t\r\n]{0,20}") {
        check(&Format::Shell.line("A", &value).unwrap(), &value);
    }

    #[test]
    fn errors_point_into_the_text(text in "[a1{}:,'\"\\\\#= é\r\n]{0,30}") {
        assert!(dotenv::parse(&text).err().is_none_or(|(offset, _)| offset < text.len()));
        assert!(fields::split(&text).err().is_none_or(|line| line <= text.split('\n').count()));
    }
}

#[test]
fn masks_cover_each_line_and_member_but_no_short_text_or_bare_punctuation() {
    for (value, masks) in [
        ("50%0Aoff", vec!["50%250Aoff"]),
        (
            "first-line\r\n\n ::error::b\rlast-line",
            vec!["::error::b", "first-line", "last-line"],
        ),
        (
            "{\n\"k\": [\"inner-x\\ninner-y\"]\n}",
            vec![r#""k": ["inner-x\ninner-y"]"#, "inner-x", "inner-y"],
        ),
        ("[739104]", vec!["739104", "[739104]"]),
        (r#"[1,"prod"]"#, vec![r#"[1,"prod"]"#]),
        ("false", vec![]),
        ("]]}]},", vec![]),
        (" ", vec![]),
    ] {
        let expected = String::from_iter(masks.iter().map(|it| format!("::add-mask::{it}\n")));
        let requests = super::masks::requests([value].into_iter());
        assert_eq!(requests, format!("\n{expected}"), "{value:?}");
    }
}
