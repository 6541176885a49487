use super::select;
use crate::queue::Job;

fn names(selection: &[&str]) -> [Vec<&'static str>; 2] {
    let (lints, tests) = select(selection).unwrap();
    [lints, tests].map(|jobs: Vec<Job<'_>>| jobs.iter().map(|job| job.name).collect())
}

#[test]
fn parts_and_groups_are_selected_by_name() {
    assert_eq!(
        names(&["kill", "campaigns", "tidy", "s3"]),
        [vec!["tidy"], vec!["s3", "kill", "crash"]]
    );
    assert_eq!(names(&[]), names(&["lints", "rust", "suites", "campaigns"]));
}

#[test]
fn unknown_parts_and_those_of_other_tiers_are_refused() {
    for name in ["lint", "quick", "nodes-long", "rot"] {
        assert!(select(&["s3", name]).is_err(), "{name}");
    }
}
