//! The Java provider, compared with SunPKCS11 on SoftHSM in the same JVM.

use std::process::Command;

use super::finding::{Finding, Goal, shown};
use super::lab::Lab;
use super::load::{Run, middle};
use super::pkcs11::{PIN, softhsm};
use crate::Outcome;
use crate::java::build_jar;
use crate::run::{output, root};
use crate::server::LIBRARY;
use crate::tools::install_softhsm;

const PROGRAM: &str = "bench/java/Times.java";
/// The prefix of each operation's figures, and its description.
const OPERATIONS: [(&str, &str); 2] =
    [("gcm", "AES-256-GCM of 1 KiB"), ("p256", "P-256 signature")];

pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    install_softhsm()?;
    let jar = build_jar()?;
    let _server = lab.start("java", &[])?;
    let theirs = softhsm(&lab.folder().join("java-softhsm"))?;
    let mut command = Command::new("java");
    command.arg("-cp").arg(jar).arg(root().join(PROGRAM));
    command.arg(&theirs.library).arg(PIN);
    command.envs([
        theirs.variable,
        (
            "STRONGROOM_PKCS11",
            lab.folder().join("java/data/pkcs11.toml"),
        ),
        ("STRONGROOM_PKCS11_MODULE", lab.program(LIBRARY)),
    ]);
    let mut runs = Vec::new();
    for round in 0..lab.plan().rounds {
        let line = output(&mut command)?;
        lab.keep("java", round, line.trim());
        runs.push(Run::new(&line));
    }
    let finding = |(name, what)| {
        let figure = |suffix| middle(&runs, &format!("{name}_{suffix}"));
        let (ours, softhsm) = (figure("us")?, figure("softhsm_us")?);
        Ok(Finding::new(
            format!("{what} in Java: time / SunPKCS11's on SoftHSM"),
            ours / softhsm,
            Goal::AtMost(1.0),
            format!("{} of {} us", shown(ours), shown(softhsm)),
        ))
    };
    OPERATIONS.into_iter().map(finding).collect()
}
