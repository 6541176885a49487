//! The files on which a part's result depends, and their digest.
//!
//! A file counts for every part unless a rule here gives it to some. Pages and the code of suites
//! count for the parts whose files name them. In doubt, a file counts.

#[cfg(test)]
mod tests;

use std::cell::OnceCell;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::SystemTime;
use std::{env, fs};

use crate::Outcome;
use crate::run::output;

/// Variables that name programs to test instead of those built from the sources.
const REPLACEMENTS: [&str; 3] = [
    super::packaged::VARIABLE,
    "STRONGROOM_OLD",
    "STRONGROOM_OLD_FORMAT",
];
/// Variables that change a published package, but not the result of a test.
const PACKAGE_SETTINGS: [&str; 3] = ["DEBFULLNAME", "DEBEMAIL", "AWS_LC_SYS_NO_JITTER_ENTROPY"];
const SUITES: &str = "conformance/";
const SUPPORT: &str = "conformance/support/";
/// The folders whose Markdown files are pages, like those in the root.
const PAGE_FOLDERS: [&str; 2] = ["docs", "recipes"];
/// Keeps a command line short enough.
const FILES_PER_COMMAND: usize = 1000;
/// Stands for the digest of a file that changed during a run.
const UNSTABLE: &str = "unstable";

/// What a part reads.
#[derive(Clone)]
pub(super) enum Inputs {
    /// The shared files, the files that begin with one of these paths, and the files that they name.
    Sources(Vec<String>),
    /// Every file.
    Tree,
    /// Every file, the commit, which a published program names, and the settings of a package.
    Commit,
}

impl Inputs {
    /// The shared files alone, which include the sources of the programs.
    pub(super) const PROGRAMS: Self = Self::Sources(Vec::new());

    pub(super) fn with(path: &str) -> Self {
        Self::Sources(vec![path.to_owned()])
    }
}

/// The files that Git tracks or would add, as they are on disk.
pub(super) struct Tree {
    root: PathBuf,
    commit: String,
    digests: BTreeMap<String, String>,
    /// Reveals a change that was undone before the next reading.
    modified: BTreeMap<String, Option<SystemTime>>,
    /// The digest of the files that count for every part.
    shared: OnceCell<String>,
    scripts: BTreeMap<String, Script>,
    /// The digests of the programs that [`REPLACEMENTS`] name.
    replacements: Vec<(&'static str, Vec<String>)>,
}

/// A file that can name others.
struct Script {
    text: String,
    /// The beginnings of the paths that it may read.
    named: OnceCell<BTreeSet<String>>,
}

impl Tree {
    pub(super) fn read(root: &Path) -> Outcome<Self> {
        let list = ["ls-files", "-z", "-co", "--exclude-standard"];
        let listed = output(git(root).args(list))?;
        // The list still has a file that was deleted without telling Git.
        let paths = listed.split('\0').filter(|path| root.join(path).is_file());
        let paths: Vec<_> = paths.map(str::to_owned).collect();
        let time = |path: &String| {
            let file = fs::metadata(root.join(path));
            (path.clone(), file.and_then(|file| file.modified()).ok())
        };
        let modified = paths.iter().map(time).collect();
        let digests = digest_files(root, &paths)?;
        let mut scripts = BTreeMap::new();
        for path in paths.iter().filter(|path| can_name_others(path)) {
            let bytes = fs::read(root.join(path)).map_err(|error| format!("{path}: {error}"))?;
            let (text, named) = (String::from_utf8_lossy(&bytes).into(), OnceCell::new());
            scripts.insert(path.clone(), Script { text, named });
        }
        let mut replacements = Vec::new();
        for name in REPLACEMENTS {
            if let Some(path) = env::var_os(name) {
                let path = fs::canonicalize(path).map_err(|error| format!("{name}: {error}"))?;
                replacements.push((name, digest_files(root, &[path])?));
            }
        }
        Ok(Self {
            root: root.to_owned(),
            commit: output(git(root).args(["rev-parse", "HEAD"]))?,
            digests: paths.into_iter().zip(digests).collect(),
            modified,
            shared: OnceCell::new(),
            scripts,
            replacements,
        })
    }

    /// Returns the same tree as it is now.
    pub(super) fn read_again(&self) -> Outcome<Self> {
        Self::read(&self.root)
    }

    /// Marks what has changed since the tree was read, so that no digest with it matches a later
    /// one. The mark stays if the change is undone, because a build may contain the change.
    pub(super) fn mark_changes(&mut self) -> Outcome<()> {
        let now = self.read_again()?;
        let paths = self.digests.keys().chain(now.digests.keys());
        let changed = paths.filter(|path| {
            self.digests.get(*path) != now.digests.get(*path)
                || self.modified.get(*path) != now.modified.get(*path)
        });
        for path in changed.cloned().collect::<Vec<_>>() {
            self.digests.insert(path, UNSTABLE.to_owned());
        }
        self.shared.take();
        if self.commit != now.commit {
            UNSTABLE.clone_into(&mut self.commit);
        }
        if self.replacements != now.replacements {
            self.replacements = vec![(UNSTABLE, Vec::new())];
        }
        Ok(())
    }

    /// Returns the key of a result: the digest of `inputs` and of any replaced programs.
    pub(super) fn key(&self, inputs: &Inputs) -> String {
        digest_of(&(self.digest(inputs), &self.replacements))
    }

    /// Returns the digest of the names, contents and executable bits of `inputs`.
    pub(super) fn digest(&self, inputs: &Inputs) -> String {
        match inputs {
            Inputs::Commit => digest_of(&(
                &self.digests,
                &self.commit,
                PACKAGE_SETTINGS.map(env::var_os),
            )),
            Inputs::Tree => digest_of(&self.digests),
            Inputs::Sources(paths) => {
                let shared = self.shared.get_or_init(|| {
                    let files = self.digests.iter().filter(|(path, _)| is_shared(path));
                    digest_of(&files.collect::<Vec<_>>())
                });
                let reached = self.reached_from(paths).into_iter();
                let reached = reached.map(|path| (path, self.digests.get(path)));
                digest_of(&(shared, reached.collect::<Vec<_>>()))
            }
        }
    }

    /// Returns the files that begin with `paths`, and those that they name, directly or not.
    fn reached_from(&self, paths: &[String]) -> BTreeSet<&str> {
        let (mut reached, mut pending) = (BTreeSet::new(), paths.to_vec());
        let (mut seen, mut suites) = (BTreeSet::new(), BTreeSet::new());
        while let Some(prefix) = pending.pop() {
            if !seen.insert(prefix.clone()) {
                continue;
            }
            for path in self.beginning_with(&prefix) {
                if !reached.insert(path) {
                    continue;
                }
                // A test can use every fixture and helper of its folder.
                if let Some(folder) = suite_folder(path).filter(|folder| suites.insert(*folder)) {
                    let helpers = self.beginning_with(folder).filter(|path| !is_test(path));
                    pending.extend(helpers.map(str::to_owned));
                }
                if let Some(Script { text, named }) = self.scripts.get(path) {
                    let named = named.get_or_init(|| self.named_by(path, text));
                    pending.extend(named.difference(&seen).cloned());
                }
            }
        }
        reached
    }

    /// Returns the beginnings of the paths that a file may read.
    fn named_by(&self, path: &str, text: &str) -> BTreeSet<String> {
        let starts_pytest = text.contains("\"pytest\"");
        let mut named = BTreeSet::new();
        for line in text.lines().map(str::trim_start) {
            let is_import = line.starts_with("from ") || line.starts_with("import ");
            // Elsewhere, a word such as `s3` names a service and not a folder.
            let marks = ["conformance", "parents[", "parent.parent", "../"];
            let can_name_suite = starts_pytest || marks.iter().any(|mark| line.contains(mark));
            for word in words(line) {
                named.extend(pages_named(word));
                if is_import || word.ends_with(".py") {
                    named.extend(self.modules_named(word, path));
                }
                if can_name_suite {
                    named.extend(suites_named(word));
                }
            }
        }
        named
    }

    /// Returns the Python files with that name among the support modules and the user's suite.
    fn modules_named(&self, word: &str, user: &str) -> Vec<String> {
        let module = word.trim_end_matches(".py").rsplit(['/', '.']).next();
        let end = format!("/{}.py", module.unwrap_or_default());
        let folders = [SUPPORT].into_iter().chain(suite_folder(user));
        let files = folders.flat_map(|folder| self.beginning_with(folder));
        let found = files.filter(|path| path.ends_with(&end));
        found.map(str::to_owned).collect()
    }

    fn beginning_with<'t>(&'t self, prefix: &str) -> impl Iterator<Item = &'t str> + use<'t> {
        let prefix = prefix.to_owned();
        let later = self.digests.range(prefix.clone()..);
        let paths = later.map(|(path, _)| path.as_str());
        paths.take_while(move |path| path.starts_with(&prefix))
    }
}

/// Returns whether a file counts for every part. Scripts and lists of packages in a suite's folder
/// do, because xtask also uses them to prepare other suites.
fn is_shared(path: &str) -> bool {
    let is_suite_code = suite_folder(path).is_some() && has_extension(path, &["py", "js"]);
    let is_in_pages = |(folder, _)| PAGE_FOLDERS.contains(&folder);
    let is_page = has_extension(path, &["md"]) && path.split_once('/').is_none_or(is_in_pages);
    !(is_suite_code
        || is_page
        || path.starts_with("xtask/mutants/")
        || path.starts_with(".github/"))
}

fn can_name_others(path: &str) -> bool {
    path.starts_with(SUITES) || path.starts_with("xtask/mutants/")
}

/// Returns `conformance/NAME/` for a file below it, unless that is the folder of support modules.
fn suite_folder(path: &str) -> Option<&str> {
    let (name, _) = path.strip_prefix(SUITES)?.split_once('/')?;
    let folder = path.get(..=SUITES.len() + name.len());
    folder.filter(|folder| *folder != SUPPORT)
}

fn is_test(path: &str) -> bool {
    let name = path.rsplit('/').next().unwrap_or_default();
    name.starts_with("test_") && has_extension(path, &["py"])
}

fn has_extension(path: &str, extensions: &[&str]) -> bool {
    let found = Path::new(path).extension().unwrap_or_default();
    extensions.iter().any(|extension| found == *extension)
}

/// Splits a line into the words that could be paths. `docs/{name}.md` begins with the word `docs/`.
fn words(line: &str) -> impl Iterator<Item = &str> {
    let words = line.split(|letter: char| !letter.is_alphanumeric() && !"/._-".contains(letter));
    let words = words.map(|word| word.trim_end_matches('.'));
    words.filter(|word| !word.is_empty())
}

/// Returns the page, or the beginning of the pages, in a path such as `../docs/a.md`.
fn pages_named(word: &str) -> Option<String> {
    let mut rest = word;
    loop {
        let (first, later) = rest.split_once('/').unwrap_or((rest, ""));
        if PAGE_FOLDERS.contains(&first) || has_extension(first, &["md"]) {
            return Some(rest.to_owned());
        }
        rest = Some(later).filter(|later| !later.is_empty())?;
    }
}

/// Returns the folders of the suites that could be in a path.
fn suites_named(word: &str) -> impl Iterator<Item = String> {
    let folders = word.split('/').map(|name| format!("{SUITES}{name}/"));
    folders.filter(|folder| folder != SUPPORT)
}

fn digest_files(root: &Path, paths: &[impl AsRef<Path>]) -> Outcome<Vec<String>> {
    let mut digests = Vec::new();
    for paths in paths.chunks(FILES_PER_COMMAND) {
        let mut command = git(root);
        command.args(["hash-object", "--no-filters", "--"]);
        let printed = output(command.args(paths.iter().map(AsRef::as_ref)))?;
        for (path, digest) in paths.iter().zip(printed.lines()) {
            let path = root.join(path);
            let file = fs::metadata(&path).map_err(|error| format!("{}: {error}", path.display()));
            digests.push(format!("{digest} {}", file?.permissions().mode() & 0o100));
        }
    }
    Ok(digests)
}

/// Another version of Rust may compute other digests, which only makes results stale.
fn digest_of(value: &impl Hash) -> String {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    format!("{:016x}", hasher.finish())
}

fn git(root: &Path) -> Command {
    let mut command = Command::new("git");
    command.current_dir(root);
    command
}
