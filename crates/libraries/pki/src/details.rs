//! The fields of a certificate, in the shapes of Certificate Manager.

use der::asn1::ObjectIdentifier;
use der::oid::db::{rfc4519, rfc5912, rfc8410};
use der::{Decode, Encode};
use strongroom_aws::acm::{self as wire, ExtendedKeyUsageName, KeyAlgorithm, KeyUsageName, Text};
use strongroom_base::hex;
use strongroom_crypto::signature::Curve;
use x509_cert::Certificate;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{ExtendedKeyUsage, KeyUsage, KeyUsages, SubjectAltName};
use x509_cert::name::Name;

use crate::error::Error;
use crate::public_key::KeyType;
use crate::validity::{Period, seconds};
use crate::{names, summary};

const KEY_USAGES: [(KeyUsages, KeyUsageName); 9] = [
    (KeyUsages::DigitalSignature, KeyUsageName::DigitalSignature),
    (KeyUsages::NonRepudiation, KeyUsageName::NonRepudiation),
    (KeyUsages::KeyEncipherment, KeyUsageName::KeyEncipherment),
    (KeyUsages::DataEncipherment, KeyUsageName::DataEncipherment),
    (KeyUsages::KeyAgreement, KeyUsageName::KeyAgreement),
    (KeyUsages::KeyCertSign, KeyUsageName::CertificateSigning),
    (KeyUsages::CRLSign, KeyUsageName::CrlSigning),
    (KeyUsages::EncipherOnly, KeyUsageName::EncipherOnly),
    (KeyUsages::DecipherOnly, KeyUsageName::DecipherOnly),
];

/// A certificate as DescribeCertificate and SearchCertificates show it.
#[derive(Debug)]
pub struct Details {
    /// The subject, as RFC 4514 writes it.
    pub subject_text: String,
    /// The subject.
    pub subject: wire::DistinguishedName,
    /// The issuer.
    pub issuer: wire::DistinguishedName,
    /// The subject alternative names.
    pub names: Vec<wire::GeneralName>,
    /// The serial number, in hexadecimal with colons.
    pub serial: String,
    /// The validity period.
    pub validity: Period,
    /// The DER SubjectPublicKeyInfo.
    pub key: Vec<u8>,
    /// The type of the key.
    pub key_algorithm: KeyAlgorithm,
    /// The name of the signature algorithm, or its object identifier.
    pub signature_algorithm: String,
    /// The key usages; `ANY` without the extension.
    pub key_usages: Vec<KeyUsageName>,
    /// The extended key usages; `NONE` without the extension.
    pub extended_key_usages: Vec<wire::ExtendedKeyUsage>,
}

impl Details {
    /// Reads a DER certificate.
    ///
    /// # Errors
    /// [`Error::Certificate`] if it is malformed, or its key is of no [`KeyAlgorithm`].
    pub fn of_certificate(der: &[u8]) -> Result<Self, Error> {
        let certificate = Certificate::from_der(der).map_err(malformed)?;
        let fields = certificate.tbs_certificate();
        let key = fields.subject_public_key_info();
        let key_algorithm = KeyType::of(key).and_then(key_algorithm).ok_or_else(|| {
            Error::certificate(
                "The certificate's key is not supported. Use RSA with 2048, 3072 or 4096 bits, or \
                 ECDSA on P-256, P-384 or P-521.",
            )
        })?;
        let names = fields
            .get_extension::<SubjectAltName>()
            .map_err(malformed)?;
        let names = names.map_or_else(Vec::new, |(_, names)| names.0);
        let key_usages = match fields.get_extension::<KeyUsage>().map_err(malformed)? {
            Some((_, KeyUsage(flags))) => {
                let set = KEY_USAGES
                    .into_iter()
                    .filter(|(flag, _)| flags.contains(*flag));
                set.map(|(_, name)| name).collect()
            }
            None => vec![KeyUsageName::Any],
        };
        let extended = fields.get_extension::<ExtendedKeyUsage>();
        let extended_key_usages = match extended.map_err(malformed)? {
            Some((_, ExtendedKeyUsage(ids))) => ids.iter().map(extended_key_usage).collect(),
            None => vec![wire::ExtendedKeyUsage {
                name: Some(ExtendedKeyUsageName::None),
                oid: None,
            }],
        };
        let serial = fields.serial_number().as_bytes();
        let serial = serial
            .strip_prefix(&[0])
            .filter(|rest| !rest.is_empty())
            .unwrap_or(serial);
        Ok(Self {
            subject_text: fields.subject().to_string(),
            subject: distinguished_name(fields.subject()),
            issuer: distinguished_name(fields.issuer()),
            names: names.iter().filter_map(general_name).collect(),
            serial: serial
                .chunks(1)
                .map(hex::encode)
                .collect::<Vec<_>>()
                .join(":"),
            validity: Period {
                not_before: seconds(fields.validity().not_before),
                not_after: seconds(fields.validity().not_after),
            },
            key: key.to_der().map_err(malformed)?,
            key_algorithm,
            signature_algorithm: signature_name(fields.signature().oid),
            key_usages,
            extended_key_usages,
        })
    }

    /// Returns the DNS names among the alternative names.
    pub fn hosts(&self) -> impl Iterator<Item = &str> {
        let hosts = self.names.iter().filter_map(|name| name.dns_name.as_ref());
        hosts.map(Text::as_str)
    }

    /// Returns the common name of the subject.
    pub fn common_name(&self) -> Option<&str> {
        self.subject.common_name.as_ref().map(Text::as_str)
    }
}

fn key_algorithm(key: KeyType) -> Option<KeyAlgorithm> {
    match key {
        KeyType::Rsa(2048) => Some(KeyAlgorithm::Rsa2048),
        KeyType::Rsa(3072) => Some(KeyAlgorithm::Rsa3072),
        KeyType::Rsa(4096) => Some(KeyAlgorithm::Rsa4096),
        KeyType::Ec(Curve::P256) => Some(KeyAlgorithm::EcPrime256v1),
        KeyType::Ec(Curve::P384) => Some(KeyAlgorithm::EcSecp384r1),
        KeyType::Ec(Curve::P521) => Some(KeyAlgorithm::EcSecp521r1),
        KeyType::Rsa(_) | KeyType::Ec(_) | KeyType::Ed25519 => None,
    }
}

fn signature_name(id: ObjectIdentifier) -> String {
    let name = match id {
        rfc5912::ECDSA_WITH_SHA_256 => "SHA256WITHECDSA",
        rfc5912::ECDSA_WITH_SHA_384 => "SHA384WITHECDSA",
        rfc5912::ECDSA_WITH_SHA_512 => "SHA512WITHECDSA",
        rfc5912::SHA_256_WITH_RSA_ENCRYPTION => "SHA256WITHRSA",
        rfc5912::SHA_384_WITH_RSA_ENCRYPTION => "SHA384WITHRSA",
        rfc5912::SHA_512_WITH_RSA_ENCRYPTION => "SHA512WITHRSA",
        rfc5912::ID_RSASSA_PSS => "RSASSA-PSS",
        rfc8410::ID_ED_25519 => "ED25519",
        _ => return id.to_string(),
    };
    name.to_owned()
}

/// RFC 5280 §4.2.1.12, RFC 2459 §4.2.1.13.
fn extended_key_usage(id: &ObjectIdentifier) -> wire::ExtendedKeyUsage {
    let id = id.to_string();
    let name = match id.strip_prefix("1.3.6.1.5.5.7.3.") {
        Some("1") => ExtendedKeyUsageName::TlsWebServerAuthentication,
        Some("2") => ExtendedKeyUsageName::TlsWebClientAuthentication,
        Some("3") => ExtendedKeyUsageName::CodeSigning,
        Some("4") => ExtendedKeyUsageName::EmailProtection,
        Some("5") => ExtendedKeyUsageName::IpsecEndSystem,
        Some("6") => ExtendedKeyUsageName::IpsecTunnel,
        Some("7") => ExtendedKeyUsageName::IpsecUser,
        Some("8") => ExtendedKeyUsageName::TimeStamping,
        Some("9") => ExtendedKeyUsageName::OcspSigning,
        None if id == "2.5.29.37.0" => ExtendedKeyUsageName::Any,
        _ => ExtendedKeyUsageName::Custom,
    };
    wire::ExtendedKeyUsage {
        name: Some(name),
        oid: Some(id.into()),
    }
}

/// An attribute that has no member, or occurs again, becomes a custom attribute.
fn distinguished_name(name: &Name) -> wire::DistinguishedName {
    let mut out = wire::DistinguishedName::default();
    for attribute in name.iter() {
        let value = Text::from(names::text(attribute));
        let member = match attribute.oid {
            rfc4519::DC => {
                out.domain_components.get_or_insert_default().0.push(value);
                continue;
            }
            rfc4519::C => Some(&mut out.country),
            rfc4519::CN => Some(&mut out.common_name),
            rfc4519::DN_QUALIFIER => Some(&mut out.distinguished_name_qualifier),
            rfc4519::GENERATION_QUALIFIER => Some(&mut out.generation_qualifier),
            rfc4519::GIVEN_NAME => Some(&mut out.given_name),
            rfc4519::INITIALS => Some(&mut out.initials),
            rfc4519::L => Some(&mut out.locality),
            rfc4519::O => Some(&mut out.organization),
            rfc4519::OU => Some(&mut out.organizational_unit),
            rfc4519::SERIAL_NUMBER => Some(&mut out.serial_number),
            rfc4519::SN => Some(&mut out.surname),
            rfc4519::ST => Some(&mut out.state),
            rfc4519::TITLE => Some(&mut out.title),
            names::PSEUDONYM => Some(&mut out.pseudonym),
            _ => None,
        };
        if let Some(member) = member.filter(|member| member.is_none()) {
            *member = Some(value);
            continue;
        }
        let custom = out.custom_attributes.get_or_insert_default();
        custom.0.push(wire::CustomAttribute {
            object_identifier: Some(attribute.oid.to_string().into()),
            value: Some(value),
        });
    }
    out
}

fn general_name(name: &GeneralName) -> Option<wire::GeneralName> {
    let mut out = wire::GeneralName::default();
    match name {
        GeneralName::DnsName(host) => out.dns_name = Some(host.as_str().into()),
        GeneralName::Rfc822Name(address) => out.rfc822_name = Some(address.as_str().into()),
        GeneralName::UniformResourceIdentifier(uri) => {
            out.uniform_resource_identifier = Some(uri.as_str().into());
        }
        GeneralName::IpAddress(_) => {
            out.ip_address = Some(summary::text(name).strip_prefix("IP:")?.into());
        }
        GeneralName::DirectoryName(name) => out.directory_name = Some(distinguished_name(name)),
        GeneralName::RegisteredId(id) => out.registered_id = Some(id.to_string().into()),
        GeneralName::OtherName(other) => {
            let value = String::from_utf8_lossy(other.value.value());
            out.other_name = Some(wire::OtherName {
                object_identifier: Some(other.type_id.to_string().into()),
                value: Some(value.into_owned().into()),
            });
        }
        GeneralName::EdiPartyName(_) => return None,
    }
    Some(out)
}

fn malformed(error: der::Error) -> Error {
    Error::certificate(format!("The certificate is not valid X.509: {error}."))
}
