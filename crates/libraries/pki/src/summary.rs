//! The fields that tell whose a certificate is, as text.

use std::net::IpAddr;

use der::Encode;
use strongroom_crypto::digest::sha256;
use x509_cert::ext::pkix::name::GeneralName;
use x509_cert::ext::pkix::{BasicConstraints, SubjectAltName};

use crate::error::Error;
use crate::issuer;
use crate::validity::Period;

/// The holder of a certificate.
#[derive(Debug)]
pub struct Summary {
    /// The subject, as RFC 4514 writes it.
    pub subject: String,
    /// The values of the subject's attributes, without the escapes of RFC 4514.
    pub subject_values: Vec<String>,
    /// The alternative names, such as `DNS:example.com`.
    pub names: Vec<String>,
    /// The SHA-256 hash of the SubjectPublicKeyInfo.
    pub key_hash: [u8; 32],
    /// The validity period.
    pub validity: Period,
    /// Whether the holder is a CA.
    pub is_authority: bool,
}

impl Summary {
    /// Reads a DER certificate.
    ///
    /// # Errors
    /// [`Error::Certificate`] or [`Error::Argument`] if it is malformed.
    pub fn of_certificate(der: &[u8]) -> Result<Self, Error> {
        let certificate = issuer::parse(der)?;
        let fields = certificate.tbs_certificate();
        let names = fields.get_extension::<SubjectAltName>()?;
        let names = names.map_or_else(Vec::new, |(_, names)| names.0);
        let constraints = fields.get_extension::<BasicConstraints>();
        Ok(Self {
            subject: fields.subject().to_string(),
            subject_values: fields.subject().iter().map(crate::names::text).collect(),
            names: names.iter().map(text).collect(),
            key_hash: sha256(&[&fields.subject_public_key_info().to_der()?]),
            validity: Period::of(fields),
            is_authority: matches!(constraints, Ok(Some((_, constraints))) if constraints.ca),
        })
    }
}

pub(crate) fn text(name: &GeneralName) -> String {
    match name {
        GeneralName::DnsName(name) => format!("DNS:{name}"),
        GeneralName::Rfc822Name(address) => format!("email:{address}"),
        GeneralName::UniformResourceIdentifier(uri) => format!("URI:{uri}"),
        GeneralName::IpAddress(octets) => {
            let octets = octets.as_bytes();
            let address = <[u8; 4]>::try_from(octets).map(IpAddr::from);
            let address = address.or_else(|_| <[u8; 16]>::try_from(octets).map(IpAddr::from));
            address.map_or_else(|_| "IP".to_owned(), |address| format!("IP:{address}"))
        }
        GeneralName::DirectoryName(name) => format!("DirName:{name}"),
        GeneralName::RegisteredId(id) => format!("RID:{id}"),
        GeneralName::OtherName(other) => {
            let value = String::from_utf8_lossy(other.value.value());
            format!("otherName:{}:{value}", other.type_id)
        }
        GeneralName::EdiPartyName(_) => "ediPartyName".to_owned(),
    }
}
