//! The binary that is shipped, and the folder a container is made of. What the machine beside it has must not matter, so it is
//! run where there is nothing else, by the commands of the Containerfile.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Instant;

use crate::Outcome;
use crate::bench::build_profiled;
use crate::licenses::{IMAGE, TOKEN_IMAGE, write_notices};
use crate::limit::Watch;
use crate::roots;
use crate::run::{host, output, root, run, target};
use crate::server::{
    LIBRARY, TOKEN, build, build_library, build_token, descendants, empty, first_line, member,
    resident_kib,
};
use crate::tools::{Tool, tool};

pub(crate) const BUILDAH: Tool = tool(&["buildah", "--version"], "buildah", "Buildah");

const CONTAINERFILE: &str = "Containerfile";
/// The user of the Containerfile.
const USER: &str = "65532";
/// The empty folders that the Containerfile copies. `tmp` holds sockets and temporary files.
const FOLDERS: [&str; 2] = ["data", "tmp"];
/// The folders with the notices and the SBOM of each image.
pub(crate) const NOTICES: &str = "notices";
const TOKEN_NOTICES: &str = "token-notices";

/// The compiled files that are shipped for one platform.
pub(crate) struct Programs {
    pub(crate) triple: String,
    pub(crate) server: PathBuf,
    pub(crate) library: PathBuf,
    pub(crate) token: PathBuf,
}

/// Builds the binary, runs it as a container would, and tells how large it is. What it did there is in no container that is made
/// afterwards.
pub(crate) fn release() -> Outcome<()> {
    build()?;
    try_and_lay_out(&target()?.join("dist").join("strongroom"))
}

/// The same with a binary that was compiled for what servers do.
pub(crate) fn release_profiled() -> Outcome<()> {
    try_and_lay_out(&build_profiled()?)
}

/// Runs `built` as a container would, and writes the build context of the images.
pub(crate) fn try_and_lay_out(built: &Path) -> Outcome<()> {
    refuse_test_hooks(built)?;
    let target = target()?;
    let figures = try_alone(built, &target.join("alone"))?;
    let container = target.join("container");
    let programs = Programs {
        triple: host()?,
        server: built.to_owned(),
        library: build_library()?,
        token: build_token()?,
    };
    let binary = write_context(&programs, &container)?;
    output(Command::new(container.join(TOKEN)).arg("--version"))?;
    let size = fs::metadata(&binary).map_err(|error| format!("{}: {error}", binary.display()))?;
    println!("{}: {} KiB; {figures}", binary.display(), size.len() / 1024);
    Ok(())
}

/// Replaces `context` with the build context of both images, and returns the server's path in it.
pub(crate) fn write_context(programs: &Programs, context: &Path) -> Outcome<PathBuf> {
    let binary = lay_out(&programs.server, context)?;
    for (built, name) in [(&programs.library, LIBRARY), (&programs.token, TOKEN)] {
        let copied = fs::copy(built, context.join(name));
        copied.map_err(|error| format!("{}: {error}", built.display()))?;
    }
    roots::write_bundle(context)?;
    write_notices(&IMAGE, &programs.triple, &context.join(NOTICES))?;
    write_notices(&TOKEN_IMAGE, &programs.triple, &context.join(TOKEN_NOTICES))?;
    Ok(binary)
}

/// Builds the server's image from `context`, as an archive. `architecture` is Debian's name for it.
pub(crate) fn build_image(context: &Path, archive: &Path, architecture: &str) -> Outcome<()> {
    let mut script = Command::new(root().join("packaging/release/build-image"));
    run(script.args([context, archive]).arg(architecture))
}

/// Refuses a binary that was built with debug assertions, which has the symbols of the movable clock.
pub(crate) fn refuse_test_hooks(built: &Path) -> Outcome<()> {
    const SYMBOL: &[u8] = b"moved_clock";
    let path = built.display();
    let bytes = fs::read(built).map_err(|error| format!("{path}: {error}"))?;
    if bytes.windows(SYMBOL.len()).any(|window| window == SYMBOL) {
        return Err(format!(
            "{path} has the hooks for tests; build it with --profile dist and without debug assertions"
        ));
    }
    Ok(())
}

/// Runs the commands of the Containerfile in `folder`. Returns how soon the server was ready, and what it takes.
fn try_alone(built: &Path, folder: &Path) -> Outcome<String> {
    lay_out(built, folder)?;
    let told = Instant::now();
    let alone = Alone::start(folder, &said("CMD")?)?;
    let ready = told.elapsed().as_millis();
    output(alone_in(folder).args(said("HEALTHCHECK")?))?;
    let resident = resident_kib(&alone.processes)?;
    alone.stop()?;
    Ok(format!(
        "ready after {ready} ms; {resident} KiB in memory at rest (both processes, code counts for each)"
    ))
}

/// Fills `folder` with the contents of the image, and a mount point for `/proc`.
fn lay_out(built: &Path, folder: &Path) -> Outcome<PathBuf> {
    empty(folder)?;
    for name in FOLDERS.into_iter().chain(["proc"]) {
        empty(&folder.join(name))?;
    }
    let binary = folder.join("strongroom");
    fs::copy(built, &binary).map_err(|error| format!("{}: {error}", built.display()))?;
    Ok(binary)
}

/// The words of an instruction of the Containerfile, which is written as a list.
fn said(instruction: &str) -> Outcome<Vec<String>> {
    let path = root().join(CONTAINERFILE);
    let text = fs::read_to_string(&path).map_err(|error| format!("{CONTAINERFILE}: {error}"))?;
    words(&text, instruction).ok_or_else(|| format!("{CONTAINERFILE} has no {instruction}"))
}

fn words(containerfile: &str, instruction: &str) -> Option<Vec<String>> {
    let mut lines = containerfile.lines();
    let line = lines.find(|line| line.split(' ').next() == Some(instruction))?;
    let (_, list) = line.split_once('[')?;
    let words = list.split('"').skip(1).step_by(2);
    Some(words.map(str::to_owned).collect())
}

/// Runs what follows with `folder` as its whole disk, without any privilege, and as the first process, as in a container.
fn alone_in(folder: &Path) -> Command {
    let mut command = Command::new("unshare");
    command.args(["--user", "--map-user", USER, "--map-group", USER]);
    command.args(["--pid", "--fork", "--kill-child", "--net"]);
    command.args(["--mount", "--mount-proc", "--root"]);
    command.arg(folder);
    command
}

/// A server that runs alone; ends with this value.
struct Alone {
    unshare: Child,
    processes: Vec<u32>,
}

impl Alone {
    /// Starts the server with `arguments`, and returns when it is ready.
    fn start(folder: &Path, arguments: &[String]) -> Outcome<Self> {
        let mut command = alone_in(folder);
        command.arg("/strongroom").args(arguments).arg("--json");
        let started = command.stdin(Stdio::null()).stdout(Stdio::piped()).spawn();
        let mut unshare = started.map_err(|error| format!("unshare (util-linux): {error}"))?;
        let line = unshare.stdout.take().map(first_line).unwrap_or_default();
        let processes = descendants(unshare.id()).split_off(1);
        let alone = Self { unshare, processes };
        match member(&line, "endpoint") {
            Some(_) => Ok(alone),
            None => Err("the binary does not run alone".to_owned()),
        }
    }

    /// Tells it to end as a container's engine does, and holds it to a good end.
    fn stop(mut self) -> Outcome<()> {
        let service = self.processes.first().ok_or("no process")?;
        output(Command::new("kill").arg(service.to_string()))?;
        let watch = Watch::over(&self.unshare);
        let ended = self.unshare.wait();
        if watch.was_ended() {
            return Err("the server did not end when it was told to".to_owned());
        }
        let status = ended.map_err(|error| format!("unshare: {error}"))?;
        if status.success() {
            Ok(())
        } else {
            Err(format!("the server did not end in order: {status}"))
        }
    }
}

impl Drop for Alone {
    fn drop(&mut self) {
        // What it started ends with it; it may have ended by itself, and waiting tells either way.
        let _ended = self.unshare.kill();
        let _status = self.unshare.wait();
    }
}

#[cfg(test)]
mod tests {
    use super::{FOLDERS, NOTICES, TOKEN, TOKEN_NOTICES, USER, words};

    #[test]
    fn each_image_has_its_own_notices() {
        for (text, folder) in [
            (include_str!("../../Containerfile"), NOTICES),
            (include_str!("../../Containerfile.token"), TOKEN_NOTICES),
        ] {
            assert!(text.contains(&format!("\nCOPY {folder} /usr/share/doc/strongroom/\n")));
        }
    }

    #[test]
    fn the_image_has_the_folders_with_which_the_binary_is_tested() {
        let lines = include_str!("../../Containerfile").lines();
        let copies = lines.filter(|line| line.starts_with("COPY --chown"));
        let folders: Vec<_> = copies.filter_map(|line| line.rsplit('/').next()).collect();
        assert_eq!(folders, FOLDERS);
    }

    #[test]
    fn the_token_image_copies_what_is_laid_out_and_admits_the_server() {
        let text = include_str!("../../Containerfile.token");
        for line in text.lines().filter(|line| line.starts_with("COPY")) {
            let source = line.rsplit(' ').nth(1).unwrap();
            let is_built = [TOKEN, TOKEN_NOTICES].contains(&source);
            assert!(is_built || FOLDERS.contains(&source), "{line}");
        }
        assert_eq!(
            words(text, "ENTRYPOINT").unwrap()[1..],
            ["--allow-user", USER]
        );
    }

    #[test]
    fn instructions_are_read() {
        let text = "FROM scratch\nHEALTHCHECK --interval=2s CMD [\"/a\", \"b\"]\nCMD [\"c d\"]\n";
        for (instruction, wanted) in [
            ("HEALTHCHECK", Some("/a b")),
            ("CMD", Some("c d")),
            ("ENTRYPOINT", None),
        ] {
            let found = words(text, instruction);
            assert_eq!(found.map(|words| words.join(" ")).as_deref(), wanted);
        }
    }
}
