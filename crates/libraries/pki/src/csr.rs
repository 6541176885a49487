//! Certificate signing requests (RFC 2986). A [`Csr`] always has an acceptable key, and one that was
//! parsed has a valid signature.

use std::collections::BTreeSet;
use std::net::IpAddr;

use der::asn1::{ObjectIdentifier, SetOfVec};
use der::oid::AssociatedOid;
use der::oid::db::rfc4519;
use der::{Decode, Encode};
use strongroom_aws::acm_pca::CertificateAuthorityConfiguration;
use strongroom_crypto::digest::sha256;
use x509_cert::SubjectPublicKeyInfo;
use x509_cert::attr::Attribute;
use x509_cert::ext::Extension;
use x509_cert::ext::pkix::SubjectAltName;
use x509_cert::ext::pkix::name::{DirectoryString, GeneralName};
use x509_cert::name::Name;
use x509_cert::request::{CertReqInfo, ExtensionReq, Version};

use crate::error::Error;
use crate::extensions::{Extensions, non_critical};
use crate::public_key::{ACCEPTED_KEYS, KeyType};
use crate::signature::{SignatureAlgorithm, SignatureError, Signed, Unsigned};
use crate::{names, pem, summary};

/// The attribute in which older Windows tools request extensions.
const MICROSOFT_EXTENSIONS: ObjectIdentifier =
    ObjectIdentifier::new_unwrap("1.3.6.1.4.1.311.2.1.14");
/// RFC 5280, appendix A.1: ub-common-name.
const COMMON_NAME_CHARACTERS_MAX: usize = 64;

/// A verified certificate signing request.
#[derive(Clone, Debug)]
pub struct Csr {
    pub(crate) subject: Name,
    pub(crate) key: SubjectPublicKeyInfo,
    pub(crate) extensions: Extensions,
    key_type: KeyType,
}

impl Csr {
    /// Parses and verifies one request in PEM or DER.
    ///
    /// # Errors
    /// [`Error::Csr`] if it is malformed, its key is weak, or its signature is not valid.
    pub fn parse(input: &[u8]) -> Result<Self, Error> {
        let requests = pem::decode(input, pem::Kind::Csr)
            .map_err(|error| Error::csr(format!("The CSR is not valid PEM: {error}.")))?;
        match requests.as_slice() {
            [der] => Self::from_der(der),
            _ => Err(Error::csr(
                "The CSR must be exactly one CERTIFICATE REQUEST in PEM or DER. With the AWS CLI, \
                 pass the file as fileb://PATH.",
            )),
        }
    }

    /// Parses and verifies a request in DER.
    ///
    /// # Errors
    /// As [`Csr::parse`].
    pub fn from_der(der: &[u8]) -> Result<Self, Error> {
        let signed = Signed::from_der(der).map_err(malformed)?;
        let info: CertReqInfo = signed.content.decode_as().map_err(malformed)?;
        let key_type = KeyType::of(&info.public_key).ok_or_else(|| {
            Error::csr(format!(
                "The CSR's key is weak or not supported. {ACCEPTED_KEYS}"
            ))
        })?;
        signed.verify(&info.public_key).map_err(|error| match error {
            SignatureError::UnsupportedAlgorithm => Error::csr(
                "The CSR's signature algorithm is not supported. Sign it with SHA-256, SHA-384 or \
                 SHA-512; RSASSA-PSS needs a salt as long as the digest.",
            ),
            SignatureError::Invalid => Error::csr("The CSR's signature is not valid."),
        })?;
        names::check_subject(&info.subject).map_err(Error::Csr)?;
        let extensions = requested_extensions(info.attributes.as_slice()).map_err(malformed)?;
        Ok(Self {
            extensions: Extensions::checked(extensions).map_err(Error::Csr)?,
            subject: info.subject,
            key: info.public_key,
            key_type,
        })
    }

    /// Returns a request for `hosts` and the DER SubjectPublicKeyInfo `key`. It proves no possession,
    /// so the caller must hold the private key.
    ///
    /// # Errors
    /// [`Error::Csr`] or [`Error::Argument`] if the key or a host is unacceptable.
    pub fn of_own_key(key: &[u8], hosts: &[String]) -> Result<Self, Error> {
        let key = SubjectPublicKeyInfo::from_der(key)?;
        let key_type = KeyType::of(&key).ok_or_else(|| Error::csr(ACCEPTED_KEYS))?;
        let (subject, extensions) = host_fields(hosts)?;
        Ok(Self {
            subject,
            key,
            extensions,
            key_type,
        })
    }

    /// Returns the SHA-256 hash of the SubjectPublicKeyInfo, as a certificate's summary has it.
    ///
    /// # Errors
    /// If the key cannot be encoded.
    pub fn key_hash(&self) -> Result<[u8; 32], Error> {
        Ok(sha256(&[&self.key.to_der()?]))
    }

    /// Checks the subject and the extensions of a new CA.
    ///
    /// # Errors
    /// [`Error::Argument`] if [`Csr::draft`] would reject them.
    pub fn check(configuration: &CertificateAuthorityConfiguration) -> Result<(), Error> {
        authority_fields(configuration).map(drop)
    }

    /// Returns the request of a CA whose public key is the DER SubjectPublicKeyInfo `key`.
    ///
    /// # Errors
    /// [`Error::Argument`] if the subject or the extensions are unacceptable.
    pub fn draft(
        configuration: &CertificateAuthorityConfiguration,
        key: &[u8],
        algorithm: SignatureAlgorithm,
    ) -> Result<Unsigned, Error> {
        let (subject, extensions) = authority_fields(configuration)?;
        let attribute = Attribute::try_from(ExtensionReq(extensions.into_vec()))?;
        let info = CertReqInfo {
            version: Version::V1,
            subject,
            public_key: SubjectPublicKeyInfo::from_der(key)?,
            attributes: SetOfVec::try_from(vec![attribute])?,
        };
        Ok(Unsigned::new(&info, algorithm)?)
    }

    /// Returns the type of the key.
    pub fn key_type(&self) -> KeyType {
        self.key_type
    }

    /// Returns the key as a DER SubjectPublicKeyInfo.
    ///
    /// # Errors
    /// [`Error::Argument`] if the key cannot be encoded.
    pub fn key(&self) -> Result<Vec<u8>, Error> {
        Ok(self.key.to_der()?)
    }

    /// Returns a request for the same key that asks for `hosts` and nothing else. The first DNS
    /// name that fits becomes the common name.
    ///
    /// # Errors
    /// [`Error::Csr`] unless this request names exactly `hosts`, in its common names and its
    /// alternative names together (RFC 8555 §7.4), and is for an end entity.
    pub fn restricted_to(&self, hosts: &[String]) -> Result<Self, Error> {
        self.require_end_entity()?;
        if self.hosts() != Some(hosts.iter().cloned().collect()) {
            return Err(Error::csr(format!(
                "The CSR must contain exactly the names of the order: {}.",
                hosts.join(", ")
            )));
        }
        let (subject, extensions) = host_fields(hosts)?;
        Ok(Self {
            subject,
            key: self.key.clone(),
            extensions,
            key_type: self.key_type,
        })
    }

    pub(crate) fn require_end_entity(&self) -> Result<(), Error> {
        match self.extensions.are_for_authority() {
            true => Err(Error::csr(
                "The CSR requests a CA certificate, which an end-entity template does not issue. \
                 Remove CA:TRUE, keyCertSign, cRLSign and constraints, or use a CA template.",
            )),
            false => Ok(()),
        }
    }

    /// Returns all names in their canonical form, or `None` if one is neither a DNS name nor an IP
    /// address.
    fn hosts(&self) -> Option<BTreeSet<String>> {
        let common = self.subject.iter().filter(|it| it.oid == rfc4519::CN);
        let common = common.map(|it| DirectoryString::try_from(&it.value).ok().map(String::from));
        let alternative = self.extensions.get::<SubjectAltName>();
        let alternative = (alternative.iter().flat_map(|it| &it.0)).map(|name| match name {
            GeneralName::DnsName(host) if host.as_str().parse::<IpAddr>().is_err() => {
                Some(host.as_str().to_owned())
            }
            GeneralName::IpAddress(_) => summary::text(name).strip_prefix("IP:").map(str::to_owned),
            _ => None,
        });
        let canonical = |host: String| match host.parse::<IpAddr>() {
            Ok(address) => address.to_string(),
            Err(_) => host.to_ascii_lowercase(),
        };
        let hosts = common.chain(alternative);
        hosts.map(|host| host.map(canonical)).collect()
    }
}

/// Returns the subject and the extensions that name `hosts` and nothing else. An IP address is
/// never the common name, which verifiers take for a DNS name.
pub(crate) fn host_fields(hosts: &[String]) -> Result<(Name, Extensions), Error> {
    let fits = |host: &&String| {
        host.len() <= COMMON_NAME_CHARACTERS_MAX && host.parse::<IpAddr>().is_err()
    };
    let common_name = hosts.iter().find(fits).map(|it| (rfc4519::CN, it.as_str()));
    let alternative = hosts.iter().map(|host| match host.parse::<IpAddr>() {
        Ok(address) => Ok(GeneralName::from(address)),
        Err(_) => names::ascii(host).map(GeneralName::DnsName),
    });
    let alternative = SubjectAltName(alternative.collect::<Result<_, _>>()?);
    let mut extensions = Extensions::default();
    extensions.add(non_critical(&alternative)?);
    Ok((
        names::distinguished_name(common_name.as_slice())?,
        extensions,
    ))
}

fn authority_fields(
    configuration: &CertificateAuthorityConfiguration,
) -> Result<(Name, Extensions), Error> {
    let subject = names::subject(&configuration.subject)?;
    if subject.is_empty() {
        return Err(Error::argument(
            "A CA needs a subject, such as a CommonName.",
        ));
    }
    let extensions = Extensions::of_authority(configuration.csr_extensions.as_ref())?;
    Ok((subject, extensions))
}

fn requested_extensions(attributes: &[Attribute]) -> der::Result<Vec<Extension>> {
    let with = |oid| attributes.iter().filter(move |it| it.oid == oid);
    let oid = match with(ExtensionReq::OID).next() {
        Some(_) => ExtensionReq::OID,
        None => MICROSOFT_EXTENSIONS,
    };
    let mut extensions = Vec::new();
    for value in with(oid).flat_map(|attribute| attribute.values.iter()) {
        extensions.extend(value.decode_as::<Vec<Extension>>()?);
    }
    Ok(extensions)
}

fn malformed(error: der::Error) -> Error {
    Error::csr(format!("The CSR is not valid PKCS #10: {error}."))
}
