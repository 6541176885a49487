use rcgen::{
    BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair, PKCS_ECDSA_P384_SHA384,
    PublicKeyData,
};
use strongroom_aws::text::cloudhsm as text;

use super::{certificate, check};

struct Ca {
    issuer: Issuer<'static, KeyPair>,
    pem: String,
}

fn new_ca() -> Ca {
    let mut params = CertificateParams::new(Vec::new()).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let key = KeyPair::generate_for(&PKCS_ECDSA_P384_SHA384).unwrap();
    let pem = params.self_signed(&key).unwrap().pem();
    let issuer = Issuer::new(params, key);
    Ca { issuer, pem }
}

fn signed(ca: &Ca, key: &KeyPair) -> String {
    let params = CertificateParams::new(Vec::new()).unwrap();
    params.signed_by(key, &ca.issuer).unwrap().pem()
}

#[test]
fn the_certificate_must_match_the_cluster_key_and_the_trust_anchor() {
    let (own, other) = (new_ca(), new_ca());
    let key = KeyPair::generate().unwrap();
    let public = key.subject_public_key_info();
    let valid = signed(&own, &key);
    let accepted = check(&valid, &own.pem, &public).unwrap();
    assert_eq!(
        certificate(&accepted.certificate),
        valid.replace("\r\n", "\n")
    );

    let foreign = signed(&own, &KeyPair::generate().unwrap());
    let twice = valid.clone() + &valid;
    for (certificate, ca, message) in [
        (&foreign, &own.pem, text::OTHER_KEY),
        (&valid, &other.pem, text::NOT_SIGNED),
        (&valid, &valid, text::NOT_SELF_SIGNED),
        (
            &twice,
            &own.pem,
            "SignedCert must contain exactly one PEM certificate.",
        ),
        (
            &valid,
            &"x".to_owned(),
            "TrustAnchor must contain exactly one PEM certificate.",
        ),
    ] {
        let refusal = check(certificate, ca, &public).unwrap_err();
        assert_eq!(refusal.message.as_deref(), Some(message));
    }
}
