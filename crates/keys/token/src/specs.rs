//! The kinds of KMS key that a token can hold.

use strongroom_crypto::signature::Curve;
use strongroom_key_protocol::key::Spec;

use crate::generation::Kind;

/// Each with its KeySpec in the KMS API.
pub(crate) const SPECS: [(Spec, Kind, &str); 8] = [
    (Spec::Symmetric, Kind::Aes256, "SYMMETRIC_DEFAULT"),
    (Spec::EccP256, Kind::EcSigning(Curve::P256), "ECC_NIST_P256"),
    (Spec::EccP384, Kind::EcSigning(Curve::P384), "ECC_NIST_P384"),
    (Spec::EccP521, Kind::EcSigning(Curve::P521), "ECC_NIST_P521"),
    (
        Spec::EccSecp256k1,
        Kind::EcSigning(Curve::Secp256k1),
        "ECC_SECG_P256K1",
    ),
    (Spec::Rsa2048, Kind::RsaSigning(2048), "RSA_2048"),
    (Spec::Rsa3072, Kind::RsaSigning(3072), "RSA_3072"),
    (Spec::Rsa4096, Kind::RsaSigning(4096), "RSA_4096"),
];

/// Returns the kind and the name of a spec.
pub(crate) fn describe(spec: Spec) -> Option<(Kind, &'static str)> {
    SPECS
        .into_iter()
        .find_map(|(known, kind, name)| (known == spec).then_some((kind, name)))
}

pub(crate) fn of_kind(kind: Kind) -> Option<Spec> {
    SPECS
        .into_iter()
        .find_map(|(spec, known, _)| (known == kind).then_some(spec))
}
