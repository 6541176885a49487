//! The prerequisites of suites. They are provided before a suite enters its network namespace, in
//! which it can download nothing.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::{Mutex, PoisonError};
use std::{env, fs};

use super::folder_of;
use crate::conform::{install_node_packages, python, python_programs, replace_node_packages};
use crate::python::{environment, install, install_alone, unpack};
use crate::run::{cargo, output, root, run_buffered, target};
use crate::tools::{self, Tool};
use crate::{Outcome, console, previous};

/// A prerequisite of a suite.
pub(crate) enum Need {
    /// System programs, without which the suite is skipped.
    Programs(&'static [Tool]),
    /// A variable with a fixed value.
    Value(&'static str, &'static str),
    /// A variable with the path that the function installs or builds.
    Located(&'static str, fn() -> Outcome<PathBuf>),
    /// A step that may also change the test runner's command.
    Step(fn(&mut Command) -> Outcome<()>),
    /// A step that only the tests marked `long` depend on.
    ForLongTests(fn() -> Outcome<()>),
}

const MOTO_LIST: &str = "bench/peers/moto.txt";
const PROWLER_PIN: &str = "prowler==5.46.0";

pub(super) const NODE: Need = Need::Step(|_| tools::require(tools::FOR_JAVASCRIPT));
pub(super) const JAVASCRIPT_SDK: Need = Need::Step(|_| install_node_packages());
pub(super) const CONSOLE_PACKAGES: Need = Need::Step(|_| console::install_packages());
pub(super) const CRATE_SOURCES: Need = Need::Step(|_| download_crates(root()));
pub(super) const EARLIER_RELEASES: Need = Need::Step(previous::provide);
pub(super) const OPENTOFU: Need = Need::Located("OPENTOFU_PREFIX", tools::install_opentofu);
pub(super) const ACTIONLINT: Need = Need::Located("ACTIONLINT", || {
    let packages = [("actionlint", "1.7.12"), ("shellcheck", "0.11.0")];
    Ok(tools::install_from_conda_forge(&packages, ["actionlint", "--version"])?.join("actionlint"))
});
pub(super) const HELM: Need = Need::Located("HELM", || Ok(tools::install_helm()?.join("helm")));
pub(super) const SYSTEMD_IMAGE: Need = Need::Step(build_systemd_image);

pub(super) const KUBE_APISERVER: Need = Need::Located("KUBE_APISERVER", || {
    Ok(tools::install_kube_apiserver()?.join("kube-apiserver"))
});

pub(super) const VAULT_CLIENTS: Need = Need::Step(|tests| {
    tests.env(
        "OPENTOFU_VAULT_PREFIX",
        tools::install_opentofu_for_vault()?,
    );
    replace_node_packages(&folder_of("vault_clients"))
});

pub(super) const KUBECTL: Need =
    Need::Located("KUBECTL", || Ok(tools::install_kubectl()?.join("kubectl")));

pub(super) const NEWEST_JAVA: Need = Need::Located("NEWEST_JAVA", || {
    Ok(tools::install_newest_jdk()?.join("java"))
});

pub(super) const COSIGN: Need =
    Need::Located("COSIGN", || Ok(tools::install_cosign()?.join("cosign")));

pub(super) const NEWER_CEPH: Need = Need::Located("CEPH_TREE", || {
    Ok(run_script("secrets/long/fetch-ceph", "ceph", &[])?.join("tree"))
});

pub(super) const PODS: Need = Need::Step(|tests| {
    tests.envs(tools::install_for_pods()?);
    Ok(())
});

/// Without micromamba, all files use the system's etcd.
pub(super) const SECOND_ETCD: Need = Need::Step(|tests| {
    if tools::has_micromamba() {
        tests.env("SECOND_ETCD", tools::install_second_etcd()?);
    }
    Ok(())
});

/// Without micromamba, the tests with Compose count as skipped.
pub(super) const COMPOSE: Need = Need::Step(|tests| {
    if tools::has_micromamba() {
        tests.env("COMPOSE", tools::install_compose()?.join("docker-compose"));
    }
    Ok(())
});

/// Without micromamba, the test with ntfy counts as skipped.
pub(super) const NTFY: Need = Need::Step(|tests| {
    if tools::has_micromamba() {
        tests.env("NTFY", tools::install_ntfy()?.join("ntfy"));
    }
    Ok(())
});

/// Without micromamba, the tests with a bucket count as skipped.
pub(super) const SEAWEEDFS: Need = Need::Step(|tests| {
    if tools::has_micromamba() {
        let mut path = tools::install_seaweedfs()?.into_os_string();
        path.push(":");
        path.push(env::var_os("PATH").unwrap_or_default());
        tests.env("PATH", path);
    }
    Ok(())
});

pub(super) const PKCS11_SUITES: Need = Need::ForLongTests(|| {
    let mut download = Command::new(python()?);
    download.arg(folder_of("support/suites.py"));
    run_buffered(download.args(["python-pkcs11", "PyKCS11"]))
});

pub(super) const PKCS11_PROVIDER: Need = Need::Located("OPENSSL_MODULES", || {
    run_script("openssl/fetch-provider", "pkcs11-provider", &[])
});

pub(super) const BOOT_IMAGE: Need = Need::Located("STRONGROOM_BOOT_IMAGE", || {
    run_script("disks/long/build-image", "boot-image", &[])
});

pub(super) const PROWLER: Need = Need::Located("PROWLER", || {
    let list = folder_of("prowler/requirements.txt");
    let programs = environment(&target()?.join("prowler"), &list, &["python3"])?;
    install_alone(&programs, PROWLER_PIN)?;
    Ok(programs.join("prowler"))
});

pub(super) const PIPELINES: Need = Need::Located("PIPELINE_PROGRAMS", || {
    let list = folder_of("pipelines/requirements.txt");
    environment(&target()?.join("pipelines"), &list, &["python3"])
});

pub(super) const MOTO_SERVER: Need = Need::Located("MOTO_SERVER", || {
    let list = root().join(MOTO_LIST);
    Ok(environment(&target()?.join("moto"), &list, &["python3"])?.join("moto_server"))
});

/// moto's data files, without its many dependencies.
pub(super) const MOTO_SOURCES: Need = Need::Located("MOTO_SOURCES", || {
    let list = fs::read_to_string(root().join(MOTO_LIST));
    let list = list.map_err(|error| format!("{MOTO_LIST}: {error}"))?;
    let pin = list.lines().find(|line| line.starts_with("moto"));
    let pin = pin.ok_or_else(|| format!("{MOTO_LIST} does not list moto"))?;
    let folder = target()?.join("moto-sources");
    unpack(&python_programs()?, pin, &folder)?;
    Ok(folder)
});

pub(super) const SLOW_CLIENTS: Need =
    Need::Step(|_| install(&python_programs()?, &folder_of("programs/requirements.txt")));

pub(super) const RUST_RECIPE: Need = Need::Step(|tests| {
    // Debug information and incremental state would only make its build longer.
    tests.env("CARGO_PROFILE_DEV_DEBUG", "false");
    tests.env("CARGO_INCREMENTAL", "0");
    download_crates(&root().join("recipes/rust"))
});

/// Downloads the crates of the workspace in `folder`, which a test compiles or reads vectors from.
fn download_crates(folder: &Path) -> Outcome<()> {
    let mut command = cargo();
    command.args(["metadata", "--format-version=1", "--locked"]);
    command.arg("--filter-platform=host-tuple");
    output(command.current_dir(folder)).map(drop)
}

/// Builds the image that `tests` boot. Without root on Debian, they count as skipped.
fn build_systemd_image(tests: &mut Command) -> Outcome<()> {
    if tools::can_provide(&[tools::ROOT_ON_DEBIAN]) {
        tools::install(tools::FOR_SYSTEMD)?;
        let image = run_script("systemd/build-image", "systemd-image", &["--archive"])?;
        tests.env("STRONGROOM_SYSTEMD_IMAGE", image);
    }
    Ok(())
}

/// Runs a script that fills `target/{name}`, and returns that folder.
fn run_script(script: &str, name: &str, options: &[&str]) -> Outcome<PathBuf> {
    // Suites start concurrently, and several need the same folder.
    static RUNNING: Mutex<()> = Mutex::new(());
    let _guard = RUNNING.lock().unwrap_or_else(PoisonError::into_inner);
    let folder = target()?.join(name);
    run_buffered(Command::new(folder_of(script)).arg(&folder).args(options))?;
    Ok(folder)
}
