//! Reads how many tests passed, failed and were skipped from the closing lines of the test runners.

use std::fmt;

use crate::failures;

/// The results of the selected tests.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Count {
    pub(crate) passed: u64,
    pub(crate) failed: u64,
    /// Tests that could not run. Those that a filter excludes are not counted.
    pub(crate) skipped: u64,
    /// The skipped Rust tests, each with its reason.
    pub(crate) skipped_tests: Vec<String>,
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
        self.skipped_tests.extend(other.skipped_tests);
        self.skipped_suites.extend(other.skipped_suites);
        self.failures.extend(other.failures);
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

    /// Sums the closing lines of cargo test, pytest and Node's test runner.
    fn read(output: &str) -> Self {
        let mut count = Self::default();
        for line in output.lines().map(str::trim) {
            if let Some(words) = closing_words(line) {
                count.passed += number_of(&words, "passed") + number_of(&words, "pass");
                let wrong = ["failed", "fail", "error", "errors"];
                count.failed += wrong
                    .iter()
                    .map(|word| number_of(&words, word))
                    .sum::<u64>();
                count.skipped += number_of(&words, "skipped");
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
    (cargo || pytest).then_some(words)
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
        let cargo = "test result: ok. 5 passed; 0 failed; 1 ignored; 0 measured; 7 filtered out";
        let pytest = "3 passed, 2 skipped, 7 deselected in 0.12s";
        let node = "# tests 5\n# pass 3\n# fail 0\n# skipped 2";
        for (output, expected) in [
            (cargo, "5 passed, 0 failed, 0 skipped"),
            (pytest, "3 passed, 0 failed, 2 skipped"),
            (node, "3 passed, 0 failed, 2 skipped"),
        ] {
            let mut total = Count::default();
            total.add(Count::of_suite(output, true));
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
