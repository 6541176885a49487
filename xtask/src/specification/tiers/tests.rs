use super::{Collected, correct, parse, when};

fn collected() -> Vec<Collected> {
    parse(
        "test: s3/test_a.py fast short\ntest: s3/test_a.py slow long\nother output\n\
         test: s3/test_a.py mixed short\ntest: s3/test_a.py mixed long\n\
         test: nodes/test_b.py one short\ntest: nodes/long/test_b.py two short",
    )
}

#[test]
fn a_row_says_when_its_tests_run() {
    for (held_by, expected) in [
        (
            "`a: b::c`, `campaign kill`, `cargo xtask tidy`",
            Some("every change"),
        ),
        (
            "`campaign rot`, `bug b`, `fuzz f`, `cargo xtask release`",
            Some("prove"),
        ),
        ("`a: b::c`, `fuzz f`", Some("every change, prove")),
        ("`clients: test_a.py::fast`", Some("every change")),
        ("`clients: test_a.py::slow`", Some("prove")),
        ("`clients: test_a.py::mixed`", Some("every change, prove")),
        ("`clients: test_a.py`", Some("every change, prove")),
        ("`clients: long/test_b.py`", Some("prove")),
        ("`clients: test_b.py::one`", Some("every change")),
        ("not promised", Some("")),
        ("`clients: test_b.py`", None),
        ("`clients: test_a.py::fas`", None),
        ("`clients: a.py`", None),
    ] {
        assert_eq!(when(held_by, &collected()).ok(), expected, "{held_by}");
    }
}

#[test]
fn only_a_wrong_column_is_rewritten() {
    let page = |when| {
        format!(
            "| promise | held by | when |\n| A | `clients: test_a.py::slow` | {when} |\n| B | not promised | |\n"
        )
    };
    assert_eq!(
        correct(&page("every change"), &collected()),
        Ok(page("prove"))
    );
    assert!(correct(&page("prove"), &[]).is_err());
}
