//! STRONGROOM_LOG as people type it.

#[test]
fn levels_are_normalized_and_unknown_words_are_reported() {
    for (setting, expected) in [
        ("", ["", ""]),
        ("WARNING\r", ["warn", ""]),
        ("info, strongroom = debug", ["info,strongroom=debug", ""]),
        ("strongroom_server", ["strongroom_server", ""]),
        ("level=debug", ["", "level=debug"]),
        ("verbose", ["", "verbose"]),
    ] {
        let (directives, unknown) = super::parse(setting);
        assert_eq!([directives.join(","), unknown.join(",")], expected);
    }
}
