//! The highest rates of common calls on a server from `setup`, and the CPU time of a call.

use std::rc::Rc;

use super::finding::{Finding, Goal, shown};
use super::lab::{Lab, Variant};
use super::load::{CPU, Load, RATE, middle};
use super::setup::{self, Port};
use super::{parameters, secrets};
use crate::Outcome;

const CONNECTIONS: u64 = 64;
/// The number of secrets, and of parameters.
const VALUES: u64 = 50;

pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let (program, folder) = (lab.program("strongroom"), lab.folder().join("rates"));
    let server = Rc::new(setup::serve(&program, &folder, Port::Api)?);
    for creations in [secrets::creations("load"), parameters::creations("/rare")] {
        let creations = creations.with("--calls", VALUES);
        creations.prepare(&lab.program("strongroom-load"), &server)?;
    }
    let kms = |operation: &'static str| (operation, Load::new(operation, CONNECTIONS));
    let loads = [
        kms("Encrypt"),
        kms("Decrypt"),
        kms("GenerateDataKey"),
        kms("Sign-ECC_NIST_P256"),
        kms("Sign-RSA_2048"),
        (
            "GetSecretValue",
            secrets::reads().with("--prepared", VALUES),
        ),
        ("GetParameter", parameters::reads()),
        kms("CreateKey"),
    ];
    let mut findings = Vec::new();
    // They take no turns, because the background work of new keys would slow the next operation.
    for (operation, load) in loads {
        let variant = Variant::new(operation, &server, load.with_connections(CONNECTIONS));
        let runs = lab.in_turns(&[variant])?.concat();
        findings.push(Finding::new(
            format!("{operation}, {CONNECTIONS} connections: calls per second"),
            middle(&runs, RATE)?,
            Goal::Nothing,
            format!("{} us of CPU time each", shown(middle(&runs, CPU)?)),
        ));
    }
    Ok(findings)
}
