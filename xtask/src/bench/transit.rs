//! Sends the same transit requests to the Vault port and to OpenBao, both with TLS and an audit log,
//! and compares the port with KMS's own Encrypt.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;

use super::finding::{Finding, Goal};
use super::lab::{Lab, Other, Subject, Variant, free_address};
use super::load::{Load, RATE};
use super::openbao::{ASSOCIATED_DATA, BODY, write_audit_config};
use super::symmetric::of_base;
use crate::Outcome;
use crate::conform::python_programs;
use crate::run::output;
use crate::server::empty;

const CONNECTIONS: u64 = 64;
/// How often OpenBao is asked whether it has started, with a process each time.
const LOOKS_MAX: u32 = 200;
/// Gives a user the key `load`, and prints its token. `$0` is the program.
const SET_UP: &str = r#"set -e; . data/aws.env
{ "$0" key create --alias load; "$0" user add load; "$0" allow load --key load; } >&2
. ./load.env; "$0" vault-token"#;

/// A server with the transit key `load`.
struct Transit {
    subject: Rc<Subject>,
    token: String,
    ca: PathBuf,
}

/// Measures the rates of `encrypt` and `decrypt`.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let (kms, _) = start_ours(lab, "transit-kms", |api, _| api)?;
    let (ours, theirs) = (start_port(lab)?, start_openbao(lab)?);
    let kms = Rc::new(kms);
    let mut findings = Vec::new();
    for operation in ["encrypt", "decrypt"] {
        let variants = [
            Variant::new("transit", &ours.subject, ours.load(operation)?),
            Variant::new("KMS", &kms, Load::new("Encrypt", CONNECTIONS)),
            Variant::new("OpenBao", &theirs.subject, theirs.load(operation)?),
        ];
        let series = lab.in_turns(&variants)?;
        let (port, bases) = series.split_first().ok_or("nothing was run")?;
        for ((name, goal), base) in [("KMS's Encrypt", 0.9), ("OpenBao", 10.0)]
            .iter()
            .zip(bases)
        {
            let what = format!("transit {operation}, {CONNECTIONS} connections: rate / {name}");
            findings.push(of_base(what, port, base, RATE, Goal::AtLeast(*goal))?);
        }
    }
    Ok(findings)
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

/// Starts a server, and returns it with its folder. `select` chooses between the addresses of its
/// API and its Vault port.
fn start_ours(
    lab: &Lab,
    name: &str,
    select: fn(String, String) -> String,
) -> Outcome<(Subject, PathBuf)> {
    let folder = lab.folder().join(name);
    empty(&folder)?;
    let (api, port) = (free_address()?, free_address()?);
    let mut command = Command::new(lab.program("strongroom"));
    command.args(["dev", "--json", "--tls", "--data", "data"]);
    command.args(["--listen", &api, "--vault", &port]);
    let (server, _) = Other::start_and_read_line(command.current_dir(&folder))?;
    let subject = with_tls(server, &select(api, port), &folder.join("data/ca.pem"));
    Ok((subject, folder))
}

fn start_port(lab: &Lab) -> Outcome<Transit> {
    let (subject, folder) = start_ours(lab, "transit", |_, port| port)?;
    let mut shell = Command::new("sh");
    shell.args(["-c", SET_UP]).arg(lab.program("strongroom"));
    Ok(Transit {
        subject: Rc::new(subject),
        token: output(shell.current_dir(&folder))?.trim().to_owned(),
        ca: folder.join("data/ca.pem"),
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
    command.args([
        "-dev-root-token-id",
        "bench",
        "-dev-listen-address",
        &address,
    ]);
    command.arg("-dev-tls-cert-dir").arg(&folder);
    let server = Other::start(command.current_dir(&folder), &folder.join("log"))?;
    let ca = folder.join("vault-ca.pem");
    let transit = Transit {
        subject: Rc::new(with_tls(server, &address, &ca)),
        token: "bench".to_owned(),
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
