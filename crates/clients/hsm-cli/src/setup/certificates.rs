//! The owner's CA and the cluster certificate. The CA signs nothing else, so its key is never
//! saved: nobody can use it later to impersonate the cluster.

use rcgen::{
    BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    PKCS_ECDSA_P256_SHA256, PKCS_ECDSA_P384_SHA384, PKCS_RSA_SHA256, PublicKeyData,
    SignatureAlgorithm,
};
use strongroom_base::{hex, pem};
use strongroom_crypto::certificate::Certificate;
use strongroom_crypto::der;
use strongroom_crypto::digest::sha256;
use strongroom_key_protocol::application::ACTIVATION_MARK;

use crate::BoxError;

/// The attribute `description` (X.520 §6.5.1).
const DESCRIPTION: [u64; 4] = [2, 5, 4, 13];
const INVALID: &str = "the HSM's certificate is invalid";

/// The parameters of InitializeCluster, in PEM.
pub(super) struct Chain {
    pub(super) ca: String,
    pub(super) cluster: String,
}

struct ClusterKey<'k> {
    bytes: &'k [u8],
    algorithm: &'static SignatureAlgorithm,
}

/// Certifies the key of `hsm_certificate`, and reserves the cluster's activation for `password`.
pub(super) fn issue(id: &str, hsm_certificate: &str, password: &[u8]) -> Result<Chain, BoxError> {
    let hsm_certificate = decode(hsm_certificate).ok_or(INVALID)?;
    let hsm_certificate = Certificate::read(&hsm_certificate).map_err(|_| INVALID)?;
    let key = ClusterKey::of(hsm_certificate.key()).ok_or(INVALID)?;
    let ca_key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
    let mut ca = named(&format!("Owner of {id}"));
    ca.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    ca.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    let mut cluster = named(id);
    cluster.distinguished_name.push(
        DnType::CustomDnType(DESCRIPTION.to_vec()),
        format!("{ACTIVATION_MARK}{}", hex::encode(&sha256(&[password]))),
    );
    Ok(Chain {
        ca: ca.self_signed(&ca_key)?.pem(),
        cluster: cluster.signed_by(&key, &Issuer::new(ca, &ca_key))?.pem(),
    })
}

/// Returns a certificate in PEM that stands for the CA's until the cluster exists.
pub(super) fn placeholder() -> Result<String, BoxError> {
    let key = KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256)?;
    Ok(named("Placeholder").self_signed(&key)?.pem())
}

/// Returns whether `ca` has signed `cluster`.
pub(super) fn is_signed_by(cluster: &str, ca: &str) -> bool {
    let (cluster, ca) = (decode(cluster), decode(ca));
    let (cluster, ca) = (cluster.unwrap_or_default(), ca.unwrap_or_default());
    match (Certificate::read(&cluster), Certificate::read(&ca)) {
        (Ok(cluster), Ok(ca)) => cluster.is_signed_by(&ca),
        _ => false,
    }
}

/// Clients do not check the validity period, and rcgen's default outlasts any cluster.
fn named(name: &str) -> CertificateParams {
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name.push(DnType::CommonName, name);
    parameters
}

fn decode(text: &str) -> Option<Vec<u8>> {
    let certificates = pem::contents(text, pem::Kind::Certificate).ok()?;
    certificates.into_iter().next()
}

impl<'k> ClusterKey<'k> {
    fn of(spki: &'k [u8]) -> Option<Self> {
        let bytes = der::subject_public_key(spki).ok()?;
        [
            &PKCS_RSA_SHA256,
            &PKCS_ECDSA_P256_SHA256,
            &PKCS_ECDSA_P384_SHA384,
        ]
        .into_iter()
        .map(|algorithm| Self { bytes, algorithm })
        .find(|key| key.subject_public_key_info() == spki)
    }
}

impl PublicKeyData for ClusterKey<'_> {
    fn der_bytes(&self) -> &[u8] {
        self.bytes
    }

    fn algorithm(&self) -> &'static SignatureAlgorithm {
        self.algorithm
    }
}
