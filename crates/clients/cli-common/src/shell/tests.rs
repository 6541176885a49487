use super::quoted;

#[test]
fn words_are_quoted_where_a_shell_would_read_them_otherwise() {
    for (text, expected) in [
        ("alias/x", "alias/x"),
        ("https://größe:4599", "https://größe:4599"),
        ("https://[::1]", "'https://[::1]'"),
        ("~/a b", "'~/a b'"),
        ("/$x`y`", "'/$x`y`'"),
        ("", "''"),
        ("$(rm)", "'$(rm)'"),
        ("it's", r"'it'\''s'"),
    ] {
        assert_eq!(quoted(text), expected);
    }
}
