//! Commands that fail or hang leave no process behind.

use std::process::Command;
use std::time::Duration;

use super::{run_and_keep, run_beside};
use crate::silence;

#[test]
fn a_failed_command_leaves_no_process_behind() {
    let _serial = crate::limit::SERIAL.lock();
    for run in [run_and_keep, run_beside] {
        // The output is read until the orphan ends, so a survivor would add its line.
        let script = "(sleep 60; echo survived) & echo failed; exit 1";
        let outcome = run(Command::new("sh").args(["-c", script]));
        assert_eq!(outcome, Ok(("failed\n".to_owned(), false)));
    }
}

#[test]
fn a_silent_command_is_killed() {
    let _serial = crate::limit::SERIAL.lock();
    for run in [run_and_keep, run_beside] {
        let hang = || run(Command::new("sleep").arg("60"));
        let (text, succeeded) = silence::at_most(Duration::ZERO, hang).unwrap();
        assert!(text.contains("sleep 60 was killed: no output"), "{text}");
        assert!(!succeeded);
    }
}
