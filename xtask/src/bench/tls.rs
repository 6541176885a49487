//! What TLS costs on connections that stay open: a server of production, with a certificate made here, and the same without.

use std::fs;
use std::path::Path;
use std::process::{Command, Stdio};
use std::rc::Rc;

use super::finding::{Finding, Goal};
use super::lab::{Lab, Other, Subject, free_address};
use super::load::{CPU, Load};
use super::symmetric::{of_base, side_by_side};
use crate::Outcome;
use crate::run::{exists, output, run};
use crate::server::empty;

const CONNECTIONS: u64 = 16;
const PASSPHRASE: &str = "only for measuring";
/// What openssl is to make.
const CERTIFICATE: &str = "\
[req]
distinguished_name = name
x509_extensions = extensions
prompt = no
[name]
CN = localhost
[extensions]
basicConstraints = critical, CA:FALSE
subjectAltName = DNS:localhost, IP:127.0.0.1
";
/// How often the server is asked whether it is open, a process each time.
const LOOKS_MAX: u64 = 2000;

/// CPU of Encrypt over TLS, of Encrypt in clear.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let folder = lab.folder().join("tls");
    empty(&folder)?;
    certify(&folder)?;
    let clear = Rc::new(serve(lab, &folder, "clear")?);
    let tls = Rc::new(serve(lab, &folder, "tls")?);
    let load = Load::new("Encrypt", CONNECTIONS);
    let [clear, tls] = side_by_side(lab, &load, [("clear", &clear), ("tls", &tls)])?;
    let what = "TLS 1.3, kept alive: CPU of plain".to_owned();
    Ok(vec![of_base(what, &tls, &clear, CPU, Goal::AtMost(1.3))?])
}

/// A certificate that vouches for itself, on this machine alone.
pub(super) fn certify(folder: &Path) -> Outcome<()> {
    write(&folder.join("openssl.cnf"), CERTIFICATE)?;
    let mut command = Command::new("openssl");
    command
        .args([
            "req",
            "-x509",
            "-config",
            "openssl.cnf",
            "-days",
            "2",
            "-nodes",
        ])
        .args(["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"])
        .args(["-keyout", "key.pem", "-out", "certificate.pem"])
        .current_dir(folder);
    output(&mut command).map(drop)
}

/// A server as operators run it, initialised, started and unsealed; with TLS if it is called so.
pub(super) fn serve(lab: &Lab, folder: &Path, name: &str) -> Outcome<Subject> {
    let program = &lab.program("strongroom");
    let address = free_address()?;
    let own = folder.join(name);
    empty(&own)?;
    let (config, secret) = (own.join("strongroom.toml"), own.join("passphrase"));
    let mut text = format!("data = \"data\"\nlisten = \"{address}\"\n");
    if name == "tls" {
        text.push_str("[tls]\ncertificate = \"../certificate.pem\"\nkey = \"../key.pem\"\n");
    }
    write(&config, &text)?;
    write(&secret, PASSPHRASE)?;
    let told = output(
        Command::new(program)
            .arg("init")
            .arg("--config")
            .arg(&config)
            .arg("--passphrase-file")
            .arg(&secret),
    )?;
    let mut command = Command::new(program);
    command.arg("serve").arg("--config").arg(&config);
    let server = Other::start(&mut command, &own.join("log"))?;
    unseal(program, &config, &secret)?;
    let (key, secret_key) = (
        variable(&told, "AWS_ACCESS_KEY_ID")?,
        variable(&told, "AWS_SECRET_ACCESS_KEY")?,
    );
    let ca = folder.join("certificate.pem").display().to_string();
    let arguments = ["--access-key", key, "--secret-key", secret_key, "--ca", &ca];
    let scheme = if name == "tls" { "https" } else { "http" };
    Ok(Subject::other(
        server,
        format!("{scheme}://{address}"),
        &arguments,
    ))
}

/// What init told to export under `name`.
fn variable<'t>(told: &'t str, name: &str) -> Outcome<&'t str> {
    let value = |line: &'t str| {
        let rest = line.trim().strip_prefix("export ")?;
        rest.strip_prefix(name)?.strip_prefix('=')
    };
    let found = told.lines().find_map(value);
    found.ok_or_else(|| format!("no {name} in {told}"))
}

/// Unseals the server as soon as it can be talked to.
fn unseal(program: &Path, config: &Path, secret: &Path) -> Outcome<()> {
    let command = || {
        let mut command = Command::new(program);
        command.arg("unseal").arg("--config").arg(config);
        command.arg("--secret-file").arg(secret);
        command.stdin(Stdio::null());
        command
    };
    for _ in 0..LOOKS_MAX {
        if exists(&mut command()) {
            return Ok(());
        }
    }
    run(&mut command())
}

fn write(path: &Path, text: &str) -> Outcome<()> {
    fs::write(path, text).map_err(|error| format!("{}: {error}", path.display()))
}
