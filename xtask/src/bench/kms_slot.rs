//! The cost of the PKCS#11 library's KMS slot, beside the same call by our own client.

use std::process::Command;

use super::finding::{Finding, findings};
use super::lab::Lab;
use crate::Outcome;
use crate::run::output;
use crate::server::{LIBRARY, Server};

/// Times P-256 signatures both ways, in turns, against one server.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let mut dev = Command::new(lab.program("strongroom"));
    dev.arg("dev");
    let server = Server::run(dev, &lab.folder().join("kms-slot"))?;
    let mut times = Command::new(lab.program("strongroom-kms-slot-times"));
    times.arg(lab.program(LIBRARY));
    times.env("STRONGROOM_PKCS11", "/dev/null");
    times.env("STRONGROOM_KMS_KEYS", "*");
    let printed = output(server.point(&mut times))?;
    server.stop()?;
    findings(&printed)
}
