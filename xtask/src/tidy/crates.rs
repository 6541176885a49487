//! Checks the crates: their dependencies and their features.

use std::collections::BTreeSet;

use crate::Outcome;
use crate::run::{cargo, output};

/// Which of our crates each crate may depend on (ARCHITECTURE.md, "Crates"). `xtask`, the tests'
/// `testkit`, the fuzz targets and the programs of the benchmark stand outside.
const ALLOWED: &[(&str, &[&str])] = &[
    ("strongroom-base", &[]),
    ("strongroom-crypto", &["base"]),
    ("strongroom-policy", &["base"]),
    ("strongroom-aws", &["base", "crypto", "policy"]),
    ("strongroom-approval", &["base", "crypto"]),
    ("strongroom-attestation", &["base", "crypto"]),
    ("strongroom-pki", &["base", "crypto", "aws"]),
    ("strongroom-audit", &["base", "crypto", "aws"]),
    ("strongroom-http-client", &["base", "crypto", "aws"]),
    ("strongroom-metric-math", &[]),
    ("strongroom-envelope", &["base", "crypto"]),
    ("strongroom-xks", &["base", "crypto", "aws"]),
    ("strongroom-tpm", &["base", "crypto"]),
    ("strongroom-token-api", &["base", "key-protocol"]),
    (
        "strongroom-token",
        &["base", "crypto", "key-protocol", "token-api"],
    ),
    ("strongroom-health", &[]),
    ("strongroom-workers", &["base"]),
    ("strongroom-kmip-protocol", &["base", "aws"]),
    (
        "strongroom-kmip-gateway",
        &["base", "crypto", "aws", "kmip-protocol", "workers"],
    ),
    ("strongroom-console", &[]),
    ("strongroom-kubernetes", &["base", "crypto", "http-client"]),
    (
        "strongroom-s3-gateway",
        &["base", "crypto", "aws", "http-client", "workers"],
    ),
    ("strongroom-store", &["base", "crypto", "health"]),
    (
        "strongroom-store-etcd",
        &["base", "http-client", "health", "store"],
    ),
    ("strongroom-key-protocol", &["base"]),
    (
        "strongroom-key-process",
        &["base", "crypto", "key-protocol"],
    ),
    (
        "strongroom-hsm",
        &["base", "crypto", "approval", "key-protocol", "key-process"],
    ),
    ("strongroom-hsm-client", &["base", "crypto", "key-protocol"]),
    (
        "strongroom-cng",
        &["base", "crypto", "key-protocol", "hsm-client"],
    ),
    (
        "strongroom-pkcs11",
        &[
            "base",
            "crypto",
            "aws",
            "http-client",
            "credentials",
            "key-protocol",
            "hsm-client",
        ],
    ),
    ("strongroom-cli-common", &["base", "http-client"]),
    (
        "strongroom-credentials",
        &["base", "crypto", "aws", "http-client", "cli-common"],
    ),
    // The client is built without the server, and for other systems than Linux.
    (
        "strongroom-commands",
        &[
            "base",
            "crypto",
            "policy",
            "aws",
            "audit",
            "http-client",
            "envelope",
            "approval",
            "cli-common",
            "credentials",
        ],
    ),
    (
        "strongroom-hsm-cli",
        &[
            "base",
            "crypto",
            "aws",
            "http-client",
            "key-protocol",
            "hsm-client",
            "approval",
            "commands",
            "cli-common",
            "credentials",
        ],
    ),
    ("strongroom-common-features", &[]),
    (
        "strongroom-workbench",
        &[
            "base",
            "crypto",
            "aws",
            "audit",
            "store",
            "key-protocol",
            "key-process",
            "core",
        ],
    ),
];

/// The libraries of the core, the services and the server. None of them holds plaintext keys.
const SERVER_LIBRARIES: &[&str] = &[
    "approval",
    "attestation",
    "audit",
    "aws",
    "base",
    "http-client",
    "metric-math",
    "crypto",
    "envelope",
    "health",
    "key-protocol",
    "hsm-client",
    "pki",
    "policy",
    "store",
    "token-api",
    "workers",
    "xks",
];

/// The services that use another than KMS.
const SERVICE_USES: &[(&str, &[&str])] = &[
    ("kms", &["cloudhsm"]),
    ("kmip", &["iam"]),
    ("s3", &["cloudtrail"]),
    ("vault", &["secretsmanager"]),
];

/// The crates that nothing shipped may depend on.
const FOR_DEVELOPMENT: &[&str] = &[
    "bench",
    "common-features",
    "fuzz-targets",
    "testkit",
    "workbench",
];

const SERVICE: &str = "strongroom-service-";

/// What the key process must not be built from.
const NOT_IN_THE_KEY_PROCESS: &[&str] = &["tokio", "hyper", "rustls", "serde_json", "regex"];

/// The same for an HSM, which ends the channels of applications itself.
const NOT_IN_AN_HSM: &[&str] = &["tokio", "hyper", "serde_json", "regex"];

pub(super) fn check() -> Outcome<Vec<String>> {
    let packages = workspace_packages()?;
    let mut problems = check_dependencies(&packages)?;
    problems.extend(check_key_process()?);
    problems.extend(check_features(&packages)?);
    Ok(problems)
}

fn check_dependencies(packages: &[String]) -> Outcome<Vec<String>> {
    let mut problems = Vec::new();
    for package in packages {
        if matches!(
            package.as_str(),
            "xtask" | "strongroom-testkit" | "strongroom-fuzz-targets" | "strongroom-bench"
        ) {
            continue;
        }
        for used in tree(package, &["--depth", "1"])? {
            if used != *package && !may_use(package, &used) {
                problems.push(format!(
                    "{package} must not depend on {used}; see xtask/src/tidy/crates.rs"
                ));
            }
        }
    }
    Ok(problems)
}

fn may_use(package: &str, used: &str) -> bool {
    let Some(ours) = used.strip_prefix("strongroom-") else {
        return true;
    };
    let is_listed = |table: &[(&str, &[&str])], name: &str, used: &str| {
        table
            .iter()
            .any(|(user, uses)| *user == name && uses.contains(&used))
    };
    let is_below_services = ours == "core" || SERVER_LIBRARIES.contains(&ours);
    match (
        package,
        package.strip_prefix(SERVICE),
        used.strip_prefix(SERVICE),
    ) {
        ("strongroom", ..) => !FOR_DEVELOPMENT.contains(&ours),
        ("strongroom-admin" | "strongroom-server", _, Some(_))
        | ("strongroom-backup", _, Some("cloudhsm")) => true,
        ("strongroom-admin" | "strongroom-server", ..) if ours == "backup" => true,
        ("strongroom-admin", ..) if ours == "server" => true,
        (_, Some(_), Some("kms")) => true,
        // Its answers span the other services.
        (_, Some("governance"), Some(_)) => true,
        (_, Some(service), Some(other)) => is_listed(SERVICE_USES, service, other),
        _ if is_in_server(package) => is_below_services,
        _ => is_listed(ALLOWED, package, ours),
    }
}

fn is_in_server(package: &str) -> bool {
    matches!(
        package,
        "strongroom-admin" | "strongroom-backup" | "strongroom-core" | "strongroom-server"
    ) || package.starts_with(SERVICE)
}

fn check_key_process() -> Outcome<Vec<String>> {
    let mut problems = Vec::new();
    for (package, forbidden) in [
        ("strongroom-key-process", NOT_IN_THE_KEY_PROCESS),
        ("strongroom-hsm", NOT_IN_AN_HSM),
    ] {
        let used = tree(package, &[])?;
        let found = used
            .iter()
            .filter(|name| forbidden.contains(&name.as_str()));
        problems.extend(found.map(|name| format!("{package} must not be built from {name}")));
    }
    Ok(problems)
}

/// `cargo run`, and the tests of the program, the core or one service, must use the features that
/// all tests use. If one feature of a dependency differs, every crate above it is built again.
fn check_features(packages: &[String]) -> Outcome<Vec<String>> {
    const WITH_TESTS: &str = "--edges=normal,build,dev";
    let all = built_from(&["--workspace", WITH_TESTS])?;
    let mut builds = vec![("cargo run", built_from(&["--edges=normal,build"])?)];
    let is_tested_alone = |package: &&String| *package == "strongroom" || is_in_server(package);
    for package in packages.iter().filter(is_tested_alone) {
        builds.push((package, built_from(&["--package", package, WITH_TESTS])?));
    }
    let mut problems = Vec::new();
    for (name, crates) in &builds {
        problems.extend(crates.difference(&all).map(|built| {
            format!("{name} builds {built}, but all tests use more features; add them to crates/testing/common-features")
        }));
    }
    Ok(problems)
}

/// The crates that `selection` is built from, each with its features.
fn built_from(selection: &[&str]) -> Outcome<BTreeSet<String>> {
    let mut tree = cargo();
    tree.arg("tree");
    tree.args(["--prefix", "none", "--format", "{p} {f}"]);
    let text = output(tree.args(selection))?;
    // `--no-dedupe` would omit the mark, but print every path through the graph.
    let lines = text.lines().map(|line| line.trim_end_matches(" (*)"));
    Ok(lines.map(str::to_owned).collect())
}

fn workspace_packages() -> Outcome<Vec<String>> {
    let arguments = [
        "tree",
        "--workspace",
        "--depth",
        "0",
        "--prefix",
        "none",
        "--format",
        "{p}",
    ];
    let text = output(cargo().args(arguments))?;
    Ok(names(&text))
}

/// The packages that `package` is built from, without those of its tests.
fn tree(package: &str, more: &[&str]) -> Outcome<Vec<String>> {
    let arguments = [
        "tree",
        "--package",
        package,
        "--edges",
        "normal,build",
        "--prefix",
        "none",
        "--format",
        "{p}",
    ];
    let text = output(cargo().args(arguments).args(more))?;
    Ok(names(&text))
}

fn names(tree: &str) -> Vec<String> {
    let names = tree
        .lines()
        .filter_map(|line| line.split_whitespace().next());
    names.map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::{may_use, names};

    #[test]
    fn dependencies_point_downwards() {
        for (package, used, is_allowed) in [
            ("service-new", "core", true),
            ("service-new", "aws", true),
            ("server", "service-new", true),
            ("service-s3", "service-kms", true),
            ("service-kms", "service-s3", false),
            ("service-new", "server", false),
            ("service-new", "workbench", false),
            ("service-kms", "key-process", false),
            ("core", "service-kms", false),
            ("server", "backup", true),
            ("backup", "server", false),
            ("admin", "server", true),
            ("server", "admin", false),
            ("service-kms", "backup", false),
            ("workbench", "service-kms", false),
            ("policy", "core", false),
            ("unlisted", "base", false),
        ] {
            let (package, used) = (
                format!("strongroom-{package}"),
                format!("strongroom-{used}"),
            );
            assert_eq!(may_use(&package, &used), is_allowed, "{package}: {used}");
        }
        assert!(!may_use("strongroom", "strongroom-common-features"));
    }

    #[test]
    fn trees_are_read() {
        assert_eq!(
            names("tokio v1.0.0\nstrongroom v0.1.0 (path)\n\n"),
            ["tokio", "strongroom"]
        );
    }
}
