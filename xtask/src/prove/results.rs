//! The last result of each part of `prove`: a file of lines `PART COMMIT VERDICT SECONDS`, oldest
//! first.

use std::fs;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::process::Command;

use crate::Outcome;
use crate::count::Count;
use crate::parts::Part;
use crate::run::{output, root};

/// Follows the commit if the tree has uncommitted changes. Such a result is always stale.
pub(super) const MODIFIED: &str = "+modified";

/// How a part ended.
#[derive(Clone, Copy)]
pub(super) enum Verdict {
    Passed,
    Failed,
    Skipped,
    Interrupted,
}

impl Verdict {
    pub(super) fn of(count: &Count) -> Self {
        match (count.failed, count.skipped_suites.len()) {
            (0, 0) => Self::Passed,
            (0, _) => Self::Skipped,
            _ => Self::Failed,
        }
    }

    fn word(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::Skipped => "skipped",
            Self::Interrupted => "interrupted",
        }
    }
}

pub(super) struct Results {
    path: PathBuf,
    lines: Vec<[String; 4]>,
}

impl Results {
    /// Reads the file, which need not exist.
    pub(super) fn open(path: PathBuf) -> Outcome<Self> {
        let text = match fs::read_to_string(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => String::new(),
            read => read.map_err(|error| format!("{}: {error}", path.display()))?,
        };
        let parse = |line: &str| {
            let words: Vec<_> = line.split(' ').map(str::to_owned).collect();
            let invalid = |_| format!("{}: delete the invalid line {line:?}", path.display());
            words.try_into().map_err(invalid)
        };
        let lines = text.lines().map(parse).collect::<Outcome<_>>()?;
        Ok(Self { path, lines })
    }

    /// Replaces the result of `part`, and saves the file atomically.
    pub(super) fn record(
        &mut self,
        part: &str,
        commit: &str,
        verdict: Verdict,
        seconds: u64,
    ) -> Outcome<()> {
        self.lines.retain(|[name, ..]| name != part);
        self.lines
            .push([part, commit, verdict.word(), &seconds.to_string()].map(str::to_owned));
        let text: String = self
            .lines
            .iter()
            .map(|line| line.join(" ") + "\n")
            .collect();
        let draft = self.path.with_extension("new");
        let saved = fs::write(&draft, text).and_then(|()| fs::rename(&draft, &self.path));
        saved.map_err(|error| format!("{}: {error}", self.path.display()))
    }

    /// Returns whether `part` has yet to pass at `commit`.
    pub(super) fn is_stale(&self, part: &str, commit: &str) -> bool {
        let has_passed = |[_, tested, verdict, _]: &[String; 4]| {
            tested == commit && verdict == Verdict::Passed.word()
        };
        commit.ends_with(MODIFIED) || !self.find(part).is_some_and(has_passed)
    }

    /// Puts the parts that never ran first, and then those that ran longest ago.
    pub(super) fn sort_stalest_first(&self, parts: &mut [Part<'_>]) {
        parts.sort_by_key(|part| self.lines.iter().position(|[name, ..]| *name == part.name));
    }

    pub(super) fn describe(&self, part: &str, commit: &str) -> String {
        let state = if self.is_stale(part, commit) {
            "stale"
        } else {
            "current"
        };
        let last = match self.find(part) {
            Some([_, tested, verdict, seconds]) => format!("{verdict} at {tested}, {seconds} s"),
            None => "never ran".to_owned(),
        };
        format!("{state:8}{part:55} {last}")
    }

    fn find(&self, part: &str) -> Option<&[String; 4]> {
        self.lines.iter().find(|[name, ..]| name == part)
    }
}

/// Names the state of the working tree.
pub(super) fn checked_out() -> Outcome<String> {
    let git = |arguments: &[&str]| output(Command::new("git").args(arguments).current_dir(root()));
    let mut commit = git(&["rev-parse", "--short=12", "HEAD"])?.trim().to_owned();
    if !git(&["--no-optional-locks", "status", "--porcelain"])?.is_empty() {
        commit.push_str(MODIFIED);
    }
    Ok(commit)
}
