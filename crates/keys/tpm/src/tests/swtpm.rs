//! Runs a private swtpm, and tpm2-tools against it.

use std::io::ErrorKind;
use std::os::unix::net::UnixStream;
use std::path::PathBuf;
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use tempfile::TempDir;

use super::skip::skip;
use super::tether::tether;
use super::wait::eventually;

const STARTED_UP: &str = "--tpm2 --flags startup-clear";

pub(super) struct Swtpm {
    pub(super) socket: PathBuf,
    pub(super) folder: TempDir,
    process: Child,
}

impl Swtpm {
    /// Starts a new TPM, or reports the test as skipped.
    pub(super) fn start() -> Option<Self> {
        Self::start_with(STARTED_UP)
    }

    pub(super) fn start_with(options: &str) -> Option<Self> {
        for program in ["swtpm", "tpm2_getcap"] {
            let outcome = Command::new(program).arg("--version").output();
            if outcome.is_err_and(|error| error.kind() == ErrorKind::NotFound) {
                skip(&format!("{program} is not installed"));
                return None;
            }
        }
        let folder = TempDir::new().unwrap();
        Some(Self {
            socket: folder.path().join("tpm"),
            process: spawn(&folder, options),
            folder,
        })
    }

    /// Restarts the TPM without an orderly shutdown.
    pub(super) fn cut_power(&mut self) {
        self.kill();
        self.process = spawn(&self.folder, STARTED_UP);
    }

    pub(super) fn kill(&mut self) {
        self.process.kill().unwrap();
        self.process.wait().unwrap();
    }

    /// Runs a line of tpm2-tools in the TPM's folder.
    pub(super) fn try_run(&self, line: &str) -> Output {
        let mut words = line.split_whitespace();
        let mut tool = Command::new(words.next().unwrap());
        tool.env("TPM2TOOLS_TCTI", "swtpm:path=tpm");
        tool.args(words).current_dir(&self.folder).output().unwrap()
    }

    /// Runs a line that must succeed, and returns its output.
    pub(super) fn run(&self, line: &str) -> String {
        let output = self.try_run(line);
        assert!(output.status.success(), "{line}: {output:?}");
        String::from_utf8(output.stdout).unwrap()
    }

    pub(super) fn extend_pcr(&self, index: u8) {
        self.run(&format!("tpm2_pcrextend {index}:sha256={index:064}"));
    }

    pub(super) fn lockout_counter(&self) -> u32 {
        let properties = self.run("tpm2_getcap properties-variable");
        let (_, rest) = properties.split_once("LOCKOUT_COUNTER: 0x").unwrap();
        u32::from_str_radix(rest.lines().next().unwrap(), 16).unwrap()
    }

    /// Lists the handles of all objects and sessions.
    pub(super) fn handles(&self) -> String {
        ["transient", "persistent", "loaded-session", "saved-session"]
            .map(|kind| self.run(&format!("tpm2_getcap handles-{kind}")))
            .concat()
    }
}

impl Drop for Swtpm {
    fn drop(&mut self) {
        self.kill();
    }
}

fn spawn(folder: &TempDir, options: &str) -> Child {
    let path = folder.path().display();
    let mut swtpm = Command::new("swtpm");
    swtpm.arg("socket").args(options.split_whitespace());
    swtpm.args(["--tpmstate", &format!("dir={path}")]);
    swtpm.args(["--server", &format!("type=unixio,path={path}/tpm")]);
    // tpm2-tools expect the control channel under this name.
    swtpm.args(["--ctrl", &format!("type=unixio,path={path}/tpm.ctrl")]);
    let process = tether(&mut swtpm).stderr(Stdio::null()).spawn().unwrap();
    for socket in ["tpm", "tpm.ctrl"] {
        eventually("swtpm listens", Duration::from_secs(60), || {
            UnixStream::connect(folder.path().join(socket)).ok()
        });
    }
    process
}
