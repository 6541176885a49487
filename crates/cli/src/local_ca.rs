//! The CA that `strongroom setup` creates, so that clients keep trusting the server when its
//! certificate is renewed.

pub(crate) mod installed;

use std::net::IpAddr;
use std::time::Duration;

use rcgen::{
    BasicConstraints, CertificateParams, CidrSubnet, DnType, ExtendedKeyUsagePurpose,
    GeneralSubtree, IsCa, Issuer, KeyPair, KeyUsagePurpose, NameConstraints,
    PKCS_ECDSA_P256_SHA256, date_time_ymd,
};
use rustls::pki_types::{CertificateDer, ServerName};
use strongroom_aws::pem::{CERTIFICATE, encode};
use strongroom_base::{Env, Secret, UnixMillis, hex, input};

use crate::BoxError;

pub(crate) const CA_KEY_FILE: &str = "ca.key";
const CA_NAME_PREFIX: &str = "Strongroom CA ";
const SERVER_NAME: &str = "Strongroom server";

pub(crate) const DAY_SECONDS: u64 = 24 * 60 * 60;
/// Apple's systems refuse server certificates that are valid for more than 825 days.
const SERVER_VALIDITY: Duration = Duration::from_secs(730 * DAY_SECONDS);
const CA_VALIDITY: Duration = Duration::from_secs(20 * 365 * DAY_SECONDS);
/// For clients whose clocks are behind.
const BACKDATING: Duration = Duration::from_secs(DAY_SECONDS);

/// Generates the key of a CA or a server. Every TLS client supports its curve, P-256.
pub(crate) fn generate_key() -> Result<KeyPair, rcgen::Error> {
    KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)
}

/// The name and the private key of a CA.
pub(crate) struct Authority {
    name: String,
    key: KeyPair,
}

impl Authority {
    pub(crate) fn generate(env: &Env) -> Result<Self, BoxError> {
        Ok(Self {
            // Browsers confuse CAs that have the same name.
            name: format!("{CA_NAME_PREFIX}{}", hex::encode(&env.random_bytes::<4>())),
            key: generate_key()?,
        })
    }

    pub(crate) fn key_pem(&self) -> Secret<String> {
        Secret::new(self.key.serialize_pem())
    }

    /// Returns a root certificate in PEM that can certify only `names` and their subdomains.
    pub(crate) fn root(&self, env: &Env, names: &[String]) -> Result<String, BoxError> {
        let mut root = parameters(env, &self.name, &[], CA_VALIDITY)?;
        root.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
        root.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
        // Browsers trust this CA, so its key must not be able to impersonate other sites.
        root.name_constraints = Some(NameConstraints {
            permitted_subtrees: names.iter().map(|name| subtree(name)).collect(),
            excluded_subtrees: Vec::new(),
        });
        Ok(root.self_signed(&self.key)?.pem())
    }

    /// Returns a server certificate in PEM.
    pub(crate) fn issue(
        &self,
        env: &Env,
        names: &[String],
        key: &KeyPair,
    ) -> Result<String, BoxError> {
        let mut server = parameters(env, SERVER_NAME, names, SERVER_VALIDITY)?;
        server.is_ca = IsCa::ExplicitNoCa;
        server.key_usages = vec![KeyUsagePurpose::DigitalSignature];
        server.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
        server.use_authority_key_identifier_extension = true;
        let issuer = Issuer::new(parameters(env, &self.name, &[], CA_VALIDITY)?, &self.key);
        Ok(server.signed_by(key, &issuer)?.pem())
    }
}

/// Parses a host name or an IP address.
pub(crate) fn parse_name(text: &str) -> Result<String, &'static str> {
    let name = input::trim(text).trim_start_matches('[');
    let name = name.trim_end_matches([']', '.']).to_ascii_lowercase();
    if ServerName::try_from(name.as_str()).is_err() {
        return Err("expected a host name or an IP address, without a scheme or port");
    }
    Ok(name.parse::<IpAddr>().map_or(name, |ip| ip.to_string()))
}

pub(crate) fn pem(certificates: &[CertificateDer<'_>]) -> String {
    certificates
        .iter()
        .map(|der| encode(CERTIFICATE, der))
        .collect()
}

pub(crate) fn parameters(
    env: &Env,
    subject: &str,
    names: &[String],
    validity: Duration,
) -> Result<CertificateParams, BoxError> {
    let now = date_time_ymd(1970, 1, 1) + env.clock.now().since(UnixMillis(0));
    let mut parameters = CertificateParams::new(names)?;
    parameters
        .distinguished_name
        .push(DnType::CommonName, subject);
    (parameters.not_before, parameters.not_after) = (now - BACKDATING, now + validity);
    // rcgen derives the default from the key, and Firefox rejects a repeated serial number.
    parameters.serial_number = Some(env.random_bytes::<16>().to_vec().into());
    Ok(parameters)
}

/// RFC 5280 §4.2.1.10: one address, or a host name and the names below it.
fn subtree(name: &str) -> GeneralSubtree {
    match name.parse() {
        Ok(IpAddr::V4(ip)) => GeneralSubtree::IpAddress(CidrSubnet::V4(ip.octets(), [0xff; 4])),
        Ok(IpAddr::V6(ip)) => GeneralSubtree::IpAddress(CidrSubnet::V6(ip.octets(), [0xff; 16])),
        Err(_) => GeneralSubtree::DnsName(name.to_owned()),
    }
}
