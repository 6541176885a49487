//! Builds a certificate from a template, API parameters and a CSR, in that order of priority (AWS
//! Private CA User Guide, "Template order of operations").

use std::fmt;

use der::Sequence;
use der::oid::AssociatedOid;
use strongroom_aws::acm_pca::ApiPassthrough;
use strongroom_base::hex;
use x509_cert::ext::Extension;
use x509_cert::ext::pkix::crl::dp::DistributionPoint;
use x509_cert::ext::pkix::name::{DistributionPointName, GeneralName};
use x509_cert::ext::pkix::{
    CrlDistributionPoints, KeyUsage, KeyUsages, NameConstraints, SubjectAltName,
    SubjectKeyIdentifier,
};
use x509_cert::name::Name;
use x509_cert::serial_number::SerialNumber;
use x509_cert::time::Validity;
use x509_cert::{AlgorithmIdentifier, SubjectPublicKeyInfo, Version};

use crate::csr::Csr;
use crate::error::Error;
use crate::extensions::{Extensions, critical, non_critical};
use crate::issuer::{self, Issuer};
use crate::names;
use crate::path::{self, Link, Validation};
use crate::public_key::key_identifier;
use crate::signature::{SignatureAlgorithm, Unsigned};
use crate::template::{Role, Template, authority_key_usage};
use crate::validity::{self, Period};

/// The maximum size of a certificate without its signature.
pub const CERTIFICATE_BYTES_MAX: usize = 32 << 10;

/// The serial number of an issued certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct Serial(pub [u8; 16]);

/// The inputs of one certificate.
pub struct CertificateRequest<'r> {
    /// The subject's request.
    pub csr: &'r Csr,
    /// The template.
    pub template: Template,
    /// A subject and extensions that take priority over those of the CSR.
    pub passthrough: Option<&'r ApiPassthrough>,
    /// The validity period.
    pub validity: Period,
    /// The signature algorithm.
    pub algorithm: SignatureAlgorithm,
}

/// RFC 5280 §4.1: TBSCertificate. That of `x509-cert` can only be built with a local signer.
#[derive(Sequence)]
struct TbsCertificate {
    #[asn1(context_specific = "0")]
    version: Version,
    serial_number: SerialNumber,
    signature: AlgorithmIdentifier,
    issuer: Name,
    validity: Validity,
    subject: Name,
    key: SubjectPublicKeyInfo,
    #[asn1(context_specific = "3")]
    extensions: Vec<Extension>,
}

impl Serial {
    /// Returns a positive serial number of fixed length, with 126 of the random bits.
    pub fn new(mut random: [u8; 16]) -> Self {
        let [first, ..] = &mut random;
        *first = (*first & 0x3f) | 0x40;
        Self(random)
    }

    /// Parses hexadecimal digits of either case, with or without colons.
    pub fn parse(text: &str) -> Option<Self> {
        let digits = text.trim().replace(':', "").to_ascii_lowercase();
        hex::decode_lower(&digits).map(Self)
    }

    /// Returns the serial number and the DER SubjectPublicKeyInfo of a DER certificate, unless no
    /// CA of this crate can have issued it.
    pub fn of_certificate(der: &[u8]) -> Option<(Self, Vec<u8>)> {
        let certificate = issuer::parse(der).ok()?;
        let fields = certificate.tbs_certificate();
        let serial = Self(fields.serial_number().as_bytes().try_into().ok()?);
        let key = der::Encode::to_der(fields.subject_public_key_info()).ok()?;
        Some((serial, key))
    }
}

impl fmt::Display for Serial {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&hex::encode(&self.0))
    }
}

impl CertificateRequest<'_> {
    /// Returns the certificate that `issuer` is to sign. It points to the CRL at `crl_url`, unless
    /// it is a root certificate.
    ///
    /// # Errors
    /// [`Error::Csr`], [`Error::Argument`] or [`Error::BeyondIssuer`] if the issuer must not sign
    /// it, and [`Error::Issuer`] if it must sign none.
    pub fn draft(
        &self,
        issuer: &Issuer,
        serial: Serial,
        crl_url: Option<&str>,
    ) -> Result<Unsigned, Error> {
        let subject = self.subject(issuer)?;
        self.check_limits(issuer)?;
        let mut extensions = self.fixed_extensions(issuer, crl_url)?;
        self.add_passthrough(&mut extensions)?;
        self.add_requested(&mut extensions)?;
        if self.template.is_authority() {
            complete_authority(&subject, &mut extensions)?;
        } else {
            // RFC 5280 §6.3.3 lets a certificate without a key usage sign CRLs.
            extensions.add(critical(&KeyUsage(KeyUsages::DigitalSignature.into()))?);
        }
        if subject.is_empty() {
            if extensions.find(SubjectAltName::OID).is_none() {
                return Err(Error::csr(
                    "The CSR must have a subject or a subject alternative name.",
                ));
            }
            // RFC 5280 §4.2.1.6.
            extensions.set_critical(SubjectAltName::OID);
        }
        self.validate_path(issuer, &subject, &extensions)?;
        let fields = TbsCertificate {
            version: Version::V3,
            serial_number: SerialNumber::new(&serial.0)?,
            signature: self.algorithm.identifier()?,
            issuer: issuer.name.clone(),
            validity: Validity::new(
                validity::time(self.validity.not_before)?,
                validity::time(self.validity.not_after)?,
            ),
            subject,
            key: self.csr.key.clone(),
            extensions: extensions.into_vec(),
        };
        let unsigned = Unsigned::new(&fields, self.algorithm)?;
        if unsigned.bytes() > CERTIFICATE_BYTES_MAX {
            return Err(Error::argument(format!(
                "The certificate would exceed {CERTIFICATE_BYTES_MAX} bytes. Request fewer names \
                 or extensions."
            )));
        }
        Ok(unsigned)
    }

    fn subject(&self, issuer: &Issuer) -> Result<Name, Error> {
        let subject = match self.passthrough.and_then(|api| api.subject.as_ref()) {
            Some(subject) => names::subject(subject)?,
            None => self.csr.subject.clone(),
        };
        if !self.template.is_root() {
            // RFC 5280 §6.3.3 accepts a CA's CRL from another key that has the CA's name.
            let mut taken = issuer.chain.iter().map(|fields| fields.subject());
            return match taken.find(|name| names::may_be_confused(&subject, name)) {
                Some(name) => Err(Error::csr(format!(
                    "A certificate cannot have the subject of a CA in its chain, {name}."
                ))),
                None => Ok(subject),
            };
        }
        match self.csr.key == issuer.key && names::have_same_attributes(&subject, &issuer.name) {
            true => Ok(issuer.name.clone()),
            false => Err(Error::argument(
                "A root certificate must have the CA's own key and subject. Use the CSR from \
                 GetCertificateAuthorityCsr.",
            )),
        }
    }

    fn check_limits(&self, issuer: &Issuer) -> Result<(), Error> {
        let expiry = issuer.validity.not_after;
        if !self.template.is_root() && self.validity.not_after > expiry {
            return Err(Error::BeyondIssuer(format!(
                "The certificate validity specified exceeds the certificate authority validity. \
                 The certificate of {} expires at {}. Request a shorter Validity.",
                issuer.first_to_expire(),
                validity::rfc3339(expiry)
            )));
        }
        match (self.template.role, issuer.path_length) {
            (Role::Subordinate(length), Some(limit)) if length >= limit => {
                Err(Error::BeyondIssuer(format!(
                    "Path length check failed for CA. The path length of a subordinate CA must be \
                     less than that of its issuer, which is {limit}. {}",
                    issuer.path_length_rule()
                )))
            }
            _ => Ok(()),
        }
    }

    fn validate_path(
        &self,
        issuer: &Issuer,
        subject: &Name,
        extensions: &Extensions,
    ) -> Result<(), Error> {
        let link = Link {
            issuer: &issuer.name,
            subject,
            extensions: extensions.as_slice(),
        };
        let result = match self.template.role {
            Role::Root(_) => Validation::default().add_authority(link),
            Role::Subordinate(_) => issuer.validation()?.add_authority(link),
            Role::EndEntity | Role::CriticalEndEntity => {
                issuer.validation()?.check_end_entity(link)
            }
        };
        result.map_err(Error::Argument)
    }

    /// Returns the extensions that no client can override.
    fn fixed_extensions(
        &self,
        issuer: &Issuer,
        crl_url: Option<&str>,
    ) -> Result<Extensions, Error> {
        let mut extensions = Extensions::default();
        for extension in self.template.extensions(self.csr.key_type())? {
            extensions.add(extension);
        }
        extensions.add(non_critical(&match self.template.is_root() {
            true => issuer.subject_key_identifier(),
            false => SubjectKeyIdentifier(key_identifier(&self.csr.key)?),
        })?);
        extensions.add(non_critical(&issuer.key_identifier())?);
        if let Some(url) = crl_url.filter(|_| !self.template.is_root()) {
            let url = GeneralName::UniformResourceIdentifier(names::ascii(url)?);
            let point = DistributionPoint {
                distribution_point: Some(DistributionPointName::FullName(vec![url])),
                reasons: None,
                crl_issuer: None,
            };
            extensions.add(non_critical(&CrlDistributionPoints(vec![point]))?);
        }
        Ok(extensions)
    }

    fn add_passthrough(&self, extensions: &mut Extensions) -> Result<(), Error> {
        let Some(api) = self
            .passthrough
            .filter(|api| **api != ApiPassthrough::default())
        else {
            return Ok(());
        };
        if !self.template.passes_api {
            return Err(Error::argument(
                "ApiPassthrough needs a template whose name ends in APIPassthrough or \
                 APICSRPassthrough.",
            ));
        }
        let passed = api.extensions.as_ref().map(Extensions::of_passthrough);
        let passed = passed.transpose()?.unwrap_or_default();
        if passed.are_for_authority() && !self.template.is_authority() {
            return Err(Error::argument(
                "An end-entity certificate cannot have CA:TRUE, keyCertSign, cRLSign, or name \
                 or policy constraints. Use a CA template.",
            ));
        }
        for extension in passed.into_vec() {
            let id = extension.extn_id;
            if (extensions.find(id)).is_some_and(|it| it.extn_value != extension.extn_value) {
                return Err(Error::argument(format!(
                    "The template or the CA already sets the extension {id}. Remove it from \
                     ApiPassthrough, or use a blank template."
                )));
            }
            extensions.add(extension);
        }
        Ok(())
    }

    fn add_requested(&self, extensions: &mut Extensions) -> Result<(), Error> {
        if !self.template.is_authority() {
            self.csr.require_end_entity()?;
        }
        for extension in self.csr.extensions.as_slice() {
            let id = extension.extn_id;
            let is_passed = self.template.passes_csr || id == SubjectAltName::OID;
            if !is_passed || extensions.find(id).is_some() {
                continue;
            }
            if path::has_unchecked_rules(extension) {
                return Err(Error::csr(format!(
                    "The CSR has the extension {id}, which cannot be validated against the CA's \
                     chain. Remove it, or pass it in CustomExtensions of ApiPassthrough."
                )));
            }
            // Only the caller can know that its verifiers recognize such an extension.
            if path::is_unknown_critical(extension) {
                return Err(Error::csr(format!(
                    "The CSR has the unknown critical extension {id}, which verifiers reject. \
                     Make it non-critical. If an end entity's verifiers know it, pass it in \
                     CustomExtensions of ApiPassthrough."
                )));
            }
            extensions.add(extension.clone());
        }
        Ok(())
    }
}

/// Applies the rules of RFC 5280 §4.1.2.6, §4.2.1.3 and §4.2.1.10 to a CA certificate.
fn complete_authority(subject: &Name, extensions: &mut Extensions) -> Result<(), Error> {
    if subject.is_empty() {
        return Err(Error::csr("A CA certificate needs a subject."));
    }
    extensions.add(authority_key_usage()?);
    extensions.set_critical(KeyUsage::OID);
    extensions.set_critical(NameConstraints::OID);
    match extensions
        .get::<KeyUsage>()
        .is_some_and(|it| it.key_cert_sign())
    {
        true => Ok(()),
        false => Err(Error::argument(
            "The key usage of a CA certificate must include keyCertSign.",
        )),
    }
}
