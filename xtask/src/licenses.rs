//! Third-party work: the checks of its licences, sources and advisories, and each artifact's
//! notices and SBOM.

use std::path::Path;
use std::process::Command;

use crate::Outcome;
use crate::run::{root, run};
use crate::rust_tools;
use crate::server::{SERVER, TOKEN};
use crate::tools::{Tool, install, tool};

const CARGO_DENY_VERSION: &str = "0.19.0";
/// Runs the scripts in `packaging`.
pub(crate) const PYTHON: Tool = tool(
    &["python3", "-c", "import tomllib"],
    "python3",
    "Python 3.11 or newer",
);

/// Something that is distributed.
pub(crate) struct Artifact {
    /// The subject of its SBOM.
    pub(crate) name: &'static str,
    /// Its Cargo packages, and other parts that `packaging/notices/components.toml` knows.
    pub(crate) parts: &'static [&'static str],
}

pub(crate) const PACKAGE: Artifact = Artifact {
    name: "strongroom-deb",
    parts: &[SERVER, TOKEN, "strongroom-pkcs11", "manual"],
};
pub(crate) const IMAGE: Artifact = Artifact {
    name: "strongroom-image",
    parts: &[SERVER, "ca-bundle"],
};
pub(crate) const TOKEN_IMAGE: Artifact = Artifact {
    name: "strongroom-token-image",
    parts: &[TOKEN],
};
pub(crate) const CLIENT: Artifact = Artifact {
    name: "strongroom-cli",
    parts: &["strongroom-commands"],
};
pub(crate) const CLIENT_WITH_LIBRARY: Artifact = Artifact {
    parts: &["strongroom-commands", "strongroom-pkcs11"],
    ..CLIENT
};
pub(crate) const DLL: Artifact = Artifact {
    name: "strongroom-pkcs11-dll",
    parts: &["strongroom-pkcs11", "strongroom-cng"],
};

/// Checks the dependencies against `deny.toml`.
pub(crate) fn check() -> Outcome<()> {
    let mut deny = rust_tools::command("cargo-deny", CARGO_DENY_VERSION)?;
    deny.args(["--locked", "--workspace", "check", "licenses", "sources"]);
    run(deny.current_dir(root()))
}

/// Checks the lock files of the server and the client against RustSec's advisories. It fails if it
/// cannot download them, so it is in no tier: the workflows call it.
pub(crate) fn check_advisories() -> Outcome<()> {
    for manifest in ["Cargo.toml", "client/Cargo.toml"] {
        let mut deny = rust_tools::command("cargo-deny", CARGO_DENY_VERSION)?;
        deny.args(["--locked", "--workspace", "--manifest-path", manifest]);
        deny.args(["check", "--config", "deny.toml", "advisories"]);
        run(deny.current_dir(root()))?;
    }
    Ok(())
}

/// Writes the licence, the notices and the SBOM of `artifact` into `folder`. The C compiler for
/// `triple` must be installed.
pub(crate) fn write_notices(artifact: &Artifact, triple: &str, folder: &Path) -> Outcome<()> {
    install(&[PYTHON])?;
    run(Command::new("python3")
        .arg(root().join("packaging/notices/generate.py"))
        .arg(folder)
        .args([triple, artifact.name])
        .args(artifact.parts))
}
