//! `strongroom ca create`: creates a CA, has its CSR signed, and imports the certificate.

use std::io::Write;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};

use super::{call, open, text};
use crate::Failed;
use crate::customer::{Api, Customer};
use crate::input::identifier;
use crate::output::{self, Standard};

const ROOT_DAYS: u32 = 3650;
const SUBORDINATE_DAYS: u32 = 1825;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// The common name, such as "Example Root CA"
    name: String,
    /// The organization in the subject
    #[arg(long, value_name = "NAME")]
    organization: Option<String>,
    /// The ARN of the parent CA; omit it to create a root CA
    #[arg(long, value_name = "ARN", value_parser = identifier)]
    parent: Option<String>,
    /// The key type
    #[arg(long, value_enum, default_value = "p256", ignore_case = true)]
    key_type: KeyType,
    /// The validity in days; defaults to 3650 for a root CA and 1825 for a subordinate CA
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    days: Option<u32>,
    /// Publish a CRL, which clients fetch from the server's CRL listener at this address
    #[arg(long, value_name = "HOST[:PORT]")]
    crl_host: Option<String>,
    #[command(flatten)]
    api: Api,
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum KeyType {
    P256,
    P384,
    P521,
    Rsa2048,
    Rsa3072,
    Rsa4096,
}

impl KeyType {
    /// Returns the KeyAlgorithm and the SigningAlgorithm.
    fn algorithms(self) -> (&'static str, &'static str) {
        match self {
            Self::P256 => ("EC_prime256v1", "SHA256WITHECDSA"),
            Self::P384 => ("EC_secp384r1", "SHA384WITHECDSA"),
            Self::P521 => ("EC_secp521r1", "SHA512WITHECDSA"),
            Self::Rsa2048 => ("RSA_2048", "SHA256WITHRSA"),
            Self::Rsa3072 => ("RSA_3072", "SHA256WITHRSA"),
            Self::Rsa4096 => ("RSA_4096", "SHA256WITHRSA"),
        }
    }
}

pub(super) fn run(arguments: &Arguments) -> Result<(), Failed> {
    let mut customer = open(&arguments.api, arguments.parent.as_deref())?;
    let signing_algorithm = match &arguments.parent {
        Some(parent) => signing_algorithm_of(&mut customer, parent)?,
        None => arguments.key_type.algorithms().1.to_owned(),
    };
    let created = call(
        &mut customer,
        "CreateCertificateAuthority",
        &creation(arguments),
    )?;
    let arn = text(&created, "/CertificateAuthorityArn")?;
    if let Err(error) = activate(&mut customer, arguments, &arn, &signing_algorithm) {
        let input = json!({ "CertificateAuthorityArn": arn, "PermanentDeletionTimeInDays": 7 });
        let outcome = match call(&mut customer, "DeleteCertificateAuthority", &input) {
            Ok(_) => "was deleted",
            Err(_) => "remains without a certificate",
        };
        return Err(format!("{error}\n  the new CA {arn} {outcome}").into());
    }
    writeln!(Standard, "{arn}")?;
    let id = arn.rsplit('/').next().unwrap_or_default();
    output::note(&format!(
        "strongroom: the CA is active, and its KMS key is {id}\n  \
         print the certificate to trust: strongroom ca root {arn}"
    ));
    if arguments.crl_host.is_none() {
        output::note(
            "  it publishes no CRL, so clients cannot learn of revocations; see --crl-host",
        );
    }
    Ok(())
}

fn signing_algorithm_of(customer: &mut Customer, authority: &str) -> Result<String, Failed> {
    let input = json!({ "CertificateAuthorityArn": authority });
    let described = call(customer, "DescribeCertificateAuthority", &input)?;
    text(
        &described,
        "/CertificateAuthority/CertificateAuthorityConfiguration/SigningAlgorithm",
    )
}

fn creation(arguments: &Arguments) -> Value {
    let (key_algorithm, signing_algorithm) = arguments.key_type.algorithms();
    let mut subject = Map::new();
    subject.insert("CommonName".to_owned(), arguments.name.as_str().into());
    if let Some(organization) = &arguments.organization {
        subject.insert("Organization".to_owned(), organization.as_str().into());
    }
    let crl = match &arguments.crl_host {
        Some(host) => json!({ "Enabled": true, "CustomCname": host }),
        None => json!({ "Enabled": false }),
    };
    json!({
        "CertificateAuthorityType": if arguments.parent.is_some() { "SUBORDINATE" } else { "ROOT" },
        "CertificateAuthorityConfiguration": {
            "KeyAlgorithm": key_algorithm,
            "SigningAlgorithm": signing_algorithm,
            "Subject": subject,
        },
        "RevocationConfiguration": { "CrlConfiguration": crl },
    })
}

/// Has the CA's certificate issued by its parent or by itself, and imports it.
fn activate(
    customer: &mut Customer,
    arguments: &Arguments,
    arn: &str,
    signing_algorithm: &str,
) -> Result<(), Failed> {
    let (issuer, template, days) = match &arguments.parent {
        Some(parent) => (
            parent.as_str(),
            "SubordinateCACertificate_PathLen0",
            SUBORDINATE_DAYS,
        ),
        None => (arn, "RootCACertificate", ROOT_DAYS),
    };
    let partition = arn.split(':').nth(1).unwrap_or_default();
    let csr = call(
        customer,
        "GetCertificateAuthorityCsr",
        &json!({ "CertificateAuthorityArn": arn }),
    )?;
    let request = json!({
        "CertificateAuthorityArn": issuer,
        "Csr": STANDARD.encode(text(&csr, "/Csr")?),
        "SigningAlgorithm": signing_algorithm,
        "TemplateArn": format!("arn:{partition}:acm-pca:::template/{template}/V1"),
        "Validity": { "Type": "DAYS", "Value": arguments.days.unwrap_or(days) },
        "ReturnValues": "CERTIFICATE",
    });
    let issued = call(customer, "IssueCertificate", &request)?;
    let import = json!({
        "CertificateAuthorityArn": arn,
        "Certificate": STANDARD.encode(text(&issued, "/Certificate")?),
        "CertificateChain": text(&issued, "/CertificateChain").ok().map(|pem| STANDARD.encode(pem)),
    });
    call(customer, "ImportCertificateAuthorityCertificate", &import).map(drop)
}
