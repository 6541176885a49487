//! Prepares a CA with certificates, or times one rebuild of its CRL. Prints one JSON object.
#![allow(
    clippy::print_stdout,
    clippy::print_stderr,
    clippy::disallowed_methods,
    reason = "a developers' tool that measures time itself"
)]

use std::fs;
use std::io::{Read, Write};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::{Duration, Instant};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::Parser;
use serde_json::{Value, json};
use strongroom_bench::request::{Call, PRIVATE_CA, STRONGROOM, Signer};
use strongroom_bench::set_up::call_all;
use strongroom_bench::stream::Endpoint;
use strongroom_bench::{Outcome, fault};

/// The size of a CRL entry without extensions.
const ENTRY_BYTES: usize = 35;
/// The longest validity of a certificate, which is less than that of the CA.
const DAYS_MAX: usize = 360;

/// Prepares a CA, or times its CRL
#[derive(Parser)]
struct Arguments {
    /// http://HOST:PORT
    #[arg(long)]
    endpoint: String,
    /// The CSR of every certificate
    #[arg(long)]
    csr: PathBuf,
    /// The number of revoked certificates
    #[arg(long)]
    revoked: usize,
    /// The number of other certificates, which expire on different days
    #[arg(long, default_value_t = 0)]
    issued: usize,
    /// Instead of preparing a CA: revoke one more certificate of this one, and fetch its CRL
    #[arg(long, requires = "crl")]
    authority: Option<String>,
    /// The CRL listener, as http://HOST:PORT
    #[arg(long)]
    crl: Option<String>,
    /// The access key ID; 12 digits select that account of a development server
    #[arg(long, default_value = "test")]
    access_key: String,
}

struct Client {
    endpoint: Endpoint,
    signer: Signer,
    /// In base64.
    csr: String,
}

fn main() -> ExitCode {
    match run(&Arguments::parse()) {
        Ok(result) => {
            println!("{result}");
            ExitCode::SUCCESS
        }
        Err(reason) => {
            eprintln!("{reason}");
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: &Arguments) -> Outcome<Value> {
    let endpoint = Endpoint::read(&arguments.endpoint, None)?;
    let client = Client {
        signer: Signer {
            host: endpoint.host.clone(),
            access_key_id: arguments.access_key.clone(),
            secret_access_key: "test".to_owned(),
            region: "us-east-1".to_owned(),
        },
        endpoint,
        csr: STANDARD.encode(fs::read(&arguments.csr).map_err(fault("the CSR"))?),
    };
    let (Some(authority), Some(listener)) = (&arguments.authority, &arguments.crl) else {
        let authority = client.create_root()?;
        client.revoke_new(&authority, arguments.revoked)?;
        client.issue(&authority, arguments.issued)?;
        return Ok(json!({ "authority": authority, "csr": client.csr }));
    };
    // The server signs at most one CRL a second, and that wait is not to be measured.
    std::thread::sleep(Duration::from_secs(1));
    client.revoke_new(authority, 1)?;
    let start = Instant::now();
    let bytes = fetch_crl(listener, authority)?;
    let micros = start.elapsed().as_secs_f64() * 1e6;
    match bytes > arguments.revoked * ENTRY_BYTES {
        true => Ok(json!({ "crl_us": micros, "crl_bytes": bytes })),
        false => Err(format!("the CRL has only {bytes} bytes")),
    }
}

impl Client {
    fn create_root(&self) -> Outcome<String> {
        let creation = json!({
            "CertificateAuthorityType": "ROOT",
            "CertificateAuthorityConfiguration": {
                "KeyAlgorithm": "EC_prime256v1",
                "SigningAlgorithm": "SHA256WITHECDSA",
                "Subject": { "CommonName": "Load" },
            },
            "RevocationConfiguration": {
                "CrlConfiguration": { "Enabled": true, "CustomCname": "localhost" },
            },
        });
        let arn = self.call(
            "CreateCertificateAuthority",
            &creation,
            "CertificateAuthorityArn",
        )?;
        let named = json!({ "CertificateAuthorityArn": arn });
        let csr = STANDARD.encode(self.call("GetCertificateAuthorityCsr", &named, "Csr")?);
        let request = issuing(&arn, &csr, "RootCACertificate", 365);
        let certificate =
            STANDARD.encode(self.call("IssueCertificate", &request, "Certificate")?);
        let import = json!({ "CertificateAuthorityArn": arn, "Certificate": certificate });
        self.call("ImportCertificateAuthorityCertificate", &import, "")?;
        Ok(arn)
    }

    /// Issues `count` certificates, and has the server index them.
    fn issue(&self, authority: &str, count: usize) -> Outcome<()> {
        if count == 0 {
            return Ok(());
        }
        let request = |number: usize| {
            issuing(
                authority,
                &self.csr,
                "EndEntityCertificate",
                1 + number % DAYS_MAX,
            )
        };
        self.calls("IssueCertificate", count, request, "")?;
        let input = json!({ "CertificateAuthorityArn": authority }).to_string();
        let list = |_| {
            Call::Aws(
                STRONGROOM,
                "ListIssuedCertificates".to_owned(),
                input.clone(),
            )
        };
        let listed = |reply: &Value| reply.get("Certificates").map(|_| String::new());
        call_all(&self.endpoint, &self.signer, 1, list, listed).map(drop)
    }

    /// Issues `count` certificates and revokes them.
    fn revoke_new(&self, authority: &str, count: usize) -> Outcome<()> {
        let request = issuing(authority, &self.csr, "EndEntityCertificate", 1);
        let arns = self.calls(
            "IssueCertificate",
            count,
            |_| request.clone(),
            "CertificateArn",
        )?;
        let revocation = |number: usize| {
            json!({
                "CertificateAuthorityArn": authority,
                "CertificateSerial": arns.get(number).and_then(|arn| arn.rsplit('/').next()),
                "RevocationReason": "KEY_COMPROMISE",
            })
        };
        self.calls("RevokeCertificate", count, revocation, "")
            .map(drop)
    }

    fn call(&self, operation: &str, input: &Value, member: &str) -> Outcome<String> {
        Ok(self
            .calls(operation, 1, |_| input.clone(), member)?
            .concat())
    }

    /// Returns `member` of each response. An empty name requires none.
    fn calls(
        &self,
        operation: &str,
        count: usize,
        input: impl Fn(usize) -> Value + Sync,
        member: &str,
    ) -> Outcome<Vec<String>> {
        let call = |number| Call::Aws(PRIVATE_CA, operation.to_owned(), input(number).to_string());
        call_all(
            &self.endpoint,
            &self.signer,
            count,
            call,
            |reply| match member {
                "" => Some(String::new()),
                _ => Some(reply.get(member)?.as_str()?.to_owned()),
            },
        )
    }
}

fn issuing(authority: &str, csr: &str, template: &str, days: usize) -> Value {
    json!({
        "CertificateAuthorityArn": authority,
        "Csr": csr,
        "SigningAlgorithm": "SHA256WITHECDSA",
        "TemplateArn": format!("arn:aws:acm-pca:::template/{template}/V1"),
        "Validity": { "Type": "DAYS", "Value": days },
        "ReturnValues": "CERTIFICATE",
    })
}

/// Returns the size of the response.
fn fetch_crl(listener: &str, authority: &str) -> Outcome<usize> {
    let (listener, id) = (
        Endpoint::read(listener, None)?,
        authority.rsplit('/').next(),
    );
    let (host, id) = (&listener.host, id.unwrap_or_default());
    let request =
        format!("GET /crl/{id}.crl HTTP/1.1\r\nhost: {host}\r\nconnection: close\r\n\r\n");
    let mut stream = listener.connect().map_err(fault("connecting"))?;
    let mut response = Vec::new();
    stream
        .write_all(request.as_bytes())
        .map_err(fault("the CRL"))?;
    stream
        .read_to_end(&mut response)
        .map_err(fault("the CRL"))?;
    match response.starts_with(b"HTTP/1.1 200 ") {
        true => Ok(response.len()),
        false => Err(String::from_utf8_lossy(&response).into_owned()),
    }
}
