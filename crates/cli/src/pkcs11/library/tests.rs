//! Tests library discovery for each kind of installation, and the advised installation command.

use std::fs::{self, File};
use std::path::Path;
use std::process::Command;
use std::time::SystemTime;

use super::{CARGO_INSTALL_RECORD, FILE, Library, MANIFEST};

fn write(path: &Path, text: &str) {
    fs::create_dir_all(path.parent().unwrap()).unwrap();
    fs::write(path, text).unwrap();
}

/// Writes a package with the library's name and location that compiles in an instant.
fn write_sources(sources: &Path) {
    let manifest = sources.join(MANIFEST);
    let package = "name = 'strongroom-pkcs11'\nversion = '0.1.0'\n";
    let library = "[lib]\ncrate-type = ['cdylib']\npath = 'lib.rs'\n[workspace]\n";
    write(&manifest, &format!("[package]\n{package}{library}"));
    let lock = format!("version = 4\n[[package]]\n{package}");
    write(&manifest.with_file_name("Cargo.lock"), &lock);
    write(&manifest.with_file_name("lib.rs"), "");
}

/// Checks that the advice contains `text`, and that following it in `folder` solves the problem.
fn check_advice(program: &Path, sources: &Path, folder: &Path, text: &str) {
    let advice = Library::find_for(program, sources).advice.unwrap();
    assert!(advice.contains(text), "{advice}");
    let mut shell = Command::new("sh");
    shell.args(["-c", advice.lines().last().unwrap()]);
    let output = shell.current_dir(folder).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    let library = Library::find_for(program, sources);
    assert_eq!(library.advice, None);
    assert!(
        fs::read(library.path.unwrap())
            .unwrap()
            .starts_with(b"\x7fELF")
    );
}

#[test]
fn the_library_of_the_same_build_is_preferred() {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().canonicalize().unwrap();
    let find = || Library::find_for(&root.join("bin/strongroom"), &root).path;
    write(&root.join("bin/strongroom"), "");
    assert_eq!(find(), None);
    for location in [
        "lib/strongroom",
        "lib",
        "bin",
        "bin/build/strongroom-pkcs11/1/out",
    ] {
        let library = root.join(location).join(FILE);
        write(&library, "");
        assert_eq!(find(), Some(library));
    }
    let (newest, older) = (
        find(),
        root.join("bin/build/strongroom-pkcs11/2/out").join(FILE),
    );
    write(&older, "");
    let file = File::open(&older).unwrap();
    file.set_modified(SystemTime::UNIX_EPOCH).unwrap();
    assert_eq!(find(), newest);
}

#[test]
fn the_advised_command_installs_a_missing_or_outdated_library() {
    let folder = tempfile::tempdir().unwrap();
    let root = folder.path().join("Ann's files");
    let (program, sources) = (root.join("bin/strongroom"), root.join("checkout"));
    write(&program, "");
    write(&root.join(CARGO_INSTALL_RECORD), "");
    write_sources(&sources);
    check_advice(&program, &sources, &root, "is not installed");

    let library = Library::find_for(&program, &sources).path.unwrap();
    let file = File::open(&library).unwrap();
    file.set_modified(SystemTime::UNIX_EPOCH).unwrap();
    check_advice(&program, &sources, &root, "is older than this program");

    fs::remove_file(library).unwrap();
    let removed = root.join("removed");
    check_advice(&program, &removed, &sources, "in a copy of the repository");
}
