//! What an owner sees of a cluster before trusting it: a request for the cluster's certificate, and certificates that prove that
//! an HSM of this domain made the key in it (AWS CloudHSM User Guide, "Verify the identity and authenticity of your cluster's
//! HSM"). They say nothing of users or keys.

use strongroom_base::{Secret, hex};
use strongroom_crypto::der::{self, SEQUENCE, SET};
use strongroom_crypto::digest::sha256;
use strongroom_crypto::ec;
use strongroom_crypto::hmac::HmacSha256;
use strongroom_crypto::kdf;
use strongroom_crypto::signature::{Curve, EcKeyPair, Hash, Input};
use strongroom_hsm::keys::domain::Domain;
use strongroom_hsm_api::control::ClusterCertificates;

use crate::cluster::Cluster;

/// ecdsa-with-SHA256 (RFC 5758 §3.2), as an AlgorithmIdentifier.
const ECDSA_WITH_SHA256: &[u8] = &[SEQUENCE, 10, 6, 8, 0x2a, 0x86, 0x48, 0xce, 0x3d, 4, 3, 2];
/// id-at-organizationName and id-at-commonName (RFC 5280 §A.1).
const ORGANIZATION: &[u8] = &[6, 3, 0x55, 4, 10];
const COMMON_NAME: &[u8] = &[6, 3, 0x55, 4, 3];
const UTF8_STRING: u8 = 12;
/// From 2026 on. RFC 5280 §4.1.2.5: the end of what has none. An owner looks at these certificates once.
const VALIDITY: [(u8, &[u8]); 2] = [(23, b"260101000000Z"), (24, b"99991231235959Z")];
/// As long as RFC 5280 §4.1.2.2 allows serial numbers to be, less a few bytes.
const SERIAL_BYTES: usize = 16;
/// Tries for a private number: of P-256 the first is wrong once in four billion.
const KEY_TRIES: u8 = 8;

/// Makes them, all but their signatures the same each time. `None` when the crypto library fails.
pub(crate) fn of(domain: &Domain, cluster: &Cluster) -> Option<ClusterCertificates> {
    let place = hex::encode(&domain.id());
    let root = Authority::derived(
        domain,
        b"strongroom hsm root v1",
        &format!("Strongroom HSM root {place}"),
    )?;
    let hardware = Authority::derived(
        domain,
        b"strongroom hsm hardware v1",
        &format!("Strongroom HSM hardware {place}"),
    )?;
    let key = cluster.identity.public_spki();
    let subject = name(&format!("HSM:{}", cluster.serial()));
    let request = der::sequence(&[
        &der::element(der::INTEGER, &[&[0]]),
        &subject,
        &key,
        &der::element(der::context_constructed(0), &[]),
    ]);
    Some(ClusterCertificates {
        request: signed(&cluster.identity, &request)?,
        hsm: hardware.certify(&subject, &key, Purpose::Hsm)?,
        hardware: root.certify(
            &hardware.name,
            &hardware.key.public_spki(),
            Purpose::Authority,
        )?,
        root: root.certify(&root.name, &root.key.public_spki(), Purpose::Authority)?,
    })
}

/// A key of the domain that signs certificates.
struct Authority {
    name: Vec<u8>,
    key: EcKeyPair,
}

#[derive(Clone, Copy)]
enum Purpose {
    Authority,
    Hsm,
}

impl Authority {
    fn derived(domain: &Domain, label: &[u8], common_name: &str) -> Option<Self> {
        let base = HmacSha256::new(domain.derived(label).expose());
        let key = (0..KEY_TRIES).find_map(|tried| {
            let mut number = Secret::<[u8; 32]>::zeroed();
            kdf::kbkdf(&base, label, &[&[tried]], number.expose_mut());
            ec::from_number(Curve::P256, number.expose()).ok()
        })?;
        Some(Self {
            name: name(common_name),
            key,
        })
    }

    /// RFC 5280 §4.1.
    fn certify(&self, subject: &[u8], key: &[u8], purpose: Purpose) -> Option<Vec<u8>> {
        let [from, until] = VALIDITY.map(|(tag, time)| der::element(tag, &[time]));
        let extensions = der::sequence(&[
            &extension(19, Criticality::Critical, purpose.basic_constraints()),
            &extension(15, Criticality::Critical, purpose.key_usage()),
            &extension(
                14,
                Criticality::Plain,
                &der::element(der::OCTET_STRING, &[&identifier(key)]),
            ),
            &extension(
                35,
                Criticality::Plain,
                &der::sequence(&[&der::element(
                    der::context(0),
                    &[&identifier(&self.key.public_spki())],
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
        signed(&self.key, &body)
    }
}

impl Purpose {
    /// RFC 5280 §4.2.1.9.
    fn basic_constraints(self) -> &'static [u8] {
        match self {
            Self::Authority => &[SEQUENCE, 3, 1, 1, 0xff],
            Self::Hsm => &[SEQUENCE, 0],
        }
    }

    /// RFC 5280 §4.2.1.3: keyCertSign, or digitalSignature.
    fn key_usage(self) -> &'static [u8] {
        match self {
            Self::Authority => &[der::BIT_STRING, 2, 2, 0b0000_0100],
            Self::Hsm => &[der::BIT_STRING, 2, 7, 0b1000_0000],
        }
    }
}

#[derive(Clone, Copy)]
enum Criticality {
    Critical,
    Plain,
}

/// An extension of id-ce (RFC 5280 §4.2.1).
fn extension(number: u8, criticality: Criticality, value: &[u8]) -> Vec<u8> {
    let critical: &[u8] = match criticality {
        Criticality::Critical => &[1, 1, 0xff],
        Criticality::Plain => &[],
    };
    let value = der::element(der::OCTET_STRING, &[value]);
    der::sequence(&[&[6, 3, 0x55, 0x1d, number], critical, &value])
}

/// RFC 7093 §2, method 1.
fn identifier(spki: &[u8]) -> Vec<u8> {
    let key = der::subject_public_key(spki).unwrap_or_default();
    sha256(&[key]).into_iter().take(20).collect()
}

/// A positive number that no other certificate of this issuer has.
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

fn signed(key: &EcKeyPair, body: &[u8]) -> Option<Vec<u8>> {
    let signature = key.sign(Hash::Sha256, Input::Message(body)).ok()?;
    Some(der::sequence(&[
        body,
        ECDSA_WITH_SHA256,
        &der::bit_string(&signature),
    ]))
}
