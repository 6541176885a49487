//! Runs a program under a memory limit. This needs root.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::Outcome;

/// A memory limit without swap.
pub(crate) enum Cgroup {
    /// A child of this process's cgroup of version 1, which is removed with this value.
    Child(PathBuf),
    /// A scope with this many bytes. In version 2, a cgroup with processes cannot limit children.
    Scope(u64),
}

impl Cgroup {
    pub(super) fn create(bytes: u64) -> Outcome<Self> {
        let fault = |error| format!("cannot create a cgroup: {error}");
        let membership = fs::read_to_string("/proc/self/cgroup").map_err(fault)?;
        let Some((_, own)) = membership
            .lines()
            .find_map(|line| line.split_once(":memory:/"))
        else {
            return Ok(Self::Scope(bytes));
        };
        let name = format!("strongroom-{}", std::process::id());
        let folder = Path::new("/sys/fs/cgroup/memory").join(own).join(name);
        fs::create_dir(&folder).map_err(fault)?;
        let cgroup = Self::Child(folder.clone());
        fs::write(folder.join("memory.limit_in_bytes"), bytes.to_string()).map_err(fault)?;
        fs::write(folder.join("memory.swappiness"), "0").map_err(fault)?;
        Ok(cgroup)
    }

    /// Returns a command that enters the cgroup and then becomes `program`.
    pub(super) fn command(&self, program: &Path) -> Command {
        let mut command;
        match self {
            Self::Child(folder) => {
                command = Command::new("sh");
                command
                    .args(["-c", r#"echo $$ >"$0/cgroup.procs" && exec "$@""#])
                    .arg(folder);
            }
            Self::Scope(bytes) => {
                command = Command::new("systemd-run");
                command.args(["--scope", "--quiet", "--property=MemorySwapMax=0"]);
                command.arg(format!("--property=MemoryMax={bytes}"));
            }
        }
        command.arg(program);
        command
    }
}

impl Drop for Cgroup {
    fn drop(&mut self) {
        if let Self::Child(folder) = self
            && let Err(error) = fs::remove_dir(&folder)
        {
            eprintln!("{}: {error}", folder.display());
        }
    }
}
