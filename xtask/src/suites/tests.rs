use super::{Kind, SUITES, test_files};

#[test]
fn every_test_file_belongs_to_exactly_one_suite() {
    // `prove windows` and `prove client` build their programs, and run these folders.
    let files = test_files().unwrap();
    for file in files
        .iter()
        .filter(|file| !file.starts_with("windows/") && !file.starts_with("client/"))
    {
        let owners = SUITES.iter().filter(|suite| suite.kind != Kind::Repetition);
        assert_eq!(
            owners.filter(|suite| suite.contains(file)).count(),
            1,
            "{file}"
        );
    }
}

#[test]
fn every_suite_has_tests_and_its_own_name() {
    let files = test_files().unwrap();
    for suite in SUITES {
        assert!(
            files.iter().any(|file| suite.contains(file)),
            "{}",
            suite.name
        );
        let namesakes = SUITES.iter().filter(|other| other.name == suite.name);
        assert_eq!(namesakes.count(), 1, "{}", suite.name);
    }
}

#[test]
fn a_suite_excludes_the_suites_inside_it_unless_they_repeat_its_tests() {
    for (file, expected) in [
        ("nodes/test_a.py", &["nodes", "nodes-other-etcd"][..]),
        ("nodes/long/test_a.py", &["nodes-long"]),
        ("cloudhsm/test_races.py", &["cloudhsm", "cloudhsm-races"]),
        ("cloudhsm_cli/test_a.py", &["cloudhsm-cli"]),
        ("python/walk/test_a.py", &["boto3"]),
    ] {
        let suites = SUITES.iter().filter(|suite| suite.contains(file));
        assert_eq!(suites.map(|suite| suite.name).collect::<Vec<_>>(), expected);
    }
}
