//! Tests of the rules for components.

use proptest::proptest;

use super::{CheckValues, Components, Fault, KEY_BYTES};

const COUNTING: &str = "000102030405060708090a0b0c0d0e0f101112131415161718191a1b1c1d1e1f";

/// Enters the first of `count` components, and returns the check values of their XOR.
fn enter(count: usize, typed: &[&str]) -> Result<String, Fault> {
    let mut components = Components::new(count).unwrap();
    for component in typed {
        // A component that its custodian has not confirmed leaves no trace.
        components.propose(&"f0".repeat(KEY_BYTES))?;
        components.propose(component)?;
        components.accept();
    }
    let mut key = [0; KEY_BYTES];
    components.combine_into(&mut key);
    Ok(CheckValues::of(&key).unwrap().to_string())
}

#[test]
fn components_are_read_as_people_type_them() {
    for typed in [
        "a5".repeat(32),
        "A5a5 ".repeat(16),
        "A5A5A5A5-".repeat(8),
        "a5:".repeat(32),
        "A5\u{a0}".repeat(32),
        format!(" 0X{}\r\n", "A5".repeat(32)),
    ] {
        let values = enter(2, &[COUNTING, &typed]).unwrap();
        assert_eq!(values, "62C061EBA5 (CMAC), D5F2A2 (legacy)", "{typed}");
    }
}

#[test]
fn a_malformed_component_is_refused() {
    for (typed, fault) in [
        (String::new(), Fault::Length(0)),
        ("a5".repeat(16), Fault::Length(32)),
        ("a".repeat(63), Fault::Length(63)),
        ("a".repeat(65), Fault::Length(65)),
        ("aO".repeat(32), Fault::NotHexadecimal),
    ] {
        assert_eq!(enter(2, &[&typed]), Err(fault), "{typed}");
    }
}

#[test]
fn every_component_must_add_to_the_key() {
    let cases: [(usize, &[&str], Option<Fault>); 8] = [
        (2, &["00"], Some(Fault::Zero)),
        (2, &["01", "00"], Some(Fault::Zero)),
        (2, &["0a", "0A"], Some(Fault::Repeated)),
        (3, &["01", "02", "01"], Some(Fault::Repeated)),
        (3, &["01", "02", "03"], Some(Fault::ZeroKey)),
        (4, &["01", "02", "03"], Some(Fault::Cancels)),
        (4, &["01", "02", "04", "05"], Some(Fault::Cancels)),
        (4, &["01", "02", "04", "0f"], None),
    ];
    for (count, bytes, fault) in cases {
        let typed = Vec::from_iter(bytes.iter().map(|byte| byte.repeat(KEY_BYTES)));
        let typed = Vec::from_iter(typed.iter().map(String::as_str));
        assert_eq!(enter(count, &typed).err(), fault, "{bytes:?}");
    }
}

#[test]
fn a_padded_part_of_a_key_is_refused() {
    for filler in ["00", "ff"] {
        for (before, run) in [(16, 16), (0, 16), (0, 8), (11, 8), (24, 8), (11, 7)] {
            let after = KEY_BYTES - before - run;
            let typed = ["a5".repeat(before), filler.repeat(run), "c7".repeat(after)].concat();
            let expected = (run > 7).then_some(Fault::Padded);
            assert_eq!(enter(2, &[&typed]).err(), expected, "{typed}");
        }
        let alternating = ["a5", filler].concat().repeat(KEY_BYTES / 2);
        assert_eq!(enter(2, &[&alternating]), Err(Fault::Padded));
    }
}

proptest! {
    #[test]
    fn no_text_causes_a_panic(typed in "[0-9a-fx :-]{0,90}\\PC{0,2}") {
        let digits = typed.chars().filter(char::is_ascii_hexdigit).count();
        assert!(enter(2, &[&typed]).is_err() || digits >= 64);
    }
}
