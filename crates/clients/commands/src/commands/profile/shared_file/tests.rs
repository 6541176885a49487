use super::{CREDENTIALS_FILE, replace};

#[test]
fn only_the_named_sections_change() {
    let new = "[a]\nk = new\n";
    for (old, new, expected) in [
        ("", new, new),
        ("[b]\nk = b", new, "[b]\nk = b\n\n[a]\nk = new\n"),
        ("[b]\r\n\r\n", new, "[b]\r\n\r\n[a]\r\nk = new\r\n"),
        ("\u{feff}[a]\nk = old\n", new, "\u{feff}[a]\nk = new\n"),
        (
            "# one\n[a]\nk =\n  n = 1\n\n; two\n[ab]\nk = ab\n[a]\nrole = r\n",
            new,
            "# one\n[a]\nk = new\n\n; two\n[ab]\nk = ab\n",
        ),
        ("[a]\n  [b]\n  k = b\n", new, "[a]\nk = new\n[b]\n  k = b\n"),
        ("[a]\nk = old\n# of b\n[b]\n", "", "# of b\n[b]\n"),
        ("[b]", "", "[b]"),
    ] {
        assert_eq!(
            replace(old, &["a"], new, CREDENTIALS_FILE),
            expected,
            "{old:?}"
        );
    }
}
