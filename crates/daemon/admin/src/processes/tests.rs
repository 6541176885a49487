use super::*;

#[tokio::test]
async fn a_process_in_a_crash_loop_is_not_to_be_waited_for() {
    for (count, expected) in [(1, "wait"), (3, "fix the cause of the last failure")] {
        let mut failures = Failures::default();
        for _ in 0..count {
            failures.record("killed".to_owned());
        }
        let status = ProcessStatus::new(("starting", Some("wait")), failures);
        assert_eq!(status.next_step.as_deref(), Some(expected));
    }
}
