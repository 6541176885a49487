//! The parts of `prove`: their stage, the files that they depend on, and their work.

use super::inputs::Inputs;
use super::packaged;
use crate::conform::{Marks, Selection};
use crate::count::Count;
use crate::counts::Proof;
use crate::parts::{Part, after_minutes};
use crate::run::{cargo, run_and_keep};
use crate::suites::{self, Kind, SUITES, Tier};
use crate::tools::{self, Tool, tool};
use crate::{
    Outcome, arm64, bench, campaign, client, fuzz, licenses, limit, manual, memcheck, mutants,
    queue, rust_tests, sim, windows,
};

/// The suites of `test` and `ci` that are repeated against the package, which differs from the
/// debug build in its optimization, its static C library, its files and its units.
pub(super) const PACKAGED: &[&str] = &[
    // The optimized request path.
    "quick", "boto3",   // The units and the installed paths.
    "systemd", // The PKCS#11 library.
    "hsm", "openssl",
    // `strongroom-token`, and a static server that cannot load a module itself.
    "hardware",
    // The gateways, whose sandboxes must admit the system calls of the static C library.
    "kmip", "s3",
];

/// The slow suites and files in the release check, besides those with `upgrade` in their name.
pub(super) const FOR_RELEASE: &[&str] = &[
    // The optimized cryptography.
    "vectors",
    // The published files and their install script.
    "downloads",
    // Token keys of an earlier release.
    "hardware-long/test_adopted_key_servers.py",
];

/// Tests that try only a sample of their cases unless `STRONGROOM_EXHAUSTIVE` is set.
const SAMPLED_TESTS: &[&str] = &[
    "log::tests::mutations::",
    "damage::a_changed_byte_of_the_file_is_noticed_or_changes_no_answer",
];

/// Files that could take over an hour, and pytest expressions that together select every case.
const DIVIDED: &[(&str, &[&str])] = &[(
    "restore/long/test_disk_loss.py",
    &[
        "not cluster",
        "cluster and bucket",
        "cluster and not bucket",
    ],
)];

/// The timeout of a part, after the builds that it shares with others.
const PART_MINUTES_MAX: u64 = 60;
/// The timeout of a part that also compiles, on two slow cores.
const COMPILING_PART_MINUTES_MAX: u64 = 150;

const CXX: Tool = tool(&["c++", "--version"], "g++", "a C++ compiler");

/// When a part runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// Builds and tests what a release ships.
    Release,
    /// Searches for rare faults, and measures.
    Nightly,
}

impl Stage {
    /// The word that selects its parts.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Release => "release-check",
            Self::Nightly => "nightly",
        }
    }
}

/// A part with its stage and inputs.
pub(super) struct Entry<'a> {
    pub(super) part: Part<'a>,
    pub(super) stage: Stage,
    pub(super) inputs: Inputs,
}

/// Returns all parts. The release check comes first, beginning with those that fail soonest.
pub(super) fn entries() -> Outcome<Vec<Entry<'static>>> {
    let mut entries = release_entries();
    entries.extend(suite_entries()?);
    entries.extend(nightly_entries()?);
    entries.sort_by_key(|entry| entry.stage == Stage::Nightly);
    Ok(entries)
}

fn release_entries() -> Vec<Entry<'static>> {
    let build_package = || packaged::build_for_commit().map(drop);
    let parts = [
        (step("licenses", licenses::check), Inputs::PROGRAMS),
        (step("manual", manual::manual), Inputs::Tree),
        (step("package", build_package), Inputs::Commit),
        (step("release", packaged::check_image), Inputs::Commit),
        (
            compiling("client", client::prove),
            Inputs::with("conformance/client/"),
        ),
        (
            compiling("windows", windows::prove),
            Inputs::with("conformance/windows/"),
        ),
    ];
    in_stage(Stage::Release, parts)
}

fn nightly_entries() -> Outcome<Vec<Entry<'static>>> {
    let of_programs = [
        with_debug_build("doc-tests", run_doc_tests),
        with_debug_build("corruption", run_sampled_tests_in_full),
        with_debug_build("campaigns", campaign::run_all),
        with_debug_build("sim", sim::run_for_proof),
        compiling("disasters", || {
            sim::run_disasters_for_proof(100_000, 19_500, 8)
        }),
        compiling("disasters-deep", || {
            sim::run_disasters_for_proof(200_000, 500, 40)
        }),
        with_debug_build("hsm-sim", sim::run_hsms_for_proof),
        with_debug_build("memcheck", memcheck::prove),
        compiling("instructions", || bench::check_budget().map(Proof::from)),
        step("growth", packaged::measure_growth),
        compiling("fuzz", || {
            tools::install(&[CXX]).and_then(|()| fuzz::run_all())
        }),
    ];
    let mut parts = Vec::from(of_programs.map(|part| (part, Inputs::PROGRAMS)));
    parts.push((
        compiling("arm64", arm64::prove),
        Inputs::with("conformance/arm64/"),
    ));
    for area in mutants::areas()? {
        let name = format!("mutants/{area}");
        let part = compiling(&name, move || {
            tools::install(&suites::programs_of_ci())?;
            // The copy of the tree takes its compiled dependencies from this build.
            rust_tests::build()?;
            mutants::plant(Some(&area))
        });
        parts.push((part, Inputs::with(&format!("xtask/{name}"))));
    }
    Ok(in_stage(Stage::Nightly, parts))
}

fn in_stage(
    stage: Stage,
    parts: impl IntoIterator<Item = (Part<'static>, Inputs)>,
) -> Vec<Entry<'static>> {
    let entry = |(part, inputs)| Entry {
        part,
        stage,
        inputs,
    };
    parts.into_iter().map(entry).collect()
}

/// The long tests of the other tiers run against the debug build, which has more assertions.
/// This tier's own suites run against the package.
fn suite_entries() -> Outcome<Vec<Entry<'static>>> {
    let (files, mut selections) = (suites::test_files()?, Vec::new());
    for suite in SUITES {
        let name = suite.name;
        let shipped = |path: &str, marks| Selection {
            path: path.to_owned(),
            build: packaged::programs,
            ..Selection::new(suite, marks)
        };
        if PACKAGED.contains(&name) {
            selections.push((
                format!("packaged/{name}"),
                shipped(suite.path, Marks::NotLong),
            ));
        }
        if suite.tier != Tier::Prove {
            if suite.has_long_tests(&files)? {
                selections.push((format!("long/{name}"), Selection::new(suite, Marks::Long)));
            }
        } else if suite.kind == Kind::ByFile {
            for file in files.iter().filter(|file| suite.contains(file)) {
                let name = file.replacen(suite.path, name, 1);
                selections.extend(divide(name, shipped(file, Marks::Any)));
            }
        } else {
            selections.push((name.to_owned(), shipped(suite.path, Marks::Any)));
        }
    }
    let entry = |(name, selection): (String, Selection)| Entry {
        stage: stage_of_suite(&name),
        inputs: inputs_of(&selection, &files),
        part: suite_part(&name, selection),
    };
    Ok(selections.into_iter().map(entry).collect())
}

fn divide(name: String, file: Selection) -> Vec<(String, Selection)> {
    let Some((_, divisions)) = DIVIDED.iter().find(|(path, _)| *path == file.path) else {
        return vec![(name, file)];
    };
    let division = |&keywords: &&'static str| {
        let name = format!("{name}/{}", keywords.replace(' ', "-"));
        (
            name,
            Selection {
                keywords,
                ..file.clone()
            },
        )
    };
    divisions.iter().map(division).collect()
}

fn stage_of_suite(name: &str) -> Stage {
    if name.starts_with("packaged/") || name.contains("upgrade") || FOR_RELEASE.contains(&name) {
        Stage::Release
    } else {
        Stage::Nightly
    }
}

fn inputs_of(selection: &Selection, files: &[String]) -> Inputs {
    let is_selected =
        |file: &&String| file.starts_with(&selection.path) && selection.suite.contains(file);
    let selected = files.iter().filter(is_selected);
    Inputs::Sources(selected.map(|file| format!("conformance/{file}")).collect())
}

fn suite_part(name: &str, selection: Selection) -> Part<'static> {
    Part::new(&format!("suites/{name}"), move || {
        // Slow suites also use the fixtures of other suites, and thus their programs.
        if let Err(reason) = tools::install(&suites::programs_of_ci()) {
            println!("WARNING: a test fails if it {reason}");
        }
        tools::install(&selection.suite.programs())?;
        let prepared = selection.prepare()?;
        queue::lower_priority();
        within(PART_MINUTES_MAX, || prepared.run(run_and_keep))
    })
}

fn with_debug_build(name: &str, work: fn() -> Outcome<Proof>) -> Part<'static> {
    Part::new(name, move || {
        rust_tests::build()?;
        within(PART_MINUTES_MAX, work)
    })
}

fn compiling(name: &str, work: impl FnOnce() -> Outcome<Proof> + 'static) -> Part<'static> {
    Part::new(name, || within(COMPILING_PART_MINUTES_MAX, work))
}

/// Creates a part that compiles, and counts no tests.
fn step(name: &str, work: fn() -> Outcome<()>) -> Part<'static> {
    compiling(name, move || work().map(|()| Proof::default()))
}

fn within(minutes: u64, work: impl FnOnce() -> Outcome<Proof>) -> Outcome<Proof> {
    limit::until(
        after_minutes(minutes).ok_or("the timeout is out of range")?,
        work,
    )
}

/// Runs the examples in comments, which `test` omits.
fn run_doc_tests() -> Outcome<Proof> {
    let arguments = ["test", "--workspace", "--locked", "--doc", "--no-fail-fast"];
    let (printed, succeeded) = run_and_keep(cargo().args(arguments))?;
    Ok(Count::of_suite(&printed, succeeded).into())
}

fn run_sampled_tests_in_full() -> Outcome<Proof> {
    let mut command = cargo();
    // Fewer packages would select other features, and compile the dependencies again.
    command.args(["test", "--locked", "--workspace", "--tests"]);
    command.arg("--").args(SAMPLED_TESTS);
    let (printed, succeeded) = run_and_keep(command.env("STRONGROOM_EXHAUSTIVE", "1"))?;
    Ok(Count::of_suite(&printed, succeeded).into())
}
