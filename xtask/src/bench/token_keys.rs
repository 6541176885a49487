//! KMS keys in a PKCS#11 token: Encrypt and Sign through the API, against as many threads that call
//! SoftHSM directly.

use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::Path;
use std::process::Command;
use std::rc::Rc;
use std::{fs, io};

use super::finding::{Finding, Goal};
use super::lab::{Lab, Other, Variant};
use super::load::{Load, RATE, Run};
use super::pkcs11::{Module, PIN, softhsm};
use super::symmetric::of_base;
use crate::Outcome;
use crate::conform::python_programs;
use crate::run::{output, root};
use crate::server::{build_token, member};
use crate::tools::install_softhsm;

const NAME: &str = "token-keys";
const SCRIPT: &str = "conformance/hardware/token_bench_setup.py";
const CLUSTER: &str = "cluster-softhsmtoken";
const CALLERS: u64 = 16;
/// Each operation of the load, with the label of the direct callers' key.
const OPERATIONS: [(&str, &str); 3] = [
    ("Encrypt", "aes"),
    ("Sign-ECC_NIST_P256", "p256"),
    ("Sign-RSA_2048", "rsa2048"),
];

pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    install_softhsm()?;
    let folder = lab.folder().join("token");
    let module = softhsm(&folder)?;
    output(module.command(lab, "prepare").args(["--objects", "0"]))?;
    let _program = start_program(&module, &folder)?;
    let token = format!("{CLUSTER}={}", folder.join("token.sock").display());
    let server = Rc::new(lab.start(NAME, &["--token", &token])?);
    let keys = output(
        Command::new(python_programs()?.join("python"))
            .arg(root().join(SCRIPT))
            .args([&server.endpoint, CLUSTER])
            .env("PYTHONPATH", root().join("conformance/support"))
            .env("NO_PROXY", "127.0.0.1"),
    )?;

    let mut findings = Vec::new();
    for (operation, label) in OPERATIONS {
        let key = member(&keys, label).ok_or_else(|| format!("{SCRIPT} created no key"))?;
        let load = Load::new(operation, CALLERS).with("--key", key);
        let variant = Variant::new(operation, &server, load);
        let (mut ours, mut direct) = (Vec::new(), Vec::new());
        for round in 0..lab.plan().rounds {
            ours.push(lab.run(&variant, round)?);
            let mut command = module.command(lab, "rate");
            command.args(["--key", label, "--callers", &CALLERS.to_string()]);
            let line = output(command.args(["--seconds", &lab.plan().seconds.to_string()]))?;
            lab.keep(label, round, line.trim());
            direct.push(Run::new(&line));
        }
        let what = format!("{operation} under a SoftHSM key, {CALLERS} callers: rate / SoftHSM's");
        findings.push(of_base(what, &ours, &direct, RATE, Goal::AtLeast(0.5))?);
    }
    Ok(findings)
}

/// Starts `strongroom-token` with its files in `folder`.
fn start_program(module: &Module, folder: &Path) -> Outcome<Other> {
    let pin = folder.join("pin");
    let write_pin = || -> io::Result<u32> {
        fs::write(&pin, PIN)?;
        fs::set_permissions(&pin, fs::Permissions::from_mode(0o600))?;
        Ok(fs::metadata(&pin)?.uid())
    };
    let user = write_pin().map_err(|error| format!("{}: {error}", pin.display()))?;
    let (variable, value) = &module.variable;
    let mut command = Command::new(build_token()?);
    command.current_dir(folder).env(variable, value);
    command.arg("--module").arg(&module.library);
    command.args(["--token", "pkcs11:token=bench", "--pin-file", "pin"]);
    command.args(["--socket", "token.sock", "--state", "."]);
    command.args(["--allow-user", &user.to_string()]);
    Other::start(&mut command, &folder.join("log"))
}
