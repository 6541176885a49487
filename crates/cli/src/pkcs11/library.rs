//! Finds the PKCS#11 library that belongs to this program, or explains how to build it. Never
//! returns a path that does not exist.

#[cfg(test)]
mod tests;

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use crate::operator::quoted;

const FILE: &str = "libstrongroom_pkcs11.so";
/// Where to look, relative to the program's folder.
const FOLDERS: &[&str] = &[".", "../lib", "../lib/strongroom"];
/// Where Cargo keeps its builds of the library. Every build of the program updates one, whereas only
/// some commands update the copy beside the program, and `cargo run` does not.
const CARGO_BUILDS: &str = "build/strongroom-pkcs11";
const MANIFEST: &str = "crates/clients/pkcs11/Cargo.toml";
/// The record that `cargo install` keeps in its installation root.
const CARGO_INSTALL_RECORD: &str = ".crates.toml";

/// The result of looking for the library.
pub(super) struct Library {
    /// Its absolute path, if it exists.
    pub(super) path: Option<PathBuf>,
    /// Instructions, if it is missing or outdated. Their last line is a shell command.
    pub(super) advice: Option<String>,
}

impl Library {
    /// Looks for the library of the running program.
    pub(super) fn find() -> Self {
        let program = std::env::current_exe();
        // Without /proc the path is unknown, so assume the documented installation.
        let program = program.unwrap_or_else(|_| "/usr/local/bin/strongroom".into());
        let package = Path::new(env!("CARGO_MANIFEST_DIR"));
        Self::find_for(&program, parent(parent(package)))
    }

    /// Looks for the library of `program`, which was built from the workspace `sources`.
    fn find_for(program: &Path, sources: &Path) -> Self {
        let (folder, prefix) = (parent(program), parent(parent(program)));
        let installed = FOLDERS.iter().map(|place| folder.join(place).join(FILE));
        let path = newest_build(folder)
            .into_iter()
            .chain(installed)
            .filter_map(|path| path.canonicalize().ok())
            .find(|path| path.is_file());
        let advice = match &path {
            None => {
                let destination = prefix.join("lib/strongroom").join(FILE);
                Some(advise("is not installed", sources, &destination))
            }
            // `cargo install` upgrades the program and leaves the library as it was.
            Some(path) if prefix.join(CARGO_INSTALL_RECORD).exists() && is_older(path, program) => {
                Some(advise("is older than this program", sources, path))
            }
            Some(_) => None,
        };
        Self { path, advice }
    }
}

fn newest_build(folder: &Path) -> Option<PathBuf> {
    let builds = folder.join(CARGO_BUILDS).read_dir().ok()?.flatten();
    let files = builds.map(|build| build.path().join("out").join(FILE));
    let dated = files.filter_map(|file| Some((modified(&file)?, file)));
    dated.max().map(|(_, file)| file)
}

fn advise(problem: &str, sources: &Path, destination: &Path) -> String {
    // Cargo keeps the checkout of `cargo install --git` until it cleans its cache.
    let (sources, location) = match sources.join(MANIFEST).is_file() {
        true => (sources, ""),
        false => (Path::new(""), " in a copy of the repository"),
    };
    let target = sources.join("target");
    format!(
        "The PKCS#11 library {problem}. Run this command{location}, then restart the server:\n\
         cargo build --release --locked --manifest-path {} --target-dir {} \
         && install -D -m 644 {} {}",
        quoted(&sources.join(MANIFEST)),
        quoted(&target),
        quoted(&target.join("release").join(FILE)),
        quoted(destination),
    )
}

fn is_older(file: &Path, other: &Path) -> bool {
    matches!((modified(file), modified(other)), (Some(file), Some(other)) if file < other)
}

fn modified(path: &Path) -> Option<SystemTime> {
    path.metadata().ok()?.modified().ok()
}

fn parent(path: &Path) -> &Path {
    path.parent().unwrap_or(path)
}
