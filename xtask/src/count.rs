//! Reads how many tests passed, failed and were skipped from the closing lines of the test runners.

use std::collections::BTreeSet;
use std::fmt;

use crate::failures;

/// The results of the selected tests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Count {
    pub(crate) passed: u64,
    pub(crate) failed: u64,
    /// Tests that could not run. Those that a filter excludes are not counted.
    pub(crate) skipped: u64,
    /// The suites that could not run at all, each with what it needs.
    pub(crate) skipped_suites: Vec<String>,
    /// What the runners said of those that failed.
    pub(crate) failures: Vec<String>,
}

impl Count {
    /// The count of tests whose failures were told already.
    pub(crate) fn new(passed: u64, failed: u64) -> Self {
        Self {
            passed,
            failed,
            ..Self::default()
        }
    }

    /// The count of a suite that could not run. Its tests are unknown, so it counts as one.
    pub(crate) fn of_skipped_suite(name: &str, reason: &str) -> Self {
        Self {
            skipped: 1,
            skipped_suites: vec![format!("{name}: {reason}")],
            ..Self::default()
        }
    }

    /// Counts each skipped suite as a failure.
    pub(crate) fn fail_skipped_suites(&mut self) {
        for suite in self.skipped_suites.drain(..) {
            self.skipped -= 1;
            self.failed += 1;
            self.failures.push(suite);
        }
    }

    pub(crate) fn add(&mut self, other: Self) {
        self.passed += other.passed;
        self.failed += other.failed;
        self.skipped += other.skipped;
        self.skipped_suites.extend(other.skipped_suites);
        self.failures.extend(other.failures);
    }

    /// Counts the tests in `report` as skipped instead of passed. `testkit::skip` writes its lines,
    /// `TEST: REASON`, and a test may have several.
    pub(crate) fn with_skipped(mut self, report: &str) -> Self {
        let lines = report.lines().filter_map(|line| line.split_once(": "));
        let tests: BTreeSet<&str> = lines.map(|(test, _)| test).collect();
        for _ in tests {
            self.passed = self.passed.saturating_sub(1);
            self.skipped += 1;
        }
        self
    }

    /// The count of a suite: one that failed without saying in which test counts as one failure, and so does
    /// one that ran nothing.
    pub(crate) fn of_suite(output: &str, succeeded: bool) -> Self {
        let mut count = Self::read(output);
        if count.failed == 0 && (!succeeded || count.passed == 0) {
            count.failed = 1;
        }
        count.failures = failures::read(output);
        count
    }

    /// Sums the closing lines of nextest, cargo test, pytest and Node's test runner. Where nextest closes, other lines are
    /// what failed tests printed, each of which it runs by a cargo test of its own.
    fn read(output: &str) -> Self {
        let mut count = Self::default();
        let is_nextest = output.lines().any(|line| is_of_nextest(line.trim()));
        for line in output.lines().map(str::trim) {
            if let Some(words) = closing_words(line).filter(|_| !is_nextest || is_of_nextest(line))
            {
                count.passed += number_of(&words, "passed") + number_of(&words, "pass");
                let wrong = ["failed", "fail", "error", "errors", "timed"];
                count.failed += wrong
                    .iter()
                    .map(|word| number_of(&words, word))
                    .sum::<u64>();
                // nextest reports the tests that a filter excludes as skipped.
                if !is_nextest {
                    count.skipped += number_of(&words, "skipped");
                }
            }
        }
        count
    }
}

impl fmt::Display for Count {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (passed, failed, skipped) = (self.passed, self.failed, self.skipped);
        write!(out, "{passed} passed, {failed} failed, {skipped} skipped")
    }
}

/// The words of `line` when it is a closing line, each number before what it counts.
fn closing_words(line: &str) -> Option<Vec<&str>> {
    let words: Vec<&str> = line
        .split([' ', ',', ';'])
        .filter(|word| !word.is_empty())
        .collect();
    if let ["#", name @ ("pass" | "fail" | "skipped"), number] = words.as_slice() {
        return Some(vec![number, name]);
    }
    let cargo = line.starts_with("test result:");
    let pytest = words.first().is_some_and(|word| is_number(word)) && line.contains(" in ");
    (is_of_nextest(line) || cargo || pytest).then_some(words)
}

fn is_of_nextest(line: &str) -> bool {
    line.starts_with("Summary [") && line.contains("tests run:")
}

fn number_of(words: &[&str], word: &str) -> u64 {
    let pairs = words.windows(2).filter_map(|pair| match pair {
        [number, name] if *name == word => number.parse::<u64>().ok(),
        _ => None,
    });
    pairs.sum()
}

fn is_number(word: &str) -> bool {
    word.parse::<u64>().is_ok()
}

#[cfg(test)]
mod tests {
    use super::Count;

    #[test]
    fn closing_lines_are_understood() {
        for (output, passed, failed) in [
            (
                "     Summary [   0.512s] 12 tests run: 11 passed (1 slow), 1 failed, 2 skipped",
                11,
                1,
            ),
            (
                "test result: FAILED. 0 passed; 1 failed;\n  Summary [ 0.512s] 2 tests run: 1 passed, 1 failed, 0 skipped",
                1,
                1,
            ),
            (
                "test result: ok. 3 passed; 0 failed; 0 ignored; finished in 0.1s\ntest result: FAILED. 1 passed; 2 failed;",
                4,
                2,
            ),
            ("5 passed in 0.12s", 5, 0),
            ("2 failed, 5 passed, 1 error in 3.40s", 5, 3),
            ("120 passed, 3 warnings in 75.10s (0:01:15)", 120, 0),
            ("# tests 6\n# pass 5\n# fail 1\n# cancelled 0", 5, 1),
            ("error: 3 passed over", 0, 0),
        ] {
            assert_eq!(Count::read(output), Count::new(passed, failed), "{output}");
        }
    }

    #[test]
    fn tests_that_could_not_run_are_skipped_but_filtered_ones_are_not() {
        let nextest = "Summary [ 0.5s] 5 tests run: 5 passed, 7 skipped";
        let cargo = "test result: ok. 5 passed; 0 failed; 1 ignored; 0 measured; 7 filtered out";
        let pytest = "3 passed, 2 skipped, 7 deselected in 0.12s";
        let node = "# tests 5\n# pass 3\n# fail 0\n# skipped 2";
        let two_tests = "it a::b: needs root\nit a::c: needs root\nit a::b: needs gcore: none\n";
        for (output, report, expected) in [
            (nextest, "", "5 passed, 0 failed, 0 skipped"),
            (cargo, "", "5 passed, 0 failed, 0 skipped"),
            (nextest, two_tests, "3 passed, 0 failed, 2 skipped"),
            (cargo, two_tests, "3 passed, 0 failed, 2 skipped"),
            (pytest, "", "3 passed, 0 failed, 2 skipped"),
            (node, "", "3 passed, 0 failed, 2 skipped"),
        ] {
            let mut total = Count::default();
            total.add(Count::of_suite(output, true).with_skipped(report));
            assert_eq!(total.to_string(), expected, "{output}");
        }
    }

    #[test]
    fn a_skipped_suite_can_be_made_a_failure_but_a_skipped_test_cannot() {
        let mut total = Count::of_suite("3 passed, 2 skipped in 1s", true);
        total.add(Count::of_skipped_suite("java", "needs a JDK"));
        assert_eq!(total.to_string(), "3 passed, 0 failed, 3 skipped");
        total.fail_skipped_suites();
        assert_eq!(total.to_string(), "3 passed, 1 failed, 2 skipped");
        assert_eq!(total.failures, ["java: needs a JDK"]);
    }

    #[test]
    fn a_suite_that_ran_nothing_has_failed() {
        assert_eq!(Count::of_suite("", true), Count::new(0, 1));
        assert_eq!(Count::of_suite("5 passed in 1s", false), Count::new(5, 1));
        assert_eq!(Count::of_suite("5 passed in 1s", true), Count::new(5, 0));
    }
}
