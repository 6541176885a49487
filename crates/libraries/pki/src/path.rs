//! The rules of path validation (RFC 5280 §6.1) that depend on extensions: name constraints,
//! policies and critical extensions. `issuer` checks signatures, validity and basic constraints.
//!
//! webpki cannot do this: it processes neither policies nor constraints on email addresses, URIs
//! and directory names, and it needs a certificate that is already signed.

mod policies;
mod subtrees;

use der::DecodeOwned;
use der::asn1::ObjectIdentifier;
use der::oid::AssociatedOid;
use strongroom_base::network::Network;
use x509_cert::TbsCertificate;
use x509_cert::ext::Extension;
use x509_cert::ext::pkix::{
    BasicConstraints, CertificatePolicies, CrlDistributionPoints, ExtendedKeyUsage,
    InhibitAnyPolicy, KeyUsage, NameConstraints, PolicyConstraints, PolicyMappings, SubjectAltName,
};
use x509_cert::name::Name;

use policies::Policies;
use subtrees::Subtrees;

/// The extensions that are processed here or restrict no path, and that verifiers commonly know.
const RECOGNIZED: [ObjectIdentifier; 12] = [
    BasicConstraints::OID,
    CertificatePolicies::OID,
    CrlDistributionPoints::OID,
    ExtendedKeyUsage::OID,
    InhibitAnyPolicy::OID,
    KeyUsage::OID,
    NameConstraints::OID,
    PolicyConstraints::OID,
    PolicyMappings::OID,
    SubjectAltName::OID,
    // id-pkix-ocsp-nocheck
    ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.48.1.5"),
    NETSCAPE_CERTIFICATE_TYPE,
];

pub(crate) const NETSCAPE_CERTIFICATE_TYPE: ObjectIdentifier =
    ObjectIdentifier::new_unwrap("2.16.840.1.113730.1.1");
/// The IP addresses and AS numbers of RFC 3779. They restrict only certificates that have them too.
pub(crate) const RESOURCES: [ObjectIdentifier; 2] = [
    ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.1.7"),
    ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.1.8"),
];
/// RFC 3820: the extension of a proxy certificate, which no CA can issue.
pub(crate) const PROXY: ObjectIdentifier = ObjectIdentifier::new_unwrap("1.3.6.1.5.5.7.1.14");

/// The fields of a certificate that validation reads. The certificate may be a draft.
#[derive(Clone, Copy)]
pub(crate) struct Link<'c> {
    pub issuer: &'c Name,
    pub subject: &'c Name,
    pub extensions: &'c [Extension],
}

/// The state of a validation, below the CAs that were added (§6.1.2). Errors are messages.
#[derive(Default)]
pub(crate) struct Validation<'c> {
    subtrees: Subtrees<'c>,
    /// `None` before the root, whose own policies do not count (§6.1.1).
    policies: Option<Policies<'c>>,
}

impl<'c> Validation<'c> {
    /// Validates CA certificates, of which the root is the first.
    pub(crate) fn of_chain(chain: &'c [TbsCertificate]) -> Result<Self, String> {
        let mut validation = Self::default();
        for fields in chain {
            validation.add_authority(Link {
                issuer: fields.issuer(),
                subject: fields.subject(),
                extensions: fields.extensions().map_or(&[], Vec::as_slice),
            })?;
        }
        Ok(validation)
    }

    /// Validates the next CA (§6.1.3, §6.1.4). Like OpenSSL, Go and NSS, this also applies the name
    /// constraints of a root.
    pub(crate) fn add_authority(&mut self, link: Link<'c>) -> Result<(), String> {
        let is_unknown =
            |it: &&Extension| is_unknown_critical(it) && !RESOURCES.contains(&it.extn_id);
        if let Some(extension) = link.extensions.iter().find(is_unknown) {
            return Err(format!(
                "{} has the unknown critical extension {}, so verifiers reject the certificates \
                 below it. Make the extension non-critical.",
                link.subject, extension.extn_id
            ));
        }
        if !link.is_self_issued() {
            self.subtrees.check_authority(link)?;
        }
        match &mut self.policies {
            Some(policies) => policies.add_authority(link)?,
            None => self.policies = Some(Policies::new()),
        }
        self.subtrees.add(link)
    }

    /// Validates the last certificate of a path (§6.1.3, §6.1.5).
    pub(crate) fn check_end_entity(self, link: Link<'c>) -> Result<(), String> {
        self.subtrees.check_end_entity(link)?;
        self.policies
            .map_or(Ok(()), |policies| policies.check_end_entity(link))
    }

    /// Checks that the name constraints allow `domain` or some name below it.
    pub(crate) fn check_domain(&self, domain: &str) -> Result<(), String> {
        self.subtrees.check_domain(domain)
    }

    /// Checks that the name constraints allow some address of `network`.
    pub(crate) fn check_network(&self, network: Network) -> Result<(), String> {
        self.subtrees.check_network(network)
    }
}

impl<'c> Link<'c> {
    fn is_self_issued(self) -> bool {
        self.issuer == self.subject
    }

    /// Returns the encoded value of an extension.
    fn value(self, id: ObjectIdentifier) -> Result<Option<&'c [u8]>, String> {
        let mut found = self.extensions.iter().filter(|it| it.extn_id == id);
        match (found.next(), found.next()) {
            (first, None) => Ok(first.map(|it| it.extn_value.as_bytes())),
            (_, Some(_)) => Err(self.malformed(id)),
        }
    }

    fn get<T: AssociatedOid + DecodeOwned>(self) -> Result<Option<T>, String> {
        let decoded = self.value(T::OID)?.map(T::from_der).transpose();
        decoded.map_err(|_| self.malformed(T::OID))
    }

    fn malformed(self, id: ObjectIdentifier) -> String {
        format!(
            "The extension {id} of {} is malformed or repeated.",
            self.subject
        )
    }
}

/// Returns whether verifiers commonly reject a certificate because it has `extension` (§4.2).
pub(crate) fn is_unknown_critical(extension: &Extension) -> bool {
    extension.critical && !RECOGNIZED.contains(&extension.extn_id)
}

/// Returns whether verifiers validate `extension` by rules that are not implemented here.
pub(crate) fn has_unchecked_rules(extension: &Extension) -> bool {
    extension.extn_id == PROXY || RESOURCES.contains(&extension.extn_id)
}
