//! Real clients against a running server, and the twin of the policy evaluator. Each suite of clients gets a
//! server and a network of its own, after it has installed what it needs from the project's pinned lists.

use std::ffi::OsString;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;
use std::time::Duration;

use crate::Outcome;
use crate::console;
use crate::count::Count;
use crate::network::Network;
use crate::parts;
use crate::previous;
use crate::python::{environment, install};
use crate::queue::{self, Job};
use crate::run::{cargo, output, root, run, run_and_keep, run_beside, run_buffered, target};
use crate::server::{Server, build, build_tools};
use crate::silence;
use crate::tools;

/// Stops a test runner that fails to enforce its own limits. It exceeds the longest of those.
const SILENCE_MAX: Duration = Duration::from_secs(65 * 60);

/// The program that answers the twin's cases.
const DECIDE: &str = "strongroom-decide";
/// The programs that show our shapes and signatures to the tests that compare them with botocore's.
const SHAPES: &str = "strongroom-shapes";
const SIGN: &str = "strongroom-sign";

/// The suites, in the order in which `all` begins them, the longest first, and the folder of the Python ones.
const SUITES: &[(&str, Client)] = &[
    ("boto3", Client::Python("python")),
    ("recipes", Client::Recipes),
    ("nodes", Client::Python("nodes")),
    ("systemd", Client::Python("systemd")),
    ("secrets", Client::Python("secrets")),
    ("terraform", Client::Python("terraform")),
    ("console", Client::Python("console")),
    ("s3", Client::Python("s3")),
    ("certificates", Client::Python("certificates")),
    ("hardware", Client::Python("hardware")),
    ("unattended", Client::Python("unattended")),
    ("restore", Client::Python("restore")),
    ("hsm", Client::Python("hsm")),
    ("java", Client::Python("java")),
    ("cli", Client::Python("cli")),
    ("cloudhsm", Client::Python("cloudhsm")),
    ("cloudhsm-cli", Client::Python("cloudhsm_cli")),
    ("key-stores", Client::Python("key_stores")),
    ("kmip", Client::Python("kmip_clients")),
    ("xks", Client::Python("xks")),
    ("encryption-sdk", Client::Python("encryption_sdk")),
    ("helm", Client::Python("helm")),
    ("disks", Client::Python("disks")),
    ("policy", Client::Twin),
    ("javascript", Client::Node),
];

/// Folders of `conformance/` that are suites of their own and take too long for every change: every operation in every state for
/// every kind of key, the vectors of others, recipes with programs that are slow, and faults on several nodes.
const LONG: &[(&str, &str)] = &[
    ("nodes-long", "nodes/long"),
    ("systemd-long", "systemd/long"),
    ("hardware-long", "hardware/long"),
    ("terraform-long", "terraform/long"),
    ("unattended-long", "unattended/long"),
    ("restore-long", "restore/long"),
    ("helm-long", "helm/long"),
    ("java-long", "java/long"),
    ("console-long", "console/long"),
    ("openssl", "openssl"),
    ("disks-long", "disks/long"),
    ("explanations", "python/test_access_agreement.py"),
    ("prowler", "prowler"),
    ("packages", "packages"),
    ("table", "python/table"),
    ("vectors", "python/vectors"),
    ("programs", "programs"),
];

/// Leaves a single test to `prove`. It stands directly above the function, or marks a parameter.
pub(crate) const LONG_MARK: &str = "pytest.mark.long";

/// Races of HSMs against a real server, which `cloudhsm` runs for a few rounds only.
const RACES: (&str, Client) = ("cloudhsm-races", Client::Races);
const RACE_ROUNDS: &str = "200";
/// `nodes` divides its files between two versions of etcd. This gives each file the other one.
const OTHER_ETCD: (&str, Client) = ("nodes-other-etcd", Client::OtherEtcd);

/// Cargo's settings for `recipes/rust`. Debug information would only make its build longer.
const RECIPE_PROFILE: [(&str, &str); 2] = [
    ("CARGO_PROFILE_DEV_DEBUG", "false"),
    ("CARGO_INCREMENTAL", "0"),
];

/// How suites are run.
#[derive(Clone, Copy)]
struct Way {
    /// Builds what the suites run against, and returns the folder of the programs.
    build: fn() -> Outcome<PathBuf>,
    /// Runs a command, and returns what it printed and whether it succeeded.
    run: fn(&mut Command) -> Outcome<(String, bool)>,
    /// How many random decisions the twin compares.
    decisions: u64,
    /// The mark expression by which pytest selects tests.
    marks: &'static str,
}

/// For somebody who waits for it: against the programs as they are shipped.
const BY_HAND: Way = Way {
    build: build_release,
    run: run_and_keep,
    decisions: 1_000_000,
    marks: "",
};
/// For every change: against what the Rust tests were built with, several at a time.
const FOR_A_CHANGE: Way = Way {
    build: build_debug,
    run: run_beside,
    decisions: 20_000,
    marks: "not long",
};

/// What takes too long for every change: as by hand, but beside each other as well.
const FOR_PROOF: Way = Way {
    run: run_beside,
    ..BY_HAND
};

/// The tests that [`FOR_A_CHANGE`] leaves out, against the same build.
const MARKED_LONG: Way = Way {
    marks: "long",
    ..FOR_A_CHANGE
};

#[derive(Clone, Copy)]
enum Client {
    Python(&'static str),
    Node,
    /// The race tests of `cloudhsm`, with [`RACE_ROUNDS`] rounds each.
    Races,
    /// The tests of `nodes`, with the versions of etcd exchanged.
    OtherEtcd,
    /// What `recipes/` shows, in all its languages.
    Recipes,
    /// No client: the second policy evaluator, which runs the first one itself.
    Twin,
}

/// Runs one suite, or `all` as for a change, and prints the totals.
pub(crate) fn conform(name: &str) -> Outcome<()> {
    let long = LONG
        .iter()
        .map(|(name, folder)| (*name, Client::Python(folder)));
    let mut suites = SUITES
        .iter()
        .copied()
        .chain(long)
        .chain([RACES, OTHER_ETCD]);
    if name == "all" || SUITES.iter().any(|(known, _)| *known == name) {
        tools::restart_for_tests(&[])?;
    } else if name.starts_with("nodes") {
        tools::install_for_nodes()?;
    }
    tools::require(&tools::for_suite(name))?;
    let total = match suites.find(|(known, _)| *known == name) {
        Some((name, client)) => run_suite(name, client, BY_HAND, &(BY_HAND.build)()?),
        None if name == "all" => queue::run_tests(jobs_for_a_change()?)?.tests,
        None => return Err(format!("there is no suite {name}")),
    };
    println!("{total}");
    if total.failed > 0 {
        Err("some conformance tests failed".to_owned())
    } else {
        Ok(())
    }
}

/// Compares the two policy evaluators on a million random decisions.
pub(crate) fn compare_evaluators() -> Outcome<Count> {
    let programs = (BY_HAND.build)()?;
    Ok(run_suite("policy", Client::Twin, BY_HAND, &programs))
}

/// Runs the suites that take too long for every change.
pub(crate) fn run_long() -> Outcome<Count> {
    let suites = LONG
        .iter()
        .map(|(name, folder)| (*name, Client::Python(folder)));
    let mut all = jobs(suites.chain([RACES, OTHER_ETCD]), FOR_PROOF)?;
    all.extend(jobs(suites_with_long_tests()?.into_iter(), MARKED_LONG)?);
    Ok(queue::run_tests(all)?.tests)
}

/// Returns the suites in which a test has [`LONG_MARK`].
fn suites_with_long_tests() -> Outcome<Vec<(&'static str, Client)>> {
    let has_mark = |path| fs::read_to_string(path).is_ok_and(|it| it.contains(LONG_MARK));
    let mut suites = Vec::new();
    for &(name, client) in SUITES {
        let folder = match client {
            Client::Python(folder) => folder,
            _ => name,
        };
        let entries =
            fs::read_dir(folder_of(folder)).map_err(|error| format!("{folder}: {error}"))?;
        if entries.flatten().any(|entry| has_mark(entry.path())) {
            suites.push((name, client));
        }
    }
    Ok(suites)
}

/// Whether the test file at `path` belongs to one of those.
pub(crate) fn is_long(path: &str) -> bool {
    let mut folders = LONG.iter().map(|(_, folder)| folder_of(folder));
    folders.any(|folder| root().join(path).starts_with(folder))
}

/// Builds the programs, and returns a job for each suite that every change must pass.
pub(crate) fn jobs_for_a_change() -> Outcome<Vec<Job<'static>>> {
    jobs(SUITES.iter().copied(), FOR_A_CHANGE)
}

/// Builds the programs, and returns a job for each of `suites`.
fn jobs(
    suites: impl Iterator<Item = (&'static str, Client)>,
    way: Way,
) -> Outcome<Vec<Job<'static>>> {
    let programs = (way.build)()?;
    let job = |(name, client)| -> Job<'static> {
        let programs = programs.clone();
        Box::new(move || run_suite(name, client, way, &programs).into())
    };
    Ok(suites.map(job).collect())
}

/// The server and the evaluator as they are shipped.
fn build_release() -> Outcome<PathBuf> {
    build()?;
    build_tools(&[DECIDE, SHAPES, SIGN])?;
    Ok(target()?.join("dist"))
}

/// The same programs as they lie beside the Rust tests: nothing is compiled after those have run.
pub(crate) fn build_debug() -> Outcome<PathBuf> {
    run(cargo().args(["test", "--workspace", "--locked", "--no-run", "--quiet"]))?;
    let chosen = std::env::var_os("CARGO_TARGET_DIR").map(|folder| root().join(folder));
    Ok(chosen.map_or_else(target, Ok)?.join("debug"))
}

fn run_suite(name: &str, client: Client, way: Way, programs: &Path) -> Count {
    println!("--- {name}");
    if let Err(reason) = tools::require(&tools::for_suite(name)) {
        println!("{name}: skipped, {reason}");
        return Count::of_skipped_suite(name, &reason);
    }
    let (proof, line) = parts::timed(name, || {
        let result = silence::at_most(SILENCE_MAX, || run_client(name, client, way, programs));
        Ok(match result {
            Ok((output, succeeded)) => Count::of_suite(&output, succeeded).into(),
            Err(reason) => parts::failure("", &reason),
        })
    });
    println!("{line}");
    proof.tests
}

/// What the client printed, and whether it succeeded.
fn run_client(name: &str, client: Client, way: Way, programs: &Path) -> Outcome<(String, bool)> {
    let mut command = command(client)?;
    if !matches!(client, Client::Node) {
        command.args(["-m", way.marks]);
    }
    if let Client::Python("nodes/long" | "systemd/long" | "helm/long") = client {
        command.env(previous::VARIABLE, previous::program()?);
    }
    if matches!(client, Client::Python("hsm")) && way.marks != FOR_A_CHANGE.marks {
        let mut sources = Command::new(python()?);
        sources.arg(folder_of("support/suites.py"));
        run_buffered(sources.args(["python-pkcs11", "PyKCS11"]))?;
    }
    if matches!(client, Client::Twin) {
        command.env("STRONGROOM_DECIDE", programs.join(DECIDE));
        command.env("STRONGROOM_TWIN_DECISIONS", way.decisions.to_string());
    }
    run_isolated(name, programs, command, way.run)
}

/// Runs `command` with `run` against a new server of `programs`. Both can reach only each other.
pub(crate) fn run_isolated(
    name: &str,
    programs: &Path,
    command: Command,
    run: fn(&mut Command) -> Outcome<(String, bool)>,
) -> Outcome<(String, bool)> {
    let network = Network::isolate(name)?;
    let server = Server::start(&network, name, programs)?;
    run(server.point(&mut network.enter(command)))
}

/// The command that runs the client, whatever it needs being installed.
fn command(client: Client) -> Outcome<Command> {
    match client {
        Client::Python("programs") => {
            install(&python_programs()?, &folder_of("programs/requirements.txt"))?;
            download_crates(&root().join("recipes/rust"))?;
            let mut command = pytest("programs")?;
            command
                .env("PATH", path_with_seaweedfs()?)
                .envs(RECIPE_PROFILE);
            let kubernetes = tools::install_kube_apiserver()?;
            command.env("KUBE_APISERVER", kubernetes.join("kube-apiserver"));
            let list = root().join("bench/peers/moto.txt");
            let moto = environment(&target()?.join("moto"), &list, &["python3"])?;
            command.env("MOTO_SERVER", moto.join("moto_server"));
            Ok(command)
        }
        Client::Python(folder @ ("nodes" | "nodes/long")) => {
            install_node_packages()?;
            let mut command = match folder {
                "nodes" => pytest(folder)?,
                _ => pytest_with_systemd(folder, &["--archive"])?,
            };
            if folder == "nodes" && tools::has_micromamba() {
                command.env("SECOND_ETCD", tools::install_second_etcd()?);
            }
            // Only a test build has a clock that tests can move.
            command.env("STRONGROOM_TEST_BUILD", build_debug()?.join("strongroom"));
            Ok(command)
        }
        Client::Python("python") => {
            tools::provide_node(&python()?)?;
            pytest("python")
        }
        Client::Python("hardware/long") => {
            tools::install_for_hardware()?;
            tools::install_tpm2_pkcs11()?;
            pytest("hardware/long")
        }
        Client::Python("systemd") => pytest_with_systemd("systemd", &[]),
        Client::Python("systemd/long") => pytest_with_systemd("systemd/long", &["--archive"]),
        Client::Python("hsm") => {
            download_crates(root())?;
            pytest("hsm")
        }
        Client::Python("openssl") => {
            tools::install_for_openssl()?;
            let provider = target()?.join("pkcs11-provider");
            run_buffered(Command::new(folder_of("openssl/fetch-provider")).arg(&provider))?;
            let mut command = pytest("openssl")?;
            command.env("OPENSSL_MODULES", provider);
            command.env(previous::VARIABLE, previous::program()?);
            command.env("STRONGROOM_TEST_BUILD", build_debug()?.join("strongroom"));
            Ok(command)
        }
        Client::Python("python/vectors") => {
            download_crates(root())?;
            pytest("python/vectors")
        }
        Client::Python(folder @ ("terraform" | "terraform/long")) => {
            let mut command = pytest(folder)?;
            command.env("OPENTOFU_PREFIX", tools::install_opentofu()?);
            Ok(command)
        }
        Client::Python(folder @ ("unattended" | "unattended/long")) => {
            tools::install_for_unattended()?;
            let mut command = pytest(folder)?;
            command.env("STRONGROOM_TEST_BUILD", build_debug()?.join("strongroom"));
            Ok(command)
        }
        Client::Python("helm") => {
            let mut command = pytest("helm")?;
            command.env("HELM", tools::install_helm()?.join("helm"));
            Ok(command)
        }
        Client::Python("helm/long") => {
            let mut command = pytest("helm/long")?;
            command.envs(tools::install_for_pods()?);
            command.env("HELM", tools::install_helm()?.join("helm"));
            let kubernetes = tools::install_kube_apiserver()?;
            command.env("KUBE_APISERVER", kubernetes.join("kube-apiserver"));
            Ok(command)
        }
        Client::Python("java/long") => {
            let mut command = pytest("java/long")?;
            command.env(
                "NEWEST_JAVA",
                tools::install_java_applications()?.join("java"),
            );
            command.env("STRONGROOM_TEST_BUILD", build_debug()?.join("strongroom"));
            Ok(command)
        }
        Client::Python("restore") => {
            let mut command = pytest("restore")?;
            // Without SeaweedFS, the tests with a bucket count as skipped.
            if tools::has_micromamba() {
                command.env("PATH", path_with_seaweedfs()?);
            }
            command.env("STRONGROOM_TEST_BUILD", build_debug()?.join("strongroom"));
            Ok(command)
        }
        Client::Python("restore/long") => {
            tools::install_for_nodes()?;
            let mut command = pytest("restore/long")?;
            command.env("STRONGROOM_TEST_BUILD", build_debug()?.join("strongroom"));
            command.env("PATH", path_with_seaweedfs()?);
            Ok(command)
        }
        Client::Python("certificates") => {
            let mut command = pytest("certificates")?;
            command.env("STRONGROOM_TEST_BUILD", build_debug()?.join("strongroom"));
            Ok(command)
        }
        Client::Python("prowler") => {
            let list = folder_of("prowler/requirements.txt");
            let programs = environment(&target()?.join("prowler"), &list, &["python3"])?;
            let mut command = pytest("prowler")?;
            command.env("PROWLER", programs.join("prowler"));
            command.env("STRONGROOM_TEST_BUILD", build_debug()?.join("strongroom"));
            Ok(command)
        }
        Client::Python("packages") => pytest_with_systemd("packages", &["--archive"]),
        Client::Python("disks/long") => {
            tools::install_for_booting()?;
            let image = target()?.join("boot-image");
            run_buffered(Command::new(folder_of("disks/long/build-image")).arg(&image))?;
            let mut command = pytest("disks/long")?;
            command.env("STRONGROOM_BOOT_IMAGE", image);
            Ok(command)
        }
        Client::Python("console") => {
            console::install_packages()?;
            pytest("console")
        }
        Client::Python("console/long") => {
            tools::install_for_tests()?;
            console::install_packages()?;
            let mut command = pytest("console/long")?;
            command.env("HELM", tools::install_helm()?.join("helm"));
            let kubernetes = tools::install_kube_apiserver()?;
            command.env("KUBE_APISERVER", kubernetes.join("kube-apiserver"));
            command.env(previous::VARIABLE, previous::program()?);
            Ok(command)
        }
        Client::Python(folder) => pytest(folder),
        Client::Recipes => {
            install_node_packages()?;
            pytest("recipes")
        }
        Client::OtherEtcd => {
            let mut command = command(Client::Python("nodes"))?;
            command.env("SECOND_ETCD", tools::install_second_etcd()?);
            command.env("SECOND_ETCD_HALF", "1");
            Ok(command)
        }
        Client::Races => {
            let mut command = pytest("cloudhsm/test_races.py")?;
            command.env("STRONGROOM_RACE_ROUNDS", RACE_ROUNDS);
            Ok(command)
        }
        Client::Twin => pytest("policy"),
        Client::Node => {
            install_node_packages()?;
            let mut command = Command::new("node");
            command
                .args(["--test", "--test-reporter=tap", "--test-timeout=300000"])
                .current_dir(folder_of("javascript"));
            Ok(command)
        }
    }
}

fn path_with_seaweedfs() -> Outcome<OsString> {
    let mut path = tools::install_seaweedfs()?.into_os_string();
    path.push(":");
    path.push(std::env::var_os("PATH").unwrap_or_default());
    Ok(path)
}

/// Downloads the crates of the workspace in `folder`, which a test compiles or reads vectors from.
fn download_crates(folder: &Path) -> Outcome<()> {
    let mut command = cargo();
    command.args(["metadata", "--format-version=1", "--locked"]);
    command.arg("--filter-platform=host-tuple");
    output(command.current_dir(folder)).map(drop)
}

fn pytest(folder: &str) -> Outcome<Command> {
    let mut command = Command::new(python()?);
    // -s: the encryption suite prints its MB/s, the twin what it decided.
    command
        .args(["-m", "pytest", "-s", folder])
        .current_dir(folder_of("."));
    let within = LONG.iter().filter(|(_, long)| *long != folder);
    command.args(within.map(|(_, long)| format!("--ignore={long}")));
    Ok(command)
}

/// Builds the image that these tests boot. Without root on Debian, they count as skipped.
fn pytest_with_systemd(folder: &str, image_options: &[&str]) -> Outcome<Command> {
    let mut command = pytest(folder)?;
    if tools::can_boot_systemd() {
        tools::install_for_systemd()?;
        let image = target()?.join("systemd-image");
        let mut build = Command::new(folder_of("systemd/build-image"));
        run_buffered(build.arg(&image).args(image_options))?;
        command.env("STRONGROOM_SYSTEMD_IMAGE", image);
    }
    Ok(command)
}

fn folder_of(part: &str) -> PathBuf {
    root().join("conformance").join(part)
}

fn python() -> Outcome<PathBuf> {
    Ok(python_programs()?.join("python"))
}

/// The programs of the suites' Python environment, which has all that they need.
pub(crate) fn python_programs() -> Outcome<PathBuf> {
    static PROGRAMS: OnceLock<Outcome<PathBuf>> = OnceLock::new();
    let install = || {
        let (folder, list) = (folder_of(".venv"), folder_of("requirements.txt"));
        // Debian's build is profile-optimized, unlike a default build from source.
        environment(&folder, &list, &["/usr/bin/python3.11", "python3"])
    };
    PROGRAMS.get_or_init(install).clone()
}

/// Installs them once: while a suite uses them, another must not replace them.
pub(crate) fn install_node_packages() -> Outcome<()> {
    static INSTALLED: OnceLock<Outcome<()>> = OnceLock::new();
    let install = || replace_node_packages(&folder_of("javascript"));
    INSTALLED.get_or_init(install).clone()
}

/// Installs the packages of the lock file in `folder`.
pub(crate) fn replace_node_packages(folder: &Path) -> Outcome<()> {
    tools::provide_node(&python()?)?;
    run_buffered(
        tools::npm()?
            .args(["ci", "--no-audit", "--no-fund"])
            .current_dir(folder),
    )
}
