//! A CA's own certificate and chain: validation at import, and the facts that issuing needs.

use der::asn1::OctetString;
use der::oid::AssociatedOid;
use der::{Decode, DecodeOwned};
use strongroom_base::network::Network;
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
use crate::validity::{Period, rfc3339};
use crate::{chain, names};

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
        let path = chain::decode(certificate, chain)?;
        if let Some(der) = path.first() {
            require_own(own, parse(der)?.tbs_certificate())?;
        }
        verify_path(&path)?;
        let issuer = Self::of_path(&path)?;
        issuer.check_interoperability()?;
        Validation::of_chain(&issuer.chain).map_err(Error::Certificate)?;
        if issuer.validity.not_before > issuer.validity.not_after {
            return Err(Error::certificate(format!(
                "The certificate and its chain are never valid at the same time: {} expires at {}, \
                 and {} is not valid before {}. Renew the expired one.",
                issuer.first_to_expire(),
                rfc3339(issuer.validity.not_after),
                issuer.last_to_begin(),
                rfc3339(issuer.validity.not_before)
            )));
        }
        Ok(path)
    }

    /// Returns its subject, as RFC 4514 writes it.
    pub fn subject(&self) -> String {
        self.name.to_string()
    }

    /// Returns the subject of the certificate of its path with which its validity ends.
    pub fn first_to_expire(&self) -> String {
        self.highest_with(|period| period.not_after == self.validity.not_after)
    }

    /// Returns the subject of the certificate of its path with which its validity begins.
    pub fn last_to_begin(&self) -> String {
        self.highest_with(|period| period.not_before == self.validity.not_before)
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

    /// Checks that its chain allows some address of `network`.
    ///
    /// # Errors
    /// As [`Issuer::check_hosts`].
    pub fn check_network(&self, network: Network) -> Result<(), Error> {
        let result = self.validation()?.check_network(network);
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
            if !is_identified(fields, signer)? {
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

    /// Returns a sentence that names the strictest path length constraint of its path.
    pub(crate) fn path_length_rule(&self) -> String {
        let constraints = self.chain.iter().enumerate().filter_map(|(index, fields)| {
            let (_, constraints) = fields.get_extension::<BasicConstraints>().ok()??;
            let length = usize::from(constraints.path_len_constraint?);
            let below = self.chain.iter().skip(index + 1);
            let used = below.filter(|it| it.issuer() != it.subject()).count();
            Some((length.saturating_sub(used), length, fields.subject()))
        });
        let strictest = constraints.min_by_key(|(left, ..)| *left);
        strictest.map_or_else(String::new, |(_, length, subject)| {
            format!("The path length constraint of {subject} limits the CAs below it to {length}.")
        })
    }

    fn highest_with(&self, has_period: impl Fn(Period) -> bool) -> String {
        let found = self.chain.iter().find(|it| has_period(Period::of(it)));
        found.map_or(&self.name, |it| it.subject()).to_string()
    }

    fn below(parent: Option<Self>, fields: &TbsCertificate) -> Result<Self, Error> {
        let key = fields.subject_public_key_info();
        let constraints = extension::<BasicConstraints>(fields)?;
        let own_length = constraints.and_then(|it| it.path_len_constraint);
        let inherited_length = match parent.as_ref().and_then(|parent| parent.path_length) {
            // RFC 5280 §6.1.4 (l): a self-issued certificate does not count.
            length if fields.issuer() == fields.subject() => length,
            Some(0) => {
                return Err(Error::certificate(format!(
                    "{} exceeds the path length of its chain. {} Have a higher CA sign it.",
                    fields.subject(),
                    parent
                        .as_ref()
                        .map(Self::path_length_rule)
                        .unwrap_or_default()
                )));
            }
            length => length.map(|length| length - 1),
        };
        let mut validity = Period::of(fields);
        if let Some(parent) = &parent {
            validity.not_before = validity.not_before.max(parent.validity.not_before);
            validity.not_after = validity.not_after.min(parent.validity.not_after);
        }
        let key_id = match extension(fields)? {
            Some(SubjectKeyIdentifier(id)) => id,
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

fn require_own(own: &Csr, fields: &TbsCertificate) -> Result<(), Error> {
    let subject = fields.subject();
    if *fields.subject_public_key_info() != own.key {
        return Err(Error::Mismatch(format!(
            "The certificate of {subject} is for another key. Have the CA's own CSR signed."
        )));
    }
    match names::have_same_attributes(subject, &own.subject) {
        true => Ok(()),
        false => Err(Error::Mismatch(format!(
            "The certificate's subject, {subject}, differs from the CA's subject, {}.",
            own.subject
        ))),
    }
}

fn verify_path(path: &[Vec<u8>]) -> Result<(), Error> {
    for (index, der) in path.iter().enumerate() {
        let (certificate, parent) = (parse(der)?, path.get(index + 1));
        let fields = certificate.tbs_certificate();
        let subject = fields.subject();
        let signer = parse(parent.unwrap_or(der))?;
        let signer = signer.tbs_certificate();
        if fields.issuer() != signer.subject() {
            let issuer = fields.issuer();
            return Err(Error::certificate(match parent {
                Some(_) => format!(
                    "{subject} was issued by {issuer}, but is followed by {}. CertificateChain \
                     must list each issuer once and in order, and end with the root.",
                    signer.subject()
                ),
                None => format!(
                    "The issuer of {subject} is missing. Add {issuer} to CertificateChain, which \
                     must end with the root."
                ),
            }));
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
            verify_signature(der, subject, signer)?;
        }
    }
    Ok(())
}

fn require_authority(fields: &TbsCertificate) -> Result<(), Error> {
    let is_authority = extension::<BasicConstraints>(fields)?.is_some_and(|it| it.ca);
    let may_sign = extension::<KeyUsage>(fields)?.is_none_or(|it| it.key_cert_sign());
    let rule = match (is_authority, may_sign) {
        (true, true) => return Ok(()),
        (true, false) => "Its key usage must include keyCertSign",
        (false, _) => "Its basic constraints must have CA:TRUE",
    };
    let subject = fields.subject();
    Err(Error::certificate(format!(
        "{subject} is not a CA certificate. {rule}."
    )))
}

/// Verifiers do not take a certificate for the issuer if the authority key identifier names another.
fn is_identified(fields: &TbsCertificate, signer: &TbsCertificate) -> Result<bool, Error> {
    let wanted = extension::<AuthorityKeyIdentifier>(fields)?.unwrap_or_default();
    let actual = extension::<SubjectKeyIdentifier>(signer)?;
    let ids = wanted.key_identifier.zip(actual);
    let serial = wanted.authority_cert_serial_number;
    let mut issuers = wanted.authority_cert_issuer.iter().flatten();
    let issuer = issuers.find_map(|name| match name {
        GeneralName::DirectoryName(name) => Some(name),
        _ => None,
    });
    Ok(ids.is_none_or(|(wanted, actual)| wanted == actual.0)
        && issuer.is_none_or(|issuer| names::may_be_confused(issuer, signer.issuer()))
        && serial.is_none_or(|serial| serial == *signer.serial_number()))
}

fn verify_signature(der: &[u8], subject: &Name, signer: &TbsCertificate) -> Result<(), Error> {
    let signed = Signed::from_der(der).map_err(malformed)?;
    let (issuer, key) = (signer.subject(), signer.subject_public_key_info());
    signed.verify(key).map_err(|error| {
        Error::certificate(match error {
            SignatureError::Invalid => format!(
                "The signature of {subject} is not valid under the key of {issuer}. Another CA \
                 with that name may have issued it."
            ),
            SignatureError::UnsupportedAlgorithm => format!(
                "The signature of {subject} uses a weak or unsupported key or hash. \
                 {ACCEPTED_KEYS} Sign with SHA-256, SHA-384 or SHA-512."
            ),
        })
    })
}

fn extension<T: AssociatedOid + DecodeOwned>(fields: &TbsCertificate) -> Result<Option<T>, Error> {
    let found = fields.get_extension::<T>().map_err(|_| {
        let (id, subject) = (T::OID, fields.subject());
        Error::certificate(format!(
            "The extension {id} of {subject} is malformed or repeated."
        ))
    })?;
    Ok(found.map(|(_, value)| value))
}

pub(crate) fn parse(der: &[u8]) -> Result<Certificate, Error> {
    Certificate::from_der(der).map_err(malformed)
}

fn malformed(error: der::Error) -> Error {
    Error::certificate(format!("A certificate is not valid X.509: {error}."))
}
