use super::Completion;

#[test]
fn commands_options_and_values_are_completed() {
    let completion = Completion::new();
    for (before, prefix, expected) in [
        ("", "cl", vec!["cluster"]),
        (
            "user",
            "ch",
            vec!["change-password", "change-mfa", "change-quorum"],
        ),
        ("key list", "--m", vec!["--max-items"]),
        ("login --role", "", vec!["crypto-user", "admin"]),
        (
            "key list --filter attr.class=secret-key",
            "attr.lab",
            vec!["attr.label="],
        ),
        ("key nothing", "x", vec![]),
    ] {
        let words: Vec<_> = before.split_whitespace().map(str::to_owned).collect();
        let found = completion.candidates(&words, prefix).unwrap();
        assert_eq!(found, expected, "{before}");
    }
}

#[test]
fn path_options_complete_file_names() {
    let words = ["key", "import", "pem", "--path"].map(str::to_owned);
    assert_eq!(Completion::new().candidates(&words, "/tm"), None);
}
