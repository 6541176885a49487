//! Private CA: issuing compared with OpenBao's PKI engine, and the cost of a CRL and of a search
//! with ten times as many certificates. All keys are P-256.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::rc::Rc;

use super::finding::{Finding, Goal};
use super::lab::{Lab, Subject, Variant, free_address};
use super::load::{Load, RATE, Run};
use super::openbao;
use super::symmetric::of_base;
use crate::Outcome;
use crate::run::output;
use crate::server::member;

const CONNECTIONS: u64 = 16;

/// Measures CAs with as many certificates as `--keys` specifies, and with a tenth of them.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let csr = create_csr(lab)?;
    Ok(vec![
        issuing(lab, &csr)?,
        crl_growth(lab, &csr)?,
        inventory_growth(lab, &csr)?,
    ])
}

pub(super) fn create_csr(lab: &Lab) -> Outcome<PathBuf> {
    let csr = lab.folder().join("certificates.csr");
    let mut openssl = Command::new("openssl");
    openssl.args([
        "req",
        "-new",
        "-newkey",
        "ec",
        "-pkeyopt",
        "ec_paramgen_curve:P-256",
    ]);
    openssl.args(["-noenc", "-subj", "/CN=load.example.com", "-keyout"]);
    openssl.arg(csr.with_extension("key")).arg("-out").arg(&csr);
    output(openssl.args(["-addext", "subjectAltName=DNS:load.example.com"]))?;
    Ok(csr)
}

/// Creates a CA with `access_key`, and returns the load that has it issue certificates.
pub(super) fn prepare_issuing(
    lab: &Lab,
    server: &Subject,
    csr: &Path,
    access_key: &str,
) -> Outcome<Load> {
    let prepared = output(tool(lab, server, csr, 0).args(["--access-key", access_key]))?;
    let field = |name| member(&prepared, name).ok_or_else(|| format!("no {name} in {prepared}"));
    let body = format!(
        r#"{{"CertificateAuthorityArn":"{}","Csr":"{}","SigningAlgorithm":"SHA256WITHECDSA","Validity":{{"Type":"DAYS","Value":1}},"ReturnValues":"CERTIFICATE"}}"#,
        field("authority")?,
        field("csr")?
    );
    Ok(Load::new("IssueCertificate", CONNECTIONS)
        .with("--service", "acm-pca")
        .with("--body", body)
        .with("--expect", "BEGIN CERTIFICATE"))
}

/// Both servers store each certificate and write an audit record. OpenBao's development server
/// stores in memory, while Strongroom syncs to disk.
fn issuing(lab: &mut Lab, csr: &Path) -> Outcome<Finding> {
    let ours = Rc::new(lab.start("certificates", &[])?);
    let load = Load::new("IssueCertificate", CONNECTIONS);
    let pem = fs::read_to_string(csr).map_err(|error| format!("{}: {error}", csr.display()))?;
    let (peer, signing) = openbao::start_pki(lab, &pem, load)?;
    let load = prepare_issuing(lab, &ours, csr, "test")?;
    let variants = [
        Variant::new("ours", &ours, load),
        Variant::new("OpenBao", &Rc::new(peer), signing),
    ];
    let what = "IssueCertificate: rate / OpenBao's PKI with stored certificates".to_owned();
    match lab.in_turns(&variants)?.as_slice() {
        [ours, theirs] => of_base(what, ours, theirs, RATE, Goal::AtLeast(1.0)),
        _ => Err("nothing was run".to_owned()),
    }
}

/// Times the first download after a revocation, which rebuilds the CRL. The two sizes take turns.
fn crl_growth(lab: &mut Lab, csr: &Path) -> Outcome<Finding> {
    let many = lab.plan().keys;
    let few = many.div_ceil(10);
    let mut small = Revocations::prepare(lab, "crl-small", csr, few)?;
    let mut large = Revocations::prepare(lab, "crl-large", csr, many)?;
    for round in 0..lab.plan().rounds {
        for subject in [&mut small, &mut large] {
            let run = Run::new(&output(&mut subject.timing)?);
            lab.keep(subject.name, round, run.line());
            subject.runs.push(run);
        }
    }
    let what = format!("CRL: time with {many} entries / with {few}");
    of_base(what, &large.runs, &small.runs, "crl_us", Goal::AtMost(13.0))
}

/// Finds the 50 certificates that expire next. The server has built its index before.
fn inventory_growth(lab: &mut Lab, csr: &Path) -> Outcome<Finding> {
    let many = lab.plan().keys;
    let few = many.div_ceil(10);
    let mut variants = Vec::new();
    for (name, count) in [("inventory-small", few), ("inventory-large", many)] {
        let server = Rc::new(lab.start(name, &[])?);
        let prepared = output(tool(lab, &server, csr, 0).args(["--issued", &count.to_string()]))?;
        let authority = member(&prepared, "authority").ok_or("no CA was created")?;
        let body =
            format!(r#"{{"CertificateAuthorityArn":"{authority}","State":"ISSUED","Limit":50}}"#);
        let load = Load::new("ListIssuedCertificates", 1)
            .with("--service", "strongroom")
            .with("--body", body)
            .with("--expect", "NotAfter");
        variants.push(Variant::new(name, &server, load));
    }
    let what = format!("the 50 that expire next: time among {many} certificates / among {few}");
    match lab.in_turns(&variants)?.as_slice() {
        [small, large] => of_base(what, large, small, "p50_us", Goal::AtMost(1.3)),
        _ => Err("nothing was run".to_owned()),
    }
}

/// A server whose CA has revoked certificates, and the command that times its CRL.
struct Revocations {
    name: &'static str,
    _server: Subject,
    timing: Command,
    runs: Vec<Run>,
}

impl Revocations {
    fn prepare(lab: &mut Lab, name: &'static str, csr: &Path, entries: u64) -> Outcome<Self> {
        let listener = free_address()?;
        let server = lab.start(name, &["--crl", &listener])?;
        let prepared = output(&mut tool(lab, &server, csr, entries))?;
        let authority = member(&prepared, "authority").ok_or("no CA was created")?;
        let mut timing = tool(lab, &server, csr, entries);
        timing.args(["--authority", &authority]);
        timing.args(["--crl", &format!("http://{listener}")]);
        Ok(Self {
            name,
            _server: server,
            timing,
            runs: Vec::new(),
        })
    }
}

fn tool(lab: &Lab, server: &Subject, csr: &Path, revoked: u64) -> Command {
    let mut command = Command::new(lab.program("strongroom-certificates"));
    command.args([
        "--endpoint",
        &server.endpoint,
        "--revoked",
        &revoked.to_string(),
    ]);
    command.arg("--csr").arg(csr);
    command
}
