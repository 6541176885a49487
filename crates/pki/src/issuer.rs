//! A CA's own certificate and chain: validation at import, and the facts that issuing needs.

use der::Decode;
use der::asn1::OctetString;
use strongroom_aws::pem::CERTIFICATE;
use x509_cert::ext::pkix::name::{DistributionPointName, GeneralName};
use x509_cert::ext::pkix::{
    AuthorityKeyIdentifier, BasicConstraints, CrlDistributionPoints, KeyUsage, SubjectKeyIdentifier,
};
use x509_cert::name::Name;
use x509_cert::{Certificate, SubjectPublicKeyInfo, TbsCertificate, Version};

use crate::csr::{self, Csr};
use crate::error::Error;
use crate::extensions::invalidates_authority;
use crate::path::{Link, Validation};
use crate::public_key::{ACCEPTED_KEYS, key_identifier};
use crate::signature::{SignatureError, Signed};
use crate::validity::{self, Period};
use crate::{names, pem};

/// The maximum number of certificates above a CA.
pub const CHAIN_CERTIFICATES_MAX: usize = 10;
/// The maximum size of those certificates together.
const CHAIN_BYTES_MAX: usize = 128 << 10;

/// A CA as the issuer of certificates and CRLs.
#[derive(Clone, Debug)]
pub struct Issuer {
    pub(crate) name: Name,
    /// The certificates from the root down to its own.
    pub(crate) chain: Vec<TbsCertificate>,
    pub(crate) key: SubjectPublicKeyInfo,
    key_id: OctetString,
    /// The number of CAs that may follow it in a path, if its chain limits that.
    pub(crate) path_length: Option<u8>,
    /// The serial number of its certificate. Empty if it has none yet.
    pub serial: Vec<u8>,
    /// The period in which its whole chain is valid.
    pub validity: Period,
}

/// A certificate of a CA's path that its issuer can revoke: any but the root.
pub struct Revocable<'i> {
    certificate: &'i TbsCertificate,
    issuer: &'i TbsCertificate,
}

impl Issuer {
    /// Returns a root that has no certificate yet, and can only sign its own.
    ///
    /// # Errors
    /// [`Error::Argument`] if the key identifier cannot be encoded.
    pub fn of_request(own: &Csr) -> Result<Self, Error> {
        Ok(Self {
            name: own.subject.clone(),
            chain: Vec::new(),
            key: own.key.clone(),
            key_id: key_identifier(&own.key)?,
            path_length: None,
            serial: Vec::new(),
            validity: Period {
                not_before: 0,
                not_after: i64::MAX,
            },
        })
    }

    /// Reads a path that [`Issuer::import`] returned. Its other constraints are checked only when
    /// it issues, so that a CA whose stored path violates them can still revoke.
    ///
    /// # Errors
    /// [`Error::Certificate`] if a certificate is malformed or a path length is exceeded.
    pub fn of_path(path: &[impl AsRef<[u8]>]) -> Result<Self, Error> {
        let mut issuer = None;
        for der in path.iter().rev() {
            let certificate = parse(der.as_ref())?;
            issuer = Some(Self::below(issuer, certificate.tbs_certificate())?);
        }
        issuer.ok_or_else(|| Error::certificate("There is no certificate."))
    }

    /// Validates the certificate of the CA whose request is `own`, and returns its path in DER: the
    /// certificate first and the root last. `chain` is empty for a root.
    ///
    /// # Errors
    /// [`Error::Mismatch`] if the key or the subject is not the CA's, and [`Error::Certificate`] if
    /// the path is not valid.
    pub fn import(own: &Csr, certificate: &[u8], chain: &[u8]) -> Result<Vec<Vec<u8>>, Error> {
        let path = decode_path(certificate, chain)?;
        let issuer = Self::of_path(&path)?;
        if issuer.key != own.key {
            return Err(Error::Mismatch(
                "The certificate is for another key. Have the CA's own CSR signed.".to_owned(),
            ));
        }
        if !names::have_same_attributes(&issuer.name, &own.subject) {
            return Err(Error::Mismatch(format!(
                "The certificate's subject, {}, differs from the CA's subject.",
                issuer.name
            )));
        }
        verify_path(&path)?;
        issuer.check_interoperability()?;
        Validation::of_chain(&issuer.chain).map_err(Error::Certificate)?;
        if issuer.validity.not_before > issuer.validity.not_after {
            return Err(Error::certificate(
                "The certificate and its chain are never valid at the same time, because one of them \
                 expires before another begins. Renew the expired one.",
            ));
        }
        Ok(path)
    }

    /// Returns whether certificates that `earlier` issued also verify under this issuer.
    pub fn can_replace(&self, earlier: &Self) -> bool {
        self.name == earlier.name && self.key_id == earlier.key_id
    }

    /// Returns whether verifiers accept its CRLs (RFC 5280 §6.3.3 (f)).
    pub fn may_sign_crls(&self) -> bool {
        let usage = self.chain.last().map(|own| own.get_extension::<KeyUsage>());
        !matches!(usage, Some(Ok(Some((_, usage)))) if !usage.crl_sign())
    }

    /// Checks that its chain allows the certificate that [`Csr::restricted_to`] requests.
    ///
    /// # Errors
    /// [`Error::Argument`] if a constraint forbids it, and [`Error::Issuer`].
    pub fn check_hosts(&self, hosts: &[String]) -> Result<(), Error> {
        let (subject, extensions) = csr::host_fields(hosts)?;
        let link = Link {
            issuer: &self.name,
            subject: &subject,
            extensions: extensions.as_slice(),
        };
        let result = self.validation()?.check_end_entity(link);
        result.map_err(Error::Argument)
    }

    /// Checks that its chain allows the lowercase DNS name `domain`, or some name below it.
    ///
    /// # Errors
    /// As [`Issuer::check_hosts`].
    pub fn check_domain(&self, domain: &str) -> Result<(), Error> {
        let result = self.validation()?.check_domain(domain);
        result.map_err(Error::Argument)
    }

    /// Returns the certificates of its path below the root.
    pub fn revocable(&self) -> impl Iterator<Item = Revocable<'_>> {
        let pairs = self.chain.iter().zip(self.chain.iter().skip(1));
        pairs.map(|(issuer, certificate)| Revocable {
            certificate,
            issuer,
        })
    }

    /// Returns whether a certificate of its own path has `serial`, without leading zeros.
    pub fn has_in_path(&self, serial: &[u8]) -> bool {
        self.chain.iter().any(|fields| serial_of(fields) == serial)
    }

    pub(crate) fn validation(&self) -> Result<Validation<'_>, Error> {
        Validation::of_chain(&self.chain).map_err(|reason| {
            Error::Issuer(format!(
                "The CA issues nothing until you import a valid certificate and chain. {reason}"
            ))
        })
    }

    /// Refuses a chain that RFC 5280 §6.1 allows, but that common verifiers cannot build or decode.
    /// Verifiers differ in this, so a CA that is already stored is not stopped for it.
    fn check_interoperability(&self) -> Result<(), Error> {
        // The root must identify itself, or it has its issuer's name but was signed by an earlier key.
        let signers = self.chain.first().into_iter().chain(&self.chain);
        for (fields, signer) in self.chain.iter().zip(signers) {
            let subject = fields.subject();
            if !is_identified(fields, signer).map_err(malformed)? {
                return Err(Error::certificate(format!(
                    "The authority key identifier of {subject} names another certificate of {}. \
                     Put that one in CertificateChain.",
                    signer.subject()
                )));
            }
            let mut extensions = fields.extensions().into_iter().flatten();
            if let Some(extension) = extensions.find(|it| invalidates_authority(it)) {
                return Err(Error::certificate(format!(
                    "The extension {} of {subject} is malformed or not allowed in a CA certificate.",
                    extension.extn_id
                )));
            }
        }
        Ok(())
    }

    pub(crate) fn key_identifier(&self) -> AuthorityKeyIdentifier {
        AuthorityKeyIdentifier {
            key_identifier: Some(self.key_id.clone()),
            ..AuthorityKeyIdentifier::default()
        }
    }

    pub(crate) fn subject_key_identifier(&self) -> SubjectKeyIdentifier {
        SubjectKeyIdentifier(self.key_id.clone())
    }

    fn below(parent: Option<Self>, fields: &TbsCertificate) -> Result<Self, Error> {
        let key = fields.subject_public_key_info();
        let constraints = fields
            .get_extension::<BasicConstraints>()
            .map_err(malformed)?;
        let own_length = constraints.and_then(|(_, it)| it.path_len_constraint);
        let inherited_length = match parent.as_ref().and_then(|parent| parent.path_length) {
            // RFC 5280 §6.1.4 (l): a self-issued certificate does not count.
            length if fields.issuer() == fields.subject() => length,
            Some(0) => {
                return Err(Error::certificate(
                    "The chain exceeds a path length constraint.",
                ));
            }
            length => length.map(|length| length - 1),
        };
        let mut validity = Period {
            not_before: validity::seconds(fields.validity().not_before),
            not_after: validity::seconds(fields.validity().not_after),
        };
        if let Some(parent) = &parent {
            validity.not_before = validity.not_before.max(parent.validity.not_before);
            validity.not_after = validity.not_after.min(parent.validity.not_after);
        }
        let key_id = match fields.get_extension().map_err(malformed)? {
            Some((_, SubjectKeyIdentifier(id))) => id,
            None => key_identifier(key)?,
        };
        let mut chain = parent.map_or_else(Vec::new, |parent| parent.chain);
        chain.push(fields.clone());
        Ok(Self {
            name: fields.subject().clone(),
            chain,
            key: key.clone(),
            key_id,
            path_length: own_length.into_iter().chain(inherited_length).min(),
            serial: fields.serial_number().as_bytes().to_vec(),
            validity,
        })
    }
}

impl Revocable<'_> {
    /// Returns the subject, as RFC 4514 writes it.
    pub fn subject(&self) -> String {
        self.certificate.subject().to_string()
    }

    /// Returns the serial number, without leading zeros.
    pub fn serial(&self) -> &[u8] {
        serial_of(self.certificate)
    }

    /// Returns whether verifiers look for it in the CRLs of `authority`.
    pub fn is_issued_by(&self, authority: &Issuer) -> bool {
        *self.issuer.subject() == authority.name
            && *self.issuer.subject_public_key_info() == authority.key
    }

    /// Returns the URL of its first CRL distribution point.
    pub fn crl_url(&self) -> Option<String> {
        let (_, CrlDistributionPoints(points)) = self.certificate.get_extension().ok()??;
        let DistributionPointName::FullName(names) = points.first()?.distribution_point.as_ref()?
        else {
            return None;
        };
        match names.first()? {
            GeneralName::UniformResourceIdentifier(url) => Some(url.as_str().to_owned()),
            _ => None,
        }
    }
}

fn serial_of(fields: &TbsCertificate) -> &[u8] {
    let bytes = fields.serial_number().as_bytes();
    bytes.strip_prefix(&[0]).unwrap_or(bytes)
}

fn decode_path(certificate: &[u8], chain: &[u8]) -> Result<Vec<Vec<u8>>, Error> {
    let path = pem::decode(certificate, &[CERTIFICATE]).filter(|path| path.len() == 1);
    let mut path = path.ok_or_else(|| {
        Error::certificate(
            "Certificate must be exactly one certificate in PEM. With the AWS CLI, pass the file \
             as fileb://PATH.",
        )
    })?;
    if chain.is_empty() {
        return Ok(path);
    }
    let above = pem::decode(chain, &[CERTIFICATE]).filter(|above| {
        (1..=CHAIN_CERTIFICATES_MAX).contains(&above.len())
            && above.iter().map(Vec::len).sum::<usize>() <= CHAIN_BYTES_MAX
    });
    path.extend(above.ok_or_else(|| {
        Error::certificate(format!(
            "CertificateChain must be 1 to {CHAIN_CERTIFICATES_MAX} certificates in PEM, of at \
             most {CHAIN_BYTES_MAX} bytes."
        ))
    })?);
    Ok(path)
}

fn verify_path(path: &[Vec<u8>]) -> Result<(), Error> {
    for (index, der) in path.iter().enumerate() {
        let (certificate, parent) = (parse(der)?, path.get(index + 1));
        let fields = certificate.tbs_certificate();
        let subject = fields.subject();
        let signer = parse(parent.unwrap_or(der))?;
        let signer = signer.tbs_certificate();
        if fields.issuer() != signer.subject() {
            return Err(Error::certificate(format!(
                "The issuer of {subject} is missing. CertificateChain must list each issuer in \
                 order, and end with the root."
            )));
        }
        if parent.is_some() && fields.subject_public_key_info() == signer.subject_public_key_info()
        {
            return Err(Error::certificate(format!(
                "{subject} is self-signed, so no certificate can follow it in the chain."
            )));
        }
        // RFC 5280 §6.1: a trust anchor's own signature is not verified, and old ones are version 1.
        let is_anchor = index > 0 && parent.is_none();
        if !(is_anchor && fields.version() == Version::V1) {
            require_authority(fields)?;
        }
        if !is_anchor {
            if certificate.signature_algorithm() != fields.signature() {
                return Err(Error::certificate(format!(
                    "{subject} names two different signature algorithms."
                )));
            }
            verify_signature(der, subject, signer.subject_public_key_info())?;
        }
    }
    Ok(())
}

fn require_authority(fields: &TbsCertificate) -> Result<(), Error> {
    let constraints = fields
        .get_extension::<BasicConstraints>()
        .map_err(malformed)?;
    let usage = fields.get_extension::<KeyUsage>().map_err(malformed)?;
    let may_sign = usage.is_none_or(|(_, usage)| usage.key_cert_sign());
    match constraints.is_some_and(|(_, constraints)| constraints.ca) && may_sign {
        true => Ok(()),
        false => Err(Error::certificate(format!(
            "{} is not a CA certificate. It needs CA:TRUE, and any key usage must include \
             keyCertSign.",
            fields.subject()
        ))),
    }
}

/// Verifiers do not take a certificate for the issuer if the authority key identifier names another.
fn is_identified(fields: &TbsCertificate, signer: &TbsCertificate) -> der::Result<bool> {
    let wanted = fields.get_extension::<AuthorityKeyIdentifier>();
    let wanted = wanted?.unwrap_or_default().1;
    let actual = signer.get_extension::<SubjectKeyIdentifier>();
    let ids = wanted.key_identifier.zip(actual?);
    let serial = wanted.authority_cert_serial_number;
    let mut issuers = wanted.authority_cert_issuer.iter().flatten();
    let issuer = issuers.find_map(|name| match name {
        GeneralName::DirectoryName(name) => Some(name),
        _ => None,
    });
    Ok(ids.is_none_or(|(wanted, (_, actual))| wanted == actual.0)
        && issuer.is_none_or(|issuer| names::may_be_confused(issuer, signer.issuer()))
        && serial.is_none_or(|serial| serial == *signer.serial_number()))
}

fn verify_signature(der: &[u8], subject: &Name, key: &SubjectPublicKeyInfo) -> Result<(), Error> {
    let signed = Signed::from_der(der).map_err(malformed)?;
    signed.verify(key).map_err(|error| {
        Error::certificate(match error {
            SignatureError::Invalid => format!("The signature of {subject} is not valid."),
            SignatureError::UnsupportedAlgorithm => format!(
                "The signature of {subject} uses a weak or unsupported key or hash. \
                 {ACCEPTED_KEYS} Sign with SHA-256, SHA-384 or SHA-512."
            ),
        })
    })
}

pub(crate) fn parse(der: &[u8]) -> Result<Certificate, Error> {
    Certificate::from_der(der).map_err(malformed)
}

fn malformed(error: der::Error) -> Error {
    Error::certificate(format!("A certificate is not valid X.509: {error}."))
}
