//! The TLS files of a new server: copies of the user's, or a new CA and its certificate.

use std::net::IpAddr;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use rcgen::{
    BasicConstraints, CertificateParams, CidrSubnet, DnType, ExtendedKeyUsagePurpose,
    GeneralSubtree, IsCa, Issuer, KeyPair, KeyUsagePurpose, NameConstraints, date_time_ymd,
};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::{CertificateError, Error as TlsError};
use strongroom_base::{Env, Secret, UnixMillis, hex};
use strongroom_client::{Trusted, certificates, read_pem, roots};
use strongroom_server::http::for_clients;
use strongroom_server::http::tls::Certificate;

use super::arguments::Arguments;
use super::plan::{CA_FILE, CA_KEY_FILE, CHAIN_FILE, KEY_FILE, Plan};
use super::staging::{Access, Staging};
use crate::Failed;

const DAY_SECONDS: u64 = 24 * 60 * 60;
/// Apple's systems refuse server certificates that are valid for more than 825 days.
const SERVER_VALIDITY: Duration = Duration::from_secs(730 * DAY_SECONDS);
const CA_VALIDITY: Duration = Duration::from_secs(20 * 365 * DAY_SECONDS);
/// For clients whose clocks are behind.
const BACKDATING: Duration = Duration::from_secs(DAY_SECONDS);
/// RFC 7468 §2.
const PEM_LINE_BYTES: usize = 48;

/// Drafts the TLS files. Returns whether clients need the CA file.
pub(super) fn draft(
    arguments: &Arguments,
    plan: &Plan,
    staging: &Staging,
    env: &Env,
) -> Result<bool, Failed> {
    let now = env.clock.now().since(UnixMillis(0));
    let (Some(chain_file), Some(key_file)) = (&arguments.certificate, &arguments.key) else {
        create(&arguments.names, plan, staging, env, now)?;
        return Ok(true);
    };
    let certificate = Certificate::read_for("the file named by --key", chain_file, key_file)?;
    let chain = certificates(chain_file)?;
    let ends_with_root = for_clients(plan.listen, Some(&certificate)).ca.is_some();
    let mut trusted = Trusted::default();
    let mut authorities = Vec::new();
    match (&arguments.ca, chain.last()) {
        (Some(file), _) => (trusted, authorities) = (roots(file)?, certificates(file)?),
        (None, Some(root)) if ends_with_root => {
            trusted.add(root.clone())?;
            authorities.push(root.clone());
        }
        (None, _) => trusted = Trusted::system(),
    }
    for name in &arguments.names {
        let server_name = ServerName::try_from(name.as_str())?;
        let verified = trusted.verify(&chain, &server_name, UnixTime::since_unix_epoch(now));
        verified.map_err(|error| refusal(chain_file, name, &error))?;
    }

    let (folder, owner) = (&plan.layout.folder, plan.layout.owner);
    // A file that is already in its place stays, if the server can read it.
    let copy = |source: &Path, name: &str, text: &str, access: Access| -> Result<(), Failed> {
        let target = folder.join(name);
        if !is_same_file(source, &target) {
            return staging.write(name, text, access);
        }
        let readable = owner.run(|| Ok(read_pem(&target)?));
        let remedy = "let the server's user read it";
        readable.map_err(|error| format!("{error}; {remedy}"))?;
        Ok(())
    };
    // Encoding the certificates again keeps a key in the same file out of the public copy.
    copy(chain_file, CHAIN_FILE, &pem(&chain), Access::Public)?;
    let key = read_pem(key_file)?;
    let key = Secret::new(String::from_utf8_lossy(key.expose()).into_owned());
    copy(key_file, KEY_FILE, key.expose(), Access::Server(owner))?;
    if !authorities.is_empty() {
        let source = arguments.ca.as_ref().unwrap_or(chain_file);
        copy(source, CA_FILE, &pem(&authorities), Access::Public)?;
    }
    Ok(!authorities.is_empty())
}

/// Creates a CA, so that clients keep trusting the server when its certificate is renewed.
fn create(
    names: &[String],
    plan: &Plan,
    staging: &Staging,
    env: &Env,
    now: Duration,
) -> Result<(), Failed> {
    let now = date_time_ymd(1970, 1, 1) + now;
    let mut ca = CertificateParams::default();
    // Browsers confuse CAs that have the same name.
    let ca_name = format!("Strongroom CA {}", hex::encode(&env.random_bytes::<4>()));
    ca.distinguished_name.push(DnType::CommonName, ca_name);
    (ca.not_before, ca.not_after) = (now - BACKDATING, now + CA_VALIDITY);
    ca.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    ca.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];

    let mut names = names.to_vec();
    let address = Some(plan.listen.ip()).filter(|ip| !ip.is_unspecified());
    let local = ["localhost".to_owned(), "127.0.0.1".to_owned()];
    for name in local.into_iter().chain(address.map(|ip| ip.to_string())) {
        if !names.contains(&name) {
            names.push(name);
        }
    }
    // Browsers trust this CA, so its key must not be able to impersonate other sites.
    ca.name_constraints = Some(NameConstraints {
        permitted_subtrees: names.iter().map(|name| subtree(name)).collect(),
        excluded_subtrees: Vec::new(),
    });
    let mut server = CertificateParams::new(names)?;
    let subject = &mut server.distinguished_name;
    subject.push(DnType::CommonName, "Strongroom server");
    (server.not_before, server.not_after) = (now - BACKDATING, now + SERVER_VALIDITY);
    server.is_ca = IsCa::ExplicitNoCa;
    server.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    server.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    server.use_authority_key_identifier_extension = true;

    let (ca_key, key) = (KeyPair::generate()?, KeyPair::generate()?);
    let ca_key_pem = Secret::new(ca_key.serialize_pem());
    let key_pem = Secret::new(key.serialize_pem());
    let root = ca.self_signed(&ca_key)?.pem();
    let own = server.signed_by(&key, &Issuer::new(ca, ca_key))?.pem();
    staging.write(CHAIN_FILE, &format!("{own}{root}"), Access::Public)?;
    let access = Access::Server(plan.layout.owner);
    staging.write(KEY_FILE, key_pem.expose(), access)?;
    staging.write(CA_FILE, &root, Access::Public)?;
    staging.write(CA_KEY_FILE, ca_key_pem.expose(), Access::Caller)
}

/// RFC 5280 §4.2.1.10: one address, or a host name and the names below it.
fn subtree(name: &str) -> GeneralSubtree {
    match name.parse() {
        Ok(IpAddr::V4(ip)) => GeneralSubtree::IpAddress(CidrSubnet::V4(ip.octets(), [0xff; 4])),
        Ok(IpAddr::V6(ip)) => GeneralSubtree::IpAddress(CidrSubnet::V6(ip.octets(), [0xff; 16])),
        Err(_) => GeneralSubtree::DnsName(name.to_owned()),
    }
}

fn refusal(file: &Path, name: &str, error: &TlsError) -> String {
    let remedy = match error {
        TlsError::InvalidCertificate(
            CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. },
        ) => "pass a --name that it covers, or another certificate",
        TlsError::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        ) => "append any intermediate certificates to it, and pass its root certificate with --ca",
        _ => "check this machine's clock, or pass another certificate",
    };
    let file = file.display();
    format!("clients of {name} would refuse the certificate in {file} ({error}); {remedy}")
}

fn is_same_file(one: &Path, other: &Path) -> bool {
    let identity = |path: &Path| path.metadata().map(|it| (it.dev(), it.ino())).ok();
    identity(one).is_some_and(|found| Some(found) == identity(other))
}

fn pem(certificates: &[CertificateDer<'_>]) -> String {
    let mut text = String::new();
    for certificate in certificates {
        text.push_str("-----BEGIN CERTIFICATE-----\n");
        for line in certificate.chunks(PEM_LINE_BYTES) {
            STANDARD.encode_string(line, &mut text);
            text.push('\n');
        }
        text.push_str("-----END CERTIFICATE-----\n");
    }
    text
}
