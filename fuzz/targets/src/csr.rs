//! A certificate signing request. No forgery is accepted, and under an end-entity template no
//! request yields a CA certificate, a duplicate extension or another key.

use std::collections::BTreeSet;

use strongroom_crypto::signature::{Curve, EcKeyPair, Hash, Input};
use strongroom_pki::validity::Period;
use strongroom_pki::{CertificateRequest, Csr, Issuer, Serial, SignatureAlgorithm, Template};
use x509_cert::Certificate;
use x509_cert::der::asn1::{AnyRef, BitString};
use x509_cert::der::{Decode, Encode};
use x509_cert::ext::pkix::{BasicConstraints, KeyUsage};
use x509_cert::request::CertReq;
use x509_cert::spki::SubjectPublicKeyInfoOwned;

const GENUINE: &[u8] = include_bytes!("../../seeds/csr/p256-der");
const TEMPLATES: [&str; 2] = [
    "EndEntityCertificate",
    "BlankEndEntityCertificate_CSRPassthrough",
];

pub(crate) fn run(data: &[u8]) {
    let genuine = Csr::from_der(GENUINE).unwrap();
    if let Ok(csr) = Csr::parse(data) {
        if csr.key() == genuine.key() && AnyRef::from_der(data).is_ok() {
            assert_eq!(
                signed_part(data),
                signed_part(GENUINE),
                "a forgery verified"
            );
        }
        issue(&csr, &genuine);
    }
    // Mutations break the signature, so sign them again to reach the checks behind it.
    if let Some(csr) = signed_again(data).and_then(|der| Csr::from_der(&der).ok()) {
        issue(&csr, &genuine);
    }
}

fn signed_part(request: &[u8]) -> AnyRef<'_> {
    Vec::<AnyRef<'_>>::from_der(request).unwrap()[0]
}

fn signed_again(data: &[u8]) -> Option<Vec<u8>> {
    let mut request = CertReq::from_der(data).ok()?;
    let key: EcKeyPair = strongroom_crypto::ec::from_number(Curve::P256, &[7]).unwrap();
    request.info.public_key = SubjectPublicKeyInfoOwned::from_der(&key.public_spki()).unwrap();
    request.algorithm = CertReq::from_der(GENUINE).unwrap().algorithm;
    let signature = key.sign(Hash::Sha256, Input::Message(&request.info.to_der().ok()?));
    request.signature = BitString::from_bytes(&signature.unwrap()).unwrap();
    request.to_der().ok()
}

fn issue(csr: &Csr, issuer: &Csr) {
    let issuer = Issuer::of_request(issuer).unwrap();
    for name in TEMPLATES {
        let arn = format!("arn:aws:acm-pca:::template/{name}/V1");
        let request = CertificateRequest {
            csr,
            template: Template::of_arn("aws", &arn).unwrap(),
            passthrough: None,
            validity: Period {
                not_before: 0,
                not_after: 1,
            },
            algorithm: SignatureAlgorithm::Ecdsa(Hash::Sha256),
        };
        if let Ok(unsigned) = request.draft(&issuer, Serial::new([0; 16]), None) {
            check(csr, &unsigned.with_signature(&[0]).unwrap());
        }
    }
}

fn check(csr: &Csr, der: &[u8]) {
    let certificate = Certificate::from_der(der).unwrap();
    let fields = certificate.tbs_certificate();
    assert_eq!(
        csr.key().ok(),
        fields.subject_public_key_info().to_der().ok()
    );
    let (_, constraints) = fields.get_extension::<BasicConstraints>().unwrap().unwrap();
    assert!(!constraints.ca);
    let (_, usage) = fields.get_extension::<KeyUsage>().unwrap().unwrap();
    assert!(!usage.key_cert_sign() && !usage.crl_sign());
    let extensions = fields.extensions().unwrap();
    let distinct: BTreeSet<_> = extensions.iter().map(|it| it.extn_id).collect();
    assert_eq!(distinct.len(), extensions.len());
}
