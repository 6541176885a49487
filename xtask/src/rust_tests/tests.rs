use std::env;

use super::{Class, Program, TIMED, classify, judge};
use crate::campaign;
use crate::count::Count;
use crate::run::root;

#[test]
fn only_test_programs_are_read_from_the_messages() {
    let message = |is_test, executable| {
        format!(
            r#"{{"manifest_path":"/s/a/Cargo.toml","target":{{"name":"it","test":true}},"profile":{{"test":{is_test}}},"executable":{executable}}}"#
        )
    };
    let expected = Program {
        path: "/t/it-1".into(),
        folder: "/s/a".into(),
        name: "it".into(),
    };
    assert_eq!(Program::read(&message(true, "\"/t/it-1\"")), Some(expected));
    assert_eq!(Program::read(&message(false, "\"/t/example\"")), None);
    assert_eq!(Program::read(&message(false, "null")), None);
}

#[test]
fn tests_are_classified_by_program_and_name() {
    for (program, test, class) in [
        ("sim", "any::test", Class::Simulation),
        ("hsm_sim", "histories::a", Class::Simulation),
        ("hsm_sim", "guards::a", Class::Ordinary),
        ("it", "histories::a", Class::Ordinary),
        ("it", "campaign::rot::a_canary", Class::Simulation),
        ("it", campaign::tests().next().unwrap(), Class::Campaign),
        ("it", TIMED[0], Class::Timed),
    ] {
        assert_eq!(classify(program, test), class, "{program} {test}");
    }
}

#[test]
fn a_test_passes_only_if_it_ran_to_its_end() {
    let passed = "test result: ok. 1 passed; 0 failed";
    let skipped = &*format!("{passed}\nSKIPPED a::b: needs root\nSKIPPED a::b: needs gcore");
    for (printed, succeeded, expected) in [
        (passed, true, (1, 0, 0)),
        (passed, false, (0, 1, 0)),
        ("running 1 test", true, (0, 1, 0)),
        (
            "test result: ok. 0 passed; 0 failed; 1 ignored",
            true,
            (0, 1, 0),
        ),
        (skipped, true, (0, 0, 1)),
        (skipped, false, (0, 1, 0)),
    ] {
        let count = judge("title", printed, succeeded);
        assert_eq!(
            (count.passed, count.failed, count.skipped),
            expected,
            "{printed}"
        );
    }
    assert_eq!(
        judge("title", skipped, true).skipped_tests,
        ["title: needs root"]
    );
}

#[test]
fn the_tests_of_a_real_program_are_listed_and_run() {
    let _serial = crate::limit::SERIAL.lock();
    let program = Program {
        path: env::current_exe().unwrap(),
        folder: root().join("xtask"),
        name: "xtask".into(),
    };
    let test = "rust_tests::tests::tests_are_classified_by_program_and_name";
    assert!(program.list().unwrap().iter().any(|name| name == test));
    assert_eq!(program.run(test), Count::new(1, 0));
    assert_eq!(
        program.run("absent").failures,
        ["FAILED xtask (xtask) absent"]
    );
}
