//! Runs a program under a memory limit. This needs root.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;

use crate::Outcome;

/// The lists of `memory.stat` that the kernel cannot reclaim without swap. They include tmpfs.
const UNRECLAIMABLE: [&str; 3] = ["active_anon", "inactive_anon", "unevictable"];
const SAMPLING_INTERVAL: Duration = Duration::from_millis(20);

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

    /// Runs `work`, and also returns the most unreclaimable bytes meanwhile. `member` is a process
    /// in the cgroup. The kernel's own peak includes the page cache, which grows up to any limit.
    pub(super) fn peak_during<T>(
        &self,
        member: u32,
        work: impl FnOnce() -> Outcome<T>,
    ) -> Outcome<(T, u64)> {
        let path = self.folder(member)?.join("memory.stat");
        let (running, ended) = channel::<()>();
        let sampler = std::thread::spawn(move || -> Outcome<u64> {
            let mut peak = unreclaimable_bytes(&path)?;
            while ended.recv_timeout(SAMPLING_INTERVAL) == Err(RecvTimeoutError::Timeout) {
                peak = peak.max(unreclaimable_bytes(&path)?);
            }
            Ok(peak)
        });
        let result = work();
        drop(running);
        let peak = sampler.join().map_err(|_| "the memory sampler panicked")?;
        Ok((result?, peak?))
    }

    fn folder(&self, member: u32) -> Outcome<PathBuf> {
        if let Self::Child(folder) = self {
            return Ok(folder.clone());
        }
        let path = format!("/proc/{member}/cgroup");
        let membership = fs::read_to_string(&path).map_err(|error| format!("{path}: {error}"))?;
        let name = membership
            .lines()
            .find_map(|line| line.strip_prefix("0::/"))
            .ok_or_else(|| format!("{path}: no cgroup of version 2"))?;
        Ok(Path::new("/sys/fs/cgroup").join(name))
    }
}

fn unreclaimable_bytes(path: &Path) -> Outcome<u64> {
    let stat = fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))?;
    let bytes = |name: &str| {
        stat.lines()
            .find_map(|line| line.strip_prefix(name)?.trim().parse::<u64>().ok())
            .ok_or_else(|| format!("{}: no {name}", path.display()))
    };
    UNRECLAIMABLE.into_iter().map(bytes).sum()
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
