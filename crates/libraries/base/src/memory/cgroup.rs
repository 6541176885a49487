//! Reads the memory limit of a process from the cgroup file system, version 1 or 2 (cgroups(7)).

use std::fs;
use std::path::{Path, PathBuf};

/// The most cgroups that are searched for a process.
const SEARCHED_MAX: usize = 10_000;
/// The files that hold a limit. `memory.high` counts as a limit because above it the kernel slows a
/// process down until it is of no use.
const LIMIT_FILES: [&str; 3] = ["memory.max", "memory.high", "memory.limit_in_bytes"];

/// Returns the lowest limit on `process`. `membership` is its `/proc/PID/cgroup`, or empty.
pub(super) fn limit(mount: &Path, membership: &str, process: u32) -> Option<usize> {
    let legacy = mount.join("memory");
    let (root, controller) = match legacy.join("memory.limit_in_bytes").exists() {
        true => (legacy.as_path(), "memory"),
        false => (mount, ""),
    };
    // Search for the cgroup if `membership` does not lead to it: a systemd unit can hide /proc, and
    // a container may mount only its own part of the hierarchy.
    let own = listed_path(membership, controller)
        .map(|path| root.join(path))
        .filter(|group| contains(group, process))
        .or_else(|| search(root, process))
        .unwrap_or_else(|| root.to_owned());
    own.ancestors()
        .take_while(|group| group.starts_with(root))
        .flat_map(|group| LIMIT_FILES.map(|name| group.join(name)))
        .filter_map(|file| fs::read_to_string(file).ok()?.trim().parse().ok())
        .chain(inherited_limit(&own))
        .min()
}

fn listed_path<'m>(membership: &'m str, controller: &str) -> Option<&'m str> {
    membership.lines().find_map(|line| {
        let (_, line) = line.split_once(':')?;
        let (controllers, path) = line.split_once(":/")?;
        controllers
            .split(',')
            .any(|name| name == controller)
            .then_some(path)
    })
}

fn contains(group: &Path, process: u32) -> bool {
    fs::read_to_string(group.join("cgroup.procs"))
        .is_ok_and(|members| members.lines().any(|member| member.parse() == Ok(process)))
}

fn search(root: &Path, process: u32) -> Option<PathBuf> {
    let mut pending = vec![root.to_owned()];
    for _ in 0..SEARCHED_MAX {
        let group = pending.pop()?;
        if contains(&group, process) {
            return Some(group);
        }
        let entries = fs::read_dir(group).into_iter().flatten().flatten();
        let children = entries.filter(|entry| entry.file_type().is_ok_and(|kind| kind.is_dir()));
        pending.extend(children.map(|child| child.path()));
    }
    None
}

/// Returns the limit that `group` inherits under cgroup version 1, which includes the limits of
/// ancestors that a container cannot see.
fn inherited_limit(group: &Path) -> Option<usize> {
    let statistics = fs::read_to_string(group.join("memory.stat")).ok()?;
    statistics.lines().find_map(|line| {
        line.strip_prefix("hierarchical_memory_limit ")?
            .parse()
            .ok()
    })
}

#[cfg(test)]
mod tests;
