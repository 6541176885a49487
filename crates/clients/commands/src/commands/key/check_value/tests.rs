//! Tests of expected check values.

use super::{CheckValues, Expected};

#[test]
fn a_check_value_of_either_method_matches() {
    let values = CheckValues::of(&[0xa5; 32]).unwrap();
    assert_eq!(values.to_string(), "3DF80C523D (CMAC), 3E9661 (legacy)");
    for (typed, expected) in [
        ("3DF80C523D", Some(true)),
        ("3df8 0c52", Some(true)),
        ("3D:F8:0C", Some(true)),
        ("0x3e9661", Some(true)),
        ("3DF80C523E", Some(false)),
        ("3E9660", Some(false)),
        ("3E966100", Some(false)),
        ("", None),
        ("3DF8", None),
        ("3DF80C5", None),
        ("3DF80C523D00", None),
        ("3DF8OC", None),
    ] {
        let parsed = Expected::parse(typed).ok();
        let outcome = parsed.map(|parsed| values.matches(&parsed));
        assert_eq!(outcome, expected, "{typed}");
    }
}
