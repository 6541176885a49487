//! `strongroom ca create`: creates a CA, has its CSR signed, and imports the certificate.

use std::io::Write;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Map, Value, json};
use strongroom_base::Env;

use super::{DAY_SECONDS, call, open, text};
use crate::BoxError;
use crate::api_client::{Api, ApiClient};
use crate::input::identifier;
use crate::output::{self, Standard};

const ROOT_DAYS: u32 = 3650;
const SUBORDINATE_DAYS: u32 = 1825;
/// The longest validity that a CA for short-lived certificates gives.
const SHORT_LIVED_DAYS: u32 = 7;
/// How far the server's clock may be ahead when it turns a number of days into a date.
const MARGIN_SECONDS: i64 = 15 * 60;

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
    /// The validity in days; defaults to 3650 for a root CA, and for a subordinate CA to 1825 or
    /// until its parent expires
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..))]
    days: Option<u32>,
    /// The levels of CAs allowed below this one, from 0 to 3; defaults to no limit for a root CA
    /// and to 0 for a subordinate CA
    #[arg(long, value_name = "LEVELS", value_parser = clap::value_parser!(u8).range(0..=3))]
    path_length: Option<u8>,
    /// The address at which clients reach the server's CRL listener; defaults to that of the parent
    #[arg(long, value_name = "HOST[:PORT]")]
    crl_host: Option<String>,
    /// Publish no CRL, so that clients accept a revoked certificate until it expires
    #[arg(long, conflicts_with = "crl_host")]
    no_crl: bool,
    #[command(flatten)]
    api: Api,
    /// Print JSON
    #[arg(long)]
    json: bool,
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

/// The parameters of IssueCertificate that depend on the issuer.
struct Signing {
    algorithm: String,
    validity: Value,
    /// Whether the parent has shortened the default validity.
    is_shortened: bool,
}

pub(super) fn run(arguments: &Arguments) -> Result<(), BoxError> {
    let mut api_client = open(&arguments.api, arguments.parent.as_deref())?;
    let describe = |arn: &String| {
        let input = json!({ "CertificateAuthorityArn": arn });
        call(&mut api_client, "DescribeCertificateAuthority", &input)
    };
    let parent = arguments.parent.as_ref().map(describe).transpose()?;
    let crl_host = crl_host(arguments, parent.as_ref())?;
    let signing = match &parent {
        Some(parent) => signing_by(parent, arguments.days)?,
        None => Signing {
            algorithm: arguments.key_type.algorithms().1.to_owned(),
            validity: in_days(arguments.days.unwrap_or(ROOT_DAYS)),
            is_shortened: false,
        },
    };
    let created = call(
        &mut api_client,
        "CreateCertificateAuthority",
        &creation(arguments, crl_host.as_deref()),
    )?;
    let arn = text(&created, "/CertificateAuthorityArn")?;
    if let Err(error) = activate(&mut api_client, arguments, &arn, &signing) {
        let input = json!({ "CertificateAuthorityArn": arn, "PermanentDeletionTimeInDays": 7 });
        let outcome = match call(&mut api_client, "DeleteCertificateAuthority", &input) {
            Ok(_) => "was deleted",
            Err(_) => "remains without a certificate",
        };
        return Err(format!("{error}\n  the new CA {arn} {outcome}").into());
    }
    match arguments.json {
        true => crate::json::print(&created)?,
        false => writeln!(Standard, "{arn}")?,
    }
    let id = arn.rsplit('/').next().unwrap_or_default();
    output::note(&format!(
        "strongroom: the CA is active, and its KMS key is {id}\n  \
         print the certificate to trust: strongroom ca root {arn}"
    ));
    if signing.is_shortened {
        output::note(&format!(
            "  its parent allows less than {SUBORDINATE_DAYS} days; see `strongroom ca list`"
        ));
    }
    Ok(())
}

/// Returns the address for the CRL distribution point, or `None` for a CA without a CRL. It stays
/// in every certificate, so it is never guessed from the endpoint.
fn crl_host(arguments: &Arguments, parent: Option<&Value>) -> Result<Option<String>, BoxError> {
    if arguments.no_crl {
        return Ok(None);
    }
    let pointer = "/CertificateAuthority/RevocationConfiguration/CrlConfiguration/CustomCname";
    let of_parent = || text(parent?, pointer).ok();
    let host = arguments.crl_host.clone().or_else(of_parent).ok_or(
        "a CA needs a CRL, or clients cannot learn of its revocations\n  \
         pass --crl-host with the address at which they reach the server's CRL listener, or --no-crl",
    )?;
    Ok(Some(host))
}

/// `parent` is the output of DescribeCertificateAuthority.
fn signing_by(parent: &Value, days: Option<u32>) -> Result<Signing, BoxError> {
    let mode = text(parent, "/CertificateAuthority/UsageMode").unwrap_or_default();
    let usual_days = match mode.as_str() {
        "SHORT_LIVED_CERTIFICATE" => SHORT_LIVED_DAYS,
        _ => SUBORDINATE_DAYS,
    };
    let now = Env::system().clock.now().seconds();
    let usual_end = now + i64::from(usual_days) * DAY_SECONDS;
    // An expired parent keeps the usual validity, so that the server reports its state.
    let parent_end = parent
        .pointer("/CertificateAuthority/NotAfter")
        .and_then(Value::as_i64)
        .filter(|end| (now + 1..usual_end + MARGIN_SECONDS).contains(end));
    let validity = match (days, parent_end) {
        (None, Some(end)) => json!({ "Type": "ABSOLUTE", "Value": end.min(usual_end) }),
        _ => in_days(days.unwrap_or(usual_days)),
    };
    Ok(Signing {
        algorithm: text(
            parent,
            "/CertificateAuthority/CertificateAuthorityConfiguration/SigningAlgorithm",
        )?,
        validity,
        is_shortened: days.is_none() && (parent_end.is_some() || usual_days < SUBORDINATE_DAYS),
    })
}

fn in_days(days: u32) -> Value {
    json!({ "Type": "DAYS", "Value": days })
}

/// Returns the name of the template. AWS has a path length for roots only in blank templates, to
/// which the server adds the usual key usage.
fn template(arguments: &Arguments) -> String {
    match (&arguments.parent, arguments.path_length) {
        (Some(_), length) => format!("SubordinateCACertificate_PathLen{}", length.unwrap_or(0)),
        (None, Some(length)) => format!("BlankRootCACertificate_PathLen{length}_APIPassthrough"),
        (None, None) => "RootCACertificate".to_owned(),
    }
}

fn creation(arguments: &Arguments, crl_host: Option<&str>) -> Value {
    let (key_algorithm, signing_algorithm) = arguments.key_type.algorithms();
    let mut subject = Map::new();
    subject.insert("CommonName".to_owned(), arguments.name.as_str().into());
    if let Some(organization) = &arguments.organization {
        subject.insert("Organization".to_owned(), organization.as_str().into());
    }
    let crl = match crl_host {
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
        "RequireCrlListener": crl_host.map(|_| true),
    })
}

/// Has the CA's certificate issued by its parent or by itself, and imports it.
fn activate(
    api_client: &mut ApiClient,
    arguments: &Arguments,
    arn: &str,
    signing: &Signing,
) -> Result<(), BoxError> {
    let (issuer, template) = (
        arguments.parent.as_deref().unwrap_or(arn),
        template(arguments),
    );
    let partition = arn.split(':').nth(1).unwrap_or_default();
    let csr = call(
        api_client,
        "GetCertificateAuthorityCsr",
        &json!({ "CertificateAuthorityArn": arn }),
    )?;
    let request = json!({
        "CertificateAuthorityArn": issuer,
        "Csr": STANDARD.encode(text(&csr, "/Csr")?),
        "SigningAlgorithm": signing.algorithm,
        "TemplateArn": format!("arn:{partition}:acm-pca:::template/{template}/V1"),
        "Validity": signing.validity,
        "ReturnValues": "CERTIFICATE",
    });
    let issued = call(api_client, "IssueCertificate", &request)?;
    let import = json!({
        "CertificateAuthorityArn": arn,
        "Certificate": STANDARD.encode(text(&issued, "/Certificate")?),
        "CertificateChain": text(&issued, "/CertificateChain").ok().map(|pem| STANDARD.encode(pem)),
    });
    call(api_client, "ImportCertificateAuthorityCertificate", &import).map(drop)
}
