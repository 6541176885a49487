use super::{in_thousands, page};

#[test]
fn the_page_says_the_numbers_that_count() {
    let written = include_str!("../../../../../../docs/reference/limits.md");
    assert!(
        written == page(),
        "run: cargo run -p strongroom-server --example limits_reference > docs/reference/limits.md"
    );
}

#[test]
fn no_table_is_empty() {
    let page = page();
    let mut tables = page.split("|---|---|---|\n").skip(1);
    assert!(tables.all(|rows| rows.starts_with('|')));
}

#[test]
fn long_numbers_are_written_in_thousands() {
    for (digits, shown) in [
        ("8", "8"),
        ("500", "500"),
        ("6144", "6,144"),
        ("65536", "65,536"),
        ("100800", "100,800"),
        ("1000000", "1,000,000"),
    ] {
        assert_eq!(in_thousands(digits), shown);
    }
}
