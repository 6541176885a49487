//! Runs other programs: shown before they start, their output passed on while it is read.

#[cfg(test)]
mod tests;

use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::thread;

use crate::Outcome;
use crate::group::Group;
use crate::limit::Watch;
use crate::silence::Silence;

/// How a line ends that names a command which took too long.
pub(crate) const OVERDUE: &str = "was ended: its time was over";

/// Runs a command, and returns its output and whether it succeeded.
pub(crate) type Runner = fn(&mut Command) -> Outcome<(String, bool)>;

/// The root of the workspace.
pub(crate) fn root() -> &'static Path {
    let manifest = Path::new(env!("CARGO_MANIFEST_DIR"));
    manifest.parent().unwrap_or(manifest)
}

/// The folder cargo builds into, which this program itself was built into.
pub(crate) fn target() -> Outcome<PathBuf> {
    let program = std::env::current_exe().map_err(|error| format!("own path: {error}"))?;
    let target = program.ancestors().nth(2);
    target
        .map(Path::to_owned)
        .ok_or_else(|| "this program lies in no target folder".to_owned())
}

/// The cargo that started this program.
pub(crate) fn cargo() -> Command {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.current_dir(root());
    command
}

/// Runs `command`, a build by cargo, with `flags` for the compiler and `folder` as its target folder, and returns where in there the
/// folders of its profiles lie. What only the build runs is built without the flags, for the target is named.
pub(crate) fn build_with_flags(
    command: &mut Command,
    flags: &[&str],
    folder: &Path,
) -> Outcome<PathBuf> {
    let host = host()?;
    // Separated as here, flags may have spaces.
    command.env("CARGO_ENCODED_RUSTFLAGS", flags.join("\u{1f}"));
    command.env("CARGO_BUILD_TARGET", &host);
    run(command.env("CARGO_TARGET_DIR", folder))?;
    Ok(folder.join(host))
}

/// Returns the target triple of this machine.
pub(crate) fn host() -> Outcome<String> {
    compiler_detail("host")
}

/// Returns a value that `rustc -vV` prints, such as "LLVM version".
pub(crate) fn compiler_detail(name: &str) -> Outcome<String> {
    let printed = output(Command::new("rustc").arg("-vV").current_dir(root()))?;
    let value = printed
        .lines()
        .find_map(|line| line.strip_prefix(name)?.strip_prefix(": "));
    value
        .map(str::to_owned)
        .ok_or_else(|| format!("rustc does not print its {name}"))
}

/// Returns the folder of Rust's standard library for `triple`. It need not exist.
pub(crate) fn standard_library(triple: &str) -> Outcome<PathBuf> {
    let mut rustc = Command::new("rustc");
    rustc.args(["--print", "target-libdir", "--target", triple]);
    Ok(output(rustc.current_dir(root()))?.trim().into())
}

/// Runs `command` and fails unless it succeeds.
pub(crate) fn run(command: &mut Command) -> Outcome<()> {
    println!("$ {}", shown(command));
    let mut child = command
        .spawn()
        .map_err(|error| unstartable(command, &error))?;
    let watch = Watch::over(&child);
    let status = child.wait().map_err(|error| unstartable(command, &error))?;
    match (watch.was_ended(), status.success()) {
        (true, _) => Err(overdue(command)),
        (false, true) => Ok(()),
        (false, false) => Err(format!("{} failed: {status}", shown(command))),
    }
}

/// Runs `command`, passes its output on, and returns it with whether it succeeded.
pub(crate) fn run_and_keep(command: &mut Command) -> Outcome<(String, bool)> {
    println!("$ {}", shown(command));
    keep(command, io::stdout(), io::stderr())
}

/// As [`run_and_keep`], but passes the output on when the command has ended: something else runs beside it.
pub(crate) fn run_beside(command: &mut Command) -> Outcome<(String, bool)> {
    let (text, succeeded) = run_quietly(command)?;
    println!("$ {}\n{text}", shown(command));
    Ok((text, succeeded))
}

/// As [`run_and_keep`], but prints nothing.
pub(crate) fn run_quietly(command: &mut Command) -> Outcome<(String, bool)> {
    keep(command, io::sink(), io::sink())
}

/// As [`run`], but prints the output when the command has ended.
pub(crate) fn run_buffered(command: &mut Command) -> Outcome<()> {
    match run_beside(command)? {
        (_, true) => Ok(()),
        (_, false) => Err(format!("{} failed", shown(command))),
    }
}

/// Runs `command`, copies its output to `out` and `errors`, and kills what it leaves running.
fn keep(
    command: &mut Command,
    out: impl Write + Send + 'static,
    errors: impl Write + Send + 'static,
) -> Outcome<(String, bool)> {
    let (mut child, watch, group) = start_watched(command)?;
    let silence = Silence::watch(child.id());
    let stdout = child.stdout.take().map(|pipe| silence.observe(pipe));
    let stderr = child.stderr.take().map(|pipe| silence.observe(pipe));
    let readers = [
        thread::spawn(move || pass_on(stdout, out)),
        thread::spawn(move || pass_on(stderr, errors)),
    ];
    let status = child.wait().map_err(|error| unstartable(command, &error))?;
    // A process that was left behind would keep the pipes open.
    drop(group);
    let text = readers
        .map(|reader| reader.join().unwrap_or_default())
        .concat();
    let reason = match (watch.was_ended(), silence.exceeded()) {
        (true, _) => overdue(command),
        (_, Some(limit)) => format!("{} was killed: no output for {limit:?}", shown(command)),
        (false, None) => return Ok((text, status.success())),
    };
    eprintln!("{reason}");
    Ok((text + &reason, false))
}

/// Starts `command` with nothing to read and its output kept, to be ended when the time of its part is over.
fn start_watched(command: &mut Command) -> Outcome<(Child, Watch, Group)> {
    command.stdin(Stdio::null());
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    let group = Group::around(command)?;
    let child = command.spawn();
    let child = child.map_err(|error| unstartable(command, &error))?;
    let watch = Watch::over(&child);
    Ok((child, watch, group))
}

/// Runs `command` silently and returns its standard output.
pub(crate) fn output(command: &mut Command) -> Outcome<String> {
    let (child, _watch, _group) = start_watched(command)?;
    let done = child.wait_with_output();
    let done = done.map_err(|error| unstartable(command, &error))?;
    if !done.status.success() {
        let reason = String::from_utf8_lossy(&done.stderr);
        return Err(format!("{} failed:\n{reason}", shown(command)));
    }
    Ok(String::from_utf8_lossy(&done.stdout).into_owned())
}

/// The files of the tree that git knows or would take in, below the root; with `pattern` only those.
pub(crate) fn files_of_git(pattern: Option<&str>) -> Outcome<Vec<String>> {
    let mut listing = Command::new("git");
    listing.current_dir(root());
    listing.args(["ls-files", "--cached", "--others", "--exclude-standard"]);
    let known = output(listing.args(pattern))?;
    // One that was removed without telling git is still in its list.
    let there = known.lines().filter(|name| root().join(name).is_file());
    Ok(there.map(str::to_owned).collect())
}

/// Whether `command` can be run at all.
pub(crate) fn exists(command: &mut Command) -> bool {
    let quiet = command
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null());
    quiet.status().is_ok_and(|status| status.success())
}

fn pass_on(from: Option<impl Read>, mut to: impl Write) -> String {
    let mut text = String::new();
    let Some(from) = from else { return text };
    for line in BufReader::new(from).split(b'\n').map_while(Result::ok) {
        let line = String::from_utf8_lossy(&line);
        // A closed terminal must not stop the count.
        let _unwritten = writeln!(to, "{line}");
        text.push_str(&line);
        text.push('\n');
    }
    text
}

/// `command` as it is shown.
pub(crate) fn shown(command: &Command) -> String {
    let program = Path::new(command.get_program());
    let name = program.file_name().unwrap_or(command.get_program());
    let words = std::iter::once(name).chain(command.get_args());
    words
        .map(|word| word.to_string_lossy())
        .collect::<Vec<_>>()
        .join(" ")
}

/// What is said of a command that was ended because its time was over.
fn overdue(command: &Command) -> String {
    format!("{} {OVERDUE}", shown(command))
}

fn unstartable(command: &Command, error: &std::io::Error) -> String {
    format!("{} cannot be run: {error}", shown(command))
}
