use super::literal;

#[test]
fn a_value_cannot_end_its_quotes() {
    assert_eq!(
        literal("a'$b’\n"),
        "'a''$b' + [char]8217 + '' + [char]10 + ''"
    );
}
