//! Compares the AWS APIs and the Vault port with the transit and KV engines of OpenBao. All servers
//! use TLS and write an audit log.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;

use super::finding::{Finding, Goal};
use super::lab::{Lab, Other, Subject, Variant, free_address};
use super::load::{Load, RATE};
use super::openbao::{TOKEN, store_in_kv, write_audit_config};
use super::secrets;
use super::setup::{self, Port};
use super::symmetric::of_base;
use crate::Outcome;
use crate::conform::python_programs;
use crate::run::output;
use crate::server::empty;

const CONNECTIONS: u64 = 64;
const TIMES_OPENBAO: Goal = Goal::AtLeast(10.0);
/// Each number of connections, with its goal.
const API_GOALS: [(u64, Goal); 2] = [(16, TIMES_OPENBAO), (CONNECTIONS, Goal::AtLeast(12.0))];
const OF_KMS: Goal = Goal::AtLeast(0.9);
/// Equal rates, apart from noise.
const OF_ENCRYPT: Goal = Goal::AtLeast(0.98);
/// The load generator's Encrypt in OpenBao's format: 64 bytes, and its context as associated data.
const BODY: &str = concat!(
    r#"{"plaintext":"YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFh"#,
    r#"YWFhYWFhYQ==","associated_data":"dGVuYW50PWEscHVycG9zZT1sb2Fk"}"#,
);
/// The associated data of [`BODY`].
const ASSOCIATED_DATA: &str = "dGVuYW50PWEscHVycG9zZT1sb2Fk";
/// How often OpenBao is asked whether it has started, with a process each time.
const LOOKS_MAX: u32 = 200;
/// Gives a user the key `load`, and prints its token. `$0` is the program.
const SET_UP: &str = r#"set -e; . ./admin.env
{ "$0" key create --alias load; "$0" user add load; "$0" allow load --key load; } >&2
. ./load.env; "$0" vault-token"#;

/// A server with the transit key `load`.
struct Transit {
    subject: Rc<Subject>,
    token: String,
    ca: PathBuf,
}

/// Measures the rates of Encrypt, Decrypt and GetSecretValue.
pub(crate) fn measure_api(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let (program, folder) = (lab.program("strongroom"), lab.folder().join("encrypt"));
    let generator = lab.program("strongroom-load");
    let ours = Rc::new(setup::serve(&program, &folder, Port::Api)?);
    let creation = secrets::creations("load").with("--calls", 1);
    creation.prepare(&generator, &ours)?;
    let theirs = start_openbao(lab)?;
    let read = Load::new("KV read", CONNECTIONS);
    let read = store_in_kv(lab, &theirs.subject, secrets::VALUE, read)?;
    let kms = |operation| Load::new(operation, CONNECTIONS);
    let mut findings = Vec::new();
    for (operation, our_load, their_load) in [
        ("Encrypt", kms("Encrypt"), theirs.load("encrypt")?),
        ("Decrypt", kms("Decrypt"), theirs.load("decrypt")?),
        (
            "GetSecretValue",
            secrets::reads().with("--prepared", 1),
            read,
        ),
    ] {
        for (connections, goal) in API_GOALS {
            let variant = |name, subject, load: &Load| {
                Variant::new(name, subject, load.clone().with_connections(connections))
            };
            let series = lab.in_turns(&[
                variant(operation, &ours, &our_load),
                variant("OpenBao", &theirs.subject, &their_load),
            ])?;
            let [ours, theirs] = series.as_slice() else {
                return Err("nothing was run".to_owned());
            };
            let what = format!("{operation}, {connections} connections: rate / OpenBao");
            findings.push(of_base(what, ours, theirs, RATE, goal)?);
        }
    }
    Ok(findings)
}

/// Sends `encrypt` and `decrypt` to a server that is being profiled.
pub(super) fn exercise(generator: &Path, program: &Path, folder: &Path) -> Outcome<()> {
    let port = start_port(program, folder)?;
    for operation in ["encrypt", "decrypt"] {
        port.load(operation)?.run(generator, &port.subject, 4)?;
    }
    Ok(())
}

/// Measures the rates of `encrypt` and `decrypt`.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let (program, folder) = (lab.program("strongroom"), lab.folder());
    let kms = Rc::new(setup::serve(&program, &folder.join("encrypt"), Port::Api)?);
    let ours = start_port(&program, &folder.join("transit"))?;
    let theirs = start_openbao(lab)?;
    // All in the same rounds, so that the two operations meet the same background work.
    let series = lab.in_turns(&[
        Variant::new("encrypt", &ours.subject, ours.load("encrypt")?),
        Variant::new("decrypt", &ours.subject, ours.load("decrypt")?),
        Variant::new("KMS", &kms, Load::new("Encrypt", CONNECTIONS)),
        Variant::new(
            "OpenBao's encrypt",
            &theirs.subject,
            theirs.load("encrypt")?,
        ),
        Variant::new(
            "OpenBao's decrypt",
            &theirs.subject,
            theirs.load("decrypt")?,
        ),
    ])?;
    let [encrypt, decrypt, kms, their_encrypt, their_decrypt] = series.as_slice() else {
        return Err("nothing was run".to_owned());
    };
    let rows = [
        ("transit encrypt", encrypt, "KMS's Encrypt", kms, OF_KMS),
        (
            "transit encrypt",
            encrypt,
            "OpenBao",
            their_encrypt,
            TIMES_OPENBAO,
        ),
        ("transit decrypt", decrypt, "KMS's Encrypt", kms, OF_KMS),
        (
            "transit decrypt",
            decrypt,
            "OpenBao",
            their_decrypt,
            TIMES_OPENBAO,
        ),
        ("transit decrypt", decrypt, "encrypt", encrypt, OF_ENCRYPT),
        (
            "OpenBao's decrypt",
            their_decrypt,
            "its encrypt",
            their_encrypt,
            Goal::Nothing,
        ),
    ];
    rows.into_iter()
        .map(|(name, runs, base_name, base, goal)| {
            let what = format!("{name}, {CONNECTIONS} connections: rate / {base_name}");
            of_base(what, runs, base, RATE, goal)
        })
        .collect()
}

impl Transit {
    fn load(&self, operation: &str) -> Outcome<Load> {
        let (body, member) = match operation {
            "encrypt" => (BODY.to_owned(), "ciphertext"),
            _ => {
                let plaintext = BODY.split('"').nth(3).ok_or("the body has no plaintext")?;
                let ciphertext = self.bao(&format!(
                    "write -field=ciphertext transit/encrypt/load plaintext={plaintext} \
                     associated_data={ASSOCIATED_DATA}"
                ))?;
                let body = format!(
                    r#"{{"ciphertext":"{}","associated_data":"{ASSOCIATED_DATA}"}}"#,
                    ciphertext.trim()
                );
                (body, "plaintext")
            }
        };
        Ok(Load::new("Encrypt", CONNECTIONS)
            .with("--path", format!("/v1/transit/{operation}/load"))
            .with("--header", format!("x-vault-token: {}", self.token))
            .with("--body", body)
            .with("--expect", member))
    }

    fn bao(&self, arguments: &str) -> Outcome<String> {
        let mut client = Command::new(python_programs()?.join("bao"));
        client.env("BAO_ADDR", &self.subject.endpoint);
        client
            .env("BAO_CACERT", &self.ca)
            .env("BAO_TOKEN", &self.token);
        output(client.args(arguments.split(' ')))
    }
}

fn start_port(program: &Path, folder: &Path) -> Outcome<Transit> {
    let subject = setup::serve(program, folder, Port::Vault)?;
    let mut shell = Command::new("sh");
    shell.args(["-c", SET_UP]).arg(program);
    Ok(Transit {
        subject: Rc::new(subject),
        token: output(shell.current_dir(folder))?.trim().to_owned(),
        ca: folder.join("ca.pem"),
    })
}

fn start_openbao(lab: &Lab) -> Outcome<Transit> {
    let (folder, address) = (lab.folder().join("transit-openbao"), free_address()?);
    empty(&folder)?;
    write_audit_config(&folder)?;
    let mut command = Command::new(python_programs()?.join("bao"));
    command.args([
        "server",
        "-dev-tls",
        "-dev-no-store-token",
        "-config",
        "audit.hcl",
    ]);
    command.args(["-dev-root-token-id", TOKEN, "-dev-listen-address", &address]);
    command.arg("-dev-tls-cert-dir").arg(&folder);
    let server = Other::start(command.current_dir(&folder), &folder.join("log"))?;
    let ca = folder.join("vault-ca.pem");
    let transit = Transit {
        subject: Rc::new(with_tls(server, &address, &ca)),
        token: TOKEN.to_owned(),
        ca,
    };
    if !(0..LOOKS_MAX).any(|_| transit.bao("read sys/mounts/secret").is_ok()) {
        return Err(format!(
            "OpenBao did not start; see {}/log",
            folder.display()
        ));
    }
    transit.bao("secrets enable transit")?;
    transit.bao("write -force transit/keys/load")?;
    Ok(transit)
}

fn with_tls(server: Other, address: &str, ca: &Path) -> Subject {
    let ca = ca.display().to_string();
    Subject::other(server, format!("https://{address}"), &["--ca", &ca])
}
