//! The certificate templates (AWS Private CA User Guide, "Template definitions").

use der::asn1::ObjectIdentifier;
use der::oid::db::rfc5280::{
    ID_KP_CLIENT_AUTH, ID_KP_CODE_SIGNING, ID_KP_OCSP_SIGNING, ID_KP_SERVER_AUTH,
};
use x509_cert::ext::Extension;
use x509_cert::ext::pkix::{BasicConstraints, ExtendedKeyUsage, KeyUsage, KeyUsages};

use crate::error::Error;
use crate::extensions::{critical, non_critical};
use crate::public_key::KeyType;

/// The templates without their passthrough suffix. A blank template needs a suffix.
#[rustfmt::skip]
const TEMPLATES: &[(&str, Role, Usage)] = &[
    ("EndEntityCertificate", Role::EndEntity, Usage::Tls(&[ID_KP_SERVER_AUTH, ID_KP_CLIENT_AUTH])),
    ("EndEntityServerAuthCertificate", Role::EndEntity, Usage::Tls(&[ID_KP_SERVER_AUTH])),
    ("EndEntityClientAuthCertificate", Role::EndEntity, Usage::Tls(&[ID_KP_CLIENT_AUTH])),
    ("CodeSigningCertificate", Role::EndEntity, Usage::Signing(ID_KP_CODE_SIGNING)),
    ("OCSPSigningCertificate", Role::EndEntity, Usage::Signing(ID_KP_OCSP_SIGNING)),
    ("BlankEndEntityCertificate", Role::EndEntity, Usage::Blank),
    ("BlankEndEntityCertificate_CriticalBasicConstraints", Role::CriticalEndEntity, Usage::Blank),
    ("RootCACertificate", Role::Root(None), Usage::Authority),
    ("BlankRootCACertificate", Role::Root(None), Usage::Blank),
    ("BlankRootCACertificate_PathLen0", Role::Root(Some(0)), Usage::Blank),
    ("BlankRootCACertificate_PathLen1", Role::Root(Some(1)), Usage::Blank),
    ("BlankRootCACertificate_PathLen2", Role::Root(Some(2)), Usage::Blank),
    ("BlankRootCACertificate_PathLen3", Role::Root(Some(3)), Usage::Blank),
    ("SubordinateCACertificate_PathLen0", Role::Subordinate(0), Usage::Authority),
    ("SubordinateCACertificate_PathLen1", Role::Subordinate(1), Usage::Authority),
    ("SubordinateCACertificate_PathLen2", Role::Subordinate(2), Usage::Authority),
    ("SubordinateCACertificate_PathLen3", Role::Subordinate(3), Usage::Authority),
    ("BlankSubordinateCACertificate_PathLen0", Role::Subordinate(0), Usage::Blank),
    ("BlankSubordinateCACertificate_PathLen1", Role::Subordinate(1), Usage::Blank),
    ("BlankSubordinateCACertificate_PathLen2", Role::Subordinate(2), Usage::Blank),
    ("BlankSubordinateCACertificate_PathLen3", Role::Subordinate(3), Usage::Blank),
];

/// A template, which decides the extensions of a certificate.
#[derive(Clone, Copy, Debug)]
pub struct Template {
    pub(crate) role: Role,
    usage: Usage,
    /// Whether ApiPassthrough may supply the subject and extensions.
    pub(crate) passes_api: bool,
    /// Whether all extensions of the CSR are copied, and not only its alternative names.
    pub(crate) passes_csr: bool,
}

/// The basic constraints.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    EndEntity,
    /// An end entity whose basic constraints are critical.
    CriticalEndEntity,
    /// A self-signed CA, which may have a path length constraint.
    Root(Option<u8>),
    /// A CA with this path length constraint.
    Subordinate(u8),
}

/// The key usage and the extended key usage.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Usage {
    Tls(&'static [ObjectIdentifier]),
    Signing(ObjectIdentifier),
    Authority,
    Blank,
}

impl Template {
    /// Returns the ARN of the default template.
    pub fn default_arn(partition: &str) -> String {
        format!("arn:{partition}:acm-pca:::template/EndEntityCertificate/V1")
    }

    /// Returns the template with this ARN. Only the exact spelling is accepted, because policies
    /// compare it.
    ///
    /// # Errors
    /// [`Error::Argument`] if there is no such template.
    pub fn of_arn(partition: &str, arn: &str) -> Result<Self, Error> {
        let prefix = format!("arn:{partition}:acm-pca:::template/");
        let name = arn
            .strip_prefix(&prefix)
            .and_then(|it| it.strip_suffix("/V1"));
        name.and_then(Self::named).ok_or_else(|| {
            Error::argument(format!(
                "The template {arn} is not supported. Use one such as {}.",
                Self::default_arn(partition)
            ))
        })
    }

    fn named(name: &str) -> Option<Self> {
        let (base, passes_api, passes_csr) = match name.rsplit_once('_') {
            Some((base, "APIPassthrough")) => (base, true, false),
            Some((base, "CSRPassthrough")) => (base, false, true),
            Some((base, "APICSRPassthrough")) => (base, true, true),
            _ => (name, false, false),
        };
        let &(_, role, usage) = TEMPLATES.iter().find(|(known, ..)| *known == base)?;
        let exists = (usage != Usage::Blank || passes_api || passes_csr)
            && !(matches!(role, Role::Root(_)) && passes_csr);
        exists.then_some(Self {
            role,
            usage,
            passes_api,
            passes_csr,
        })
    }

    /// Returns whether the template is for a self-signed root certificate.
    pub fn is_root(self) -> bool {
        matches!(self.role, Role::Root(_))
    }

    pub(crate) fn is_authority(self) -> bool {
        matches!(self.role, Role::Root(_) | Role::Subordinate(_))
    }

    /// Returns the extensions that the template fixes for a subject key of type `key`.
    pub(crate) fn extensions(self, key: KeyType) -> der::Result<Vec<Extension>> {
        let constraints = BasicConstraints {
            ca: self.is_authority(),
            path_len_constraint: match self.role {
                Role::Subordinate(length) => Some(length),
                Role::Root(length) => length,
                Role::EndEntity | Role::CriticalEndEntity => None,
            },
        };
        let mut extensions = vec![match self.role {
            Role::EndEntity => non_critical(&constraints)?,
            Role::CriticalEndEntity | Role::Root(_) | Role::Subordinate(_) => {
                critical(&constraints)?
            }
        }];
        let mut usage = KeyUsage(KeyUsages::DigitalSignature.into());
        match self.usage {
            Usage::Tls(purposes) => {
                // RFC 8813 §3 and RFC 9295 §3 forbid keyEncipherment for other keys.
                if let KeyType::Rsa(_) = key {
                    usage.0 |= KeyUsages::KeyEncipherment;
                }
                extensions.push(critical(&usage)?);
                extensions.push(non_critical(&ExtendedKeyUsage(purposes.to_vec()))?);
            }
            Usage::Signing(purpose) => {
                extensions.push(critical(&usage)?);
                extensions.push(critical(&ExtendedKeyUsage(vec![purpose]))?);
            }
            Usage::Authority => extensions.push(authority_key_usage()?),
            Usage::Blank => {}
        }
        Ok(extensions)
    }
}

pub(crate) fn authority_key_usage() -> der::Result<Extension> {
    let usages = KeyUsages::DigitalSignature | KeyUsages::KeyCertSign | KeyUsages::CRLSign;
    critical(&KeyUsage(usages))
}
