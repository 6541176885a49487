//! Limits in imitated cgroup file systems.

use std::fs;

/// Each of `files` has the form `PATH=CONTENT`. The process has the ID 7.
fn check(case: &str, membership: &str, files: &[&str], expected: Option<usize>) {
    let mount = std::env::temp_dir().join(format!("cgroup-{}-{case}", std::process::id()));
    for file in files {
        let (path, content) = file.split_once('=').unwrap();
        let path = mount.join(path);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, format!("{content}\n")).unwrap();
    }
    let found = super::limit(&mount, membership, 7);
    fs::remove_dir_all(mount).unwrap();
    assert_eq!(found, expected, "{case}");
}

#[test]
fn the_lowest_limit_of_version_2_applies() {
    let nested = [
        "a/memory.max=500",
        "a/b/memory.max=900",
        "a/b/memory.high=max",
        "a/b/cgroup.procs=3\n7",
        "a/c/memory.max=1",
        "a/c/cgroup.procs=77",
    ];
    check("nested", "0::/a/b", &nested, Some(500));
    check("hidden-proc", "", &nested, Some(500));
    check("high", "0::/", &["memory.max=9", "memory.high=8"], Some(8));
    check("unlimited", "0::/", &["memory.max=max"], None);
}

#[test]
fn the_lowest_limit_of_version_1_applies() {
    let mut files = vec![
        "memory/memory.limit_in_bytes=9223372036854771712",
        "memory/a/memory.limit_in_bytes=600",
        "memory/a/cgroup.procs=7",
    ];
    check("hybrid", "5:cpu:/b\n4:memory:/a\n0::/", &files, Some(600));
    check("container", "4:memory:/docker/1/a", &files, Some(600));
    files.push("memory/a/memory.stat=rss 1\nhierarchical_memory_limit 300");
    check("hidden-parent", "4:memory:/a", &files, Some(300));
}
