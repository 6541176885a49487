//! An emulated ARM64 machine that runs the checks of `conformance/arm64`. It has its own kernel,
//! because qemu-user has no seccomp.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::Outcome;
use crate::count::Count;
use crate::run::{root, run, run_and_keep, target};
use crate::server::empty;
use crate::tools::{CURL, JQ, OPENSC, Tool, install, tool};

const CPIO: Tool = tool(&["cpio", "--version"], "cpio", "cpio");
const CLIENTS: &[Tool] = &[CURL, JQ, OPENSC];

/// The kernel's page size, and qemu's name of the processor.
#[derive(Clone, Copy)]
pub(super) struct Hardware(&'static str, &'static str);

/// Has only the instructions of Armv8.0.
pub(super) const BASELINE: Hardware = Hardware("4k", "cortex-a72");
pub(super) const LARGE_PAGES: Hardware = Hardware("16k", "neoverse-n1");

pub(super) struct Machine {
    /// The cached emulator, kernels and root file system.
    system: PathBuf,
    /// The files that are added to the root file system.
    overlay: PathBuf,
}

impl Machine {
    /// Prepares a machine whose own files are in `folder`.
    pub(super) fn prepare(folder: &Path) -> Outcome<Self> {
        install(&[CPIO])?;
        let system = target()?.join("arm64-machine");
        run(script("build-machine").arg(&system))?;
        let overlay = folder.join("overlay");
        Ok(Self { system, overlay })
    }

    /// Adds `file` as `/files/{name}`.
    pub(super) fn add(&self, name: &str, file: &Path) -> Outcome<()> {
        let copy = self.place(&Path::new("/files").join(name))?;
        let copied = fs::copy(file, copy).map(drop);
        copied.map_err(|error| format!("{}: {error}", file.display()))
    }

    /// Adds a symbolic link at `path`.
    pub(super) fn link(&self, path: &Path, original: &str) -> Outcome<()> {
        symlink(original, self.place(path)?).map_err(|error| format!("{}: {error}", path.display()))
    }

    /// Adds a data folder that the host's `strongroom` in `programs` has written.
    pub(super) fn add_data_folder(&self, programs: &Path) -> Outcome<()> {
        install(CLIENTS)?;
        let folder = self.overlay.join("files/x86-64");
        empty(&folder)?;
        let mut command = script("data-folder");
        run(command.arg("write").arg(programs).current_dir(folder))
    }

    /// Boots the machine, and runs these functions of `conformance/arm64/checks`.
    pub(super) fn check(&self, Hardware(pages, cpu): Hardware, checks: &[&str]) -> Outcome<Count> {
        let mut command = script("boot");
        command.args([&self.system, &self.overlay]);
        let (printed, succeeded) = run_and_keep(command.args([pages, cpu, &checks.join(",")]))?;
        Ok(Count::of_suite(&printed, succeeded))
    }

    /// Returns the host's path for the machine's `path`, and creates its parent.
    fn place(&self, path: &Path) -> Outcome<PathBuf> {
        let place = self.overlay.join(path.strip_prefix("/").unwrap_or(path));
        let parent = place.parent().unwrap_or(&self.overlay);
        fs::create_dir_all(parent).map_err(|error| format!("{}: {error}", parent.display()))?;
        Ok(place)
    }
}

fn script(name: &str) -> Command {
    Command::new(root().join("conformance/arm64").join(name))
}
