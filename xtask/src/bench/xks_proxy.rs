//! The latency of the XKS proxy at AWS's default request rate, compared with the time that KMS waits
//! and with a server that does nothing.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::rc::Rc;

use super::finding::{Finding, Goal, shown};
use super::lab::{Lab, Subject, Variant, free_address};
use super::load::{Load, Run, middle};
use super::symmetric::of_base;
use crate::Outcome;
use crate::run::output;
use crate::server::empty;

/// XKS specification, GetHealthStatus: the default quota of an external key store.
const REQUESTS_PER_SECOND: u64 = 1800;
/// KMS abandons a request after this time.
const TIMEOUT_MILLISECONDS: f64 = 250.0;
const CONNECTIONS: u64 = 64;
const P99: &str = "p99_us";

const NAME: &str = "xks-proxy";
const KEY: &str = "bench";
const PASSWORD: &str = "1234";
const ACCESS_KEY_ID: &str = "ONLYFORMEASURING2345";
const SECRET_ACCESS_KEY: &str = "OnlyForMeasuringOnlyForMeasuringOnlyForMeasuring";
/// The most expensive request: for the integrity value, the HSM also decrypts.
const BODY: &str = r#"{"requestMetadata":{"awsPrincipalArn":"arn:aws:iam::111122223333:role/app","kmsKeyArn":"arn:aws:kms:us-east-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab","kmsOperation":"GenerateDataKey","kmsRequestId":"1234abcd-12ab-34cd-56ef-1234567890ab"},"plaintext":"MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWYwMTIzNDU2Nzg5YWJjZGVmMDEyMzQ1Njc4OWFiY2RlZg==","additionalAuthenticatedData":"cHVycG9zZT1iZW5jaG1hcms=","encryptionAlgorithm":"AES_GCM","ciphertextDataIntegrityValueAlgorithm":"SHA_256"}"#;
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

/// Measures Encrypt over TLS at a fixed rate. Latency counts from when each request was due.
pub(crate) fn measure(lab: &mut Lab) -> Outcome<Vec<Finding>> {
    let load = Load::new("Encrypt", CONNECTIONS).with("--rate", REQUESTS_PER_SECOND);
    let of_proxy = (load.clone())
        .with("--xks", format!("/kms/xks/v1/keys/{KEY}/encrypt"))
        .with("--body", BODY)
        .with("--expect", "ciphertextDataIntegrityValue");
    let (hello, proxy) = (lab.hello()?, Rc::new(start(lab)?));
    let variants = [
        Variant::new("hello", &hello, load),
        Variant::new("XKS proxy", &proxy, of_proxy),
    ];
    match lab.in_turns(&variants)?.as_slice() {
        [hello, proxy] => findings(hello, proxy),
        _ => Err("nothing was run".to_owned()),
    }
}

fn findings(hello: &[Run], proxy: &[Run]) -> Outcome<Vec<Finding>> {
    let what = |figure| format!("XKS proxy at {REQUESTS_PER_SECOND} requests a second: {figure}");
    let milliseconds = middle(proxy, P99)? / 1000.0;
    let unsent = proxy.iter().map(|run| run.number("unsent"));
    Ok(vec![
        Finding::new(
            what("p99 / the timeout of KMS"),
            milliseconds / TIMEOUT_MILLISECONDS,
            Goal::AtMost(0.1),
            format!("{} ms of {TIMEOUT_MILLISECONDS}", shown(milliseconds)),
        ),
        of_base(what("p99 / hello's"), proxy, hello, P99, Goal::Nothing)?,
        Finding::new(
            what("due and never sent"),
            unsent.sum::<Outcome<f64>>()?,
            Goal::AtMost(0.0),
            "",
        ),
    ])
}

/// Starts a development server whose proxy has one key, and returns the proxy as the subject.
fn start(lab: &Lab) -> Outcome<Subject> {
    let folder = lab.folder().join("xks-proxy-files");
    empty(&folder)?;
    certify(&folder)?;
    let address = free_address()?;
    let configuration = format!(
        "[xks_proxy]\nlisten = \"{address}\"\ncertificate = \"certificate.pem\"\nkey = \"key.pem\"\n\
         [[xks_proxy.key_store]]\ncredentials_file = \"credentials\"\n\
         cluster = \"development\"\nuser = \"user\"\npassword_file = \"password\"\n"
    );
    let credentials = format!("{ACCESS_KEY_ID}:{SECRET_ACCESS_KEY}");
    for (name, text) in [
        ("proxy.toml", configuration.as_str()),
        ("credentials", credentials.as_str()),
        ("password", PASSWORD),
    ] {
        fs::write(folder.join(name), text).map_err(|error| format!("{name}: {error}"))?;
    }
    let path = |name| folder.join(name).display().to_string();
    let mut subject = lab.start(NAME, &["--xks-proxy", &path("proxy.toml")])?;
    generate_key(lab)?;
    subject.endpoint = format!("https://{address}");
    subject.arguments = vec![
        format!("--ca={}", path("certificate.pem")),
        format!("--access-key={ACCESS_KEY_ID}"),
        format!("--secret-key={SECRET_ACCESS_KEY}"),
    ];
    Ok(subject)
}

fn generate_key(lab: &Lab) -> Outcome<()> {
    let configuration = lab.folder().join(NAME).join("data/pkcs11.toml");
    let mut command = Command::new(lab.program("strongroom"));
    command
        .args(["cloudhsm", "key", "generate-symmetric", "aes"])
        .args(["--label", KEY, "--key-length-bytes", "32"])
        .args(["--attributes", "encrypt=true", "decrypt=true"])
        .env("STRONGROOM_PKCS11", configuration)
        .env("CLOUDHSM_ROLE", "crypto-user")
        .env("CLOUDHSM_PIN", format!("user:{PASSWORD}"));
    output(&mut command).map(drop)
}

/// A certificate that vouches for itself, on this machine alone.
fn certify(folder: &Path) -> Outcome<()> {
    fs::write(folder.join("openssl.cnf"), CERTIFICATE)
        .map_err(|error| format!("openssl.cnf: {error}"))?;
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
