//! Names of tests that failed and their reasons, from what the test runners printed: a run is long, and who reads only its end
//! must know where to look.

/// No more are kept of one output.
const MOST: usize = 30;
/// No line is longer, in characters.
const LONGEST: usize = 300;
/// The prefixes with which pytest and Node name a failed test.
const NAMING: &[&str] = &["FAILED ", "ERROR ", "not ok "];

/// The lines of `output` that name failed tests, and the places and texts of their panics, each once.
pub(crate) fn read(output: &str) -> Vec<String> {
    let mut found: Vec<String> = Vec::new();
    let mut lines = output.lines().map(str::trim);
    while let Some(line) = lines.next() {
        let told = if line.contains(" panicked at ") {
            format!("{line} {}", lines.next().unwrap_or_default())
        } else if is_naming(line) || slow_test(line).is_some_and(|test| !has_ended(output, test)) {
            line.to_owned()
        } else {
            continue;
        };
        let told: String = told.chars().take(LONGEST).collect();
        if found.len() < MOST && !found.contains(&told) {
            found.push(told);
        }
    }
    found
}

fn has_ended(output: &str, test: &str) -> bool {
    let begins = format!("test {test} ... ");
    output.lines().any(|line| line.starts_with(&begins))
}

/// The test that `line` of cargo's test runner says has been running for long.
fn slow_test(line: &str) -> Option<&str> {
    let (test, _) = line
        .strip_prefix("test ")?
        .split_once(" has been running for over ")?;
    Some(test)
}

fn is_naming(line: &str) -> bool {
    let cargo = line.starts_with("test ") && line.ends_with("... FAILED");
    cargo || NAMING.iter().any(|start| line.starts_with(start))
}

#[cfg(test)]
mod tests {
    use super::{LONGEST, MOST, read};

    #[test]
    fn every_runner_names_what_failed() {
        for (output, told) in [
            (
                "thread 'c::d' (7) panicked at src/c.rs:1:5:\n  two is not one\nnote: more",
                vec!["thread 'c::d' (7) panicked at src/c.rs:1:5: two is not one"],
            ),
            (
                "test c::d ... FAILED\ntest c::e ... ok",
                vec!["test c::d ... FAILED"],
            ),
            (
                "FAILED cli/test_a.py::test_b - KeyError",
                vec!["FAILED cli/test_a.py::test_b - KeyError"],
            ),
            ("ok 1 - a\nnot ok 2 - b", vec!["not ok 2 - b"]),
            (
                "test c::d has been running for over 60 seconds\ntest c::e has been running for over 60 seconds\ntest c::d ... ok",
                vec!["test c::e has been running for over 60 seconds"],
            ),
            ("5 passed in 0.12s", vec![]),
        ] {
            assert_eq!(read(output), told, "{output}");
        }
    }

    #[test]
    fn what_is_told_is_bounded() {
        let output: String = (0..100)
            .map(|number| format!("FAILED {number} {}\n", "x".repeat(1_000)))
            .collect();
        let told = read(&output);
        assert_eq!(told.len(), MOST);
        assert!(told.iter().all(|line| line.chars().count() == LONGEST));
    }
}
