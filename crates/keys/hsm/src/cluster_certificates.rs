//! The cluster's certificate signing request, and the certificates that prove that an HSM of this
//! domain generated its key (AWS CloudHSM User Guide, "Verify the identity and authenticity of your
//! cluster's HSM"). They contain nothing about users or objects.

use strongroom_base::hex;
use strongroom_crypto::der::{self, SEQUENCE, SET};
use strongroom_crypto::digest::sha256;
use strongroom_crypto::ec;
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::kdf;
use strongroom_crypto::signature::{Curve, EcKeyPair, Hash, Input};
use strongroom_key_process::keys::domain::Domain;
use strongroom_key_protocol::control::ClusterCertificates;

use crate::cluster::ClusterKeys;

/// ecdsa-with-SHA256 (RFC 5758 §3.2), as an AlgorithmIdentifier.
const ECDSA_WITH_SHA256: &[u8] = &[SEQUENCE, 10, 6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 3, 2];
/// id-at-organizationName and id-at-commonName (RFC 5280 §A.1).
const ORGANIZATION: &[u8] = &[6, 3, 0x55, 4, 10];
const COMMON_NAME: &[u8] = &[6, 3, 0x55, 4, 3];
const UTF8_STRING: u8 = 12;
/// Valid from 2026, with no expiration date (RFC 5280 §4.1.2.5). The owner verifies these
/// certificates only once.
const VALIDITY: [(u8, &[u8]); 2] = [(23, b"260101000000Z"), (24, b"99991231235959Z")];
/// RFC 5280 §4.1.2.2 allows up to 20 bytes.
const SERIAL_BYTES: usize = 16;
/// The number of candidates for a private scalar. For P-256, about one candidate in four billion is
/// out of range.
const SCALAR_ATTEMPTS_MAX: u8 = 8;

/// Issues the request and certificates, which are deterministic except for their signatures.
/// Returns `None` if the crypto library fails.
pub(crate) fn issue(domain: &Domain, keys: &ClusterKeys) -> Option<ClusterCertificates> {
    let domain_id = hex::encode(&domain.id());
    let root = Ca::derive(
        domain,
        b"strongroom hsm root v1",
        &format!("Strongroom HSM root {domain_id}"),
    )?;
    let hardware = Ca::derive(
        domain,
        b"strongroom hsm hardware v1",
        &format!("Strongroom HSM hardware {domain_id}"),
    )?;
    let key = keys.identity.public_spki();
    let subject = name(&format!("HSM:{}", keys.serial()));
    let request = der::sequence(&[
        &der::element(der::INTEGER, &[&[0]]),
        &subject,
        &key,
        &der::element(der::context_constructed(0), &[]),
    ]);
    Some(ClusterCertificates {
        request: sign(&keys.identity, &request)?,
        hsm: hardware.certify(&subject, &key, Purpose::Hsm)?,
        hardware: root.certify(&hardware.name, &hardware.key.public_spki(), Purpose::Ca)?,
        root: root.certify(&root.name, &root.key.public_spki(), Purpose::Ca)?,
    })
}

/// A CA whose key is derived from the domain.
struct Ca {
    name: Vec<u8>,
    key: EcKeyPair,
}

#[derive(Clone, Copy)]
enum Purpose {
    Ca,
    Hsm,
}

impl Ca {
    fn derive(domain: &Domain, label: &[u8], common_name: &str) -> Option<Self> {
        let base = HmacSha256::new(domain.derived(label).expose());
        let key = (0..SCALAR_ATTEMPTS_MAX).find_map(|attempt| {
            let number = kdf::derive_key(&base, label, &[&[attempt]]);
            ec::from_number(Curve::P256, number.expose()).ok()
        })?;
        Some(Self {
            name: name(common_name),
            key,
        })
    }

    /// Issues a certificate (RFC 5280 §4.1).
    fn certify(&self, subject: &[u8], key: &[u8], purpose: Purpose) -> Option<Vec<u8>> {
        let [from, until] = VALIDITY.map(|(tag, time)| der::element(tag, &[time]));
        let extensions = der::sequence(&[
            &extension(19, Criticality::Critical, purpose.basic_constraints()),
            &extension(15, Criticality::Critical, purpose.key_usage()),
            &extension(
                14,
                Criticality::NonCritical,
                &der::element(der::OCTET_STRING, &[&key_identifier(key)]),
            ),
            &extension(
                35,
                Criticality::NonCritical,
                &der::sequence(&[&der::element(
                    der::context(0),
                    &[&key_identifier(&self.key.public_spki())],
                )]),
            ),
        ]);
        let body = der::sequence(&[
            &der::element(
                der::context_constructed(0),
                &[&der::element(der::INTEGER, &[&[2]])],
            ),
            &der::element(der::INTEGER, &[&serial_number(&self.name, key)]),
            ECDSA_WITH_SHA256,
            &self.name,
            &der::sequence(&[&from, &until]),
            subject,
            key,
            &der::element(der::context_constructed(3), &[&extensions]),
        ]);
        sign(&self.key, &body)
    }
}

impl Purpose {
    /// RFC 5280 §4.2.1.9.
    fn basic_constraints(self) -> &'static [u8] {
        match self {
            Self::Ca => &[SEQUENCE, 3, 1, 1, 0xff],
            Self::Hsm => &[SEQUENCE, 0],
        }
    }

    /// RFC 5280 §4.2.1.3: keyCertSign, or digitalSignature.
    fn key_usage(self) -> &'static [u8] {
        match self {
            Self::Ca => &[der::BIT_STRING, 2, 2, 0b0000_0100],
            Self::Hsm => &[der::BIT_STRING, 2, 7, 0b1000_0000],
        }
    }
}

#[derive(Clone, Copy)]
enum Criticality {
    Critical,
    NonCritical,
}

/// Encodes the extension id-ce `number` (RFC 5280 §4.2.1).
fn extension(number: u8, criticality: Criticality, value: &[u8]) -> Vec<u8> {
    let critical: &[u8] = match criticality {
        Criticality::Critical => &[1, 1, 0xff],
        Criticality::NonCritical => &[],
    };
    let value = der::element(der::OCTET_STRING, &[value]);
    der::sequence(&[&[6, 3, 0x55, 0x1d, number], critical, &value])
}

/// Computes a key identifier (RFC 7093 §2, method 1).
fn key_identifier(spki: &[u8]) -> Vec<u8> {
    let key = der::subject_public_key(spki).unwrap_or_default();
    sha256(&[key]).into_iter().take(20).collect()
}

/// Returns a positive serial number that is unique for this issuer.
fn serial_number(issuer: &[u8], key: &[u8]) -> Vec<u8> {
    let hash = sha256(&[issuer, key]);
    [0x40].into_iter().chain(hash).take(SERIAL_BYTES).collect()
}

fn name(common_name: &str) -> Vec<u8> {
    let part = |kind: &[u8], text: &str| {
        let text = der::element(UTF8_STRING, &[text.as_bytes()]);
        der::element(SET, &[&der::sequence(&[kind, &text])])
    };
    der::sequence(&[
        &part(ORGANIZATION, "Strongroom"),
        &part(COMMON_NAME, common_name),
    ])
}

fn sign(key: &EcKeyPair, body: &[u8]) -> Option<Vec<u8>> {
    let signature = key.sign(Hash::Sha256, Input::Message(body)).ok()?;
    Some(der::sequence(&[
        body,
        ECDSA_WITH_SHA256,
        &der::bit_string(&signature),
    ]))
}
